"""What goes wrong, as the library says it: status, the broker's answer code, and words."""

import enum


class Status(enum.IntEnum):
    """lmq_status; ledgermq.h says what each means."""

    OK = 0
    INVALID = -1
    TOO_LARGE = -3
    NOT_FOUND = -4
    BUSY = -6
    TIMEOUT = -8
    CLOSED = -9
    IO = -10
    DENIED = -17
    NO_ROUTE = -20
    TLS = -21
    REFUSED = -100
    SPOOL_FULL = -101
    SPOOL_BROKEN = -102
    INTENT_SPOOLED = -103


class Error(Exception):
    """`status`: a Status; `answer`: the response code of a broker that refused (RocketMQ's ResponseCode), else 0."""

    def __init__(self, status: int, text: str, answer: int = 0) -> None:
        super().__init__(text)
        self.status = Status(status)
        self.answer = answer
