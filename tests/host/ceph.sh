#!/bin/bash
# The kernel's Ceph clients: mappings of krbd, and on krbd and on CephFS a migration, an outage, a failover and a kill.
# PARTS selects: mappings, krbd, cephfs.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/ceph-lib.sh"
parts=" ${PARTS:-mappings krbd cephfs} "
has() { [[ $parts == *" $1 "* ]]; }
bed_up 3 --storage nfs4 --memory 4096
n() { on node1 "$@"; }
ceph_start; ok "a Ceph cluster runs" || exit
mapped() { on "$1" sh -c 'cat /sys/bus/rbd/devices/*/name 2> /dev/null; :'; } # NODE

# The server reads the first object of a disk, past all clients. It is only as long as what has been written.
counter_read() { # POOL OBJECT BOOT
    { on storage rados -p "$1" get "$2" -; head -c 64K /dev/zero; } | od -An -tu4 -j$((4096 * (1 + $3))) -N4 | tr -d ' '
}
first_object() { # NODE VMID STORAGE: prints POOL and OBJECT
    case $3 in
    krbd) echo "rbd $(on storage rbd info "vm-$2-disk-0" --format json | jq -r .block_name_prefix).0000000000000000" ;;
    cephfs) printf 'data %x.00000000\n' "$(on "$1" stat -c %i "/mnt/pve/cephfs/images/$2/vm-$2-disk-0.raw")" ;;
    esac
}

if has mappings || has krbd; then
    add_storage rbd krbd vms --pool rbd --krbd 1; ok "krbd: the storage is active" || exit
fi
if has mappings; then
    counter_create node1 100 krbd && n qm start 100 && read -ra disk < <(first_object node1 100 krbd) && counter_advances "${disk[@]}" 1
    ok "a VM writes" || exit
    same "$(mapped node1)" vm-100-disk-0        "through a mapping"
    n qm stop 100
    same "$(mapped node1)" ""                   "which is removed when it stops"
    last=$(counter_read "${disk[@]}" 1)
    n rbd -c /etc/pve/priv/ceph/krbd.conf --id vms map vm-100-disk-0 >&2 &&
        on node2 qm create 101 --memory 16 && on storage rbd mv vm-100-disk-0 vm-101-disk-0
    ok "an image is renamed on another host while it is mapped"
    n sed -i /^virtio0/d /etc/pve/qemu-server/100.conf && n qm set 100 --virtio0 krbd:0,import-from=/srv/counter.raw >&2 &&
        n qm start 100 && read -ra new < <(first_object node1 100 krbd) && counter_advances "${new[@]}" 1
    ok "a new disk gets the old name, and is written"
    same "$(counter_read "${disk[@]}" 0) $(counter_read "${disk[@]}" 1)" "1 $last" "the renamed image is untouched"
    n qm stop 100 && n qm destroy 100 >&2
    same "$(on storage rbd ls) $(mapped node1)" "vm-101-disk-0 " "a destroyed VM leaves neither image nor mapping"
fi

try_storage() { # VMID STORAGE
    local vmid=$1 disk pid last node
    counter_create node2 "$vmid" "$2" && on node2 qm start "$vmid" && read -ra disk < <(first_object node2 "$vmid" "$2") &&
        counter_advances "${disk[@]}" 1
    ok "$2: a VM writes" || exit
    on node2 qm migrate "$vmid" node3 --online >&2 && counter_advances "${disk[@]}" 1; ok "it migrates"
    soon 120 "" "no mapping stays on the source" mapped node2
    with_master node1 n ha-manager add "vm:$vmid" && within 600 ha_has_started node3 "$vmid" && pid=$(guest_pid "$vmid")
    ok "HA protects it" || exit

    lab partition node1 node2 node3 storage
    within 300 guest_is_suspended "$vmid" node3; ok "it is suspended in a total outage"
    lab heal
    within 300 guest_runs_on "$vmid" node3 && counter_advances "${disk[@]}" 1
    same "$? $(guest_pid "$vmid")" "0 $pid"     "and resumed"

    for node in $(lab_nodes); do within 600 is_active "$node" "$2"; done
    lab partition node3 node1,node2,storage
    within 1200 guest_runs_on "$vmid" node1 node2 && counter_advances "${disk[@]}" 2; ok "it fails over when its node is cut off" || exit
    is "$(on storage ceph osd blocklist ls 2> /dev/null)" "*10.77.0.3:*" "the old client is blocklisted"
    isnt "$(on "$(guest_node "$vmid")" dmesg)" "*no lock owners detected*" "the kernel has not waited for its lock"
    last=$(counter_read "${disk[@]}" 1)
    lab heal
    comes_back node3 && n ha-manager remove "vm:$vmid" && node=$(guest_node "$vmid") &&
        within 300 on "$node" qm migrate "$vmid" node3 --online >&2 && counter_advances "${disk[@]}" 2
    ok "the blocklisted node runs the VM again"
    same "$(counter_read "${disk[@]}" 1)" "$last" "no write of the old run has arrived"

    # Corosync continues on link 1.
    lab link down node3 0; sleep 20
    on node3 kill -KILL "$(on node3 cat "/run/qemu-server/$vmid.pid")"
    n mv /etc/pve/nodes/node{3,1}/qemu-server/"$vmid".conf
    during 90 eval '! n qm start $vmid 2> /dev/null'; ok "killed with a write pending, it starts nowhere else"
    lab heal
    within 1200 n qm start "$vmid" && last=$(counter_read "${disk[@]}" 2) && counter_advances "${disk[@]}" 3
    ok "until the storage is back"
    during 120 eval '[ "$(counter_read "${disk[@]}" 2)" = "$last" ]'; ok "and then no write of the killed run arrives"
    n qm stop "$vmid"
}
if has krbd; then try_storage 102 krbd; fi
if has cephfs; then
    add_storage cephfs cephfs files --fs-name files; ok "cephfs: the storage is active" || exit
    same "$(n findmnt -no FSTYPE /mnt/pve/cephfs)" ceph "with the kernel's client"
    try_storage 103 cephfs
fi
same "$(lab history --overlaps)" ""             "no VM ever ran twice"
