#!/bin/bash
# pvecm shutdown during a rolling update, and the start order with probes, `onboot` and a missing node.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/cluster-shutdown-lib.sh
. "$(dirname "$0")/cluster-shutdown-lib.sh"
lab_up 3 --profile steady

update() { on node1 pvesh create /cluster/rolling-update --nodes node3 "$@" > /dev/null; }
resume() { on node1 pvesh create /cluster/rolling-update/resume 2>&1; }
update_status() { on node1 pvecm rolling-update-status 2>&1 || true; }
pass_probe() { on node1 sh -c 'setsid python3 -m http.server -b 127.0.0.1 -d /var/empty 7777 > /dev/null 2>&1 < /dev/null &'; }
is_migrating() { [ "$(guest_processes "$1" | wc -l)" = 2 ]; }

guest_create_idle node3 100 --startup order=1,down=1 > /dev/null
guest_create_idle node1 101 --startup order=2,down=1 > /dev/null
guest_create_idle node2 102 --startup order=3,down=1 --onboot 1 > /dev/null
guest_create_idle node2 103 --startup order=4,up=900,down=1 > /dev/null
on node3 ha-manager add vm:100 && on node1 ha-manager add vm:101 --probe tcp,address=127.0.0.1,port=7777,interval=1,grace=900 &&
    on node2 qm start 103 && within 90 ha_has_started node3 100 && within 90 ha_has_started node1 101
ok "three VMs run, and one with onboot is stopped" || exit

# --- while HA migrates a VM back --------------------------------------------------------------------
update --reboot 0 --command 'pvesh set /cluster/options --bwlimit migration=8'
soon 180 "*bringing the VMs back*" "an update returns a VM" update_status
within 60 is_migrating 100 && begin_shutdown node1 --timeout 900 && within 60 all_off node1 node2 node3
ok "that does not delay a shutdown" || { on node1 pvecm shutdown --timeout 10; within 60 all_off node1 node2 node3; }
power_on node1 node2 node3 && within 120 guest_runs_on 101 node1 && on node1 pvesh set /cluster/options --delete bwlimit
during 8 guest_is_nowhere 103 && guest_is_nowhere 102; ok "later VMs wait for a health probe"
is "$(resume)" "*cluster shutdown*in progress*" "the update is not resumed meanwhile"
pass_probe && within 40 guest_runs_on 103 node2; ok "they start when it succeeds"
in_order start 101 102 103; ok "the VM with onboot has its place in the order"
within 30 is_armed node1; ok "HA does not wait for the delay of the last VM" || exit
within 90 ha_has_started node3 100; ok "and completes its migration"

# --- while the command runs -------------------------------------------------------------------------
on node2 qm set 103 --startup order=4,down=1 > /dev/null
update --reboot 1 --command 'until test -e /run/go; do sleep 0.2; done; echo ran >> /var/lib/vz/runs'
soon 180 "*at step command*" "an update runs its command" update_status
begin_shutdown node1 --timeout 900 && within 60 guest_is_nowhere 100 && during 5 node_is_on node3; ok "a shutdown waits for it"
on node3 touch /run/go && within 60 all_off node1 node2 node3; ok "and the node does not reboot" || exit
power_on node1 node2 node3 && within 120 guest_runs_on 101 node1 && pass_probe && within 90 is_armed node1 &&
    on node3 touch /run/go && resume > /dev/null
soon 180 "*State: done*" "the update is resumed afterwards" update_status
same "$(on node3 cat /var/lib/vz/runs)" ran "without repeating the command"

# --- the node of the first VM does not return -------------------------------------------------------
within 60 ha_has_started node3 100 && begin_shutdown node1 --wait 3 && within 60 all_off node1 node2 node3 && power_on node1 node2
within 180 guest_runs_on 100 node1 node2 && within 60 guest_runs_on 101 node1 && during 5 guest_is_nowhere 102
ok "VMs outside HA also wait for those that HA starts"
pass_probe && within 60 guest_runs_on 103 node2 && in_order start 100 102 103; ok "and then start in order"
same "$(lab history --overlaps)" "" "no VM ran twice"
