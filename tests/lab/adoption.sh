#!/bin/bash
# The VMs of an adopted config.db may still run elsewhere, so nothing starts them before the confirmation.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1

guest_create_idle node1 100 --onboot 1 > /dev/null && guest_create_idle node1 101 > /dev/null; ok "a node has two stopped VMs" || exit
daemons stop crmd node1 && on node1 sh -c 'mkdir -p /etc/pve/ha && printf "vm: 101\n\tstate started\n" > /etc/pve/ha/resources.cfg'
lab power off node1
python3 -c 'import sqlite3, sys; sqlite3.connect(sys.argv[1]).execute("DROP TABLE quorate")' \
    "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes/node1/disk/var-lib-pve-cluster/config.db"
lab power on node1 && within 120 node_has_booted node1 && caught_up node1; ok "it boots with a database that lacks Quorate's table"

both_are_off() { guest_is_nowhere 100 && guest_is_nowhere 101; }
during 6 both_are_off; ok "neither onboot nor HA starts a VM"
is "$(on node1 ha-manager status)" "*disarmed*" "HA is disarmed"
! on node1 pvecm import --abort 2> /dev/null; ok "there is no import to undo"
lab daemon restart node1 cfsd && caught_up node1
is "$(on node1 pvecm status)" "*pvecm import --confirm*" "the hold is stored, and the status names its end"
on node1 pvecm import --confirm > /dev/null && within 60 guest_runs_on 100 node1 && within 60 guest_runs_on 101 node1
ok "the confirmation starts both"
