#!/bin/bash
# The whole network fails, the storage server included, while VMs write to kernel NFS and shared LVM: each VM is suspended
# behind a storage block and resumed as the same process, and no node is reset (S53 to S56). node3 has those VMs and blocks
# all of its traffic. node2 has a VM that uses QEMU's iSCSI client, and blocks only that VM.
# STORAGES="nfs3 lvm" selects some; CUT is the outage in seconds.
. "$(dirname "$0")/lib.sh"
read -r -a storages <<< "${STORAGES:-nfs3 nfs4 lvm}"
declare -A vmids=([nfs3]=103 [nfs4]=104 [lvm]=105 [direct]=106) disks=([direct]=/dev/vdc) pids
declare -A homes=([nfs3]=node3 [nfs4]=node3 [lvm]=node3 [direct]=node2)
bed_up 3 --storage "$(IFS=,; echo "${storages[*]}")"

# The block also drops what the test bed's agent sends, so it is observed from outside.
answers() { timeout 20 "$(dirname "$0")/testbed" --lab "$LAB_NAME" exec "$1" -- true < /dev/null; }
is_blocked() { on "$1" sh -c 'for d in /sys/class/net/*; do tc filter show dev "${d##*/}" egress; done' | grep -q bpf; }
blocks_its_vm() { on "$1" pvesh get "/nodes/$1/ha/self-fencing" --output-format json | holds '[.suspended[].blocked] == [true]'; }

for storage in "${storages[@]}"; do
    vmid=${vmids[$storage]}
    counter_create node3 "$vmid" "$storage";    ok "$storage: a VM is created" || exit
    resources+=${resources:+ }vm:$vmid
done
target=iqn.2026-01.test.quorate:direct
on storage sh -ec "dd if=/srv/counter.raw of=/dev/vdc conv=fsync status=none
    tgtadm --op new --mode target --tid 2 --targetname $target
    tgtadm --op new --mode logicalunit --tid 2 --lun 1 --backing-store /dev/vdc
    tgtadm --op bind --mode target --tid 2 --initiator-address ALL" &&
    on node2 pvesm add iscsidirect direct --portal 10.77.0.254 --target $target &&
    within 300 on node2 qm create 106 --memory 16 --vga none --balloon 0 --tablet 0 --startup down=1 --virtio0 direct:lun1,cache=none
ok "direct: a VM is created" || exit
storages+=(direct)

# On a busy machine HA can find a storage of node3 unresponsive for a moment. The rule brings such a VM back.
# shellcheck disable=SC2016 # for the host
with_master node1 on node1 sh -ec 'for resource in $0; do ha-manager add "$resource"; done' "$resources vm:106" &&
    on node1 ha-manager rules add node-affinity home --resources "${resources// /,}" --nodes node3 &&
    on node1 ha-manager rules add node-affinity direct --resources vm:106 --nodes node2
ok "they are HA resources" || exit
for storage in "${storages[@]}"; do
    vmid=${vmids[$storage]}
    within 600 ha_has_started "${homes[$storage]}" "$vmid" && within 600 guest_runs_on "$vmid" "${homes[$storage]}"
    disks[$storage]=${disks[$storage]:-$(counter_server_path node3 "$vmid" "$storage")}
    counter_advances storage "${disks[$storage]}" 1; ok "$storage: it writes" || exit
    pids[$storage]=$(guest_pid "$vmid")
done

on node3 systemd-run --quiet sh -c 'while sleep 3; do nft flush ruleset; done'
lab partition node1 node2 node3 storage
for storage in "${storages[@]}"; do
    within 300 guest_is_suspended "${vmids[$storage]}" "${homes[$storage]}"; ok "$storage: the VM is suspended"
done
within 60 eval '! answers node3' && answers node1; ok "node3 blocks its own traffic"
within 120 blocks_its_vm node2 && ! is_blocked node2; ok "node2 blocks only its VM"
sleep "${CUT:-60}"
! answers node3;                                ok "the block stands for the whole outage, despite nft flush ruleset"

lab heal
within 300 lab_is_whole;                        ok "the cluster is whole again"
for storage in "${storages[@]}"; do
    vmid=${vmids[$storage]}
    within 300 guest_runs_on "$vmid" "${homes[$storage]}" && counter_advances storage "${disks[$storage]}" 1
    ok "$storage: the VM writes again"
    same "$(guest_pid "$vmid") $(counter_read storage "${disks[$storage]}" 0)" "${pids[$storage]} 1" "$storage: same process, same boot"
done
! is_blocked node3;                             ok "the block is lifted"
same "$(events node1 watchdog)$(events node2 watchdog)$(events node3 watchdog)" 000 "no node was reset"
same "$(lab history --overlaps)" ""             "no VM ran twice"
