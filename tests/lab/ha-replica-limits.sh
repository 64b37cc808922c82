#!/bin/bash
# Predictions for VMs whose replica is too old, damaged or on a nearly full storage, compared with a power cut; and the results of bulk actions.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

what_if() { on node3 ha-manager what-if --fail node1; }
bulk() { on node2 pvesh create "/cluster/bulk-action/guest/$1" --vms "$2" 2>&1; }
replicated() { # VMID MAX-LOSS OPTION…: its job runs only once
    on node1 qm create "$1" --memory 32 "${guest_idle[@]}" --start 1 "${@:3}" > /dev/null
    on node1 pvesr create-local-job "$1-0" node2 --schedule 2100-01-01
    within 90 job_copied_since node1 "$1-0" 0 && on node1 ha-manager add "$1" --max-loss "$2" 2> /dev/null
}

for node in node1 node2; do on "$node" sh -c 'mkdir /var/lib/vz/small && mount -t tmpfs -o size=200m small /var/lib/vz/small'; done
on node1 pvesm add dir small --path /var/lib/vz/small --content images --nodes node1,node2
replicated 100 0 --virtio0 local:0.004
replicated 101 auto --virtio0 small:0.004 --ide2 small:cloudinit
guest_create_idle node1 102 --start 1 > /dev/null
within 60 ha_has_started node1 100 101
soon 30 "*vm:101 *node1 -> node2*vm:100 does not run*max-loss*" "a schedule that ends does not override max-loss" what_if

on node2 sh -c 'cd /var/lib/vz/small/images/101 && touch -r vm-101-disk-0.raw /run/written &&
    echo damage | dd of=vm-101-disk-0.raw conv=notrunc status=none && touch -r /run/written vm-101-disk-0.raw'
is "$(on node1 pvesr verify 101-0 2>&1)" "*differs from its source*" "a verification finds a damaged replica"
soon 30 "*WARN*has failed its verification*" "what-if warns of it" what_if
on node1 pvesr run 101-0 > /dev/null
soon 30 "!(*verification*)" "until it is repaired" what_if

on node2 fallocate -l 192M /var/lib/vz/small/other
soon 60 "*storage 'small' is 95 % full*" "the target's storage is nearly full" on node3 ha-manager status
lab power off node1 > /dev/null
within 90 guest_runs_on 101 node2; ok "the VM gets its cloud-init drive there, and starts"
within 30 ha_says node2 'vm:100.*recovery-held' && guest_is_nowhere 100; ok "the VM with max-loss 0 is held"

is "$(bulk shutdown 102)" "*WARN: VM 102: skipped*offline*" "a bulk shutdown reports a VM that it cannot reach"
is "$(bulk protect 102)" "*WARN: VM 102: skipped*offline*" "which may be running, so HA is not told to keep it stopped"
is "$(bulk shutdown 101)" "*VM 101: requested from HA*" "a request to HA is not reported as done"
