"""A pointer that the library gave us, which no thread can use while, or after, it is freed.

    with handle as pointer:
        lib.lmq_...(pointer, ...)

It is freed by close(), or when nobody knows it any more, or at the end of the program. Whatever was made with its help
(the producers and consumers of a client) goes first.
"""

import ctypes
import threading
import weakref
from collections.abc import Callable
from typing import Any

from .errors import Error, Status
from .library import call


class Handle:
    def __init__(self, create: Any, free: Callable[[Any], None], *arguments: Any, parent: Handle | None = None) -> None:
        """`create` gets the parent's pointer if there is a parent, the arguments, room for a pointer, and an lmq_error."""
        self._children: weakref.WeakSet[Handle] = weakref.WeakSet()
        self._calls = _Calls()
        out = ctypes.c_void_p()
        if parent:
            with parent as pointer:
                call(create, pointer, *arguments, ctypes.byref(out))
                parent._children.add(self)
        else:
            call(create, *arguments, ctypes.byref(out))
        self._pointer: Any = out.value
        self._free = weakref.finalize(self, _free, self._calls, free, self._pointer, parent)

    def __enter__(self) -> Any:
        self._calls.begin()
        return self._pointer

    def __exit__(self, *_: object) -> None:
        self._calls.end()

    def lend(self, callback: object) -> None:
        """The library may call it until the pointer is freed. So that this does not happen by chance, in that very
        callback, the handle now lives until close() or the end of the program, even if nobody knows it."""
        self._calls.lent = (callback, self)

    def close(self) -> None:
        """Waits for calls that other threads are in. Closing twice is no mistake."""
        self._calls.stop()
        for child in list(self._children):
            child.close()
        self._free()


class _Calls:
    """How many calls use a pointer now. It outlives the handle, because the end of the program waits for them, too:
    Python lets daemon threads run on until then."""

    def __init__(self) -> None:
        self.lent: object = None
        self._change = threading.Condition()
        self._count = 0
        self._stopped = False

    def begin(self) -> None:
        with self._change:
            if self._stopped:
                raise Error(Status.CLOSED, "it has been closed")
            self._count += 1

    def end(self) -> None:
        with self._change:
            self._count -= 1
            self._change.notify_all()

    def stop(self) -> None:
        """No more of them, and waits for those that there are."""
        with self._change:
            self._stopped = True
            self._change.wait_for(lambda: self._count == 0)


def _free(calls: _Calls, free: Callable[[Any], None], pointer: Any, _parent: Handle | None) -> None:
    """Holding the parent here keeps it out of a garbage cycle, whose members are finalized in any order."""
    calls.stop()
    free(pointer)
