#!/bin/sh
# Moves a console or spool that has run as the user ledgermq, as it did before 0.8.0, to its own user. The packages run
# this as root on every upgrade, after systemd-sysusers.
#
# It hands over the key and the certificate at the manual's paths; systemd hands over the state directory at the next
# start. A service that may need other files of the user ledgermq keeps that user, by a drop-in.
set -eu
PATH=$PATH:/usr/sbin:/sbin
etc=/etc/ledgermq

# hand_over FROM TO FILE...
hand_over()
{
    from=$1 to=$2
    shift 2
    for file; do
        [ ! -e "$file" ] || chown -hR --from="$from" "$to:$to" "$file"
    done
}

# works_alone NAME succeeds if the service has the packaged unit, and its own user can read all that its settings name.
works_alone()
{
    for file in "/etc/systemd/system/ledgermq-$1.service" "/etc/systemd/system/ledgermq-$1.service.d"/*.conf; do
        [ ! -e "$file" ] || return 1
    done
    # The state directory is not yet its own, so the check gets one that does not exist.
    chroot --userspec="ledgermq-$1:ledgermq-$1" / "mq$1" -c "$etc/$1.conf" -D dataDir=/nonexistent -p >/dev/null 2>&1 ||
        return 1
    settings=$("mq$1" -c "$etc/$1.conf" -p 2>/dev/null) || return 1
    echo "$settings" | grep -qx "dataDir=/var/lib/ledgermq/$1" &&
        ! echo "$settings" | grep '^notifyCommand=' | grep -qvE '=/usr(/local)?/share/ledgermq/notify/[a-z]+[.]py$'
}

# separate NAME FILE...
separate()
{
    name=$1 drop_in=/etc/systemd/system/ledgermq-$1.service.d/00-shared-user.conf
    shift
    [ "$(stat -Lc %U "/var/lib/ledgermq/$name" 2>/dev/null)" = ledgermq ] && [ ! -e "$drop_in" ] || return 0
    hand_over ledgermq "ledgermq-$name" "$@"
    ! works_alone "$name" || return 0
    hand_over "ledgermq-$name" ledgermq "$@"
    mkdir -p "${drop_in%/*}"
    printf '%s\n' "# Give this service's files to the user ledgermq-$name, then remove this file and restart it." \
        '[Service]' User=ledgermq >"$drop_in"
    echo "ledgermq-$name keeps the brokers' user, because it may need that user's files. See $drop_in." >&2
}

separate console $etc/console.key $etc/tls/console
separate spool $etc/spool.key $etc/tls/client-spool
