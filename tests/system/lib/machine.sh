# Stand-ins for what 55_operations.py types on a machine; containers.sh has the real systemd and the real packages.
# The current directory is the machine's root, named like its $ADDRESS, beside those of the other machines. In it `pid` is
# the broker's, and `old` says that the old packages are installed.

# Some thread of it is left, and with it locks and ports. A zombie does not count: nobody may be there to reap it.
broker_runs() { [ -e pid ] && grep -qs '^State:.[^Z]' "/proc/$(<pid)"/task/*/status; }

# end_broker SIGNAL
end_broker() {
    if broker_runs; then kill "-$1" "$(<pid)" || true; fi
    while broker_runs; do sleep 1; done
    rm -f pid
}

start_broker() {
    local program=mqbroker OPTIONS=
    if broker_runs; then return; fi
    [ ! -e old ] || program=$OLD_MQBROKER
    [ ! -e etc/ledgermq/RaftNode00.options ] || . etc/ledgermq/RaftNode00.options
    $program -c etc/ledgermq/RaftNode00.conf $OPTIONS -D "listenHost=$ADDRESS" -D "httpHost=$ADDRESS" >>"../$ADDRESS.log" 2>&1 &
    echo $! >pid
}

# All machines share one nameserver, which always runs.
systemctl() {
    local words=$*
    words=${words/ ledgermq-namesrv/}
    case ${words% ledgermq-broker@RaftNode00} in
    start | "enable --now") start_broker ;;
    stop | "disable --now") end_broker TERM ;;
    restart) end_broker TERM && start_broker ;;
    *) return 1 ;;
    esac
}

apt-get() {
    case $* in
    "install -y ./new/"*) [ -e old ] || return 0; rm old ;;
    "install -y --allow-downgrades ./old/"*) touch old ;;
    *) return 1 ;;
    esac
    systemctl restart ledgermq-broker@RaftNode00
}

ssh() { (cd "../$1" && "${@:2}"); }
# What doctor finds depends on the host, such as its free disk space. Statuses 3 and 4 say that it has found something.
mqadmin() { command mqadmin "$@" || { local status=$?; [[ $1 = doctor && $status = [34] ]] || return $status; }; }
mqrecover() { command mqrecover "$@" -D "listenHost=$ADDRESS"; }
journalctl() { cat "../$ADDRESS.log"; }
sleep() { command sleep 0.02; }
