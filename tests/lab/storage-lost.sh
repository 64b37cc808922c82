#!/bin/bash
# The server of a storage dies, or hangs: the manager of high availability knows it within 10 s, whichever moment
# between two probes that is; no other storage and no command is held up; and it is back by itself.
. "$(dirname "$0")/lib.sh"
storages=nfs,iscsi
command -v ceph-osd > /dev/null && storages+=,rbd
lab_up 2 --storage $storages

ha_misses() { on node1 ha-manager explain "$1" | grep -q '^ *node2 .*storage of its disks is lost'; }
ha_has() { on node1 ha-manager explain "$1" | grep '^ *node2 ' | grep -qv 'storage of its disks is lost'; }
is_active() { on node2 timeout 5 pvesm status | grep -Eq "^$1 +[a-z]+ +active "; }

loses() { # STORAGE VMID HOW BACK
    local began
    within 120 is_active "$1" && within 120 ha_has "$2"; ok "$1 is there"
    sleep $((RANDOM % 4))
    began=$(now_ms)
    lab server "$3" "$1"
    within 30 ha_misses "$2"; took_ms=$(($(now_ms) - began))
    [ "$took_ms" -le 10000 ]; ok "$1, $3: HA knows within 10 s that it is lost ($took_ms ms)"
    is_active shared && ! is_active "$1"; ok "$1, $3: the status says so, of it alone"
    lab server "$4" "$1"
}

vmid=100
for storage in ${storages//,/ }; do
    disk=$storage:0.01; [ "$storage" != iscsi ] || disk=iscsi:0.0.1.lun1
    within 120 on node1 qm create $vmid --memory 32 --scsi0 $disk && on node1 ha-manager add $vmid --state stopped
    loses "$storage" $vmid stop cont
    loses "$storage" $vmid kill start
    within 120 is_active "$storage" && within 120 ha_has $vmid; ok "$storage is back"
    is "$(on node1 pvesh get /cluster/log --output-format json)" "*storage '$storage' is lost: *" "the cluster's log has the cause"
    vmid=$((vmid + 1))
done
