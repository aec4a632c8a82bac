#!/bin/sh
# The long cases of operations/92_incidents.py.
exec "$(dirname "$0")/../operations/92_incidents.py" --long "$@"
