#!/bin/bash
# The kernel's storage clients with real servers, and storage that a node creates on its own disk.
# PARTS selects: iscsi (two paths, CHAP, renumbered LUNs, LVM on a LUN), cifs, disks, and with three nodes, failover.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
parts=" ${PARTS:-iscsi cifs disks failover} "
has() { [[ $parts == *" $1 "* ]]; }
if has failover; then bed_up 3 --storage nfs4; else bed_up 1 --storage nfs4; fi
n() { on node1 "$@"; }
is_active() { on "$1" pvesm status --storage "$2" | grep -qw active; } # NODE STORAGE

# --- iSCSI ------------------------------------------------------------------------------------------
target=iqn.2026-01.test.quorate:san password=pass-word-1234
# The kernel's target, which announces all its portals as a SAN does; tgt announces one.
lio() { on storage sh -ec "core=/sys/kernel/config/target/core/fileio_0 tpg=/sys/kernel/config/target/iscsi/$target/tpgt_1; $1" "${@:2}"; }
add_disk() { # NUMBER FILE
    lio 'mkdir -p $core/$1 $tpg/lun/lun_$0; echo "fd_dev_name=/srv/$1,fd_dev_size=$(stat -c %s /srv/$1)" > $core/$1/control
        echo 1 > $core/$1/enable; echo $1 > $core/$1/wwn/vpd_unit_serial; ln -s $core/$1 $tpg/lun/lun_$0/disk' "$@"
}
map_lun() { lio 'for acl in $tpg/acls/*; do mkdir $acl/lun_$0; ln -s $tpg/lun/lun_$1 $acl/lun_$0/lun; done' "$@"; } # LUN NUMBER
unmap_lun() { lio 'for acl in $tpg/acls/*; do rm $acl/lun_$0/lun; rmdir $acl/lun_$0; done' "$1"; }
admit() { lio 'acl=$tpg/acls/iqn.2026-01.test.quorate:$0; mkdir $acl; printf ada > $acl/auth/userid; printf $1 > $acl/auth/password' "$1" $password; }
lun() { n pvesm list san | grep -o "^san:0.0.$1.[^ ]*"; }
sessions() { on "$1" sh -c 'cat /sys/class/iscsi_session/*/state' | grep -c LOGGED_IN; }
cut_paths() { on storage nft "flush chain inet san in; ${1:+add rule inet san in ip daddr { $1 \} tcp dport 3260 drop}"; } # ADDRESSES
if has iscsi || has failover; then
    on storage sh -ec 'cd /srv; cp counter.raw aaaa; truncate -s 16M aaaa bbbb; truncate -s 128M cccc
        nft "add table inet san; add chain inet san in { type filter hook input priority 0; }"
        systemctl stop tgt; mkdir -p /var/target/pr /var/target/alua; modprobe -a target_core_file iscsi_target_mod
        mountpoint -q /sys/kernel/config || mount -t configfs none /sys/kernel/config' &&
        lio 'mkdir -p $tpg/np/10.77.0.254:3260 $tpg/np/10.77.1.254:3260; echo 1 > $tpg/enable' &&
        add_disk 1 aaaa && add_disk 2 bbbb && add_disk 3 cccc && admit node1 && admit node2 && admit node3 &&
        map_lun 1 1 && map_lun 2 2 && map_lun 3 3
    ok "a target has two portals and CHAP" || exit
    for node in $(lab_nodes); do on "$node" sh -c 'modprobe dm-multipath; systemctl start multipathd'; done
    n pvesm add iscsi san --portal 10.77.0.254 --target $target --username ada --password $password; ok "the storage is added" || exit
    soon 300 2 "the node logs in to both portals" sessions node1 || exit
    within 300 is_active node1 san
    soon 300 "san:0.0.3.scsi-3*" "LUNs are listed with their WWIDs" lun 3
    first=$(lun 1)
    n pvesm add lvm group --vgname group --base "$(lun 3)" --shared 1; ok "a volume group is created on its base"
    is "$(n pvs --noheadings -o pv_name -S vg_name=group)" "*/dev/mapper/*" "on the multipath device"
fi
if has iscsi; then
    n qm create 100 --memory 16 --vga none --balloon 0 --tablet 0 --startup down=1 --virtio0 "$first" > /dev/null && n qm start 100
    is "$(n pvesm path "$first")" "/dev/disk/by-id/dm-uuid-mpath-3*" "a VM uses the multipath device of a LUN"
    counter_advances storage /srv/aaaa 1;       ok "and writes"
    cut_paths 10.77.0.254
    soon 600 1 "one path fails" sessions node1
    counter_advances storage /srv/aaaa 1 && within 300 is_active node1 san; ok "the VM writes through the other, and the storage is active"
    cut_paths "10.77.0.254, 10.77.1.254"
    soon 600 0 "both fail" sessions node1
    within 300 eval '! is_active node1 san';    ok "the storage is lost"
    cut_paths ""
    soon 600 2 "both return" sessions node1
    counter_advances storage /srv/aaaa 1;       ok "the VM writes again, in the same boot"

    n qm stop 100 && unmap_lun 1 && unmap_lun 2 && map_lun 1 2 && map_lun 2 1
    within 300 is_active node1 san && n qm start 100 && counter_advances storage /srv/aaaa 2; ok "the VM finds its renumbered LUN"
    on storage cmp -n $((16 << 20)) /srv/bbbb /dev/zero; ok "the disk with its old number is untouched"
    untouched() { on storage cmp -n $((16 << 20)) /srv/bbbb /dev/zero; }
    qmp_status() { n qm status 100 --verbose 1 | sed -n 's/^qmpstatus: //p'; }
    # As an administrator would: the VM has lost its LUN before the number goes to the other disk.
    swap_luns() { unmap_lun "$1" && unmap_lun "$2" && within 900 lab_says io-error qmp_status && map_lun "$1" 2 && map_lun "$2" 1; } # OLD NEW
    swap_luns 2 1;                              ok "its LUN is renumbered while it runs"
    within 1800 lab_says running qmp_status && counter_advances storage /srv/aaaa 2; ok "it finds its disk again, in the same boot"
    untouched;                                  ok "and has not written to the other one"

    n qm stop 100 && n multipath -f "${first##*scsi-}" && n systemctl stop multipathd.socket multipathd && n qm start 100 &&
        counter_advances storage /srv/aaaa 3
    is "$(n pvesm path "$first")" "/dev/disk/by-id/scsi-3*" "without multipath, it uses one path"
    swap_luns 1 2 && n iscsiadm -m session --rescan > /dev/null; ok "its LUN is renumbered again, and rescanned"
    is "$(n qm resume 100 2>&1)" "*stop the VM and start it again*" "it cannot continue, and a resume says why"
    soon 600 "*stop the VM and start it again*" "so does the verdict" findings node1 vm-paused vmid=100 reason remedy
    untouched;                                  ok "the other disk is untouched"
    n qm stop 100 && n qm start 100 && counter_advances storage /srv/aaaa 4; ok "after a restart it has its own"
    n qm stop 100 && n systemctl start multipathd
    within 300 is_active node1 group && counter_create node1 101 group && n qm start 101 &&
        counter_advances node1 /dev/group/vm-101-disk-0 1; ok "a VM runs on the volume group"
    n qm stop 101 && n qm destroy 101 > /dev/null
fi

# --- CIFS -------------------------------------------------------------------------------------------
if has cifs; then
    on storage sh -ec 'mkdir -p /srv/smb/sub; printf "[vms]\npath = /srv/smb\nread only = no\n" > /etc/samba/smb.conf
        printf "%s\n" "$0" "$0" | smbpasswd -s -a root > /dev/null; systemctl start smbd' $password
    add_cifs() { n pvesm add cifs win --server 10.77.0.254 --share vms --subdir /sub --username root --password "$1" --content images 2>&1; }
    is "$(add_cifs wrong)" "*Permission denied*" "cifs: a wrong password is refused"
    add_cifs $password && within 300 is_active node1 win; ok "the share is mounted"
    counter_create node1 102 win && n qm start 102 && counter_advances storage /srv/smb/sub/images/102/vm-102-disk-0.raw 1
    ok "a VM writes to it"
    n qm stop 102 && n qm destroy 102 > /dev/null && on storage test ! -e /srv/smb/sub/images/102/vm-102-disk-0.raw; ok "and is destroyed"
fi

# --- a node's own disk ------------------------------------------------------------------------------
if has disks; then
    disks() { n pvesh "$1" "/nodes/node1/disks/$2" "${@:3}" >&2; } # VERB PATH [options]
    remove() { disks delete "$@" --cleanup-config 1 --cleanup-disks 1; }
    is "$(disks create lvm --name no --device /dev/vda 2>&1)" "*is in use*" "the system disk is refused"
    disks create lvmthin --name thin --device /dev/vdc --add_storage 1 && counter_create node1 103 thin; ok "a thin pool holds a disk"
    n pvesh get /nodes/node1/disks/lvmthin --output-format json | holds '.[0] | .lv == "thin" and .used > 0'; ok "and is listed"
    n qm destroy 103 > /dev/null && remove lvmthin/thin --volume-group thin; ok "it is removed"
    disks create zfs --name pool --raidlevel mirror --devices /dev/vdb,/dev/vdc --add_storage 1 && counter_create node1 103 pool
    ok "a ZFS mirror holds a disk"
    n qm destroy 103 > /dev/null && remove zfs/pool; ok "it is destroyed"
    disks create directory --name my-dir --device /dev/vdc --add_storage 1 && n systemctl is-active -q /mnt/pve/my-dir
    ok "systemd mounts a directory"
    remove directory/my-dir && ! n mountpoint -q /mnt/pve/my-dir; ok "it is removed"
fi

# --- HA on multipath LVM ----------------------------------------------------------------------------
if has failover; then
    for node in $(lab_nodes); do within 600 is_active "$node" group; done
    counter_create node3 104 group && with_master node1 n ha-manager add vm:104 && within 600 ha_has_started node3 104
    ok "an HA VM runs on the volume group" || exit
    table=$(on node3 dmsetup table group-vm--104--disk--0)
    disk=$(on storage losetup --find --show --read-only --direct-io=on --offset $((${table##* } * 512)) /srv/cccc)
    counter_advances storage "$disk" 1 && pid=$(guest_pid 104)
    lab partition node1 node2 node3 storage
    within 300 guest_is_suspended 104 node3;    ok "it is suspended in a total outage"
    lab heal
    within 300 guest_runs_on 104 node3 && counter_advances storage "$disk" 1
    same "$? $(guest_pid 104)" "0 $pid"         "and resumed"
    lab partition node3 node1,node2,storage
    within 900 guest_runs_on 104 node1 node2 && counter_advances storage "$disk" 2; ok "it fails over when its node is cut off"
    last=$(counter_read storage "$disk" 1)
    lab heal
    rejoin node3 && within 600 is_active node3 san
    same "$(counter_read storage "$disk" 1)" "$last" "no write of the old run arrives"
    same "$(lab history --overlaps)" ""         "it never ran twice"
fi
