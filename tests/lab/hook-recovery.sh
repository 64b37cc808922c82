#!/bin/bash
# The recovery of VMs whose hook script may or may not create their bridge.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

hook() { on node1 sh -c 'mkdir -p "${0%/*}"; printf "#!/bin/sh\n%s\n" "$1" > "$0"; chmod +x "$0"' "/mnt/shared/snippets/$1" "$2"; }
create() { # VMID HOOK STORAGE; node1 and node3 have its bridge
    on node1 ip link add "vmbr$1" up type bridge && on node3 ip link add "vmbr$1" up type bridge &&
        guest_create_idle node1 "$1" --virtio0 "$3:0.004" --net0 "virtio,bridge=vmbr$1" --hookscript "shared:snippets/$2" > /dev/null
}
replicate() { # VMID JOB TARGET
    on node1 pvesr create-local-job "$1-$2" "$3" --schedule yearly > /dev/null && within 90 job_copied_since node1 "$1-$2" 0
}
image() { echo "/var/lib/vz/images/$1/vm-$1-disk-0.raw"; }
has_newest_write() { [ "$(on "$2" head -c 6 "$(image "$1")")" = newest ]; } # VMID NODE

hook creates '[ "$2" != pre-start ] || ip link add "vmbr$1" up type bridge || true'
hook idle true
create 100 creates local && create 101 idle local && create 102 idle shared && create 103 creates shared &&
    guest_create_idle node1 104 --virtio0 local:0.004 > /dev/null
ok "five VMs exist" || exit
for vmid in 100 101 104; do replicate $vmid 0 node3; done
sleep 1 # the age of a replica is counted in seconds
for vmid in 100 101 104; do
    on node1 sh -c 'printf newest | dd of="$0" conv=notrunc,fsync status=none' "$(image $vmid)" && replicate $vmid 1 node2
    ok "node2 has the newest replica of VM $vmid"
done
for vmid in 100 101 102 103 104; do on node1 ha-manager add $vmid 2> /dev/null; done
on node1 ha-manager rules add node-affinity two --resources vm:102 --nodes node1,node2 --strict 1 2> /dev/null &&
    on node1 ha-manager rules add resource-affinity pair --resources vm:103,vm:104 --affinity positive 2> /dev/null &&
    within 120 ha_has_started node1 100 101 102 103 104
ok "HA starts them" || exit

hook writes '[ "$2" != pre-start ] || echo {} > /run/ignition'
guest_create_idle node1 105 --virtio0 shared:0.004 --hookscript shared:snippets/writes > /dev/null && on node1 ha-manager add 105 --state stopped
isnt "$(on node1 qm set 105 --args "${guest_idle[1]} -fw_cfg name=opt/a,file=/run/ignition" 2>&1)" "*not protected*" "a hook may write a file of args"
on node1 ha-manager set 105 --state started && within 120 guest_runs_on 105 node1; ok "and does"
soon 60 "*/run/ignition*" "the verdict reports that the recovery depends on it" findings node2 recovery-at-risk vmid=105 reason

lab power off node1
within 120 guest_runs_on 105 node2 node3; ok "that VM is recovered"
within 120 guest_runs_on 100 node2 && has_newest_write 100 node2; ok "a VM is recovered from the newest replica, where its hook creates the bridge"
within 120 guest_runs_on 104 node2 && within 60 guest_runs_on 103 node2; ok "so is the partner of such a VM"
within 180 guest_runs_on 101 node3 && has_newest_write 101 node3; ok "if the hook does not, the VM takes that data to a node with the bridge"
soon 120 "*waits to be started*vmbr102*" "a VM waits if its rule allows no such node" on node2 cat /var/log/quorate/quorate-lrmd.log
lab power on node1 && within 120 node_has_booted node1 && on node1 ip link add vmbr102 up type bridge
within 120 guest_runs_on 102 node1; ok "and starts when one returns"
same "$(lab history --overlaps)" "" "no VM ran twice"
