#!/bin/sh
# Stands in for the Java classes that RocketMQ's quick start runs with this script.
bin=$(dirname "$(readlink -f "$0")")
# shellcheck source=deploy/rocketmq-home/lib/common.sh
. "$bin/../lib/common.sh"

case ${1:-} in
*.MQAdminStartup) shift && exec sh "$bin/mqadmin" "$@" ;;
*.quickstart.Producer) seq 0 999 | sed 's/^/Hello RocketMQ /' | sh "$bin/mqadmin" produce TopicTest --tag TagA ;;
*.quickstart.Consumer) exec sh "$bin/mqadmin" tail TopicTest --offset beginning --verbose ;;
*) fail "LedgerMQ has no JVM for \"${1:-}\". Send with mqadmin produce, read with mqadmin tail, and measure with mqperf" ;;
esac
