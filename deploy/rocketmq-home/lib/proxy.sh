#!/bin/sh
# The forwarder behind mqproxy. It looks up a broker for each connection, so brokers may come, go and change addresses.
#
#   proxy.sh listen PORT...   waits for a broker of PROXY_CLUSTER (empty: of any), and then serves these ports
#   proxy.sh connect          forwards the connection on standard input and output
bin=$(dirname "$0")/../bin
# shellcheck source=deploy/rocketmq-home/lib/common.sh
. "$bin/../lib/common.sh"
script=mqproxy
admin=$(program mqadmin)
log=$HOME/logs/rocketmqlogs/proxy.log

accepts() { socat -u OPEN:/dev/null "TCP:$1,connect-timeout=1" 2>/dev/null; }

# Prints the first of the addresses on standard input that takes connections.
first_alive() {
    while read -r address; do
        if accepts "$address"; then echo "$address" && return; fi
    done
    return 1
}

# A broker with access control may not tell its settings. It then has the port that bin/mqbroker chooses.
find_broker() {
    "$admin" clusterList ${PROXY_CLUSTER:+-c "$PROXY_CLUSTER"} 2>/dev/null | awk '!/^#/ && $4 ~ /:[0-9]+$/ { print $4 }' | while read -r broker; do
        port=$("$admin" getBrokerConfig -b "$broker" 2>/dev/null | awk '$1 == "grpcServerPort" { print $3; exit }')
        echo "${broker%:*}:${port:-$(grpc_port_of "${broker##*:}")}"
        [ -n "$port" ] || echo "${broker%:*}:8081"
    done | first_alive
}

say() {
    echo "$*"
    { mkdir -p "${log%/*}" && echo "$(date '+%F %T') $*" >>"$log"; } 2>/dev/null || true
}

listen() {
    forwarders=""
    trap 'kill $forwarders 2>/dev/null || true' EXIT
    trap 'exit 0' TERM INT
    until address=$(find_broker); do
        [ -n "${has_waited:-}" ] || say "mqproxy: waiting for a broker${PROXY_CLUSTER:+ of $PROXY_CLUSTER} with a gRPC port that can be reached from here, at the nameservers $NAMESRV_ADDR"
        has_waited=1
        sleep 0.5
    done
    cd "$home/lib" # socat's addresses cannot hold every path.
    for port; do
        if accepts "127.0.0.1:$port"; then
            [ "$port" = "${address##*:}" ] || fail "port $port is in use"
            say "mqproxy: this machine's broker serves port $port itself"
            continue
        fi
        socat "TCP-LISTEN:$port,fork,reuseaddr,nodelay,keepalive,backlog=128" 'EXEC:sh ./proxy.sh connect,nofork' &
        forwarders="$forwarders $!"
        until accepts "127.0.0.1:$port"; do
            kill -0 $! 2>/dev/null || fail "cannot listen on port $port"
            sleep 0.1
        done
    done
    say "rocketmq-proxy startup successfully"
    wait
    fail "nothing is left to forward"
}

# Both ports take both protocols, as RocketMQ's remoting port does. A remoting frame begins with a zero byte. Such a
# client gets its routes from a nameserver, and then connects to the brokers.
connect() {
    first=$(dd bs=1 count=1 2>/dev/null | od -An -to1 | tr -d ' ')
    case $first in
    "") exit ;;
    000) address=$(echo "$NAMESRV_ADDR" | tr ';' '\n' | first_alive) || fail "no nameserver of $NAMESRV_ADDR takes connections" ;;
    *) address=$(find_broker) || fail "no broker takes gRPC connections" ;;
    esac
    # shellcheck disable=SC2016 # socat's shell expands it.
    FIRST_BYTE=\\$first exec socat "TCP:$address,nodelay,keepalive" 'SYSTEM:printf $FIRST_BYTE; exec socat STDIO FD\:3,nofork' 3<&0
}

"$@"
