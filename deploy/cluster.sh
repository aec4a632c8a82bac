#!/usr/bin/env bash
# A LedgerMQ cluster on this machine: one nameserver and GROUPS x NODES brokers, each its own process.
#
#   deploy/cluster.sh start [--groups G] [--nodes N] [--name NAME]   start what is not running, wait until all is ready
#   deploy/cluster.sh stop|status|memory|kill-leader|restart-dead|wipe|... see usage below
#
# Ports: nameserver 9876; broker 30911 + 10 * node + 100 * group; replicas REPLICA_PORT + node + 10 * group; HTTP 25911 + node +
# 10 * group; group address 30905 + 100 * group; console 8082; mqspool 9700 and those that follow, its HTTP 9699.
# gRPC is at GRPC_PORT (8081 unless given) + 10 * node + 100 * group.
# PORT_BASE is added to all of them. RocketMQ's replica ports (40911...) lie among those the kernel lends to outgoing
# connections, which may hold one for a minute: REPLICA_PORT is 20911 unless given; fast-try.sh asks for RocketMQ's.
# Group g is called RaftNode0g and prefers replica g % N as its leader, so that leaders are spread.
set -euo pipefail
export LC_ALL=C

usage() {
    cat <<'TXT'
usage: cluster.sh COMMAND [--groups G] [--nodes N] [--name NAME]
  start          start what is not running; returns when every group has a leader that the nameserver knows
  console        start the web console too, and print its address and password (environment: CONSOLE_PASSWORD, else a random
                 one; CONSOLE_EXTRA, more settings)
  spool          start an mqspool too, and print the namesrvAddr for its applications
  stop           SIGTERM to all, wait until they have gone
  status         one line per process: role, term, log, memory
  memory         of each process
  kill-leader    kill -9 the leader of group GROUP (environment, default 0); with RESTART=1 start it again at once
  kill-brokers   kill -9 all brokers
  kill-nameserver  kill -9 the nameserver
  kill-all       kill -9 the nameserver and all brokers; start brings them back
  leader         print the replica that leads group GROUP
  restart-dead   start again what has died
  restart-brokers  the same, but not the nameserver
  roll           restart the nameserver and each broker, one at a time; without a group address, each is drained first
  roll-clients   restart console and mqspool, if they run
  wipe           stop and remove all data; if RUN_DIR had files before the first start, only those of the cluster
Defaults: one group, three nodes, name "cluster". Environment: BIN (directory of the programs), RUN_DIR (data, logs, pids),
PORT_BASE, REPLICA_PORT, EXTRA (more broker settings, "key=value key=value"); HOSTS and NAMESRV_HOST (addresses of the nodes and of
the nameserver, all 127.0.0.1), NETNS (files of network namespaces, one per node, in which its brokers run), MEMBERS (the nodes
that are meant, as "0 2 3", when replicas change; those from N on wait for `mqadmin addReplica`), GROUP_ADDRESS ("shared": each
group's replicas share a port; an IP address: it floats with the leader of the only group; unset or "none": no group address).
GRPC_PORT is the first broker's port for RocketMQ 5's gRPC clients: 8081 by default, and 0 for none.
Further settings of one process stand in RUN_DIR: namesrv.more, g0-n0.more, console.more, spool.more.
TXT
}

top=$(cd "$(dirname "$0")/.." && pwd)
declare -A given=()
note_repeat() # option, value
{
    [ "${given[$1]-$2}" = "$2" ] || echo "cluster.sh: $1 is given more than once; only the last value counts" >&2
    given[$1]=$2
}

command=${1:-}
[ $# -gt 0 ] && shift
groups=1 nodes=3 name=cluster
while [ $# -gt 0 ]; do
    case $1 in
    --groups) note_repeat "$@"; groups=$2; shift 2 ;;
    --nodes) note_repeat "$@"; nodes=$2; shift 2 ;;
    --name) note_repeat "$@"; name=$2; shift 2 ;;
    *) echo "cluster.sh: unknown argument \"$1\"" >&2; usage >&2; exit 2 ;;
    esac
done

if [ -z "${BIN:-}" ]; then
    BIN=$top/build/release/bin
    [ -x "$BIN/mqbroker" ] || BIN=$(dirname "$(command -v mqbroker || echo "$BIN/mqbroker")")
fi
RUN_DIR=${RUN_DIR:-$top/build/run/$name}
PORT_BASE=${PORT_BASE:-0}
REPLICA_PORT=${REPLICA_PORT:-20911}
GRPC_PORT=${GRPC_PORT:-8081}
GROUP=${GROUP:-0}
ready_s=60
stop_s=15
end_s=120 # This limits the wait for a process that has got SIGTERM or SIGKILL.
answer_s=2
tls_answer_s=15 # It includes the start of openssl.
lent_s=65 # the kernel keeps a closed connection's port for 60 s
read -r -a hosts <<<"${HOSTS:-}"
read -r -a netns <<<"${NETNS:-}"
members=${MEMBERS:-$(seq 0 $((nodes - 1)))}
namesrv_host=${NAMESRV_HOST:-127.0.0.1}

namesrv_port=$((9876 + PORT_BASE))
console_port=$((8082 + PORT_BASE))
spool_port=$((9700 + PORT_BASE))
broker_port() { echo $((30911 + 10 * $2 + 100 * $1 + PORT_BASE)); }
grpc_port() { echo $((GRPC_PORT + 10 * $2 + 100 * $1 + PORT_BASE)); }
replica_port() { echo $((REPLICA_PORT + $2 + 10 * $1 + PORT_BASE)); }
http_port() { echo $((25911 + $2 + 10 * $1 + PORT_BASE)); }
group_port() { echo $((30905 + 100 * $1 + PORT_BASE)); }
host() { echo "${hosts[$1]:-127.0.0.1}"; }
group_name() { printf 'RaftNode%02d' "$1"; }

fail() {
    echo "cluster.sh: $*" >&2
    exit 1
}

# alive FILE: the process whose id is in FILE runs, and is one of ours.
alive() {
    local pid
    pid=$(cat "$1" 2>/dev/null) || return 1
    grep -qa "^$BIN/mq" "/proc/$pid/cmdline" 2>/dev/null
}

# dying FILE: it has no command line any more, yet some thread of it is left, and with it locks and ports.
dying() {
    local pid stat
    pid=$(cat "$1" 2>/dev/null) || return 1
    [ -z "$(tr -d '\0' <"/proc/$pid/cmdline")" ] || return 1
    stat=$(cat "/proc/$pid/stat") || return 1
    stat=${stat##*) }
    [ "${stat%% *}" != Z ] || [ "$(echo "/proc/$pid/task/"* | wc -w)" -gt 1 ]
} 2>/dev/null

# ended FILE: returns when it has gone for good, and fails after end_s.
ended() {
    local until=$((SECONDS + end_s))
    while alive "$1" || dying "$1"; do
        [ $SECONDS -lt $until ] || fail "process $(cat "$1") of $1 has not ended after $end_s s"
        sleep 0.005
    done
}

# Another cluster of this tree on our ports is the likeliest reason why they are taken: say how to stop that one.
refuse_neighbours() {
    local f other
    if alive "$RUN_DIR/namesrv.pid" || ! listens "$namesrv_port"; then
        return
    fi
    for f in "$(dirname "$RUN_DIR")"/*/namesrv.pid; do
        alive "$f" && tr '\0' ' ' <"/proc/$(cat "$f")/cmdline" | grep -q "listenPort=$namesrv_port " || continue
        other=$(basename "$(dirname "$f")")
        if [ "$other" = fast-try ]; then
            fail "fast-try is running and has the ports; stop it first: deploy/fast-try.sh stop"
        else
            fail "cluster \"$other\" is running and has the ports; stop it first: deploy/cluster.sh stop --name $other"
        fi
    done
}

more_settings() { [ ! -e "$RUN_DIR/$1.more" ] || cat "$RUN_DIR/$1.more"; }

start_namesrv() {
    alive "$RUN_DIR/namesrv.pid" && return
    ended "$RUN_DIR/namesrv.pid"
    mkdir -p "$RUN_DIR/namesrv"
    more_settings namesrv >"$RUN_DIR/namesrv.conf"
    "$BIN/mqnamesrv" -D listenPort=$namesrv_port -D listenHost="$namesrv_host" -D "kvConfigPath=$RUN_DIR/namesrv/kvConfig.json" \
        -c "$RUN_DIR/namesrv.conf" </dev/null >>"$RUN_DIR/namesrv.log" 2>&1 &
    echo $! >"$RUN_DIR/namesrv.pid"
}

# listens PORT: somebody does, on this machine (the fourth field of a row is its state, 0A is LISTEN).
listens() { awk -v port="$(printf ':%04X' "$1")" '$2 ~ port "$" && $4 == "0A" { found = 1 } END { exit !found }' /proc/net/tcp; }

# launch ID COMMAND...: returns when it listens or has ended. A port which is in use though nobody listens on it is held by a
# connection: it is tried again until that has let go.
launch() {
    local id=$1 log=$RUN_DIR/$1.log from until=$((SECONDS + lent_s)) port told=""
    shift
    while :; do
        touch "$log"
        from=$(($(stat -c %s "$log") + 1))
        "$@" </dev/null >>"$log" 2>&1 &
        echo $! >"$RUN_DIR/$id.pid"
        until tail -c "+$from" "$log" | grep -qE '(broker|console|mqspool) started' || ! kill -0 $! 2>/dev/null; do sleep 0.005; done
        port=$(tail -c "+$from" "$log" | sed -n 's/.*port \([0-9]*\) is in use.*/\1/p')
        [ -n "$port" ] && ! listens "$port" && [ $SECONDS -lt $until ] || return 0
        [ -n "$told" ] || echo "cluster.sh: port $port is held by an outgoing connection; $id is started when that has let go" >&2
        told=yes
        sleep 1
    done
}

# one_a_line "key=value key=value": a value may have blanks.
one_a_line() { sed -E 's/ +([[:alnum:]]+=)/\n\1/g' <<<"$1"; }

# The password stays in a file that only this user can read, so that every start can tell it.
start_console() {
    local conf=$RUN_DIR/console.conf password=$RUN_DIR/console.password
    alive "$RUN_DIR/console.pid" && return
    ended "$RUN_DIR/console.pid"
    {
        echo "listenPort=$console_port"
        echo "namesrvAddr=$namesrv_host:$namesrv_port"
        echo "dataDir=$RUN_DIR/console"
        one_a_line "${CONSOLE_EXTRA:-}"
        more_settings console
    } >"$conf"
    if [ ! -s "$password" ] || [ -n "${CONSOLE_PASSWORD:-}" ]; then
        (umask 077 && echo "${CONSOLE_PASSWORD:-$(od -An -N8 -tx8 /dev/urandom | tr -d ' ')}" >"$password")
    fi
    "$BIN/mqconsole" user admin admin -c "$conf" <"$password"
    launch console "$BIN/mqconsole" -c "$conf"
    alive "$RUN_DIR/console.pid" && return
    rm "$RUN_DIR/console.pid"
    fail "no console: $(tail -n 1 "$RUN_DIR/console.log")"
}

start_spool() {
    alive "$RUN_DIR/spool.pid" && return
    ended "$RUN_DIR/spool.pid"
    more_settings spool >"$RUN_DIR/spool.conf"
    launch spool "$BIN/mqspool" -c "$RUN_DIR/spool.conf" -n "$namesrv_host:$namesrv_port" -D "dataDir=$RUN_DIR/spool" -D listenPort=$spool_port \
        -D httpPort=$((spool_port - 1))
    alive "$RUN_DIR/spool.pid" || fail "no mqspool: $(tail -n 1 "$RUN_DIR/spool.log")"
}

group_address_settings() {
    case ${GROUP_ADDRESS:-none} in
    none) ;;
    shared) printf 'groupAddress=%s:%d\ngroupAddressMode=shared\n' "$(host 0)" "$(group_port "$1")" ;;
    *) printf 'groupAddress=%s:%d\ngroupAddressMode=floating\n' "$GROUP_ADDRESS" "$(group_port "$1")" ;;
    esac
}

start_broker() {
    local g=$1 n=$2 id="g$1-n$2" peers="" enter=() i
    alive "$RUN_DIR/$id.pid" && return
    ended "$RUN_DIR/$id.pid"
    for ((i = 0; i < nodes; i++)); do peers+="n$i-$(host $i):$(replica_port "$g" $i);"; done
    [ "$n" -lt "$nodes" ] || peers="n$n-$(host "$n"):$(replica_port "$g" "$n")"
    [ -n "${netns[$n]:-}" ] && enter=(nsenter "--net=${netns[$n]}")
    mkdir -p "$RUN_DIR/$id"
    {
        echo "brokerClusterName=RaftCluster"
        echo "brokerName=$(group_name "$g")"
        echo "brokerIP1=$(host "$n")"
        echo "listenHost=$(host "$n")"
        echo "listenPort=$(broker_port "$g" "$n")"
        [ "$GRPC_PORT" = 0 ] || echo "grpcServerPort=$(grpc_port "$g" "$n")"
        echo "namesrvAddr=$namesrv_host:$namesrv_port"
        echo "storePathRootDir=$RUN_DIR/$id"
        echo "httpHost=$(host "$n")"
        echo "httpPort=$(http_port "$g" "$n")"
        echo "dLegerGroup=$(group_name "$g")"
        echo "dLegerPeers=${peers%;}"
        echo "dLegerSelfId=n$n"
        [ "$n" -lt "$nodes" ] || echo "dLegerJoin=true"
        [ "$groups" -gt 1 ] && echo "preferredLeaderId=n$((g % nodes))"
        group_address_settings "$g"
        one_a_line "${EXTRA:-}"
        more_settings "$id"
    } >"$RUN_DIR/$id.conf"
    launch "$id" "${enter[@]}" "$BIN/mqbroker" -c "$RUN_DIR/$id.conf"
}

# fetch GROUP NODE PATH: what its HTTP port says; empty when it does not answer. Called as $(fetch ...) only.
# Bash alone does it, or openssl for a closed broker, so that the demo needs nothing but what the build needs.
fetch() {
    local fd answer=""
    trap '' PIPE
    if grep -qsx tls.server.mode=enforcing "$RUN_DIR/g$1-n$2.conf"; then
        answer=$(printf 'GET %s HTTP/1.0\r\n\r\n' "$3" |
            timeout $tls_answer_s openssl s_client -quiet -connect "$(host "$2"):$(http_port "$1" "$2")" 2>/dev/null) || true
    else
        exec {fd}<>"/dev/tcp/$(host "$2")/$(http_port "$1" "$2")" || return 0
        printf 'GET %s HTTP/1.0\r\n\r\n' "$3" >&"$fd" || return 0
        IFS= read -r -t $answer_s -d '' answer <&"$fd" || true
    fi 2>/dev/null
    printf '%s' "${answer#*$'\r\n\r\n'}"
}

# figure TEXT NAME: the value of a metric.
figure() { sed -n "s/^$2{[^}]*} //p" <<<"$1" | head -n 1; }

each_broker() {
    local g n
    for ((g = 0; g < groups; g++)); do
        for n in $members; do "$1" "$g" "$n"; done
    done
}

leader_of() {
    local n
    for n in $members; do
        if [ "$(figure "$(fetch "$1" $n /metrics)" ledgermq_serving)" = 1 ]; then
            echo $n
            return
        fi
    done
    return 1
}

wait_ready() {
    local g n until=$((SECONDS + ready_s)) waiting
    while :; do
        waiting=""
        [ -d "/proc/$(cat "$RUN_DIR/namesrv.pid")" ] || fail "the nameserver has ended: $(tail -n 2 "$RUN_DIR/namesrv.log")"
        for ((g = 0; g < groups; g++)); do
            leader_of $g >/dev/null || waiting="$(group_name $g) has no leader"
            for n in $members; do
                [ "$(fetch $g $n /readyz | grep -Ev '^(alarm: Open|note: )')" = ok ] || waiting="$(group_name $g) n$n: $(fetch $g $n /readyz)"
                [ -d "/proc/$(cat "$RUN_DIR/g$g-n$n.pid")" ] || fail "$(group_name $g) n$n has ended: $(tail -n 2 "$RUN_DIR/g$g-n$n.log")"
            done
        done
        [ -z "$waiting" ] && return
        [ $SECONDS -lt $until ] || fail "not ready after $ready_s s: $waiting"
        sleep 0.05
    done
}

# grpc_endpoint NODE: prints the gRPC address of its broker in group 0, if that was started with one.
grpc_endpoint() { sed -n "s/^grpcServerPort=\([1-9]\)/$(host "$1"):\1/p" "$RUN_DIR/g0-n$1.conf" | tail -n 1; }

show_broker() {
    local text pid state
    pid=$(cat "$RUN_DIR/g$1-n$2.pid" 2>/dev/null || echo -)
    text=$(fetch "$1" "$2" /metrics)
    if [ -z "$text" ]; then
        state="down"
    else
        case $(figure "$text" ledgermq_role)$(figure "$text" ledgermq_serving) in
        31) state=leader ;;
        0?) state=follower ;;
        *) state=electing ;;
        esac
    fi
    printf '%-12s n%d  pid %-7s %-9s' "$(group_name "$1")" "$2" "$pid" "$state"
    [ -n "$text" ] && printf ' term %-4s log end %-9s committed %-9s %5.1f MiB' "$(figure "$text" ledgermq_term)" \
        "$(figure "$text" ledgermq_log_end_index)" "$(figure "$text" ledgermq_log_committed_index)" \
        "$(awk "BEGIN { print $(figure "$text" process_resident_memory_bytes) / 1048576 }")"
    printf '  %s:%s\n' "$(host "$2")" "$(broker_port "$1" "$2")"
}

# end_process ID: status 1 when it did not run.
end_process() {
    alive "$RUN_DIR/$1.pid" || return 1
    kill "$(cat "$RUN_DIR/$1.pid")"
    ended "$RUN_DIR/$1.pid"
}

# Its settings stay as they were, also those of EXTRA and REPLICA_PORT; a further one that comes later in the file wins.
roll_broker() {
    local id="g$1-n$2" enter=() limit_s
    if alive "$RUN_DIR/$id.pid"; then
        limit_s=$(awk -F= -v ms=30000 '$1 ~ /^ *clientRouteRefreshMs *$/ { ms = $2 } END { print int(ms / 1000) + 45 }' "$RUN_DIR/$id.conf")
        "$top/deploy/mqshutdown" drain "$(cat "$RUN_DIR/$id.pid")" "$limit_s" ||
            fail "the roll stops at $id; end that process, then run restart-dead and roll again"
    fi
    ended "$RUN_DIR/$id.pid"
    more_settings "$id" >>"$RUN_DIR/$id.conf"
    [ -n "${netns[$2]:-}" ] && enter=(nsenter "--net=${netns[$2]}")
    launch "$id" "${enter[@]}" "$BIN/mqbroker" -c "$RUN_DIR/$id.conf"
    wait_ready
}

stop_all() {
    local f pid until=$((SECONDS + stop_s))
    for f in "$RUN_DIR"/*.pid; do
        [ -e "$f" ] && alive "$f" && kill "$(cat "$f")"
    done
    for f in "$RUN_DIR"/*.pid; do
        [ -e "$f" ] || continue
        while alive "$f"; do
            if [ $SECONDS -ge $until ]; then
                pid=$(cat "$f")
                echo "cluster.sh: process $pid does not stop; killed" >&2
                kill -9 "$pid"
                break
            fi
            sleep 0.02
        done
        ended "$f"
        rm -f "$f"
    done
}

case $command in
start)
    [ -x "$BIN/mqbroker" ] || fail "no mqbroker in $BIN: run make first, or set BIN"
    refuse_neighbours
    mkdir -p "$RUN_DIR"
    [ -n "$(ls -A "$RUN_DIR")" ] || touch "$RUN_DIR/.owned" # All that follows belongs to the cluster.
    start_namesrv
    each_broker start_broker
    wait_ready
    echo "cluster $name is ready: nameserver $namesrv_host:$namesrv_port, $groups group(s) of $nodes"
    endpoints=$(for n in $members; do grpc_endpoint "$n"; done | paste -sd ';')
    [ -z "$endpoints" ] || echo "gRPC endpoints: $endpoints"
    ;;
console)
    mkdir -p "$RUN_DIR"
    start_console
    echo "console: http://127.0.0.1:$console_port   user admin, password $(cat "$RUN_DIR/console.password")"
    ;;
spool)
    mkdir -p "$RUN_DIR"
    start_spool
    echo "mqspool: namesrvAddr 127.0.0.1:$spool_port, metrics at http://127.0.0.1:$((spool_port - 1))/metrics"
    ;;
stop)
    stop_all
    [ ! -d "$RUN_DIR" ] || echo "cluster $name has stopped; its data and logs ($(du -sh "$RUN_DIR" | cut -f1)) are kept in $RUN_DIR"
    ;;
status)
    if alive "$RUN_DIR/namesrv.pid"; then
        printf '%-12s     pid %-7s %s\n' nameserver "$(cat "$RUN_DIR/namesrv.pid")" "$namesrv_host:$namesrv_port"
    else
        printf '%-12s     down\n' nameserver
    fi
    each_broker show_broker
    if alive "$RUN_DIR/console.pid"; then
        printf '%-12s     pid %-7s %s\n' console "$(cat "$RUN_DIR/console.pid")" "http://127.0.0.1:$console_port"
    fi
    ;;
memory)
    for f in "$RUN_DIR"/*.pid; do
        printf '  %-10s %6.1f MiB\n' "$(basename "$f" .pid)" "$(awk '/^VmRSS/ { print $2 / 1024 }' "/proc/$(cat "$f")/status")"
    done
    ;;
leader)
    leader_of "$GROUP" || fail "$(group_name "$GROUP") has no leader"
    ;;
kill-leader)
    n=$(leader_of "$GROUP") || fail "$(group_name "$GROUP") has no leader"
    alive "$RUN_DIR/g$GROUP-n$n.pid" || fail "$(group_name "$GROUP") is led by a process that is not in $RUN_DIR"
    kill -9 "$(cat "$RUN_DIR/g$GROUP-n$n.pid")"
    echo "killed the leader of $(group_name "$GROUP"), n$n"
    if [ "${RESTART:-0}" = 1 ]; then
        ended "$RUN_DIR/g$GROUP-n$n.pid"
        start_broker "$GROUP" "$n"
    fi
    ;;
kill-nameserver)
    alive "$RUN_DIR/namesrv.pid" || fail "no nameserver runs in $RUN_DIR"
    kill -9 "$(cat "$RUN_DIR/namesrv.pid")"
    ended "$RUN_DIR/namesrv.pid"
    ;;
kill-brokers)
    for f in "$RUN_DIR"/g*.pid; do ! alive "$f" || kill -9 "$(cat "$f")"; done
    for f in "$RUN_DIR"/g*.pid; do ended "$f"; done
    ;;
restart-brokers)
    each_broker start_broker
    ;;
kill-all)
    for f in "$RUN_DIR"/namesrv.pid "$RUN_DIR"/g*.pid; do ! alive "$f" || kill -9 "$(cat "$f")"; done
    for f in "$RUN_DIR"/namesrv.pid "$RUN_DIR"/g*.pid; do ended "$f"; done
    echo "killed the nameserver and all brokers"
    ;;
restart-dead)
    start_namesrv
    each_broker start_broker
    ;;
roll)
    end_process namesrv || true
    start_namesrv
    wait_ready
    each_broker roll_broker
    ;;
roll-clients)
    if end_process console; then start_console; fi
    if end_process spool; then start_spool; fi
    ;;
wipe)
    stop_all
    [ -d "$RUN_DIR" ] || exit 0
    if [[ -e $RUN_DIR/.owned || $RUN_DIR == "$top"/build/?* ]]; then
        rm -rf "$RUN_DIR"
    else
        for log in "$RUN_DIR"/{namesrv,console,spool,g[0-9]*-n[0-9]*}.log; do
            [[ ! -e $log || ! -e ${log%.log}.conf ]] || rm -rf "${log%.log}"{,.log,.conf,.more,.pid,.password}
        done
        rmdir "$RUN_DIR" 2>/dev/null || echo "the other files in $RUN_DIR stay"
    fi
    echo "cluster $name has stopped; its data and logs are removed"
    ;;
*)
    usage >&2
    exit 2
    ;;
esac
