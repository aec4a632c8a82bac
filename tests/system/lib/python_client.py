"""The package ledgermq of this tree, on the shared library of this build."""

import os
import sys

from brokers import TOP

BUILD = os.path.dirname(os.environ["BIN"])
LIBRARY = os.path.join(BUILD, "lib", "libledgermq.so")


def load(needed_for):
    """None, and a line that says so, in the flavours that have no such library. In a release build its lack is a failure."""
    if os.path.basename(BUILD) != "release" and not os.path.exists(LIBRARY):
        print(f"SKIP {needed_for}: only a release build has a library that Python can load", flush=True)
        return None
    os.environ["LEDGERMQ_LIBRARY"] = LIBRARY
    sys.dont_write_bytecode = True
    sys.path.insert(0, os.path.join(TOP, "client", "python"))
    import ledgermq

    return ledgermq
