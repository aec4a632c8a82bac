#!/usr/bin/env bash
# Apache RocketMQ's servers for clusters.py. B says where their jars, stores and logs go.
#
#   apache.sh build               downloads them
#   apache.sh proxy PORT          a proxy with this gRPC port, for the DefaultCluster of NAMESRV_ADDR
#   apache.sh all PORT            the same, with a nameserver at NAMESRV_ADDR and a broker on PORT + 10
#
# It prints "ready", and ends the servers when its input ends.
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
# shellcheck source=tests/clients/servers/servers.sh
source "$here/servers/servers.sh"

if [[ $1 == build ]]; then
    build_servers proxy5
    exit
fi
trap 'kill -KILL "${server_pid[@]}"' EXIT
server_wipe
if [[ $1 == all ]]; then
    java_nameserver namesrv proxy5 "${NAMESRV_ADDR##*:}"
    server_booted namesrv
    java_broker broker proxy5 $(($2 + 10)) DefaultCluster timerWheelEnable=true recallMessageEnable=true \
        enablePropertyFilter=true enableLmq=true enableMultiDispatch=true brokerFastFailureEnable=false
    server_booted broker
fi
java_proxy proxy "$2" DefaultCluster
server_booted proxy
echo ready
cat >/dev/null
