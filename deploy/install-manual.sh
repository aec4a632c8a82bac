#!/bin/sh
# Copies the manual with its examples into a folder, where it is read without the source: install-manual.sh FOLDER
# A link to a file that is not copied becomes text, with that file's path in the source.
set -eu
mkdir -p "$1"
folder=$(cd "$1" && pwd)
cd "$(dirname "$0")/.."

sdks=tests/clients/sdks
tar -c --exclude=docs/site --exclude=__pycache__ LICENSE README.md README.zh-CN.md CHANGELOG.md CONTRIBUTING.md SECURITY.md docs \
    client/ledgermq.h client/examples client/python/README.md console/api/openapi.yaml bench/peers/README.md bench/peers/results \
    deploy/compose/haproxy.cfg deploy/helm/ledgermq/values.yaml tests/clients/spring/pom.xml \
    $sdks/java/Hello.java $sdks/go/hello/main.go $sdks/python/hello.py $sdks/node/hello.js $sdks/rust/src/bin/hello.rs \
    $sdks/rust/Cargo.toml | tar -x --no-same-owner -C "$folder"

cd "$folder"
find . -name '*.md' -exec awk '
    # Returns the path without its "." and ".." parts.
    function normalize(path,    parts, count, kept, depth, i, result) {
        count = split(path, parts, "/")
        for (i = 1; i <= count; i++)
            if (parts[i] == "..") depth--
            else if (parts[i] != "." && parts[i] != "") kept[++depth] = parts[i]
        for (i = 1; i <= depth; i++) result = result (i > 1 ? "/" : "") kept[i]
        return result
    }
    function unlink_missing(rest, folder,    done, link, words, target, path) {
        while (match(rest, /\[[^][]*\]\([^)]*\)/)) {
            done = done substr(rest, 1, RSTART - 1)
            link = words = target = substr(rest, RSTART, RLENGTH)
            rest = substr(rest, RSTART + RLENGTH)
            sub(/^\[/, "", words); sub(/\]\(.*/, "", words)
            sub(/^[^]]*\]\(/, "", target); sub(/[#)].*/, "", target)
            path = normalize(folder "/" target)
            if (target == "" || target ~ /^[a-z]+:/ || path in installed) done = done link
            else if (words ~ /^`[^`]*`$/ && index(path "`", substr(words, 2))) done = done "`" path "` in the source"
            else done = done words " (`" path "` in the source)"
        }
        return done rest
    }
    BEGIN { while (("find ." | getline path) > 0) installed[normalize(path)] }
    FNR == 1 { if (out) close(out); out = FILENAME ".new"; is_code = 0; folder = FILENAME; sub(/\/[^\/]*$/, "", folder) }
    /^ *```/ { is_code = !is_code }
    { print (is_code ? $0 : unlink_missing($0, folder)) >out }
' {} +
find . -name '*.md.new' | while IFS= read -r page; do mv "$page" "${page%.new}"; done
chmod -R u=rwX,go=rX .
