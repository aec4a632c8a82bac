#!/usr/bin/env bash
# The demos, with everything in containers: containers are killed under load, and what was acknowledged is compared with
# what is there.
#
#   deploy/compose/demo.sh               messages, as `make demo`
#   deploy/compose/demo.sh orders        orders and payments, as `make demo-orders`
#   deploy/compose/demo.sh nameservers   no nameserver, as `make demo-nameservers`
#   deploy/compose/demo.sh outage        no broker, as `make demo-outage`
#
# Environment: BASE (see README.md), and that of the demo's script in demo/.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
demo=$top/demo/demo${1:+-$1}.sh
[ -x "$demo" ] || { echo "demo.sh: there is no demo \"$1\"" >&2; exit 2; }
export RUN_DIR=${RUN_DIR:-$top/build/run/compose} CLUSTER=$top/deploy/compose/cluster.sh
export BIN=$RUN_DIR/bin
[ -e "$RUN_DIR" ] || install -D /dev/null "$RUN_DIR/.owned" # Only then is it removed at the end.

# program NAME TARGET OPTIONS: builds the image that has it, and puts a script into BIN that runs it there, with these options of
# `docker run`.
program() {
    docker build -q -t "$2" --target "$2" --build-arg "BASE=${BASE:-debian:12-slim}" --build-arg COMMIT -f "$top/deploy/compose/Dockerfile" "$top" >/dev/null
    printf '#!/bin/sh\nexec docker run --rm --init %s %s %s "$@"\n' "$3" "$2" "$1" >"$BIN/$1"
    chmod +x "$BIN/$1"
}

mkdir -p "$BIN"
case ${1:-} in
nameservers | outage)
    # The tills are containers in the cluster's network. Their spool and route cache are on a volume, which outlives them.
    volume=demo-$1_till
    inside="--network demo-$1_default -v $volume:/var/lib/ledgermq"
    export DEMO_NAMESRV=namesrv:9876 DEMO_BROKERS="n0:10911;n1:10911;n2:10911" DEMO_CLUSTER_NAME=DefaultCluster
    export TILL_DIR=/var/lib/ledgermq/till CRASH=$BIN/crash
    program mqadmin ledgermq "$inside"
    # The demo knows a till by the process id of its `docker run`, so that is in the container's name.
    program till ledgermq-orders "$inside -i --name till-\$\$"
    printf '#!/bin/sh\nexec docker kill "till-$1" >/dev/null\n' >"$CRASH"
    chmod +x "$CRASH"
    docker volume rm -f "$volume" >/dev/null
    "$demo"
    docker volume rm "$volume" >/dev/null
    ;;
*)
    outside="--network host --user $(id -u):$(id -g) -v \"$RUN_DIR:$RUN_DIR\""
    program mqadmin ledgermq "$outside"
    program mqperf ledgermq "$outside"
    program order_payment ledgermq-orders "$outside"
    # A container takes seconds to start, and orders must not become due meanwhile.
    DEMO_SECONDS=${DEMO_SECONDS:-40} PAY_SECONDS=${PAY_SECONDS:-60} "$demo"
    ;;
esac
[ ! -e "$RUN_DIR/.owned" ] || rm -r "$RUN_DIR"
