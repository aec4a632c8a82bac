#!/bin/sh
# The long cases of storage/42_full_followers.py.
exec "$(dirname "$0")/../storage/42_full_followers.py" --long "$@"
