#!/usr/bin/env bash
# Containers and services for real: the engine from Debian's docker.io, and Debian packages under a systemd in a container.
#
#   tests/system/containers.sh [CASE...]     as root; all cases, or those named:
#
#   readme     every command of deploy/compose/README.md but demos and monitoring; the image's size, and the three brokers' memory
#   dev        docs/clients/development.md: its container, and the JUnit example. Alone, it makes an image of the built programs
#   console    console.yaml: the password in its log lets us in, and it sees the cluster; monitoring.yaml is well-formed
#   archived   archive.yaml: a message reaches the shared volume, and the image can load libcurl
#   rocketmq   the image that stands in for apache/rocketmq runs rocketmq-compose.yaml; its size and memory
#   messages   deploy/compose/demo.sh, in short form
#   orders     deploy/compose/demo.sh orders, in short form
#   nameservers, outage   the demos of these names, in short form
#   services   the packages of `make deb` are installed, run two brokers, are upgraded and removed
#
# These need the files of `make dist` and run only when named. Their commands are those of docs/operate/install.md:
#
#   archive, rpm   it is installed and runs as services; the RPM is upgraded and removed
#   image          it is loaded, and runs a broker on a read-only root file system
#   rocketmq_image   the case `rocketmq` with the released image
#
# The programs must be built. `.ci/run` runs this in one of its turns, `make check` does not: it needs Debian's packages, and 7 minutes.
#
# The engine runs in mount, process and network namespaces of its own, without a way out: all containers end with this script, however
# that ends, and nothing is downloaded but the packages of the base image. ROOTS=DIR keeps that image in DIR for the next time.
set -euo pipefail
export LC_ALL=C PATH=/usr/bin:$PATH:/usr/sbin:/sbin # Debian's docker before any other
top=$(cd "$(dirname "$0")/../.." && pwd)
cd "$top"
# shellcheck source=tests/system/lib/hang_guard.sh
source tests/system/lib/hang_guard.sh
engine_s=$(guard 60)
patience_s=$(guard 60)
memory_max_mib=256
image_max_mb=20
rocketmq_memory_max_mib=30
rocketmq_image_max_mb=40
exposure_max=3

fail() {
    echo "containers.sh: $*" >&2
    exit 1
}

# ---- Outside: the base image, the packages, and the end of it all ---------------------------------------------

# make_base FILE: a Debian like this machine's, with all that is needed to build and to be a machine with services.
make_base() {
    local release mirror proxy packages
    release=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
    mirror=$(apt-get indextargets --format '$(RELEASE) $(REPO_URI)' 'Created-By: Packages' |
        awk -v release="$release" '$1 == release { print $2; exit }')
    [ -n "$mirror" ] || fail "apt names no Debian mirror on this machine"
    eval "$(apt-config shell proxy Acquire::http::Proxy)"
    packages=$(awk '/^(build|image|balancer) / { print $2 }' deploy/install-deps.sh | paste -sd,)
    http_proxy=${http_proxy:-${proxy:-}} mmdebstrap --variant=minbase --include="$packages,systemd,systemd-sysv,dbus,rpm" \
        --customize-hook='chroot "$1" systemctl disable haproxy' \
        --aptopt='Acquire::Check-Valid-Until "false"' "$release" "$work/base.tar" "$mirror" && mv "$work/base.tar" "$1"
}

# Maven downloads its test runner only when it looks for tests, so it gets a tag that none has.
prepare_junit() {
    deploy/install-deps.sh image junit
    cp -r client/examples/testing/junit "$work"
    tests/rocketmq/maven.sh -f "$work/junit" test -Dgroups=absent
}

if [ "${1:-}" != --inside ]; then
    [ "$(id -u)" = 0 ] || fail "run it as root: it starts Docker's engine"
    deploy/install-deps.sh engine deb
    work=$(mktemp -d /var/tmp/containers.XXXXXX)
    inside=""
    finish() {
        trap '' INT TERM HUP # a second Ctrl-C does not stop the cleaning
        # The first process of the namespaces dies with `unshare`, and with it all others in there.
        [ -z "$inside" ] || kill -9 "$inside" 2>/dev/null || true
        wait 2>/dev/null
        # The kernel lets go of control groups shortly after their last process.
        find /sys/fs/cgroup -depth -type d -path "*/${work##*/}*" -exec rmdir {} + 2>/dev/null || true
        rm -rf --one-file-system "$work"
    }
    trap finish EXIT
    trap 'exit 130' INT TERM HUP
    ROOTS=${ROOTS:-$work/roots}
    mkdir -p "$ROOTS"
    # Named by what is in it: a kept image would lack a package that the build has come to need.
    BASE_TAR=$ROOTS/base-rpm-$(grep -E '^(build|image|balancer) ' deploy/install-deps.sh | cksum | cut -d' ' -f1).tar
    export BASE_TAR
    [[ $# -gt 0 && " $* " != *" dev "* ]] || prepare_junit
    { [ "$*" = dev ] || [ -e "$BASE_TAR" ] || make_base "$BASE_TAR"; } >"$work/base.log" 2>&1 &
    [[ $# -gt 0 && " $* " != *" services "* ]] || make deb >"$work/deb.log" 2>&1 || { tail -n 20 "$work/deb.log"; fail "no packages"; }
    wait $! || { tail -n 20 "$work/base.log"; fail "no base image"; }
    unshare --mount --pid --net --uts --fork --kill-child "$0" --inside "$work" "$@" &
    inside=$!
    rc=0
    wait "$inside" || rc=$?
    inside=""
    exit $rc
fi

# ---- Inside ---------------------------------------------------------------------------------------------------

work=$2
shift 2
mount --make-rprivate /
mount -t proc proc /proc
mount -t tmpfs run /run
ip link set lo up
export BASE=ledgermq-base RUN_DIR=$work/run

dockerd --data-root "$work/engine" --exec-root /run/docker --pidfile /run/docker.pid --cgroup-parent "/${work##*/}" >"$work/engine.log" 2>&1 &
until docker version >/dev/null 2>&1; do
    if [ $SECONDS -ge $engine_s ] || ! kill -0 $! 2>/dev/null; then
        # Not every kernel, and not every container in which this may run itself, lets an engine start.
        tail -n 20 "$work/engine.log"
        why="dockerd has ended"
        ! kill -0 $! 2>/dev/null || why="dockerd does not answer within $engine_s s"
        echo "SKIP containers: nothing was tested, Docker's engine does not start on this machine ($why; its log is above)"
        echo "0 passed, 0 failed, 1 skipped"
        exit 0
    fi
    sleep 0.1
done
[ "$*" = dev ] || docker import "$BASE_TAR" $BASE >/dev/null

# What a user types as `docker compose` is docker-compose 1 on Debian 12, and that has no --wait.
mkdir "$work/bin"
cat >"$work/bin/docker" <<'SHIM'
#!/bin/bash
[ "$1" = compose ] && ! /usr/bin/docker compose version >/dev/null 2>&1 || exec /usr/bin/docker "$@"
shift
args=() healthy=""
for arg; do
    if [ "$arg" = --wait ]; then healthy=wanted; else args+=("$arg"); fi
done
docker-compose "${args[@]}" || exit
SECONDS=0 # building the image does not count
while [ -n "$healthy" ] && /usr/bin/docker ps --format '{{.Status}}' | grep -qv '(healthy)'; do
    [ $SECONDS -lt 60 ] || exit 1
    sleep 0.1
done
SHIM
chmod +x "$work/bin/docker"
export PATH=$work/bin:$PATH

# must WORDS: the last thing that was shown has a line with these words.
must() { grep -qF -- "$1" "$work/shown" || { echo "not shown: $1"; return 1; }; }
# at_most WHAT VALUE MAX
at_most() {
    echo "$1: $2 (at most $3)"
    awk -v value="$2" -v max="$3" 'BEGIN { exit !(value <= max) }'
}

# memory_mib [CONTAINER...]: what these, or all, use together.
memory_mib() {
    docker stats --no-stream --format '{{.MemUsage}}' "$@" |
        awk '{ sum += $1 ~ /GiB/ ? $1 * 1024 : $1 ~ /MiB/ ? $1 : $1 / 1024 } END { print sum }'
}

# documented WORDS [PAGE]: the block of that page, or of the installation page, that has these words.
documented() {
    awk -v words="$1" '/^```/ { if (inside && index(block, words)) { printf "%s", block; found = 1 } inside = !inside; block = ""; next }
        { block = block $0 "\n" } END { exit !found }' "${2:-docs/operate/install.md}"
}

readme() {
    local blocks
    blocks=$(awk '/^```/ { inside = $0 == "```sh"; block += inside; next } inside && block <= 2' deploy/compose/README.md)
    bash -euxc "$blocks" 2>&1 | tee "$work/shown"
    must "BODY: hello, ledger"
    at_most "image, MB" "$(docker image inspect -f '{{.Size}}' ledgermq | awk '{ print $1 / 1e6 }')" "$image_max_mb"

    documented 'docker compose' | bash -eux
    at_most "memory of the cluster, MiB" "$(memory_mib)" $memory_max_mib
    docker compose -f deploy/compose/one-group.yaml down -v

    docker compose -f deploy/compose/three-groups.yaml up -d --wait
    # Each node leads a group. An election may give it to another one first.
    timeout $patience_s bash -c 'until
        docker compose -f deploy/compose/three-groups.yaml exec -T namesrv mqadmin raftStatus | tee "$0"
        [ "$(awk "\$4 == \"leader\" { print \$2 }" "$0" | sort | paste -sd" ")" = "n0 n1 n2" ]
    do sleep 0.1; done' "$work/shown"
    docker compose -f deploy/compose/three-groups.yaml down -v

    docker compose -f deploy/compose/one-broker.yaml up -d --wait
    docker run --rm --network host ledgermq mqadmin sendMessage -n 127.0.0.1:9876 -t Hello -p x
    timeout $patience_s bash -c 'until docker run --rm --network host ledgermq mqadmin topicRoute -n 127.0.0.1:9876 -t Hello; do sleep 0.1; done'
    docker run --rm --network host -e TZ=Asia/Shanghai ledgermq mqadmin topicStatus -n 127.0.0.1:9876 -t Hello 2>&1 | tee "$work/shown"
    must "times are local, UTC+08:00"
    docker run --rm ledgermq mqmigrate --version
    test "$(docker image inspect -f '{{.Config.User}}' ledgermq)" = 999:999
    # Where OpenSSL looks when no trustCertPath is set.
    docker run --rm ledgermq grep -q 'BEGIN CERTIFICATE' /usr/lib/ssl/cert.pem
    docker compose -f deploy/compose/one-broker.yaml down -v
}

dev() {
    local address
    if ! docker image inspect ledgermq >/dev/null 2>&1; then
        deploy/dist/image-root.sh "$work/image" build/release/bin/{mqbroker,mqadmin}
        tar -C "$work/image" -c . | docker import -c 'USER 999:999' -c 'ENV PATH=/usr/bin:/bin' - ledgermq
    fi
    documented 'docker run' docs/clients/development.md | timeout $patience_s bash -eux
    address=$(docker port mq 9876)
    build/release/bin/mqadmin sendMessage -n "$address" -t Hello -p mapped
    build/release/bin/mqadmin topicRoute -n "$address" -t Hello | tee "$work/shown"
    must "$address"
    docker exec mq mqadmin consumeMessage -n 127.0.0.1:9876 -t Hello | tee "$work/shown"
    must "BODY: mapped"
    docker exec mq wget -q -O - http://127.0.0.1:5557/readyz # This is the image's health check.
    docker stop mq
    test "$(docker wait mq)" = 0
    docker rm -v mq
    # Testcontainers would pull images to clean up, to check the engine and to find its host.
    DOCKER_HOST=unix:///run/docker.sock TESTCONTAINERS_RYUK_DISABLED=true TESTCONTAINERS_CHECKS_DISABLE=true \
        TESTCONTAINERS_HOST_OVERRIDE=localhost timeout "$(guard 300)" tests/rocketmq/maven.sh -o -f "$work/junit" test \
        -DargLine="$(paste -sd' ' tests/rocketmq/light-jvm.txt) -Duser.home=$work"
    grep 'Tests run: 2, Failures: 0, Errors: 0, Skipped: 0' "$work"/junit/target/surefire-reports/OrdersTest.txt
}

# sees_cluster LOG: logs in with the password in it, and asks until the console knows a group. BusyBox is all that it needs.
sees_cluster() {
    local url=http://127.0.0.1:8082 cookie
    cookie=$(busybox wget -S -O /dev/null --header "Origin: $url" --header 'Content-Type: application/json' \
        --post-data "{\"user\":\"admin\",\"password\":\"$(echo "$1" | sed -n 's/.*, password //p')\"}" $url/api/v1/session 2>&1 |
        sed -n 's/.*Set-Cookie: \([^;]*\).*/\1/p')
    until busybox wget -q -O - --header "Cookie: $cookie" $url/api/v1/cluster | grep -c RaftNode00; do sleep 0.1; done
}

console() {
    export COMPOSE_FILE=deploy/compose/one-group.yaml:deploy/compose/console.yaml
    COMPOSE_FILE=$COMPOSE_FILE:deploy/compose/monitoring.yaml docker compose config -q
    docker compose up -d --wait
    timeout $patience_s docker run --rm --init --network host ledgermq sh -ec "$(declare -f sees_cluster); sees_cluster \"\$0\"" \
        "$(docker compose logs --no-color console)"
    echo 'a long password' | docker compose exec -T console mqconsole user ann viewer
    docker compose down -v
}

archived() {
    export COMPOSE_FILE=deploy/compose/one-group.yaml:deploy/compose/archive.yaml
    docker compose up -d --wait
    docker run --rm --network host ledgermq mqadmin sendMessage -n 127.0.0.1:9876 -t Hello -p x
    timeout $patience_s bash -c 'until docker compose exec -T n1 mqadmin verifyBackup -i file:///archive; do sleep 1; done'
    docker run --rm -e AWS_ACCESS_KEY_ID=a -e AWS_SECRET_ACCESS_KEY=b ledgermq-s3 \
        mqadmin verifyBackup -i s3://bucket -e http://127.0.0.1:1 2>&1 | tee "$work/shown" || true
    must "cannot list the top folder"
    docker compose down -v
}

# eventually COMMAND: repeats a command line until it succeeds.
eventually() { timeout $patience_s bash -c "until $1; do sleep 0.1; done"; }

# Runs a Compose file with the habits of RocketMQ's users, on the image ledgermq-rocketmq.
runs_rocketmq_compose() {
    local admin="build/release/bin/mqadmin" store=$work/rocketmq-store
    export COMPOSE_FILE=tests/system/lib/rocketmq-compose.yaml STORE=$store NAMESRV_ADDR=127.0.0.1:9876
    at_most "image, compressed, MB" "$(docker save ledgermq-rocketmq | gzip | wc -c | awk '{ print $1 / 1e6 }')" $rocketmq_image_max_mb
    test "$(docker run --rm ledgermq-rocketmq bash -c 'echo $(id) ~ $PWD $(nohup echo)')" = \
        'uid=3000(rocketmq) gid=3000(rocketmq) groups=3000(rocketmq) /home/rocketmq /home/rocketmq/rocketmq-5.5.0/bin'
    PYTHONPATH=tests/system/lib python3 -c 'import sys, rocketmq_store
store = rocketmq_store.Store(sys.argv[1], 1 << 20)
store.put("Orders", b"from RocketMQ")
store.write()' "$store"
    chown -R 3000:3000 "$store"
    docker compose run --rm --no-deps -T broker 2>&1 | tee "$work/shown" || true
    must "set LEDGERMQ_IMPORT=true"
    must "the mounted file /opt/rocketmq-9.9.9/conf/broker.conf is not used"

    IMPORT=true docker compose up -d
    eventually "[ \$(docker ps -q -f name=rmq -f health=healthy | wc -l) = 3 ]"
    test "$(docker wait rmqtopics)" = 0
    eventually "echo 'from LedgerMQ' | $admin produce Orders"
    PYTHONPATH=tests/system/lib python3 -c 'import grpc_client
assert grpc_client.Connection(8081).unary("/grpc.health.v1.Health/Check", {}).integer(1) == 1'
    docker exec rmqbroker grep 'broker.broker-s.*boot success' /home/rocketmq/logs/rocketmqlogs/broker.log
    at_most "memory of nameserver and broker, MiB" "$(memory_mib rmqnamesrv rmqbroker)" $rocketmq_memory_max_mib
    docker stop rmqproxy rmqbroker rmqnamesrv
    test "$(docker wait rmqproxy rmqbroker rmqnamesrv | paste -sd' ')" = '0 0 0'
    docker compose down

    docker compose up -d
    eventually "$admin tail Orders --exit >$work/shown"
    must "from RocketMQ"
    must "from LedgerMQ"
    docker compose down -v

    # Root's home is /root, and a new volume belongs to the image's user.
    for user in 0 3000; do
        docker run -d --name rmqalone -u $user -v "store$user:/home/rocketmq/store" -e NODE_ROLE=broker ledgermq-rocketmq
        eventually "docker exec rmqalone test -d /home/rocketmq/store/log"
        docker exec rmqalone sh mqshutdown broker || true # The container ends with its broker.
        test "$(docker wait rmqalone)" = 0
        docker rm rmqalone
    done

    # The settings name another folder than the volume. A new container still has the first one's message.
    for command in "sendMessage -t Kept -p kept" "consumeMessage -t Kept"; do
        docker run -d --name rmqalone -v linked:/home/rocketmq/store ledgermq-rocketmq \
            sh -c 'sh mqnamesrv & sh mqbroker -n 127.0.0.1:9876 -D brokerName=a -D storePathRootDir=/tmp/rmqstore/node00'
        eventually "docker exec rmqalone sh mqadmin $command -n 127.0.0.1:9876 >$work/shown"
        docker rm -f rmqalone
    done
    must "BODY: kept"
}

rocketmq() {
    documented 'docker build' docs/operate/rocketmq-image.md | sed "s/docker build/& --build-arg BASE=$BASE/" | bash -eux
    runs_rocketmq_compose
}

rocketmq_image() {
    documented 'docker load' docs/operate/rocketmq-image.md | env -C build/dist/files bash -eux | tee "$work/shown"
    docker tag "$(sed -n 's/^Loaded image: //p' "$work/shown")" ledgermq-rocketmq
    runs_rocketmq_compose
}

messages() {
    DEMO_SECONDS=15 KILLS=1 deploy/compose/demo.sh
}

orders() {
    ORDERS=200 PAY_SECONDS=30 AWAY_SECONDS=5 deploy/compose/demo.sh orders
}

nameservers() {
    PAYMENTS=1000 deploy/compose/demo.sh nameservers
}

outage() {
    PAYMENTS=20000 AWAY_SECONDS=2 REPLAYED=500 deploy/compose/demo.sh outage
}

# on_machine: commands on standard input, in the container that start_machine() has started.
on_machine() {
    {
        echo "is_ready() { busybox wget -q -O - http://127.0.0.1:5550/readyz && busybox wget -q -O - http://127.0.0.1:5551/readyz; }"
        declare -f sees_cluster
        cat
    } | timeout $patience_s docker exec -i machine bash -euxo pipefail 2>&1
}

start_machine() {
    docker rm -f machine >/dev/null 2>&1 || true # A case that failed leaves it.
    # What systemd needs to be the first process of a container.
    docker run -d --name machine --cap-add SYS_ADMIN --security-opt seccomp=unconfined --security-opt apparmor=unconfined \
        --tmpfs /run --tmpfs /run/lock -v /sys/fs/cgroup:/sys/fs/cgroup -v "$top:/tree" $BASE /sbin/init
    on_machine <<<'until systemctl is-system-running --wait; do sleep 0.1; done'
}

services() {
    local name exposure
    start_machine
    on_machine <<'MACHINE' | tee "$work/shown"
dpkg -i $(ls /tree/build/release/deb/*.deb | grep -v dbgsym)
for group in 0 1; do
    sed -e "s/RaftNode00/RaftNode0$group/; s/30911/3091$group/; s/5557/555$group/; s/=8081/=8${group}81/" -e '/^brokerIP1/d; /^groupAddress/d; /^dLeger/d' \
        -e 's/^namesrvAddr=.*/namesrvAddr=127.0.0.1:9876\nfastPortEnable=false/' \
        /usr/share/doc/ledgermq/examples/broker-n0.conf >/etc/ledgermq/RaftNode0$group.conf
done
systemctl enable --now ledgermq-namesrv ledgermq-console ledgermq-spool ledgermq-broker@RaftNode00 ledgermq-broker@RaftNode01
until is_ready; do sleep 0.1; done
mqadmin clusterList -n 127.0.0.1:9876
mqadmin sendMessage -n 127.0.0.1:9876 -t Hello -p 'hello, ledger'
for package in ledgermq ledgermq-tools libledgermq0 libledgermq-dev; do grep -q 'Apache License' /usr/share/doc/$package/copyright; done
test -s /usr/share/doc/ledgermq/docs/operate/runbook.md
for program in $(dpkg -L ledgermq ledgermq-tools | sed -n 's|^/usr/bin/||p'); do test -s /usr/share/man/man1/$program.1.gz; done
sed -n '/^```c$/,/^```$/{/^```/!p}' /usr/share/doc/libledgermq-dev/docs/clients/c/README.md | sed 's/"Hello"/"Linked"/' >/tmp/hello.c
for kind in "" --static; do
    cc $kind -o /tmp/hello /tmp/hello.c $(pkg-config $kind --cflags --libs ledgermq)
    test "$(/tmp/hello)" = 'hello, ledger'
done
until busybox wget -q -O - http://127.0.0.1:9699/readyz; do sleep 0.1; done
until busybox wget -q -O - http://127.0.0.1:8082/readyz && journalctl -u ledgermq-console | grep -c password; do sleep 0.1; done
sees_cluster "$(journalctl -u ledgermq-console)"
grep ' /var/lib/ledgermq .* - tmpfs ' "/proc/$(pidof mqconsole)/mountinfo" # which hides the brokers' stores from it
echo 'a long password' | mqconsole user ann viewer -c /etc/ledgermq/console.conf
test "$(stat -c %U /var/lib/ledgermq/console/users)" = ledgermq-console
MACHINE
    # An address at which others reach it, though it was not told one.
    grep -qE '^RaftCluster +RaftNode01 +0 +172[.]' "$work/shown"
    for name in ledgermq-namesrv ledgermq-console ledgermq-spool ledgermq-broker@RaftNode00; do
        exposure=$(docker exec machine systemd-analyze security "$name" | awk '/Overall exposure/ { print $(NF - 2) }')
        at_most "exposure of $name" "$exposure" $exposure_max
    done

    # An upgrade runs the new version, and messages stay. Removed, nothing of it runs or is left but settings and messages.
    on_machine <<'MACHINE' | tee "$work/shown"
before=$(systemctl show -p MainPID ledgermq-broker@RaftNode00)
dpkg-deb -R /tree/build/release/deb/ledgermq_*.deb /tmp/next
sed -i 's/^Version: .*/&+next/' /tmp/next/DEBIAN/control
dpkg-deb -b /tmp/next /tmp/next.deb
dpkg -i /tmp/next.deb
test "$before" != "$(systemctl show -p MainPID ledgermq-broker@RaftNode00)"
until is_ready; do sleep 0.1; done
mqadmin consumeMessage -n 127.0.0.1:9876 -t Hello
mqshutdown broker
until [ "$(systemctl is-active ledgermq-broker@RaftNode00)" = inactive ]; do sleep 0.1; done
dpkg --purge ledgermq ledgermq-tools libledgermq-dev libledgermq0
test -z "$(pidof mqbroker mqnamesrv mqconsole mqspool)"
test -d /var/lib/ledgermq/RaftNode00
test "$(find /usr /etc -name '*ledgermq*' | paste -sd' ')" = /etc/ledgermq
MACHINE
    must "BODY: hello, ledger"

    # The same without packages. The settings are those that were there.
    on_machine <<'MACHINE' | tee "$work/shown"
make -C /tree install install-system
systemctl start ledgermq-namesrv ledgermq-broker@RaftNode00 ledgermq-broker@RaftNode01
until is_ready; do sleep 0.1; done
mqadmin consumeMessage -n 127.0.0.1:9876 -t Hello
systemctl stop 'ledgermq-*'
make -C /tree uninstall
test "$(find /usr /etc -name '*ledgermq*' -not -path '*.wants/*' | paste -sd' ')" = /etc/ledgermq
MACHINE
    must "BODY: hello, ledger"
    docker rm -f machine
}

# install_and_serve WORDS: installs by the documented block with these words. A C program then uses the services.
install_and_serve() {
    start_machine
    {
        echo 'cd /tree/build/dist/files'
        echo 'rpm() { command rpm --nodeps "$@"; }' # Debian's glibc and systemd are in no RPM database.
        documented "$1"
        cat <<'MACHINE'
cp "$(dirname "$(command -v mqbroker)")/../share/doc/ledgermq/examples/broker-n0.conf" /etc/ledgermq/RaftNode00.conf
sed -i -e '/^brokerIP1/d; /^groupAddress/d; /^dLeger/d; s/^namesrvAddr=.*/namesrvAddr=localhost:9876/' /etc/ledgermq/RaftNode00.conf
systemctl enable --now ledgermq-namesrv ledgermq-console ledgermq-spool ledgermq-broker@RaftNode00
for port in 5557 9699 8082; do until busybox wget -q -O - http://127.0.0.1:$port/readyz; do sleep 0.1; done; done
until journalctl -u ledgermq-console | grep -c password; do sleep 0.1; done
sees_cluster "$(journalctl -u ledgermq-console)"
sed -n '/^```c$/,/^```$/{/^```/!p}' /tree/docs/clients/c/README.md >/tmp/hello.c
cc -o /tmp/hello /tmp/hello.c $(PKG_CONFIG_PATH=/usr/lib64/pkgconfig pkg-config --cflags --libs ledgermq)
test "$(/tmp/hello)" = 'hello, ledger'
MACHINE
    } | on_machine
}

archive() {
    install_and_serve 'tar -x'
    docker rm -f machine
}

rpm() {
    install_and_serve 'rpm -U'
    # A reinstallation runs the scriptlets of both packages, as an upgrade does.
    on_machine <<'MACHINE' | tee "$work/shown"
before=$(systemctl show -p MainPID ledgermq-broker@RaftNode00)
echo '# edited' >>/etc/ledgermq/namesrv.conf
rpm --nodeps --reinstall /tree/build/dist/files/*.x86_64.rpm
test "$before" != "$(systemctl show -p MainPID ledgermq-broker@RaftNode00)"
systemctl is-enabled ledgermq-broker@RaftNode00
grep '# edited' /etc/ledgermq/namesrv.conf
until mqadmin consumeMessage -n 127.0.0.1:9876 -t Hello; do sleep 0.1; done
rpm -e ledgermq
test -z "$(pidof mqbroker mqnamesrv mqconsole mqspool)"
test -d /var/lib/ledgermq/RaftNode00
test "$(find /usr /etc -name '*ledgermq*' | paste -sd' ')" = /etc/ledgermq
MACHINE
    must "BODY: hello, ledger"
    docker rm -f machine
}

image() {
    local name
    documented 'docker load' | env -C build/dist/files bash -eux | tee "$work/shown"
    name=$(sed -n 's/^Loaded image: //p' "$work/shown")
    docker run -d --name released --read-only --cap-drop ALL -e NAMESRV_ADDR=localhost:9876 -e TZ=Asia/Shanghai "$name"
    docker exec -d released mqnamesrv
    timeout $patience_s bash -c 'until docker ps -f name=released | grep -F "(healthy)" &&
        docker exec released mqadmin sendMessage -t Hello -p x && docker exec released mqadmin topicRoute -t Hello; do sleep 0.1; done'
    docker exec released sh -c 'id && mqadmin topicStatus -t Hello' 2>&1 | tee "$work/shown"
    must "uid=999(ledgermq) gid=999(ledgermq)"
    must "times are local, UTC+08:00"
    docker rm -fv released
}

[ $# -gt 0 ] || set -- readme dev console archived rocketmq messages orders nameservers outage services
passed=0 failed=0
for name in "$@"; do
    from=$SECONDS status=0
    # Not in a list with || itself: bash would go on after a command that fails.
    "$name" &
    wait $! || status=$?
    if [ $status = 0 ]; then
        passed=$((passed + 1)) verdict=PASS
    else
        failed=$((failed + 1)) verdict=FAIL
    fi
    printf '%s containers, %s (%d s)\n' $verdict "$name" $((SECONDS - from))
done
echo "$passed passed, $failed failed, 0 skipped"
[ $failed = 0 ]
