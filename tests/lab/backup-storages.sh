#!/bin/bash
# Backup and restore on each type of storage that the lab has; templates and snapshots; a worker that is killed at random
# points; and a target that hangs for good. Usage: backup-storages.sh BUILD [KILLS]
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup-lib.sh"
kills=${2:-100} storages=btrfs,nfs,iscsi dump=/var/lib/vz/dump
command -v zfs-fuse > /dev/null && storages+=,zfs
lab_up 1 --profile steady --storage "shared,$storages"
n() { on node1 "$@"; }
n pvesm set nfs --content images,backup

n qm create 100 --memory 32 "${guest_idle[@]}" --virtio0 local:0.0625 --ide2 local:cloudinit > /dev/null && original=$(path_of node1 100 virtio0) &&
    fill node1 "$original" raw && n vzdump 100 --quiet --storage nfs --compress zstd --protected 1
seed=$(newest node1 nfs 100)
is "$(run node1 qmrestore "$seed" --verify)" "*SHA-256 matches*exit 0" "an archive is written to NFS, and read from there"

# has_original VMID: its newest archive
has_original() { unpack node1 "$(newest node1 local "$1")" /var/lib/vz/x && n cmp -n 64M /var/lib/vz/x/drive-virtio0.raw "$original"; }
vmid=101
for storage in shared ${storages//,/ }; do
    if [ "$storage" = iscsi ]; then # LUNs cannot be allocated
        n qm create $vmid --memory 32 "${guest_idle[@]}" --virtio0 "$(n pvesm list iscsi | awk 'NR == 2 { print $1 }')" > /dev/null &&
            fill node1 "$(path_of node1 $vmid virtio0)" raw
        is "$(run node1 qmrestore "$seed" 199 --storage iscsi)" "*iscsi*exit *" "iscsi: a restore is refused"
    else
        is "$(run node1 qmrestore "$seed" $vmid --storage "$storage")" "*exit 0" "$storage: restored"
    fi
    n vzdump $vmid --quiet --compress zstd && has_original $vmid; ok "$storage: the stopped VM is backed up"
    n qm start $vmid > /dev/null && n vzdump $vmid --quiet --compress zstd && has_original $vmid && is_released node1 $vmid
    ok "$storage: the running VM is backed up"
    n qm stop $vmid > /dev/null
    vmid=$((vmid + 1))
done

# --- EFI variables and a TPM of a running VM ----------------------------------------------------------
n qm create 110 --memory 32 --freeze 1 --bios ovmf --efidisk0 local:1,format=qcow2 --tpmstate0 local:1,version=v2.0 > /dev/null &&
    n qm start 110 > /dev/null && n vzdump 110 --quiet && n qmrestore "$(newest node1 local 110)" 111 > /dev/null
is "$(n qm status 110 --verbose)" "*qmpstatus: prelaunch*" "a paused VM stays paused"
same_image node1 "$(path_of node1 110 efidisk0)" qcow2 "$(path_of node1 111 efidisk0)" qcow2 &&
    n cmp -n "$(n stat -c %s "$(path_of node1 110 tpmstate0)")" "$(path_of node1 110 tpmstate0)" "$(path_of node1 111 tpmstate0)"; ok "its EFI variables and TPM state are restored"
n qm stop 110 > /dev/null && n qm start 111 > /dev/null && n qm stop 111 > /dev/null; ok "and the copy starts"

# --- snapshots and templates --------------------------------------------------------------------------
n qm create 120 --memory 32 --virtio0 local:0.01,format=qcow2 > /dev/null && n vzdump 120 --quiet &&
    n qm set 120 --virtio1 local:0.01,format=qcow2 > /dev/null && n qm snapshot 120 old > /dev/null
is "$(run node1 qmrestore "$(newest node1 local 120)" 120 --force)" "*exit 0" "a VM with a snapshot is replaced"
same "$(n grep -c '^\[' /etc/pve/qemu-server/120.conf)$(n qemu-img snapshot -l "$(path_of node1 120 unused0)")" 0 "the snapshot is gone, also from the disk that stays"
n qm template 120 > /dev/null && n vzdump 120 --quiet && n qmrestore "$(newest node1 local 120)" 121 > /dev/null
is "$(n qm config 121)" "*template: 1*base-121-disk-0.qcow2*" "a template is restored as a template"
n qm clone 121 122 > /dev/null
is "$(run node1 qmrestore "$(newest node1 local 120)" 121 --force)" "*122*exit 1" "and is not replaced while it has a linked clone"

# --- a killed restore ---------------------------------------------------------------------------------
state() { n cat /etc/pve/qemu-server/100.conf; n pvesm list local --vmid 100 --content images; n sha256sum "$original"; }
before=$(state)
for signal in TERM KILL; do
    n qmrestore "$seed" 100 --force --bwlimit 64 > /dev/null 2>&1 &
    within 60 lab_says "*vm-100-disk-1*" n pvesm list local --vmid 100 && n kill -$signal "$(n pgrep -n -f 'task run UPID:.*:qmrestore:')"
    wait $!
    soon 70 "$before" "a restore that gets SIG$signal leaves the old VM, and no volume" state
done

# --- a directory as the target ---------------------------------------------------------------------------
dumpdir='/var/lib/vz/a b:c'
n mkdir "$dumpdir" && n sh -c 'setsid vzdump 100 --dumpdir "$0" --bwlimit 64 > /dev/null 2>&1 &' "$dumpdir" &&
    within 60 is_writing node1 "$dumpdir" 100 && n sh -c 'kill -KILL "-$0"' "$(worker_pid node1)"
soon 120 "" "the partial archive of a killed backup is deleted from a dumpdir" n find "$dumpdir" -name '*.dat'
within 60 is_unlocked node1 100
unreadable=$dumpdir/vzdump-qemu-100-2020_01_01-00_00_00.vma
n ln -s /proc/self/mem "$unreadable" # reading its start gives EIO
is "$(run node1 vzdump 100 --dumpdir "$dumpdir" --prune-backups keep-last=1)" "*keeping '$unreadable'*Input/output error*exit 0" \
    "retention keeps an archive that it cannot read"

# --- a partial archive is never listed ------------------------------------------------------------------
n qm start 100 > /dev/null
start=$(now_ms); n vzdump 100 --quiet --compress zstd; span_ms=$(($(now_ms) - start)) stuck=0
for _ in $(seq "$kills"); do
    at_ms=$((RANDOM % span_ms))
    n bash -c 'vzdump 100 --compress zstd > /dev/null 2>&1 & sleep "$0"
        worker=$(pgrep -n -f "^quorate task run UPID:.*:vzdump:") && kill -KILL -- "-$worker"; wait' \
        "$(printf %d.%03d $((at_ms / 1000)) $((at_ms % 1000)))"
    within 10 is_released node1 100 || stuck=$((stuck + 1))
done
same "$stuck" 0 "after each of $kills kills the VM is released within 10 s"
bad=0
for archive in $(archives node1 local 100); do n qmrestore "$archive" --verify > /dev/null || bad=$((bad + 1)); done
same "$bad" 0 "all $(archives node1 local 100 | wc -l) listed archives verify"

# --- a target that hangs for good -----------------------------------------------------------------------
n sh -c 'rm -f "$0"/*.dat' $dump
said=$({ within 60 is_writing node1 $dump 100 && n kill -STOP "$(helper_pid node1)"; } & run node1 vzdump 100 --bwlimit 64)
is "$said" "*no progress for 120 s*exit 1" "a backup without progress is given up"
is_released node1 100; ok "and the VM is released"
