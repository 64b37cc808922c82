#!/bin/bash
# A rolling update empties, updates and reboots each node without restarting a VM. It refuses before any change when a
# VM cannot move, stops at a failure, and can be cancelled and resumed. Maintenance mode moves all VMs on request.
. "$(dirname "$0")/lib.sh"
lab_up 3

update() { on node1 pvecm rolling-update "$@" 2>&1; }
state_is() { on node2 pvesh get /cluster/rolling-update --output-format json | holds "$1"; }
boot_of() { on "$1" cut -d ' ' -f 22 /proc/1/stat; }
starts() { on node1 pvesh get /cluster/tasks --output-format json | jq '[.[] | select(.type == "qmstart")] | length'; }
# shellcheck disable=SC2016 # for the host
note='echo $(hostname) $(pgrep -c qemu-system) >> /mnt/shared/updated'
notes() { on node2 cat /mnt/shared/updated | xargs; }

guest_create_idle node2 100 > /dev/null && on node2 qm start 100 > /dev/null
guest_create_idle node2 101 > /dev/null && on node2 ha-manager add vm:101
guest_create_idle node1 102 --virtio0 local:0.01 > /dev/null && on node1 qm start 102 > /dev/null
on node1 pvesr create-local-job 102-0 node3 --schedule yearly
guest_create_idle node3 103 > /dev/null
on node3 qm start 103 > /dev/null && on node3 qm set 103 --lock backup > /dev/null
within 60 ha_has_started node2 101 && within 60 guest_runs_on 101 node2; ok "four VMs run"

# --- refusals ------------------------------------------------------------------------------------
unit node3 stop quorate-schedd && lab daemon restart node3 cfsd && lab daemon restart node1 cfsd # its figures are gone
within 60 lab_is_whole && soon 60 "*VM 101 (guest101, HA): migrate*" "HA answers again" update --dry-run 1
plan=$(update --dry-run 1)
unit node3 start quorate-schedd
is "$plan" "WARN: The action will be refused at node3*"$'\n'"1. node2*VM 100 (guest100): migrate to node*VM 101 (guest101, HA): migrate to node*2. node3*3. node1*VM 102 *migrate to node3*" \
    "the dry run lists the order and each migration"
is "$plan" "*VM 103 (guest103): cannot migrate: *locked*" "and the VM that cannot move"
is "$(update --command "$note")" "*nothing was changed: VM 103 cannot leave node3*--allow-shutdown*" "that VM stops the update"
is "$(update --nodes node9)" "*node9*" "an unknown node is refused"
state_is '.state == "none"' && guest_runs_on 100 node2; ok "nothing has changed"
on node3 qm unlock 103
on node1 pveum user add ann@pve && on node1 pveum acl modify / --users ann@pve --roles Administrator
secret=$(on node1 pveum user token add ann@pve tok --privsep 0 --output-format json | jq -r .value)
as_ann() { on node1 curl -ski --noproxy '*' -H "Authorization: PVEAPIToken=ann@pve!tok=$secret" "${@:2}" "https://127.0.0.1:8006/api2/json$1"; }
is "$(as_ann /cluster/rolling-update -d command=id)" "*403*only root@pam*" "only root gives a command"
is "$(as_ann /cluster/rolling-update -d dry-run=1)" '*200 OK*"target":*' "an administrator gets the plan"

# --- a failure, and the rest of the update -------------------------------------------------------
soon 60 4 "the cluster lists one start of each VM" starts
before=$(starts) boots=$(boot_of node1)$(boot_of node3)
is "$(update --reboot 1 --command "test -e /mnt/shared/fixed && $note")" \
    "*node2: the update has stopped: the update command failed with status 1*rolling-update-resume*" "a failure stops the update"
as_ann /cluster/rolling-update | tail -n 1 | holds '.data | .state == "failed" and (has("command") | not)'
ok "others do not see the command"
is "$(as_ann /cluster/rolling-update/resume -X POST)" "*403*" "and cannot run it again"
on node1 touch /mnt/shared/fixed
on node1 pvecm rolling-update-resume > /dev/null 2>&1 & # ends with the reboot of node1
within 30 state_is '.state == "running"'
is "$(update --nodes node3 --command true)" "*a rolling update is running*" "only one runs at a time"
within 400 state_is '.state != "running"'
is "$(on node2 pvecm rolling-update-status)" "*State: done*" "it survives the reboot of the node where it was started"
same "$(notes)" "node2 0 node3 0 node1 0" "the command ran once on each node, when that had no VM"
isnt "$boots" "*$(boot_of node3)*" "the nodes have rebooted"
guest_runs_on 100 node2 && guest_runs_on 101 node2 && guest_runs_on 102 node1 && guest_runs_on 103 node3
ok "all VMs are back"
[ "$(starts)" -le "$before" ]; ok "no VM was restarted"
isnt "$(on node1 ha-manager status)" "*maintenance*" "no node is left in maintenance"

# --- cancelling ----------------------------------------------------------------------------------
on node2 rm /mnt/shared/updated
boots=$(boot_of node2)
update --nodes node2,node3 --command "until test -e /mnt/shared/go; do sleep 0.2; done; $note" > /dev/null &
within 120 state_is '.step == "command"'
is "$(on node1 ha-manager crm-command node-maintenance disable node2 2>&1)" "*being updated*" "the node stays empty meanwhile"
on node1 pvesh create /cluster/rolling-update/cancel > /dev/null && on node1 touch /mnt/shared/go
within 120 state_is '.state == "cancelled"' && guest_runs_on 100 node2 && guest_runs_on 101 node2
ok "a cancelled update brings the VMs back"
same "$(notes) $(boot_of node2)" "node2 0 $boots" "it has not begun the next node, and needed no reboot"
on node1 pvecm rolling-update-resume > /dev/null; ok "it is resumed"
same "$(notes)" "node2 0 node3 0" "with the next node"
wait

# --- a node reports its old findings late, such as the lack of KVM ----------------------------------
schedd=$(daemon_pid node1 quorate-schedd)
on node1 kill -STOP "$schedd" && lab daemon restart node1 cfsd && within 60 lab_is_whole
{ sleep 8; on node1 kill -CONT "$schedd"; } &
is "$(on node2 timeout 120 pvecm rolling-update --nodes node2 --command 'sleep 18' 2>&1; echo "exit $?")" "*exit 0" "they do not count as new"
wait

# --- maintenance ---------------------------------------------------------------------------------
on node1 ha-manager crm-command node-maintenance enable node2 --all-vms 1
guest_runs_on 100 node1 node3 && guest_runs_on 101 node1 node3; ok "maintenance with --all-vms empties the node"
on node1 ha-manager crm-command node-maintenance disable node2
guest_runs_on 100 node2 && guest_runs_on 101 node2; ok "and the VMs return"

on node1 ha-manager rules add node-affinity pinned --resources vm:101 --nodes node2 --strict 1
pid=$(guest_pid 101)
soon 30 "*VM 101 (guest101, HA): cannot migrate*" "a strict rule keeps an HA VM" update --nodes node2 --dry-run 1
update --nodes node2 --allow-shutdown 1 --command true > /dev/null; ok "--allow-shutdown lets the update pass"
within 60 guest_runs_on 101 node2 && [ "$(guest_pid 101)" != "$pid" ]; ok "and the VM is started again"

lab power off node3
soon 60 "*would lose quorum without node2*" "a node that quorum needs is not updated" update --nodes node2 --dry-run 1
is "$(lab history --overlaps)" "" "no VM ran twice"
