#!/bin/sh
# The image's entry point: a role as first argument or in NODE_ROLE starts that server, and anything else is a command.
bin=$(dirname "$(readlink -f "$0")")
case ${1:-} in
nameserver | broker | controller) role=$1 ;;
*) role=${NODE_ROLE:-} ;;
esac
case $role in
nameserver) script=mqnamesrv ;;
broker) script=mqbroker ;;
controller) script=mqcontroller ;;
*)
    [ "${1:-dummy}" = dummy ] || exec "$@"
    echo "docker-entrypoint.sh: give a command, such as: sh mqnamesrv" >&2
    exit 2
    ;;
esac
# As in RocketMQ's image, the first argument is dropped with NODE_ROLE too; it is "dummy" by default.
[ $# = 0 ] || shift
exec sh "$bin/$script" "$@"
