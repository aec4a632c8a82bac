"""Finds and loads libledgermq, and says with which arguments its functions are called.

What is declared here is a copy of ledgermq.h: tests/system/client/33_python.py compares the two. Nothing outside of this
package uses it.
"""

import ctypes
import os
from ctypes import POINTER, Structure, c_bool, c_char, c_char_p, c_int, c_int32, c_int64, c_size_t, c_uint32, c_uint64, c_void_p
from typing import Any

from .errors import Error

VERSION = "0.9.0"


class lmq_error(Structure):
    _fields_ = [("status", c_int), ("answer", c_int), ("text", c_char * 320)]


class lmq_queue(Structure):
    _fields_ = [("topic", c_char * 256), ("broker", c_char * 128), ("id", c_int32)]


class lmq_send_result(Structure):
    _fields_ = [
        ("message_id", c_char * 64),
        ("offset_id", c_char * 64),
        ("broker", c_char * 128),
        ("queue_id", c_int32),
        ("queue_offset", c_int64),
        ("status", c_int),
        ("recall_handle", c_char * 544),
        ("durability", c_int),
    ]


class lmq_consumer_counters(Structure):
    _fields_ = [
        ("given", c_uint64),
        ("consumed", c_uint64),
        ("retried", c_uint64),
        ("expired", c_uint64),
        ("failed_late", c_uint64),
        ("unfinished", c_uint32),
        ("oldest_unfinished_ms", c_uint64),
        ("queues", c_uint32),
        ("lag", c_uint64),
    ]


class lmq_once_counters(Structure):
    _fields_ = [(name, c_uint64) for name in ("duplicates", "without_key", "recorded", "writes", "evicted", "keys")]


class lmq_trace_counters(Structure):
    _fields_ = [("sent", c_uint64), ("dropped", c_uint64), ("waiting", c_uint64)]


class lmq_spool_counters(Structure):
    _fields_ = [
        ("waiting", c_uint64),
        ("waiting_bytes", c_uint64),
        ("oldest_age_ms", c_uint64),
        ("spooled", c_uint64),
        ("replayed", c_uint64),
        ("refused", c_uint64),
        ("set_aside", c_uint64),
        ("damages", c_uint64),
        ("kept_bytes", c_uint64),
        ("broken", c_bool),
    ]


STRUCTS = (lmq_error, lmq_queue, lmq_send_result, lmq_consumer_counters, lmq_once_counters, lmq_trace_counters,
           lmq_spool_counters)
ERROR, QUEUE, COUNT = POINTER(lmq_error), POINTER(lmq_queue), POINTER(c_size_t)
TEXTS = POINTER(c_char_p)
OUT = POINTER(c_void_p)  # where a new handle is put

# name: (what it returns, arguments...)
FUNCTIONS: dict[str, tuple[Any, ...]] = {
    "lmq_version": (c_char_p,),
    "lmq_log_to": (None, c_void_p, c_void_p, c_int),
    "lmq_options_new": (c_void_p,),
    "lmq_options_free": (None, c_void_p),
    "lmq_options_set": (c_int, c_void_p, c_char_p, c_char_p, ERROR),
    "lmq_options_describe": (c_char_p, c_uint32),
    "lmq_client_new": (c_int, c_void_p, OUT, ERROR),
    "lmq_client_free": (None, c_void_p),
    "lmq_message_new": (c_void_p, c_char_p, c_char_p, c_size_t),
    "lmq_message_new_reply": (c_int, c_void_p, c_char_p, c_size_t, OUT, ERROR),
    "lmq_message_free": (None, c_void_p),
    "lmq_message_set_tag": (c_int, c_void_p, c_char_p),
    "lmq_message_set_keys": (c_int, c_void_p, c_char_p),
    "lmq_message_set_property": (c_int, c_void_p, c_char_p, c_char_p),
    "lmq_message_set_sharding_key": (c_int, c_void_p, c_char_p),
    "lmq_message_set_queue": (c_int, c_void_p, c_char_p, c_int32),
    "lmq_message_set_timeout": (c_int, c_void_p, c_uint32),
    "lmq_message_set_durability": (c_int, c_void_p, c_int),
    "lmq_message_set_delay": (c_int, c_void_p, c_uint64),
    "lmq_message_set_deliver_at": (c_int, c_void_p, c_int64),
    "lmq_message_set_delay_level": (c_int, c_void_p, c_uint32),
    "lmq_message_topic": (c_char_p, c_void_p),
    "lmq_message_body": (c_void_p, c_void_p, COUNT),
    "lmq_message_is_raw": (c_bool, c_void_p),
    "lmq_message_tag": (c_char_p, c_void_p),
    "lmq_message_keys": (c_char_p, c_void_p),
    "lmq_message_sharding_key": (c_char_p, c_void_p),
    "lmq_message_property_at": (c_char_p, c_void_p, c_size_t, TEXTS),
    "lmq_message_id": (c_char_p, c_void_p),
    "lmq_message_offset_id": (c_char_p, c_void_p),
    "lmq_message_broker": (c_char_p, c_void_p),
    "lmq_message_queue_id": (c_int32, c_void_p),
    "lmq_message_queue_offset": (c_int64, c_void_p),
    "lmq_message_born_ms": (c_int64, c_void_p),
    "lmq_message_store_ms": (c_int64, c_void_p),
    "lmq_message_reconsume_times": (c_int32, c_void_p),
    "lmq_message_token": (c_uint64, c_void_p),
    "lmq_producer_new": (c_int, c_void_p, c_char_p, OUT, ERROR),
    "lmq_producer_free": (None, c_void_p),
    "lmq_producer_send_sized": (c_int, c_void_p, c_void_p, POINTER(lmq_send_result), c_size_t, ERROR),
    "lmq_producer_send_batch_sized": (c_int, c_void_p, OUT, c_size_t, POINTER(lmq_send_result), c_size_t, ERROR),
    "lmq_producer_request_async": (c_int, c_void_p, c_void_p, c_uint32, c_void_p, c_void_p, ERROR),
    "lmq_producer_recall": (c_int, c_void_p, c_char_p, ERROR),
    "lmq_producer_on_check": (c_int, c_void_p, c_void_p, c_void_p),
    "lmq_producer_send_in_transaction": (c_int, c_void_p, c_void_p, c_void_p, c_void_p, ERROR),
    "lmq_puller_new": (c_int, c_void_p, c_char_p, OUT, ERROR),
    "lmq_puller_free": (None, c_void_p),
    "lmq_puller_pull": (c_int, c_void_p, QUEUE, c_char_p, c_int64, c_uint32, c_uint32, OUT, ERROR),
    "lmq_puller_pull_sql": (c_int, c_void_p, QUEUE, c_char_p, c_int64, c_uint32, c_uint32, OUT, ERROR),
    "lmq_puller_search": (c_int, c_void_p, c_char_p, c_char_p, c_int64, c_int64, c_uint32, OUT, ERROR),
    "lmq_pulled_next_offset": (c_int64, c_void_p),
    "lmq_pulled_has_more": (c_bool, c_void_p),
    "lmq_pulled_count": (c_size_t, c_void_p),
    "lmq_pulled_message": (c_void_p, c_void_p, c_size_t),
    "lmq_pulled_free": (None, c_void_p),
    "lmq_consumer_new": (c_int, c_void_p, c_char_p, c_int, OUT, ERROR),
    "lmq_consumer_free": (None, c_void_p),
    "lmq_consumer_subscribe_sql": (c_int, c_void_p, c_char_p, c_char_p, ERROR),
    "lmq_consumer_subscribe": (c_int, c_void_p, c_char_p, c_char_p, ERROR),
    "lmq_consumer_set_orderly": (c_int, c_void_p),
    "lmq_consumer_set_once": (c_int, c_void_p, c_char_p, POINTER(lmq_error)),
    "lmq_consumer_start_polling": (c_int, c_void_p, ERROR),
    "lmq_consumer_poll": (c_int, c_void_p, c_uint32, OUT, c_size_t, POINTER(c_size_t), ERROR),
    "lmq_consumer_finish": (c_int, c_void_p, c_uint64, c_int, ERROR),
    "lmq_consumer_retry": (c_int, c_void_p, c_uint64, c_uint32, ERROR),
    "lmq_consumer_assign": (c_int, c_void_p, QUEUE, c_size_t, ERROR),
    "lmq_consumer_seek": (c_int, c_void_p, QUEUE, c_int64, ERROR),
    "lmq_consumer_commit": (c_int, c_void_p, c_uint32, ERROR),
    "lmq_consumer_count_sized": (None, c_void_p, POINTER(lmq_consumer_counters), c_size_t),
    "lmq_consumer_count_once_sized": (None, c_void_p, POINTER(lmq_once_counters), c_size_t),
    "lmq_client_nameserver": (c_int, c_void_p, c_uint32, c_char_p, c_size_t),
    "lmq_client_has_no_nameserver": (c_bool, c_void_p),
    "lmq_client_count_traces_sized": (None, c_void_p, POINTER(lmq_trace_counters), c_size_t),
    "lmq_client_count_spool_sized": (None, c_void_p, POINTER(lmq_spool_counters), c_size_t),
    "lmq_client_drain_spool": (c_int, c_void_p, c_uint32),
    "lmq_client_request": (c_int, c_void_p, c_char_p, c_int32, TEXTS, c_char_p, c_size_t, c_uint32, OUT, ERROR),
    "lmq_answer_code": (c_int32, c_void_p),
    "lmq_answer_remark": (c_char_p, c_void_p),
    "lmq_answer_field": (c_char_p, c_void_p, c_char_p),
    "lmq_answer_body": (c_void_p, c_void_p, COUNT),
    "lmq_answer_free": (None, c_void_p),
}


def load() -> ctypes.CDLL:
    """The library of LEDGERMQ_LIBRARY, else the one that came with this package, else the installed one."""
    beside = os.path.join(os.path.dirname(os.path.abspath(__file__)), "libledgermq.so")
    path = os.environ.get("LEDGERMQ_LIBRARY") or (beside if os.path.exists(beside) else "libledgermq.so.0")
    try:
        library = ctypes.CDLL(path)
        library.lmq_version.restype = c_char_p
        version = library.lmq_version().decode()
    except (OSError, AttributeError) as error:
        raise ImportError(f"libledgermq cannot be loaded from {path}: {error}") from error
    if [int(part) for part in version.split(".")] < [int(part) for part in VERSION.split(".")]:
        raise ImportError(f"{path} is libledgermq {version}, but this package needs {VERSION} or later")
    for name, (result, *arguments) in FUNCTIONS.items():
        function = getattr(library, name, None)
        if function is None:
            raise ImportError(f"{path} has no {name}: it is another libledgermq {version} than this package is for")
        function.restype, function.argtypes = result, arguments
    return library


lib = load()


def call(function: Any, *arguments: Any) -> None:
    """Calls a function whose last argument is an lmq_error; Error unless it returns LMQ_OK."""
    error = lmq_error()
    status = function(*arguments, ctypes.byref(error))
    if status != 0:
        raise Error(status, error.text.decode("utf-8", "replace"), error.answer)


def as_text(value: str) -> bytes:
    """For an argument that ends with a NUL in C, where a text with one inside would be cut."""
    if "\0" in value:
        raise ValueError(f"{value!r} has a NUL character in it")
    return value.encode()


def as_bytes(value: bytes | str) -> bytes:
    if isinstance(value, str):
        return value.encode()
    return value if isinstance(value, bytes) else bytes(memoryview(value))


def from_text(value: bytes) -> str:
    """Others may have sent anything; what is no UTF-8 stays recognisable."""
    return value.decode("utf-8", "backslashreplace")
