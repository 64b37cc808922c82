#!/bin/bash
# The only disk of a pool fails under running VMs, so OpenZFS suspends the pool and their QEMUs cannot be killed.
# With `storage-loss relocate`, VM 100 then runs from its synchronous replica, and VM 101 from its scheduled one.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage zfs

zvol() { echo "/dev/zvol/tank/vm-$1-disk-0"; }
ha_sees_sync() { on node3 ha-manager explain vm:100 | grep -q 'that replica is in sync'; }
pool_state() { on node1 cat /proc/spl/kstat/zfs/tank/state; }

# shellcheck disable=SC2016 # for the host
on node1 sh -ec 'zpool destroy tank; wipefs -aq /dev/vdb1 /dev/vdb; blockdev --rereadpt /dev/vdb
    dmsetup create disk --table "0 $(blockdev --getsz /dev/vdb) linear /dev/vdb 0"
    zpool create -f -o cachefile=none tank /dev/mapper/disk' && within 600 during 20 is_available node1
ok "node1's pool is on a device-mapper disk" || exit

counter_create node1 100 zfs && counter_create node1 101 zfs && on node1 qm start 100 && on node1 qm start 101 &&
    counter_advances node1 "$(zvol 100)" 1 && counter_advances node1 "$(zvol 101)" 1 &&
    on node1 pvesr create-local-job 100-0 node2 --sync 1 && on node1 pvesr create-local-job 101-0 node2 --schedule yearly &&
    on node1 ha-manager add vm:100 --storage-loss relocate &&
    on node1 ha-manager add vm:101 --storage-loss relocate --max-loss unlimited &&
    within 900 ha_has_started node1 100 101 && within 1200 job_copied_since node1 101-0 0 && within 1200 ha_sees_sync
ok "two HA VMs write to it, and have replicas" || exit

written=$(counter_read node1 "$(zvol 100)" 1)
# shellcheck disable=SC2016 # for the host
on node1 sh -ec 'dmsetup reload disk --table "0 $(blockdev --getsz /dev/vdb) error"; dmsetup resume --noflush --nolockfs disk'
soon 600 SUSPENDED "I/O errors suspend the pool" pool_state || exit

for vmid in 100 101; do
    within 3000 ha_has_started node2 $vmid && counter_advances node2 "$(zvol $vmid)" 2
    ok "VM $vmid runs from its replica" || on node3 ha-manager explain $vmid | sed 's/^/# /'
done
[ "$(counter_read node2 "$(zvol 100)" 1)" -ge "$written" ]; ok "the synchronous replica has the last write that was read from the pool"
same "$(lab history --overlaps)" ""                  "no VM ran twice"
echo "# resets of node1 by its watchdog: $(events node1 watchdog)"
lab power off node1 # its processes may wait for the pool for ever
