#!/bin/bash
# A host with Secure Boot gets its second kernel. The rolling update stops while that kernel has no ZFS module, and boots it
# once it has one. No VM restarts. Needs Debian 13, and the modules that `build-zfs BUILD 13` has made for two kernels.
# An emulated host would compile for hours, so the update moves the newer kernel and its module into place.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
export DEBIAN_RELEASE=13
"$(dirname "$0")/mkimage" 13 boot > /dev/null || { echo "1..0 # SKIP run tests/host/build-zfs for Debian 13 first"; exit 77; }
bed_up 3 --storage zfs,nfs4
disk=/srv/nfs4/images/130/vm-130-disk-0.raw
new=$(on node2 uname -r)
module=/lib/modules/$new/updates

# The hosts have no time service, and the firmware's boot puts node2's clock back. The update waits for that finding to end.
set_clock() { on node2 date -s "@$(on node1 date +%s.%N)" > /dev/null 2>&1; }
has_ended() { sleep 10; set_clock; on node1 pvesh get /cluster/rolling-update --output-format json | holds '.state != "running"'; }
boot_id() { on node2 cat /proc/sys/kernel/random/boot_id; }
boot_with() { lab secure-boot node2 "$1" && lab shutdown node2 && rejoin node2; } # KEYS

on node2 sh -ec "mv /boot/vmlinuz-$new $module /srv; depmod $new"
boot_with factory; ok "node2 boots through its firmware" || exit
isnt "$(on node2 uname -r)" "$new" "with the older kernel"
is "$(on node2 mokutil --sb-state)" "SecureBoot enabled*" "and Secure Boot"
is "$(on node2 modprobe zfs 2>&1)" "*rejected*" "which rejects the module of DKMS"
is "$(on node2 pvecm setup --bridge 0 --dry-run 1 2>&1)" "*mokutil --import*" "setup names the remedy"
soon 600 "*key is not enrolled*" "and so does the verdict of node1" findings node1 'zfs-module|zfs-headers' node=node2 reason

boot_with enrolled && comes_back node2; ok "with the key enrolled, node2 has its pool" || exit
isnt "$(findings node1 'zfs-module|zfs-headers' reason)" "*not enrolled*" "the finding is gone"

counter_create node2 130 nfs4 && on node1 ha-manager add vm:130 && within 600 ha_has_started node2 130 && counter_advances storage $disk 1
ok "an HA VM runs on node2" || exit
boot=$(boot_id)

is "$(on node1 pvecm rolling-update --nodes node2 --command "cp /srv/vmlinuz-$new /boot; update-grub" 2>&1)" \
    "*node2 was not rebooted*$new*has no ZFS module*" "the update stops at a kernel without ZFS" || exit
same "$(boot_id)" "$boot" "node2 has not rebooted"
soon 600 zfs-module "the verdict of node1 reports it" findings node1 zfs-module node=node2

on node2 sh -ec "mv /srv/updates $module; depmod $new; sync"
on node1 pvecm rolling-update-resume > /dev/null; within 3600 has_ended
is "$(on node1 pvecm rolling-update-status)" "*State: done*" "with the module, it finishes" || exit
same "$(on node2 uname -r)" "$new" "node2 runs the newer kernel"
on node2 zpool list tank > /dev/null; ok "and has its pool"
guest_runs_on 130 node2 && counter_advances storage $disk 1 && [ "$(counter_read storage $disk 0)" = 1 ]
ok "the VM is back, and still writes in its first boot"
