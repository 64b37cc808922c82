#!/bin/bash
# Storages as administrators set them up: an iSCSI target that checks the initiator name and CHAP, renumbered LUNs,
# qcow2 in logical volumes, Samba, and an external Ceph with the files of Proxmox VE, dead clients and CephFS (if Ceph is
# installed: tools/deps ceph). The kernel's clients are in tests/host/san.sh and ceph.sh.
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup-lib.sh"
ceph=(); command -v ceph-osd > /dev/null && ceph=(--storage "shared,rbd")
lab_up 1 --profile steady "${ceph[@]}"
n() { on node1 "$@"; }
work=/var/lib/vz/work
n mkdir -p $work

is "$(n pvesh get /cluster/storage-types --output-format json | jq -c '.[] | select(.type == "nfs") | [.supported, .required]')" \
    '\[1,"export,path,server"]' "the API describes the storage types"

# --- iSCSI ------------------------------------------------------------------------------------------
initiator=iqn.2026-01.test.quorate:node1 target=iqn.2026-01.test.quorate:san password='pass%word@12'
tgt() { n tgtadm --lld iscsi "$@"; }
add_lun() { tgt -m logicalunit -o new -t 1 -l "$1" -b "$work/$2" && tgt -m logicalunit -o update -t 1 -l "$1" -P "scsi_id=$2"; } # LUN FILE
n sh -c 'mount -o remount,rw /etc && mkdir -p /etc/iscsi && printf "# a comment\nInitiatorName=$0\n" > /etc/iscsi/initiatorname.iscsi &&
    cd "$1" && head -c 4M /dev/urandom > aaaa && head -c 4M /dev/urandom > bbbb' $initiator $work
n sh -c 'setsid tgtd -f --iscsi portal=10.77.0.1:3260 > /dev/null 2>&1 &'
within 30 tgt -m target -o new -t 1 -T $target && add_lun 1 aaaa && add_lun 2 bbbb && tgt -m target -o bind -t 1 -Q $initiator &&
    tgt -m account -o new -u ada -p "$password" && tgt -m account -o bind -t 1 -u ada
ok "a target admits one initiator, with CHAP"
n pvesm add iscsi san --portal 10.77.0.1 --target $target --username ada --password wrong-password --disable 1 &&
    n pvesm set san --disable 0
is "$(run node1 pvesm list san)" "*exit [!0]*" "a wrong password is refused"
n pvesm set san --password "$password"
soon 60 "*san:0.0.1.scsi-36*san:0.0.2.scsi-36*" "LUNs are listed with their WWIDs" n pvesm list san
lun() { n pvesm list san | grep -o "^san:0.0.$1.[^ ]*"; }
first=$(lun 1) second=$(lun 2)
n qm create 100 --memory 32 "${guest_idle[@]}" --scsihw virtio-scsi-pci --scsi0 "$first" > /dev/null
has_data() { unpack node1 "$(newest node1 local 100)" $work/x && n cmp "$work/x/drive-$1.raw" "$work/$2"; } # KEY FILE
n vzdump 100 --quiet && has_data scsi0 aaaa; ok "a stopped VM on a LUN is backed up"
n qm clone 100 101 --full --storage local > /dev/null && n cmp "$(path_of node1 101 scsi0)" $work/aaaa; ok "and cloned"
is "$(run node1 qm start 100)" "*exit 0" "it starts"
is "$(run node1 qm set 100 --scsi1 "$second"; monitor node1 100 'info block')" "*exit 0*drive-scsi1*" "a second LUN is hot-plugged"
is "$(run node1 vzdump 100)" "*exit 0" "and backed up"
has_data scsi1 bbbb; ok "with its data" || n qm pending 100
is "$(run node1 sh -c 'qm set 100 --delete scsi1 && qm set 100 --scsi1 "$0"' "$second")" "*exit 0" "and unplugged and plugged again"
isnt "$(n sh -c 'cat /etc/pve/storage.cfg; qm showcmd 100; ps -eo args')" "*$password*" "the password is in no configuration or command line"
n qm stop 100 > /dev/null && tgt -m logicalunit -o delete -t 1 -l 1 && tgt -m logicalunit -o delete -t 1 -l 2 && add_lun 1 bbbb && add_lun 2 aaaa
is "$(run node1 qm start 100)" "*LUN 1 is another disk now*exit [!0]*" "a renumbered LUN is refused"
same "$(lun 2 | cut -d. -f4)" "$(cut -d. -f4 <<< "$first")" "and listed under its new number"
n pvesm add iscsidirect direct --portal 10.77.0.1 --target $target --username ada --password "$password" &&
    n qm create 102 --memory 32 "${guest_idle[@]}" --virtio0 direct:lun1 --virtio1 san:0.0.2.lun2 > /dev/null
is "$(run node1 qm start 102)" "*exit 0" "iscsidirect and names without a WWID work too"
n qm stop 102 > /dev/null
n pvesm add dir guests --path $work/guests --content images --trusted 0 && n qm clone 102 103 --full --storage guests --format qcow2 > /dev/null &&
    n qemu-img compare -q "$(path_of node1 103 virtio0)" $work/bbbb
ok "the sandbox of an untrusted storage lets a LUN be copied there"
if ! n test -e /sys/class/iscsi_transport/tcp; then
    is "$(run node1 pvesm add lvm group --vgname group --base "$(lun 1)")" "*open-iscsi*exit [!0]*" "a base needs the kernel's initiator"
fi
is "$(run node1 pvesm add lvm group --vgname group --base local:iso/a.iso)" "*not a LUN*exit [!0]*" "and is a LUN"

# --- CIFS -------------------------------------------------------------------------------------------
n sh -ec 'mkdir -p /run/smb/share; printf "%s\n" "[global]" "private dir = /run/smb" "lock directory = /run/smb" \
        "state directory = /run/smb" "cache directory = /run/smb" "log file = /run/smb/log" "passdb backend = tdbsam:/run/smb/users" \
        "[vms]" "path = /run/smb/share" "comment = Disks of VMs" > /etc/samba/smb.conf
    mkdir -p /var/log/samba /run/samba /mnt/pve; mount -t tmpfs state /var/lib/samba; mount -t tmpfs mounts /mnt/pve
    printf "%s\n" "$0" "$0" | smbpasswd -s -a root; smbd -D' "$password" > /dev/null
soon 60 "vms*Disks of VMs" "the shares of a server are listed" n pvesm scan cifs 10.77.0.1 --username root --password "$password"
is "$(run node1 pvesm scan cifs 10.77.0.1 --username root --password wrong)" "*LOGON_FAILURE*exit [!0]*" "but not with a wrong password"
is "$(run node1 pvesm add cifs win --server 10.77.0.1 --share vms --username root --password wrong)" "*'mount' failed*exit [!0]*" \
    "a share that cannot be mounted is refused"
isnt "$(n sh -c 'cat /etc/pve/storage.cfg; ls /etc/pve/priv/storage')" "*win*" "and leaves nothing"

# --- qcow2 in a logical volume ----------------------------------------------------------------------
n sh -c 'printf "\nlvm: chain\n\tvgname chain\n\tsnapshot-as-volume-chain 1\n" >> /etc/pve/storage.cfg &&
    printf "scsi0: chain:vm-110-disk-0.qcow2\n" > /etc/pve/qemu-server/110.conf'
is "$(run node1 qm showcmd 110)" "*qcow2 image in a logical volume*exit [!0]*" "a qcow2 image in a logical volume is refused"
is "$(n pvesm path chain:vm-110-disk-1)" /dev/chain/vm-110-disk-1 "raw volumes of that storage are not"

# --- an external Ceph -------------------------------------------------------------------------------
[ ${#ceph[@]} -gt 0 ] || exit 0
n sh -c 'cd /etc/pve/priv/ceph && cp rbd.keyring eight.keyring && cp rbd.keyring nine.keyring &&
    printf "[global]\n\tkeyring = $PWD/nine.keyring\n" > nine.conf &&
    printf "\nrbd: %s\n\tcontent images\n\tmonhost 10.77.0.254\n\tpool rbd\n" eight nine >> /etc/pve/storage.cfg'
within 120 n qm create 120 --memory 32 "${guest_idle[@]}" --virtio0 "eight:0,import-from=$work/aaaa" --virtio1 nine:0.004 > /dev/null
ok "monhost works without a configuration file, and with one that names only the keyring"
within 120 n qm start 120 && within 120 n vzdump 120 --quiet && n qm stop 120 > /dev/null && unpack node1 "$(newest node1 local 120)" $work/x &&
    n cmp $work/x/drive-virtio0.raw $work/aaaa; ok "QEMU reads the imported disk"
within 120 n qm start 120 && n qm disk move 120 virtio0 local --format raw > /dev/null && n qm disk move 120 virtio0 nine > /dev/null &&
    n qm stop 120 > /dev/null && n sh -c 'qemu-img compare -q "$(pvesm path "$(qm config 120 | sed -n "s/^virtio0: \([^,]*\).*/\1/p")")" "$0"' $work/aaaa
ok "a running VM's disk is moved out of the pool and back"
n pvesm remove eight 2> /dev/null && n pvesm set rbd --disable 1

# A stopped process is a client whose node has died: it keeps its watch and its lock.
ceph_tool() { n "$1" -c /etc/pve/priv/ceph/rbd.conf "${@:2}"; }
within 120 n qm create 121 --memory 32 "${guest_idle[@]}" --virtio0 nine:0.004
n sh -c 'setsid qemu-io -f raw -c "write 0 4k" -c "sleep 600000" "$(pvesm path nine:vm-121-disk-0)" > /dev/null 2>&1 &'
soon 60 "*auto *" "a client holds the lock of an image" ceph_tool rbd lock ls vm-121-disk-0
holder=$(n pgrep -x qemu-io) && n kill -STOP "$holder"
within 120 n qm start 121
is "$(ceph_tool ceph osd blocklist ls 2> /dev/null)" "10.77.*" "a start blocklists the dead holder"
n kill -KILL "$holder"; n qm stop 121 > /dev/null

# The lock of a kernel client, which its cookie identifies.
within 120 n qm create 122 --memory 32 "${guest_idle[@]}" --virtio0 nine:0.004
ceph_tool rbd lock add vm-122-disk-0 "auto 18446462598732840961" && within 120 n qm start 122 && n qm stop 122 > /dev/null
is "$(ceph_tool rbd lock ls vm-122-disk-0)" "*auto 1844*" "a kernel client's lock stays while all watchers respond"
n sh -c 'setsid qemu-io -f raw -c "sleep 600000" "$(pvesm path nine:vm-122-disk-0)" > /dev/null 2>&1 &'
within 60 lab_says "*watcher=*" ceph_tool rbd status vm-122-disk-0 && holder=$(n pgrep -nx qemu-io) && n kill -STOP "$holder"
within 120 n qm start 122
isnt "$(ceph_tool rbd lock ls vm-122-disk-0)" "*auto 1844*" "and is broken if one is dead"
n kill -KILL "$holder"; n qm stop 122 > /dev/null

if command -v ceph-mds > /dev/null && command -v ceph-fuse > /dev/null; then
    n sh -ec 'export CEPH_CONF=/etc/pve/priv/ceph/rbd.conf; mkdir -p /run/mds; ceph auth get-or-create mds.a mon "allow *" osd "allow *" mds allow > /run/mds/keyring
        ceph osd pool create meta 1 1; ceph osd pool create data 1 1; ceph fs new files meta data
        ceph auth get-or-create client.files mon "allow r" mds "allow rw" osd "allow rw" > /run/files.keyring
        ceph-mds -i a --keyring /run/mds/keyring --mds_data /run/mds --public_addr 10.77.0.1 --log_file /run/mds/log --run_dir /run/mds --admin_socket ""' > /dev/null 2>&1
    within 120 lab_says "*up:active*" ceph_tool ceph mds stat
    is "$(run node1 pvesm add cephfs files --monhost 10.77.0.254 --username files --keyring /run/files.keyring --fs-name files --fuse 1 --content iso,backup,images)" \
        "*exit 0" "CephFS is mounted"
    is "$(n sh -c 'cat /proc/$(pgrep -x ceph-fuse)/cgroup')" "*/quorate-storage" "by a daemon outside of the caller's cgroup"
    within 120 n vzdump 101 --storage files --quiet && within 120 n qmrestore "$(newest node1 files 101)" 140 --storage local &&
        n cmp "$(path_of node1 140 scsi0)" $work/aaaa; ok "it holds a backup"
    n sh -c 'head -c 1M /dev/zero > /mnt/pve/files/template/iso/a.iso' && n qm set 140 --ide2 files:iso/a.iso,media=cdrom > /dev/null &&
        within 120 n qm start 140 && n qm stop 140 > /dev/null; ok "and the CD of a VM"
    n qm disk move 140 scsi0 files --format qcow2 --delete 1 > /dev/null && n qm snapshot 140 first > /dev/null && n qm start 140 &&
        n qm stop 140 > /dev/null && n qemu-img compare -q "$(path_of node1 140 scsi0)" $work/aaaa; ok "and its disk, with a snapshot"
    client_address() {
        ceph_tool ceph tell mon.a sessions 2> /dev/null | jq -r '.[] | select(.entity_name == "client.files").socket_addr | "\(.addr)/\(.nonce)"'
    }
    writes_as_new_client() {
        n timeout 20 dd if=/dev/zero of=/mnt/pve/files/template/iso/b.iso bs=4k count=1 conv=fsync && [[ $(client_address) == 10.* ]] &&
            [ "$(client_address)" != "$client" ]
    }
    client=$(client_address) && ceph_tool ceph osd blocklist add "$client" 2> /dev/null && within 120 writes_as_new_client
    ok "a blocklisted node writes again"
    n sh -c 'kill -KILL $(pgrep -x ceph-fuse)'
    soon 120 "*files:iso/a.iso*" "it is mounted again after ceph-fuse has died" n pvesm list files
fi

# The lab's kernel has no RBD driver, so a script takes the place of `rbd map` and `rbd unmap`, in a private /dev.
lab exec node1 -- sh -c 'mkdir -p "$0/bin" && cat > "$0/bin/rbd" && chmod +x "$0/bin/rbd"' $work << 'END'
#!/bin/bash
name=${!#}
case " $* " in
*" map "*) echo map >> /dev/calls; touch "/dev/rbd/$name" ;;
*" unmap "*) echo unmap >> /dev/calls; [ ! -e /dev/busy ] && rm "$name" ;;
*) exec /usr/bin/rbd "$@" ;;
esac
END
with_mappings() { # SCRIPT: prints its output and the calls
    n unshare -m sh -c 'mount -t tmpfs dev /dev && mknod /dev/null c 1 3 && mknod /dev/urandom c 1 9 && mkdir -p /dev/rbd/rbd &&
        export PATH=$0/bin:$PATH && eval "$1"; paste -sd, /dev/calls' $work "$1" 2>&1
}
n pvesm set nine --krbd 1
soon 60 "*created*unmap,map" "krbd: a stale mapping is replaced" with_mappings 'touch /dev/rbd/rbd/vm-130-disk-0; pvesm alloc nine 130 "" 4M'
soon 60 "*cannot remove the mapping*" "and refused if it is in use" \
    with_mappings 'touch /dev/busy /dev/rbd/rbd/vm-131-disk-0; pvesm alloc nine 131 "" 4M'
