#!/bin/bash
# A rolling update to a second kernel stops while that kernel has no ZFS module, and reboots once it has one. No VM restarts.
# The test bed's QEMU loads the kernel itself, so the second one is a copy under a higher version, and the host boots the first
# again. tests/host/build-zfs has a second kernel from Debian.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage zfs,nfs4
disk=/srv/nfs4/images/130/vm-130-disk-0.raw
second='old=$(uname -r); new=99.0+deb-amd64; '

has_ended() { sleep 10; on node1 pvesh get /cluster/rolling-update --output-format json | holds '.state != "running"'; }
boot_id() { on node2 cat /proc/sys/kernel/random/boot_id; }

counter_create node2 130 nfs4 && on node1 ha-manager add vm:130 && within 600 ha_has_started node2 130 && counter_advances storage $disk 1
ok "an HA VM runs on node2" || exit
boot=$(boot_id)

is "$(on node1 pvecm rolling-update --nodes node2 --command "$second"'cp /boot/vmlinuz-$old /boot/vmlinuz-$new' 2>&1)" \
    "*node2 was not rebooted*99.0+deb-amd64*has no ZFS module*" "the update stops at a kernel without ZFS" || exit
same "$(boot_id)" "$boot" "node2 has not rebooted"
soon 600 "*Node 'node2' will boot without its ZFS pools*" "the doctor of node1 reports it" on node1 pvecm doctor

on node2 sh -ec "$second"'cp -al /lib/modules/$old /lib/modules/$new; sync'
on node1 pvecm rolling-update-resume > /dev/null; within 3600 has_ended
is "$(on node1 pvecm rolling-update-status)" "*State: done*" "with the module, it finishes" || exit
isnt "$(boot_id)" "$boot" "node2 has rebooted"
on node2 zpool list tank > /dev/null; ok "and has its pool"
guest_runs_on 130 node2 && counter_advances storage $disk 1 && [ "$(counter_read storage $disk 0)" = 1 ]
ok "the VM is back, and still writes in its first boot"
