#!/usr/bin/env bash
# Unmodified RocketMQ clients against a real cluster of three replicas, one of which is killed while they work, and
# Java nameservers and brokers and two closed clusters beside it. Arguments are suites of tests/clients/run.sh (none = all).
# With --build first, they are only downloaded and compiled.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
cluster=("$top/deploy/cluster.sh")
args=(--groups 1 --nodes 3 --name check-clients)

export LEDGERMQ_BIN=${BIN:-$top/build/release/bin}
export B=${B:-$top/build/release}/clients
export NAMESRV_ADDR=127.0.0.1:$((9876 + ${PORT_BASE:-0}))
export JAVA_PORT=$((9880 + ${PORT_BASE:-0}))
export DELAY_LEVELS="1s 1s 1s 1s 1s 2s 2s 3s 3s 4s 4s 5s 5s 6s 6s 7s 7s 8s"
later="messageDelayLevel=$DELAY_LEVELS transactionTimeOut=1000 transactionCheckInterval=1000"
export FAR_BEHIND_BYTES=8000000
reads="slaveReadEnable=true slaveReadBehindBytes=$FAR_BEHIND_BYTES"
export EXTRA="$later $reads queueStuckMs=1000 namesrvAddr=$NAMESRV_ADDR;127.0.0.1:$JAVA_PORT;127.0.0.1:$((JAVA_PORT + 1))${EXTRA:+ $EXTRA}"
export EXPECT_BROKERS=3
export KILL_LEADER_CMD="env RESTART=1 $top/deploy/cluster.sh kill-leader ${args[*]}"
spare_base=$((1000 + ${PORT_BASE:-0}))
spare=(env "PORT_BASE=$spare_base" EXTRA= ${RUN_DIR:+"RUN_DIR=$RUN_DIR/spare"} "${cluster[@]}")
export SPARE_NAMESRV_ADDR=127.0.0.1:$((9876 + spare_base))
export SPARE_CLUSTER_CMD="spare() { ${spare[*]} \$1 --groups 2 --name check-clients-spare; }; spare"
export SPOOL_ADDR=127.0.0.1:$((9700 + ${PORT_BASE:-0}))
export KILL_ALL_CMD="$top/deploy/cluster.sh kill-all ${args[*]}" START_ALL_CMD="$top/deploy/cluster.sh start ${args[*]}"
export SIDE_CLUSTER_CMD=$top/tests/system/lib/side-cluster.sh
export REPLY_PEER_CMD="LEDGERMQ_LIBRARY=$LEDGERMQ_BIN/../lib/libledgermq.so $top/tests/system/lib/reply_peer.py"

[[ ${1:-} != --build ]] || exec "$top/tests/clients/run.sh" "$@"
"${spare[@]}" wipe --name check-clients-spare
"${cluster[@]}" wipe "${args[@]}"
trap '"${cluster[@]}" stop "${args[@]}"; "${spare[@]}" stop --name check-clients-spare' EXIT
"${cluster[@]}" start "${args[@]}"
"${cluster[@]}" spool "${args[@]}"
BIN=$LEDGERMQ_BIN python3 -B "$top/tests/system/lib/closed.py" "$top/tests/clients/run.sh" "$@"
