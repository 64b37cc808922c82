#!/bin/bash
# Disks that only one node has go along with their guest, stopped or running. At any moment somebody may be
# killed: there is always a whole copy where the configuration is, and in the end no other.
. "$(dirname "$0")/lib.sh"

disk=/var/lib/vz/images/100/vm-100-disk-0.raw
has_disk() { on "$1" test -s "$disk"; }
has_no_disk() { ! on "$1" sh -c 'find /var/lib/vz/images/100 -type f 2> /dev/null' | grep -q .; }
sum_on() { on "$1" md5sum "$disk" | cut -d' ' -f1; }
is_locked() { on node3 sh -c 'grep -q "^lock: migrate" /etc/pve/nodes/*/qemu-server/100.conf'; }
is_unlocked() { ! is_locked; }
move_slowly() { # FROM TO: for most of a minute; a start alone waits 10 s before it is refused
    on "$1" sh -c "rm -f /run/migrate.log; setsid qm migrate 100 $2 --bwlimit 500 > /run/migrate.log 2>&1 < /dev/null &"
    within 30 has_disk "$2"
}
kill_task() { on "$1" pkill "-$2" -f '[t]ask run UPID.*qmigrate'; } # NODE SIGNAL
# The scheduler sees to what a task has left when that is half a minute old. Waited out once; else it is made older.
is_overdue() { on "$1" touch -c -d '-1 minute' /var/lib/quorate/left/100.json; "${@:2}"; } # NODE CONDITION…
received() { on "$1" cat /sys/class/net/eth1/statistics/rx_bytes; } # by the second network

lab_up 3 --storage nfs
on node1 qm create 100 --name db --memory 128 --cpu Nehalem --serial0 socket --virtio0 local:0.0625 \
    --net0 virtio,bridge=vmbr0 --args "$(guest_boot 100)" > /dev/null
on node1 dd if=/dev/urandom of="$disk" bs=1M count=24 seek=32 conv=notrunc 2> /dev/null
sum=$(sum_on node1)

move_slowly node1 node2; ok "a stopped guest's disk is on its way"
caught_up node3
is_locked;               ok "which is on record"
is "$(on node1 qm start 100 2>&1)" "*lock*" "it cannot be started meanwhile"

kill_task node1 KILL
within 30 is_unlocked;        ok "killed, it is given up ($took_ms ms)"
same "$(sum_on node1)" "$sum" "the disk is where it was"
within 100 has_no_disk node2; ok "and what was copied goes ($took_ms ms)"

move_slowly node1 node2
kill_task node1 TERM
within 10 is_unlocked;       ok "cancelled, too ($took_ms ms)"
within 10 has_no_disk node2; ok "which cleans up at once ($took_ms ms)"
within 30 on node2 grep -q 'the stream from the other node has ended' /var/log/quorate/quorate-replica.log
ok "also by itself, when it hears no more of it"

# To a storage that both nodes have: half a disk there is nobody's, and goes as well.
on_shared() { on node1 sh -c 'ls /mnt/shared/images/100 2> /dev/null' | grep -q vm-100; }
on node1 sh -c "setsid qm migrate 100 node2 --targetstorage shared --bwlimit 2000 > /dev/null 2>&1 < /dev/null &"
within 30 on_shared
kill_task node1 TERM
not_on_shared() { ! on_shared; }
within 10 not_on_shared; ok "half a disk on shared storage goes, too ($took_ms ms)"

# Somebody deletes a copy, and the run that brings it anew dies half-way: the next one does not take it for whole.
is_whole() { has_disk node2 && [ "$(sum_on node2)" = "$sum" ]; }
on node1 pvesr create-local-job 100-0 node2 --schedule yearly
within 60 job_copied_since node1 100-0 0 && is_whole; ok "a stopped guest's disk is copied"
on node2 rm "$disk"
on node1 pvesr update 100-0 --rate 2
on node1 sh -c 'setsid pvesr run --id 100-0 > /dev/null 2>&1 < /dev/null &'
within 30 has_disk node2
sleep 2
on node1 pkill -KILL -f '[p]vesr run'
! is_whole; ok "deleted, it comes anew, and stops half-way"
on node1 pvesr update 100-0 --delete rate
within 60 on node1 pvesr run --id 100-0
is_whole; ok "the next run brings the rest"
on node1 pvesr delete 100-0 --force > /dev/null
on node2 rm -f "$disk"

# A job that is gone has left half a copy: the next one inherits it.
on node1 pvesr create-local-job 100-0 node2 --rate 2
within 30 has_disk node2; ok "a job with the name of one that is gone begins at once"
on node2 pkill -KILL -f '/[r]eplication/100-0'; on node1 pkill -KILL -f '[p]vesr run'
on node2 grep -q partial /var/lib/quorate/replica/100/100-0.json; ok "a job has left half a copy"
on node1 pvesr delete 100-0 --force > /dev/null

on node1 qm migrate 100 node2 > /dev/null 2>&1; ok "left alone, it moves"
same "$(sum_on node2)" "$sum" "its disk is there to the last byte"
has_no_disk node1;            ok "and nothing stays behind"
! on node2 test -e /var/lib/quorate/replica/100; ok "and nothing takes it for a copy"

# One that cannot be removed for now is removed later. And it goes wherever it is sent, not where a slip would send it.
on node1 qm create 113 --memory 32 --scsi0 local:0.1 > /dev/null
left=/var/lib/vz/images/113/vm-113-disk-0.raw
on node1 sh -c 'head -c 65536 /dev/urandom > /run/some; dd if=/run/some of="$1" conv=notrunc 2> /dev/null; mount --bind "$1" "$1"' sh $left
for slip in a:b:c local: 2; do
    is "$(on node1 qm migrate 113 node2 --targetstorage $slip 2>&1)" "*targetstorage*does not look like*" "'$slip' says nothing of storages"
done
is "$(on node1 qm migrate 113 node2 --targetstorage loca:nfs 2>&1)" "*storage 'loca' does not exist*" "a name with a slip is told"
is "$(on node1 qm migrate 113 node2 --targetstorage local:nfs,local:shared 2>&1)" "*more than one target storage*" "so are two places for one disk"
is "$(on node1 qm migrate 113 node2 --targetstorage local:nfs 2>&1)" "*could not remove disk*removed later*" "a disk is in use, but its guest moves"
on node1 umount $left
is "$(on node2 qm config 113)" "*scsi0: nfs:113/vm-113-disk-0.raw*" "to a server that only QEMU talks to"
on node2 sh -c 'qemu-img dd -f raw -O raw if="$(pvesm path nfs:113/vm-113-disk-0.raw)" of=/run/there bs=65536 count=1'
same "$(on node2 sh -c "md5sum < /run/there")" "$(on node1 sh -c "md5sum < /run/some")" "with what is on it"

# The disk of a linked clone goes whole: there it stands on nothing, and is nobody's but its guest's.
on node1 qm create 110 --memory 32 --scsi0 local:0.1,format=qcow2 --ide2 none > /dev/null; ok "an empty drive is one for CDs"
on node1 qm template 110
is "$(on node1 qm clone 110 111 --target node9 2>&1)" "*no such cluster node 'node9'*" "a clone for a node that is not there is not made"
on node1 qm clone 110 111 > /dev/null
on node1 qm migrate 111 node2 > /dev/null 2>&1; ok "a linked clone moves without its template"
on node2 qm disk rescan --vmid 111
is "$(on node2 qm config 111)" "*scsi0: local:111/vm-111-disk-0.qcow2*" "its disk has a name of its own there"
isnt "$(on node2 qm config 111)" "*unused*" "and is not found a second time"

# A shared folder that somebody has defined as if each node had its own.
on node1 pvesm add dir mine --path /mnt/shared/mine --content images > /dev/null
on node1 qm create 112 --memory 32 --scsi0 mine:0.1 > /dev/null
is "$(on node1 qm migrate 112 node2 2>&1)" "*the same directory on both nodes*" "a disk is not copied onto itself"
same "$(on node1 ls -A /mnt/shared/mine/images/112)" "vm-112-disk-0.raw" "and stays"
on node1 pvesm add dir again --path /mnt/shared/mine --content images > /dev/null
on node1 qm disk rescan --vmid 112
isnt "$(on node1 qm config 112)" "*unused*" "in a folder that two storages have it is one disk, not two"
is "$(on node1 pvesm free again:112/vm-112-disk-0.raw 2>&1)" "*is scsi0 of VM 112*" "which nobody deletes by its other name"
on node1 pvesm remove again
on node1 pvesm set mine --shared 1 > /dev/null
caught_up node2
on node1 qm migrate 112 node2 > /dev/null 2>&1; ok "said to be shared, it needs no copy"

within 100 on node1 test ! -e $left; ok "the disk that was in use has gone ($took_ms ms)"

# Handed over, and killed before anything is tidied up.
on node2 sh -c 'setsid qm migrate 100 node1 > /dev/null 2>&1 < /dev/null &'
within 60 on node3 test -e /etc/pve/nodes/node1/qemu-server/100.conf
kill_task node2 KILL
caught_up node1
same "$(sum_on node1)" "$sum" "back, and its task killed at once: the disk is there"
within 100 is_overdue node2 has_no_disk node2; ok "what stayed behind goes ($took_ms ms)"
same "$(sum_on node1)" "$sum" "and the other is still there"

on node1 qm set 100 --agent 1,fstrim_cloned_disks=1 > /dev/null
on node1 qm start 100 > /dev/null
within 120 guest_beats 100; ok "it runs"
guest_write 100 "paid 17 EUR"
was=$(received node2)
on node1 qm migrate 100 node2 --online --with-local-disks --migration_network 10.77.1.0/24 2>&1 | sed 's/^/# /'
guest_runs_on 100 node2;              ok "running, it moves, too"
[ $(($(received node2) - was)) -gt $((48 << 20)) ]; ok "memory and disks by the network that was named"
is "$(guest_read 100)" "paid 17 EUR"  "with what it has written"
within 20 has_no_disk node1;          ok "and nothing stays behind"
is "$(lab history --overlaps 100)" "" "it never ran twice"
within 60 on node2 grep -rq 'file systems are not trimmed: QEMU guest agent is not running' /var/log/pve/tasks
ok "its agent was to trim them there"

# Killed on the way, the copy leaves nothing below the running guest.
is_noted() { on node2 test -e /var/lib/quorate/left/100.json; }
is_settled() { on node2 true && ! is_noted; }
has_filter() { [[ $(ls -l "/proc/$(guest_pid 100 | head -n 1)/fd") == *.scratch* ]]; }
move_running() { on node2 sh -c 'setsid qm migrate 100 node1 --online --bwlimit 2000 > /dev/null 2>&1 < /dev/null &'; }
move_running
within 30 has_filter
kill_task node2 KILL
within 100 is_overdue node2 is_settled; ok "running, and its task killed: that is seen to ($took_ms ms)"
! has_filter;                           ok "what the copy had put below the guest is gone"
within 60 guest_beats 100;              ok "and it runs on"
within 100 has_no_disk node1

# The node dies while the disk is on its way, and the guest goes on from something older elsewhere.
move_running
within 30 has_disk node1
is_noted;                 ok "its disk is on its way again"
lab power off node2 > /dev/null
within 60 on node3 qm recover 100 --node-is-off node2
sleep 8
has_disk node1;           ok "what was copied from a node that is lost stays"
on node3 sh -c 'mkdir -p /var/lib/vz/images/100; truncate -s 64M /var/lib/vz/images/100/vm-100-disk-0.raw
    mv /etc/pve/nodes/node2/qemu-server/100.conf /etc/pve/qemu-server/'
ok "the guest is restored on another node"
lab power on node2 > /dev/null
within 120 lab_is_whole
within 100 is_overdue node2 is_settled
ok "back, the node sees to the disks that it had ($took_ms ms)"
has_disk node2;           ok "and keeps them: they are the newest"
soon 30 "*keeping the disks of VM 100 on node 'node2'*" "and says so" on node3 pvesh get /cluster/log --output-format json
within 100 has_no_disk node1; ok "while the half of a copy goes ($took_ms ms)"

# The same when all of the disk is there already, and memory flows: the copy may be all that is left.
other=/var/lib/vz/images/101/vm-101-disk-0.raw
on node2 qm create 101 --name web --memory 128 --cpu Nehalem --virtio0 local:1 --args "$(guest_boot 101)" > /dev/null
on node2 qm start 101 > /dev/null
on node2 sh -c 'setsid qm migrate 101 node1 --online --bwlimit 2000 > /run/migrate.log 2>&1 < /dev/null &'
within 90 on node2 grep -q 'migration active' /run/migrate.log; ok "a disk has been copied, and memory flows"
lab power off node2 > /dev/null
sleep 5
on node1 test -s "$other"; ok "lost then, the node leaves its copy"
