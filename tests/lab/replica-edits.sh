#!/bin/bash
# A program that ignores QEMU's locks writes to a replica while replication writes to it too. No VM may run from that data.
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
python3 -c 'import ctypes, sys; sys.exit(ctypes.CDLL(None).fanotify_init(0, 0) < 0)' || lab_skip "fanotify is not available"
copies_lab_up 3

image() { echo "/var/lib/vz/images/$1/vm-$1-disk-0.raw"; }
edit() { on node2 sh -c "printf B | dd of=$(image "$1") bs=1M seek=1 conv=notrunc status=none"; }
has_byte() { [ "$(on "$1" od -An -tu1 -j 1048576 -N 1 "$(image "$2")" 2> /dev/null | xargs)" = "$3" ]; } # NODE VMID NUMBER
started() { vm_create node1 "$1" --start 1 && vm_write node1 "$1" 11; }

started 100 && on node1 qm disk resize 100 virtio0 24M > /dev/null &&
    on node1 qm monitor 100 'qemu-io -d virtio0/virtio-backend "write -q -f -P 5 2M 20M"' > /dev/null &&
    on node1 pvesr create-local-job 100-0 node2 --schedule 2100-01-01 --rate 1 && within 60 has_byte node2 100 11 && edit 100
ok "a replica is edited during its first run"
within 120 job_copied_since node1 100-0 0
same "$(on node2 cksum "$(image 100)")" "$(on node1 cksum "$(image 100)")" "it equals its source when the job reports success"

started 101 && on node1 pvesr create-local-job 101-0 node2 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 101-0 && edit 101
ok "a synchronous replica is edited"
within 60 has_byte node2 101 11 && within 60 job_in_sync node1 101-0; ok "it is repaired, and in sync again"
vm_write node1 101 22 && during 3 job_in_sync node1 101-0 && has_byte node2 101 22; ok "the session's own writes do not end it"
same "$(content_of node2 101 diverged)" 66 "the edit was set aside"

has_open_session() { on node2 cat "/var/lib/quorate/replica/$1/$1-0.json" | holds '."in-session"'; }
session_is_closed() { ! has_open_session "$1"; }
crash_target() { # VMID: its job stays off afterwards
    within 60 job_in_sync node1 "$1-0" && has_open_session "$1" && lab power off node2 && on node1 pvesr disable "$1-0" &&
        lab power on node2 && within 90 node_has_booted node2 && within 60 lab_is_whole && within 30 session_is_closed "$1"
}
started 104 && on node1 pvesr create-local-job 104-0 node2 --sync 1 --sync-timeout 3 && crash_target 104 && edit 104 &&
    on node1 pvesr enable 104-0 && within 90 job_in_sync node1 104-0
ok "a synchronous replica is edited after a power cut of its node, before the job continues"
same "$(content_of node2 104 disk) $(content_of node2 104 diverged)" "11 66" "the edit is set aside"
within 90 job_in_sync node1 101-0
same "$(content_of node2 101 disk) $(content_of node2 101 diverged)" "22 66" "the power cut alone sets nothing aside"

started 177 && on node1 pvesr create-local-job 177-0 node2 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 177-0 &&
    on node1 pkill -STOP -f 'pvesr run 177-0' && on node2 pkill -KILL -f 'stream /replication/177-0' && within 15 session_is_closed 177 &&
    edit 177
ok "a synchronous replica is edited after its receiver was killed"
on node1 pkill -CONT -f 'pvesr run 177-0'
within 90 has_byte node2 177 11 && within 60 job_in_sync node1 177-0
same "$(content_of node2 177 diverged)" 66 "that edit is set aside too"

is_repaired() { within 90 has_byte node2 "$1" 11 && within 60 job_in_sync node1 "$1-0"; }
started 105 && on node1 pvesr create-local-job 105-0 node2 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 105-0 &&
    on node2 pkill -KILL -f 'stream /replication/105-0' && within 60 during 3 job_in_sync node1 105-0
same "$? $(content_of node2 105 diverged)" "0 " "a killed receiver alone sets nothing aside"
on node2 sh -c "pkill -KILL -f 'strea[m] /replication/105-0'; printf B | dd of=$(image 105) bs=1M seek=1 conv=notrunc status=none" &&
    is_repaired 105
same "$(content_of node2 105 diverged)" 66 "an edit in the instant after the kill is set aside"

started 178 && on node1 pvesr create-local-job 178-0 node2 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 178-0 &&
    on node2 sh -c 'loop=$(losetup --find --show "$0") && printf B | dd of="$loop" bs=1M seek=1 conv=fsync status=none; losetup -d "$loop"' \
        "$(image 178)" && is_repaired 178
same "$(content_of node2 178 diverged)" 66 "so is an edit through a loop device"
on node1 sh -c 'qm stop 105; qm stop 178' > /dev/null && run_job node1 105-0 && on node1 rm "$(image 105)"
is "$(on node1 pvesr run 105-0 2>&1; echo "exit $?")" "*cannot use the disks of VM 105*exit [!0]*" "a run fails if the stopped VM's disk is lost"

qcow2=/var/lib/vz/images/107/vm-107-disk-0.qcow2
qcow2_has() { on node2 qemu-io -U -r -c "read -q -P $2 1M 64k" "$1" > /dev/null; } # PATH NUMBER
guest_create_idle node1 107 --virtio0 local:0.01,format=qcow2 --start 1 > /dev/null && vm_write node1 107 11 &&
    on node1 pvesr create-local-job 107-0 node2 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 107-0 &&
    on node2 cp -p $qcow2 /var/lib/vz/old.qcow2 && vm_write node1 107 22 && during 3 job_in_sync node1 107-0
ok "the session's own writes to a qcow2 replica are no edit"
on node2 cp -p /var/lib/vz/old.qcow2 $qcow2 && within 90 qcow2_has $qcow2 22 && within 60 job_in_sync node1 107-0
ok "an old file that is copied over it is replaced"
qcow2_has "$(paths_of node2 107 diverged)" 11; ok "and set aside"
on node1 qm stop 107

started 108 && on node1 pvesr create-local-job 108-0 node2 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 108-0 &&
    on node2 sh -c 'cp "$0" "$0.new" && printf B | dd of="$0.new" bs=1M seek=1 conv=notrunc status=none && mv "$0.new" "$0"' "$(image 108)" &&
    is_repaired 108
same "$(content_of node2 108 diverged)" 66 "so is a file that is moved into a replica's place"
on node1 qm stop 108

started 102 && pid=$(guest_pid 102)
on node1 sh -c 'qm migrate 102 node2 --online 1 --with-local-disks 1 --bwlimit 100 > /run/migrate.log 2>&1' &
within 120 on node1 grep -q "starting online" /run/migrate.log && edit 102; wait $!
is "$(on node1 cat /run/migrate.log)" "*modified by another program*" "an edit of the target's disk fails a live migration"
same "$(guest_node 102) $(guest_pid 102) $(content_of node1 102 disk)" "node1 $pid 11" "the VM keeps running from its own disk"

on node1 ha-manager add 100 2> /dev/null && within 60 ha_has_started node1 100 && pid=$(guest_pid 100) &&
    vm_create node1 103 --virtio1 local:100/vm-100-disk-0.raw
on node1 ha-manager relocate 100 node2 > /dev/null 2>&1
soon 60 "*is virtio1 of VM 103*" "a relocation is refused while another VM has the disk" on node1 cat /var/log/quorate/quorate-lrmd.log
same "$(guest_pid 100)" "$pid" "before the VM is stopped"
on node1 sh -c "qm set 103 --delete virtio1; setsid sleep 100 3<> $(image 100) < /dev/null > /dev/null 2>&1 &" > /dev/null
within 30 ha_has_started node1 100 && on node1 ha-manager relocate 100 node2 > /dev/null 2>&1
soon 60 "*sleep (process*has opened*" "and while a program has opened it for writing" on node1 cat /var/log/quorate/quorate-lrmd.log
same "$(guest_pid 100)" "$pid" "also before the VM is stopped"

# All labs see this loop device, so no other test may use the VM's ID.
on node1 ha-manager add 177 2> /dev/null && within 60 ha_has_started node1 177 && pid=$(guest_pid 177) &&
    loop=$(on node1 losetup --find --show "$(image 177)") && on node1 ha-manager relocate 177 node2 > /dev/null 2>&1
soon 60 "*loop device $loop has opened*" "and while a loop device is attached to it" on node1 cat /var/log/quorate/quorate-lrmd.log
same "$(guest_pid 177)" "$pid" "the VM keeps running"
on node1 sh -c "losetup -d $loop; ha-manager remove 177" > /dev/null

tpm=/var/lib/vz/images/106/vm-106-disk-0.raw
guest_create_idle node1 106 --tpmstate0 local:1,version=v2.0,format=raw > /dev/null && on node1 ha-manager add 106 2> /dev/null &&
    within 60 ha_has_started node1 106 && pid=$(guest_pid 106) &&
    holder=$(on node1 sh -c "setsid sleep 100 3<> $tpm < /dev/null > /dev/null 2>&1 & echo \$!") &&
    on node1 ha-manager relocate 106 node2 > /dev/null 2>&1
soon 60 "*sleep (process*has opened*vm-106*" "and while a program has opened its TPM state" on node1 cat /var/log/quorate/quorate-lrmd.log
same "$(guest_pid 106)" "$pid" "the VM is not restarted"
on node1 kill "$holder" && within 30 ha_has_started node1 106 && on node1 ha-manager relocate 106 node2 > /dev/null 2>&1 &&
    within 90 guest_runs_on 106 node2
ok "its own swtpm does not prevent a relocation"
on node1 sh -c 'ha-manager remove 106' && on node2 qm stop 106

edit 100
soon 60 "*run on node 'node1': pvesr run 100-0*'node2': pvesr accept-copy 100*" "the status advises a run for an edited replica" on node1 pvesr status
on node1 qm stop 101 && within 30 session_is_closed 101 && within 60 during 5 job_in_sync node1 101-0 && edit 101 &&
    within 90 has_byte node2 101 22 && within 60 job_in_sync node1 101-0
ok "the synchronous job of a stopped VM repairs it by itself"

within 60 job_in_sync node1 177-0 && has_open_session 177 && lab power off node2 && lab power off node1 && lab power off node3 &&
    lab power on node2 && within 90 node_has_booted node2 && within 30 session_is_closed 177
ok "after a blackout, the target marks its replica before it has quorum"
lab power on node1 && lab power on node3 && within 90 lab_is_whole && within 60 node_has_booted node1 && on node1 qm start 104 &&
    within 90 job_in_sync node1 104-0 && within 30 has_open_session 104
ok "a job returns to sync afterwards"

started 109 && on node1 pvesr create-local-job 109-0 node2 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 109-0 &&
    on node2 cp -p "$(image 109)" /var/lib/vz/old.raw && vm_write node1 109 22
ok "a replica is copied before its session's first write"

# The receiver cannot check the image, as when it waits for the rest of a message.
lab power off node1 && on node2 pkill -STOP -f 'stream /replication/104-0' && edit 104 && within 60 on node2 qm recover 104 --node-is-off node1 > /dev/null 2>&1 &&
    on node2 mv /etc/pve/nodes/node1/qemu-server/104.conf /etc/pve/nodes/node2/qemu-server/
ok "a synchronous replica is edited just after its source has failed"
is "$(on node2 qm start 104 2>&1; echo "exit $?")" "*pvesr accept-copy 104*exit [!0]*" "the VM does not start from it"
on node2 pvesr accept-copy 104 > /dev/null && on node2 qm start 104 > /dev/null; ok "until the administrator accepts it"
on node2 qm recover 109 --node-is-off node1 > /dev/null 2>&1 && vm_move 109 node1 node2
is "$(on node2 sh -c "pkill -STOP -f 'strea[m] /replication/109-0'; cp -p /var/lib/vz/old.raw $(image 109); qm start 109" 2>&1; echo "exit $?")" \
    "*pvesr accept-copy 109*exit [!0]*" "nor does a VM start from that copy, restored with its time"
