#!/bin/bash
# Live migration of a working guest, on shared storage and with a local disk, and offline migration. migrate.sh has the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_needs guest
lab_up 3

is_intact() { # NODE
    guest_runs_on 100 "$1"; ok "it runs only on $1"
    same "$(guest_read 100) $(guest_boot_id 100)" "paid 17 EUR $boot" "with its data, and without a restart"
}

guest_create node1 100 --virtio0 shared:0.0625,cache=none > /dev/null && on node1 qm start 100 && guest_write 100 "paid 17 EUR"
ok "a guest has written to its disk" || exit
boot=$(guest_boot_id 100)
is "$(on node1 qm migrate 100 node2 2>&1)" "*without --online*" "a running VM needs --online"
is "$(on node1 qm migrate 100 node2 --online 2>&1)" "*(TLS)*migration finished successfully*" "it migrates, encrypted"
is_intact node2

on node2 qm disk move 100 virtio0 local --delete 1 > /dev/null; ok "its disk moves to local storage while it runs"
on node2 qm migrate 100 node3 --online --with-local-disks 1 > /dev/null; ok "it migrates with that disk"
is_intact node3
soon 60 "" "the source keeps no disk" on node2 find /var/lib/vz/images -name 'vm-100-*'

checksum() { on "$1" sh -c 'cat /var/lib/vz/images/100/vm-100-disk-* | cksum'; }
on node3 qm stop 100 && before=$(checksum node3)
is "$(on node3 sh -c 'exec 7<> "$(echo /var/lib/vz/images/100/vm-100-disk-*)"; qm migrate 100 node1 7>&- 2>&1')" \
    "*sh (process *) has opened*for writing*" "the stopped VM does not migrate while a program writes to its disk"
is "$(on node3 sh -c 'exec 7<> "$(echo /var/lib/vz/images/100/vm-100-disk-*)"; qm migrate 100 node1 --dry-run 1 7>&- 2>&1')" \
    "*has opened*for writing*" "its dry run says so"
on node3 qm migrate 100 node1 > /dev/null; ok "it migrates afterwards"
same "$(checksum node1)" "$before" "with the content of its disk"

# Without KVM, QEMU before 9.0 needs 8 KiB more memory to migrate it correctly. The guest above has them from its args.
extra_bytes() { on "$1" qm monitor 101 'info memory_size_summary' | awk '/^base/ { print $3 % 1048576 }'; }
expected=$(qemu-system-x86_64 --version | awk -F '[ .]' 'NR == 1 { print $4 < 9 ? 8192 : 0 }')
guest_create_idle node1 101 --virtio0 shared:0.01 --kvm 0 > /dev/null && on node1 qm start 101 > /dev/null &&
    on node1 qm migrate 101 node2 --online > /dev/null && on node2 qm suspend 101 --todisk 1 > /dev/null && on node2 qm resume 101 > /dev/null
ok "an emulated VM migrates and hibernates"
same "$(extra_bytes node2)" "$expected" "with a size of memory that this QEMU migrates correctly"
on node2 qm stop 101 > /dev/null
if [ "$expected" != 0 ]; then
    on node2 qm set 101 --numa 1 > /dev/null && on node2 qm start 101 > /dev/null
    is "$(on node2 qm migrate 101 node1 --online --max-downtime 1 2>&1)" "*must pause the VM*" "a NUMA VM lacks them, so it cannot meet a limit of downtime"
    is "$(on node2 qm migrate 101 node1 --online 2>&1)" "*pausing the VM while its memory is sent*finished successfully*" "it is paused for its migration"
    is "$(on node1 qm monitor 101 'info status')" "*running*" "and runs on the target"
    on node1 qm stop 101 > /dev/null && on node1 qm migrate 101 node2 > /dev/null
fi
on node2 qm destroy 101 > /dev/null
same "$(lab history --overlaps)" "" "it never ran twice"
