#!/bin/bash
# The start of a confined VM against that of an unconfined one, by turns in one run. Limit: 1.1 times.
# Repeat: bench/confinement.sh BUILD [ROUNDS]     (default 21)
rounds=${2:-21}
set -- "$(realpath "${1:-build}")"
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/../tests/lab/lib.sh"
lab_up 3 --profile steady

for confine in 0 1; do
    guest_create_idle node1 "10$confine" --confine "$confine" --virtio0 shared:1,format=qcow2 --serial0 socket --agent 1 > /dev/null
done
# shellcheck disable=SC2016 # for the host
times=$(on node1 bash -ec 'for _ in $(seq "$0"); do for vmid in 100 101; do
        start=${EPOCHREALTIME/[.,]/}; qm start $vmid > /dev/null 2>&1
        echo $vmid $((${EPOCHREALTIME/[.,]/} - start)) $(qm status $vmid --verbose | sed -n "s/^confinement: //p")
        qm stop $vmid > /dev/null
    done; done' "$rounds")
ok "both VMs start $rounds times" || exit
same "$(awk '{ print $1, $3 }' <<< "$times" | sort -u | xargs)" "100 none 101 full" "one of them is confined"

median_us() { awk -v vmid="$1" '$1 == vmid { print $2 }' <<< "$times" | sort -n | sed -n "$(((rounds + 1) / 2))p"; }
plain_us=$(median_us 100) confined_us=$(median_us 101)
[ $((10 * confined_us)) -le $((11 * plain_us)) ]
ok "a confined start takes $((confined_us / 1000)) ms against $((plain_us / 1000)) ms: $((100 * confined_us / plain_us)) % (limit: 110 %)"
