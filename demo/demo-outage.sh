#!/usr/bin/env bash
# A till takes payments while all brokers are dead, and is killed itself when they are back: client/examples/till.c says how it works.
#
#   demo/demo-outage.sh     environment: PAYMENTS (1000000) and AWAY_SECONDS (60) of the outage, REPLAYED (a third of them) before
#                             the till is killed, ACCOUNTS (1000), and that of cluster.sh
#
# Status 0: no send failed, the till was killed in the middle of its replay, a new one sent the rest ahead of its own payments, and a
# reader got every payment once, those of an account in order.
# Data and logs are removed when all held, else kept to be looked at.
top=$(cd "$(dirname "$0")/.." && pwd)
name=demo-outage
. "$top/demo/demo-common.sh"
. "$top/demo/demo-tills.sh"
payments=${PAYMENTS:-1000000}
away_s=${AWAY_SECONDS:-60}
replay_s=30 # the first till is held to this, so that even a slow script kills it before it is through

# A few payments until the brokers are dead, then all of them, spread over the outage.
customers() {
    local ticks=$((away_s * 10)) tick begun_us early_us
    pay_until outage
    begun_us=${EPOCHREALTIME/./}
    for ((tick = 1; tick <= ticks; tick++)); do
        pay $((payments * tick / ticks - payments * (tick - 1) / ticks))
        early_us=$((begun_us + tick * 100000 - ${EPOCHREALTIME/./}))
        [ $early_us -le 0 ] || sleep "${early_us}e-6"
    done
}

is_draining() { tail -n 1 "$RUN_DIR/till.log" | grep -q '^draining'; }

list_spool() {
    echo "mqadmin spool list"
    "$BIN/mqadmin" spool list -d "$till_dir" | indented
}

# audit: status 3 is a difference in the clients' reports; a loss would be status 4.
audit() {
    local rc=0
    echo "mqadmin reconcile; it may name the killed till, which took its last counts with it"
    "$BIN/mqadmin" reconcile -n "$namesrv" -t Payments -e "$(date +%s%3N)" | indented || rc=$?
    [ $rc = 0 ] || [ $rc = 3 ] || wrong "mqadmin reconcile has ended with status $rc"
}

cluster wipe >/dev/null
cluster start
"$BIN/mqadmin" updateTopic -n "$namesrv" -c "$cluster_name" -t Payments >/dev/null
till till send Payments sendMsgTimeout=1000 "localSpoolReplayRate=$((payments / replay_s + 1))" < <(customers)
echo "a till sends payments to $accounts accounts"
await reached till stored 1
show till

cluster kill-brokers
announce outage
echo "all brokers are killed (kill -9); $payments payments come in the next $away_s s"
for quarter in 1 2 3; do
    patience_s=$((patience_s + away_s)) await reached till spooled $((payments * quarter / 4))
    show till
done
patience_s=$((patience_s + away_s)) await is_draining
show till
reached till failed 1 && wrong "sends have failed: see $RUN_DIR/till.errors"
paid=$(accepted till)
list_spool

echo "the brokers are started again"
cluster start >/dev/null
await reached till replayed "${REPLAYED:-$((payments / 3))}"
{ ${CRASH:-kill -9} "$load_pid" 2>&1 && ! end_load; } 2>/dev/null || wrong "the till could not be killed"
show till
is_draining || wrong "the till was through before it could be killed"
echo "the till is killed in the middle of its replay (kill -9)"
list_spool

echo "a new till starts with its directory, and has $accounts payments of its own"
till new-till send Payments < <(pay "$accounts")
end_till new-till
show new-till

echo "a reader gets everything"
all=$((paid + accounts))
till reader read Payments books </dev/null
end_reader reader $all
audit
verdict_heading
verdict Payments reader $all
echo ""
[ $bad = 0 ] && [ "$repeated" = 0 ] || wrong "see above, and $RUN_DIR"
cluster wipe
echo "$name: all held: all brokers and then the till were killed, and every payment was delivered once, in order for its account"
