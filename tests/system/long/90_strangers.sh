#!/bin/sh
# The long cases of cluster/90_strangers.py.
exec "$(dirname "$0")/../cluster/90_strangers.py" --long "$@"
