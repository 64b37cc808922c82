#!/bin/bash
# Applying vxlan vnets on three nodes, from the request until every node reports them available; and what a vnet adds to a start.
# Repeat: bench/sdn.sh BUILD [VNETS]     (default 500, at least 100)
large=${2:-500}
small=$((large / 10))
set -- "$(realpath "${1:-build}")"
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/../tests/lab/lib.sh"
# shellcheck source=tests/lab/sdn-lib.sh
. "$(dirname "$0")/../tests/lab/sdn-lib.sh"
lab_up 3 --profile steady
sdn create /zones --zone east --type vxlan --peers 10.77.0.1,10.77.0.2,10.77.0.3

# timed_apply COUNT: the milliseconds until the last node's line, with that many vnets
timed_apply() {
    # shellcheck disable=SC2016 # for the host
    on node1 bash -c 'for n in $(seq "$0"); do printf "vnet: v%d\n\tzone east\n\ttag %d\n\n" "$n" "$n"; done > /run/vnets.cfg
        cp /run/vnets.cfg /etc/pve/sdn/vnets.cfg
        start=${EPOCHREALTIME/[.,]/} nodes=0
        while read -r line; do
            [[ $line != node?": OK"* ]] || [ $((++nodes)) != 3 ] || echo $(((${EPOCHREALTIME/[.,]/} - start) / 1000))
        done < <(pvesh set /cluster/sdn 2>&1)' "$1"
}

declare -A took
for count in $(printf '%s\n' 1 "$small" 100 "$large" | sort -nu); do
    timed_apply 0 > /dev/null
    took[$count]=$(timed_apply "$count")
    has_link node3 "v$count" && [ -n "${took[$count]}" ]; ok "$count new vnets: ${took[$count]} ms" || exit
done
echo "# one more beside $large: $(timed_apply $((large + 1))) ms"
[ "${took[1]}" -lt 1000 ];                      ok "one vnet takes under 1 s"
[ "${took[100]}" -lt 5000 ];                    ok "100 vnets take under 5 s"
[ "${took[$large]}" -lt $((15 * took[$small])) ]
ok "$large take $((took[$large] / took[$small])) times as long as $small (linear: 10, limit: 15)"
timed_apply 1 > /dev/null

# A failover differs only by this start.
fastest_start() { # VMID
    # shellcheck disable=SC2016 # for the host
    on node1 bash -c 'for _ in 1 2 3 4 5; do start=${EPOCHREALTIME/[.,]/}; qm start "$0" > /dev/null 2>&1 || exit
        echo $(((${EPOCHREALTIME/[.,]/} - start) / 1000)); qm stop "$0" > /dev/null; done' "$1" | sort -n | head -n 1
}
guest_create_idle node1 100 > /dev/null && guest_create_idle node1 101 --net0 virtio,bridge=v1 > /dev/null
bridge_ms=$(fastest_start 100) vnet_ms=$(fastest_start 101)
[ $((vnet_ms - bridge_ms)) -lt 50 ];            ok "a start takes $vnet_ms ms on a vnet and $bridge_ms ms on a bridge (limit: 50 ms more)"
