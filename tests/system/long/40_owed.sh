#!/bin/sh
# The long cases of storage/40_owed.py.
exec "$(dirname "$0")/../storage/40_owed.py" --long "$@"
