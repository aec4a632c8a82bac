#!/usr/bin/env bash
# A shop with a backlog, to try the console on: of its consumer groups one is too slow, one is stuck and one was abandoned.
# There are dead letters and traced messages, and the leader has been killed once.
#
#   demo/demo-backlog.sh      or `make demo-backlog`; environment: that of cluster.sh (BIN, RUN_DIR, PORT_BASE, CONSOLE_PASSWORD)
#
# It says "demo-backlog: ready" when all that can be seen, and runs until Ctrl-C. The shop is client/examples/shop.c.
top=$(cd "$(dirname "$0")/.." && pwd)
name=demo-backlog
[ -n "${BIN:-}" ] || make -s -C "$top" all build/release/bin/shop || exit
. "$top/demo/demo-common.sh"
# Seconds, where a real cluster waits for minutes before it calls a group stuck, slow or abandoned.
export EXTRA="traceTopicEnable=true queueStuckMs=8000 queueNobodyMs=6000 queueSlowMs=10000 ${EXTRA:-}"

admin() { "$BIN/mqadmin" "$@" -n "$namesrv"; }
# shows PATTERN VERB...
shows() {
    sleep 0.5
    grep -q "$1" <<<"$(admin "${@:2}" 2>&1)"
}

cluster wipe >/dev/null
cluster start
address=$(cluster console)
for topic in Orders:8 Payments:4 Shipments:4 StockChanges:4 PageViews:4 Refunds:2; do
    admin updateTopic -c RaftCluster -t "${topic%:*}" -r "${topic#*:}" -w "${topic#*:}" >/dev/null
done
kill_leader

"$BIN/shop" "$namesrv" 2>"$RUN_DIR/shop.log" &
load_pid=$!
echo "the shop is open; its troubles take some 20 s to show"
await shows order- dlqList -g mailer
for trouble in 'invoicing.* stuck' 'loyalty-points.* nobody' 'recommendations.* tooSlow'; do await shows "$trouble" backlog; done

ending=wipe
cat <<TXT

$address
or in a terminal: ${BIN#"$PWD/"}/mqadmin group lag -n $namesrv --watch

$name: ready. Customers miss their invoices: which consumer hangs, and why? Ctrl-C ends the demo.
TXT
end_load || wrong "the shop has ended: $(tail -n 1 "$RUN_DIR/shop.log")"
