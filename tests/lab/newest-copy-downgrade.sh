#!/bin/bash
# VMs migrate while their nodes are downgraded to 0.3.0, which ignores positions. After the next upgrade, HA must not prefer
# their replicas. OLD_BUILD is a build directory of that release.
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
[ -x "${OLD_BUILD:-}/quorate" ] || lab_skip "OLD_BUILD is not set"

lab_use_two_releases
copies_lab_up 2

switch_release() { # touch|rm NODE…
    local node
    for node in "${@:2}"; do on "$node" "$1" /var/lib/quorate/upgraded && lab power reset "$node"; done
    for node in node1 node2; do within 120 node_has_booted $node && caught_up $node || return; done
}
migrate() { within 90 on "$2" qm migrate "$1" "$3"; } # VMID FROM TO
write_on() { on "$1" qm start "$2" > /dev/null && vm_write "$@" && on "$1" qm stop "$2"; } # NODE VMID NUMBER
create() { # VMID SOURCE TARGET
    vm_create "$2" "$1" && on "$2" qm start "$1" > /dev/null && on "$2" pvesr create-local-job "$1-0" "$3" --schedule yearly &&
        run_job "$2" "$1-0" && on "$2" qm stop "$1"
}

switch_release touch node1 node2 && create 100 node1 node2 && create 101 node1 node2 && create 102 node2 node1
ok "three VMs have replicas with a position" || exit
switch_release rm node2 && migrate 100 node1 node2 && run_job node2 100-0 && migrate 102 node2 node1 && migrate 102 node1 node2
ok "one migrates to a downgraded node, and one from it and back"
switch_release rm node1 && migrate 101 node1 node2 && run_job node2 101-0 && run_job node2 102-0
ok "one migrates between downgraded nodes"
for vmid in 100 101 102; do write_on node2 $vmid 3; done
switch_release touch node1 node2
for vmid in 100 101 102; do on node2 ha-manager add vm:$vmid; done
for vmid in 100 101 102; do
    within 90 guest_runs_on $vmid node1 node2
    same "$(guest_node $vmid) $(content_of node2 $vmid disk)" "node2 3" "after the upgrade, HA starts VM $vmid with its last write" &&
        run_job node2 $vmid-0
    same "$(content_of node1 $vmid disk)" 3 "which is replicated"
done
