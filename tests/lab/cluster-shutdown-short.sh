#!/bin/bash
# pvecm shutdown stops the VMs in order and powers all nodes off, and the VMs return. cluster-shutdown.sh has the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/cluster-shutdown-lib.sh
. "$(dirname "$0")/cluster-shutdown-lib.sh"
lab_up 3

guest_create_idle node1 100 --startup order=1,down=1 > /dev/null && on node1 ha-manager add vm:100 &&
    guest_create_idle node2 101 --startup order=2,down=1 > /dev/null && on node2 qm start 101 &&
    guest_create_idle node3 102 > /dev/null && within 120 ha_has_started node1 100 && caught_up node3
ok "an HA VM and another VM run" || exit
soon 60 "1. stop VM 101 *2. stop VM 100 *: node1 node2 node3" "a dry run lists the order" on node3 pvecm shutdown --dry-run 1

on node3 pvecm shutdown > /dev/null && within 180 all_off node1 node2 node3; ok "all nodes power off" || exit
in_order end 101 100; ok "after their VMs have stopped, in reverse order"
power_on node3 node2 node1 && within 180 is_up node1 && within 120 is_armed node1 && within 120 ha_has_started node1 100
ok "after the power returns, HA is armed" || exit
guest_runs_on 100 node1 && guest_runs_on 101 node2 && in_order start 100 101; ok "the VMs have started in order, on their nodes"
guest_is_nowhere 102; ok "the stopped VM has not"
same "$(lab history --overlaps)" "" "no VM ran twice"
