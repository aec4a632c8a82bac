#!/bin/sh
# The long cases of storage/41_owed_on_full_disks.py.
exec "$(dirname "$0")/../storage/41_owed_on_full_disks.py" --long "$@"
