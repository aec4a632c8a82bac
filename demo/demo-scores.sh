#!/usr/bin/env bash
# Users win and lose points, in order, while leaders are killed: client/examples/score.c says how it works.
#
#   demo/demo-scores.sh     environment: USERS (100000), KILLS (10), and that of cluster.sh
#
# Status 0: every user has 0 + 10 + 2 - 3 = 9 points, nobody's points came in another order, and every kill was done meanwhile.
# Data and logs are removed when all held, else kept to be looked at.
top=$(cd "$(dirname "$0")/.." && pwd)
name=demo-scores
. "$top/demo/demo-common.sh"
users=${USERS:-100000}
kills=${KILLS:-10}

# sent: how many users' messages.
sent() { sed -n 's/^sent to \([0-9]*\)$/\1/p' "$RUN_DIR/score.log" | tail -n 1; }
sent_to() { [ "$(sent)" -ge "$1" ] 2>/dev/null; }

cluster wipe >/dev/null
cluster start
"$BIN/score" "$namesrv" "$users" >"$RUN_DIR/score.log" 2>"$RUN_DIR/score.errors" &
load_pid=$!
echo "four messages for each of $users users: 0 +10 +2 -3"
for ((k = 1; k <= kills; k++)); do
    await sent_to $((k * users / (kills + 1)))
    kill_leader " after $(sent) users"
done
rc=0
end_load || rc=$?
echo ""
sed '/^sent to/d' "$RUN_DIR/score.log"
echo ""
[ $rc = 0 ] || wrong "status $rc, see above and $RUN_DIR/score.errors"
cluster wipe
echo "$name: all held: the leader was killed $kills times, and every user has 9 points, won in order"
