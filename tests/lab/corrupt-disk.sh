#!/bin/bash
# HA starts a VM from an intact replica when QEMU has marked its disk, or a newer replica, as corrupt.
# shellcheck source=tests/lab/replica-damage-lib.sh
. "$(dirname "$0")/replica-damage-lib.sh"
copies_lab_up 3

vmid=100
guest_create node1 100 --virtio0 local:0.01,format=qcow2 > /dev/null
poke node1 'l2 + 150 * 8' 8000000000010000 # the last blocks point to the table of reference counts
on node1 qm start 100 && within 90 guest_beats 100 && guest_write 100 one &&
    on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 30 && on node1 ha-manager add 100 2> /dev/null &&
    within 60 job_in_sync node1 100-0 && within 60 ha_has_started node1 100
ok "a guest writes to a disk with a bad table" || exit
on node1 qm monitor 100 'qemu-io -d virtio0/virtio-backend "write -q -f -P 33 9600k 64k"' > /dev/null 2>&1
guest_ask 100 7001 'put two' 3 > /dev/null
soon 30 "*io-error*" "QEMU gives the disk up, and pauses the VM" on node1 qm status 100 --verbose 1
within 180 guest_runs_on 100 node2 && within 90 guest_beats 100 && guest_write 100 three
ok "HA starts it from its replica"
is "$(on node1 cat /var/log/quorate/quorate-lrmd.log)" "*QEMU has marked*as corrupt: killing it*" "the log says why"
is "$(lab history --overlaps 100)" "" "it never ran twice"

replicated 111 && on node1 pvesr create-local-job 111-1 node3 --schedule 2100-01-01 && within 60 job_copied_since node1 111-1 0 &&
    on node1 ha-manager add 111 2> /dev/null && within 60 ha_has_started node1 111 && run_once && mark_corrupt node2 && lab power off node1
within 120 guest_runs_on 111 node3 && on node3 qemu-io -U -r -c 'read -q -P 11 1M 64k' "$(image 111)"
ok "a failover passes over a newer replica that is marked as corrupt, and does not overwrite the intact one"
