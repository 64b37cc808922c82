#!/bin/bash
# After a forced recovery, a replica counts as in sync only if the lost nodes cannot have continued without it.
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
lab_up 3

guest_create_idle node1 100 --virtio0 local:0.01,format=raw > /dev/null && on node1 pvesr create-local-job 100-0 node3 --sync 1 &&
    on node1 ha-manager add vm:100 --max-loss 0
within 120 guest_runs_on 100 node1 && within 120 in_sync node1 && caught_up node3; ok "a VM is in sync with node3" || exit
lab partition node1,node2 node3
within 120 out_of_sync node1; ok "the majority continues without that replica"
lab power off node1; lab power off node2; lab heal
is "$(sync_record node3)" '*"in-sync"*:*1*' "node3 has not heard of that"
within 60 on node3 pvecm recover --lost node1,node2; ok "the cluster is recovered on node3"
same "$(sync_record node3 | jq '."in-sync"')" 0 "the replica is out of sync there"
on node3 qm recover 100 --node-is-off node1 > /dev/null
soon 120 "*max-loss*" "so max-loss 0 holds the VM back" on node3 ha-manager explain vm:100
runs_nowhere() { ! guest_runs_on 100 node3; }
during 30 runs_nowhere; ok "and it does not start"
on node3 ha-manager set vm:100 --max-loss unlimited 2> /dev/null
within 120 guest_runs_on 100 node3; ok "until the administrator accepts the loss"
