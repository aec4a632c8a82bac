#!/usr/bin/env bash
# Our C client with a broker of RocketMQ 5, not with ours: the programs of its pages are compiled, run, and must print what
# the pages say. Then compressed bodies go to Java's client and back, and the console looks at the broker and moves offsets.
# At the end the library signs for a broker that wants keys.
#
#   tests/system/with-rocketmq.sh [PAGE...]     the pages of docs/clients/c and client/examples, or only those named
#
# `.ci/run` runs this in one of its turns, `make check` does not: it needs Java and Maven. `make` comes first.
# Ports: 19580, 19581, and 19588 to 19591.
set -euo pipefail
cd "$(dirname "$0")/../.."
build=${B:-build/release}
mkdir -p "$build/clients"

# What servers.sh wants to know. `make check-clients` has its jars there, too.
here=$PWD/tests/clients
B=$(cd "$build/clients" && pwd)
NAMESRV_ADDR=127.0.0.1:19580
# shellcheck source=tests/clients/servers/servers.sh
source "$here/servers/servers.sh"

booted() { # server
    server_booted "$1" && return
    echo "with-rocketmq.sh: $1 does not start: $servers/run/$1.log" >&2
    exit 1
}

# A broker boots even if its first registration has timed out, and tries again 10 s later.
registered() { # broker
    local until=$((SECONDS + server_boot_s))
    booted "$1"
    until [[ $("$build/bin/mqadmin" topicRoute -n "$NAMESRV_ADDR" -t TBW102 2>/dev/null) == *"$1"* ]]; do
        ((SECONDS < until)) || { echo "with-rocketmq.sh: $1 does not register: $servers/run/$1.log" >&2 && exit 1; }
        sleep 0.1
    done
}

build_servers java5
server_wipe
trap 'server_stop "${!server_pid[@]}"' EXIT
java_nameserver namesrv java5 19580
booted namesrv
# Timers are off in servers.sh, recalls and SQL in RocketMQ. It looks for undecided transactions each second, not each 30 s.
# By default it refuses a send that has waited for 200 ms, as the thousand of send.c do on a busy machine.
java_broker rocketmq java5 19590 RocketMQ timerWheelEnable=true recallMessageEnable=true transactionCheckInterval=1000 \
    enablePropertyFilter=true brokerFastFailureEnable=false
registered rocketmq

# client/examples/shared is left out: a shared consumer works only with LedgerMQ's brokers.
[ $# -gt 0 ] || set -- docs/clients/c/*.md client/examples/{consuming,general,producing}/README.md
passed=0 failed=0
for page in "$@"; do
    if B=$build BIN=$build/bin PAGES_NAMESRV=$NAMESRV_ADDR tests/system/client/32_client_pages.py "$page"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
    fi
done
if NAMESRV_ADDR=$NAMESRV_ADDR CLASSPATH="$servers/java5/lib/*" PYTHONPATH=client/python LEDGERMQ_LIBRARY=$build/lib/libledgermq.so \
    python3 -B tests/system/lib/bodies.py -XX:TieredStopAtLevel=1 "-Duser.home=$servers/run/home"; then
    passed=$((passed + 1))
else
    failed=$((failed + 1))
fi
if NAMESRV_ADDR=$NAMESRV_ADDR BIN=$build/bin PYTHONPATH=client/python LEDGERMQ_LIBRARY=$build/lib/libledgermq.so \
    python3 -B tests/system/lib/foreign_console.py; then
    passed=$((passed + 1))
else
    failed=$((failed + 1))
fi
if NAMESRV_ADDR=$NAMESRV_ADDR BIN=$build/bin BROKER_PORT=19590 python3 -B tests/system/lib/foreign_messages.py; then
    passed=$((passed + 1))
else
    failed=$((failed + 1))
fi
# Last, a broker with access control in the first one's place.
server_stop rocketmq
key_file=$servers/run/admin.key secret=$(od -An -N8 -tx8 /dev/urandom | tr -d ' ')
(umask 077 && printf 'accessKey=admin\nsecretKey=%s\n' "$secret" >"$key_file")
java_broker closed java5 19590 RocketMQ brokerFastFailureEnable=false authenticationEnabled=true \
    authenticationMetadataProvider=org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider \
    "initAuthenticationUser={\"username\":\"admin\",\"password\":\"$secret\"}"
registered closed
if NAMESRV_ADDR=$NAMESRV_ADDR BIN=$build/bin KEY_FILE=$key_file python3 -B tests/system/lib/foreign_keys.py; then
    passed=$((passed + 1))
else
    failed=$((failed + 1))
fi
echo "$passed passed, $failed failed, 0 skipped"
[ $failed = 0 ]
