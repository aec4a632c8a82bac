"""Protobuf without a schema, for tests: fields are named by their numbers.

    data = encode({1: {2: "orders"}, 3: [10, 20], 4: pairs({"colour": "red"})})
    Message(data).message(1).text(2) == "orders"
"""
import struct


def varint(number):
    number &= (1 << 64) - 1
    out = bytearray()
    while number > 0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes([*out, number])


def encode(fields):
    """Encodes {number: value}. A dict is a nested message, a list is a repeated field, and None is left out."""
    out = bytearray()
    for number, values in fields.items():
        for value in values if isinstance(values, list) else [values]:
            if value is None:
                continue
            if isinstance(value, int):
                out += varint(number << 3) + varint(value)
            elif isinstance(value, float):
                out += varint(number << 3 | 1) + struct.pack("<d", value)
            elif isinstance(value, Message):
                out += encode({number: value.data})
            else:
                data = encode(value) if isinstance(value, dict) else value.encode() if isinstance(value, str) else value
                out += varint(number << 3 | 2) + varint(len(data)) + data
    return bytes(out)


def pairs(mapping):
    """Returns the value of a map field."""
    return [{1: key, 2: value} for key, value in mapping.items()]


def duration(ms):
    """Returns a Duration or a Timestamp."""
    return {1: ms // 1000, 2: ms % 1000 * 1000000}


def read_varint(data, at):
    number = shift = 0
    while True:
        number |= (data[at] & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 0x80:
            return number, at


class Message:
    """A decoded message. An absent field reads as its default, and `number in message` tells whether it is present."""

    def __init__(self, data=b""):
        self.data, self.fields, at = bytes(data), {}, 0
        while at < len(data):
            key, at = read_varint(data, at)
            if key & 7 == 0:
                value, at = read_varint(data, at)
                value -= (value >> 63) << 64
            else:
                size, at = read_varint(data, at) if key & 7 == 2 else ({1: 8, 5: 4}[key & 7], at)
                value, at = self.data[at:at + size], at + size
                assert len(value) == size, "a field is cut off"
            self.fields.setdefault(key >> 3, []).append(value)

    def __contains__(self, number):
        return number in self.fields

    def __repr__(self):
        return f"Message({self.fields})"

    def all(self, number):
        return self.fields.get(number, [])

    def integer(self, number):
        return self.fields.get(number, [0])[-1]

    def integers(self, number):
        """Returns a repeated integer field, packed or not."""
        numbers = []
        for value in self.all(number):
            data, at = varint(value) if isinstance(value, int) else value, 0
            while at < len(data):
                item, at = read_varint(data, at)
                numbers.append(item - ((item >> 63) << 64))
        return numbers

    def bytes(self, number):
        return self.fields.get(number, [b""])[-1]

    def text(self, number):
        return self.bytes(number).decode()

    def texts(self, number):
        return [value.decode() for value in self.all(number)]

    def message(self, number):
        return Message(self.bytes(number))

    def messages(self, number):
        return [Message(value) for value in self.all(number)]

    def mapping(self, number):
        """Returns a map<string, string> field."""
        return {pair.text(1): pair.text(2) for pair in self.messages(number)}

    def milliseconds(self, number):
        """Returns a Duration or Timestamp field."""
        return self.message(number).integer(1) * 1000 + self.message(number).integer(2) // 1000000
