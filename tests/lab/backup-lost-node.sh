#!/bin/bash
# A node is lost during a backup, and with the only disks of its VMs: the partial archive is deleted, and the VMs are
# restored under their IDs on another node.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup-lib.sh"
lab_up 3 --profile steady --storage nfs
n() { on node2 "$@"; }
n pvesm set shared --content images,backup && n pvesm set nfs --content images,backup
dump=/mnt/shared/dump
has_no_partial() { ! is_writing node2 $dump "$1" > /dev/null 2>&1; }
node_of() { n sh -c 'ls /etc/pve/nodes/*/qemu-server/"$0".conf' "$1" | cut -d / -f 5; }
has_data() { n qemu-io -U -r -f raw -c 'read -q -P 51 5M 2M' "$(path_of node2 "$1" virtio0)"; }
create() { # VMID STORAGE
    guest_create_idle node1 "$1" --virtio0 "$2:0.03125" "${@:3}" > /dev/null && fill node1 "$(path_of node1 "$1" virtio0)" raw
}

# 100 fails over. 101 is under HA and 102 is not; 103 has a replica, and 104 a disk that no backup has.
create 100 shared && create 101 local && create 102 local && create 103 local && create 104 local --virtio1 local:0.01,backup=0 &&
    on node1 sh -c 'vzdump 101 102 103 104 --storage shared --quiet && pvesr create-local-job 103-0 node2 --schedule yearly &&
        ha-manager add vm:100 && ha-manager add vm:101 && qm start 102' > /dev/null 2>&1 &&
    within 90 ha_has_started node1 100 && within 90 ha_has_started node1 101 && within 90 job_copied_since node1 103-0 0
ok "five VMs on one node" || exit 1
restore() { run node2 qmrestore "$(newest node2 shared "$1")" "$1" --force "${@:2}"; }
is "$(restore 104)" "*already exists on node 'node1': restore it there*exit [!0]*" "a restore does not take a VM from an online node"

n pvesh create /cluster/backup --id pinned --node node1 --vmid 100 --storage shared --schedule 2100-01-01
on node1 sh -c 'setsid vzdump 100 --storage shared --bwlimit 64 > /dev/null 2>&1 < /dev/null &'
within 60 is_writing node2 $dump 100 > /dev/null && lab power off node1
within 120 guest_runs_on 100 node2 node3; ok "a VM fails over during its backup"
within 90 has_no_partial 100; ok "its new node deletes the partial archive ($took_ms ms)"
n pvesh set /cluster/backup/pinned --schedule "$(n date -d '+8 seconds' '+%F %T')"
soon 60 "*1 of 1 backups failed; VM 100: it is on node*but the job is only for node 'node1'*" "a job for its old node fails" \
    n pvesh get /cluster/backup/pinned --output-format json

within 60 ha_says node2 'vm:101 (node1, recovery'
is "$(restore 101)" "*stays on node 'node1'*has moved from the offline node*exit 0" "a VM that HA has fenced is restored on another node"
has_data 101; ok "with its data"
within 90 guest_runs_on 101 node2; ok "HA starts it there" || n ha-manager explain vm:101 | sed 's/^/# /'

is "$(restore 102)" "*may still run on node 'node1'*qm recover 102 --node-is-off node1*exit [!0]*" "a VM that may still run is refused"
n qm recover 102 --node-is-off node1 > /dev/null 2>&1
is "$(restore 102 --start 1)" "*exit 0" "until the node is declared off"
within 60 guest_runs_on 102 node2; ok "it then runs"

n sh -c 'head -c 200K "$(pvesm path "$0")" > /run/cut.vma' "$(newest node2 shared 104)"
is "$(run node2 qmrestore /run/cut.vma 104 --force) $(node_of 104)" "*exit [!0]* node1" "a restore that fails leaves the VM on its node"
same "$(n pvesm list local --vmid 104 | grep -c vm-104)" 0 "and no volume"
is "$(restore 104) $(node_of 104)" "*exit 0 node2" "a stopped VM is restored"
isnt "$(n qm config 104)" "*unused*" "without the disks that are not there"

is "$(restore 103)" "*its copy on this node becomes an unused disk*exit 0" "a replica is kept beside the restored disk"
n qm start 103 > /dev/null && has_data 103; ok "that VM starts"

lab power on node1
within 180 n pvesr run --id 103-0; ok "its job continues when the node returns" || n pvesr status | sed 's/^/# /'
guest_runs_on 101 node2 && guest_runs_on 102 node2; ok "and the VMs stay where they are"

on node1 sh -c 'for disk in 101/vm-101-disk-0 102/vm-102-disk-0 104/vm-104-disk-0 104/vm-104-disk-1; do pvesm free "local:$disk.raw" || exit; done' > /dev/null
ok "their old disks are still on that node, and can be freed"

# --- a server that pauses ---------------------------------------------------------------------------
n vzdump 102 --storage nfs --bwlimit 512 --quiet &
has_begun() { [ -n "$(find "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/servers/nfs/export" -name '*.dat')" ]; }
within 60 has_begun && lab server stop nfs && sleep 20 && lab server cont nfs
wait $!; ok "a backup outlasts a pause of its NFS server"
