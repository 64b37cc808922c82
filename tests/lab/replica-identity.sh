#!/bin/bash
# A replica belongs to one VM, one volume and one set of snapshots, also when their names are reused. A failover is
# played by moving the configuration file, as an administrator may.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady --storage btrfs

quiet() { on "$@" > /dev/null; }
path_of() { on "$1" pvesm path "btrfs:$2/vm-$2-disk-0.raw"; }
label() { on node1 sh -c "printf $2 | dd of=$(path_of node1 "$1") conv=notrunc,fsync status=none"; } # VMID TEXT
label_on() { on "$1" head -c 3 "$(path_of "$1" "$2")"; }                                             # NODE VMID
sync_now() { within 60 on node1 pvesr run "$1-0"; }
# replicate VMID TARGET
replicate() { quiet node1 pvesr create-local-job "$1-0" "$2" && sync_now "$1"; }
# create VMID LABEL
create() { quiet node1 qm create "$1" --memory 32 --virtio0 btrfs:0.01 "${guest_idle[@]}" && label "$1" "$2"; }
move_config() { caught_up "$3" && on "$3" mv "/etc/pve/nodes/$2/qemu-server/$1.conf" "/etc/pve/nodes/$3/qemu-server/"; }

daemons stop schedd node1 # only the runs that the test asks for
create 100 old && replicate 100 node3
create 101 old && replicate 101 node2
create 102 old && replicate 102 node2
create 103 old && quiet node1 qm snapshot 103 s1 && replicate 103 node2
create 104 old && replicate 104 node3
create 106 old && quiet node1 qm snapshot 106 kept && quiet node1 qm snapshot 106 gone && replicate 106 node2
ok "six VMs are replicated"
is "$(on node2 pvesm free btrfs:101/vm-101-disk-0.raw 2>&1)" "*replica*VM 101*" "a replica in use is not freed"

quiet node1 qm create 105 --scsi0 btrfs:101/vm-101-disk-0.raw
is "$(on node1 qm migrate 101 node2 2>&1)" "*VM 105*" "a disk that another VM uses does not become a replica"
quiet node1 qm destroy 105

# --- the target is offline while the VM is destroyed
lab power off node3
within 60 on node1 qm destroy 100 --purge 1
create 100 new
quiet node1 qm destroy 104 --purge 1
create 104 new

# --- the target is online
quiet node1 qm destroy 101 --purge 1
within 60 on node2 test ! -e "$(path_of node2 101)"
ok "the replica of a destroyed VM is deleted"
daemons stop schedd node2 # it would reverse the jobs of VMs that come here

# --- a disk is deleted, and created again under the same name
quiet node1 qm disk unlink 102 --idlist virtio0 --force 1
quiet node1 qm set 102 --virtio0 btrfs:0.01
label 102 new
move_config 102 node1 node2
is "$(on node2 qm start 102 2>&1)" "*replica of an earlier volume*" "a VM does not start from the replica of a deleted disk"
is "$(on node2 pvesr accept-copy 102 2>&1)" "*replica of an earlier volume*" "which cannot be accepted either"
move_config 102 node2 node1
sync_now 102
move_config 102 node1 node2
quiet node2 qm start 102
same "$? $(label_on node2 102)" "0 new" "after the next run it starts from its own data"

# --- a snapshot is deleted, and taken again under the same name
quiet node1 qm delsnapshot 103 s1
label 103 new
quiet node1 qm snapshot 103 s1
move_config 103 node1 node2
! on node2 qm rollback 103 s1 > /dev/null 2>&1
ok "a rollback does not restore the deleted snapshot of the same name"

# --- a snapshot is deleted after the last run
snapshots_on() { on "$1" sh -c "ls -d $(dirname "$(path_of "$1" "$2")")@[a-z]* | sed 's/.*@//' | xargs"; } # NODE VMID
quiet node1 qm delsnapshot 106 gone
same "$(snapshots_on node2 106)" "gone kept" "the replica still has a snapshot that was deleted after the last run"
move_config 106 node1 node2
quiet node2 qm start 106
same "$? $(snapshots_on node2 106)" "0 kept" "the start removes it"
quiet node2 qm snapshot 106 gone
ok "and its name can be used again"

# --- the offline target returns, and finds new VMs with its replicas' IDs
on node1 mv /etc/pve/nodes/node1/qemu-server/100.conf /etc/pve/nodes/node3/qemu-server/
lab power on node3
within 120 lab_is_whole && within 60 node_has_booted node3 && caught_up node3
is "$(on node3 qm start 100 2>&1)" "*replica of an earlier VM*" "a new VM does not start from the replica of a destroyed one"
replicate 104 node3
same "$(label_on node3 104) $(on node3 pvesr diverged list --output-format json)" "new []" "its first run replaces that replica, and keeps nothing of it"
