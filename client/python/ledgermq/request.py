"""Any request of RocketMQ's protocol, and its answer."""

import ctypes
from collections.abc import Mapping
from typing import Any

from . import json_of_java
from .errors import Error, Status
from .handle import Handle
from .library import as_bytes, as_text, from_text, lib


class Answer:
    """What a nameserver or broker said."""

    def __init__(self, handle: Handle) -> None:
        self._handle = handle
        with handle as answer:
            size = ctypes.c_size_t()
            body = lib.lmq_answer_body(answer, ctypes.byref(size))
            self.code: int = lib.lmq_answer_code(answer)
            self.remark = from_text(lib.lmq_answer_remark(answer))
            self.body = ctypes.string_at(body, size.value) if size.value else b""

    def field(self, name: str) -> str:
        """Empty when there is none."""
        with self._handle as answer:
            return from_text(lib.lmq_answer_field(answer, as_text(name)))

    def json(self) -> Any:
        try:
            return json_of_java.loads(self.body)
        except ValueError as error:
            raise Error(Status.IO, f"an answer that cannot be understood: {error}") from error


def request(
    client: Handle,
    to: str,
    code: int,
    fields: Mapping[str, object] | None = None,
    body: bytes | str = b"",
    timeout: float = 5,
) -> Answer:
    """`to`: "host:port", the name of a broker group, or "" for any nameserver. Error when the answer is not 0."""
    texts: list[bytes | None] = []
    for name, value in (fields or {}).items():
        texts += as_text(name), as_text(str(value).lower() if isinstance(value, bool) else str(value))
    array = (ctypes.c_char_p * (len(texts) + 1))(*texts, None)
    data = as_bytes(body)

    arguments = (as_text(to), code, array, data, len(data), int(timeout * 1000))
    answer = Answer(Handle(lib.lmq_client_request, lib.lmq_answer_free, *arguments, parent=client))
    if answer.code != 0:
        raise Error(Status.REFUSED, f"{to or 'the nameserver'} answered {answer.code}: {answer.remark}", answer.code)
    return answer
