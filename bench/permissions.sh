#!/bin/bash
# permissions.sh BUILD: what a limited user's requests cost quorate-apid with 3,000 VMs and 1,000 users, groups, pools
# and ACLs, beside a tenth of each. Limit: 12 times as much.
set -eu
build=$(cd "$1" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
lab() { "$build/quorate-lab" --lab "${BENCH_LAB:-bench$$}" "$@"; }
trap 'lab down > /dev/null 2>&1' EXIT
lab up --nodes 1 --profile steady > /dev/null
echo "repeat: bench/permissions.sh $1"
lab exec node1 -- /usr/bin/python3 "$here/permissions.py"
