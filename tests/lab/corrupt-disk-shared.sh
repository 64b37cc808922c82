#!/bin/bash
# Predictions know of a corrupt disk, and a VM is healthy again once that disk is detached.
# shellcheck source=tests/lab/replica-damage-lib.sh
. "$(dirname "$0")/replica-damage-lib.sh"
copies_lab_up 3

corrupt="QEMU has marked its disk"
predicted() { on node2 pvecm preflight "${@:2}" | grep "VM $1 "; } # VMID ARGUMENTS

runs_spoiled 100 werror=report && on node1 pvesr create-local-job 100-0 node2 --schedule 2100-01-01 && within 60 job_copied_since node1 100-0 0 &&
    on node1 ha-manager add 100 2> /dev/null && write_spoiled node1
image() { echo "/mnt/shared/images/$1/vm-$1-disk-1.qcow2"; }
for vmid in 101 102; do
    guest_create_idle node1 "$vmid" --scsihw virtio-scsi-pci --scsi0 shared:0.01 --scsi1 shared:0.01,format=qcow2 > /dev/null &&
        on node1 qemu-io -c 'write -q 0 64k' "$(image "$vmid")" && spoil_table node1 && on node1 qm start "$vmid" &&
        on node1 qm monitor "$vmid" 'qemu-io -d scsi1 "write -q -f -P 33 9600k 64k"' > /dev/null 2>&1
done
on node1 ha-manager add 101 2> /dev/null && within 60 ha_has_started node1 100 101; ok "three VMs run with a corrupt disk" || exit

soon 60 "*will be shut down*$corrupt scsi1 as corrupt*" "a shutdown's preflight promises no restart on shared storage" predicted 101 shutdown node1
soon 60 "*will be shut down*lacks the last writes*" "nor from a replica that cannot be updated" predicted 100 shutdown node1
is "$(predicted 101 reboot node1)" "*fault*$corrupt scsi1 as corrupt*" "nor after a reboot"
soon 60 "*fault*$corrupt scsi1 as corrupt*" "nor of a VM without HA" predicted 102 reboot node1
is "$(predicted 101 maintenance node1)" "*will stay on node1*$corrupt scsi1 as corrupt*" "a maintenance's preflight promises no migration"
is "$(predicted 102 update)" "*$corrupt scsi1 as corrupt*" "nor does that of an update"
what_if=$(on node2 ha-manager what-if --fail node1)
is "$(grep 'VM 101 would not' <<< "$what_if")" "*$corrupt scsi1 as corrupt*" "what-if says that the VM on shared storage stays down"
is "$(grep vm:100 <<< "$what_if")" "*node2*" "and that the other one starts from its replica"

on node1 qm set 101 --delete scsi1 > /dev/null
soon 90 "*will migrate*" "without the disk, the VM can migrate" predicted 101 maintenance node1
pid=$(guest_pid 101)
on node1 qm suspend 101 && lab partition node1 node2 node3 && within 60 guest_is_suspended 101 node1 && lab heal && within 90 guest_runs_on 101 node1
is "$(guest_pid 101)" "$pid" "and it survives a loss of quorum while it is paused"
