#!/bin/bash
# The procedure of docs/guide/upgrade.md, with the commands of its text, while VMs run. The nodes already have this release, so
# restarting the services stands in for installing the package. tests/compat/upgrade.sh begins with the latest release.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3

guide=$(dirname "$0")/../../docs/guide/upgrade.md
printed() { on node1 sh -c "$(grep -om1 "$1" "$guide" || echo false)" 2>&1; } # REGEX: runs that command of the guide
processes() { guest_processes 100; guest_processes 101; }

guest_create_idle node1 100 > /dev/null && on node1 ha-manager add vm:100 &&
    guest_create_idle node2 101 > /dev/null && on node2 qm start 101 && within 120 ha_has_started node1 100
ok "an HA VM and another VM run" || exit
before=$(processes)

is "$(printed 'pvecm doctor --upgrade-from [0-9.]*')" "?*" "the doctor lists what the upgrade changes"
is "$(on node1 pvecm doctor --upgrade-from never 2>&1; echo "exit $?")" "*upgrade-from*exit [!0]*" "it refuses an invalid release"
printed 'ha-manager crm-command disarm-ha [a-z]*' && within 120 ha_says node1 'fencing disarmed'; ok "HA is disarmed" || exit
for node in $(lab_nodes); do
    for daemon in cfsd watchdogd netd apid proxyd schedd crmd lrmd; do daemons restart $daemon "$node"; done
    caught_up "$node" && within 120 on node1 pvesh get "/nodes/$node/status"; ok "the services of $node have restarted"
done
printed 'ha-manager crm-command arm-ha' && within 120 ha_says node1 'fencing armed' && within 120 ha_has_started node1 100
ok "HA is armed again"
same "$(processes)" "$before" "no VM was restarted"
within 120 on node1 pvecm doctor; ok "the doctor finds no fault"
same "$(on node1 pvecm nodes | grep -cF "$(on node1 pveversion -v | sed -n 's/^quorate: \([0-9.]*\).*/\1/p')")" 3 "pvecm nodes lists each node's version"
on node2 qm migrate 101 node3 --online > /dev/null && guest_runs_on 101 node3; ok "a VM from before the upgrade migrates"
