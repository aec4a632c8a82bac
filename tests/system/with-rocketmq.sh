#!/usr/bin/env bash
# Our C client with a broker of RocketMQ 5, not with ours: the programs of its pages are compiled, run, and must print what
# the pages say. Then compressed bodies go to Java's client and back, and the console looks at the broker and moves offsets.
# At the end the library signs for a broker that wants keys.
#
#   tests/system/with-rocketmq.sh [PAGE...]     the pages of docs/clients/c and client/examples, or only those named
#
# `.ci/run` runs this in one of its turns, `make check` does not: it needs Java and Maven. `make` comes first.
# It downloads RocketMQ, and then runs in a network namespace of its own.
set -euo pipefail
cd "$(dirname "$0")/../.."
build=${B:-build/release}
NAMESRV_ADDR=127.0.0.1:19580
source tests/rocketmq/launcher.sh
source tests/system/lib/hang_guard.sh

if [[ ${1:-} != --isolated ]]; then
    for page; do
        grep -q '^```text' "$page" || { echo "with-rocketmq.sh: $page is no page with a program" >&2 && exit 2; }
    done
    rocketmq_fetch java5
    ((EUID == 0)) && exec unshare --net tests/system/with-rocketmq.sh --isolated "$@"
    exec unshare --map-root-user --net tests/system/with-rocketmq.sh --isolated "$@"
fi
shift
ip link set lo up

# A broker boots even if its first registration has timed out, and tries again 10 s later.
registered() { # broker
    local until=$((SECONDS + $(guard 300)))
    rocketmq_wait "$1"
    until [[ $("$build/bin/mqadmin" topicRoute -n "$NAMESRV_ADDR" -t TBW102 2>/dev/null) == *"$1"* ]]; do
        ((SECONDS < until)) || { echo "with-rocketmq.sh: $1 does not register: $rocketmq_dir/$1.log" >&2 && exit 1; }
        sleep 0.1
    done
}

rocketmq_use "$PWD/build/run/with-rocketmq"
trap rocketmq_kill_all EXIT
rocketmq_spawn namesrv namesrv java5 19580
rocketmq_wait namesrv
# Timers are off in the launcher, recalls and SQL in RocketMQ. It looks for undecided transactions each second, not each 30 s.
# By default it refuses a send that has waited for 200 ms, as the thousand of send.c do on a busy machine.
rocketmq_spawn rocketmq broker java5 19590 brokerClusterName=RocketMQ timerWheelEnable=true recallMessageEnable=true \
    transactionCheckInterval=1000 enablePropertyFilter=true brokerFastFailureEnable=false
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
if NAMESRV_ADDR=$NAMESRV_ADDR CLASSPATH="$ROCKETMQ_JARS/java5/lib/*" PYTHONPATH=client/python LEDGERMQ_LIBRARY=$build/lib/libledgermq.so \
    python3 -B tests/system/lib/bodies.py "${light_jvm[@]}" "-Duser.home=$rocketmq_dir/home"; then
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
rocketmq_stop rocketmq
key_file=$rocketmq_dir/admin.key secret=$(od -An -N8 -tx8 /dev/urandom | tr -d ' ')
(umask 077 && printf 'accessKey=admin\nsecretKey=%s\n' "$secret" >"$key_file")
rocketmq_spawn closed broker java5 19590 brokerClusterName=RocketMQ brokerFastFailureEnable=false \
    authenticationEnabled=true \
    authenticationMetadataProvider=org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider \
    "initAuthenticationUser={\"username\":\"admin\",\"password\":\"$secret\"}"
registered closed
if NAMESRV_ADDR=$NAMESRV_ADDR BIN=$build/bin BROKER_PORT=19590 KEY_FILE=$key_file python3 -B tests/system/lib/foreign_keys.py; then
    passed=$((passed + 1))
else
    failed=$((failed + 1))
fi
echo "$passed passed, $failed failed, 0 skipped"
[ $failed = 0 ]
