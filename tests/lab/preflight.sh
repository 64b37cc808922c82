#!/bin/bash
# preflight.sh BUILD [short]: each disruptive action reports its consequences, within the caller's rights, and is never
# refused or held up by that. `short` leaves out the updates, the stopped CRM and the lost nodes.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3

preflight() { on node1 pvecm preflight "$@" 2>&1; }
errors_of() { { on node1 "$@" > /dev/null; } 2>&1; echo "exit $?"; }
# as_operator VERB PATH [CURL OPTIONS]
as_operator() { curl -sk -X "$1" -H "Authorization: PVEAPIToken=op@pve!script=$token" "$(lab url node1 | head -n 1 | sed 's,/$,,')/api2/json$2" "${@:3}"; }

{
    on node1 pvesm add dir tank --path /var/lib/vz/tank --content images,backup &&
        guest_create_idle node1 100 --virtio0 tank:0.01,cache=none && guest_create_idle node1 101 && on node1 qm start 101 &&
        on node1 pvesr create-local-job 100-0 node2 && on node1 ha-manager add vm:100 &&
        on node1 pvesh create /cluster/backup --id daily --vmid 100,101 --storage tank --schedule 'sun 03:00' &&
        on node1 pveum user add op@pve && on node1 pveum role add Operator --privs Sys.PowerMgmt,Sys.Modify &&
        on node1 pveum acl modify / --users op@pve --roles Operator && on node1 pveum acl modify /vms/101 --users op@pve --roles PVEAuditor
} > /dev/null && within 120 ha_has_started node1 100 &&
    token=$(on node1 pveum user token add op@pve script --privsep 0 --output-format json | jq -er .value)
ok "a replicated HA VM and a VM without HA run" || exit

soon 120 "*VM 100 would not restart if node1 fails while node2 is out of service*" "a reboot of the replica's node leaves a VM unprotected" \
    preflight reboot node2
is "$(preflight reboot)" "*VM 101 will be shut down, and will not start with node1*VM 100 will be shut down until node1 is back*" \
    "a reboot stops the node's VMs"
is "$(preflight shutdown node1)" "*VM 100 will be shut down, and will start on another node, node2*" "a shutdown restarts the HA VM"
is "$(preflight maintenance node1)" "*VM 101 will stay on node1*VM 100 will migrate from node1 to node2*" "maintenance moves only the HA VM"
disk=/var/lib/vz/tank/images/100/vm-100-disk-0.raw
on node1 mv "$disk" "$disk.away"
is "$(on node2 pvecm preflight maintenance node1 2>&1)" "*VM 100 will not be able to migrate from node1*does not exist*" "but not one whose disk was deleted"
on node1 mv "$disk.away" "$disk"
guest_create_idle node1 102 --virtio1 tank:100/vm-100-disk-0.raw > /dev/null
is "$(preflight maintenance node1)" "*VM 100 will not be able to migrate from node1*is virtio1 of VM 102*" "nor one whose disk another VM has attached"
on node1 qm destroy 102 > /dev/null
is "$(preflight remove-storage tank)" "*VM 100 will not be able to start again*VM 101 will not be backed up*job 'daily' will fail*" \
    "a storage is needed by a VM and a backup job"
is "$(preflight leave node2)" "*VM 100 would not restart*lose quorum if node1 or node3 fails*not be replicated to node2*" \
    "a node that leaves takes a replica and the spare vote"
is "$(preflight reboot node9; preflight remove-backup; preflight remove-storage none; preflight join --all-vms 1)" \
    "*node9*is required*'none' does not exist*does not apply*" "bad arguments are refused"

said=$(as_operator GET '/cluster/preflight?action=reboot&id=node1')
holds '.data | .partial == 1 and ([.consequences[].vmid // empty] == [101])' <<< "$said"; ok "a user sees only permitted VMs"
is "$(as_operator GET '/cluster/preflight?action=remove-storage&id=tank')" "*Permission check failed*" "and needs the action's privilege"
same "$(as_operator DELETE /cluster/backup/daily | jq -r .warning)" "VM 101 will not be backed up by any job." \
    "the action returns the warnings that the user may see"

rule=(ha-manager rules add node-affinity home --resources vm:100 --nodes node1 --strict 1)
is "$(errors_of "${rule[@]}" --dry-run 1)" "*WARN: VM 100 would not restart if node1 fails: *exit 0" "the dry run of a rule warns"
revision=$(on node1 pvecm history ha/resources.cfg --output-format json | jq 'map(.revision) | max')
is "$(errors_of pvecm revert "$revision" --dry-run 1)" "*WARN: VM 100 will not be protected by HA any more.*exit 0" "so does that of a revert"

if [ "${2:-}" != short ]; then
    is "$(errors_of pvecm rolling-update --nodes node2 --dry-run 1)" "*WARN: VM 100 would not restart if node1 fails while node2*exit 0" \
        "and that of an update"
    is "$(preflight update node1)" "*VM 10[01] will migrate from node1*VM 10[01] will migrate from node1*" "an update migrates all VMs"
    is "$(preflight maintenance node1 --all-vms 1)" "*VM 101 will migrate from node1*" "so does a maintenance for all VMs"
    is "$(errors_of ha-manager crm-command node-maintenance enable node2)" "*exit 0" "maintenance is not refused"
    on node1 ha-manager crm-command node-maintenance disable node2

    on node1 pvesm add dir spare --path /var/lib/vz/spare && crmd=$(daemon_pid node1 quorate-crmd) && on node1 kill -STOP "$crmd"
    said=$(errors_of pvesm remove spare)
    on node1 kill -CONT "$crmd"
    is "$said" "*not fully known: *exit 0" "a CRM that hangs does not block an action"
    isnt "$(on node1 pvesm status)" "*spare*" "which has its effect"
fi

is "$(errors_of pvesr delete 100-0)" "*VM 100 would not restart if node1 fails: its disk is only on that node*not be replicated to node2*exit 0" \
    "a script deletes a replication job, and gets the warnings"
within 120 lab_says "" on node1 cat /etc/pve/replication.cfg; ok "the job is gone"

if [ "${2:-}" != short ]; then
    guest_create_idle node1 102 > /dev/null && on node1 ha-manager add vm:102 2> /dev/null && within 120 ha_has_started node1 102 &&
        unit node2 stop quorate-lrmd && unit node3 stop quorate-lrmd
    soon 60 "*@(not fully known: no VM starts on node[23] while*|VM 102 will be shut down until node1 is back*)" \
        "no restart is promised on a node whose LRM is stopped" preflight shutdown node1
    unit node2 start quorate-lrmd && unit node3 start quorate-lrmd && within 120 lab_is_whole

    lab power off node3
    soon 120 "*will lose quorum without node2: node3 is down*VM 100 will be suspended*" "with a node down, a reboot costs the quorum" \
        preflight reboot node2
    daemons stop crmd node2
    is "$(on node2 pvecm preflight reboot)" "*will lose quorum*VM 100 will be suspended*not fully known*quorate-crmd*" "also without a CRM"
    daemons start crmd node2
    is "$(errors_of pvesh create /nodes/node2/status --command shutdown)" "*WARN: The cluster will lose quorum*WARN: VM 100 will be suspended*exit 0" \
        "a script is warned, but not refused"
    within 180 guest_is_suspended 100 node1; ok "the HA VM is suspended, as predicted"
    guest_runs_on 101 node1; ok "the other VM keeps running"
    is "$(preflight reboot node1)" "*the cluster has no quorum*VM 101 will be shut down*" "without quorum, the preflight says so"
    exit
fi
on node1 ha-manager remove vm:100 && on node1 qm stop 100 > /dev/null && on node1 qm destroy 100 > /dev/null; ok "the VM is destroyed"
