#!/usr/bin/env bash
# A group moves between two sites under load: by plan, by force after one is lost, and back.
#
#   demo/demo-sites.sh     environment: PAYMENTS (2000) between two steps, ACCOUNTS (1000), and that of cluster.sh
#
# Each site is a cluster of cluster.sh, with a nameserver and three replicas. Status 0: the lost site alone had acknowledged
# messages, it was fenced when it returned, and in the end every acknowledged message was consumed.
# Data and logs are removed when all held, else kept to be looked at.
top=$(cd "$(dirname "$0")/.." && pwd)
name=demo-sites
# shellcheck source=demo/demo-common.sh
. "$top/demo/demo-common.sh"
# shellcheck source=demo/demo-tills.sh
. "$top/demo/demo-tills.sh"
step=${PAYMENTS:-2000}
declare -A members=([east]="0 1 2" [west]="3 4 5") port_base=([east]=$base [west]=$((base + 1)))
namesrv="127.0.0.1:$((9876 + port_base[east]));127.0.0.1:$((9876 + port_base[west]))"
export NAMESRV_ADDR=$namesrv

# site SITE COMMAND: a command of cluster.sh.
site() {
    RUN_DIR=$RUN_DIR/$1 PORT_BASE=${port_base[$1]} MEMBERS=${members[$1]} EXTRA="${EXTRA:-} zoneName=$1 namesrvAddr=$namesrv" \
        "$top/deploy/cluster.sh" "$2" --name "$1"
}

cluster() {
    site east "$1"
    site west "$1"
    [ "$1" != wipe ] || "$top/deploy/cluster.sh" wipe >/dev/null
}

# operate PROGRAM ARGUMENTS...: shows the command and what it prints.
operate() {
    echo "    \$ ${*//$RUN_DIR\//}"
    "$BIN/$1" "${@:2}" 2>&1 | indented || wrong "see above"
}

# answers SITE NODE TEXT: its /readyz has a line that matches.
answers() {
    {
        printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3
        grep -q "$3" <&3
    } 3<>"/dev/tcp/127.0.0.1/$((25911 + $2 + port_base[$1]))"
} 2>/dev/null

await_site() { for n in ${members[$1]}; do await answers "$1" "$n" "$2"; done; }
can_promote() { "$BIN/mqadmin" promoteSite -z "$1" --dry-run >/dev/null 2>&1; }
stored() { "$BIN/mqadmin" topicStatus -t "$1" | awk '$1 == "RaftNode00" { sum += $4 } END { print sum + 0 }'; }
newest_read() { tail -n 1000 "$RUN_DIR/reader.log" | awk '$2 > newest { newest = $2 } END { print newest + 0 }'; }
has_passed() { [ "$(newest_read)" -ge "$1" ]; }

# goes_on SITE: it leads, and the reader gets payments that the till has not sent yet.
goes_on() {
    local leader
    await has_passed $(($(accepted till) + step))
    leader=$(site "$1" leader) || wrong "the $1 does not lead"
    echo "    n$leader in the $1 leads, and the reader is at payment $(newest_read)"
}

# count TOPIC READER ACKNOWLEDGED: one row. Resent messages come late and may come twice, so only a missing one is wrong.
count() {
    awk -v topic="$1" -v sent="$3" '
        seen[$2]++ { repeated++; next }
        { consumed += $2 >= 1 && $2 <= sent }
        END { printf "%-10s %12d %9d %6d %9d\n", topic, sent, consumed, sent - consumed, repeated; exit consumed != sent }
    ' "$RUN_DIR/$2.log" || bad=1
}

cluster wipe >/dev/null
[ -e "$RUN_DIR" ] || install -D /dev/null "$RUN_DIR/.owned" # See cluster.sh.
load_pid=$$ # The script stands for the load until the till runs.
site west restart-dead
site east start
echo "the three empty replicas of the west become standbys"
for n in ${members[west]}; do
    operate mqadmin addStandby -g RaftNode00 -a "$(sed -n 's/^dLegerPeers=//p' "$RUN_DIR/west/g0-n$n.conf")"
done
await_site west '^ok'
for topic in Payments Refunds; do "$BIN/mqadmin" updateTopic -c "$cluster_name" -t $topic >/dev/null; done
till reader read Payments books </dev/null
till till send Payments < <(pay_until closing-time)
echo "a till sends payments, and a reader gets them; both know the two nameservers, and run to the end"
goes_on east

echo "a planned switch to the west"
operate mqadmin switchSite -z west
goes_on west

echo "the standbys in the east are down, so the west alone has what it acknowledges now: payments, and $step refunds"
site east kill-brokers
till refund-till send Refunds < <(pay "$step")
end_till refund-till
load_pid=${pid_of[till]}
echo "the west is lost: $(site west kill-all) (kill -9); the standbys return and are promoted"
site east restart-dead
await can_promote east
operate mqadmin promoteSite -z east
goes_on east
refunds=$(stored Refunds)
echo "    the east has $refunds of the $step refunds"
[ "$refunds" -lt "$step" ] || wrong "the west had nothing of its own"
till refund-reader read Refunds refund-books </dev/null

echo "the west returns with its old log"
site west restart-dead
await_site west 'replica is fenced'
echo "    its three replicas are fenced; they are stopped, and what only they have is sent again"
site west stop >/dev/null
for n in ${members[west]}; do
    operate mqrecover export-lost -c "$RUN_DIR/west/g0-n$n.conf" -o "$RUN_DIR/lost-n$n.jsonl"
    operate mqadmin resendLost -f "$RUN_DIR/lost-n$n.jsonl"
    operate mqrecover rejoin -c "$RUN_DIR/west/g0-n$n.conf" --yes
done
site west restart-dead
await_site west '^ok'
echo "the west is the standby now, and a planned switch leads back to it"
operate mqadmin switchSite -z west
goes_on west

announce closing-time
end_till till
end_reader reader "$(accepted till)"
end_reader refund-reader "$step"
printf '\n%-10s %12s %9s %6s %9s\n' topic acknowledged consumed lost repeated
count Payments reader "$(accepted till)"
count Refunds refund-reader "$step"
echo ""
[ "$bad" = 0 ] || wrong "see above, and $RUN_DIR"
cluster wipe
echo "$name: all held: through two switches and a lost site, every acknowledged message was consumed"
