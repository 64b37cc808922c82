#!/bin/bash
# metrics.sh BUILD [SCRAPES]: /metrics with 3,000 VMs, beside /cluster/resources in the same run.
# Limit: a median of 100 ms for the whole response, compressed as Prometheus requests it, and uncompressed.
set -eu
build=$(cd "$1" && pwd) scrapes=${2:-21}
here=$(cd "$(dirname "$0")" && pwd)
lab() { "$build/quorate-lab" --lab "bench$$" "$@"; }
trap 'lab down > /dev/null 2>&1' EXIT
lab up --nodes 1 > /dev/null

lab exec node1 -- /usr/bin/python3 "$here/metrics.py" "$scrapes"
echo "repeat: bench/metrics.sh $1 $scrapes"
