#!/usr/bin/env bash
# Tills take payments while no nameserver is there: client/examples/till.c says how it works.
#
#   demo/demo-nameservers.sh     environment: PAYMENTS (10000) between two steps, ACCOUNTS (1000), and that of cluster.sh
#
# Tills and readers are told the nameserver's address only. Status 0: without it they went on through the death of a leader, new ones
# started, and a topic was made; the alarm came; the nameserver got all brokers back; every payment was stored once and delivered in order.
# Data and logs are removed when all held, else kept to be looked at.
top=$(cd "$(dirname "$0")/.." && pwd)
name=demo-nameservers
. "$top/demo/demo-common.sh"
. "$top/demo/demo-tills.sh"
step=${PAYMENTS:-10000}

# goes_on: the reader gets payments that the till has not sent yet. A till that only spools would not do.
goes_on() {
    await has_read reader $(($(accepted till) + step))
    show till
    printf '    %-12s %d payments\n' reader "$(wc -l <"$RUN_DIR/reader.log")"
}

has_alarm() { grep -q '^ALARM NoNameserver' "$RUN_DIR/$1.errors"; }
lists_all() { "$BIN/mqadmin" clusterList -n "$namesrv" >"$RUN_DIR/list" 2>&1 && [ "$(grep -c RaftNode00 "$RUN_DIR/list")" = 3 ]; }

cluster wipe >/dev/null
cluster start
"$BIN/mqadmin" updateTopic -n "$namesrv" -c "$cluster_name" -t Payments >/dev/null
till reader read Payments books </dev/null
till till send Payments < <(pay_until closing-time)
echo "a till sends payments, and a reader gets them"
goes_on

cluster kill-nameserver
echo "the only nameserver is killed (kill -9)"
goes_on

echo "$(cluster kill-leader) (kill -9), which stays dead"
goes_on

echo "an operator makes a topic, and names the brokers to mqadmin"
"$BIN/mqadmin" updateTopic -n "$namesrv;$brokers" -c "$cluster_name" -t Refunds 2>&1 | indented

echo "a new till and a new reader start on that topic; they find the brokers in the route cache"
till new-reader read Refunds refund-books </dev/null
till new-till send Refunds < <(pay "$step")
end_till new-till
show new-till
end_reader new-reader "$step"
printf '    %-12s %d payments\n' new-reader "$(wc -l <"$RUN_DIR/new-reader.log")"

load_pid=${pid_of[till]}
echo "the programs have been told"
for who in till reader; do
    await has_alarm $who
    printf '    %-12s %s\n' $who "$(grep -m 1 '^ALARM NoNameserver' "$RUN_DIR/$who.errors")"
done

echo "the nameserver and the dead broker are started again"
cluster start >/dev/null
await lists_all
indented <"$RUN_DIR/list"
goes_on

announce closing-time
end_till till
end_reader reader "$(accepted till)"
verdict_heading
verdict Payments reader "$(accepted till)"
verdict Refunds new-reader "$step"
echo ""
[ $bad = 0 ] || wrong "see above, and $RUN_DIR"
cluster wipe
echo "$name: all held: without a nameserver, clients went on through a leader's death and new ones started; 0 lost"
