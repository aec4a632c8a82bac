"""Send and receive messages of LedgerMQ and RocketMQ clusters, and look after them.

with ledgermq.Client("127.0.0.1:9876") as client:
    client.send("Orders", b"hello", keys="42")
    for message in client.consume("Orders", group="billing"):
        print(message.text)
"""

from .client import Client, SendResult, log_level
from .consumer import Consumer
from .errors import Error, Status
from .library import VERSION as __version__
from .message import Message, Queue
from .reader import Found
from .request import Answer
from .transactions import Decision

__all__ = ["Answer", "Client", "Consumer", "Decision", "Error", "Found", "Message", "Queue", "SendResult", "Status"]
__all__ += ["__version__", "log_level"]
