#!/usr/bin/env bash
# Sends the same requests to LedgerMQ and to two versions of Apache RocketMQ, and compares the answers: see README.md.
#
# Environment:
#   BIN  where mqbroker and mqnamesrv are                  (build/release/bin)
#   ONLY             "cases" or "histories" runs only that part; the two may run side by side
#   SEED             of the generated histories            (1)
#   HISTORY_SECONDS  for how long new ones are begun       (60)
#   HISTORY_SCRIPT   a file of scripts, which is played instead of the saved and the generated ones
#
# Stores, logs and observations go to build/conformance.
# The last line is "N passed, N failed"; the exit status is 1 when one failed.
set -euo pipefail

suite=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
out=$(realpath -m "$suite/../../build/conformance")
BIN=$(cd "${BIN:-$suite/../../build/release/bin}" && pwd)
export BIN PYTHONDONTWRITEBYTECODE=1
# shellcheck source=tests/rocketmq/launcher.sh
source "$suite/../rocketmq/launcher.sh"
# shellcheck source=tests/system/lib/hang_guard.sh
source "$suite/../system/lib/hang_guard.sh"
declare -A our_pid=()

readonly profiles=(java49 java5) run=$out/run-${ONLY:-all} seen=$out/seen venv=$out/python grpc_port_step=70
readonly -A port=([ledgermq]=20911 [java49]=21911 [java5]=22911 [second]=23011 [group1]=24911 [group2]=25011)
readonly -A nameserver_port=([ledgermq]=20876 [java49]=21876 [java5]=22876 [second]=22876 [group1]=24876 [group2]=24876)
# Where these are not the defaults, the cases would wait for minutes.
readonly shared_settings=(brokerName=broker-a "messageDelayLevel=1s 1s 1s 1s" transactionCheckInterval=1000 transactionTimeOut=1000)
readonly java_settings=(timerWheelEnable=true recallMessageEnable=true
    # A busy machine must not change the answers.
    brokerFastFailureEnable=false osPageCacheBusyTimeOutMills=600000 registerBrokerTimeoutMills=60000 forwardTimeout=60000
    authenticationMetadataProvider=org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider
    authorizationMetadataProvider=org.apache.rocketmq.auth.authorization.provider.LocalAuthorizationMetadataProvider)

# Histories need RocketMQ to redeliver soon, to answer an empty receive at once, and to take responses of 100 MB.
readonly history_settings=(enableLmq=true enableMultiDispatch=true enablePropertyFilter=true reviveQueueNum=1 reviveInterval=100
    timerPrecisionMs=200 transactionCheckInterval=3600000
    # With the defaults, these two services keep a processor busy.
    transactionOpBatchInterval=86400000 timerFlushIntervalMs=600000)
readonly history_proxy_settings=(grpcClientConsumerMinLongPollingTimeoutMillis=0 topicRouteServiceCacheRefreshSeconds=1
    # Nothing may expire while a history runs, however slowly.
    transactionDataExpireMillis=3600000 defaultInvisibleTimeMills=3600000)
readonly history_java_options="-Xmx1g -XX:MaxDirectMemorySize=1g"

die() {
    echo "run.sh: $*" >&2
    exit 2
}

start_ours() { # name, program; its settings are read from standard input
    cat >"$run/$1.conf"
    env -u NAMESRV_ADDR "$BIN/$2" -c "$run/$1.conf" </dev/null >"$run/$1.log" 2>&1 &
    our_pid[$1]=$!
}

end_ours() { # names; their stores are thrown away, so nothing needs an orderly stop
    local name
    for name in "$@"; do
        kill -KILL "${our_pid[$name]}" || true
        wait "${our_pid[$name]}" || true
        unset "our_pid[$name]"
    done 2>/dev/null
}

start_rocketmq() { # name of the settings, profile, settings
    NAMESRV_ADDR=127.0.0.1:${nameserver_port[$2]} rocketmq_spawn "$1-$2" broker "$2" "${port[$2]}" \
        "${shared_settings[@]}" "${java_settings[@]}" "${@:3}"
}

start_ledgermq() { # name of the settings, settings
    # A nameserver that knew the last broker would make the new, empty one a change of history.
    start_ours "$1-nameserver" mqnamesrv < <(printf '%s\n' listenHost=127.0.0.1 "listenPort=${nameserver_port[ledgermq]}" \
        "kvConfigPath=$run/$1-nameserver.json")
    start_ours "$1-ledgermq" mqbroker < <(printf '%s\n' "${shared_settings[@]}" "${@:2}" brokerIP1=127.0.0.1 \
        listenHost=127.0.0.1 httpHost=127.0.0.1 "listenPort=${port[ledgermq]}" "grpcServerPort=$((port[ledgermq] + grpc_port_step))" \
        "namesrvAddr=127.0.0.1:${nameserver_port[ledgermq]}" "storePathRootDir=$run/$1-ledgermq")
}

start_proxy() { # name, settings; RocketMQ 4.9 has no gRPC
    NAMESRV_ADDR=127.0.0.1:${nameserver_port[java5]} \
        rocketmq_spawn "$1" proxy proxy5 $((port[java5] + grpc_port_step)) "${@:2}"
    rocketmq_wait "$1"
}

address() { # server
    echo "$1:${port[$1]}:${nameserver_port[$1]}"
}

observe() { # name of the settings, settings
    local profile
    for profile in "${profiles[@]}"; do start_rocketmq "$1" "$profile" "${@:2}"; done
    start_ledgermq "$@"
    rocketmq_wait "${profiles[@]}" "${profiles[@]/#/$1-}"
    python3 "$suite/observe.py" "$1" "$seen" "$(address ledgermq)" "$(address java49)" "$(address java5)"
}

end_brokers() { # name of the settings
    end_ours "$1-ledgermq" "$1-nameserver"
    rocketmq_kill "${profiles[@]/#/$1-}"
}

observe_cases() {
    local profile
    rm -rf "$seen"
    mkdir "$seen"
    rocketmq_spawn java49 namesrv java49 "${nameserver_port[java49]}"
    for profile in "${profiles[@]}"; do
        java "${light_jvm[@]}" -cp "$ROCKETMQ_JARS/$profile/lib/*" "$suite/Catalog.java" >"$seen/catalog-$profile.txt"
    done
    observe default
    end_brokers default
    observe lite enableLmq=true enableMultiDispatch=true
    end_brokers lite
    observe closed autoCreateTopicEnable=false autoCreateSubscriptionGroup=false grpcMessageGroupPlacement=PROXY_CLUSTER
    start_proxy proxy
    python3 "$suite/observe.py" grpc "$seen" "$(address ledgermq)" "$(address java5)"
    end_brokers closed
    rocketmq_kill proxy java49
}

start_static_pair() { # letter, what its ports add to the usual ones
    start_rocketmq "static-$1" java5 "brokerName=static-$1" "listenPort=$((port[java5] + $2))" timerWheelEnable=false
    start_ours "static-$1-ledgermq" mqbroker < <(printf '%s\n' "${shared_settings[@]}" "brokerName=static-$1" brokerIP1=127.0.0.1 \
        listenHost=127.0.0.1 httpPort=0 "listenPort=$((port[ledgermq] + $2))" "namesrvAddr=127.0.0.1:${nameserver_port[ledgermq]}" \
        "storePathRootDir=$run/static-$1-ledgermq")
}

# RocketMQ's own tool and client use two brokers of each kind. 4.9 has no static topics.
observe_static_topics() {
    local server
    start_ours static-nameserver mqnamesrv < <(printf '%s\n' listenHost=127.0.0.1 "listenPort=${nameserver_port[ledgermq]}" \
        "kvConfigPath=$run/static-nameserver.json")
    start_static_pair a 0
    start_static_pair b 100
    javac "${light_jvm[@]/#/-J}" -nowarn \
        -cp "$ROCKETMQ_JARS/java5/lib/*" -d "$out/classes" "$suite/StaticTopics.java"
    rocketmq_wait static-{a,b}-java5
    for server in ledgermq java5; do
        java "${light_jvm[@]}" "-Duser.home=$run/home" "-Djava.io.tmpdir=$run" "-Dwait.seconds=$(guard 90)" \
            -cp "$out/classes:$ROCKETMQ_JARS/java5/lib/*" StaticTopics "127.0.0.1:${nameserver_port[$server]}" >"$seen/static-$server.txt" 2>&1 ||
            die "the static topics of $server have failed: see $seen/static-$server.txt"
    done
    end_ours static-nameserver static-{a,b}-ledgermq
    rocketmq_kill static-{a,b}-java5
}

# A cluster of its own, so that the other histories keep their single group.
start_two_groups() {
    local number
    start_ours groups-nameserver mqnamesrv < <(printf '%s\n' listenHost=127.0.0.1 "listenPort=${nameserver_port[group1]}" \
        "kvConfigPath=$run/groups-nameserver.json")
    for number in 1 2; do
        start_ours "group$number" mqbroker < <(printf '%s\n' "${shared_settings[@]}" "brokerName=group$number" brokerIP1=127.0.0.1 \
            listenHost=127.0.0.1 httpPort=0 "listenPort=${port[group$number]}" "namesrvAddr=127.0.0.1:${nameserver_port[group1]}" \
            transactionCheckInterval=3600000 "storePathRootDir=$run/group$number")
    done
}

start_for_histories() {
    rm -rf "$out/histories"
    mkdir "$out/histories"
    rocketmq_wait java5
    _JAVA_OPTIONS=$history_java_options start_rocketmq histories java5 "${history_settings[@]}"
    start_ledgermq histories transactionCheckInterval=3600000 proxyProtocolTrustedAddresses=127.0.0.1
    start_two_groups
    # RocketMQ's brokers know nothing of each other. In the first one's cluster, the proxy would use this one too.
    start_rocketmq second java5 "${history_settings[@]}" brokerName=broker-b brokerClusterName=Second autoCreateTopicEnable=false \
        "listenPort=${port[second]}"
    rocketmq_wait {histories,second}-java5
    python3 "$suite/observe.py" --ready "$(address ledgermq)" "$(address java5)" "$(address group1)" "$(address group2)"
    _JAVA_OPTIONS=$history_java_options start_proxy histories-proxy "${history_proxy_settings[@]}"
}

install_hypothesis() {
    cmp -s "$suite/histories/requirements.txt" "$venv/installed-from" && return
    rm -rf "$venv"
    python3 -m venv "$venv"
    "$venv/bin/pip" install --quiet --disable-pip-version-check -r "$suite/histories/requirements.txt"
    cp "$suite/histories/requirements.txt" "$venv/installed-from"
}

# The jars are fetched first. Then the script runs again in a network namespace that has only loopback: the ports are
# fixed, and RocketMQ listens on every interface.
if [[ ${1:-} != --isolated ]]; then
    [[ ${ONLY:-cases} =~ ^(cases|histories)$ ]] || die "ONLY is '$ONLY', not cases or histories"
    for program in java mvn unshare ip; do command -v "$program" >/dev/null || die "$program is not installed"; done
    rocketmq_fetch "${profiles[@]}" proxy5
    mkdir -p "$out"
    { flock 9 && install_hypothesis; } 9>"$venv.lock"
    ((EUID == 0)) && exec unshare --net "$0" --isolated
    exec unshare --map-root-user --net "$0" --isolated
fi
ip link set lo up
trap 'end_ours "${!our_pid[@]}"; rocketmq_kill_all' EXIT
rocketmq_use "$run"
rocketmq_spawn java5 namesrv java5 "${nameserver_port[java5]}"
results=$run/results.txt
: >"$results"
status=0
if [[ ${ONLY:-cases} == cases ]]; then
    observe_cases
    observe_static_topics
    python3 "$suite/judge.py" "$seen" | tee -a "$results" || status=1
fi
if [[ ${ONLY:-histories} == histories ]]; then
    start_for_histories
    HYPOTHESIS_STORAGE_DIRECTORY=$out/hypothesis "$venv/bin/python" -u "$suite/histories/run.py" "$out/histories" \
        "$(address ledgermq)" "$(address java5)" "$(address group1)" "$(address java5)" "$(address group2)" "$(address second)" |
        tee -a "$results" || status=1
fi
echo "$(grep -c '^PASS' "$results") passed, $(grep -c '^FAIL' "$results") failed"
exit $status
