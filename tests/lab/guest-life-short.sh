#!/bin/bash
# A VM from its creation to its removal: changes, a snapshot, a clone and a shutdown. guest-life.sh has the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_needs guest
lab_up 1

qm() { on node1 qm "$@" 2>&1; }

guest_create node1 100 --virtio0 shared:0.0625,format=qcow2,cache=none > /dev/null && qm start 100 && guest_write 100 first
ok "a new VM boots and writes" || exit
boot=$(guest_boot_id 100)
is "$(qm start 100)" "*already running*" "a second start is refused"
is "$(qm destroy 100)" "*is running*" "so is its removal"
qm set 100 --cores 2 > /dev/null
is "$(qm pending 100)" "*new cores: 2*" "a change that needs a restart is pending"
before=$(qm pending 100)
for change in '--cores 8000' '--vga serial3' '--net1 virtio,bridge=missing' '--net1 virtio,bridge=vmbr0,trunks=5'; do
    # shellcheck disable=SC2086 # an option and its value
    is "$(qm set 100 $change --name other --virtio1 shared:0.004)" "*could not start with this change*" "$change is refused"
done
same "$(qm pending 100)$(on node1 pvesm list shared --vmid 100 | grep disk-1)" "$before" "and none of those requests is stored"
is "$(qm set 100 --vcpus 2 > /dev/null && qm pending 100)" "*new cores: 2*new vcpus: 2*" "a change that needs a pending one waits with it"
is "$(qm set 100 --hotplug memory)" "*cannot start on this node*needs numa*" "an incomplete change gets a warning"
qm set 100 --revert vcpus,hotplug > /dev/null
qm disk resize 100 virtio0 +64M > /dev/null
is "$(qm config 100)" "*virtio0:*size=128M*" "its disk grows while it runs"
qm suspend 100 > /dev/null
is "$(qm status 100 --verbose)" "*qmpstatus: paused*" "it pauses"
qm resume 100 > /dev/null && qm snapshot 100 kept --vmstate 1 > /dev/null && guest_write 100 second
ok "it resumes, gets a snapshot, and writes again"
qm rollback 100 kept > /dev/null
same "$(guest_read 100) $(guest_boot_id 100)" "first $boot" "a rollback restores its disk and its memory"
qm shutdown 100 --timeout 120 > /dev/null && guest_is_nowhere 100; ok "the guest shuts down on request"

qm clone 100 101 --full 1 --name copy > /dev/null
on node1 sh -c 'qemu-img compare -q /mnt/shared/images/100/vm-100-disk-0.* /mnt/shared/images/101/vm-101-disk-0.*'; ok "a clone has its data"
qm destroy 100 > /dev/null && qm destroy 101 > /dev/null; ok "both are destroyed"
same "$(on node1 find /mnt/shared/images /etc/pve/nodes/node1/qemu-server -type f)" "" "with their disks and saved memory"
