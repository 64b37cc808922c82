#!/bin/bash
# A replicated HA VM on a zvol keeps every record that it has reported: through a poweroff of its node, a shutdown and
# staggered start of all nodes, and the loss of its pool.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage zfs

records=
# The guest stores one text, so each write repeats the earlier records.
record() { records+=$1.; guest_write 100 "$records"; }
has_records() { linux_is_up 100 && [ "$(guest_read 100)" = "$records" ]; }
ha_sees_sync() { on node3 ha-manager explain vm:100 | grep -q 'that replica is in sync'; }
is_held_or_runs_on() { ha_says node3 'vm:100.*held' || guest_runs_on 100 "$1"; }
diverged_sets() { for node in node1 node2; do on $node pvesr diverged list --output-format json; done | jq -s 'add | length'; }

on node1 pvesh set /cluster/options --ha profile=steady,grace=0
linux_create node1 100 zfs hb=/dev/vda --net0 virtio,bridge=vmbr0 --startup down=5
# Neither the schedule nor max-loss protects the records.
on node1 pvesr create-local-job 100-0 node2 --schedule yearly && on node1 ha-manager add vm:100 --max-loss unlimited
linux_is_up 100 && within 900 job_copied_since node1 100-0 0 && within 600 jobs_rest node1
ok "the VM runs, and has a replica" || exit

record poweroff && lab shutdown node1 && within 1200 guest_runs_on 100 node2 && has_records
ok "after a poweroff of its node, the VM runs on the replica with every record" || exit
comes_back node1 && within 900 on node2 pvesr run 100-0 && within 600 jobs_rest node2
ok "the job reverses" || exit

record shutdown;                                 ok "the guest reports a record that the replica lacks"
shutdowns=()
for node in node1 node2 node3; do lab shutdown $node & shutdowns+=($!); done
wait "${shutdowns[@]}"
node_is_off node1 && node_is_off node2 && node_is_off node3; ok "all nodes shut down together" || exit
lab power on node1 node3 && lab wait node1 node3 && within 2400 is_held_or_runs_on node1 &&
    { guest_is_nowhere 100 || has_records; }
ok "the other nodes start first: the VM waits, or runs with every record"
comes_back node2 && within 1200 guest_runs_on 100 node1 node2 && has_records
ok "when its node is back, it runs with every record" || exit

source=$(guest_node 100) target=node1
[ "$source" != node1 ] || target=node2
on "$source" pvesr update 100-0 --sync 1 && on "$source" ha-manager set vm:100 --max-loss 0 && within 1200 ha_sees_sync
ok "the job becomes synchronous" || exit
same "$(diverged_sets)" 0                        "the planned events have left no diverged data"

# A pool cannot be destroyed while it is in use, and HA may restart the VM in between.
record pool && within 600 on "$source" sh -c 'pkill -KILL -F /run/qemu-server/100.pid; zpool destroy -f tank' &&
    on "$source" zpool create -f tank /dev/vdb
ok "the source's pool is replaced by an empty one, and its node stays up" || exit
within 1800 guest_runs_on 100 $target && has_records
ok "the VM runs on the replica with every record" || exit
within 1800 job_has $target 100-0 '."in-sync" == 1'; ok "the new pool gets a replica"
same "$(lab history --overlaps)" ""              "the VM never ran twice"
