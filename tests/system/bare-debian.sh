#!/usr/bin/env bash
# The first ten minutes of a newcomer: minimal Debian machines with nothing installed, and the README in hand.
#
#   tests/system/bare-debian.sh [CASE...]      as root; all cases, or those named:
#
#   root13   Debian 13, root: every command of README.md to the letter, from a git clone on. Then, as an ordinary user,
#            `make check` and `make check-long`
#   user12   Debian 12, a copy without git, an ordinary user: first without sudo, then with it; of `make check` only the lints
#   run12, run13   nothing but the packages of `make deb`, installed as docs/operate/install.md says
#
# The whole of `make check` takes long, so only root13 runs it: on Debian 13 and as an ordinary user, both unlike the run of CI itself.
# UNIT_SHARE and SYSTEM_SHARE narrow it, as they do for make.
# The tests need a newer Python than Debian's. After the README's commands, the machines get conda-forge's, by micromamba.
# What is committed is tested. `.ci/run` runs this in two of its turns, `make check` does not: it needs Debian's packages.
#
# Each case has a root of its own, made by debootstrap, and everything runs in new mount, process and network namespaces: whatever was
# started or mounted ends with this script, however that ends. slirp4netns lets apt-get out. Mirror and proxy are those that apt
# uses on this machine. ROOTS=DIR keeps the untouched roots in DIR and takes them from there the next time.
set -euo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin
top=$(cd "$(dirname "$0")/../.." && pwd)
net_s=10              # for slirp4netns to be ready
slirp_dns=10.0.2.3    # it forwards to this machine's name server,
slirp_host=10.0.2.2   # and this address to this machine's loopback
mib_needed=6000

# shellcheck source=tests/system/lib/cases.sh
source "$top/tests/system/lib/cases.sh"

# ---- Outside: the namespaces, the way out, and the end of it all ---------------------------------------------

if [ "${1:-}" != --inside ]; then
    [ "$(id -u)" = 0 ] || fail "run it as root: it makes whole Debian roots"
    "$top/deploy/install-deps.sh" bare
    work=$(mktemp -d /var/tmp/bare-debian.XXXXXX)
    inside="" slirp=""
    finish() {
        trap '' INT TERM HUP # a second Ctrl-C does not stop the cleaning
        # The first process of the namespaces dies with `unshare`, and with it all others in there.
        [ -z "$inside" ] || kill -9 "$inside" 2>/dev/null || true
        [ -z "$slirp" ] || kill "$slirp" 2>/dev/null || true
        wait 2>/dev/null
        rm -rf --one-file-system "$work"
    }
    trap finish EXIT
    trap 'exit 130' INT TERM HUP
    [ "$(df --output=avail -m "$work" | tail -n 1)" -gt $mib_needed ] || fail "$work: less than $mib_needed MiB free"

    CONDA_OVERRIDE_GLIBC=2.36 micromamba create --quiet --yes --always-copy --override-channels --channel conda-forge \
        --prefix "$work/python" --relocate-prefix /opt/python "python=$(cat "$top/.python-version")"

    mkfifo "$work/net-ready"
    unshare --mount --pid --uts --net --fork --kill-child "$0" --inside "$work" "$@" &
    inside=$!
    for ((i = 0; i < net_s * 10; i++)); do
        first=$(cat "/proc/$inside/task/$inside/children" 2>/dev/null || true)
        [ -z "$first" ] || break
        sleep 0.1
    done
    slirp4netns --configure --mtu=65520 --ready-fd=3 "${first% }" tap0 3>"$work/net-ready" >"$work/slirp.log" 2>&1 &
    slirp=$!
    rc=0
    wait "$inside" || rc=$?
    inside=""
    exit $rc
fi

# ---- Inside --------------------------------------------------------------------------------------------------

work=$2
shift 2
ROOTS=${ROOTS:-$work/roots}
mkdir -p "$ROOTS"
mount --make-rprivate /
mount -t proc proc /proc
hostname bare
read -r -t $net_s -n 1 _ <"$work/net-ready" || fail "no network: $(cat "$work/slirp.log")"

declare -A codename=([12]=bookworm [13]=trixie)
find_mirror
proxy=$(sed -E "s/127\.0\.0\.1|localhost/$slirp_host/" <<<"$proxy")

# make_root VERSION: a minimal Debian, as an image of it would be: its package lists are empty.
make_root() {
    local new=$ROOTS/debian$1.new
    [ ! -d "$ROOTS/debian$1" ] || return 0
    rm -rf "$new"
    http_proxy=$proxy debootstrap --variant=minbase "${codename[$1]}" "$new" "$mirror"
    rm -rf "$new"/var/lib/apt/lists/* "$new"/var/cache/apt/archives/*.deb
    echo "deb $security_mirror ${codename[$1]}-security main" >>"$new/etc/apt/sources.list"
    echo force-unsafe-io >"$new/etc/dpkg/dpkg.cfg.d/no-sync" # as in Debian's container images
    echo "nameserver $slirp_dns" >"$new/etc/resolv.conf"
    printf '127.0.0.1 localhost bare\n' | cat - /etc/hosts >"$new/etc/hosts"
    {
        apt-config dump | grep -E '^Acquire::(Check|Retries)' || true
        [ -z "$proxy" ] || echo "Acquire::http::Proxy \"$proxy\";"
    } >"$new/etc/apt/apt.conf.d/90this-machine"
    mv "$new" "$ROOTS/debian$1"
}

# machine VERSION: $root is a new machine of its own with that Debian.
machine() {
    root=$work/machine
    if [ -d "$root" ]; then
        umount -R "$root"
        rm -rf --one-file-system "$root"
    fi
    cp -a "$ROOTS/debian$1" "$root"
    mount --bind "$root" "$root" # a mount point, like any machine's root: else no test could mount anything
    mount -t proc proc "$root/proc"
    mount -t sysfs -o ro sys "$root/sys"
    mount -t devpts -o newinstance,ptmxmode=666 pts "$root/dev/pts"
    mount -t tmpfs shm "$root/dev/shm"
}

# as USER: runs the commands on standard input in a new login on the machine, and shows them; the first that fails ends it.
# Warnings are errors, since no other test has clang with the headers of Debian 13.
as() {
    local home=/root
    [ "$1" = root ] || home=/home/$1
    { echo "set -euvo pipefail; cd"; cat; } >"$root/tmp/commands"
    # Not chroot: in there the kernel would let no ordinary user make namespaces, as it does on a real machine.
    unshare --mount sh -c 'cd "$0" && pivot_root . mnt && umount -l /mnt && cd / && exec "$@"' "$root" \
        su "$1" -c "env -i HOME=$home USER=$1 TERM=dumb PATH=/usr/local/bin:/usr/bin:/bin:/usr/local/sbin:/usr/sbin:/sbin \
        WERROR=1 ${TEST_TIME_FACTOR:+TEST_TIME_FACTOR=$TEST_TIME_FACTOR} \
        ${environment:-} bash /tmp/commands" </dev/null 2>&1
}

# committed FILE: as the newcomer finds it.
committed() { git -C "$top" -c safe.directory='*' show "HEAD:$1"; }

# blocks KIND FIRST LAST: of a document, the lines of those blocks that begin with ```KIND.
blocks() {
    awk -v kind="$1" -v first="$2" -v last="$3" '
        /^```/ { inside = $0 == "```" kind; block += inside; next }
        inside && block >= first && block <= last'
}

# quick_start FIRST: the README's commands from this block on. There is no Java here, so mqadmin talks to its broker.
quick_start() {
    committed README.md | blocks sh "$1" 99 | sed 's/--dev$/& \&/'
    echo 'PATH=$PWD/build/release/bin:$PATH'
    echo 'until mqadmin topicRoute -n 127.0.0.1:9876 -t TBW102; do kill -0 $!; sleep 0.1; done'
    committed docs/clients/development.md | blocks sh 2 2
    echo 'kill $! && wait $!'
}

# add_python USER: make names the Python that the tests need, and the machine gets it.
add_python() {
    echo "cd ledgermq && make check-lint" | as "$1" | tee "$work/shown" && { echo "an old Python was accepted"; return 1; }
    must "Python $(committed .python-version) or newer"
    cp -a "$work/python" "$root/opt"
    ln -s /opt/python/bin/python3 "$root/usr/local/bin"
}

root13() {
    machine 13
    # The address in README.md leads to what is committed here.
    git -c safe.directory='*' clone -q --bare "$top" "$root/srv/ledgermq"
    chown -R root:root "$root/srv/ledgermq"
    environment="GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=url.file:///srv/ledgermq.insteadOf GIT_CONFIG_VALUE_0=https://example.org/ledgermq.git"
    quick_start 1 | as root | tee "$work/shown"
    must "demo: all held"
    must "console: http://127.0.0.1:8082"
    grep -x "hello, ledger" "$work/shown"
    must "LedgerMQ is ready for development"
    # Its text names two more demos. Here they are shorter.
    {
        echo "cd ledgermq"
        echo "ORDERS=200 PAY_SECONDS=5 AWAY_SECONDS=3 make demo-orders"
        echo "USERS=2000 KILLS=2 make demo-scores"
    } | as root | tee "$work/shown"
    must "demo-orders: all held"
    must "demo-scores: all held"
    # The first program in C
    committed docs/clients/c/README.md | blocks c 1 1 >"$root/root/hello.c"
    {
        echo "make -C ledgermq install && ledgermq/deploy/fast-try.sh start"
        committed docs/clients/c/README.md | blocks sh 1 1
        echo "ledgermq/deploy/fast-try.sh wipe"
    } | as root | tee "$work/shown"
    must "hello, ledger"
    stage 13
    add_python root
    # Root runs the lints in a clone that belongs to somebody else. That also installs the packages for the newcomer's `make check`.
    echo "useradd -m -s /bin/bash newcomer && chown -R newcomer: ledgermq && cd ledgermq && make check-lint" | as root
    echo "chown -R newcomer: ledgermq && chmod a+x ." | as root
    # A seed runs alike on every machine, so 50 are enough here.
    echo "cd ~root/ledgermq && make -k check check-long SIM_LONG_SEEDS='--seed 31 --count 20'" \
        "UNIT_SHARE=${UNIT_SHARE:-} SYSTEM_SHARE=${SYSTEM_SHARE:-}" |
        as newcomer | sed -u 's/^ *SKIP /SKIP bare Debian, make check: /' | tee "$work/checked"
}

user12() {
    machine 12
    # Without optimization it builds much faster. root13 optimizes with the same compiler, clang 22.
    environment=CFLAGS=-g
    echo 'apt-get update && apt-get install -y --no-install-recommends make && useradd -m -s /bin/bash newcomer' | as root
    mkdir "$root/home/newcomer/ledgermq"
    git -C "$top" -c safe.directory='*' archive HEAD | tar -x -C "$root/home/newcomer/ledgermq"
    chroot "$root" sh -c "chown -R newcomer: ~newcomer"
    echo 'cd ledgermq && make demo' | as newcomer | tee "$work/shown" && { echo "it was built without packages"; return 1; }
    must "apt-get update && apt-get install -y --no-install-recommends autoconf"
    echo 'apt-get install -y --no-install-recommends sudo && echo "newcomer ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/newcomer' | as root
    quick_start 2 | as newcomer | tee "$work/shown"
    must "demo: all held"
    must "console: http://127.0.0.1:8082"
    grep -x "hello, ledger" "$work/shown"
    stage 12
    add_python newcomer
    echo "cd ledgermq && make check-lint" | as newcomer
}

# stage VERSION: packages that were built on this machine lie ready for the next, which has nothing but them.
stage() {
    local tree
    mkdir "$work/stage$1"
    for tree in "$root"/{root,home/newcomer}/ledgermq; do
        [ -d "$tree" ] || continue
        echo "cd ${tree#"$root"} && make deb" | as root
        cp "$tree"/build/release/deb/*.deb "$work/stage$1/"
    done
}

run_only() {
    [ -d "$work/stage$1" ] || fail "run$1 needs the packages that the other case of Debian $1 builds: name both"
    machine "$1"
    cp "$work/stage$1"/*.deb "$root/root/"
    { echo "apt-get update"; committed docs/operate/install.md | grep '^apt-get install .*[.]deb'; } | as root
    # All libraries are looked for at the start.
    echo "mqnamesrv -v && mqbroker -v && mqadmin -h && mqperf -h && logdump -h" | as root
}
run12() { run_only 12; }
run13() { run_only 13; }

[ $# -gt 0 ] || set -- root13 run13 user12 run12
declare -A making
for version in 12 13; do
    if [[ " $*" == *$version* ]]; then
        make_root $version >"$work/debootstrap$version.log" 2>&1 &
        making[$version]=$!
    fi
done
for name in "$@"; do
    version=${name##*[a-z]}
    [ -z "${making[$version]}" ] || wait "${making[$version]}" || { tail -n 20 "$work/debootstrap$version.log"; fail "no root of Debian $version"; }
    making[$version]=""
    run_case "bare Debian" "$name"
done
echo "$passed passed, $failed failed, $(grep -s '^SKIP' "$work/checked" | sort -u | wc -l) skipped"
[ $failed = 0 ]
