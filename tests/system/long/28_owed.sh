#!/bin/sh
# The long cases of archive/28_owed.py.
exec "$(dirname "$0")/../archive/28_owed.py" --long "$@"
