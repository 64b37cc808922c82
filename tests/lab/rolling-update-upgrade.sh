#!/bin/bash
# Rolling updates and replacements in a cluster that is mixed with 0.3.0. OLD_BUILD is a build directory of that release.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
[ -x "${OLD_BUILD:-}/quorate" ] || lab_skip "OLD_BUILD is not set"
lab_use_two_releases
lab_up 3 --profile steady

run() { on "$@" 2>&1; echo "exit $?"; }
upgrade() { run "$1" pvecm rolling-update --nodes "$2" --reboot 1 --command 'touch /var/lib/quorate/upgraded'; } # CALLER NODES
join() { run node3 pvecm add "10.77.0.$1" --token "$(on "node$1" pvecm token)" --link0 10.77.0.3 --link1 10.77.1.3 --replace 1; }
is_installed() { within 120 node_has_booted node3 && within 60 on node3 test -e /etc/pve/nodes/node3/pve-ssl.pem; }

guest_create_idle node1 100 > /dev/null && on node1 ha-manager add vm:100 &&
    guest_create_idle node2 101 > /dev/null && on node2 qm start 101 && within 90 ha_has_started node1 100
ok "an HA VM and another VM run on 0.3.0" || exit
is "$(upgrade node2 node1)" "*the update is done*exit 0" "the new release finishes a turn that 0.3.0 began" || exit
is "$(run node1 pvecm rolling-update --nodes node1,node3 --reboot 0 --command true)" "*the update is done*exit 0" \
    "an update passes from a new node to an old one" || exit

lab power off node3 && lab reinstall node3 && lab power on node3 && is_installed &&
    on node3 touch /var/lib/quorate/upgraded && lab reboot node3 && is_installed
ok "node3 is reinstalled with the new release" || exit
before=$(on node1 cat /etc/pve/corosync.conf)
is "$(join 2)" "*upgrade*exit [!0]*" "an old member cannot admit a replacement"
same "$(on node1 cat /etc/pve/corosync.conf)" "$before" "and changes nothing"
is "$(join 1)" "*successfully added*exit 0" "a new member can" || exit
within 60 lab_is_whole && within 60 on node2 pvesh get /nodes/node3/status; ok "the old member reaches the replacement"

is "$(upgrade node1 node2)" "*migrating VM 101*the update is done*exit 0" "a new node starts the upgrade of the last old one"
guest_runs_on 100 node1 && guest_runs_on 101 node2; ok "both VMs are back"
same "$(lab history --overlaps)" "" "no VM ran twice"
