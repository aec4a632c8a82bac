#!/bin/sh
# The long cases of cluster/32_all_rows.py.
exec "$(dirname "$0")/../cluster/32_all_rows.py" --long "$@"
