#!/bin/sh
# Moves a console or spool that has run as the user ledgermq, as it did before 0.8.0, to its own user. The packages run
# this as root on every upgrade, after systemd-sysusers. It may be repeated.
#
# It shares the key and the certificate at the manual's paths; systemd hands over the state directory at the next start,
# and back after a rollback. A service that may need other files of the user ledgermq keeps that user, by a drop-in.
set -eu
PATH=$PATH:/usr/sbin:/sbin
etc=/etc/ledgermq units=/etc/systemd/system

# share GROUP PATH... lets the group read what ledgermq owns there. The owner stays, so a rollback can read it too.
# A file with a second name, or that another group reads, is left alone.
# Unlike the rest of this script, its find runs as ledgermq, so a link cannot lead it to another user's file.
share()
{
    group=$1
    shift
    for path; do
        [ -e "$path" ] || continue
        # What stays unreadable is noticed by works_alone.
        chroot --userspec=ledgermq:ledgermq --groups="$group" / find "$path" -user ledgermq \
            \( -type d -o -type f -links 1 \) \( -group ledgermq -o -group 0 -o ! -perm -g=r \) \
            -exec chgrp "$group" {} \; -exec chmod g=rX {} \; || true
    done
}

# works_alone NAME succeeds if the service has the packaged unit, and its own user can read all that its settings name.
works_alone()
{
    for file in "$units/ledgermq-$1.service" "$units/ledgermq-$1.service.d"/*.conf; do
        [ ! -e "$file" ] || return 1
    done
    own=--userspec=ledgermq-$1:ledgermq-$1
    chroot "$own" / test -x /var/lib/ledgermq || return 1
    # The state directory is not yet its own, so the check gets one that does not exist.
    chroot "$own" / "mq$1" -c "$etc/$1.conf" -D dataDir=/nonexistent -p >/dev/null 2>&1 || return 1
    settings=$("mq$1" -c "$etc/$1.conf" -p 2>/dev/null) || return 1
    echo "$settings" | grep -qx "dataDir=/var/lib/ledgermq/$1" &&
        ! echo "$settings" | grep '^notifyCommand=' | grep -qvE '=/usr(/local)?/share/ledgermq/notify/[a-z]+[.]py$'
}

# keep_user UNIT CAUSE ADVICE
keep_user()
{
    drop_in=$units/$1.service.d/00-shared-user.conf
    [ ! -s "$drop_in" ] || return 0
    mkdir -p "${drop_in%/*}"
    printf '%s\n' "# $3, then remove this file and restart it." '[Service]' User=ledgermq >"$drop_in"
    echo "$1 keeps the brokers' user, because $2. See $drop_in." >&2
}

# separate NAME PATH...
separate()
{
    name=$1
    shift
    share "ledgermq-$name" "$@"
    [ "$(stat -Lc %U "/var/lib/ledgermq/$name" 2>/dev/null)" != ledgermq ] || works_alone "$name" ||
        keep_user "ledgermq-$name" "it may need that user's files" "Give this service's files to the user ledgermq-$name"
}

separate console $etc/console.key $etc/tls/console
separate spool $etc/spool.key $etc/tls/client-spool

# Before 0.8.0, the common drop-in named the user. An operator's copy of a unit of that time would now run as root.
for unit in "$units"/ledgermq-*.service; do
    if grep -qsE '^ExecStart=.*mq(broker|namesrv|console|spool)' "$unit" && ! grep -qs '^User=' "$unit" "$unit.d"/*.conf; then
        keep_user "$(basename "$unit" .service)" "$unit names no user" "Add User= to $unit"
    fi
done
