#!/usr/bin/env bash
# Real processes under load while they are killed, stopped, restarted and cut off from each other: see chaos.py.
#
#   CHAOS_SECONDS=60 SEED=n [LOAD=java] tests/chaos/chaos.sh
#
# Where this machine allows it, everything runs in namespaces of its own, which end with it: nothing outside is touched.
set -euo pipefail
top=$(dirname "$(readlink -f "$0")")
export PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
command=(python3 "$top/chaos.py" "$@")

case ${LOAD:-} in
"") python3 "$top/chaos_linearizability.py" ;;
java) python3 "$top/foreign_load.py" java5 ;;
*)
    echo "chaos: LOAD is \"$LOAD\"; it may be java, or unset for our own client" >&2
    exit 2
    ;;
esac

if command -v mkfs.ext4 >/dev/null && [ -w "$(unshare --mount losetup --find 2>/dev/null)" ]; then
    command=(unshare --mount "${command[@]}" --own-disks)
else
    echo "SKIP chaos full disks: no loop devices for this user, or no mkfs.ext4"
fi

own_net=()
if [ "${CHAOS_NET:-1}" = 1 ]; then
    for try in "unshare --net" "unshare --map-root-user --net"; do
        if $try sh -c 'ip link add try0 type veth peer name try1 && ip link add try2 type bridge && nft add table inet try3' 2>/dev/null; then
            read -r -a own_net <<<"$try"
            break
        fi
    done
fi
if [ ${#own_net[@]} -gt 0 ]; then
    exec "${own_net[@]}" "${command[@]}" --own-net
else
    echo "SKIP chaos partitions: no network namespaces with a bridge and nftables here, or CHAOS_NET=0"
    exec "${command[@]}"
fi
