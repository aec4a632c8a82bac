# shellcheck shell=sh disable=SC2034,SC2154 # The variables are shared with common.sh and the scripts in bin.
# Finds a broker's settings file and its store as RocketMQ does, for mqbroker and mqimport. POSIX sh.

is_mounted() { grep -qsF " $1 " /proc/self/mountinfo; }

# read_broker ARGUMENT...: sets `broker` (the program), `conf` (the last settings file, if any), `has_proxy`, `store`,
# and `imported` (the folder of an import).
read_broker() {
    broker=$(program mqbroker)
    read_settings "$broker" "$@"
    conf="" previous="" default_conf=${RMQ_PROXY_HOME:-$ROCKETMQ_HOME}/conf/broker.conf
    for argument; do
        case $previous in -c | --configFile | -bc | --brokerConfigPath) conf=$argument ;; esac
        case $argument in
        --configFile=* | -bc=* | --brokerConfigPath=*) conf=${argument#*=} ;;
        -c?*) conf=${argument#-c} ;;
        --enable-proxy | -pm | -pm=* | --proxyMode | --proxyMode=*) has_proxy=1 ;; # The broker refuses any mode but local.
        esac
        previous=$argument
    done
    if [ -z "$conf" ] && [ -n "${has_proxy:-}" ] && [ -f "$default_conf" ]; then
        conf=$default_conf
    fi
    store=$HOME/store
    # root's home is /root, but Compose files still mount the volume here.
    if [ ! -e "$store" ] && is_mounted /home/rocketmq/store; then store=/home/rocketmq/store; fi
    if is_set storePathRootDir; then store=$(setting storePathRootDir); fi
    # It lies inside RocketMQ's folder, because that is what a volume holds.
    imported=$store/ledgermq
}

# identify: prints the state of RocketMQ's store.
identify() { "$(program mqmigrate)" identify --store "$store" ${conf:+--brokerConf "$conf"}; }

# has_rocketmq_log: fails once the user has deleted RocketMQ's messages.
has_rocketmq_log() {
    for folder in "$store/consumequeue" "$store/commitlog" "$store"/dledger-*; do
        [ ! -d "$folder" ] || return 0
    done
    return 1
}

# check_imported: ends the script if RocketMQ has stored messages since the import, which would not be served.
check_imported() {
    has_rocketmq_log || return 0
    state=$(identify) || fail "cannot tell whether RocketMQ has run on $store since the import"
    state=$(printf '%s\n' "$state" | grep -v '^brokerName=')
    if [ ! -e "$imported/rocketmq-state" ]; then
        note "what RocketMQ has stored in $store since the import is left out"
        printf '%s\n' "$state" >"$imported/rocketmq-state"
    fi
    [ "$state" = "$(cat "$imported/rocketmq-state")" ] || fail "RocketMQ has run on $store since the import, so each side may have messages that the other lacks.
  To go on with RocketMQ's messages, move LedgerMQ's aside and import again: mv $imported $imported.$(date +%Y%m%d%H%M%S)
  To go on with LedgerMQ's, and leave out RocketMQ's later ones: rm $imported/rocketmq-state"
}
