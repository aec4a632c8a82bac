#!/usr/bin/env bash
# `make chaos`: first kills, partitions and damage (tests/chaos/chaos.sh), then power cuts and operating procedures (power/main.py).
# The closing line counts both. With LOAD=java only the first runs, because the second has a load of its own.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit
[ -z "${LOAD:-}" ] || exec tests/chaos/chaos.sh

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
mkfifo "$work/output"
status=0 stopped='' part=''
trap 'stopped=yes; [ -z "$part" ] || kill "$part"' TERM INT

for program in tests/chaos/chaos.sh tests/chaos/power/main.py; do
    [ -z "$stopped" ] || break
    tee -i -a "$work/log" <"$work/output" &
    "$program" >"$work/output" &
    part=$!
    # A signal ends the wait, but not yet the part.
    while kill -0 "$part" 2>/dev/null; do wait "$part"; done
    wait "$part" || status=1
    part=''
    wait
done
awk '/^[0-9]+ passed, [0-9]+ failed/ { passed += $1; failed += $3 } /^SKIP / { skipped++ }
     END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped }' "$work/log"
exit "$status"
