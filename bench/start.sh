#!/bin/bash
# The start of a VM against that with the build of another release, by turns in one run. Limit: 1.05 times.
# Repeat: bench/start.sh BUILD [OLD [ROUNDS]]     (default 21; OLD is built with the same options, and without it nothing is compared)
old=${2:+$(realpath "$2")} rounds=${3:-21}
set -- "$(realpath "${1:-build}")"
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/../tests/lab/lib.sh"
[ -n "$old" ] || lab_skip "optional: no build of another release is given"
lab_up 3 --profile steady

in_new() { "$@"; }
in_old() { QUORATE_LAB=$old/quorate-lab LAB_NAME=${LAB_NAME}o "$@"; }
trap 'status=$?; in_old lab down > /dev/null; (exit $status); lab_end' EXIT
in_old lab up --nodes 3 --profile steady > /dev/null; ok "the other release has a cluster too" || exit

start_us() { # VMID
    on node1 bash -ec 'start=${EPOCHREALTIME/[.,]/}; qm start $0 > /dev/null 2>&1; echo $((${EPOCHREALTIME/[.,]/} - start)); qm stop $0 > /dev/null' "$1"
}
median() { tr ' ' '\n' <<< "${1% }" | sort -n | sed -n "$(((rounds + 1) / 2))p"; }

for count in 1 10; do
    vmid=$((100 + count)) disks=() new_us='' old_us=''
    for n in $(seq 0 $((count - 1))); do disks+=("--virtio$n" "shared:0.01,format=qcow2"); done
    for release in new old; do "in_$release" guest_create_idle node1 $vmid "${disks[@]}" > /dev/null; done
    for _ in $(seq "$rounds"); do
        if ! { new_us+="$(start_us $vmid) " && old_us+="$(in_old start_us $vmid) "; }; then
            lab_result 1 "VM $vmid starts" || exit
        fi
    done
    new_us=$(median "$new_us") old_us=$(median "$old_us")
    [ $((100 * new_us)) -le $((105 * old_us)) ]
    ok "disks: $count. A start takes $((new_us / 1000)) ms against $((old_us / 1000)) ms: $((100 * new_us / old_us)) % (limit: 105 %)"
done
