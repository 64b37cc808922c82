#!/bin/bash
# Migrations and relocations of HA VMs while their target shuts down, after a crash of the LRM, and across a shutdown of all nodes.
# shellcheck source=tests/lab/replica-damage-lib.sh
. "$(dirname "$0")/replica-damage-lib.sh"
copies_lab_up 3
lab_tolerance_s=20
shut_down() { on "$1" pvesh create "/nodes/$1/status" --command shutdown > /dev/null 2>&1; }
is_locked() { lab_says "*lock: migrate*" on "$1" qm config "$2"; }
lrm_log() { on "$1" cat /var/log/quorate/quorate-lrmd.log; }
returns() {
    local node
    for node; do lab power on "$node" || return; done
    within 90 lab_is_whole || return
    for node; do within 60 ha_says "$node" "lrm $node (\(idle\|active\)" || return; done
    for node; do within 60 lab_says online on "$node" jq -r ".node_status.$node" /etc/pve/ha/manager_status || return; done
}
policy() { on node1 pvesh set /cluster/options --ha "tolerance=20,shutdown_policy=$1"; }
all_off() { node_is_off node1 && node_is_off node2 && node_is_off node3; }
all_run() { guest_runs_on 100 node1 && guest_runs_on 101 node1; }

# A VM without a replica crashes, and its pre-start hook holds up the restart.
on node1 pvesm set shared --content images,snippets
lab exec node1 -- sh -c 'mkdir -p /mnt/shared/snippets; cat > $0; chmod +x $0' /mnt/shared/snippets/hold << 'HOOK'
#!/bin/sh
[ "$2" != pre-start ] || while [ -e /run/hold ]; do touch /run/held; sleep 0.2; done
HOOK
guest_create_idle node1 104 --virtio0 local:0.01,format=qcow2 --hookscript shared:snippets/hold > /dev/null &&
    on node1 ha-manager add 104 2> /dev/null && within 60 ha_has_started node1 104 &&
    on node1 sh -c 'touch /run/hold; kill -KILL "$(cat /run/qemu-server/104.pid)"' && within 60 on node1 test -e /run/held
ok "a restart hangs" || exit
on node1 sh -c 'qm migrate 104 node3 --online --with-local-disks; echo "exit $?"' > "/tmp/lab-$LAB_NAME.said" 2>&1 &
soon 90 "*it migrates after its start*waits for its start task on node1*" "qm migrate prints why it waits" cat "/tmp/lab-$LAB_NAME.said"
during 15 kill -0 $!; ok "and keeps waiting"
on node1 rm /run/hold
soon 90 "*live migration on*VM 104 is on node 'node3'*exit 0" "the VM migrates live after its start" cat "/tmp/lab-$LAB_NAME.said"
rm "/tmp/lab-$LAB_NAME.said"

within 60 ha_has_started node3 104 && on node3 qm set 104 --startup down=5 > /dev/null && on node3 ha-manager relocate vm:104 node2 > /dev/null &&
    within 30 ha_says node3 'vm:104 (node3, relocate' && on node3 ha-manager migrate vm:104 node3 > /dev/null &&
    within 120 lab_says "*migration finished successfully*" on node2 sh -c 'cat /var/log/pve/tasks/*/*qmigrate:104*' && within 60 ha_has_started node3 104
ok "a migration back that is requested during a relocation follows it" || exit
on node3 qm shutdown 104 --timeout 35 > /dev/null && within 30 ha_says node3 'vm:104 (node3, request_stop'
is "$(on node3 qm migrate 104 node2 --with-local-disks --online 2>&1)" "*'request_stop'*VM 104 is on node 'node2'" "qm migrate waits for a slow shutdown"
on node3 ha-manager set vm:104 --state disabled

# node3 has no replica, so a migration copies 9 MiB at 10 KiB/s: it cannot end during this test.
for vmid in 100 101; do
    replicated "$vmid" && on node1 ha-manager add "$vmid" 2> /dev/null &&
        on node1 qm monitor "$vmid" 'qemu-io -d virtio0/virtio-backend "write -q -f -P 44 1M 9M"'
done
within 60 ha_has_started node1 100 101 && on node1 pvesh set /cluster/options --bwlimit migration=10 --max_workers 1 && policy freeze &&
    on node1 ha-manager migrate vm:100 node3 > /dev/null && within 60 is_locked node1 100
ok "a slow migration has begun" || exit

pid=$(guest_pid 100)
shut_down node3
soon 20 "*cancelling its migration: the target is shutting down*" "the source cancels it when the target shuts down" lrm_log node1
within 20 ha_has_started node1 100; ok "HA no longer waits for it"
same "$(guest_pid 100)" "$pid" "and the VM has kept running"
within 60 node_is_off node3 && returns node3; ok "node3 is back" || exit

# node2 stays online for 30 s, because a VM migrates from it.
guest_create_idle node1 102 --virtio0 shared:0.01 --startup down=10 --start 1 > /dev/null &&
    guest_create_idle node2 103 --virtio0 shared:0.01 --start 1 > /dev/null && on node1 ha-manager add 102 && on node1 ha-manager add 103 &&
    within 60 ha_has_started node1 102 && within 60 ha_has_started node2 103 && pid=$(guest_pid 102) &&
    on node2 ha-manager migrate vm:103 node3 > /dev/null && within 60 is_locked node2 103 &&
    on node1 ha-manager relocate vm:102 node2 > /dev/null && within 30 lab_says "*stopping VM 102 to relocate it*" on node1 sh -c 'cat /var/log/pve/tasks/*/*qmigrate:102*'
ok "a relocation has begun" || exit
shut_down node2
has_restarted() { guest_runs_on 102 node1 && [ "$(guest_pid 102)" != "$pid" ]; }
within 60 has_restarted; ok "its VM restarts on the source when the target shuts down"
within 90 node_is_off node2 && returns node2; ok "node2 is back" || exit
for vmid in 102 103; do on node1 ha-manager set "vm:$vmid" --state disabled; done

on node1 ha-manager migrate vm:100 node3 > /dev/null && within 60 is_locked node1 100 && lrm=$(daemon_pid node1 quorate-lrmd) && on node1 kill -KILL "$lrm"
has_new_lrm() { [[ $(daemon_pid node1 quorate-lrmd) != @(|"$lrm") ]]; }
within 30 has_new_lrm && during 5 is_locked node1 100; ok "a migration outlives a crash of the LRM" || exit
pid=$(guest_pid 101)
shut_down node1
during 10 lab_says "$pid" guest_pid 101; ok "the new LRM keeps the other VM running during a shutdown"
soon 40 "*vm:100*cancelling its migration: this node is shutting down*" "then it cancels the migration" lrm_log node1
within 60 node_is_off node1 && returns node1 && within 60 all_run && within 60 ha_has_started node1 100 101; ok "both VMs return with their node" || exit

for policy in conditional migrate; do
    policy "$policy" && on node1 ha-manager migrate vm:100 node3 > /dev/null && within 60 is_locked node1 100 &&
        on node1 ha-manager migrate vm:101 node3 > /dev/null && within 30 ha_says node1 'vm:101 (node1, migrate'
    ok "$policy: one migration runs, and one is queued" || exit
    for node in node1 node2 node3; do shut_down "$node"; done
    within 90 all_off; ok "$policy: they do not hold up a shutdown of all nodes"
    returns node1 node2 node3 && within 60 all_run && within 60 ha_has_started node1 100 101
    ok "$policy: the VMs start instead of waiting for their disks to be copied" || exit
done

on node1 ha-manager relocate vm:100 node3 > /dev/null && within 120 is_locked node1 100 && on node1 qm stop 100 > /dev/null &&
    within 60 ha_says node1 'vm:100 (node1, stopped' && on node1 qm start 100 > /dev/null && within 60 ha_has_started node1 100
ok "a stop cancels the copy of a relocation, and the VM can start again" || exit

on node1 ha-manager relocate vm:100 node3 > /dev/null && within 120 is_locked node1 100 && lab power off node3 &&
    within 30 all_run; ok "a VM restarts when the target of its relocation loses power"

# node3 takes no VM until the lease from before its power cut has expired.
begins_migration() { ha_has_started node1 100 101 && on node1 ha-manager migrate vm:100 node3 > /dev/null && within 15 is_locked node1 100; }
returns node3 && within 90 begins_migration &&
    on node1 ha-manager migrate vm:101 node3 > /dev/null && within 30 ha_says node1 'vm:101 (node1, migrate' &&
    on node1 ha-manager migrate vm:101 node2 > /dev/null && within 30 lab_says "*the command 'migrate to node2'*" on node1 ha-manager explain 101
ok "a second migration is requested behind a queued one" || exit
for crash in first second; do
    pid=$(guest_pid 101) && on node1 kill -KILL "$(on node1 cat /run/qemu-server/101.pid)"
    within 30 eval 'guest_runs_on 101 node1 && [ "$(guest_pid 101)" != "$pid" ]'; ok "the VM restarts after a crash during its $crash migration's wait"
    [ "$crash" = second ] || { within 30 ha_says node1 'vm:101 (node1, migrate'; ok "the second migration is queued afterwards"; }
done
for vmid in 100 101; do
    has 44; ok "VM $vmid has lost no write"
done
is "$(lab history --overlaps)" "" "nothing ever ran twice"
