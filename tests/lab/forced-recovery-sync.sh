#!/bin/bash
# After a forced recovery, a replica counts as in sync only if the lost nodes cannot have continued without it.
#   forced-recovery-sync.sh BUILD [witness]
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
if [ "${2:-}" = witness ]; then
    lost=node1 survivor=node2
    lab_up 2
    directory=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME
    read -r switch _ < "$directory/switch.pid"
    witness=(nsenter --target "$switch" --net "$QUORATE_BUILD/quorate-witnessd" --state "$directory/witness")
    token=$("${witness[@]}" setup 10.77.0.254)
    setpriv --pdeathsig KILL "${witness[@]}" > "$directory/witness.log" 2>&1 < /dev/null &
    within 30 on node1 pvecm qdevice setup "$token"; ok "two nodes have a witness" || exit
else
    lost=node1,node2 survivor=node3
    lab_up 3
fi

guest_create_idle node1 100 --virtio0 local:0.01,format=raw > /dev/null && on node1 pvesr create-local-job 100-0 $survivor --sync 1 &&
    on node1 ha-manager add vm:100 --max-loss 0
within 120 guest_runs_on 100 node1 && within 120 in_sync node1 && caught_up $survivor; ok "a VM is in sync with $survivor" || exit
lab partition $lost $survivor
within 120 out_of_sync node1; ok "the majority continues without that replica"
for node in ${lost//,/ }; do lab power off "$node"; done; lab heal
is "$(sync_record $survivor)" '*"in-sync"*:*1*' "$survivor has not heard of that"
within 60 on $survivor pvecm recover --lost $lost; ok "the cluster is recovered on $survivor"
same "$(sync_record $survivor | jq '."in-sync"')" 0 "the replica is out of sync there"
on $survivor qm recover 100 --node-is-off node1 > /dev/null
soon 120 "*max-loss*" "so max-loss 0 holds the VM back" on $survivor ha-manager explain vm:100
runs_nowhere() { ! guest_runs_on 100 $survivor; }
during 30 runs_nowhere; ok "and it does not start"
on $survivor ha-manager set vm:100 --max-loss unlimited 2> /dev/null
within 120 guest_runs_on 100 $survivor; ok "until the administrator accepts the loss"
