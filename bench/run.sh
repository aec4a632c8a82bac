#!/usr/bin/env bash
# Measures a cluster of three replicas on this machine; see README.md for what and how.
#
#   bench/run.sh [SECTION...]     README.md lists them; none: all
#
# Environment: FULL=1 (100 kills, 10 GiB of log), KILLS, LOG_GIB, SEARCHED, POP_BACKLOG, COLD_BACKLOG, OWED_BACKLOG, OWED_LOG_MIB,
# FANOUT_CONNECTIONS, RELAYED, RELAYED_KIB, REDELIVERED, EXTRA, LIMIT_MIB, LIMITED_SECONDS, CGROUP_PARENT, GRPC_SECONDS, CASES and CLIENTS (of failover),
# SDKS, SDK_KILLS and SDK_CASES (of sdk-failover), COUNTED, RUNS, RUN_SECONDS, BEFORE (programs of another version), OUT (build/bench), PORT_BASE, BIN.
# RESTART_CASES and FAIRNESS_PAIRS choose among the cases of those sections. PAUSE_MS (100) lies between its sends, and those of failover.
# The status is 1 when a figure misses its limit.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
command -v python3 >/dev/null || "$top/deploy/install-deps.sh" check
export BIN=${BIN:-$top/build/release/bin} OUT=${OUT:-$top/build/bench}
exec python3 "$top/bench/run.py" "$@"
