#!/bin/bash
# A rehearsal and a live restore. live-restore.sh has the interruptions, the guards and the permissions.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/live-restore-lib.sh
. "$(dirname "$0")/live-restore-lib.sh"
lab_up 1
out=$(mktemp)

n pvesm add restic drill --repository /mnt/shared/drill --password "$password" &&
    guest_create node1 100 --virtio0 shared:0.1,format=raw --args "$(boot_with_agent)" --onboot 1 > /dev/null &&
    disk=$(path_of node1 100 virtio0) && fill node1 "$disk" raw && n vzdump 100 --storage drill --quiet
ok "a VM is backed up" || exit
backup=$(newest node1 drill 100)

n sh -ec 'pveum user add drill@pve; pveum acl modify /vms --users drill@pve --roles PVEVMAdmin; pveum acl modify /vms/100 --users drill@pve --roles NoAccess'
is "$(run node1 qmrestore "$backup" 100 --rehearse 1)" "*'drill@pve' could see more*exit [!0]*" "a rehearsal shows it to no user who may not see it"
n pveum acl modify /vms/109 --users drill@pve --roles NoAccess
is "$(run node1 qmrestore "$backup" 100 --rehearse 1 --rehearse-timeout 180)" "*temporary VM 109*agent responded*has passed*exit 0" "a rehearsal boots it under another ID"
nothing_is_left && ! n qm config 109 2> /dev/null; ok "and leaves nothing"
n pveum user delete drill@pve

run node1 qmrestore "$backup" 101 --live-restore 1 --storage-map shared:local --bwlimit 16 --args '-boot reboot-timeout=-1' > "$out" &
within 60 is_copying 101 && has_state 101 running; ok "a live restore runs the VM during the copy"
guest_io 101 'write -q -P 7 6M 4k' && n qemu-io -f raw -c 'write -q -P 7 6M 4k' "$disk"
is "$(run node1 pvesm free "$backup")" "*VM 101 needs it*" "its backup cannot be removed"
hurry 101; wait $!
is "$(cat "$out")" "*restored VM 101*exit 0" "the task ends with the copy"
restored=$(path_of node1 101 virtio0)
has_state 101 running && is_unlocked node1 101 && same_image node1 "$disk" raw "$restored" raw; ok "the VM runs on its volume, which has its write"
[[ $restored == /var/lib/vz/* && $(n du -k "$restored" | cut -f 1) -lt 5000 ]]; ok "which is thin, and on the mapped storage"
within 10 nothing_is_left; ok "overlay and mount are gone"
n qm stop 101 > /dev/null

n qm create 102 --memory 32 "${guest_idle[@]}" --scsihw virtio-scsi-single --scsi0 local:0.01,iothread=1 > /dev/null &&
    n vzdump 102 --storage drill --quiet
is "$(run node1 qmrestore "$(newest node1 drill 102)" 102 --force 1 --live-restore 1)" "*restored VM 102*exit 0" "a disk in an I/O thread is restored too"
has_state 102 running && n qm stop 102 > /dev/null; ok "and its VM runs"
rm -f "$out"

damage "$(repository /mnt/shared/drill 100)"
is "$(run node1 qmrestore "$backup" 103 --live-restore 1 --args '-boot reboot-timeout=-1')" "*not complete*exit 1" "a corrupt pack fails a live restore"
n qm stop 103 > /dev/null && n qm destroy 103 > /dev/null
is "$(run node1 vzdump 100 --storage drill)" "*has failed verification*exit 0" "the next backup does not build on it"
is "$(run node1 qmrestore "$(newest node1 drill 100)" --verify)" "*intact*exit 0" "and is intact"
