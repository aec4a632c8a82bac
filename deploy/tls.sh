#!/bin/bash
# Makes a private certificate authority and the certificates of a cluster. It is installed as mqtls.
#
#   mqtls DIR [--at DIR] [--until DATE] WHAT...
#
#   --group GROUP PEERS   a folder GROUP-n0, GROUP-n1 ... for each replica. GROUP is dLegerGroup; PEERS is written as
#                         dLegerPeers, whole or in part: 'n0-192.0.2.10:40911;n1-mq-1.example.com:40911'
#   --namesrv ADDRESSES   a folder namesrv-HOST for each nameserver, written as namesrvAddr: '192.0.2.10:9876;192.0.2.11'
#   --console HOST        the folder console
#   --client NAME         a folder client-NAME, for an application or an operator. It is no good for a server
#   --renew               a new certificate for each folder that is there
#   --at DIR              where the folders will lie on their machines, for the paths in tls.properties. Default: as the last
#                         time, or else where they are
#   --until DATE          when the new certificates end, as `date -d` reads it. Default: '2 years'
#
# Ports may be left out. A machine that is reached under several names lists them all, with commas:
# 'n0-192.0.2.10,mq-0.example.com,[2001:db8::10]'. A replica needs brokerIP1, and the hosts of its groupAddress and advertisedListeners.
#
# Each folder has cert.pem, key.pem (PKCS#8, which Java reads too), ca.pem and tls.properties; those of replicas and
# nameservers have cluster-key.json as well, and closed.conf: append that to broker.conf or namesrv.conf. A cluster that must
# not stop takes step1.conf and step2.conf before it (docs/security/README.md). DIR/admin.key is the key of the first admin.
# Copy each folder to its machine. DIR/ca.key stays here: who has it can be anybody.
#
# admin.key counts only in a group that has no Super user yet. So after the admin's secret was changed, write the new one into
# DIR/admin.key before you add a group: else the old secret opens that group.
#
# Run it again to add a member or to renew. The authority and all keys stay as they are, so only cert.pem changes, and the
# programs read it without a restart. For a new key, remove the folder first. More: docs/security/tls.md.
set -euo pipefail
export LC_ALL=C
umask 077
version='(source tree)' # make install fills it in

usage()
{
    sed -n '2,/^set /s/^# \{0,1\}//p' "$0"
}

declare -A given=()
note_repeat() # option, value
{
    [ "${given[$1]-$2}" = "$2" ] || echo "${0##*/}: $1 is given more than once; only the last value counts" >&2
    given[$1]=$2
}

refuse()
{
    echo "${0##*/}: $*" >&2
    exit 2
}

((BASH_VERSINFO[0] * 100 + BASH_VERSINFO[1] >= 404)) ||
    refuse "bash $BASH_VERSION is too old: install the package bash in version 4.4 or newer"

# ---- What is wanted. All of it is checked before anything is written. ---------------------------------------------
declare -A names_of # folder -> its subjectAltName

check_name() # what, name
{
    [[ $2 =~ ^[A-Za-z0-9_][A-Za-z0-9_-]{0,126}$ ]] || refuse "$1 \"$2\": 1 to 127 letters, digits, _ and - are allowed"
}

is_ipv4()
{
    local part='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])'
    [[ $1 =~ ^($part\.){3}$part$ ]]
}

is_ipv6()
{
    local some='([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4})*)?' colons=${1//[^:]/}
    [[ $1 =~ ^[0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}$ ]] || [[ $1 =~ ^$some::$some$ && ${#colons} -le 7 ]]
}

# No wildcards: one stolen key would then stand for many machines.
is_host_name()
{
    local label='[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?'
    [[ $1 =~ ^($label\.)*$label$ && ! $1 =~ (^|\.)[0-9]+$ && ${#1} -le 253 ]]
}

# 'host,[v6]:port' -> 'DNS:host,IP:v6', in $hosts.
read_hosts()
{
    local host list
    [[ $1 =~ ^[][A-Za-z0-9.:,-]+$ ]] || refuse "\"$1\" is no list of host names and addresses"
    IFS=, read -ra list <<<"$1"
    hosts=
    for host in "${list[@]}"; do
        [[ $host =~ ^(.*):[0-9]{1,5}$ ]] && host=${BASH_REMATCH[1]}
        if is_ipv4 "$host"; then
            hosts+=,IP:$host
        elif [[ $host == \[*\] ]] && is_ipv6 "${host:1:-1}"; then
            hosts+=,IP:${host:1:-1}
        elif is_host_name "$host"; then
            hosts+=,DNS:$host
        else
            refuse "\"$host\" is no host name, no IPv4 address and no IPv6 address in brackets"
        fi
    done
    hosts=${hosts#,}
}

want() # folder, subjectAltName
{
    [ -z "${names_of[$1]:-}" ] || refuse "$1 is asked for twice"
    names_of[$1]=$2
}

split() # 'a;b' -> $items
{
    [[ $1 =~ ^[^[:space:]\;][^[:space:]]*$ ]] || refuse "\"$1\" is no list with ; between its parts"
    IFS=';' read -ra items <<<"$1"
}

want_group()
{
    local peer member
    check_name group "$1"
    split "$2"
    for peer in "${items[@]}"; do
        member=${peer%%-*}
        [[ $peer == *-* && $member =~ ^n(0|[1-9][0-9]{0,5})$ ]] || refuse "\"$peer\" is not of the form n0-host"
        read_hosts "${peer#*-}"
        want "$1-$member" "URI:ledgermq://replica/$1/$member,$hosts"
    done
}

want_nameservers()
{
    local address first
    split "$1"
    for address in "${items[@]}"; do
        read_hosts "$address"
        first=${hosts%%,*}
        first=${first#*:}
        want "namesrv-${first//:/_}" "URI:ledgermq://namesrv,$hosts"
    done
}

case ${1:-} in
-h | --help) usage && exit ;;
--version) echo "mqtls $version" && exit ;;
'' | -*) usage >&2 && exit 2 ;;
esac
dir=$(realpath -m -- "$1")
shift
at=$dir at_is_given= until='2 years' renew=
[ ! -e "$dir/at" ] || at=$(<"$dir/at")
while [ $# -gt 0 ]; do
    case $1 in
    --renew) words=1 ;;
    --group) words=3 ;;
    --namesrv | --console | --client | --at | --until) words=2 ;;
    *) refuse "\"$1\" is not known; see --help" ;;
    esac
    [ $# -ge $words ] || refuse "$1 lacks a value; see --help"
    case $1 in
    --renew) renew=yes ;;
    --group) want_group "$2" "$3" ;;
    --namesrv) want_nameservers "$2" ;;
    --console) read_hosts "$2" && want console "URI:ledgermq://console,$hosts" ;;
    --client) check_name client "$2" && want "client-$2" "URI:ledgermq://client/$2" ;;
    --at) note_repeat "$@" && at=${2%/} at_is_given=yes ;;
    --until) note_repeat "$@" && until=$2 ;;
    esac
    shift $words
done
[[ $at =~ ^/[[:print:]]*$ && $at != *\\* ]] || refuse "\"$at\" cannot stand in tls.properties: give --at an absolute path in ASCII"
now_s=$(date +%s)
end_s=$(date -d "$until" +%s 2>/dev/null) || refuse "--until \"$until\" is no date"
for file in "$dir"/*/names; do
    [ -e "$file" ] || continue
    folder=$(basename "${file%/names}")
    old=$(<"$file")
    if [ -n "$renew" ]; then
        : "${names_of[$folder]:=$old}"
    fi
    new=${names_of[$folder]:-$old}
    [ "${new%%,*}" = "${old%%,*}" ] || refuse "the folder $folder belongs to ${old%%,*} already"
done
[ ${#names_of[@]} -gt 0 ] || refuse "nothing to do; see --help"
[ -x "$(command -v openssl)" ] || refuse "the program openssl is missing: install the package openssl"
[[ ! $(openssl version) =~ ^OpenSSL\ (0|1\.0|1\.1\.0) ]] ||
    refuse "$(openssl version) is too old: install the package openssl in version 1.1.1 or newer"
for folder in "${!names_of[@]}"; do # An interrupted run may have left our certificate without its names.
    [ ! -e "$dir/$folder/cert.pem" ] || [ -e "$dir/$folder/names" ] ||
        [[ $(openssl x509 -noout -subject -in "$dir/$folder/cert.pem" 2>/dev/null) == *"LedgerMQ ${folder:0:55}" ]] ||
        refuse "$dir/$folder has a certificate that mqtls did not make; move that folder, or name another DIR"
done
[ -e "$dir/ca.key" ] || [ ! -e "$dir/ca.pem" ] || refuse "$dir has ca.pem but no ca.key, so nothing can be signed here"
for file in "$dir"/*/cluster-key.json; do # with a new key, the folders of this run would be strangers to the others
    [ ! -e "$file" ] || [ -e "$dir/cluster-key.json" ] || refuse "$dir lacks cluster-key.json; copy it back, for example from $file"
done

# ---- Making it. Each file is written under another name and renamed, since running programs read them. ------------
mkdir -p "$dir"
cd "$dir"
work=$(mktemp -d .work.XXXXXX)
trap 'rm -rf "$work"' EXIT

quietly()
{
    "$@" 2>"$work/said" || { cat "$work/said" >&2 && exit 1; }
}

put() # mode, file; the content is on stdin
{
    cat >"$work/new"
    chmod "$1" "$work/new"
    mv "$work/new" "$2"
}

make_key()
{
    [ ! -e "$1" ] || return 0
    quietly openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$work/key"
    mv "$work/key" "$1"
}

# sign KEY SUBJECT END_S CERTIFICATE ARGUMENT...; the extensions are on stdin. The certificate begins a day ago, so that a
# machine whose clock is behind takes it. Of OpenSSL 3.0's commands only `ca` can do that.
sign()
{
    local begin_s=$(($3 < now_s ? $3 - 86400 : now_s - 86400))
    : >"$work/index"
    cat - >"$work/conf" <(printf '%s\n' '[ca]' default_ca=ours '[ours]' "database=$work/index" "new_certs_dir=$work" \
        rand_serial=yes default_md=sha256 policy=policy '[policy]' commonName=supplied '[req]' distinguished_name=policy)
    quietly openssl req -config "$work/conf" -new -key "$1" -subj "/CN=${2:0:64}" -out "$work/request"
    quietly openssl ca -config "$work/conf" -extensions wanted -batch -notext -keyfile ca.key -in "$work/request" \
        -startdate "$(date -ud "@$begin_s" +%Y%m%d%H%M%SZ)" -enddate "$(date -ud "@$3" +%Y%m%d%H%M%SZ)" \
        -out "$work/certificate" "${@:5}"
    put 644 "$4" <"$work/certificate"
}

make_authority()
{
    make_key ca.key
    sign ca.key "LedgerMQ authority $(openssl rand -hex 4)" "$(date -d '20 years' +%s)" ca.pem -selfsign <<END
[wanted]
basicConstraints=critical,CA:true,pathlen:0
keyUsage=critical,keyCertSign,cRLSign
subjectKeyIdentifier=hash
END
    echo "$dir/ca.pem: a new authority. Keep ca.key secret, and away from the cluster's machines"
}

# The first line and the two about authClient and authServer are for Java, which checks no certificate without them.
properties() # folder, kind
{
    echo '# Where a path leads to no file, LedgerMQ takes the file of that name in this folder. Java does not.'
    printf '%s\n' tls.test.mode.enable=false tls.client.authServer=true "tls.client.trustCertPath=$at/$1/ca.pem" \
        "tls.client.certPath=$at/$1/cert.pem" "tls.client.keyPath=$at/$1/key.pem"
    if [ "$2" = client ]; then
        echo tls.enable=true
    else
        printf '%s\n' tls.server.authClient=true "tls.server.trustCertPath=$at/$1/ca.pem" \
            "tls.server.certPath=$at/$1/cert.pem" "tls.server.keyPath=$at/$1/key.pem"
    fi
}

# Each file is complete, so it may be appended to any other: the later line of a setting wins.
step() # folder, kind, tls.enable, tls.server.mode, aclPermissive
{
    printf '%s\n' '' "tls.config.file=$at/$1/tls.properties" "tls.enable=$3" "tls.server.mode=$4" "aclPermissive=$5" \
        "innerClientAuthenticationCredentialsFile=$at/$1/cluster-key.json" authenticationEnabled=true
    [ "$2" != replica ] || printf '%s\n' authorizationEnabled=true "initAuthenticationUserFile=$at/$1/admin.key"
}

# For the folder of a new replica. A renewal makes no key: the operator may have taken admin.key to a safer place.
offer_admin_key()
{
    local secret others=("${1%-n*}"-n*/closed.conf)
    if [ ! -e admin.key ]; then
        secret=$(openssl rand -hex 24)
        printf 'accessKey=admin\nsecretKey=%s\n' "$secret" | put 600 admin.key
        echo "$dir/admin.key: the key of the first admin, in groups that have no Super user yet"
        [ ! -t 1 ] || echo "    its secret, shown this once: $secret"
    elif [ -n "$admin_key_is_old" ] && [ ! -e "${others[0]}" ]; then
        echo "$dir/admin.key will open the new group ${1%-n*}. If that secret was given up, put the present one there and run this again"
    fi
}

make_folder() # folder, subjectAltName
{
    local kind=${2#URI:ledgermq://} usage=serverAuth,clientAuth
    kind=${kind%%[/,]*}
    [ "$kind" != client ] || usage=clientAuth
    mkdir -p "$1"
    make_key "$1/key.pem"
    # The blank in the subject keeps old programs from taking it for a host name.
    sign "$1/key.pem" "LedgerMQ $1" "$end_s" "$1/cert.pem" -cert ca.pem <<END
[wanted]
basicConstraints=critical,CA:false
keyUsage=critical,digitalSignature
extendedKeyUsage=$usage
subjectKeyIdentifier=hash
authorityKeyIdentifier=keyid
subjectAltName=$2
END
    put 644 "$1/ca.pem" <ca.pem
    put 644 "$1/names" <<<"$2"
    if [ ! -e "$1/tls.properties" ] || [ -n "$at_is_given" ]; then
        properties "$1" "$kind" | put 644 "$1/tls.properties"
    fi
    if [[ $kind =~ ^(replica|namesrv)$ ]]; then
        put 600 "$1/cluster-key.json" <cluster-key.json
        if [ "$kind" = replica ] && [ ! -e "$1/closed.conf" ]; then
            offer_admin_key "$1"
        fi
        [ "$kind" != replica ] || [ ! -e admin.key ] || put 600 "$1/admin.key" <admin.key
        if [ ! -e "$1/closed.conf" ] || [ -n "$at_is_given" ]; then
            step "$1" "$kind" false permissive true | put 644 "$1/step1.conf"
            step "$1" "$kind" true permissive true | put 644 "$1/step2.conf"
            step "$1" "$kind" true enforcing false | put 644 "$1/closed.conf"
        fi
    fi
    echo "$dir/$1: until $(date -d "@$end_s" +%F) for $2"
}

[ -e ca.pem ] || make_authority
[ -z "$at_is_given" ] || put 644 at <<<"$at"
if [ ! -e cluster-key.json ]; then
    secret=$(openssl rand -hex 32)
    printf '{"accessKey":"ledgermq-cluster","secretKey":"%s"}\n' "$secret" | put 600 cluster-key.json
fi
admin_key_is_old=
[ ! -e admin.key ] || admin_key_is_old=yes
for folder in $(printf '%s\n' "${!names_of[@]}" | sort); do
    make_folder "$folder" "${names_of[$folder]}"
done
