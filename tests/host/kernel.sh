#!/bin/bash
# What needs more of a kernel than a test machine may have: LVM, VLANs, huge pages. On one node.
. "$(dirname "$0")/lib.sh"
bed_up 1 --storage ''

node() { on node1 bash -ec "$1" 2>&1; }
does() { local said; said=$(node "$1") || { sed 's/^/# /' <<< "$said"; return 1; }; }

is "$(node 'chrt -p "$(pidof corosync)"')" "*SCHED_OTHER*" "on a host with one CPU, Corosync's main thread is not real-time"

# --- LVM ------------------------------------------------------------------------------------------
does 'vgcreate vg /dev/vdc && lvcreate -L 128M -T vg/data
    pvesm add lvm thick --vgname vg --nodes node1; pvesm add lvmthin thin --vgname vg --thinpool data --nodes node1'
ok "a volume group and a thin pool are storages"
soon 300 "*thick*lvm* active*4190208*thin*lvmthin* active*131072*" "with their sizes" node 'pvesm status'
is "$(node 'pvesm scan lvm; pvesm scan lvmthin vg')" $'vg\ndata' "they can be found"

boots() { # VMID BOOT
    local disk
    does "qm start $1" && disk=$(node "ls /dev/vg/vm-$1-disk-?") && counter_advances node1 "$disk" "$2"
}
counter_create node1 200 thick && boots 200 1;                        ok "lvm: a guest boots from it"
does 'qm resize 200 virtio0 +1M; qm resize 200 virtio0 +1M; qm resize 200 virtio0 16M'; ok "lvm: its disk grows, also by less than an extent"
is "$(node 'pvesm list thick')" "*thick:vm-200-disk-0*16777216*200*" "lvm: and is listed so"
does 'lvcreate -L 64M -n old vg; yes | head -c 64M > /dev/vg/old; sync; lvremove -f vg/old
    pvesm alloc thick 200 vm-200-new 5M; qm resize 200 virtio0 32M
    cmp -n 8M /dev/zero /dev/vg/vm-200-new; cmp -n 16M -i 0:16M /dev/zero /dev/vg/vm-200-disk-0; pvesm free thick:vm-200-new'
ok "lvm: new space reads as zero"
does 'lvchange --zero n vg/data; pvesm alloc thin 200 vm-200-new 4M; lvs -o zero --noheadings vg/data | grep zero; pvesm free thin:vm-200-new'
ok "lvmthin: the pool is made to zero"
is "$(node 'qm snapshot 200 one')" "*can have no snapshots*" "lvm: it has no snapshots"
does 'qm disk move 200 virtio0 thin --delete 1; qm stop 200; cmp -n 512 /srv/counter.raw /dev/vg/vm-200-disk-?'
ok "lvm: it moves to the pool while it runs"
boots 200 2;                                              ok "lvmthin: a guest boots from it"
does 'qm snapshot 200 one; qm stop 200; dd if=/dev/zero of=$(ls /dev/vg/vm-200-disk-?) count=1 conv=fsync
    qm clone 200 201 --snapname one --storage thick; cmp -n 512 /srv/counter.raw /dev/vg/vm-201-disk-?'
ok "lvmthin: a snapshot, and a full clone of it on lvm"
does 'qm rollback 200 one; qm delsnapshot 200 one; cmp -n 512 /srv/counter.raw /dev/vg/vm-200-disk-?'; ok "lvmthin: back to it"
does 'qm template 200; qm clone 200 202; qm resize 202 virtio0 +4M; cmp -n 512 /srv/counter.raw /dev/vg/vm-202-disk-?'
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

# --- CPU weight, which needs the cpu controller in cgroup2 -------------------------------------------
lab exec node1 -- sh -c 'mkdir -p /var/lib/vz/snippets; cat > $0; chmod +x $0' /var/lib/vz/snippets/weight <<'HOOK'
#!/bin/sh
cat "/sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup)/cpu.weight" > "/run/weight-$2"
HOOK
does 'pvesm set local --content images,snippets
    qm create 230 --memory 16 --vga none --freeze 1 --cpuunits 250 --hookscript local:snippets/weight; ha-manager add vm:230'
soon 300 "500 250" "a start by HA has a higher CPU weight, and then the VM has its own" \
    node 'cat /run/weight-pre-start /run/weight-post-start | xargs'
