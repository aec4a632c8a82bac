#!/usr/bin/env bash
# Runs unmodified RocketMQ clients against a live cluster and says what held.
#
#   tests/clients/run.sh [--build] [java49|java5|go|node|mqadmin|spool|closed|interop|quorum|absent|production|spring|tutorial]...
#
# Without a suite, all run. With --build they are only downloaded and compiled; a later run needs no network.
# closed, quorum, absent, production and spring have clusters of their own, and run beside the others.
# tutorial has one too, in a network namespace, and needs LEDGERMQ_BIN.
#
# Environment:
#   NAMESRV_ADDR     nameservers of the cluster, host:port;host:port      (127.0.0.1:9876)
#   KILL_LEADER_CMD  shell command that kills a leader and sees to it that the cluster can take another kill later;
#                    when not set the jobs LeaderKill and Transactions are left out and said so. Transactions needs a short
#                    transactionCheckInterval: with 30 s, the second question after a change of leader can come too late
#   SPARE_CLUSTER_CMD  takes the commands of deploy/cluster.sh for a second cluster, of two groups, whose nameserver is at
#                    SPARE_NAMESRV_ADDR. When not set NoNameserver is left out and said so
#   DELAY_LEVELS     the cluster's messageDelayLevel, in seconds: "1s 1s 2s". When not set the Delays jobs are left out and
#                    said so. The first five should be short, or DeadLetter takes long
#   FAR_BEHIND_BYTES from when on the cluster sends a consumer to a follower. When not set FollowerReads is left out and said so
#   LEDGERMQ_BIN     where our programs mqadmin and traced are. When not set Trace, Frozen, Widening, AllVerbs, AbsentMember and FirstProgram
#                    are left out and said so. Frozen needs a cluster with a short queueStuckMs, Widening one with a single broker group
#   EXPECT_BROKERS   how many rows mqadmin clusterList must show. When not set that is not checked, and
#                    RequestReplyReplicas, which needs three replicas, is left out and said so
#   JAVA_PORT        first of 24 free ports for the Java servers of the interop suite. The cluster's brokers must register
#                    at 127.0.0.1:JAVA_PORT and JAVA_PORT + 1, too; nothing need listen there before. When not set the
#                    suite is left out and said so
#   SPOOL_ADDR       of an mqspool in front of the cluster. When not set the suite spool is left out and said so. That needs
#                    KILL_ALL_CMD and START_ALL_CMD, too, which kill all brokers and nameservers, and start them again
#   CLOSED_NAMESRV_ADDR  of a cluster that wants TLS and keys. When not set the suite closed is left out and said so. That
#                    needs CLOSED_TLS_FILE, a client's tls.properties; CLOSED_SPOOL_ADDR, an mqspool in front of it;
#                    CLOSED_PLAIN_NAMESRV_ADDR, a cluster that wants only keys; PUBLISHER_SECRET, SUBSCRIBER_SECRET and SHOP_SECRET
#   REPLY_PEER_CMD   libledgermq as one side of request-reply. When not set RequestReplyWithC is left out and said so
#   SIDE_CLUSTER_CMD starts, disturbs and stops further clusters, as tests/system/lib/side-cluster.sh does. When not set the
#                    suites quorum, absent, production and spring are left out and said so
#   B                where everything is built and logged                 (build/clients)
#
# Prints a line for each job and last "N passed, N failed, N skipped"; the exit status is 1 when one failed.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
mkdir -p "${B:=$here/../../build/clients}"
B=$(cd "$B" && pwd)
export NAMESRV_ADDR=${NAMESRV_ADDR:-127.0.0.1:9876}
RUN_ID=$(date +%s)-$$
export RUN_ID
# shellcheck source=tests/rocketmq/launcher.sh
source "$here/../rocketmq/launcher.sh"
# shellcheck source=tests/system/lib/hang_guard.sh
source "$here/../system/lib/hang_guard.sh"

suite_limit_s=$(guard 600) first_program_limit_s=$(guard 120)
readonly first_message="hello, ledger"
readonly all_suites=(java49 java5 go node mqadmin spool closed interop quorum absent production spring tutorial)
readonly java_jobs=(NoNameserver ResetOffsets Frozen Widening OrderlyPush NewGroup SyncAsyncOnewaySend AutoCreateTopic Broadcasting Trace
    LitePull SqlFilter TagFilter RollingFilter Offsets ViewMessageById QueryMessage Delays DeadLetter OrderlySuspend FollowerReads
    RequestReply RequestReplyWithC RequestReplyReplicas Transactions LeaderKill)
readonly java5_jobs=(ConsumeMode Timers DashboardCalls SqlReference LightQueues "${java_jobs[@]}")
readonly go_jobs=(ResetOffsets Frozen OrderlyPush ConcurrentPushClustering SyncAsyncOnewaySend Broadcasting PullConsumer SqlFilter TagFilter
    Delays DeadLetter OrderlySuspend Trace RequestReply Transactions LeaderKill)
readonly node_jobs=(PushClustering Broadcasting SqlFilter TagFilter ShardingKeyOrder Delays DeadLetter LeaderKill)
readonly admin_jobs=(clusterList updateTopic topicRoute topicStatus consumerProgress queryMsgById exportConfigs)
readonly production_jobs=(ProductionPlain ProductionRetries ProductionOrdered ProductionTransactions ProductionDelayed
    ProductionRequestReply)
readonly spring_jobs=(Sends Orderly SendInTransaction SendAndReceive)
# Clients are 5.x, which are done with a killed leader soonest.
readonly java_namesrv_jobs=(SyncAsyncOnewaySend clusterList topicRoute LeaderKill)
readonly java_broker_jobs=(SyncAsyncOnewaySend ConcurrentPushClustering clusterList updateTopic topicRoute)
# What a job cannot do without.
readonly -A setting_of=([LeaderKill]=KILL_LEADER_CMD [Transactions]=KILL_LEADER_CMD [Delays]=DELAY_LEVELS
    [NoNameserver]=SPARE_CLUSTER_CMD [FollowerReads]=FAR_BEHIND_BYTES [Trace]=LEDGERMQ_BIN [Frozen]=LEDGERMQ_BIN [Widening]=LEDGERMQ_BIN [AllVerbs]=LEDGERMQ_BIN
    [FirstProgram]=LEDGERMQ_BIN [RequestReplyWithC]=REPLY_PEER_CMD [RequestReplyReplicas]=EXPECT_BROKERS
    [AbsentMember]=LEDGERMQ_BIN [Secured]=CLOSED_NAMESRV_ADDR)
# The same for a suite.
readonly -A setting_of_suite=([interop]=JAVA_PORT [spool]=SPOOL_ADDR [closed]=CLOSED_NAMESRV_ADDR [absent]=SIDE_CLUSTER_CMD
    [quorum]=SIDE_CLUSTER_CMD [production]=SIDE_CLUSTER_CMD [spring]=SIDE_CLUSTER_CMD [tutorial]=LEDGERMQ_BIN)

# A word for each outcome. It is a file because suites run side by side.
readonly outcomes=$B/outcomes-$RUN_ID
: >"$outcomes"
count() { grep -cx "$1" "$outcomes" || true; }

skip() { # what, why
    echo skipped >>"$outcomes"
    echo "SKIP $1: $2"
}

wanted() { [[ " ${suites[*]} " == *" $1 "* ]]; } # suite

# The clients of the suites spool, closed and quorum: Go and Node take part when their own suites run.
foreign_clients() {
    local client
    for client in go node; do ! wanted $client || echo $client; done
}

die() {
    echo "run.sh: $*" >&2
    exit 2
}

need() { # oldest version, program, its argument that prints the version
    command -v "$2" >/dev/null || die "$2 is not installed, version $1 is needed"
    [[ $("${@:2}") =~ [0-9]+(\.[0-9]+)* ]] || die "$2 does not tell its version, $1 is needed"
    printf '%s\n' "$1" "${BASH_REMATCH[0]}" | sort -V -C || die "$2 is version ${BASH_REMATCH[0]}, $1 is needed"
}

# The Maven projects check the version of Maven.
check_tools() {
    case $1 in
    java49 | java5 | mqadmin | interop | spool | closed | quorum | production | spring | tutorial)
        need 25 javac --version
        command -v mvn >/dev/null || die "mvn is not installed, version 3.10 is needed"
        ;;
    go | absent) need 1.27 go version ;;
    node) need 26 node --version ;;
    *)
        die "no suite $1, there are: ${all_suites[*]}"
        ;;
    esac
}

# Each build_* is quiet when it works.
build_maven() { # project, name of the build, more arguments; nothing is done when the sources have not changed
    local known=$B/$2/.built-from sources
    sources=$(cd "$here/$1" && find pom.xml ../../rocketmq/parent.xml src -type f -print0 | sort -z | xargs -0 sha256sum)
    [[ -e $known && $(<"$known") == "$sources" ]] && return
    rm -rf "${B:?}/$2"
    (cd "$here/$1" && "$here/../rocketmq/maven.sh" "${@:3}" "-Dbuild.dir=$B/$2" process-classes) &&
        echo "$sources" >"$known"
}

build_java() { # profile
    build_maven java "$1" "-P$1"
}

build_go() {
    (cd "$here/go" && go build -o "$B/check-go" .)
}

build_node() {
    mkdir -p "$B/node"
    local known=$B/node/node_modules/.built-from.json
    cp -r "$here"/node/*.js* "$here/node/jobs" "$B/node"
    cmp -s "$B/node/package-lock.json" "$known" && return
    (cd "$B/node" && npm ci --no-audit --no-fund --loglevel=error)
    cp "$B/node/package-lock.json" "$known"
}

build() { # suite
    case $1 in
    java49 | java5) build_java "$1" ;;
    mqadmin | spool | closed | quorum | production) build_java java49 && build_java java5 ;;
    spring) build_maven spring spring ;;
    interop) build_java java5 && rocketmq_fetch java49 java5 ;;
    tutorial) build_java java5 ;;
    go | absent) build_go ;;
    node) build_node ;;
    esac
}

java_run() { # name of the build, then the arguments of the runner
    local profile=$1 quiet=$here/java/mqadmin-home main=(clients.Main)
    [[ $profile != spring ]] || main=("-Dwait.seconds=$(guard 60)" clients.spring.Main)
    shift
    timeout -k 5 $suite_limit_s java -Xmx256m "${light_jvm[@]}" \
        "-Duser.home=$B/home" "-Drocketmq.home.dir=$quiet" "-Dlogback.configurationFile=$quiet/conf/logback_tools.xml" \
        ${TLS_FILE:+"-Dtls.config.file=$TLS_FILE"} ${REBALANCE_MS:+"-Drocketmq.client.rebalance.waitInterval=$REBALANCE_MS"} \
        -cp "$B/$profile/classes:$B/$profile/lib/*" "${main[@]}" "$@"
}

# Prints the first code block of a language in a page of docs/clients, with this run's nameserver, topic and groups.
page_block() { # page, language, suffix for the names
    awk -v start='```'"$2" '$0 == start { inside = 1; next } inside && $0 == "```" { exit } inside' "$here/../../docs/clients/$1" |
        sed -E "s/127\.0\.0\.1:9876/${NAMESRV_ADDR%%;*}/; s/([\"']|create )Hello/&-$3/; s/hello-(producers|consumers)/&-$3/"
}

# Runs the program with which a client's page begins. Java's and Go's must end by themselves; Node's is ended.
first_program() { # client, directory for the program
    local suffix=$1-$RUN_ID limit=(timeout -k 5 "$first_program_limit_s") node_pid
    case $1 in
    java*)
        page_block java.md java "$suffix" >"$2/Hello.java" &&
            "${limit[@]}" java "${light_jvm[@]}" "-Duser.home=$B/home" -cp "$B/$1/lib/*" "$2/Hello.java"
        ;;
    go)
        page_block go.md go "$suffix" >"$2/hello.go" && (cd "$here/go" && go build -o "$2/hello" "$2/hello.go") &&
            HOME=$B/home "${limit[@]}" "$2/hello"
        ;;
    node)
        page_block nodejs.md sh "$suffix" | PATH=$LEDGERMQ_BIN:$PATH bash -e || return
        page_block nodejs.md js "$suffix" >"$2/hello.js"
        exec 3< <(HOME=$B/home NODE_PATH=$B/node/node_modules exec "${limit[@]}" node "$2/hello.js")
        node_pid=$!
        sed "/^$first_message\$/q" <&3
        kill "$node_pid"
        ;;
    esac
}

first_program_job() { # suite, log directory
    local log=$2/FirstProgram.log
    if first_program "${1#manual-}" "$2" >"$log" 2>&1 && grep -qxF "$first_message" "$log"; then
        echo "PASS $1 FirstProgram prints the message that it has sent"
    else
        echo "FAIL $1 FirstProgram fails, or does not print '$first_message'"
    fi
}

# Runs a Spring application with the settings of its page and the JVM's options of the page on security.
secured_spring() ( # directory for the application
    local page=$here/../../docs/clients/spring.md listener options
    cd "$1" && ln -s "$(dirname "$CLOSED_TLS_FILE")" client-shop || return
    NAMESRV_ADDR=$CLOSED_NAMESRV_ADDR page_block spring.md properties "" >application.properties
    sed -n 's/^- The producer needs `\(.*\)`\.$/\1/p' "$page" >>application.properties
    listener=$(sed -n 's/^- Each listener needs `\(.*\)` in.*/\1/p' "$page")
    grep -F ", $listener)" "$here/spring/src/main/java/clients/secured/Secured.java" || return
    read -ra options < <(grep -o -- '-Dtls.enable=true [^`]*' "$here/../../docs/security/README.md")
    timeout -k 5 "$suite_limit_s" java -Xmx256m "${light_jvm[@]}" "${options[@]}" "-Duser.home=$B/home" \
        "-Dwait.seconds=$(guard 60)" -cp "$B/spring/classes:$B/spring/lib/*" clients.secured.Secured
)

secured_spring_job() { # log directory
    if secured_spring "$1" >"$1/Secured.log" 2>&1; then
        echo "PASS closed-spring Secured sends and receives with the manual's settings for TLS and keys"
    else
        echo "FAIL closed-spring Secured does not send or receive with the manual's settings"
    fi
}

tutorial_job() { # log directory
    local apart=(unshare --net)
    ((EUID == 0)) || apart+=(--map-root-user)
    if BIN=$LEDGERMQ_BIN PATH=$PATH:/usr/sbin:/sbin "${apart[@]}" \
        sh -c 'ip link set lo up && exec python3 -B "$0"' "$here/tutorial.py" >"$1/Examples.log" 2>&1; then
        echo "PASS tutorial Examples print what their pages show"
    else
        echo "FAIL tutorial Examples fail, or do not print what their pages show"
    fi
}

run_jobs() { # suite, log directory, jobs: runs them; the runner's lines come out as they are printed
    local suite=$1 logs=$2
    shift 2
    case $suite in
    tutorial) tutorial_job "$logs" ;;
    closed-spring) secured_spring_job "$logs" ;;
    manual-*) first_program_job "$suite" "$logs" ;;
    java49 | mqadmin49 | *-java49) java_run java49 "$suite" "$logs" "$@" ;;
    java5 | mqadmin5 | *-java5 | interop-*) java_run java5 "$suite" "$logs" "$@" ;;
    spring) java_run spring "$suite" "$logs" "$@" ;;
    go | *-go) SUITE=$suite HOME=$B/home timeout -k 5 $suite_limit_s "$B/check-go" "$logs" "$@" ;;
    node | *-node) SUITE=$suite HOME=$B/home timeout -k 5 $suite_limit_s node "$B/node/main.js" "$logs" "$@" ;;
    esac
}

failure() { # line, log file
    echo failed >>"$outcomes"
    echo "$1"
    if [[ -s $2 ]]; then
        echo "    the end of $2:"
        tail -n 25 "$2" | cut -c 1-400 | sed 's/^/    | /'
    fi
}

run_suite() { # suite, jobs
    local suite=$1 logs=$B/logs/$1 line word job
    shift
    local -A owed=()
    local -a jobs=()
    for job in "$@"; do
        local setting=${setting_of[$job]:-}
        if [[ -n $setting && -z ${!setting:-} ]]; then
            skip "$suite $job" "$setting is not set"
            continue
        fi
        owed[$job]=1
        jobs+=("$job")
    done
    rm -rf "$logs"
    mkdir -p "$logs" "$B/home"
    while read -r line; do
        read -r word _ job _ <<<"$line"
        [[ -v owed[$job] ]] || continue
        unset "owed[$job]"
        if [[ $word == PASS ]]; then
            echo passed >>"$outcomes"
            echo "$line"
        else
            failure "$line" "$logs/$job.log"
        fi
    done < <(run_jobs "$suite" "$logs" "${jobs[@]}" 2>&1 | tee "$logs/output" |
        grep --line-buffered -E "^(PASS|FAIL) $suite [A-Za-z]+ ")
    for job in "${jobs[@]}"; do
        if [[ -v owed[$job] ]]; then
            failure "FAIL $suite $job: no report" "$logs/output"
        fi
    done
}

interop_booted() { # server
    rocketmq_wait "$1" || {
        failure "FAIL interop: $1 does not start" "$rocketmq_dir/$1.log"
        return 1
    }
}

# The cluster at Java nameservers; then Java brokers beside it at its own nameserver, and without them again.
run_interop() {
    local own=${EXPECT_BROKERS:-} at=127.0.0.1:$JAVA_PORT at5=127.0.0.1:$((JAVA_PORT + 1)) cluster
    rocketmq_use "$B/servers"
    rocketmq_spawn namesrv49 namesrv java49 "$JAVA_PORT"
    rocketmq_spawn namesrv5 namesrv java5 $((JAVA_PORT + 1))
    interop_booted namesrv49 && interop_booted namesrv5 || return 0
    NAMESRV_ADDR=$at run_suite interop-namesrv49 "${java_namesrv_jobs[@]}"
    cluster=$(awk '/^#Cluster Name/ { getline; print $1; exit }' "$B/logs/interop-namesrv49/clusterList.log")
    rocketmq_spawn broker49 broker java49 $((JAVA_PORT + 10)) "brokerClusterName=$cluster" brokerFastFailureEnable=false
    # Its table comes packed and in pieces.
    rocketmq_spawn broker5 broker java5 $((JAVA_PORT + 20)) "brokerClusterName=$cluster" compressedRegister=true \
        enableSplitRegistration=true splitRegistrationSize=2 brokerFastFailureEnable=false
    NAMESRV_ADDR=$at5 run_suite interop-namesrv5 "${java_namesrv_jobs[@]}"
    interop_booted broker49 && interop_booted broker5 || return 0
    EXPECT_BROKERS=${own:+$((own + 2))} run_suite interop-brokers "${java_broker_jobs[@]}"
    rocketmq_stop broker49 broker5
    EXPECT_BROKERS=$own run_suite interop-gone clusterList
}

# Java with TLS and keys. Go and Node have no TLS: they sign in clear text, or reach a TLS cluster through mqspool.
run_closed() {
    local client
    for client in java49 java5; do
        CLOSED_NAME=closed-$client CLOSED_CHECKS_KEYS=1 NAMESRV_ADDR=$CLOSED_NAMESRV_ADDR TLS_FILE=$CLOSED_TLS_FILE \
            run_suite "closed-$client" Closed
        CLOSED_NAME=quota-$client NAMESRV_ADDR=$CLOSED_PLAIN_NAMESRV_ADDR run_suite "closed-quota-$client" Quotas
    done
    for client in $(foreign_clients); do
        CLOSED_NAME=closed-$client CLOSED_CHECKS_KEYS=1 NAMESRV_ADDR=$CLOSED_PLAIN_NAMESRV_ADDR run_suite "closed-$client" Closed
    done
    for client in java5 $(foreign_clients); do
        CLOSED_NAME=closed-spool-$client NAMESRV_ADDR=$CLOSED_SPOOL_ADDR run_suite "closed-spool-$client" Closed
    done
}

# Starts side cluster number $1 with its command $2, runs the other arguments with the settings that it prints, and stops it.
on_side_cluster() (
    local side="$SIDE_CLUSTER_CMD $1" log=$B/side-cluster-$1.log settings line
    trap 'bash -c "$side stop" 2>>"$log"' EXIT
    if ! settings=$(bash -c "$side $2" 2>"$log"); then
        failure "FAIL ${*:3}: the cluster does not start" "$log"
        return
    fi
    while read -r line; do export "${line?}"; done <<<"$settings"
    QUORUM_AWAY_CMD="$side away" QUORUM_BACK_CMD="$side back" COMMIT_OFFSET_CMD="$side commit" \
        KILL_VICTIM_CMD="$side kill-victim" START_VICTIM_CMD="$side start-victim" \
        RESTART_LEADER_CMD="$side restart-leader" "${@:3}"
)

await_runners() { # process ids
    local pid
    for pid in "$@"; do
        wait "$pid" || failure "FAIL run.sh: a runner in the background ended with status $?" /dev/null
    done
}

# A rebalance that failed during an outage is repeated after REBALANCE_MS instead of 20 s.
run_quorum() {
    local runners=() number=0 client
    for client in java49 java5 $(foreign_clients); do
        REBALANCE_MS=2000 on_side_cluster $number start run_suite "quorum-$client" QuorumAway &
        number=$((number + 1))
        runners+=($!)
    done
    await_runners "${runners[@]}"
    if wanted go; then on_side_cluster 0 start run_suite failover-go LostPolls; fi
}

run_production() {
    local runners=() client
    for client in java49 java5; do
        run_suite "production-$client" "${production_jobs[@]}" &
        runners+=($!)
    done
    await_runners "${runners[@]}"
}

# The client's own rebalance comes only after a day, so these jobs pass only if the broker notifies the consumers.
# That period holds for a whole JVM, and other jobs need the usual one.
run_notified() { # client, jobs
    REBALANCE_MS=86400000 run_suite "notified-$1" "${@:2}"
}

run_named() { # suite
    case $1 in
    java49 | java5 | go | node) run_suite "manual-$1" FirstProgram ;;
    esac
    case $1 in
    java49)
        run_notified java49 ConcurrentPushClustering
        run_suite java49 "${java_jobs[@]}"
        ;;
    java5)
        run_notified java5 ConcurrentPushClustering BrokerAssignment
        run_suite java5 "${java5_jobs[@]}"
        ;;
    go) run_suite go "${go_jobs[@]}" ;;
    node) run_suite node "${node_jobs[@]}" ;;
    mqadmin)
        run_suite mqadmin49 "${admin_jobs[@]}" AllVerbs
        run_suite mqadmin5 "${admin_jobs[@]}" AllVerbs
        ;;
    spool)
        for client in java49 java5 $(foreign_clients); do
            NAMESRV_ADDR=$SPOOL_ADDR run_suite "spool-$client" Outage
        done
        ;;
    tutorial) run_suite tutorial Examples ;;
    closed) run_closed ;;
    interop) run_interop ;;
    quorum) run_quorum ;;
    absent) on_side_cluster 3 groups run_suite absent-go AbsentMember ;;
    production) on_side_cluster 3 production run_production ;;
    spring)
        on_side_cluster 0 start run_suite spring "${spring_jobs[@]}"
        run_suite closed-spring Secured
        ;;
    esac
}

run_in_turn() { # suites
    local each began
    for each in "$@"; do
        began=$SECONDS
        run_named "$each"
        echo "suite $each took $((SECONDS - began)) s"
    done
}

build_only=false
[[ ${1:-} != --build ]] || { build_only=true && shift; }
suites=("$@")
((${#suites[@]})) || suites=("${all_suites[@]}")
for suite in "${suites[@]}"; do
    check_tools "$suite"
done
trap 'rocketmq_kill_all; rm -f "$outcomes"' EXIT
on_main=() on_side=() last=()
for suite in "${suites[@]}"; do
    needed=${setting_of_suite[$suite]:-}
    if ! $build_only && [[ -n $needed && -z ${!needed:-} ]]; then
        skip "$suite" "$needed is not set"
    elif ! build "$suite" >"$B/build-$suite.log" 2>&1; then
        failure "FAIL $suite build" "$B/build-$suite.log"
    elif [[ $needed == SIDE_CLUSTER_CMD || $suite == closed ]]; then
        on_side+=("$suite")
    elif [[ $suite == interop ]]; then # Afterwards, mqadmin reports its stopped brokers as down.
        last+=("$suite")
    else
        on_main+=("$suite")
    fi
done
if ! $build_only; then
    run_in_turn "${on_side[@]}" &
    side_runner=$!
    run_in_turn "${on_main[@]}" "${last[@]}"
    await_runners $side_runner
    echo "$(count passed) passed, $(count failed) failed, $(count skipped) skipped"
fi
(($(count failed) == 0))
