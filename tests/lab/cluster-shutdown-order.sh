#!/bin/bash
# The start order when a node is emptied with --allow-shutdown, and when a node is missing after a cluster shutdown.
# That shutdown begins while a node reboots for an update.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/cluster-shutdown-lib.sh
. "$(dirname "$0")/cluster-shutdown-lib.sh"
lab_up 3 --profile steady

starts_after() { (($(last_ms "$1" start) - $(last_ms "$2" start) >= $3 * 1000)); } # VMID EARLIER SECONDS
update_status() { on node1 pvecm rolling-update-status 2>&1 || true; }

# --- VMs that cannot migrate ------------------------------------------------------------------------
on node3 ip link add vmbr1 up type bridge
for vm in 110:2 111:1,up=5 112:3; do
    guest_create_idle node3 "${vm%:*}" --startup "order=${vm#*:},down=1" --net0 virtio,bridge=vmbr1 > /dev/null && on node3 qm start "${vm%:*}"
done
is "$(on node1 pvecm rolling-update --nodes node3 --allow-shutdown 1 --reboot 0 --command true 2>&1)" \
    "*shutting down VM 112*shutting down VM 110*shutting down VM 111*the update is done*" "an update stops VMs in reverse order"
in_order start 111 110 112 && starts_after 110 111 5; ok "and starts them in order, with the delay"
for vmid in 110 111 112; do on node3 qm stop $vmid && on node3 qm destroy $vmid > /dev/null; done

# --- a slow reboot ----------------------------------------------------------------------------------
on node1 pvesh create /cluster/rolling-update --nodes node3 --reboot 1 --command true > /dev/null &&
    within 120 lab_says "*at step reboot*" update_status && lab power off node3
soon 60 "*node3 is rebooting for an update*" "a dry run names a rebooting node" on node1 pvecm shutdown --dry-run 1
begin_shutdown node1 --timeout 900 && within 60 shutdown_has node1 'all(.nodes[:2][]; .phase == "ready")' && during 5 node_is_on node1
ok "the other nodes wait for it"
power_on node3 && within 90 all_off node1 node2 node3; ok "and it powers off with them" || exit
power_on node1 node2 node3 && within 120 is_up node1 && within 60 is_up node3 && within 60 is_armed node1
is "$(on node1 pvecm rolling-update-resume 2>&1)" "*the update is done*" "the update is resumed afterwards"

# --- a missing node ---------------------------------------------------------------------------------
guest_create_idle node3 100 --startup order=1,down=1 > /dev/null && on node3 qm start 100 &&
    guest_create_idle node3 105 --startup order=1,down=1 > /dev/null && on node3 ha-manager add vm:105 &&
    guest_create_idle node1 101 --startup order=2,up=10,down=1 > /dev/null && on node1 qm start 101 &&
    guest_create_idle node2 102 --startup order=3,down=1 > /dev/null && on node2 ha-manager add vm:102 &&
    guest_create_idle node3 103 --startup order=4,up=10,down=1 > /dev/null && on node3 ha-manager add vm:103 &&
    guest_create_idle node1 104 --startup order=5,down=1 > /dev/null && on node1 qm start 104 &&
    within 90 ha_has_started node2 102 && within 90 ha_has_started node3 103 105
ok "VMs with and without HA alternate in the order" || exit
begin_shutdown node1 --wait 3 && within 90 all_off node1 node2 node3 && power_on node1 node2 && within 180 guest_runs_on 101 node1
ok "the first VMs start without node3"
for node in node1 node2; do on $node pkill -KILL -f '^quorate task run UPID.*clusterstartup'; ok "the startup task of $node is killed"; done
within 180 guest_runs_on 104 node1 && in_order start 105 101 102 103 104; ok "all start in order"
starts_after 102 101 10; ok "an HA VM waits for the delay of a VM outside HA, though HA was armed for an earlier one"
starts_after 104 103 10; ok "and a VM outside HA for that of a recovered VM"
same "$(lab history --overlaps)" "" "no VM ran twice"
