#!/bin/bash
# After rm -rf /etc/pve/* and a revert, a synchronous job gets back in sync, and a failover loses nothing.
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
# shellcheck source=tests/lab/config-history-lib.sh
. "$(dirname "$0")/config-history-lib.sh"
lab_up 3 --profile steady
history_nodes=(node2 node3)
write() { on node1 pvesh create /nodes/node1/qemu/100/monitor --command "qemu-io -d virtio0/virtio-backend \"write -q -P $1 $1M 64k\"" > /dev/null; }
sum() { on "$1" md5sum /var/lib/vz/images/100/vm-100-disk-0.raw; }

guest_create_idle node1 100 --virtio0 local:0.015625,format=raw > /dev/null && on node1 pvesr create-local-job 100-0 node2 --sync 1 &&
    on node1 ha-manager add vm:100 --max-loss 0 && within 90 ha_has_started node1 100 && within 90 ha_sees_sync node3 && write 1
ok "an HA VM runs in sync" || exit
processes=$(lab history) since=$(mark)
on node3 sh -c 'rm -rf /etc/pve/*' 2> /dev/null
sleep 10
revert --since "$since" | grep -v '^reverted' | sed 's/^/# /'
within 120 ha_has_started node1 100 && within 120 ha_sees_sync node3 && write 3
ok "it is in sync again after the revert" || { on node1 pvesr status; on node1 pvesr log 100-0; exit; }
same "$(lab history)" "$processes" "without a restart"
written=$(sum node1)
lab power off node1
within 120 guest_runs_on 100 node2; ok "it fails over"
same "$(sum node2)" "$written" "with every write"
