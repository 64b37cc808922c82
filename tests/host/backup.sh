#!/bin/bash
# Backup and restore of disks on LVM, LVM-thin and zvols, of a stopped and of a running VM. On one node.
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../lab/backup-lib.sh"
bed_up 1 --storage zfs

does() { local said; said=$(on node1 bash -ec "$@" 2>&1) || { echo "# ${said//$'\n'/$'\n# '}"; return 1; }; }
pattern=/srv/pattern.raw

# The free extents hold old data, which a restored disk must not show.
does 'vgcreate vg /dev/vdc; lvcreate -L 32M -T vg/data
    lvcreate -L 40M -n old vg; yes old | dd of=/dev/vg/old bs=1M count=40 iflag=fullblock oflag=direct; lvremove -f vg/old
    pvesm add lvm thick --vgname vg --nodes node1; pvesm add lvmthin thin --vgname vg --thinpool data --nodes node1
    truncate -s 4M "$0"
    for run in 0:2 3:20 515:1 1023:1; do dd if=/dev/urandom of="$0" bs=4k seek=${run%:*} count=${run#*:} conv=notrunc; done' $pattern
ok "a volume group and a thin pool are storages" || exit
import=0,import-from=$pattern,format=raw
counter_create node1 100 zfs --virtio1 "thick:$import" --virtio2 "thin:$import" --virtio3 "zfs:$import"
ok "a VM has a disk on each type of storage" || exit

# compare VMID KEY ARGUMENTS...: cmp with that disk as the last argument
compare() {
    does 'case $0 in thi*) lvchange -ay -K "vg/${0#*:}" ;; esac; cmp "$@" "$(pvesm path "$0")"' "$(volume_of node1 "$1" "$2")" "${@:3}"
}
has_pattern() { compare "$1" virtio1 $pattern && compare "$1" virtio2 $pattern && compare "$1" virtio3 $pattern; } # VMID
storages_of() { on node1 qm config "$1" | sed -n 's/^virtio.: \([a-z]*\):.*/\1/p' | xargs; }

# --- a stopped VM ---------------------------------------------------------------------------------
does 'lvchange -an --select "lv_name=~^vm-100-"; vzdump 100 --compress zstd'; ok "a stopped VM with inactive volumes is backed up"
does 'qmrestore "$0" 101' "$(newest node1 local 100)"; ok "and restored" || exit
same "$(storages_of 101)" "zfs thick thin zfs" "each disk is on its former storage"
has_pattern 101; ok "and is identical, its holes too"

# --- a running VM ---------------------------------------------------------------------------------
on node1 qm start 100 && counter_advances node1 "$(path_of node1 100 virtio0)" 1; ok "the VM runs and writes" || exit
does 'vzdump 100 --bwlimit 2048 &
    until ls /var/lib/vz/dump/*.dat 2> /dev/null; do kill -0 $!; sleep 0.05; done
    helper=$(pgrep -n -f "^quorate backup-helper"); kill -STOP "$helper"
    for disk in 1 2 3; do
        pvesh create /nodes/node1/qemu/100/monitor --command "qemu-io -d virtio$disk/virtio-backend \"write -q -P 99 0 4M\""
    done
    kill -CONT "$helper"; wait $!'
ok "it is backed up while its disks are overwritten"
is_released node1 100 && counter_advances node1 "$(path_of node1 100 virtio0)" 1; ok "it is released, and still writes"
on node1 qm stop 100
does 'head -c 4M /dev/zero | tr "\0" c > /srv/written.raw' &&
    compare 100 virtio1 /srv/written.raw && compare 100 virtio2 /srv/written.raw && compare 100 virtio3 /srv/written.raw
ok "its disks have the new data"

does 'qmrestore "$0" 101 --force --storage thick' "$(newest node1 local 100)"; ok "the archive replaces the other VM, on LVM" || exit
has_pattern 101; ok "the disks are as they were when the backup began"
compare 101 virtio0 -n 512 /srv/counter.raw && [ "$(counter_read node1 "$(path_of node1 101 virtio0)" 1)" -gt 0 ]
ok "the boot disk has what the VM had written"
compare 101 virtio0 -i 3M -n 1M /dev/zero; ok "and zeros where its volume was rounded up to an extent"
same "$(on node1 sh -c 'for storage in thick thin zfs; do pvesm list $storage --vmid 101 | grep -c disk; done' | xargs)" "4 0 0" \
    "the replaced volumes are deleted"

# --- EFI variables and TPM state, whose volumes are larger than their content ------------------------
does 'qm create 110 --memory 16 --bios ovmf --efidisk0 thin:1,efitype=4m --tpmstate0 thick:1,version=v2.0; vzdump 110' &&
    does 'qmrestore "$0" 111 --storage zfs' "$(newest node1 local 110)"
ok "a VM with an EFI disk and a TPM is backed up and restored"
compare 110 efidisk0 -n 528K "$(path_of node1 111 efidisk0)" && compare 110 tpmstate0 -n 4M "$(path_of node1 111 tpmstate0)"
ok "with the content of both"
