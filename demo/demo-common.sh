# What the demos share. They source it, with `top` (the tree) and `name` (of the demo and its cluster) set, and keep in `load_pid`
# the program that gives the cluster something to do.
# shellcheck shell=bash
set -euo pipefail
export LC_ALL=C
export BIN=${BIN:-$top/build/release/bin} RUN_DIR=${RUN_DIR:-$top/build/run/$name}
base=${PORT_BASE:-0}
# Where the demo's programs find the cluster; deploy/compose/demo.sh has other addresses for those inside its network.
namesrv=${DEMO_NAMESRV:-127.0.0.1:$((9876 + base))}
brokers=${DEMO_BROKERS:-127.0.0.1:$((30911 + base));127.0.0.1:$((30921 + base));127.0.0.1:$((30931 + base))}
cluster_name=${DEMO_CLUSTER_NAME:-RaftCluster}
load_pid=""
ending=stop # or wipe, once nothing has gone wrong that somebody would want to look at
patience_s=120

# CLUSTER: another program with the commands of cluster.sh; deploy/compose has one for containers.
cluster() { "${CLUSTER:-$top/deploy/cluster.sh}" "$@" --name "$name"; }

finish() {
    trap '' INT TERM # a second Ctrl-C leaves nothing running either
    jobs -pr | xargs -r kill 2>/dev/null || true
    cluster $ending
}
trap finish EXIT
trap 'exit 130' INT TERM

wrong() {
    echo "$name: WRONG: $*"
    exit 1
}

# await COMMAND...: returns when it succeeds. The load must not end before that.
await() {
    local until=$((SECONDS + patience_s))
    until "$@"; do
        [ -d "/proc/$load_pid" ] || wrong "the load has ended, and this was still to come: $*"
        [ $SECONDS -lt $until ] || wrong "not within $patience_s s: $*"
        sleep 0.05
    done
}

# kill_leader [WORDS]: and start it again; returns when three replicas are there.
kill_leader() {
    local said
    said=$(cluster kill-leader)
    echo "    $said (kill -9)$*"
    cluster start >/dev/null
}

# end_load: waits for its end; its status.
end_load() {
    local rc=0
    wait "$load_pid" || rc=$?
    load_pid=""
    return $rc
}
