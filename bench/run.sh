#!/usr/bin/env bash
# Measures a cluster of three replicas on this machine; see README.md for what and how.
#
#   bench/run.sh [disk|closed|pipelined|half|consume|pop|lite|failover|restarts|sdk-failover|simple-consumer|consumers|busy|idle|outstanding|ready|dev|delete|mqadmin|definitions|pipes|find|import|switch|
#                 transactions|halves|timers|search|keyed|lists|console|scrapes|sql|trace|topics|many-topics|batching|durability|backlog|cold|fanout|relay|waiting|scaling|spool|order|join|soak|limited|replace|backup|archive|owed|scrubbing|sites|static|catalogue|revocations|grpc|grpc-idle|tls|storm|quotas|before|instructions|timeline ...]     none: all
#
# Environment: FULL=1 (100 kills, 1000 of them in consumers, 10 GiB of log), KILLS, CONSUMER_RATE, LOG_GIB, TIMERS, ORDERED, IMPORTED, PIPED, SEARCHED,
# POP_BACKLOG, COLD_BACKLOG, OWED_BACKLOG, OWED_LOG_MIB, FANOUT_CONNECTIONS, JOIN_RATE, STORM_CLIENTS, SIFTED, RELAYED, RELAYED_KIB, WAITING, SPOOLED, EXTRA, SOAK_MINUTES, SOAK_LOG,
# LIMIT_MIB, LIMITED_SECONDS, CGROUP_PARENT, GRPC_SECONDS, IDLE_CLIENTS, SIMPLE_BACKLOG, CASES and CLIENTS (of failover), SDKS and SDK_KILLS (of sdk-failover),
# MEMBERS and SPREAD (of catalogue), QUOTA, COUNTED, BUSY_SECONDS, BUSY_LOOPS, RUNS, RUN_SECONDS, BEFORE (programs of another version), OUT (build/bench), PORT_BASE, BIN.
# RESTART_CASES chooses among the cases of restarts. PAUSE_MS (100) lies between its sends, and those of failover.
# The status is 1 when a figure misses its limit.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
command -v python3 >/dev/null || "$top/deploy/install-deps.sh" check
export BIN=${BIN:-$top/build/release/bin} OUT=${OUT:-$top/build/bench}
exec python3 "$top/bench/run.py" "$@"
