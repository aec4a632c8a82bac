#!/usr/bin/env bash
# The quick start: one nameserver (9876) and one group of three (brokers 30911, 30921, 30931; replicas 40911-40913), the ports
# of RocketMQ's own dledger/fast-try.sh; the group's address (30905), which outlives its leader; and the web console (8082).
# RocketMQ 5's gRPC clients use 8081, 8091 and 8101, unless GRPC_PORT=0.
#
#   deploy/fast-try.sh start|status|kill-leader|stop|wipe
set -euo pipefail
case ${1:-} in
start | stop | status | kill-leader | wipe | leader | restart-dead) ;;
*)
    echo "usage: fast-try.sh start|status|kill-leader|stop|wipe (wipe: stop and remove the data)" >&2
    exit 2
    ;;
esac
top=$(cd "$(dirname "$0")/.." && pwd)
export GROUP_ADDRESS=${GROUP_ADDRESS:-shared}
export REPLICA_PORT=${REPLICA_PORT:-40911} RUN_DIR=${RUN_DIR:-$top/build/run/fast-try}
"$top/deploy/cluster.sh" "$1" --groups 1 --nodes 3 --name fast-try
[ "$1" = start ] || exit 0
"$top/deploy/cluster.sh" console --name fast-try || true # it has said why; the cluster works without

# What to type next, with paths that work from here.
here() { echo "${1#"$PWD/"}"; }
admin=$(here "${BIN:-$top/build/release/bin}/mqadmin")
[ -x "$admin" ] || admin=mqadmin # an installed one
namesrv=127.0.0.1:$((9876 + ${PORT_BASE:-0}))
self=$(here "$top/deploy/fast-try.sh")
echo
keys=$RUN_DIR/keys # of secure.sh
[ ! -e "$keys" ] ||
    echo "  it is closed, so  export LEDGERMQ_ACCESS_KEY_FILE=$keys/admin.key LEDGERMQ_TLS_CONFIG_FILE=$keys/client-shop/tls.properties"
cat <<TXT
  send a message    echo 'hello, ledger' | $admin produce Hello -n $namesrv
  read it           $admin tail Hello --exit -n $namesrv
  kill the leader   $self kill-leader    then look: $self status
  stop              $self stop           or, to remove the data as well: $self wipe
  data and logs     $(here "$RUN_DIR")
TXT
