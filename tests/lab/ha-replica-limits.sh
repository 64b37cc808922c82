#!/bin/bash
# Predictions for VMs whose replica is too old, damaged or on a nearly full storage, compared with a power cut; and the results of bulk actions.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

what_if() { on node3 ha-manager what-if --fail node1; }
bulk() { on node2 pvesh create "/cluster/bulk-action/guest/$1" --vms "$2" 2>&1; }
damage() { on node2 sh -c "touch -r $1 /run/written && echo damage | dd of=$1 conv=notrunc status=none && touch -r /run/written $1"; }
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
soon 30 "*vm:101 *node1 -> node2*VM 100 would not restart*max-loss*" "a schedule that ends does not override max-loss" what_if

damage /var/lib/vz/small/images/101/vm-101-disk-0.raw
is "$(on node1 pvesr verify 101-0 2>&1)" "*differs from its source*" "a verification finds a damaged replica"
soon 30 "*WARN*has failed its verification*" "what-if warns of it" what_if
is "$(on node3 ha-manager safety)" "*VM 101 might not restart if node1 fails: *verification*" "so does admission"
is "$(findings node3 recovery-at-risk vmid=101 reason)" "*verification*" "and the verdict"
on node1 pvesr run 101-0 > /dev/null
soon 30 "!(*verification*)" "until it is repaired" what_if

on node1 sh -c 'qm create 900 --memory 32 --virtio0 shared:0.004,format=qcow2 && qm template 900 && qm clone 900 103' > /dev/null
on node1 qm set 103 --hotplug 0 "${guest_idle[@]}" > /dev/null && on node1 ha-manager add 103
within 60 guest_runs_on 103 node1
soon 30 "*vm:103 *node1 -> *" "a linked clone can be recovered" what_if
on node1 qm set 103 --hotplug memory > /dev/null 2>&1
soon 30 "*pending changes are invalid*" "but not with an invalid pending change" findings node3 vm-stays-down vmid=103 reason
on node1 qm set 103 --revert hotplug > /dev/null
on node1 mv /mnt/shared/images/900 /mnt/shared/base
guest_create_idle node1 105 --virtio0 shared:0.004,format=raw > /dev/null && on node1 ha-manager add 105
within 60 ha_has_started node1 105 && on node1 mv /mnt/shared/images/105/vm-105-disk-0.raw /mnt/shared/vm-106-disk-0.raw

# Both replicas of a stopped VM have the same position. The one on node2 is more recent, preferred and damaged.
guest_create_idle node1 104 --virtio0 local:0.004 > /dev/null
for n in 3 2; do
    on node1 pvesr create-local-job "104-$n" "node$n" --schedule 2100-01-01 && within 90 job_copied_since node1 "104-$n" 0
done
damage /var/lib/vz/images/104/vm-104-disk-0.raw
is "$(on node1 pvesr verify 104-2 2>&1)" "*differs from its source*" "one of two equal replicas is damaged"
on node1 ha-manager add 104 --failback 0 && on node1 ha-manager rules add node-affinity home --resources vm:104 --nodes node1:3,node2:2,node3:1
within 60 guest_runs_on 104 node1
soon 60 "*base image*does not exist*" "a linked clone needs its base image" findings node3 vm-stays-down vmid=103 reason

on node2 fallocate -l 192M /var/lib/vz/small/other
soon 60 "*storage 'small' is 95 % full*" "the target's storage is nearly full" on node3 ha-manager status
on node2 timeout 300 qemu-img convert -r 1k -S 0 -f raw /var/lib/vz/small/images/101/vm-101-disk-0.raw /var/lib/vz/copy.raw &
reader=$!
on node3 timeout 300 qemu-nbd -f raw -k /run/replica.nbd /var/lib/vz/images/104/vm-104-disk-0.raw &
exporter=$!
within 30 on node3 test -S /run/replica.nbd
lab power off node1 > /dev/null
reassigned='{"effect":"volume-reassigned","id":"1","owner":"1","operation":"disk-reassign","node":"node1","number":106,'
reassigned+='"volume":"shared:105/vm-105-disk-0.raw","target":"shared:vm-106-disk-0.raw"}'
within 30 on node2 sh -c "echo '$reassigned' > /etc/pve/priv/operations/105"
within 90 guest_runs_on 101 node2; ok "the VM gets its cloud-init drive there, and starts"
wait $reader; same $? 143 "a qemu-img that was reading its replica has been terminated"
within 90 guest_runs_on 104 node3; ok "HA starts the intact one of two equal replicas"
wait $exporter; ok "a qemu-nbd that had it open for writing has exited in order"
on node2 mv /mnt/shared/base /mnt/shared/images/900
within 90 guest_runs_on 103 node2 node3; ok "the linked clone is recovered when its base image is back"
on node2 test -e /etc/pve/nodes/node1/qemu-server/105.conf; ok "a VM waits while its reassigned disk exists under neither name"
on node2 sh -c 'cd /mnt/shared && mkdir images/106 && mv vm-106-disk-0.raw images/106/'
within 90 guest_runs_on 105 node2 node3; ok "and is recovered when the new name appears"
within 30 ha_says node2 'vm:100.*recovery-held' && guest_is_nowhere 100; ok "the VM with max-loss 0 is held"

is "$(bulk shutdown 102)" "*WARN: VM 102: skipped*offline*" "a bulk shutdown reports a VM that it cannot reach"
is "$(bulk protect 102)" "*WARN: VM 102: skipped*offline*" "which may be running, so HA is not told to keep it stopped"
is "$(bulk shutdown 101)" "*VM 101: requested from HA*" "a request to HA is not reported as done"
