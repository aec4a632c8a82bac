#!/bin/sh
# RocketMQ sets Java's options here. The file exists so that scripts which edit them go on working. Nothing runs it.
echo "${0##*/}: LedgerMQ has no JVM; run mqnamesrv, mqbroker or mqproxy" >&2
exit 1
