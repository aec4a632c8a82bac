"""JSON as RocketMQ's Java library writes it: numbers and whole objects may be keys, without quotes.

    {0:"10.0.0.1:10911"}          {{"queueId":1,"topic":"T"}:{"maxOffset":7}}

Such keys become the texts that another broker would send: "0", '{"queueId": 1, "topic": "T"}'.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

TOKEN = re.compile(r'\s*([{}\[\]:,]|"(?:[^"\\]|\\.)*"|[^\s{}\[\]:,"]+)')


def loads(data: bytes) -> Any:
    """ValueError when it is no JSON of either kind."""
    text = data.decode("utf-8", "replace")
    try:
        return json.loads(text)
    except ValueError:
        pass
    try:
        return _value(_tokens(text))
    except (StopIteration, RecursionError) as error:
        raise ValueError("JSON without an end") from error


def _tokens(text: str) -> Iterator[str]:
    at = 0
    while found := TOKEN.match(text, at):
        yield found[1]
        at = found.end()


def _value(tokens: Iterator[str], token: str = "") -> Any:
    token = token or next(tokens)
    if token == "[":
        return [_value(tokens, t) for t in _items(tokens, "]")]
    if token != "{":
        return json.loads(token)
    table = {}
    for first in _items(tokens, "}"):
        key = _value(tokens, first)
        if next(tokens) != ":":
            raise ValueError(f"JSON without a value for {key!r}")
        table[key if isinstance(key, str) else json.dumps(key)] = _value(tokens)
    return table


def _items(tokens: Iterator[str], end: str) -> Iterator[str]:
    """The first token of each item; the caller reads the rest of it before it asks for the next one."""
    token = next(tokens)
    while token != end:
        yield next(tokens) if token == "," else token
        token = next(tokens)
