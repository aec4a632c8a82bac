#!/bin/sh
# Runs test programs and counts them.
#
#   run.sh GROUP COMMAND... [-- GROUP COMMAND...]...
#                      Each COMMAND is one command line. All groups share one pool, longest first by durations.txt.
#                      Prints one line for each, shows the end of what a failed one printed, and adds the verdicts to
#                      $RESULTS. A group without a command fails
#   run.sh --record    writes the times of the programs that have passed in $B into durations.txt
#   run.sh --total     prints "N passed, N failed, N skipped" over $RESULTS; status 1 if any failed or none passed
#   run.sh --refused   prints a FAIL line for each SKIP line on standard input that .ci/allowed-skips.txt does not allow
#
# From the environment: RESULTS (a file), B (build directory, for the logs), TEST_JOBS, CI, and CROSS_EMULATOR, which
# runs the unit tests of another architecture. TEST_TIME_FACTOR (default 1, with a sanitizer or an emulator 5)
# multiplies every hang guard, also the 900 s that a program may take unless TEST_TIMEOUT_S is set.
# Tests mostly wait, so TEST_JOBS (default 16, with a sanitizer 4) of them run at a time. They use fixed ports: each gets a network
# namespace of its own; an ordinary user makes it inside a user namespace. Where that is forbidden, they run one after another.
# Each unit test program has a TMPDIR of its own, which goes with it: a test that fails removes nothing itself.
# On a terminal the last line that the simulator printed is shown, so that it can be seen to move.
#
# A program passes by status 0. Lines of its own that begin with FAIL or SKIP are shown indented. Each line
# "SKIP what: why" counts as a skip, and with CI=true as a failure too unless it is allowed. A program that prints
# SKIP and no PASS does not count as passed.
set -u
durations=$(dirname "$0")/durations.txt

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
        [ -z "$threads" ] || echo "    $threads"
        echo "    status $1; the end of $4:"
        tail -n 60 "$4" | sed 's/^/    /'
        return
    fi
    if grep -a '^SKIP\b' "$4" >>"$RESULTS" && ! grep -aq '^PASS\b' "$4"; then
        echo "NOT RUN $2"
    else
        echo "PASS $2" >>"$RESULTS"
        echo "PASS $2 ($3 s)"
        echo "${title%% *} $3" >"${4%.log}.seconds"
    fi
    grep -aE '^(FAIL|SKIP)\b' "$4" | sed 's/^/    /'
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

# choose_threads PROGRAM: servers start no network threads on two cores, so half of the system tests ask for them.
# The file's name decides, unless the environment does.
choose_threads()
{
    sum=$(basename "$1" | cksum)
    if [ -z "${MQBROKER_SERVER_SELECTOR_THREADS:-}${MQNAMESRV_SERVER_SELECTOR_THREADS:-}" ]; then
        [ $((${sum%% *} % 2)) = 0 ] || export MQBROKER_SERVER_SELECTOR_THREADS=2 MQNAMESRV_SERVER_SELECTOR_THREADS=2
    fi
    threads=$(env | grep '^MQ[A-Z]*_SERVER_SELECTOR_THREADS=' | sort | paste -sd' ')
    threads="network threads: ${threads:-the default}"
}

# one GROUP COMMAND: its own status is 0 once the verdict is in $RESULTS.
one()
{
    title=${2#"$B"/}
    name="$1 ${title%% tests/fuzz/corpus/*}"
    log=$B/logs/$(printf '%s' "$name" | tr -c 'A-Za-z0-9._\n-' '_' | cut -c1-150).log
    pid='' shower='' scratch='' wrap='' reports='' threads=''
    [ "$1" != system ] || choose_threads "${2%% *}"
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

fail() { echo "FAIL $*" | tee -a "$RESULTS" >&2; }

# Prints a line "GROUP<tab>COMMAND" for each command of GROUP COMMAND... [-- GROUP COMMAND...]...
commands()
{
    group=-- empty=''
    [ $# -gt 0 ] || fail "no test is selected"
    for word in "$@" --; do
        if [ "$word" = -- ]; then
            [ -z "$empty" ] || fail "$group: no test is selected"
            group=-- empty=''
        elif [ "$group" = -- ]; then
            group=$word empty=yes
        else
            printf '%s\t%s\n' "$group" "$word"
            empty=''
        fi
    done
}

# Prints "GROUP\0COMMAND\0" for the same arguments, longest first. A system test without a record counts as a long one.
pairs()
{
    commands "$@" | awk -v list="$durations" -v build="$B/" '
        BEGIN {
            while ((getline <list) > 0)
                seconds[$1] = seconds[build $1] = $2
        }
        { print ($2 in seconds ? seconds[$2] : $1 == "system" ? 60 : 0) "\t" $0 }' |
        sort -s -k 1,1nr | cut -f 2- | tr '\t\n' '\0\0'
}

# A program that has not run keeps its record, and one that is gone loses it. Other tests than system tests are
# listed from two seconds on.
record()
{
    times=$(cat "$durations" "${B:?}"/logs/*.seconds) || return
    {
        echo '# Seconds that the tests take beside each other, from "make durations". They decide only the order.'
        printf '%s\n' "$times" | awk '
            !/^#/ { seconds[$1] = $2 }
            END {
                for (name in seconds)
                    if (seconds[name] >= 2 || name ~ /^tests\/system/)
                        printf "%s %.0f\n", name, seconds[name]
            }' | LC_ALL=C sort | while read -r name seconds; do
            if [ -e "$name" ] || [ -e "$name.c" ] || [ -e "$B/$name" ]; then echo "$name $seconds"; fi
        done
    } >"$durations"
}

# A version manager's python3 is a script that takes ten times as long to start as the interpreter that it chooses.
avoid_python_wrapper()
{
    [ "$(head -c 2 "$(command -v python3)" 2>/dev/null)" = '#!' ] || return 0
    interpreter=$(python3 -c 'import sys; print(sys.executable)') || return 0
    links=$(cd "$B" && pwd)/interpreter
    mkdir -p "$links" && ln -sf "$interpreter" "$links/python3" && PATH=$links:$PATH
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
    export LEDGERMQ_PROFILE=none # No test may reach the developer's own cluster.
    # The modules that the tests share are compiled once, outside the source tree.
    unset PYTHONDONTWRITEBYTECODE
    PYTHONPYCACHEPREFIX=$(cd "$B" && pwd)/pycache
    export PYTHONPYCACHEPREFIX
    avoid_python_wrapper
    jobs=16 factor=1
    # A sanitizer slows a test as much as emulation does, and CI gives it only the time that other steps leave.
    [ "${FLAVOUR:-release}" = release ] || jobs=4 factor=5
    # Emulated code, and above all a cipher, runs at a fraction of its speed.
    [ -z "${CROSS_EMULATOR:-}" ] || jobs=3 factor=5
    export TEST_TIME_FACTOR="${TEST_TIME_FACTOR:-$factor}"
    limit=$(echo "$TEST_TIME_FACTOR" | LC_ALL=C awk '/^[0-9]*\.?[0-9]+$/ && $1 > 0 { print 900 * $1 }')
    if [ -z "$limit" ]; then
        fail "TEST_TIME_FACTOR is a positive number, not \"$TEST_TIME_FACTOR\""
        return 1
    fi
    export CK_TIMEOUT_MULTIPLIER="$TEST_TIME_FACTOR" TEST_TIMEOUT_S="${TEST_TIMEOUT_S:-$limit}"
    # A test that calls make gets our caller's variables, but cannot reach its jobserver.
    MAKEFLAGS=$(printf '%s' "${MAKEFLAGS:-}" | sed 's/ --jobserver-[^ ]*//')
    apart="unshare --net"
    [ "$(id -u)" = 0 ] || apart="unshare --map-current-user --keep-caps --net"
    # shellcheck disable=SC2086  # a command line, meant to be split
    if $apart ip link set lo up 2>/dev/null; then
        pairs "$@" | xargs -0 -r -n 2 -P "${TEST_JOBS:-$jobs}" $apart "$0" --one-apart
    else
        pairs "$@" | xargs -0 -r -n 2 "$0" --one
    fi || fail "some programs have no verdict"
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

case ${1:-} in
--record) record ;;
--total) total ;;
--refused) refused ;;
--one) one "$2" "$3" ;;
--one-apart) one_apart "$2" "$3" ;;
*) all "$@" ;;
esac
