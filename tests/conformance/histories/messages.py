"""The messages that a Send step stands for, and what a consumer's application sees of them."""

import contextlib
import functools
import gzip
import random
import zlib
from collections.abc import Callable
from compression import zstd
from dataclasses import dataclass, field
from typing import NamedTuple

import lz4.frame

BODY_MAX = 4 << 20
ZLIB_OR_GZIP = 32 + zlib.MAX_WBITS
CORRUPT = "corrupt"
NUMBER = "n"  # The user property that identifies a message within its history.


class Encoding(NamedTuple):
    sys_flag: int  # As Java's producer sets it.
    pack: Callable[[bytes], bytes]
    valid: bool = True


ENCODINGS = {
    "plain": Encoding(0, bytes),
    "zlib": Encoding(0x301, zlib.compress),
    "zlib of 4.x": Encoding(0x001, zlib.compress),
    "gzip": Encoding(0x001, functools.partial(gzip.compress, compresslevel=6, mtime=0)),
    "lz4": Encoding(0x101, lz4.frame.compress),
    "zstd": Encoding(0x201, zstd.compress),
    "wrongly flagged": Encoding(0x301, bytes, valid=False),
    "cut off": Encoding(0x301, lambda body: zlib.compress(body)[:-5], valid=False),
}
# Keys and user properties.
EXTRAS = {
    "none": ([], {}),
    "keys": (["k1", "k2"], {"colour": "red"}),
    "non-ASCII": (["订单"], {"größe": "中文 🚀", "a b": 'say "hi" \\ {}=,;'}),
    "blank": ([], {"empty": "", "space": " "}),
    "many": ([], {f"p{index}": str(index) for index in range(100)}),
    "long": ([], {"text": "é" * 7000}),
}
USER_PROPERTIES = {NUMBER}.union(*(properties for _, properties in EXTRAS.values()))


@functools.lru_cache(maxsize=32)
def body_of(size, is_random, encoding):
    plain = random.Random(size).randbytes(size) if is_random else (b"reading=42;" * (size // 11 + 1))[:size]
    return ENCODINGS[encoding].pack(plain)


def digest(body, compressed):
    """Describes the plain bytes of a body, which may be in any of the formats."""
    if not compressed:
        return f"{len(body)} bytes, CRC {zlib.crc32(body):08x}"
    for unpack in lambda data: zlib.decompress(data, ZLIB_OR_GZIP), lz4.frame.decompress, zstd.decompress:
        with contextlib.suppress(zlib.error, RuntimeError, zstd.ZstdError):
            return digest(unpack(body), False)
    return f"{CORRUPT} {digest(body, False)}"


@dataclass
class Message:
    number: int
    id: str
    type: str
    lane: int
    key: str  # Its FIFO key or lite topic.
    queue: int  # The one that a remoting producer names.
    send: object  # Its step.

    @property
    def body(self):
        return body_of(self.send.size, self.send.random, self.send.encoding)

    @property
    def is_corrupt(self):
        return not ENCODINGS[self.send.encoding].valid and self.send.via == "remoting"

    @property
    def keys(self):
        return EXTRAS[self.send.extras][0]

    @property
    def user_properties(self):
        return EXTRAS[self.send.extras][1] | {NUMBER: str(self.number)}


def lane_name(lane):
    return f"lane-{lane}"


@dataclass(eq=False)
class Delivery:
    number: int
    attempt: int
    queue: int
    key: str  # Its FIFO key or lite topic, if any.
    view: dict = field(repr=False)  # What must be equal on both servers.
    receipt: object = field(repr=False)  # What its client needs to finish it.
    response: int = 0  # The deliveries of one response have the same value.
    compared: bool = False

    @property
    def name(self):
        return self.number, self.attempt
