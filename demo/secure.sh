#!/usr/bin/env bash
# Closes the demo cluster step by step while a shop sends and reads, and then tries to get in. docs/security/README.md has the same steps.
#
#   demo/secure.sh          a fresh cluster, which is removed at the end; with KEEP=1 it stays up
#   demo/secure.sh NAME     the running cluster NAME of cluster.sh, which stays up: demo (`make demo KEEP=1`), fast-try, cluster
#
# Environment: that of cluster.sh. Status 0: no send failed, nothing was lost, and every attempt was refused for the right reason.
top=$(cd "$(dirname "$0")/.." && pwd)
name=${1:-secure}
. "$top/demo/demo-common.sh"
unset "${!LEDGERMQ_@}" # the keys and certificates of whoever runs this
keys=$RUN_DIR/keys
group=RaftNode00
broker=127.0.0.1:$((30911 + base))
rate=2000
bad=0

# ---- who calls ----

# as KEY COMMAND...: with TLS and the key file KEY.key. "nobody" has no key.
as() {
    local key=$keys/$1.key
    [ "$1" != nobody ] || key=""
    LEDGERMQ_ACCESS_KEY_FILE=$key LEDGERMQ_TLS_CONFIG_FILE=$keys/client-shop/tls.properties "${@:2}"
}
mqadmin() { "$BIN/mqadmin" "$1" -n "$namesrv" "${@:2}"; }
admin() { as admin mqadmin "$1" -c "$cluster_name" "${@:2}" >/dev/null; }
admin_exists() { as admin "$BIN/mqadmin" getUser -b "$broker" -u admin >/dev/null 2>&1; }

# ---- the load ----

# start_load TOPIC OPTION...: returns when it sends.
start_load() {
    "$BIN/mqperf" run -n "$namesrv" -t "$@" -c 2 -w 16 -s 128 -r $rate -d 3600 --json >"$RUN_DIR/$1.json" 2>"$RUN_DIR/$1.progress" &
    load_pid=$!
    await test -s "$RUN_DIR/$1.progress"
}

# figure TOPIC WHAT KEY: of mqperf's line about WHAT.
figure() { sed -n "/\"what\":\"$2\"/s/.*\"$3\":\([a-z0-9]*\).*/\1/p" "$RUN_DIR/$1.json"; }

# stop_load TOPIC WORDS: it reads all back, and compares.
stop_load() {
    kill "$load_pid"
    end_load || wrong "the load has failed: $(tail -n 3 "$RUN_DIR/$1.progress")"
    echo "    $2: $(figure "$1" verify acked) acknowledged, $(figure "$1" produce failed) failed, $(figure "$1" verify lost) lost"
    [ "$(figure "$1" produce failed) $(figure "$1" verify good)" = "0 true" ] || wrong "see $RUN_DIR/$1.json"
}

# ---- closing ----

# take_step FILE: each server gets that file of its folder as further settings, and is restarted.
take_step() {
    local conf id
    cp "$keys/namesrv-127.0.0.1/$1" "$RUN_DIR/namesrv.more"
    for conf in "$RUN_DIR"/g*.conf; do
        id=$(basename "$conf" .conf)
        cp "$keys/$(sed -n 's/^dLegerGroup=//p' "$conf")-${id#*-}/$1" "$RUN_DIR/$id.more"
    done
    cluster roll
}

# Console and mqspool are clients of the cluster, too.
move_companions() {
    admin createUser -u console -t Super -g -f "$keys/console.key"
    printf '%s\n' "tls.config.file=$keys/console/tls.properties" tls.enable=true "accessKeyFile=$keys/console.key" >"$RUN_DIR/console.more"
    printf '%s\n' "tlsConfigFile=$keys/client-shop/tls.properties" "accessKeyFile=$keys/shop.key" >"$RUN_DIR/spool.more"
    cluster roll-clients
}

close_cluster() {
    mqadmin updateTopic -c "$cluster_name" -t Salaries >/dev/null
    mqadmin updateTopic -c "$cluster_name" -t Payments >/dev/null
    start_load Before
    echo "the cluster is open, and a client without key or TLS sends $rate messages a second"
    "$top/deploy/tls.sh" "$keys" --group $group "$(sed -n 's/^dLegerPeers=//p' "$RUN_DIR/g0-n0.conf")" --namesrv "$namesrv" \
        --console 127.0.0.1,localhost --client shop >/dev/null
    echo "an authority, certificates and keys are made in $keys"

    echo "step 1: all servers take TLS and judge requests, but refuse nobody"
    take_step step1.conf
    await admin_exists
    admin createUser -u shop -g -f "$keys/shop.key"
    admin createAcl -s User:shop -r 'Topic:Payments,Group:mqperf*' -a Pub,Sub,Get -d Allow
    admin createUser -u former -g -f "$keys/former.key"
    admin createAcl -s User:former -r Topic:Payments -a Pub -d Allow
    admin createUser -u branch -g -f "$keys/branch.key"
    admin createAcl -s User:branch -r Topic:Payments -a Pub -i 192.0.2.0/24 -d Allow

    echo "step 2: servers call each other with TLS; clients get their keys, and TLS"
    take_step step2.conf
    move_companions
    stop_load Before "the client without a key ends"
    start_load Payments --accessKeyFile "$keys/shop.key" --tlsConfigFile "$keys/client-shop/tls.properties"

    echo "step 3: all servers enforce"
    take_step closed.conf
    stop_load Payments "the shop, with key and TLS"
    echo "until step 3 anybody could make users, so look at them"
    as admin "$BIN/mqadmin" listUser -b "$broker" | sed 's/^/    /'
}

# ---- trying to get in ----

# refused WORDS REASON COMMAND...: the command must fail, and say something that the expression REASON matches.
refused() {
    local said reason
    if said=$("${@:3}" 2>&1 </dev/null); then
        printf '  LET IN   %s\n' "$1"
        bad=1
    elif reason=$(grep -aoE -m 1 "$2" <<<"$said"); then
        printf '  refused  %-52s %s\n' "$1" "${reason%%$'\n'*}"
    else
        printf '  UNCLEAR  %-52s %s\n' "$1" "$said"
        bad=1
    fi
}

send() { mqadmin sendMessage -t "$1" -p forged; }
handshake() { openssl s_client -connect "$broker" -CAfile "$keys/ca.pem" "$@"; }

plain_metrics() {
    local fd answer
    exec {fd}<>"/dev/tcp/127.0.0.1/$((25911 + base))"
    printf 'GET /metrics HTTP/1.0\r\n\r\n' >&"$fd"
    answer=$(cat <&"$fd")
    echo "$answer"
    [[ $answer == *ledgermq_term* ]]
}

# rogue_broker LOG REASON SETTING...: a broker of a stranger, who has the shop's certificate. Runs until LOG has the reason.
rogue_broker() {
    local conf=$RUN_DIR/rogue.conf
    printf '%s\n' brokerClusterName="$cluster_name" brokerName=$group brokerIP1=127.0.0.1 listenHost=127.0.0.1 listenPort=$((30991 + base)) \
        httpPort=0 "storePathRootDir=$RUN_DIR/rogue" "tls.config.file=$keys/client-shop/tls.properties" "${@:3}" >"$conf"
    "$BIN/mqbroker" -c "$conf" >"$RUN_DIR/rogue.log" 2>&1 &
    load_pid=$!
    await grep -qE "$2" "$RUN_DIR/$1"
    kill "$load_pid"
    end_load || true
    rm -r "$RUN_DIR/rogue" "$conf"
    cat "$RUN_DIR/$1"
    return 1
}

rogue_replica() {
    local peers
    peers=$(sed -n "s/^dLegerPeers=\(.*:\)[0-9]*$/\1$((20991 + base))/p" "$RUN_DIR/g0-n0.conf") # it takes the place of the last one
    rogue_broker "$1" "$2" dLegerGroup=$group dLegerSelfId=n2 "dLegerPeers=$peers" dLegerTls=enforcing \
        "tls.server.certPath=$keys/client-shop/cert.pem" "tls.server.keyPath=$keys/client-shop/key.pem" "tls.server.trustCertPath=$keys/ca.pem"
}

attack() {
    local denied='no permission to [A-Za-z ]*:[A-Za-z]*' plain='takes TLS only'
    as former send Payments >/dev/null || wrong "a user who may send is refused"
    admin updateUser -u former -s disable
    (umask 077 && printf 'accessKey=admin\nsecretKey=12345678\n' >"$keys/guessed.key")
    "$top/deploy/tls.sh" "$keys/foreign" --client stranger >/dev/null

    echo "attempts to get in"
    refused "a route, without TLS" "$plain" send Payments
    refused "a broker's state, without TLS" "$plain" "$BIN/mqadmin" brokerStatus -b "$broker"
    refused "metrics, without TLS" '403 Forbidden' plain_metrics
    refused "TLS 1.1" 'alert protocol version' handshake -tls1_1 -cipher 'ALL:@SECLEVEL=0'
    refused "a weak cipher" 'alert handshake failure' handshake -tls1_2 -cipher ECDHE-ECDSA-AES128-SHA
    refused "a send without a key" 'the request is not signed' as nobody send Payments
    refused "a send with the admin's name and a guessed secret" 'the signature does not fit' as guessed send Payments
    refused "a send by a user who was just disabled" 'User:former is disabled' as former send Payments
    refused "a send from an address that the rule lacks" "$denied" as branch send Payments
    refused "the shop sends to another's topic" "$denied" as shop send Salaries
    refused "the shop reads another's topic" "$denied" as shop mqadmin consumeMessage -t Salaries
    refused "the shop deletes its topic" "$denied" as shop mqadmin deleteTopic -c "$cluster_name" -t Payments
    refused "the shop makes a Super user" 'for Super users only' as shop mqadmin createUser -b "$broker" -u mole -t Super -g
    refused "the shop takes the broker off the nameserver" "$denied" as shop mqadmin wipeWritePerm -b $group
    refused "a stranger's broker registers at the nameserver" 'is for the cluster.s own programs' \
        rogue_broker rogue.log 'registration refused' "namesrvAddr=$namesrv" dLegerTls=disabled
    refused "a replica with the shop's certificate joins" 'certificate is not that of this replica' rogue_replica g0-n0.log 'replica refused'
    refused "a client of another authority believes this server" 'unable to get local issuer certificate' \
        env "LEDGERMQ_TLS_CONFIG_FILE=$keys/foreign/client-stranger/tls.properties" "$BIN/mqadmin" brokerStatus -b "$broker"
}

audit_has() { sed -n "/$1.*\"verdict\":\"refused\"/{p;q}" "$RUN_DIR"/g*/audit/refusals.jsonl | grep .; }

if [ $# = 0 ]; then
    cluster wipe >/dev/null
    cluster start
else
    ending=status
    [ "$(cluster status | grep -cE ' (leader|follower) ')" = 3 ] || wrong "no cluster of this name runs with three replicas"
    [ ! -e "$RUN_DIR/g1-n0.conf" ] || wrong "it has several groups; docs/security/README.md says how to close those by hand"
    [ ! -e "$keys" ] || wrong "it has been closed before: its keys are in $keys"
fi
close_cluster
attack
[ $bad = 0 ] || wrong "see above, and $RUN_DIR"
load_pid=$$
echo "the audit trail has them, for example"
echo "    $(await audit_has DELETE_TOPIC)"
load_pid=""

if [ $# = 0 ] && [ "${KEEP:-0}" != 1 ]; then
    cluster wipe
else
    ending=status
    echo "the cluster stays up. To be its admin:"
    echo "    export LEDGERMQ_ACCESS_KEY_FILE=$keys/admin.key LEDGERMQ_TLS_CONFIG_FILE=$keys/client-shop/tls.properties"
fi
echo "secure: all held: closed under load with 0 failed sends, and every attempt was refused"
