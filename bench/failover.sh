#!/usr/bin/env bash
# From a node's power loss until its VM's process runs on another node. `--help` lists the cases and their limits.
# Repeat: bench/failover.sh BUILD [RUNS] [CASE…|all] [--power] [--timeline] [--svg FILE]     (default: 5 runs of three-nodes)
exec "$(dirname "$0")/failover.py" "$@"
