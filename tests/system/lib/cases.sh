# shellcheck shell=bash
# What the scripts that make whole machines share: this machine's mirror, the manual's commands, and the running and counting of cases.
passed=0 failed=0

fail() {
    echo "${0##*/}: $*" >&2
    exit 1
}

# mirror_of SUITE
# shellcheck disable=SC2016 # apt expands these fields.
mirror_of() {
    apt-get indextargets --format '$(RELEASE) $(REPO_URI)' 'Created-By: Packages' |
        awk -v suite="$1" '$1 == suite && !found++ { print $2 }'
}

# Sets `release`, `mirror`, `security_mirror` and `proxy` to what apt uses on this machine.
# Debian 12 has clang 22 only among its security updates.
find_mirror() {
    release=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
    mirror=$(mirror_of "$release") security_mirror=$(mirror_of "$release-security")
    [ -n "$mirror" ] || fail "apt names no Debian mirror on this machine"
    [ -n "$security_mirror" ] || fail "apt names no mirror of Debian's security updates on this machine"
    proxy=${http_proxy:-}
    [ -n "$proxy" ] || eval "$(apt-config shell proxy Acquire::http::Proxy)"
}

# must WORDS: the last thing that was shown has a line with these words.
must() { grep -qF -- "$1" "${work:?}/shown" || { echo "not shown: $1"; return 1; }; }

# documented WORDS [PAGE]: the block of that page, or of the installation page, that has these words. MANUAL has docs/.
documented() {
    awk -v words="$1" '/^```/ { if (inside && index(block, words)) { printf "%s", block; found = 1 } inside = !inside; block = ""; next }
        { block = block $0 "\n" } END { exit !found }' "${MANUAL:-.}/${2:-docs/operate/install.md}"
}

# run_case SUITE NAME: runs that function, prints its verdict, and counts it in `passed` or `failed`.
run_case() {
    local from=$SECONDS status=0 verdict
    # Not in a list with || itself: bash would go on after a command that fails.
    "$2" &
    wait $! || status=$?
    if [ $status = 0 ]; then
        passed=$((passed + 1)) verdict=PASS
    else
        failed=$((failed + 1)) verdict=FAIL
    fi
    printf '%s %s, %s (%d s)\n' $verdict "$1" "$2" $((SECONDS - from))
}
