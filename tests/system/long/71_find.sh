#!/bin/sh
# The long cases of operations/71_find.py.
exec "$(dirname "$0")/../operations/71_find.py" --long "$@"
