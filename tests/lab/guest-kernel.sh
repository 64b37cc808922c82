#!/bin/bash
# What needs more of a kernel than a test machine may have: LVM, VLANs, huge pages. So the node under test is
# a guest with Debian's kernel, which has this machine's files as its root, and is a node without a cluster.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/shell-guest.sh"
command -v lvm > /dev/null || lab_skip "there is no lvm: tools/deps lvm"
lab_up 1

node() { inside 100 "PATH=$QUORATE_BUILD:/usr/sbin:/usr/bin /bin/chroot /new /bin/bash -ec '$1'"; }
does() { local said; said=$(node "$1") || { sed 's/^/# /' <<< "$said"; return 1; }; }

on node1 sh -c 'mkdir /run/root && mount --bind / /run/root && mount -o remount,bind,ro /run/root'
map_folder root /run/root node1
shell_guest 100 "virtio_blk overlay crc32c_generic libcrc32c dm-mod dm-bufio dm-bio-prison dm-persistent-data dm-thin-pool \
    dm-snapshot llc stp bridge garp mrp 8021q tun veth" --memory 1024 --virtiofs1 root,cache=always --virtio0 local:1,cache=unsafe > /dev/null &&
    inside 100 'set -e; mkdir -p /lower /upper /new; mount -o ro -t virtiofs root /lower; mount -t tmpfs tmpfs /upper
        mkdir /upper/files /upper/work; mount -t overlay -o lowerdir=/lower,upperdir=/upper/files,workdir=/upper/work root /new
        for d in dev proc sys; do mount --bind /$d /new/$d; done; mount -t tmpfs tmpfs /new/run; mount -t cgroup2 none /new/sys/fs/cgroup
        mkdir -p /new/run/lock /new/etc/pve /new/var/lib/pve-cluster /new/var/lib/vz /new/var/log/quorate /new/var/log/pve/tasks
        hostname inner; echo "10.0.0.1 inner" >> /new/etc/hosts; ip link set lo up
        ln -s /proc/self/fd /dev/fd; ln -s fd/0 /dev/stdin
        echo "activation { udev_sync=0 udev_rules=0 monitoring=0 } backup { backup=0 archive=0 }
            devices { obtain_device_list_from_udev=0 } global { thin_check_executable=\"\" }" > /new/etc/lvm/lvm.conf' &&
    does 'quorate-cfsd > /var/log/quorate/cfsd.log 2>&1'
ok "a node with a kernel of its own" || exit

# --- LVM ------------------------------------------------------------------------------------------
key_echo "$(shell_folder 100)/boot.raw"
inside 100 'cp /mnt/boot.raw /new/run/'
does 'vgcreate vg /dev/vda && lvcreate -L 128M -T vg/data
    pvesm add lvm thick --vgname vg --shared 1; pvesm add lvmthin thin --vgname vg --thinpool data'
ok "a volume group and a thin pool are storages"
soon 60 "*thick*lvm* active*1044480*thin*lvmthin* active*131072*" "with their sizes" node 'pvesm status'
is "$(node 'pvesm scan lvm; pvesm scan lvmthin vg')" $'vg\ndata' "they can be found"

boots() { # VMID
    does "rm -f /run/$1.serial; qm start $1; for i in {1..600}; do ! grep -q ! /run/$1.serial || exit 0; sleep 0.5; done; exit 1"
}
guest_on() { # VMID STORAGE
    does "qm create $1 --memory 16 --vga none --balloon 0 --virtio0 $2:0,import-from=/run/boot.raw --args \"-serial file:/run/$1.serial\""
}
guest_on 200 thick && boots 200;                          ok "lvm: a guest boots from it"
does 'qm resize 200 virtio0 +1M; qm resize 200 virtio0 +1M; qm resize 200 virtio0 16M'; ok "lvm: its disk grows, also by less than an extent"
is "$(node 'pvesm list thick')" "*thick:vm-200-disk-0*16777216*200*" "lvm: and is listed so"
is "$(node 'qm snapshot 200 one')" "*can have no snapshots*" "lvm: it has no snapshots"
does 'qm disk move 200 virtio0 thin --delete 1; qm stop 200; cmp -n 512 /run/boot.raw /dev/vg/vm-200-disk-?'
ok "lvm: it moves to the pool while it runs"
boots 200;                                                ok "lvmthin: a guest boots from it"
does 'qm snapshot 200 one; qm stop 200; dd if=/dev/zero of=$(ls /dev/vg/vm-200-disk-?) count=1 conv=fsync
    qm clone 200 201 --snapname one --storage thick; cmp -n 512 /run/boot.raw /dev/vg/vm-201-disk-?'
ok "lvmthin: a snapshot, and a full clone of it on lvm"
does 'qm rollback 200 one; qm delsnapshot 200 one; cmp -n 512 /run/boot.raw /dev/vg/vm-200-disk-?'; ok "lvmthin: back to it"
does 'qm template 200; qm clone 200 202; qm resize 202 virtio0 +4M; cmp -n 512 /run/boot.raw /dev/vg/vm-202-disk-?'
ok "lvmthin: a template, and a linked clone that grows"
does 'qm destroy 202; qm destroy 201; qm destroy 200';    ok "the guests go"
same "$(node 'lvs --noheadings -o lv_name' | xargs)" data "with all their volumes"

# --- VLANs ----------------------------------------------------------------------------------------
vlans() { node "bridge -j vlan show dev $1" | jq -r '[.[0].vlans[] | "\(.vlan)\(if .flags then "u" else "" end)"] | join(" ")'; }
does 'ip link add aware type bridge vlan_filtering 1; ip link add plain type bridge
    ip link add eth7 type veth peer name wire; ip link set eth7 master plain up
    qm create 210 --memory 16 --vga none --freeze 1 --net0 virtio,bridge=aware,tag=5 \
        --net1 "virtio,bridge=aware,tag=6,trunks=10;20-21" --net2 virtio,bridge=plain,tag=7; qm start 210'
ok "a guest with cards in VLANs starts"
same "$(vlans tap210i0)" "5u"          "on a bridge that filters, a card is in its VLAN alone"
same "$(vlans tap210i1)" "6u 10 20 21" "or in its trunks, too"
same "$(node 'ls /sys/class/net/plainv7/brif' | xargs)" "eth7.7 tap210i2" "another bridge gets one beside it for the VLAN"
does 'qm set 210 --net0 $(qm config 210 | sed -n "s/^net0: \(.*\)tag=5/\1tag=9/p")'
same "$(vlans tap210i0)" "9u"          "a card changes its VLAN while the guest runs"
does 'test -e /sys/class/net/tap210i0; qm stop 210; ! ls /sys/class/net | grep tap'; ok "no port stays"

# --- huge pages, which a test must not take from the machine itself ----------------------------------
pages=/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages
does 'qm create 220 --memory 16 --vga none --freeze 1 --numa 1 --hugepages 2; qm start 220'
same "$(node "cat $pages; qm stop 220; cat $pages" | xargs)" "8 0" "huge pages come and go with a guest"
does 'qm set 220 --keephugepages 1; qm start 220; qm stop 220'
same "$(node "cat $pages")" 8 "or are kept"
