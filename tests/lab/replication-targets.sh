#!/bin/bash
# One guest copied to two nodes, each by a job with a pace of its own: one may be away, the guest goes on from the
# newest copy, and afterwards both copies are brought up to date with what differs, not made anew.
. "$(dirname "$0")/lib.sh"
lab_up 3

on node1 qm create 100 --name db --memory 128 --cpu Nehalem --serial0 socket --virtio0 local:1,cache=none \
    --virtio1 local:1 --net0 virtio,bridge=vmbr0 --args "$(guest_boot 100)" > /dev/null
on node1 ha-manager add vm:100
within 60 guest_runs_on 100 node1
within 120 guest_beats 100 # a loaded machine boots slowly
guest_write 100 "paid 17 EUR"
on node1 pvesr create-local-job 100-0 node2 --schedule '*:*:0/5'
on node1 pvesr create-local-job 100-1 node3 --schedule '*:*:0/10' --rate 20
isnt "$(on node1 pvesr create-local-job 100-2 node3 2>&1)" "" "a second job to the same node is refused"
since=$(now_s)
within 60 job_copied_since node1 100-0 "$since" && within 60 job_copied_since node1 100-1 "$since"
ok "a running guest is copied to two nodes"

on node1 pvesr update 100-1 --schedule '*/15'
lab power off node3
since=$(now_s)
on node1 pvesr schedule-now 100-1
within 60 job_copied_since node1 100-0 "$((since + 5))"
ok "while one of them is off, copies to the other go on"
guest_write 100 "paid 18 EUR"
within 60 job_copied_since node1 100-0 "$(now_s)"
lab power on node3
within 60 job_copied_since node1 100-1 "$(now_s)"
ok "and to the first as soon as it is back, whatever its schedule"
on node1 pvesr update 100-1 --schedule '*:*:0/10'

on node1 pvesr disable 100-1
guest_write 100 "paid 19 EUR"
within 60 job_copied_since node1 100-0 "$(now_s)"
lab power off node1
within 60 guest_runs_on 100 node2
ok "after a power cut it runs where the newest copy is"
within 120 guest_beats 100
is "$(guest_read 100)" "paid 19 EUR" "with all that was in it"

on node2 pvesr enable 100-1
has_ended() { log=$(on node2 pvesr log 100-1) && [[ $log == *"end replication job"* ]]; } # each run has its own log
within 60 has_ended
is "$log" "*comparing*" "the other copy is gone on with: only what differs goes there"
lab power on node1
within 90 job_copied_since node2 100-0 "$(now_s)"
is "$(on node2 pvesr list)" "*100-0*local/node1*100-1*local/node3*" "the job of the new node has turned round"
incremental() { on node2 pvesr log "$1" | grep -q 'incremental sync'; }
within 60 incremental 100-0 && within 60 incremental 100-1
ok "and both send but changes from then on"
same "$(lab history --overlaps 100)" "" "it never ran twice"

# What ends without a word has failed, too: it is not tried again only in a year.
# Not before it has begun: it would just begin again.
kill_run() { on node2 sh -c 'pvesr status | grep -q "^220-0 .*SYNCING" && pkill -9 -f "[p]vesr run 220-0"'; }
run_has_failed() { on node2 pvesh get /nodes/node2/replication/220-0/status --output-format json | jq -r .error | grep -q interrupted; }
size_on() { on "$1" stat -c %s /var/lib/vz/images/220/vm-220-disk-0.raw; }
on node2 qm create 220 --virtio0 local:0.03 > /dev/null
on node2 dd if=/dev/urandom of=/var/lib/vz/images/220/vm-220-disk-0.raw bs=1M count=30 conv=notrunc 2> /dev/null
isnt "$(on node2 pvesr create-local-job 220-999999999 node3 2>&1)" "" "the number of migrations is no job's"
on node2 pvesr create-local-job 220-1 node3 --disable 1
on node2 pvesr create-local-job 220-0 node1 --schedule yearly --rate 1
caught_up node1
is "$(on node1 pvesr list)" "*100-1*220-0*220-1*" "jobs are listed by guest and number"
within 30 kill_run && within 60 run_has_failed
ok "a run that is killed has failed"
on node2 pvesr update 220-0 --delete rate && within 60 on node2 pvesr run --id 220-0
on node2 sh -c 'qm disk unlink 220 --idlist virtio0 --force 1 && qm set 220 --virtio0 local:0.01' > /dev/null
within 60 on node2 pvesr run --id 220-0
same "$(size_on node1)" "$(size_on node2)" "a smaller disk of the same name has a smaller copy"
is "$(on node2 qm set 220 --scsi1 /dev/null 2>&1)" "*pass-through*replicated VM*" "a disk that cannot be copied is refused"
is "$(on node1 pvesr schedule-now 220-0 2>&1)" "*not on local node, but on node2*" "another node's jobs are not begun here"
on node2 rm /etc/pve/nodes/node2/qemu-server/220.conf
on node2 pvesr delete 220-0 && on node2 pvesr delete 220-1
isnt "$(on node2 pvesr list)" "*220-*" "jobs of a guest that is gone can be deleted"
on node2 pvesm free local:220/vm-220-disk-0.raw > /dev/null

# Only what has changed goes: by QEMU's record where that is certain, else by comparing.
change() { lab exec node2 -- qm monitor 230 <<< "qemu-io -d scsi0 \"write -q -P $1 $1M 1M\"" > /dev/null; }
sends() { # METHOD MIB
    local disk=/var/lib/vz/images/230/vm-230-disk-0.raw
    on node2 pvesr run 230-0 && [ "$(on node1 cksum $disk)" = "$(on node2 cksum $disk)" ] &&
        job_has node2 230-0 ".method == \"$1\" and .sent <= 1.2 * $2 * 1048576 + 300000"
}
on node2 qm create 230 --memory 32 --scsihw virtio-scsi-single --scsi0 local:0.03125,iothread=1 "${guest_idle[@]}" > /dev/null
on node2 dd if=/dev/urandom of=/var/lib/vz/images/230/vm-230-disk-0.raw bs=1M count=16 conv=notrunc 2> /dev/null
on node2 pvesr create-local-job 230-0 node1 --schedule yearly
within 60 job_has node2 230-0 '.state == "ok"'
on node2 qm start 230 && change 1 && on node2 qm stop 230 && on node2 qm start 230 && change 2 && sends increment 2
ok "changes are known over a guest's stop and start"
change 3 && on node2 qm stop 230
on node2 dd if=/dev/urandom of=/var/lib/vz/images/230/vm-230-disk-0.raw bs=1M count=1 conv=notrunc 2> /dev/null
on node2 qm start 230 && sends compare 2
ok "but not believed when somebody else has written: hashes tell what differs"
on node2 qm stop 230

# First copies of many guests, slow ones, leave the others their places.
for vmid in 201 202 203 204 205; do
    on node2 qm create "$vmid" --virtio0 local:1 > /dev/null
    on node2 dd if=/dev/urandom of="/var/lib/vz/images/$vmid/vm-$vmid-disk-0.raw" bs=1M count=60 conv=notrunc 2> /dev/null
    on node2 pvesr create-local-job "$vmid-0" node3 --rate 1
done
within 30 on node2 sh -c 'pvesr status | grep -q "^20.*SYNCING"'
within 20 job_copied_since node2 100-0 "$(now_s)" && within 20 job_copied_since node2 100-0 "$(now_s)"
ok "five guests get their first copies, and the sixth is copied on"
same "$(on node2 pvesr status | grep -c '^20.*SYNCING')" "1" "one after the other"

# A storage too full to put a new copy into place keeps the old one whole.
disk=/var/lib/vz/images/210/vm-210-disk-0.raw
put() { on node2 dd if=/dev/urandom of="$disk" bs=1M count=40 seek="$1" conv=notrunc 2> /dev/null; }
on node2 qm create 210 --virtio0 local:1 > /dev/null
put 0
on node1 sh -c 'mkdir -p /var/lib/vz/images/210; mount -t tmpfs -o size=100m tmpfs /var/lib/vz/images/210'
on node2 pvesr create-local-job 210-0 node1 --schedule yearly
within 60 on node2 pvesr run --id 210-0
sum=$(on node1 md5sum "$disk")
put 100
is "$(on node2 pvesr run --id 210-0 2>&1)" "*too full*" "a copy for which there is no room is refused"
same "$(on node1 md5sum "$disk")" "$sum" "and the one before it is whole"

# QEMU cannot take a qcow2 snapshot below the filter of a replication run.
on node2 qm create 120 --memory 32 --virtio0 local:0.01,format=qcow2 "${guest_idle[@]}" > /dev/null
on node2 qemu-io -c 'write -q -s /dev/urandom 0 8M' /var/lib/vz/images/120/vm-120-disk-0.qcow2
on node2 qm start 120 > /dev/null
on node2 pvesr create-local-job 120-0 node1 --rate 1.5
within 60 lab_says "*full sync*" on node2 pvesr log 120-0
ok "a run reads a qcow2 disk"
on node2 qm snapshot 120 during > /dev/null
ok "a snapshot waits for that run"
is "$(on node2 qemu-img snapshot -U -l /var/lib/vz/images/120/vm-120-disk-0.qcow2)" "*during*" "and is in the image"
