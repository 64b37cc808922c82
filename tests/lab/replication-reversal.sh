#!/bin/bash
# Commands work just after a migration, before quorate-schedd has reversed the VM's job. Here the daemon is stopped.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2

migrate() { on "$1" qm migrate 100 "$2" --online --with-local-disks > /dev/null && guest_runs_on 100 "$2"; } # FROM TO
target() { on node1 sed -n 's/^\s*target //p' /etc/pve/replication.cfg; }

unit node1 stop quorate-schedd && unit node2 stop quorate-schedd &&
    guest_create_idle node1 100 --virtio0 local:0.01,format=raw > /dev/null && on node1 qm start 100 &&
    on node1 pvesr create-local-job 100-0 node2 --schedule 'sun 03:00' && on node1 pvesr run 100-0 > /dev/null &&
    migrate node1 node2
ok "a replicated VM migrates to its replica" || exit

is "$(on node2 qm migrate 100 node1 --online --dry-run 1 2>&1)" "*node1: can go there*" "a dry run allows the way back"
same "$(target)" node2 "and changes nothing"
migrate node2 node1; ok "the VM migrates back at once" || exit
is "$(on node2 pvesm list local)" "*vm-100-disk-0*" "its old disk remains as the replica"

on node1 pvesr run 100-0 > /dev/null; ok "the job runs at once"
same "$(target)" node2 "to the previous node"
migrate node1 node2 && on node2 pvesr schedule-now 100-0; ok "a run can be requested at once"
migrate node2 node1 && on node1 pvesr verify 100-0 > /dev/null; ok "the replica can be verified at once"
unit node1 start quorate-schedd && unit node2 start quorate-schedd
