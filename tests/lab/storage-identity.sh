#!/bin/bash
# A storage is used only on its own medium, and a wrong option `shared` is found. With "short", two nodes and no failover.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
if [ "${2:-}" = short ]; then lab_up 2; else lab_up 3 --profile steady; fi

work=/var/lib/vz/media
run() { on "$@" 2>&1; echo "exit $?"; }
quietly() { on "$@" > /dev/null; }
state() { on "$1" pvesh get "/nodes/$1/storage/$2/status" --output-format json | jq -r '"\(.active) \(.medium // "ok")"'; } # NODE STORAGE
about() { findings node1 'storage|storage-medium|storage-unmarked|storage-is-shared|storage-not-shared' "storage=$1" kind remedy command; }
insert() { on "$1" mount --bind --mkdir "$work/$2" "$work/$3"; } # NODE DISK STORAGE
eject() { on "$1" umount -l "$work/$2"; }
create() { guest_create_idle "$1" "$2" --virtio0 "$3:0.01,format=raw" > /dev/null; } # NODE VMID STORAGE

# --- a file system that is not mounted --------------------------------------------------------------
for node in $(lab_nodes); do on "$node" mkdir -p $work/one $work/two; done
insert node1 one data && quietly node1 pvesm add dir data --path $work/data --content images,backup --nodes node1,node2 && create node1 100 data
ok "a VM has a disk on a mounted file system" || exit
eject node1 data
is "$(run node1 pvesm alloc data 101 '' 1M)" "*pvesm adopt data*exit [!0]*" "without the mount, a new disk is refused at once"
is "$(run node1 vzdump 100 --storage data)" "*exit [!0]*" "so is a backup"
is "$(run node1 qm destroy 100)" "*pvesm adopt data*exit [!0]*" "and the VM is not destroyed without its disk"
is "$(run node1 pvesm adopt data)" "*--force 1*exit [!0]*" "the empty mount point is adopted only by force"
soon 30 "0 unmounted" "a node that has never mounted it does not use it either" state node2 data
same "$(on node1 ls -A $work/data; on node2 ls -A $work/data 2> /dev/null)" "" "nothing was created on either node"

# --- another medium ---------------------------------------------------------------------------------
insert node1 two data
soon 30 "*storage-medium *pvesm adopt data --node node1*" "another disk is a finding" about data
on node2 pvesm adopt data --node node1; same "$(state node1 data)" "1 ok" "the printed command adopts it"
eject node1 data && insert node1 one data && on node1 pvesm adopt data && quietly node1 qm destroy 100
same "$(on node1 find $work -name 'vm-*')" "" "back on the first disk, the VM is destroyed with its image"
eject node1 data

# --- a wrong option ---------------------------------------------------------------------------------
quietly node1 pvesm add dir forgot --path /mnt/shared/forgot --content images && create node1 101 forgot
soon 30 "storage-is-shared *" "a share without the option is found" about forgot
is "$(run node1 pvesr create-local-job 101-0 node2)" "*pvesm set forgot --shared 1*exit [!0]*" "a replication job is refused"
quietly node1 qm start 101
is "$(run node1 qm migrate 101 node2 --online --with-local-disks)" "*pvesm set forgot --shared 1*exit [!0]*" "so is a live copy of the disk onto itself"
quietly node1 qm stop 101
caught_up node2
is "$(run node2 pvesm free forgot:101/vm-101-disk-0.raw)" "*VM 101*exit [!0]*" "the other node does not delete the disk"
quietly node1 pvesm set forgot --shared 1 && quietly node1 qm migrate 101 node2; ok "the advised command works"

quietly node1 pvesm add dir own --path $work/own --content images && create node1 102 own && caught_up node2 &&
    quietly node2 pvesm alloc own 102 vm-102-disk-0.raw 1M && quietly node1 pvesm set own --shared 1
soon 30 "storage-not-shared *pvesm set own --shared 0" "local directories with the option are found" about own
soon 30 "*each have their own*" "a migration onto the other node's stale file is refused" run node1 qm migrate 102 node2 --dry-run
[ "${2:-}" != short ] || exit 0

# --- late mounts, copies, and storages written by hand ----------------------------------------------
quietly node1 pvesm add dir late --path $work/late --content images --nodes node1 && insert node1 two late
quietly node1 pvesm alloc late 103 '' 1M; ok "a file system that is mounted over an empty storage needs no command"
within 30 on node1 grep -q "^late .*\"mount\":\"$work/late\"" /etc/pve/priv/storage-media && eject node1 late
soon 30 "0 unmounted" "from then on it is expected" state node1 late

quietly node1 pvesm remove late
is "$(run node1 pvesm add dir late --path $work/late --content images --nodes node1)" "*pvesm adopt late*exit 0" "it is removed and added again, with a warning"
same "$(state node1 late)" "0 unmounted" "and still waits for its mount"

on node1 mkdir $work/disks $work/dumps && insert node1 disks parts/images && insert node1 dumps parts/dump &&
    quietly node1 pvesm add dir parts --path $work/parts --content images,backup --nodes node1 && create node1 108 parts && eject node1 parts/dump
is "$(run node1 vzdump 108 --storage parts)" "*not mounted at '$work/parts/dump'*exit [!0]*" "a backup needs the mount of its own directory"
quietly node1 pvesm alloc parts 109 '' 1M; ok "disks do not"
eject node1 parts/images
is "$(run node1 qm destroy 108)" "*not mounted at '$work/parts/images'*exit [!0]*" "without theirs, the storage is inactive"
same "$(on node1 find $work/parts -mindepth 2)" "" "nothing was written beneath these mount points"
insert node1 disks parts/images && quietly node1 pvesm adopt parts --force 1 && quietly node1 vzdump 108 --storage parts
ok "the printed command accepts a plain directory"
eject node1 parts/images

for node in node1 node2; do on $node sh -c 'mkdir "$0" && cp /mnt/shared/.quorate-medium "$0"' $work/cloned; done
quietly node1 pvesm add dir cloned --path $work/cloned --content images --nodes node1,node2 && create node1 104 cloned &&
    within 30 on node1 grep -q '^cloned .*"lacks"' /etc/pve/priv/storage-media && on node1 pvesr create-local-job 104-0 node2 --schedule yearly &&
    within 90 on node1 pvesr run 104-0
ok "copies of one medium do not count as shared"

on node1 sh -c 'printf "\ndir: typed\n\tpath %s\n\tcontent images\n\tnodes node1\n" "$0" >> /etc/pve/storage.cfg' $work/typed
soon 30 "1 unproven" "an empty directory that was written by hand is active" state node1 typed
is "$(about typed)" "storage-unmarked *" "and listed"
on node1 sh -c 'echo "virtio0: typed:107/vm-107-disk-0.raw" > /etc/pve/qemu-server/107.conf'
is "$(run node1 qm destroy 107)" "*pvesm adopt typed*exit [!0]*" "it does not prove that a VM's disk is missing"
quietly node1 pvesm alloc typed 105 '' 1M
soon 30 "1 ok" "its first volume gets it a mark" state node1 typed
within 30 on node1 grep -q '^typed ' /etc/pve/priv/storage-media
is "$(run node1 qm destroy 107)" "*pvesm adopt typed*exit [!0]*" "which proves nothing about that disk either"
quietly node1 pvesm adopt typed && quietly node1 qm destroy 107; ok "the printed command does"
on node1 sh -c 'sed "s,/typed$,/typo," /etc/pve/storage.cfg > /run/new; cp /run/new /etc/pve/storage.cfg'
soon 30 "0 other" "a mistyped path is not used" state node1 typed
on node1 test ! -e $work/typo; ok "or created"

# --- HA ---------------------------------------------------------------------------------------------
quietly node1 ha-manager add vm:104 && quietly node1 ha-manager add vm:102 2> /dev/null && within 90 ha_has_started node1 102 104 &&
    within 90 on node1 pvesr run 104-0
ok "two HA VMs run" || exit
on node1 sh -c 'mv "$0" "$0.dead" && mkdir "$0" && pkill -KILL -F /run/qemu-server/104.pid' $work/cloned
within 180 guest_runs_on 104 node2; ok "a VM whose pool was emptied is recovered from its replica"
on node1 pvesm adopt cloned && within 120 on node2 pvesr run 104-0; ok "after the printed command, its job refills the pool"
quietly node1 pvesm add dir nas --path /mnt/shared/nas --content images --shared 1 && create node1 106 nas && quietly node1 ha-manager add vm:106 &&
    within 90 ha_has_started node1 106
lab power off node1
on node2 rm /mnt/shared/nas/.quorate-medium
within 120 ha_says node2 'vm:102.*recovery' && during 10 guest_is_nowhere 102; ok "HA does not start a VM on another node's stale file"
is "$(on node2 ha-manager explain vm:102)" "*each have their own*" "and gives the reason"
on node2 pvesm adopt nas
soon 30 "1 ok" "a share that one node adopts returns on the others" state node3 nas
within 120 guest_runs_on 106 node2 node3; ok "and HA recovers the VMs of a node that has missed that"
