#!/usr/bin/env bash
# The firewall with 500 VMs of 20 rules on one of three nodes, and a set of 50,000 addresses: how long a change, a full load
# and a filtered start take, and the memory of quorate-netd. The full load is compared with `nft -f`, also at 200 rules a VM.
# The targets that count packets are soak tests: see README.md.
# Repeat: bench/firewall.sh BUILD [ROUNDS [VMS]]     (default 5 rounds and 500 VMs; the limits are for 500)
set -eu
build=$(cd "${1:-build}" && pwd)
lab() { "$build/quorate-lab" --lab "${BENCH_LAB:-bench$$}" "$@"; }
trap 'lab down > /dev/null 2>&1' EXIT
lab up --nodes 3 --profile steady > /dev/null
lab exec node1 -- python3 - "${2:-5}" "${3:-500}" < "$(dirname "$0")/firewall.py"
echo "repeat: bench/firewall.sh $build ${2:-5} ${3:-500}"
