from rocketmq import ClientConfiguration, Credentials, FilterExpression, Message, Producer, SimpleConsumer
from rocketmq.v5.util import Misc

Misc._Misc__LOCAL_IP = "127.0.0.1"  # Otherwise the SDK finds its address with a socket to a public host.
config = ClientConfiguration("127.0.0.1:8081", Credentials())

producer = Producer(config, ["Hello"])
producer.startup()
message = Message()
message.topic, message.body = "Hello", b"hello, ledger"
producer.send(message)
producer.shutdown()

consumer = SimpleConsumer(config, "readers", {"Hello": FilterExpression()})
consumer.startup()
for message in consumer.receive(16, 30):
    print(message.body.decode())
    consumer.ack(message)
consumer.shutdown()
