#!/bin/sh
# Adds the inputs that run.sh has collected to the seeds, if they reach code that no seed does: add-seeds.sh TARGET...
#
# libFuzzer also keeps inputs that only repeat a loop more often. There are thousands of those, so they are left out.
set -eu
for target; do
    name=$(basename "$target")
    seeds=tests/fuzz/corpus/$name
    [ -d "${B:?}/corpus/$name" ] || { echo "$name has not run yet: make fuzz comes first" >&2 && exit 1; }
    before=$(find "$seeds" -type f | wc -l)
    "$target" -set_cover_merge=1 -use_counters=0 -max_len=65536 "$seeds" "$B/corpus/$name" >"$B/logs/$name-seeds.log" 2>&1 ||
        { tail "$B/logs/$name-seeds.log" && exit 1; }
    echo "$name: $(($(find "$seeds" -type f | wc -l) - before)) new seeds"
done
