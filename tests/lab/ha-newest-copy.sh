#!/bin/bash
# HA uses the newest copy of a replicated VM: after a shutdown, in maintenance, after a lost disk, and at a cold start.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

disk() { echo "/var/lib/vz/images/$1/vm-$1-disk-0.raw"; }
write_byte() { # NODE VMID NUMBER
    local io
    for io in "write -q -P $3 1M 64k" flush; do on "$1" qm monitor "$2" "qemu-io -d virtio0/virtio-backend \"$io\"" > /dev/null; done
}
byte_on() { on "$1" od -An -tu1 -j 1048576 -N 1 "$(disk "$2")" | tr -d ' '; }
runs_on() { within 120 guest_runs_on 100 "$1" && within 60 ha_has_started "$1" 100; }
is_flagged() { on "$1" cat "/etc/pve/ha/branches/$2" | holds '.shutdown == true'; }
is_not_flagged() { on "$1" cat "/etc/pve/ha/branches/$2" | holds '.shutdown != true'; }
explains() { within 60 lab_says "$2" on "$1" ha-manager explain vm:100; }
shut_down() { lab shutdown "$1" > /dev/null; within 120 node_is_off "$1"; }

for vmid in 100 101; do
    guest_create_idle node1 $vmid --virtio0 local:0.01,format=raw
    on node1 qm start $vmid > /dev/null
    on node1 pvesr create-local-job $vmid-0 node2 --schedule yearly > /dev/null 2>&1
    within 60 job_copied_since node1 $vmid-0 0
    write_byte node1 $vmid 11
done
on node1 ha-manager add vm:100 --max-loss 0 2> /dev/null
runs_on node1 && explains node3 '*would use the replica on node2, and lose at most*needs your confirmation*'
ok "explain names the replica and the loss"
is "$(on node3 ha-manager what-if --fail node1 2>&1)" "*the replica on node2 lacks at most*" "and so does what-if"

# --- a shutdown, while the target is in maintenance ----------------------------------------------
on node1 ha-manager crm-command node-maintenance enable node2 > /dev/null 2>&1
within 60 ha_says node3 'node2.*maintenance' && shut_down node1 && runs_on node2
ok "after a shutdown the VM starts from its replica, despite max-loss 0 and maintenance"
same "$(byte_on node2 100)" 11 "with its last write"
same "$(byte_on node2 101)" 11 "the replica of a VM without HA has its last write too"
is_flagged node2 101
ok "and its history records the shutdown"
on node2 ha-manager crm-command node-maintenance disable node2 > /dev/null 2>&1
lab power on node1
within 120 is_not_flagged node2 101
ok "until its node is back"

# --- the nodes shut down one by one, and start in the same order ---------------------------------
on node2 ha-manager set vm:100 --max-loss unlimited
within 90 on node2 pvesr run 100-0 && within 60 jobs_rest node2
ok "the job has reversed"
write_byte node2 100 22
for node in node1 node3 node2; do shut_down $node; done
lab power on node1; lab power on node3
within 180 ha_says node1 'vm:100.*recovery-held' && explains node1 '*its node has begun to shut down*'
ok "the VM of the last node, which had no quorum, is held whatever max-loss allows"
lab power on node2
runs_on node2
same "$(byte_on node2 100)" 22 "it starts on its node with its last write"

# --- a lost disk on a healthy node ---------------------------------------------------------------
lrm=$(daemon_pid node2 quorate-lrmd)
within 90 on node2 pvesr run 100-0
on node2 ha-manager set vm:100 --max-loss 0 2> /dev/null
on node2 rm "$(disk 100)"
on node2 pkill -KILL -F /run/qemu-server/100.pid
within 120 ha_says node1 'vm:100.*recovery-held' && explains node1 '*cannot use its disks on node2*'
ok "a VM that has lost its disk is held by max-loss"
on node1 ha-manager accept-loss vm:100 > /dev/null && runs_on node1
ok "and starts from its replica after accept-loss"
same "$(byte_on node1 100)" 22 "with the writes of the last run"
same "$(daemon_pid node2 quorate-lrmd)" "$lrm" "its node was not reset"
