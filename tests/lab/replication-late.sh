#!/bin/bash
# The target adopts the empty mount point of a file system, and later that file system again, with the replica of before:
# no guest starts from disks of two times, by HA or by hand, until a person says so.
. "$(dirname "$0")/lib.sh"
lab_up 3

both_copied() { job_copied_since node1 100-0 "$1" && job_copied_since node1 101-0 "$1"; }
is_held() { ha_says node3 'vm:100.*recovery-held'; }
in_doubt() { on node3 ha-manager explain vm:100 | grep -q 'may be inconsistent'; }
mount_it() { on node2 mount --bind /var/lib/vz/platter /var/lib/vz/second; }

on node2 mkdir -p /var/lib/vz/platter /var/lib/vz/second && mount_it
on node1 pvesm add dir second --path /var/lib/vz/second --content images --nodes node1,node2 > /dev/null
for vmid in 100 101; do
    on node1 qm create $vmid --memory 128 --virtio0 local:1 --virtio1 second:1 "${guest_idle[@]}" > /dev/null
    on node1 pvesr create-local-job $vmid-0 node2 --schedule '*:*:0/5'
done
on node1 ha-manager add vm:100
within 60 guest_runs_on 100 node1
within 60 both_copied "$(now_s)"
ok "two guests with disks on two file systems are copied to node2"
within 30 on node2 umount /var/lib/vz/second # between two runs
soon 60 "*pvesm adopt second*" "a run fails while one of them is not mounted there" on node1 pvesr status
on node2 pvesm adopt second --force 1 && within 60 on node1 pvesr run 100-0 && within 60 on node1 pvesr run 101-0
within 60 both_copied "$(($(now_s) + 1))"
ok "until the mount point is adopted"
on node1 pvesr disable 100-0 && on node1 pvesr disable 101-0
within 60 jobs_rest node1 && within 60 on node2 sh -c '! pgrep -f "[q]uorate stream"'
mount_it && on node2 pvesm adopt second
within 60 in_doubt
ok "when it is mounted again, with its older copy, the manager knows"

lab power off node1
within 60 is_held
ok "a guest under HA waits when its node is lost"
is "$(on node3 ha-manager explain vm:100)" "*second:100/*pvesr accept-copy 100*" "the manager says which disk, and what to do"
on node3 ha-manager accept-loss vm:100
sleep 3
guest_is_nowhere 100
ok "to accept a loss is not enough"

on node2 qm recover 101 --node-is-off node1 > /dev/null 2>&1
on node2 sh -c 'if [ -e /etc/pve/nodes/node1/qemu-server/101.conf ]; then mv /etc/pve/nodes/node1/qemu-server/101.conf /etc/pve/nodes/node2/qemu-server/; fi'
is "$(on node2 qm start 101 2>&1)" "*second:101/*mounted late*pvesr accept-copy 101*" "one that is fetched by hand does not start either"
on node2 pvesr accept-copy 101 && on node2 qm start 101 > /dev/null
ok "but does when a person has taken its disks as they are"

on node2 pvesr accept-copy 100
within 60 guest_runs_on 100 node2
ok "as does the one under HA"
same "$(lab history --overlaps 100)" "" "it never ran twice"
