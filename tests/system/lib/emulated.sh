#!/usr/bin/env bash
# Writes a script into DIR for each ARM64 program, which runs it under QEMU without a binfmt_misc entry on this machine.
#
#   tests/system/lib/emulated.sh DIR PROGRAM...
set -euo pipefail
tools=$(realpath "$(dirname "$0")/../../../build/dist/aarch64/toolchain")
dir=$1
shift
mkdir -p "$dir"
for program; do
    # deploy/cluster.sh knows its processes by the first word of their command line.
    cat >"$dir/${program##*/}" <<END
#!/bin/bash
exec -a "\$0" "$tools/qemu/bin/qemu-execve-aarch64" -cpu cortex-a72 -L "$tools/sysroot" "$(realpath "$program")" "\$@"
END
    chmod +x "$dir/${program##*/}"
done
