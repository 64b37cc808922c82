#!/bin/bash
# D3: a VM's file with a faulty or missing line of a disk deletes nothing, and yields no copy and no start without that disk.
# With the argument `failover`, the VM's node loses power meanwhile.
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
mode=${2:-short}
lab_up 3

file=qemu-server/100.conf replica=/var/lib/vz/images/100/vm-100-disk-1.raw
edit() { on "$1" sh -c 'sed "$1" "/etc/pve/$0" > /run/edited && cat /run/edited > "/etc/pve/$0"' "$2" "$3"; } # NODE FILE SCRIPT
refused() { ! on node1 "$@" 2>&1; }
write() { on node1 qm monitor 100 "qemu-io -d virtio1/virtio-backend \"write -q -f -P $1 1M 64k\""; }
replica_has() { on node2 qemu-io -r -U -f raw -c "read -q -P $1 1M 64k" $replica > /dev/null; }
has_finding() { on "$1" pvecm doctor --output-format json | holds "any(.findings[]; .file // \"\" | endswith(\"$2\"))"; }

on node1 mkdir -p /run/dump &&
    guest_create_idle node1 100 --virtio0 local:0.01,format=raw --virtio1 local:0.01,format=raw > /dev/null && on node1 qm start 100 &&
    on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 30 > /dev/null && within 60 in_sync node1
ok "a VM with two disks is in sync" || exit
session=$(sync_session node1) line=$(on node1 grep ^virtio1 /etc/pve/$file)

edit node1 $file 's/^virtio1: /virtio1 /'
is "$(refused vzdump 100 --dumpdir /run/dump)" "*editor +* /etc/pve/nodes/node1/$file*" "without the colon of a disk, a backup fails and names the line"
refused qm clone 100 101 > /dev/null && refused qm migrate 100 node2 --online --with-local-disks > /dev/null &&
    refused pvesm free local:100/vm-100-disk-1.raw > /dev/null
ok "so do a clone, a migration and the disk's deletion"
on node1 qm set 100 --description edited > /dev/null 2>&1 && on node1 grep -q '^virtio1 local' /etc/pve/$file; ok "a change of the VM keeps the line"
has_finding node1 $file; ok "the doctor reports it"

edit node1 $file 's/^virtio1 local:100/virtio1: local:10/'
is "$(refused vzdump 100 --dumpdir /run/dump)" "*runs with a disk virtio1*" "a mistyped volume is noticed"

edit node1 $file '/^virtio1/d'
on node1 pvecm doctor --output-format json | holds 'any(.findings[]; .check == "vm-disk-unlisted")'; ok "the doctor reports a deleted line"
is "$(refused vzdump 100 --dumpdir /run/dump)" "*virtio1*" "without the whole line, a backup fails because QEMU has the disk"
during 2 in_sync node1 && write 77 && replica_has 77; ok "the replica still gets each write"
same "$(sync_session node1)" "$session" "in the same session"

if [ "$mode" = failover ]; then
    on node1 ha-manager add 100 > /dev/null 2>&1 && within 60 ha_has_started node1 100 && within 60 ha_sees_sync node3 &&
        write 78 && lab power off node1 && within 120 on node2 test -e /etc/pve/$file
    ok "after a power cut, HA assigns the VM to the node of its replica" || exit
    soon 60 "*virtio1*" "and explains why it does not start" on node2 ha-manager explain 100
    same "$(guest_processes 100)" "" "it does not run without its disk"
    edit node2 $file "\$a $line" && within 90 guest_runs_on 100 node2 && replica_has 78
    ok "with the line corrected, it starts by itself, with its last write"
    exit
fi

edit node1 $file "\$a #$line" && on node1 qm stop 100 &&
    refused qm start 100 > /dev/null && refused qm destroy 100 --purge 1 > /dev/null && refused qm template 100 > /dev/null
ok "with the line commented out, the VM is neither started, destroyed nor made a template"
on node1 pvesr update 100-0 --sync 0 --schedule yearly > /dev/null && refused pvesr run 100-0 > /dev/null && replica_has 77
ok "a scheduled job fails, and keeps the replica"
edit node1 $file 's/^#\(virtio1.*\)disk-1/\1disk-0/'
refused pvesr run 100-0 > /dev/null && refused vzdump 100 --dumpdir /run/dump > /dev/null && replica_has 77; ok "so it does, like a backup, if a digit names the other disk"
edit node1 $file '/^virtio1/d'
is "$(refused qm start 100)" "*qm disk rescan --vmid 100*" "without the line, it does not start, because the VM still has the disk"
refused pvesr run 100-0 > /dev/null && refused vzdump 100 --dumpdir /run/dump > /dev/null && replica_has 77; ok "nor is it replicated or backed up"
on node1 qm disk rescan --vmid 100 > /dev/null && on node1 vzdump 100 --dumpdir /run/dump > /dev/null; ok "the advised command ends that"
on node1 qm set 100 --virtio2 local:0.01,format=raw > /dev/null && within 60 on node1 pvesr run 100-0 && edit node1 $file '/^virtio2/d' &&
    refused pvesr run 100-0 > /dev/null && on node2 test -e "${replica/disk-1/disk-2}"
ok "a disk that no run has had keeps its replica too"
on node1 pvesm free local:100/vm-100-disk-2.raw > /dev/null
edit node1 $file 's/^unused0/virtio1/; $a memroy 64' && on node1 qm start 100 > /dev/null 2>&1 &&
    on node1 pvesr update 100-0 --sync 1 > /dev/null && within 60 in_sync node1
ok "with the line corrected, it starts, although another line is faulty"

edit node1 replication.cfg 's/^\tsync 1/&\n\tdisabel/' && within 30 out_of_sync node1 && has_finding node1 replication.cfg && replica_has 77
ok "a job with a misspelt key is inactive, and keeps its replica"

# --- a line is deleted from the file of a VM that has never run
small=0.001,format=qcow2
quiet() { on node1 "$@" > /dev/null; }
lacks() { [[ $(refused vzdump "$1" --dumpdir /run/dump) == *"lacks its disk $2"*"qm disk rescan --vmid $1"* ]]; }
starts() { quiet qm start "$1" && quiet qm stop "$1"; }
quiet pvesm alloc shared 999 vm-999-disk-0.raw 1M && quiet pvesm add dir extra --path /var/lib/vz/extra --content images &&
    guest_create_idle node1 102 --virtio0 local:$small --virtio1 local:$small > /dev/null && quiet qm snapshot 102 one &&
    quiet qm clone 102 103 --full 1 && edit node1 qemu-server/102.conf '0,/^virtio1/{/^virtio1/d}' && lacks 102 virtio1
ok "a backup fails although a snapshot has the disk"
quiet qm rollback 102 one && quiet qm set 102 --delete virtio1 && quiet vzdump 102 --dumpdir /run/dump; ok "and succeeds if a command has detached it"
file=qemu-server/103.conf
edit node1 $file '/^virtio1/d' && quiet qm set 103 --virtio1 shared:999/vm-999-disk-0.raw && lacks 103 virtio1
ok "a clone lacks its disk, also after a command has reused the key"
quiet qm disk rescan --vmid 103 && edit node1 $file '/^virtio1/d' && lacks 103 virtio1; ok "a volume with another VM's number is missed"
quiet qm disk rescan --vmid 103 && quiet qm set 103 --virtio2 extra:$small && quiet pvesm set extra --disable 1 &&
    edit node1 $file '/^virtio2/d' && lacks 103 virtio2
ok "a disabled storage does not prove that a disk is gone"
quiet qm disk rescan --vmid 103 && starts 103; ok "the advised command accepts each of these edits"
quiet qm set 103 --virtio2 local:$small && quiet qm migrate 103 node2 --targetstorage shared && on node2 qm migrate 103 node1 > /dev/null &&
    edit node1 $file '/^virtio2/d' && lacks 103 virtio2
ok "a disk that a migration has renamed is missed"
edit node1 $file '/^meta/,$d' && lacks 103 virtio0; ok "so is one that was cut off with the VM's UUID"
on node1 sh -c "rm /etc/pve/$file && echo 'memory: 32' > /etc/pve/$file" && quiet vzdump 103 --dumpdir /run/dump
ok "a file that is written by hand for a new VM lacks nothing"
quiet rm /etc/pve/qemu-server/102.conf /etc/pve/$file && guest_create_idle node1 102 > /dev/null && starts 102 &&
    guest_create_idle node1 103 --scsi0 local:$small --scsi1 local:$small > /dev/null && starts 103
ok "a new VM with that ID does not miss the disks of the earlier one"
quiet qm disk unlink 103 --idlist scsi1 --force 1 && quiet pvesm alloc local 103 vm-103-disk-1.qcow2 1M && starts 103
ok "nor a deleted disk whose name is used again"
quiet qm destroy 102 --destroy-unreferenced-disks 1 && quiet qm destroy 103 --destroy-unreferenced-disks 1 &&
    on node1 test ! -e /etc/pve/priv/disk-lists/103; ok "a destroyed VM leaves no list of its disks"

# --- a job is deleted from replication.cfg
advice() { findings node1 replica-without-job remedy; }
edit node1 replication.cfg d
soon 60 "*pvesm free local:100/*" "the replica of a job that has left the file is a finding" advice
command=$(advice) && replica_has 77 && on node2 sh -c "${command##*run: }" > /dev/null && on node2 test ! -e $replica
ok "whose command deletes it"
soon 60 "" "and ends the finding" advice
