#!/bin/sh
# Runs test programs and counts them.
#
#   run.sh GROUP COMMAND... [-- GROUP COMMAND...]...
#                      Each COMMAND is one command line. All groups share one pool, in the order given. Prints PASS, FAIL
#                      or SKIP for each, shows the end of what a failed one printed, and adds the verdicts to $RESULTS
#   run.sh --total     prints "N passed, N failed, N skipped" over $RESULTS; status 1 if any failed or none passed
#   run.sh --refused   prints a FAIL line for each SKIP line on standard input that .ci/allowed-skips.txt does not allow
#
# From the environment: RESULTS (a file), B (build directory, for the logs), TEST_TIMEOUT_S (default 900), TEST_JOBS, CI,
# and CROSS_EMULATOR, which runs the unit tests of another architecture.
# Tests mostly wait, so TEST_JOBS (default 9, with a sanitizer 4) of them run at a time. They use fixed ports: each gets a network
# namespace of its own; an ordinary user makes it inside a user namespace. Where that is forbidden, they run one after another.
# Each unit test program has a TMPDIR of its own, which goes with it: a test that fails removes nothing itself.
# On a terminal the last line that the simulator printed is shown, so that it can be seen to move.
#
# A program passes by status 0. Lines of its own that begin with PASS, FAIL or SKIP are shown indented. Each line
# "SKIP what: why" counts as a skip, and with CI=true as a failure too unless it is allowed. A program that prints
# SKIP and no PASS does not count as passed.
set -u
: "${TEST_TIMEOUT_S:=900}"

refused()
{
    awk -v list="$(dirname "$0")/../.ci/allowed-skips.txt" '
        BEGIN {
            while ((getline line <list) > 0)
                if (line ~ /^[^# ]/ && match(line, / +\| +[^ ]/))
                    allowed["SKIP " substr(line, 1, RSTART - 1)]
        }
        /^SKIP/ {
            for (start in allowed)
                if (index($0, start) == 1)
                    next
            print "FAIL not in .ci/allowed-skips.txt: " $0
        }'
}

total()
{
    verdicts=$(cat "${RESULTS:?}" 2>/dev/null)
    [ "${CI:-}" != true ] || verdicts=$(printf '%s\n' "$verdicts" && printf '%s\n' "$verdicts" | refused)
    printf '%s\n' "$verdicts" | awk '
        { count[substr($0, 1, 4)]++ }
        /^(FAIL|SKIP)/
        END {
            printf "%d passed, %d failed, %d skipped\n", count["PASS"], count["FAIL"], count["SKIP"]
            exit count["FAIL"] > 0 || count["PASS"] == 0
        }'
}

# report STATUS NAME SECONDS LOG
report()
{
    if [ "$1" -ne 0 ]; then
        echo "FAIL $2" >>"$RESULTS"
        echo "FAIL $2 ($3 s)"
        [ "$1" -eq 124 ] && echo "    stopped after $TEST_TIMEOUT_S s"
        echo "    status $1; the end of $4:"
        tail -n 60 "$4" | sed 's/^/    /'
        return
    fi
    if grep -a '^SKIP\b' "$4" >>"$RESULTS" && ! grep -aq '^PASS\b' "$4"; then
        echo "NOT RUN $2"
    else
        echo "PASS $2" >>"$RESULTS"
        echo "PASS $2 ($3 s)"
    fi
    grep -aE '^(PASS|FAIL|SKIP)\b' "$4" | sed 's/^/    /'
}

show_progress()
{
    while sleep 1; do
        printf '\r\033[K... %s: %.80s' "$name" "$(tail -n 1 "$log" | tr -d '\r')"
    done
}

# A system test may not notice that one of its processes has died, or may expect it to fail. So AddressSanitizer writes
# to files, and any report fails the test. GCC's UndefinedBehaviorSanitizer cannot do that: it aborts, which the other reports.
collect_reports()
{
    reports=$(cd "$B/logs" && pwd)/$(basename "$log" .log).asan
    rm -f "$reports".*
    export ASAN_OPTIONS="$ASAN_OPTIONS:handle_abort=1:log_path=$reports"
    export UBSAN_OPTIONS="$UBSAN_OPTIONS:abort_on_error=1:log_path=$reports"
}

# Adds the beginning of the first report to the log. Status 1 if there is none.
show_report()
{
    first=$(grep -ls 'ERROR: [A-Za-z]*Sanitizer' "$reports".* | head -n 1)
    [ -n "$first" ] && { echo "FAIL a sanitizer has written $first:" && head -n 30 "$first"; } >>"$log"
}

# one GROUP COMMAND: its own status is 0 once the verdict is in $RESULTS.
one()
{
    title=${2#"$B"/}
    name="$1 ${title%% tests/fuzz/corpus/*}"
    log=$B/logs/$(printf '%s' "$name" | tr -c 'A-Za-z0-9._\n-' '_' | cut -c1-150).log
    pid='' shower='' scratch='' wrap='' reports=''
    # timeout gives the program a process group of its own, which Ctrl-C does not reach.
    trap '[ -z "$pid" ] || kill $pid $shower; exit 130' INT TERM
    trap '[ -z "$scratch" ] || rm -rf "$scratch"' EXIT
    [ "$1" != unit ] || scratch=$(mktemp -d "${TMPDIR:-/tmp}/ledgermq-unit.XXXXXX")
    # GCC 12's ThreadSanitizer cannot live with the address randomisation of newer kernels.
    [ "${FLAVOUR:-}" = tsan ] && setarch -R true 2>/dev/null && wrap="setarch -R"
    [ "$1" != unit ] || wrap="$wrap ${CROSS_EMULATOR:-}"
    [ "$1 ${FLAVOUR:-}" != "system asan" ] || collect_reports
    begun=$(date +%s.%N)
    # shellcheck disable=SC2086  # a command line, meant to be split
    TMPDIR=${scratch:-${TMPDIR:-/tmp}} timeout -k 10 "$TEST_TIMEOUT_S" $wrap $2 >"$log" 2>&1 </dev/null &
    pid=$!
    if [ "$1" = sim ] && [ -t 1 ]; then
        show_progress &
        shower=$!
    fi
    wait $pid
    rc=$?
    if [ -n "$shower" ]; then
        kill $shower
        wait $shower 2>/dev/null
    fi
    [ -n "$reports" ] && show_report && rc=1
    took=$(echo "$begun $(date +%s.%N)" | awk '{ printf "%.2f", $2 - $1 }')
    [ ! -t 1 ] || printf '\r\033[K'
    # In one piece, since others report at the same time.
    printf '%s\n' "$(report $rc "$name" "$took" "$log")"
}

# Prints "GROUP\0COMMAND\0" for each command of GROUP COMMAND... [-- GROUP COMMAND...]...
pairs()
{
    group=--
    for word; do
        if [ "$group" = -- ] || [ "$word" = -- ]; then
            group=$word
        else
            printf '%s\0%s\0' "$group" "$word"
        fi
    done
}

all()
{
    mkdir -p "${B:?}/logs"
    touch "${RESULTS:?}"
    # Check's own limit of 4 s per test is no match for a sanitizer on a busy machine.
    export CK_DEFAULT_TIMEOUT="${CK_DEFAULT_TIMEOUT:-120}"
    export ASAN_OPTIONS="${ASAN_OPTIONS:-detect_leaks=1:detect_stack_use_after_return=1:strict_string_checks=1}"
    export UBSAN_OPTIONS="${UBSAN_OPTIONS:-print_stacktrace=1}"
    export TSAN_OPTIONS="${TSAN_OPTIONS:-second_deadlock_stack=1:halt_on_error=1}"
    jobs=9
    # A sanitizer slows a test as much as emulation does, and CI gives it only the time that other steps leave.
    if [ "${FLAVOUR:-release}" != release ]; then
        jobs=4
        export CK_TIMEOUT_MULTIPLIER=5
    fi
    # Emulated code, and above all a cipher, runs at a fraction of its speed.
    if [ -n "${CROSS_EMULATOR:-}" ]; then
        jobs=3
        export CK_TIMEOUT_MULTIPLIER=5
    fi
    apart="unshare --net"
    [ "$(id -u)" = 0 ] || apart="unshare --map-current-user --keep-caps --net"
    # shellcheck disable=SC2086  # a command line, meant to be split
    if $apart ip link set lo up 2>/dev/null; then
        pairs "$@" | xargs -0 -r -n 2 -P "${TEST_JOBS:-$jobs}" $apart "$0" --one-apart
    else
        pairs "$@" | xargs -0 -r -n 2 "$0" --one
    fi || echo "FAIL some programs have no verdict" | tee -a "$RESULTS"
    ! grep -q '^FAIL' "$RESULTS"
}

# one_apart GROUP COMMAND: the same in a new network namespace.
one_apart()
{
    ip link set lo up || return
    # An ordinary user needed rights for that. With them a test could write a file that it has made read-only.
    [ "$(id -u)" = 0 ] || exec setpriv --ambient-caps=-all --inh-caps=-all "$0" --one "$1" "$2"
    one "$1" "$2"
}

case $1 in
--total) total ;;
--refused) refused ;;
--one) one "$2" "$3" ;;
--one-apart) one_apart "$2" "$3" ;;
*) all "$@" ;;
esac
