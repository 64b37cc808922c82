#!/bin/bash
# volume-claims.sh BUILD [short]: a volume has one writer in the cluster (D5), and nothing deletes a volume that a VM has
# claimed or that a process has open, whatever the configuration says (D4).
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
[ -d "${1:-}" ] && shift
if [ "${1:-}" = short ]; then lab_up 2; else lab_up 3; fi

disk=shared:100/vm-100-disk-0.qcow2 file=/mnt/shared/images/100/vm-100-disk-0.qcow2
quiet() { on "$@" > /dev/null; }
create() { quiet "$1" qm create "$2" --memory 32 --startup down=1 "${guest_idle[@]}" "${@:3}"; }
# refused PATTERN WHAT NODE COMMAND…
refused() {
    local said
    said=$(on "${@:3}" 2>&1) && said=succeeded
    is "$said" "$1" "$2"
}
# edit NODE VMID SCRIPT: as an editor would
edit() { on "$1" sh -c "sed '$3' /etc/pve/qemu-server/$2.conf > /run/edited && cat /run/edited > /etc/pve/qemu-server/$2.conf"; }

# --- one writer
create node1 100 --virtio0 shared:0.01,format=qcow2 --scsihw virtio-scsi-pci
quiet node1 qm set 100 --scsi0 shared:0.01 --scsi1 shared:0.01 # an idle guest does not release the controller
caught_up node2
create node2 101 --virtio0 "$disk"
ok "a volume is attached to two stopped VMs"
quiet node1 qm start 100 2> /dev/null & first=$!
quiet node2 qm start 101 2> /dev/null
wait $first
same "$(guest_node 100)$(guest_node 101)" "$(guest_runs_on 100 node1 && echo node1 || echo node2)" \
    "of two concurrent starts on one volume, exactly one succeeds"
quiet node2 qm stop 101
guest_runs_on 100 node1 || quiet node1 qm start 100
ok "the volume is free when the other VM has stopped"
caught_up node2
refused "*VM 100*qm shutdown 100*" "a start on another node is refused, with the way out" node2 qm start 101
is "$(on node2 pvecm doctor --upgrade-from 0.5.0)" "*virtio0 of VM 100 and virtio0 of VM 101*" "the check before an upgrade lists both"
quiet node2 qm set 101 --virtio0 "$file,format=qcow2,shared=1"
refused "*VM 100*" "also by path, and with shared=1" node2 qm start 101
quiet node2 qm set 101 --virtio0 "$disk,ro=1" && quiet node2 qm start 101
ok "a read-only drive is no writer"
refused "*VM 100*" "a hot-plug is refused" node2 qm set 101 --virtio1 shared:100/vm-100-disk-1.raw
quiet node1 qm set 100 --delete scsi0 && caught_up node2 && quiet node2 qm set 101 --virtio1 shared:100/vm-100-disk-1.raw
ok "until the other VM has unplugged the volume"
caught_up node1
refused "*VM 101*" "which the hot-plug has then claimed" node1 qm set 100 --scsi0 shared:100/vm-100-disk-1.raw
quiet node1 qm set 100 --revert scsi0

# --- deletion
edit node2 101 's/^virtio/#virtio/' && caught_up node1
refused "*VM 101*" "a volume whose line was commented out is not deleted" node1 pvesm free shared:100/vm-100-disk-1.raw
quiet node2 qm stop 101 && caught_up node1 && quiet node1 pvesm free shared:100/vm-100-disk-1.raw
ok "until its VM has stopped"
edit node1 100 's/disk-2.raw/disk-7.raw/' && quiet node1 pvesm alloc shared 100 vm-100-disk-7.raw 10488
refused "*vm-100-disk-2.raw*qm reboot 100*" "a VM does not migrate to a volume that it has not claimed" node1 qm migrate 100 node2 --online
edit node1 100 's/disk-7.raw/disk-2.raw/'
quiet node1 qm migrate 100 node2 --online
edit node2 100 's/^virtio0:.*/#lost/' && caught_up node1
refused "*VM 100 on node 'node2'*" "a migration takes the claim along" node1 pvesm free "$disk"
on node1 test -e "$file"
ok "and the volume stays"
edit node2 100 "s|^#lost|virtio0: $disk|"
[ "${1:-}" != short ] || exit 0

# --- the same volume twice, shared drives, local volumes
create node1 102 --virtio0 shared:0.01
raw=shared:102/vm-102-disk-0.raw
quiet node1 qm set 102 --virtio1 /mnt/shared/images/102/vm-102-disk-0.raw
refused "*qm set 102 --delete virtio1*" "one VM cannot write to a volume twice" node1 qm start 102
quiet node1 qm set 102 --delete virtio1 --virtio0 "$raw,shared=1" && caught_up node3
create node3 103 --virtio0 "$raw,shared=1"
quiet node1 qm start 102 && quiet node3 qm start 103
ok "drives that all have shared=1 write to one volume"
quiet node1 pvesm alloc shared 117 vm-117-disk-0.qcow2 1M && create node1 117 --virtio0 shared:117/vm-117-disk-0.qcow2,shared=1 &&
    create node1 118 --virtio0 shared:117/vm-117-disk-0.qcow2,shared=1 && quiet node1 qm start 117
refused "*VM 117*" "but not to a qcow2 image" node1 qm start 118
quiet node1 qm stop 117
refused "*shared=1*103*" "and none of them moves to a copy of its own" node1 qm disk move 102 virtio0 local
quiet node1 qm stop 102 && quiet node3 qm stop 103
for node in node1 node3; do quiet $node pvesm alloc local 102 vm-102-disk-5.raw 1M; done
quiet node1 qm set 102 --virtio0 local:102/vm-102-disk-5.raw && quiet node3 qm set 103 --virtio0 local:102/vm-102-disk-5.raw
quiet node1 qm start 102 && quiet node3 qm start 103
ok "local volumes with one name on two nodes are two volumes"
quiet node3 qm stop 103

# --- a move
quiet node1 qm disk move 102 virtio0 shared
moved=$(on node1 qm config 102 | sed -n 's/^virtio0: \([^,]*\).*/\1/p')
caught_up node3 && quiet node3 qm set 103 --virtio0 "$moved"
refused "*VM 102*" "a move claims the new volume" node3 qm start 103
quiet node1 pvesm free local:102/vm-102-disk-5.raw
ok "and releases the old one"

# --- a run without claims, as an older release leaves it
on node1 rm /etc/pve/priv/claims/102 && caught_up node3
refused "*VM 102*" "a VM without claims is judged by its configuration" node3 qm start 103
within 90 on node1 test -e /etc/pve/priv/claims/102
ok "until its node has stored them"

# --- hibernation and tasks
quiet node1 qm suspend 102 --todisk 1 && caught_up node3
refused "*hibernated VM 102*" "a hibernated VM keeps its volumes" node3 qm start 103
quiet node1 qm start 102 && caught_up node3
refused "*VM 102*" "a task of a stopped VM does not write to them either" node3 qm disk resize 103 virtio0 +1M
quiet node1 qm stop 102 && quiet node3 qm destroy 103

# --- a process without a lock
# shellcheck disable=SC2016 # for the host
on node1 sh -c 'exec 3< "$(pvesm path "$0")"; echo $$ > /run/reader.pid; exec sleep 120' "$moved" > /dev/null 2>&1 &
within 20 on node1 test -s /run/reader.pid
refused "*sleep (process*" "a VM whose disk is open is not destroyed" node1 qm destroy 102
on node1 pkill -F /run/reader.pid
loop=$(on node1 sh -c 'losetup --find --show --read-only "$(pvesm path "$0")"' "$moved")
refused "*$loop*" "nor is one whose disk a loop device reads" node1 qm destroy 102
on node1 losetup --detach "$loop"
quiet node1 qm destroy 102 && on node1 test ! -e /etc/pve/priv/claims/102
ok "until it is closed, and then leaves no claims"

# --- a directory that all nodes mount, without the option shared
quiet node1 pvesm add dir nas --path /mnt/shared/nas --content images
create node1 104 --virtio0 nas:0.01 && quiet node1 qm start 104 && caught_up node3
! on node3 pvesm free nas:104/vm-104-disk-0.raw && on node1 test -e /mnt/shared/nas/images/104/vm-104-disk-0.raw
ok "another node does not delete a running VM's disk there"

# --- a failure of the node
quiet node1 qm set 104 --virtio1 shared:0.01 && quiet node1 qm stop 104 && quiet node1 qm set 104 --delete virtio0 &&
    quiet node1 qm start 104
create node2 105 --virtio0 shared:0.01 && quiet node2 qm start 105 && quiet node2 ha-manager add vm:100
within 90 ha_has_started node2 100
caught_up node3
create node3 106 --virtio0 "$disk" && create node3 107 --virtio0 shared:105/vm-105-disk-0.raw
ok "two more VMs get the volumes of running ones"
quiet node2 qm set 100 --sata0 shared:104/vm-104-disk-0.raw # pending: SATA has no hot-plug
lab power off node2
is_recovered() { quiet node3 qm start 106; guest_runs_on 100 node1 node3; }
within 120 is_recovered && guest_is_nowhere 106
ok "an HA VM keeps its volume during a failover"
caught_up node1
is "$(on node1 sh -c 'cat /etc/pve/nodes/*/qemu-server/100.conf')" "*PENDING*sata0*" "and a drive that it cannot claim stays pending"
refused "*qm recover 105 --node-is-off node2*" "a VM on the failed node keeps its claim" node3 qm start 107
quiet node3 qm recover 105 --node-is-off node2 && quiet node3 qm start 107
ok "until the command of that message has run"

# --- HA waits for a volume
caught_up node1
create node1 108 --virtio0 shared:105/vm-105-disk-0.raw && quiet node1 ha-manager add vm:108
soon 90 "*VM 107*" "HA reports the VM that has the volume" on node1 ha-manager explain 108
quiet node3 qm stop 107
within 90 guest_runs_on 108 node1 node3
ok "and starts its own when that has stopped"

# --- Quorate's own work on a volume
create node1 115 --virtio0 local:0.05,format=raw && create node1 116 &&
    on node1 qemu-io -f raw -c 'write -q -P 1 0 50M' /var/lib/vz/images/115/vm-115-disk-0.raw
quiet node1 qm disk move 115 virtio0 shared --format raw --bwlimit 8192 & mover=$!
within 30 on node1 test -e /mnt/shared/images/115/vm-115-disk-0.raw
refused "*has not finished*" "the target of a copy cannot be attached" node1 qm set 116 --virtio0 shared:115/vm-115-disk-0.raw
wait $mover && quiet node1 qm disk move 115 virtio0 local && quiet node1 pvesr create-local-job 115-0 node3 --schedule yearly &&
    within 120 on node1 pvesr run 115-0 && quiet node1 pvesr update 115-0 --rate 1
quiet node1 pvesr verify 115-0 --low-priority 1 2> /dev/null & verifier=$!
within 30 on node1 pgrep -x qemu-nbd && quiet node1 qm disk unlink 115 --idlist virtio0 --force 1 &&
    on node1 sh -c '! grep -q disk-1 /etc/pve/qemu-server/115.conf && test ! -e /var/lib/vz/images/115/vm-115-disk-1.raw'
ok "a verification does not keep a disk from being deleted"
wait $verifier || true
quiet node1 qm set 115 --virtio0 shared:115/vm-115-disk-0.raw && quiet node1 qm disk move 115 virtio0 local &&
    quiet node1 pvesr update 115-0 --delete rate && within 120 on node1 pvesr run 115-0 && quiet node1 pvesr update 115-0 --rate 1
quiet node1 pvesr verify 115-0 --low-priority 1 2> /dev/null & verifier=$!
within 30 on node1 pgrep -x qemu-nbd && quiet node1 qm destroy 115 --purge 1; ok "a verification does not keep a VM from being destroyed"
wait $verifier || true
