#!/bin/bash
# New space on thick LVM reads as zero (D6), although every free extent holds old data. tests/host/kernel.sh has the device mapper.
# shellcheck disable=SC2016 # the host expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1

tools=/run/lvm-tools group=space$$
pv=$(on node1 sh -c 'yes secret | head -c 101M > "$0" && losetup --find --show "$0"' /var/lib/vz/pv.img)
[[ $pv == /dev/loop* ]]; ok "a loop device is full of old data" || exit
on node1 mkdir $tools
lab exec node1 -- tee $tools/script < "$(dirname "$0")/lvm-without-mapper" > /dev/null
on node1 sh -c 'cd "$0" && chmod +x script && for name in lvchange lvcreate lvextend lvremove lvs vgchange vgcreate vgs; do ln -s script $name; done' $tools
n() { on node1 env "LVM_PV=$pv" sh -c 'PATH=$0:$PATH exec "$@"' $tools "$@"; }
quiet() { n "$@" > /dev/null 2>&1; }
volumes() { n lvs --noheadings --nosuffix --units m -o lv_name,lv_size $group | sed 's/\.00$//' | xargs; }
# The bytes other than zero in a volume, read through the physical volume.
content() {
    n sh -c 'lvs --noheadings -o seg_pe_ranges "$0" | sed "s/.*://; s/-/ /" | while read -r first last; do
        dd if="$LVM_PV" bs=1M skip=$((1 + first * 4)) count=$(((last - first + 1) * 4)) status=none; done | tr -d "\0" | head -c 64' "$group/$1"
}

quiet vgcreate $group "$pv" && quiet pvesm add lvm san --vgname $group; ok "it becomes a storage"
quiet qm create 100 --memory 32 --scsi0 san:0.005 --tpmstate0 san:1
same "$(volumes): $(content vm-100-disk-0)$(content vm-100-disk-1)" "vm-100-disk-0 8 vm-100-disk-1 4: " "new volumes are zero, with their rounding"

n sh -c 'printf mine | dd of="$0" conv=fsync status=none' /dev/$group/vm-100-disk-0
quiet qm resize 100 scsi0 +5M
same "$(volumes): $(content vm-100-disk-0)" "vm-100-disk-0 16 vm-100-disk-1 4: mine" "a disk that grows by a second segment has only its own data"

n sh -c 'echo "kill -KILL \$2" > "$0"' $tools/hook
quiet qm resize 100 scsi0 48M; quiet pvesm alloc san 100 vm-100-disk-7 32M
n rm $tools/hook
is "$(volumes)" "vm-100-disk-0 16 vm-100-disk-1 4 zeroing.node1.0 32" "a resize and an allocation are killed before they have zeroed"
quiet qm rescan --vmid 100
isnt "$(n qm config 100; n pvesm list san)" "*@(48M|zeroing|disk-7)*" "a rescan finds none of that space"
quiet qm resize 100 scsi0 72M
same "$(volumes): $(content vm-100-disk-0)" "vm-100-disk-0 72 vm-100-disk-1 4: mine" "the next resize gets the space back, and zeroes it"

n sh -c 'truncate -s 5M "$0" && printf image | dd of="$0" conv=notrunc status=none' /var/lib/vz/image.raw
quiet qm set 100 --scsi1 san:0,import-from=/var/lib/vz/image.raw
same "$(content vm-100-disk-2)" image "the target of a copy has no old data in its holes or its rounding"

quiet lvcreate --size 12M --name zeroing.node2.0 --setautoactivation n $group
is "$(n pvesm alloc san 100 vm-100-disk-8 8M 2>&1)" "*lvremove $group/zeroing.node2.0*" "another node's scratch volume stays, and is named if it takes the room"
quiet lvremove -f $group/zeroing.node2.0

quiet vgchange --uuid $group
# A probe during that change fails, and the storage is then lost until the next one.
within 60 lab_says "*another pool*" n pvesm list san
is "$(n qm destroy 100 2>&1; volumes)" "*another pool*pvesm adopt san*vm-100-disk-0*" "another group with the same name is not used"
quiet pvesm adopt san && within 30 quiet pvesm list san; ok "until it is adopted"

quiet pvesm set san --saferemove 1 && quiet qm destroy 100
same "$? $(volumes) $(n grep -c -a -e mine -e image "$pv" | head -n 1)" "0  0" "saferemove still wipes the disks of a destroyed VM"
quiet pvesm remove san
n sh -c 'for link in /dev/$0/*; do [ ! -e "$link" ] || losetup -d "$link"; done; rm -r "/dev/$0" "$1" /var/lib/vz/pv.img /var/lib/vz/image.raw
    losetup -d "$LVM_PV"' $group $tools
