#!/bin/sh
# Prints the C file that holds the console's files, each gzipped: the table of console/http/assets.h.
#
#   console/embed.sh PATH=FILE...     FILE is served as PATH
set -eu

echo '#include "console/http/assets.h"'
echo '#define BYTES(text) (const uint8_t *)text, sizeof text - 1'
echo 'const struct asset assets[] = {'
for pair; do
    test -r "${pair#*=}"
    echo "{\"${pair%%=*}\", BYTES("
    gzip -9n <"${pair#*=}" | od -An -v -to1 -w64 | tr ' ' '\\' | sed 's/.*/"&"/'
    echo ')},'
done
echo '{0}};'
