#!/bin/bash
# Failover on NFS v3, NFS v4.2 and shared LVM, after a power cut and after a partition: no VM runs twice, and no write of
# the old node reaches a disk after the new start. Each storage has one VM, and all of them fail over together.
# STORAGES="nfs3 lvm" selects some.
. "$(dirname "$0")/lib.sh"
read -r -a storages <<< "${STORAGES:-nfs3 nfs4 lvm}"
declare -A vmids=([nfs3]=103 [nfs4]=104 [lvm]=105) disks boots last
bed_up 3 --storage "$(IFS=,; echo "${storages[*]}")"

all_count_on() { # NODE WHEN: every VM has booted once more, there, and writes
    local storage
    for storage in "${storages[@]}"; do
        within 600 guest_runs_on "${vmids[$storage]}" "$1"
        # Taken before the new process can have written: from here on, every change is a late write.
        [ "${boots[$storage]:-0}" = 0 ] || last[$storage]=$(counter_read storage "${disks[$storage]}" "${boots[$storage]}")
    done
    for storage in "${storages[@]}"; do
        disks[$storage]=${disks[$storage]:-$(counter_server_path node3 "${vmids[$storage]}" "$storage")}
        boots[$storage]=$((${boots[$storage]:-0} + 1))
        guest_runs_on "${vmids[$storage]}" "$1" && counter_advances storage "${disks[$storage]}" "${boots[$storage]}"
        ok "$storage: $2, the VM runs on $1 and writes" || exit
    done
}

no_late_write() { # WHEN
    local storage
    for storage in "${storages[@]}"; do
        same "$(counter_read storage "${disks[$storage]}" $((boots[$storage] - 1)))" "${last[$storage]:?}" "$storage: $1, no late write"
    done
    same "$(lab history --overlaps)" "" "$1, no VM ran twice"
}

for storage in "${storages[@]}"; do
    counter_create node3 "${vmids[$storage]}" "$storage"; ok "$storage: a VM is created" || exit
    resources+=${resources:+,}vm:${vmids[$storage]}
done
is "$(on node3 findmnt -n -o OPTIONS -t nfs,nfs4 | grep -o 'vers=[0-9.]*' | sort -u | xargs)" \
    "$(printf '%s\n' "${storages[@]}" | sed -n 's/nfs3/vers=3/p; s/nfs4/vers=4.2/p' | xargs)" "the kernel has mounted the exports"
# The CRM stays on node1. Without failback a VM stays where it was recovered.
for resource in ${resources//,/ }; do
    with_master node1 on node1 ha-manager add "$resource" --failback 0
done
on node1 ha-manager rules add node-affinity order --resources "$resources" --nodes node3:3,node2:2,node1:1
ok "they are HA resources"
all_count_on node3 "at first"

# --- power cut ----------------------------------------------------------------------------------
lab power off node3
all_count_on node2 "after a power cut"
comes_back node3;                               ok "node3 is back"
no_late_write "after a power cut"

# --- partition ----------------------------------------------------------------------------------
# node2 loses the cluster and the server while its VMs write, so its kernel keeps their requests.
lab partition node2 node1,node3,storage
all_count_on node3 "after a partition"
lab heal
within 600 eval '[ "$(events node2 watchdog)" -gt 0 ]'
comes_back node2;                               ok "node2 is back"
# A request that node2 still held would be sent before this one.
for storage in "${storages[@]}"; do within 300 on node2 pvesm list "$storage"; ok "$storage: node2 reaches it again"; done
no_late_write "after a partition"
soon 300 "*was reset by self-fencing*" "node2 reports the reason" on node2 ha-manager status
same "$(events node2 watchdog)" 1               "node2 held blocked writes of VMs that it could not resume, so it was reset"

# --- only the cluster network fails ---------------------------------------------------------------
lab partition node3 node1,node2
all_count_on node2 "when only the cluster network fails"
lab heal
comes_back node3;                               ok "node3 is back"
no_late_write "when only the cluster network fails"
same "$(events node3 watchdog)" 0               "node3 had drained its VMs, so it was not reset"
