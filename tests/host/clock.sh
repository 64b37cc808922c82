#!/bin/bash
# The kernel's clock of a node with a VM is stepped back by two hours, and forward by a day. tests/lab/clocks.sh has more cases.
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage nfs4
disk=/srv/nfs4/images/130/vm-130-disk-0.raw

step() { on "$1" date -s "$2 seconds" > /dev/null; }
archives() { on node1 pvesm list nfs4 --content backup | grep -c vzdump-; }
has_one_archive() { [ "$(archives)" = 1 ]; }
has_no_remark() { ! on node1 pvecm status | grep -q 'the clock is'; }

on node1 pvesm set nfs4 --content images,backup
counter_create node2 130 nfs4 && with_master node2 on node1 ha-manager add vm:130 && within 600 ha_has_started node2 130
ok "an HA VM runs on the master" || exit
process=$(guest_processes 130)

step node2 -7200
soon 300 "*node2: the clock is 7[12]??.? s behind cluster time*" "the step is reported" on node1 pvecm status
on node1 pvesh create /cluster/backup --id daily --schedule "$(on node1 date -d '10 seconds' +%T)" --vmid 130 --storage nfs4
within 600 has_one_archive;                     ok "a daily backup runs at its time"
step node2 +93600
soon 300 "*node2: the clock is 86[34]??.? s ahead of cluster time*" "so is a step forward" on node1 pvecm status
during 90 has_one_archive;                      ok "the backup is not repeated"
same "$(guest_processes 130)" "$process"        "the VM is still the same process"
on node1 ha-manager migrate vm:130 node3 && within 600 ha_has_started node3 130 && counter_advances storage $disk 1
ok "it migrates live from that node"
step node2 -86400
within 300 has_no_remark;                       ok "the condition ends when the clock is right"
same "$(events 'node.' watchdog)" 0             "no host was reset"
