#!/bin/bash
# Writes and installs the files of a cluster that has TLS and access control from its first start. It is installed as
# mqinit. All certificates and keys come from mqtls.
#
# A command prepares its files in a private temporary folder, and adds them only when all are ready. If it fails or is
# interrupted, it removes what it has added. Secrets move from file to file, and never through an argument.
set -euo pipefail
shopt -s nullglob
export LC_ALL=C
umask 077
version='(source tree)' # make install fills it in

readonly settings_dir=/etc/ledgermq units_dir=/etc/systemd/system data_dir=/var/lib/ledgermq
readonly groups_max=30 # Each group takes one of the Raft ports that 60-ledgermq.conf reserves.

usage()
{
    cat <<END
usage: mqinit cluster DIR HOST... [--name NAME] [--groups N] [--floating IP | --balancer HOST:PORT]...
       mqinit install FOLDER [--no-start]
       mqinit add-group DIR HOST... [--floating IP | --balancer HOST:PORT]
       mqinit add-replica DIR GROUP HOST
       mqinit add-nameserver DIR HOST
       mqinit add-console DIR HOST
       mqinit renew DIR

Sets up a cluster with TLS and access control. It replaces no file, except for renewed certificates.

Commands:
  cluster         creates DIR for 1, 3 or 5 hosts; each runs a nameserver and a replica of every group
  install         installs DIR/machines/HOST on this machine, as root, and starts its new services;
                  the FOLDER - is a tar archive on standard input
  add-group       adds the files of another broker group, on old or new machines
  add-replica     adds the files of a replica that joins GROUP
  add-nameserver  adds the files of a nameserver
  add-console     adds the files of the web console, with its own key and HTTPS
  renew           renews all certificates for two years; install each machine's folder again afterwards

Options:
  --name NAME           the name of the cluster; default: RaftCluster
  --groups N            the number of broker groups, RaftNode00 and so on; default: 1
  --floating IP         a group's address: an unused one of the hosts' subnet; give one for each group
  --balancer HOST:PORT  a group's address at your TCP load balancer; give one for each group
  --no-start            installs the files, and neither enables nor starts a service

A HOST is the name or IP address at which clients and the other machines reach a machine.
DIR/admin is the administrator's profile for mqadmin. Keep DIR secret, and away from the cluster's machines.
END
}

refuse()
{
    echo "mqinit: ${*//[[:cntrl:]]/?}" >&2
    exit 2
}

# require PROGRAM:PACKAGE... Minimal installations lack even find and cmp.
require()
{
    local pair
    for pair; do
        [ -x "$(command -v "${pair%:*}")" ] || refuse "the program ${pair%:*} is missing: install the package ${pair#*:}"
    done
}

# ---- Adding files: all of them or none ----

work='' added=()

clean_up()
{
    trap '' HUP INT TERM
    local i
    for ((i = ${#added[@]} - 1; i >= 0; i--)); do
        rm -df -- "${added[i]}" || true
    done
    [ -z "$work" ] || rm -rf -- "$work"
}

exists() { [ -e "$1" ] || [ -L "$1" ]; }

# add_folder PATH MODE creates the folder and its parents where they are missing.
add_folder()
{
    [ ! -d "$1/" ] || return 0
    ! exists "$1" || refuse "$1 is not a folder"
    add_folder "${1%/*}" "$2"
    added+=("$1")
    mkdir -m "$2" -- "$1"
}

# add_file SOURCE PATH OPTION... passes the options to install(1).
add_file()
{
    ! exists "$2" || refuse "$2 exists already; nothing was changed"
    added+=("$2")
    install -T "${@:3}" -- "$1" "$2"
}

# replace_certificate SOURCE PATH renames, because running servers read the file.
replace_certificate()
{
    install -T -m 644 -- "$1" "$2.new"
    mv -T -- "$2.new" "$2"
}

# lock FOLDER keeps another mqinit out until this one ends.
lock()
{
    exec 9<"$1"
    flock -n 9 || refuse "another mqinit is changing $1"
}

# open_cluster DIR enters a copy of an existing cluster's folder.
open_cluster()
{
    [ -e "$1/settings/cluster.conf" ] || refuse "$1 was not created by mqinit cluster: it lacks settings/cluster.conf"
    [ -e "$1/authority/ca.key" ] || refuse "$1 lacks authority/ca.key, which signs the certificates; copy it back"
    dir=$(realpath -- "$1")
    lock "$dir"
    work=$(mktemp -d "$dir/.mqinit.XXXXXX")
    cp -rL -- "$dir"/{authority,settings} "$work"
    cd "$work"
    # These files become parts of others, so what an editor has added must go.
    local file
    for file in settings/*.conf; do
        grep -qI . "$file" || refuse "$1/$file is empty, or is not saved as UTF-8"
        sed -i 's/^\xef\xbb\xbf//; s/\r$//; s/\r/\n/g' "$file"
    done
}

# Adds the new files of that copy to the cluster's folder.
save_cluster()
{
    local file
    while IFS= read -rd '' file; do
        if [[ $file == machines/* ]] || ! exists "$dir/$file"; then
            add_folder "$dir/${file%/*}" 700
            add_file "$file" "$dir/$file" -m "$(stat -c %a "$file")"
        fi
    done < <(find machines authority settings -type f -print0)
    added=()
}

# ---- Hosts and addresses ----

# Prints a host as it stands before a port. mqtls checks the rest of its syntax.
parse_host()
{
    local host=${1,,}
    [[ $host != *:*:* || $host == \[* ]] || host=[$host]
    [[ $host =~ ^([a-z0-9][a-z0-9.-]*|\[[0-9a-f:]+\])$ && $host != 0.0.0.0 && $host != '[::]' ]] ||
        refuse "\"$1\" is not a host: give one name or IP address, without a port"
    echo "$host"
}

folder_of()
{
    local bare=${1//[][]/}
    echo "${bare//:/_}"
}

# read_hosts HOST... sets $hosts to the machines of a group.
read_hosts()
{
    local host
    [[ $# == [135] ]] || refuse "a group needs 3 or 5 hosts, or 1 for a trial, not $#"
    hosts=()
    for host; do
        host=$(parse_host "$host")
        [[ " ${hosts[*]} " != *" $host "* ]] || refuse "the host $host is named twice"
        hosts+=("$host")
    done
}

# setting FILE KEY prints the value. The operator may have edited the file.
setting() { sed -n "s/^[[:space:]]*$2[[:space:]]*[=:][[:space:]]*\([^[:space:]]*\).*/\1/p" "$1" | tail -n 1; }

# group_address NUMBER MODE=ADDRESS prints the settings for one --floating or --balancer.
group_address()
{
    local mode=${2%%=*} given=${2#*=} host port=$((30905 + 10 * $1)) file other
    if [ "$mode" = floating ]; then
        host=$(parse_host "$given")
        [[ $host =~ ^([0-9.]+|\[.*\])$ ]] || refuse "--floating needs an IP address, not \"$given\""
        [[ " ${hosts[*]} " != *" $host "* && ! -e $dir/machines/$(folder_of "$host") ]] ||
            refuse "--floating needs an unused address, and $given is a machine's"
    else
        port=${given##*:}
        [[ $given =~ ^([^:]+|\[.*\]):[1-9][0-9]{0,4}$ && $port -le 65535 ]] ||
            refuse "--balancer needs HOST:PORT, not \"$given\""
        host=$(parse_host "${given%:*}")
    fi
    for file in settings/RaftNode*.conf; do
        other=$(setting "$file" groupAddress)
        [[ $other != "$host:$port" && ($mode != floating || ${other%:*} != "$host") ]] ||
            refuse "each group needs its own address, and $given is taken"
    done
    printf '%s\n' "groupAddress=$host:$port" "groupAddressMode=$mode"
}

# ---- The files of a server ----

run_mqtls() { "$mqtls" authority "$@" >/dev/null; }

# copy_tls NAME FOLDER FILE... copies what a connection needs from a folder of mqtls, and these files too.
copy_tls()
{
    local file
    mkdir -p "$2"
    for file in ca.pem cert.pem key.pem tls.properties "${@:3}"; do
        cp -p "authority/$1/$file" "$2"
    done
}

# write_nameserver HOST. The package owns namesrv.conf, so a drop-in names a second file.
write_nameserver()
{
    local name machine
    name=namesrv-$(folder_of "$1") machine=machines/$(folder_of "$1")
    [ ! -e "authority/$name" ] || refuse "$1 has a nameserver already"
    run_mqtls --namesrv "$1"
    copy_tls "$name" "$machine/tls/$name" cluster-key.json closed.conf
    mkdir -p "$machine/systemd/ledgermq-namesrv.service.d"
    cat >"$machine/systemd/ledgermq-namesrv.service.d/with-tls.conf" <<END
[Service]
ExecStart=
ExecStart=mqnamesrv -c $settings_dir/namesrv.conf -c $settings_dir/tls/$name/closed.conf
END
}

# write_replica GROUP ID HOST SETTING...
write_replica()
{
    local group=$1 name=$1-$2 machine address
    machine=machines/$(folder_of "$3") address=$(setting "settings/$group.conf" groupAddress)
    [ ! -e "$dir/$machine/$group.conf" ] || refuse "$3 has a replica of $group already"
    run_mqtls --group "$group" "$2-$3${address:+,$address}"
    copy_tls "$name" "$machine/tls/$name" cluster-key.json
    {
        echo "# Replica $2 of $group. \`mqbroker -c FILE -p\` checks this file, and explains all settings."
        grep -hv '^#' settings/cluster.conf "settings/$group.conf"
        printf '%s\n' "brokerIP1=${3//[][]/}" "dLegerSelfId=$2" "${@:4}"
        grep -v ^initAuthenticationUserFile= "authority/$name/closed.conf"
    } >"$machine/$group.conf"
    # Later replicas get the users from the cluster. The first key may have been revoked by then.
    if [ "$command" = cluster ]; then
        cp authority/admin.key "$machine/tls/$name"
        grep ^initAuthenticationUserFile= "authority/$name/closed.conf" >>"$machine/$group.conf"
    else
        echo createFirstAdmin=false >>"$machine/$group.conf"
    fi
    if [ "$(setting "settings/$group.conf" groupAddressMode)" = floating ]; then
        mkdir -p "$machine/systemd/ledgermq-broker@$group.service.d"
        printf '%s\n' '[Service]' {CapabilityBoundingSet,AmbientCapabilities}='CAP_NET_ADMIN CAP_NET_RAW' \
            RestrictAddressFamilies=AF_PACKET \
            >"$machine/systemd/ledgermq-broker@$group.service.d/with-floating-address.conf"
    fi
}

group_name() { printf RaftNode%02d "$1"; }
raft_port() { echo $((40911 + 10#${1#RaftNode})); }

# write_group NUMBER [MODE=ADDRESS] puts a replica on each of $hosts. Groups have different ports, and prefer different
# leaders, so that they can share machines.
write_group()
{
    local group peers='' i
    group=$(group_name "$1")
    {
        echo "# mqinit copies these settings into each new replica of $group."
        printf '%s\n' "brokerName=$group" "dLegerGroup=$group" "storePathRootDir=$data_dir/$group" \
            "listenPort=$((30911 + 10 * $1))" "grpcServerPort=$((8081 + 10 * $1))" "httpPort=$((5557 + $1))"
        [ -z "$2" ] || group_address "$1" "$2"
    } >"settings/$group.conf"
    for i in "${!hosts[@]}"; do
        peers+=";n$i-${hosts[i]}:$(raft_port "$group")"
    done
    local more=("dLegerPeers=${peers#;}")
    (($1 == 0 && groups == 1)) || more+=("preferredLeaderId=n$(($1 % ${#hosts[@]}))")
    for i in "${!hosts[@]}"; do
        write_replica "$group" "n$i" "${hosts[i]}" "${more[@]}"
    done
}

# ---- Commands on the administrator's machine ----

# print_install DIR HOST...
print_install()
{
    local host
    echo "Install each machine's folder:"
    for host in "${@:2}"; do
        printf '  tar -cC %q . | ssh root@%s mqinit install -\n' "${1%/}/machines/$(folder_of "$host")" "${host//[][]/}"
    done
}

check_address_count()
{
    ((${#addresses[@]} == 0 || ${#addresses[@]} == groups)) ||
        refuse "give one --floating or --balancer for each group: $groups, not ${#addresses[@]}"
}

warn_without_address()
{
    ((${#addresses[@]} > 0 || ${#hosts[@]} == 1)) ||
        echo "mqinit: without --floating or --balancer, RocketMQ's clients fail for up to 30 s when a leader dies" >&2
}

create_cluster()
{
    [[ $cluster =~ ^[A-Za-z0-9_-]{1,64}$ ]] || refuse "--name takes 1 to 64 letters, digits, _ and -, not \"$cluster\""
    [[ $groups =~ ^[1-9][0-9]?$ && $groups -le $groups_max ]] || refuse "--groups takes 1 to $groups_max, not \"$groups\""
    check_address_count
    read_hosts "${@:2}"
    ! exists "$1" || refuse "$1 exists already; name a new folder, or extend its cluster with add-group"
    dir=$(realpath -m -- "$1")
    [[ -d ${dir%/*}/ && -w ${dir%/*}/ ]] || refuse "$1 cannot be created: ${dir%/*}/ is not a writable folder"
    work=$(mktemp -d "${dir%/*}/.mqinit.XXXXXX")
    cd "$work"

    local nameservers host number id
    printf -v nameservers '%s:9876;' "${hosts[@]}"
    run_mqtls --at "$settings_dir/tls" --client admin
    id=clusterId=$(openssl rand -hex 8)
    mkdir settings
    printf '%s\n' '# mqinit copies these settings into each new replica.' "brokerClusterName=$cluster" "$id" \
        "namesrvAddr=${nameservers%;}" flushDiskType=SYNC_FLUSH >settings/cluster.conf
    for host in "${hosts[@]}"; do
        write_nameserver "$host"
    done
    for ((number = 0; number < groups; number++)); do
        write_group "$number" "${addresses[number]:-}"
    done
    copy_tls client-admin admin ../admin.key
    printf '%s\n' "namesrvAddr=${nameservers%;}" keyFile=admin.key tlsFile=tls.properties "$id" >admin/profile.conf
    mv -T -- "$work" "$dir"

    printf "Created %q. Keep it secret, and away from the cluster's machines.\n" "$1"
    print_install "$1" "${hosts[@]}"
    printf "Then use the administrator's profile:\n  unset NAMESRV_ADDR\n  export LEDGERMQ_PROFILE=%q\n" "$dir/admin"
    warn_without_address
}

add_group()
{
    check_address_count
    read_hosts "${@:2}"
    open_cluster "$1"
    local number=0
    while [ -e "authority/$(group_name $number)-n0" ]; do
        number=$((number + 1))
    done
    ((number < groups_max)) || refuse "mqinit has ports for $groups_max groups, and all are taken"
    write_group $number "${addresses[0]:-}"
    save_cluster
    echo "Added $(group_name $number). It gets its users from the other groups, once it meets one."
    print_install "$1" "${hosts[@]}"
    warn_without_address
}

add_replica()
{
    local host peer folder number=0
    host=$(parse_host "$3")
    open_cluster "$1"
    [[ $2 == RaftNode[0-9][0-9] && -e settings/$2.conf ]] || refuse "$1 has no group \"$2\"; its first is RaftNode00"
    [ "$(setting "settings/$2.conf" brokerName)" = "$2" ] || refuse "$1/settings/$2.conf lacks the line brokerName=$2"
    for folder in "authority/$2"-n*; do
        ((${folder##*-n} < number)) || number=$((${folder##*-n} + 1))
    done
    peer=n$number-$host:$(raft_port "$2")
    write_replica "$2" "n$number" "$host" "dLegerPeers=$peer" dLegerJoin=true
    save_cluster
    print_install "$1" "$host"
    printf 'Then let it join, with replaceReplica or:\n  mqadmin addReplica -g %s -a %q\n' "$2" "$peer"
}

add_nameserver()
{
    local host
    host=$(parse_host "$2")
    open_cluster "$1"
    write_nameserver "$host"
    save_cluster
    print_install "$1" "$host"
    echo "Then add $host:9876 to namesrvAddr of all brokers, clients and profiles, and of settings/cluster.conf."
}

# The package owns console.conf, so a drop-in names a second file.
add_console()
{
    local host machine at=$settings_dir/tls/console any=0.0.0.0 secret
    host=$(parse_host "$2")
    machine=machines/$(folder_of "$host")
    [[ $host != \[* ]] || any=::
    open_cluster "$1"
    [ ! -e authority/console ] || refuse "$1 has a console already, in authority/console"
    run_mqtls --console "$host"
    copy_tls console "$machine/tls/console"
    secret=$(openssl rand -hex 24)
    printf 'accessKey=console\nsecretKey=%s\n' "$secret" >"$machine/tls/console/console.key"
    printf '%s\n' '# The console reads this file after console.conf, so these settings win.' \
        "namesrvAddr=$(setting settings/cluster.conf namesrvAddr)" "accessKeyFile=$at/console.key" \
        "tls.config.file=$at/tls.properties" tls.enable=true tls.server.mode=enforcing "listenHost=$any" \
        "notifyUrl=https://$host:8082" >"$machine/tls/console/closed.conf"
    [[ $host =~ ^([0-9.]+|\[.*\])$ ]] || echo "allowedHosts=$host" >>"$machine/tls/console/closed.conf"
    mkdir -p "$machine/systemd/ledgermq-console.service.d"
    printf '%s\n' '[Service]' ExecStart= "ExecStart=mqconsole -c $settings_dir/console.conf -c $at/closed.conf" \
        >"$machine/systemd/ledgermq-console.service.d/with-tls.conf"
    save_cluster
    printf "Let the running cluster admit the console's key:\n  mqadmin user create console --cluster %q --type super --passwordFile %q\n" \
        "$(setting settings/cluster.conf brokerClusterName)" "${1%/}/$machine/tls/console/console.key"
    print_install "$1" "$host"
    echo "Then open https://$host:8082. Its first password is in /var/lib/ledgermq/console/first-password on that machine."
}

renew()
{
    local folder
    open_cluster "$1"
    run_mqtls --renew
    for folder in "$dir"/authority/*/ "$dir"/machines/*/tls/*/; do
        replace_certificate "authority/$(basename "$folder")/cert.pem" "${folder}cert.pem"
    done
    [ ! -d "$dir/admin" ] || replace_certificate authority/client-admin/cert.pem "$dir/admin/cert.pem"
    echo "Renewed the certificates. Install each machine's folder again; no server needs a restart."
}

# ---- The command on a server ----

# unit_of NAME prints the service that uses the folder tls/NAME.
unit_of()
{
    case $1 in
    namesrv-*) echo ledgermq-namesrv ;;
    console) echo ledgermq-console ;;
    *) echo "ledgermq-broker@${1%-n*}" ;;
    esac
}

# install_service NAME adds the files of one nameserver, replica or console.
install_service()
{
    local unit file user=ledgermq group=${1%-n*} needed=("tls/$1"/{ca.pem,cert.pem,key.pem,tls.properties})
    unit=$(unit_of "$1")
    case $unit in
    ledgermq-namesrv) needed+=("tls/$1"/{cluster-key.json,closed.conf} "systemd/$unit.service.d/with-tls.conf") ;;
    ledgermq-console)
        needed+=("tls/$1"/{console.key,closed.conf} "systemd/$unit.service.d/with-tls.conf")
        user=ledgermq-console
        [[ -e $settings_dir/console.conf && $(getent passwd $user) ]] ||
            refuse "install LedgerMQ again: $settings_dir/console.conf or the user $user is missing"
        [ ! -e "$units_dir/$unit.service.d/00-shared-user.conf" ] ||
            refuse "$unit still has the brokers' user; see $units_dir/$unit.service.d/00-shared-user.conf"
        ;;
    *) needed+=("tls/$1/cluster-key.json" "$group.conf") ;;
    esac
    for file in "${needed[@]}"; do
        [ -s "$file" ] || refuse "the folder lacks $file; copy it again"
    done
    ! systemctl -q is-active "$unit" 2>/dev/null || refuse "$unit runs already, with other files; nothing was changed"
    if [[ $unit == ledgermq-broker@* ]]; then
        [[ $start == no || -z $(ls -A "$data_dir/$group" 2>/dev/null) ]] ||
            refuse "$data_dir/$group holds a store already; if it is this replica's own, install with --no-start"
        add_file "$group.conf" "$settings_dir/$group.conf" -m 640 -g ledgermq
    fi
    for file in "systemd/$unit.service.d"/*; do
        add_folder "$units_dir/$unit.service.d" 755
        add_file "$file" "$units_dir/${file#systemd/}" -m 644
    done
    add_folder "$settings_dir/tls/$1" 755
    for file in "tls/$1"/*; do
        case ${file##*/} in
        ca.pem | cert.pem | tls.properties | closed.conf) add_file "$file" "$settings_dir/$file" -m 644 ;;
        *) add_file "$file" "$settings_dir/$file" -m 600 -o "$user" ;;
        esac
    done
}

issued_at() { date +%s -d "$(openssl x509 -noout -startdate -in "$1" | cut -d= -f2)"; }

# update_service NAME takes only a renewed certificate. The operator may have edited or stopped the service on purpose.
update_service()
{
    local cert=tls/$1/cert.pem conf=${1%-n*}.conf
    if cmp -s "$cert" "$settings_dir/$cert"; then
        echo "$(unit_of "$1") is installed already."
    elif ! openssl verify -CAfile "$settings_dir/tls/$1/ca.pem" "$cert" >/dev/null; then
        refuse "$cert is not a valid certificate of this cluster"
    elif (($(issued_at "$cert") < $(issued_at "$settings_dir/$cert"))); then
        echo "$(unit_of "$1") keeps its certificate, which is newer."
    else
        replace_certificate "$cert" "$settings_dir/$cert"
        echo "$(unit_of "$1") has a renewed certificate."
    fi
    [ ! -e "$conf" ] || cmp -s "$conf" "$settings_dir/$conf" || echo "$settings_dir/$conf differs, and stays as it is."
}

# open_machine FOLDER enters the folder, or the archive on standard input.
open_machine()
{
    if [ "$1" = - ]; then
        work=$(mktemp -d)
        mkdir "$work/folder" # tar sets this one's mode, so the outer one keeps the secrets.
        cd "$work/folder"
        tar -xf - --no-same-owner || refuse "standard input is not a complete tar archive"
    else
        [ -d "$1" ] || refuse "$1 is not a folder"
        cd -- "$1"
    fi
    compgen -G 'tls/*/key.pem' >/dev/null || refuse "this is not the folder of one machine, DIR/machines/HOST"
}

install_machine()
{
    [ "$EUID" = 0 ] || refuse "install needs root"
    [[ -e $settings_dir/namesrv.conf && $(getent passwd ledgermq) ]] ||
        refuse "install LedgerMQ first: $settings_dir/namesrv.conf or the user ledgermq is missing"
    require cmp:diffutils
    [ "$1" != - ] || require tar:tar
    [ "$start" = no ] || require systemctl:systemd
    lock $settings_dir
    open_machine "$1"
    local folder name began_s units=() installed=()
    for folder in tls/*; do
        name=${folder#tls/}
        if cmp -s "$folder/key.pem" "$settings_dir/$folder/key.pem"; then
            installed+=("$name")
        else
            install_service "$name"
            units+=("$(unit_of "$name")")
        fi
    done
    for name in "${installed[@]}"; do
        update_service "$name"
    done
    ((${#units[@]} > 0)) || return 0
    sync -- "${added[@]}"
    added=()
    exec 9<&-

    # Without the reload, a later start could miss the drop-in that secures the nameserver.
    [ ! -d /run/systemd/system ] || systemctl daemon-reload
    began_s=$(date +%s)
    if [ "$start" = no ]; then
        echo "Installed. To start: systemctl enable --now ${units[*]}"
    elif systemctl -q enable --now "${units[@]}"; then
        echo "Started ${units[*]}."
    else
        echo "mqinit: the files are installed, but this failed: systemctl enable --now ${units[*]}" >&2
        journalctl -q -o cat -p err -n 5 --since "@$began_s" "${units[@]/#/--unit=}" >&2 || true
        exit 1
    fi
}

# ---- The command line ----

command=${1:-}
case $command in
-h | --help) usage && exit ;;
--version) echo "mqinit $version" && exit ;;
'') usage >&2 && exit 2 ;;
cluster | install | add-group | add-replica | add-nameserver | add-console | renew) shift ;;
*) refuse "\"$command\" is not a command; see --help" ;;
esac

declare -A given=()
note_repeat() # option, value
{
    [ "${given[$1]-$2}" = "$2" ] || echo "mqinit: $1 is given more than once; only the last value counts" >&2
    given[$1]=$2
}

cluster=RaftCluster groups=1 start=yes addresses=() operands=()
while (($# > 0)); do
    [[ $1 != --*=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
    [[ $# -gt 1 || ! $1 =~ ^--(name|groups|floating|balancer)$ ]] || refuse "$1 lacks a value"
    case $command:$1 in
    cluster:--name) note_repeat "$@" && cluster=$2 && shift ;;
    cluster:--groups) note_repeat "$@" && groups=$2 && shift ;;
    cluster:--floating | add-group:--floating) addresses+=("floating=$2") && shift ;;
    cluster:--balancer | add-group:--balancer) addresses+=("external=$2") && shift ;;
    install:--no-start) start=no ;;
    "$command":-h | "$command":--help) usage && exit ;;
    "$command":-?*) refuse "$command has no option $1; see --help" ;;
    "$command":) refuse "an argument is empty" ;;
    *) operands+=("$1") ;;
    esac
    shift
done

((BASH_VERSINFO[0] * 100 + BASH_VERSINFO[1] >= 404)) ||
    refuse "bash $BASH_VERSION is too old: install the package bash in version 4.4 or newer"
require sed:sed grep:grep openssl:openssl
[ "$command" = cluster ] || require flock:util-linux
[[ $command != add-* ]] || require find:findutils

self=$(realpath -- "$0")
mqtls=${self%/*}/mqtls
[[ $self != */init.sh ]] || mqtls=${self%/*}/tls.sh
trap clean_up EXIT
trap 'exit 130' HUP INT TERM

set -- "${operands[@]}"
case $command:$# in
cluster:[1-9]*) create_cluster "$@" ;;
add-group:[1-9]*) add_group "$@" ;;
add-replica:3) add_replica "$@" ;;
add-nameserver:2) add_nameserver "$@" ;;
add-console:2) add_console "$@" ;;
renew:1) renew "$1" ;;
install:1) install_machine "$1" ;;
*) refuse "usage: $(usage | grep -o "mqinit $command .*")" ;;
esac
