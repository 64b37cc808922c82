#!/bin/bash
# A node creates and destroys storage on its disks, and refuses disks that are in use. The disks are loop devices of this test.
# The lab's kernel may lack the device mapper: logical volumes and thin pools are in tests/host/san.sh.
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup-lib.sh"
lab_up 1 --profile steady --storage zfs
n() { on node1 "$@"; }
disks() { run node1 pvesh "$1" "/nodes/node1/disks/$2" "${@:3}"; } # VERB PATH [options]
list() { n pvesh get "/nodes/node1/disks/$1" --output-format json | jq -c "$2"; }
storage() { n pvesh get /storage --output-format json | jq -c ".[] | select(.storage == \"$1\") | $2"; }
new_disk() { n sh -c 'truncate -s 320M "$0" && losetup --find --show --partscan "$0"' "/var/lib/vz/$1.img"; }
signatures() { n wipefs --no-act --noheadings --output TYPE "$@" | sort -u | xargs; }
n sh -c 'mount -o remount,rw /etc && mkdir -p /etc/systemd/system /etc/lvm /mnt/pve && mount -t tmpfs units /etc/systemd/system &&
    mount -t tmpfs lvm /etc/lvm && mount -t tmpfs mounts /mnt/pve'
a=$(new_disk a) b=$(new_disk b)
[[ $a == /dev/loop* && $b == /dev/loop* ]];     ok "two loop devices" || exit
n sh -c 'echo "devices { global_filter = [ \"a|^$0\$|\", \"a|^$1\$|\", \"r|.*|\" ] }" > /etc/lvm/lvm.conf' "$a" "$b"

# Before anything is wiped.
same "$(list list .)$(n find /dev -xtype b -not -name 'loop*' -not -lname '*loop*' -exec test -b {} \; -print)" "[]" "the machine's disks are hidden" || exit

# --- bad requests -----------------------------------------------------------------------------------
is "$(disks set wipedisk --disk /var/lib/vz/a.img)" "*not a disk*exit [!0]*" "a file is not a disk"
is "$(disks create zfs --name one --raidlevel mirror --devices "$a")" "*at least 2 disks*" "a mirror needs two disks"
is "$(disks create zfs --name one --raidlevel mirror --devices "$a,$a")" "*given twice*" "which differ"
is "$(disks create lvm --name local --device "$a" --add_storage 1)" "*already defined for something else*" "a storage ID is not taken over"
n pveum user add ada@pve && n pveum role add Host --privs Sys.Modify && n pveum acl modify / --users ada@pve --roles Host
token=$(n pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
as_ada() { n curl -sk -w ' %{http_code}' -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -X "$1" "https://127.0.0.1:8006/api2/json/nodes/node1/disks/$2" "${@:3}"; }
is "$(as_ada PUT wipedisk -d "disk=$a")" "* 403" "only root wipes a disk"
is "$(as_ada POST lvm -d "device=$a" -d name=one -d add_storage=1)" "*Datastore.Allocate* 403" "add_storage needs its own privilege"

# --- disks in use -----------------------------------------------------------------------------------
n qm create 100 --memory 32 --scsi0 "$a" > /dev/null
is "$(disks set wipedisk --disk "$a")" "*is scsi0 of VM 100*exit [!0]*" "the disk of a stopped VM is refused"
n qm destroy 100 > /dev/null
is "$(run node1 sh -c 'exec 7< "$0"; pvesh create /nodes/node1/disks/initgpt --disk "$0"; exit' "$a")" "*process * has $a open*exit [!0]*" "so is an open disk"
n sh -c 'mkfs.ext4 -q "$0" && mkdir /run/a && mount "$0" /run/a' "$a"
is "$(disks set wipedisk --disk "$a")" "*is in use: it is mounted*exit [!0]*" "and a mounted one"
n umount /run/a
is "$(disks create directory --name one --device "$a")" "*contains ext4; wipe it first*" "a file system is not overwritten"
is "$(disks set wipedisk --disk "$a") $(signatures "$a")" "*exit 0 " "until it is wiped"
uuid=01234567-89ab-4def-8123-456789abcdef
is "$(disks create initgpt --disk "$a" --uuid $uuid) $(n blkid -p -o value -s PTUUID "$a")" "*exit 0 $uuid" "initgpt writes a GPT"

# --- directories ------------------------------------------------------------------------------------
for filesystem in ext4 xfs; do
    is "$(disks create directory --name my-dir --device "$a" --filesystem $filesystem --add_storage 1)" "*exit 0" "$filesystem: a directory is created"
    same "$(n findmnt -no SOURCE,FSTYPE /mnt/pve/my-dir | xargs)" "${a}p1 $filesystem" "and mounted"
    same "$(list directory 'map([.path, .type])') $(storage my-dir '[.nodes, .is_mountpoint]')" \
        "[[\"/mnt/pve/my-dir\",\"$filesystem\"]] [\"node1\",\"1\"]" "and listed, with its storage"
    within 30 n qm create 100 --memory 32 --scsi0 my-dir:0.01 > /dev/null
    is "$(disks delete directory/my-dir)" "*is scsi0 of VM 100*exit [!0]*" "it stays while a VM has a disk there"
    is "$(disks set wipedisk --disk "$a")" "*holds storage 'my-dir'*exit [!0]*" "and so does its disk"
    n qm destroy 100 > /dev/null
    is "$(disks delete directory/my-dir --cleanup-config 1 --cleanup-disks 1)" "*exit 0" "then it is removed"
    same "$(list directory .)$(storage my-dir .)$(signatures "${a}p1")" "[]" "with its unit, storage and file system"
    is "$(disks create lvm --name one --device "$a")" "*has partitions*" "a partitioned disk is refused"
    is "$(disks set wipedisk --disk "$a") $(n ls "${a}p1" 2> /dev/null)" "*exit 0 " "wiping removes the partition"
done

# --- LVM --------------------------------------------------------------------------------------------
n pvesm add lvm one --vgname one --nodes other
is "$(disks create lvm --name one --device "$a" --add_storage 1)" "*exit 0" "a volume group is created"
same "$(list lvm '.children | map([.name, .lvcount, .children[0].name])') $(storage one .nodes)" "[[\"one\",0,\"$a\"]] \"other,node1\"" \
    "and listed, and the node is added to the storage"
is "$(disks create lvmthin --name one --device "$b")" "*volume group 'one' already exists*" "its name is taken"
is "$(disks set wipedisk --disk "$a")" "*holds storage 'one'*exit [!0]*" "its disk is refused although no volume is active"
is "$(disks delete lvm/one --cleanup-config 1 --cleanup-disks 1)" "*exit 0" "it is removed"
same "$(list lvm .children) $(storage one .nodes) $(signatures "$a")" '[] "other" ' "and the storage keeps its other node"
if ! grep -q device-mapper /proc/misc; then
    is "$(disks create lvmthin --name thin --device "$a") $(signatures "$a")" "*lvcreate*exit [!0]* " "a failed creation leaves the disk empty"
fi
same "$(list lvmthin .)" "[]" "there is no thin pool"

# --- ZFS --------------------------------------------------------------------------------------------
is "$(disks create zfs --name labmirror --raidlevel mirror --devices "$a,$b" --compression gzip --add_storage 1)" "*exit 0" "a ZFS mirror is created"
is "$(list zfs/labmirror '[.state, .children[0].children[0].name]') $(n zfs get -H -o value compression labmirror) $(storage labmirror .pool)" \
    '?"ONLINE","mirror-0"? gzip "labmirror"' "with its layout, compression and storage"
is "$(disks set wipedisk --disk "$b")" "*is in use*exit [!0]*" "its disks are refused"
is "$(disks delete zfs/labmirror --cleanup-config 1 --cleanup-disks 1)" "*exit 0" "it is destroyed"
same "$(list zfs 'map(.name)')$(storage labmirror .)$(signatures "$a" "$b")" '["tank"]' "with its storage and labels"
n losetup -d "$a" "$b"
n rmdir /labmirror 2> /dev/null || :
