#!/bin/bash
# The whole network fails, the storage server included, while VMs write to kernel NFS and shared LVM: each VM is suspended
# behind a storage block and resumed as the same process, and no node is reset (S53 to S56).
# STORAGES="nfs3 lvm" selects some; CUT is the outage in seconds.
. "$(dirname "$0")/lib.sh"
read -r -a storages <<< "${STORAGES:-nfs3 nfs4 lvm}"
declare -A vmids=([nfs3]=103 [nfs4]=104 [lvm]=105) disks pids
bed_up 3 --storage "$(IFS=,; echo "${storages[*]}")"

# The block also drops what the test bed's agent sends, so it is observed from outside.
answers() { timeout 20 "$(dirname "$0")/testbed" --lab "$LAB_NAME" exec "$1" -- true < /dev/null; }
is_blocked() { on "$1" sh -c 'for d in /sys/class/net/*; do tc filter show dev "${d##*/}" egress; done' | grep -q bpf; }

for storage in "${storages[@]}"; do
    vmid=${vmids[$storage]}
    counter_create node3 "$vmid" "$storage";    ok "$storage: a VM is created" || exit
    resources+=${resources:+ }vm:$vmid
done
# On a busy machine HA can find a storage of node3 unresponsive for a moment. The rule brings such a VM back.
# shellcheck disable=SC2016 # for the host
with_master node1 on node1 sh -ec 'for resource in $0; do ha-manager add "$resource"; done' "$resources" &&
    on node1 ha-manager rules add node-affinity home --resources "${resources// /,}" --nodes node3
ok "they are HA resources" || exit
for storage in "${storages[@]}"; do
    vmid=${vmids[$storage]}
    within 600 ha_has_started node3 "$vmid" && within 600 guest_runs_on "$vmid" node3
    disks[$storage]=$(counter_server_path node3 "$vmid" "$storage")
    counter_advances storage "${disks[$storage]}" 1; ok "$storage: it writes" || exit
    pids[$storage]=$(guest_pid "$vmid")
done

on node3 systemd-run --quiet sh -c 'while sleep 3; do nft flush ruleset; done'
lab partition node1 node2 node3 storage
for storage in "${storages[@]}"; do
    within 300 guest_is_suspended "${vmids[$storage]}" node3; ok "$storage: the VM is suspended"
done
within 60 eval '! answers node3' && answers node1; ok "node3 blocks its own traffic"
sleep "${CUT:-60}"
! answers node3;                                ok "the block stands for the whole outage, despite nft flush ruleset"

lab heal
within 300 lab_is_whole;                        ok "the cluster is whole again"
for storage in "${storages[@]}"; do
    vmid=${vmids[$storage]}
    within 300 guest_runs_on "$vmid" node3 && counter_advances storage "${disks[$storage]}" 1
    ok "$storage: the VM writes again"
    same "$(guest_pid "$vmid") $(counter_read storage "${disks[$storage]}" 0)" "${pids[$storage]} 1" "$storage: same process, same boot"
done
! is_blocked node3;                             ok "the block is lifted"
same "$(events node1 watchdog)$(events node2 watchdog)$(events node3 watchdog)" 000 "no node was reset"
same "$(lab history --overlaps)" ""             "no VM ran twice"
