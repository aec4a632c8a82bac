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
hint="If brokerIP1 is the host's address, publish the broker's gRPC port there instead of the proxy's"

accepts() { socat -u OPEN:/dev/null "TCP:$1,connect-timeout=1" 2>/dev/null; }

# A broker's address can lead back here, through a port that is published on the host. So a forwarder names itself to
# a connection that sends nothing.
is_proxy() { socat -t 5 STDIO "TCP:$1,connect-timeout=1" </dev/null 2>/dev/null | grep -aq mqproxy; }

# Prints the first of the addresses on standard input at which a server, and no proxy, takes connections.
first_alive() {
    while read -r address; do
        if accepts "$address" && ! is_proxy "$address"; then echo "$address" && return; fi
    done
    return 1
}

config_of() { "$admin" getBrokerConfig -b "$1" 2>/dev/null | awk '$2 == "=" { print $1 "=" $3 }'; }

# grpc_addresses_of HOST:LISTEN_PORT: prints where that broker may serve gRPC, the likeliest first.
grpc_addresses_of() {
    settings=$(config_of "$1")
    port=$(setting grpcServerPort) container=$(setting brokerIP2)
    if [ -z "$port" ]; then
        # With access control it may not tell. These are the defaults of bin/mqbroker and of --enable-proxy.
        printf '%s\n' "${1%:*}:$(grpc_port_of "${1##*:}")" "${1%:*}:8081"
        return
    fi
    # In another host's network, a different broker may have the container's address.
    if [ -n "$container" ] && [ "$container" != "${1%:*}" ] && accepts "$container:${1##*:}" &&
        [ "$(config_of "$container:${1##*:}")" = "$settings" ]; then
        echo "$container:$port"
    fi
    echo "${1%:*}:$port"
}

find_broker() {
    "$admin" clusterList ${PROXY_CLUSTER:+-c "$PROXY_CLUSTER"} 2>/dev/null | awk '!/^#/ && $4 ~ /:[0-9]+$/ { print $4 }' |
        while read -r broker; do grpc_addresses_of "$broker"; done 2>/dev/null | first_alive
}

say() {
    echo "$*"
    { mkdir -p "${log%/*}" && echo "$(date '+%F %T') $*" >>"$log"; } 2>/dev/null || true
}

wait_for_broker() {
    has_waited=""
    until address=$(find_broker); do
        [ -n "$has_waited" ] || say "mqproxy: waiting for a broker${PROXY_CLUSTER:+ of $PROXY_CLUSTER} with a gRPC port that can be reached from here, at the nameservers $NAMESRV_ADDR. $hint"
        has_waited=1
        sleep 0.5
    done
}

listen() {
    forwarders=""
    trap 'kill $forwarders 2>/dev/null || true' EXIT
    trap 'exit 0' TERM INT
    wait_for_broker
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
    wait_for_broker # Docker accepts connections to a published port even before this proxy listens on it.
    say "rocketmq-proxy startup successfully"
    wait
    fail "nothing is left to forward"
}

# Both ports take both protocols, as RocketMQ's remoting port does. A remoting frame begins with a zero byte. Such a
# client gets its routes from a nameserver, and then connects to the brokers.
connect() {
    first=$(dd bs=1 count=1 2>/dev/null | od -An -to1 | tr -d ' ')
    case $first in
    "") echo mqproxy 2>/dev/null; exit ;;
    000) address=$(echo "$NAMESRV_ADDR" | tr ';' '\n' | first_alive) || fail "no nameserver of $NAMESRV_ADDR takes connections" ;;
    *) address=$(find_broker) || fail "no broker takes gRPC connections. $hint" ;;
    esac
    # The first byte has been read, so it is sent ahead of the rest of the connection, which is descriptor 3.
    # shellcheck disable=SC2016 # socat's shell expands it.
    FIRST_BYTE=\\$first exec socat "TCP:$address,nodelay,keepalive" 'SYSTEM:printf $FIRST_BYTE; exec socat STDIO FD\:3,nofork' 3<&0
}

"$@"
