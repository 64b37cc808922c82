#!/bin/bash
# A9: with the most HA resources that the limits allow, a stop and a failover are committed, and one resource more is refused.
# With OLD_BUILD, node2 runs that release, so that files are sent whole.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/sizes-lib.sh
. "$(dirname "$0")/sizes-lib.sh"
[ -z "${OLD_BUILD:-}" ] || lab_use_two_releases
lab_up 3 --profile steady
on node1 pvesh set /cluster/options --ha tolerance=15

upgrade() {
    local daemon
    on "$1" touch /var/lib/quorate/upgraded && unit "$1" stop quorate-lrmd
    for daemon in cfsd apid proxyd schedd crmd; do unit "$1" stop "quorate-$daemon" && unit "$1" start "quorate-$daemon"; done
    caught_up "$1" && unit "$1" start quorate-lrmd
}
[ -z "${OLD_BUILD:-}" ] || { upgrade node1 && upgrade node3; }

checksum() { on "$1" sh -c 'cat /etc/pve/ha/resources.cfg /etc/pve/ha/manager_status | md5sum'; }
files_agree() { [ "$(checksum node1)" = "$(checksum node2)" ]; }
count_resources() { on node1 grep -c '^vm: ' /etc/pve/ha/resources.cfg; }
add_running() { on node1 ha-manager add vm:100 && on node1 ha-manager add vm:999; }

guest_create_idle node1 100 --startup down=1 > /dev/null && guest_create_idle node3 999 > /dev/null && caught_up node1 &&
    with_master node1 add_running && within 90 ha_has_started node1 100 && within 90 ha_has_started node3 999
ok "two HA VMs run"
add_stopped_resources 10001 19998 && within 300 resources_are_stopped 9998 node1 node2 node3
ok "9,998 more are stopped"

on node1 qm create 101 > /dev/null
is "$(on node1 ha-manager add vm:101 2>&1)" "*limit of 10000 HA resources*" "one more is refused"
is "$(on node1 bash -c 'for id in $(seq 10001 10012); do ha-manager set "vm:$id" --comment "$(printf %04000d 0)" || break; done' 2>&1)" \
    "*'ha/resources.cfg' would exceed its limit of 1 MiB*" "so is a comment that does not fit"
on node1 sh -c '{ cat /etc/pve/ha/resources.cfg; printf "vm: 101\n\n"; } > /run/resources'
is "$(on node1 cp /run/resources /etc/pve/ha/resources.cfg 2>&1)" "*File too large*" "and a copy with one more"
is "$(on node1 sed -i '$a vm: 101' /etc/pve/ha/resources.cfg 2>&1)" "*File too large*" "and an edit"
same "$(count_resources)" 10000 "the file is as it was"

on node1 qm stop 100 > /dev/null && within 60 guest_is_nowhere 100
ok "qm stop stops a VM"
within 60 files_agree; ok "the nodes have the same files"
lab power off node3
within 120 guest_runs_on 999 node1 node2; ok "the VM of a lost node runs again"
within 300 resources_are_stopped 9999 node1 node2; ok "and its 3,333 stopped VMs are recovered"
within 60 files_agree; ok "the nodes have the same files"

is "$(on node1 bash -c 'cat /run/resources > /etc/pve/ha/resources.cfg' 2>&1)" "*File too large*" "a redirection with one more is refused"
soon 60 10000 "and the file is restored" count_resources
power_off_all
