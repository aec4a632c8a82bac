#!/bin/sh
# Stands in for a daemon of a release that reads no settings from the environment. It passes on, in a file, those of
# the chart's variables that the daemon knows.
unset MQBROKER_BROKER_IP1 # That release takes no host name here, and finds the pod's address itself.
export MQBROKER_DLEGER_SELF_ID="n$POD_INDEX"
"$0.real" -p | awk -F= -v program="${0##*/}" '
    function id(name) { gsub(/[._]/, "", name); return toupper(name) }
    BEGIN { for (name in ENVIRON) given[id(name)] = ENVIRON[name] }
    id(program $1) in given { print $1 "=" given[id(program $1)] }' >/tmp/settings.conf
exec "$0.real" -c /tmp/settings.conf
