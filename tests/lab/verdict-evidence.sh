#!/bin/bash
# With 30 unprotected VMs the verdict fits on a screen, and three pasted commands make it safe. VMs that are down stay named.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/notify-lib.sh
. "$(dirname "$0")/notify-lib.sh"
lab_up 3

verdict() { on node1 pvecm verdict --all 1 --output-format json | jq -r "$1"; }
open_kinds() { verdict '[.findings[] | select(.accepted | not).kind] | unique | join(" ")'; }
evidence() { get node2 "/cluster/verdict/vms/$1" | jq -r "$2"; }
down() { verdict '[.findings[] | select(.kind == "vm-down") | "\(.vmid):\(.case // .cause)"] | sort | join(" ")'; }
command_of() { verdict ".findings[] | select(.kind == \"vm-down\" and .vmid == $1).command"; }
# paste KIND: runs the command that the terminal shows for it
paste() {
    local command
    command=$(on node1 pvecm verdict | sed -n "/^warning .* ($1)\$/,/^\$/s/^ *Run: //p")
    echo "# $command"
    [ -n "$command" ] && on node1 sh -ec "$command" > "$receiver_dir/pasted" 2>&1
    ok "the command for $1 succeeds" || sed 's/^/# /' "$receiver_dir/pasted" | tail
}

# --- a cluster that is otherwise in order
receiver_start
on node1 pvesm add dir nas --path /mnt/shared/nas --shared 1 --content backup
add_webhook node1 hook && on node1 pvesh create $NOTIFY/targets/hook/test
soon 60 "*alerts-undelivered*" "a tested target that no matcher uses reaches nobody" open_kinds
paste alerts-undelivered
accept_the_lab() {
    on node1 pvecm accept-finding --reason lab \
        "$(verdict '[.findings[] | select(.kind | test("^(no-kvm|watchdog-untested|.*-space)$")).id] | join(",")')" 2> /dev/null
    [ "$(open_kinds)" = no-config-backup ]
}
within 120 accept_the_lab; ok "only the configuration's backup is missing" || exit

for vmid in $(seq 100 129); do
    storage=$([ "$vmid" -lt 124 ] && echo shared || echo local)
    guest_create_idle "node$((vmid % 3 + 1))" "$vmid" --virtio0 "$storage:0.004" --start 1 > /dev/null
done
soon 60 30 "30 VMs are unprotected" verdict '[.findings[] | select(.kind == "vm-unprotected")] | length'
on node1 pvecm verdict | sed 's/^/# /'
[ "$(on node1 pvecm verdict | fold -w 100 | wc -l)" -le 40 ]; ok "the verdict fits on a screen of 100 by 40, with the lab's accepted findings"

paste vm-unprotected
paste no-backup-job
soon 120 replica-unverified "only the replicas lack their verification" open_kinds
paste replica-unverified
soon 60 safe "the cluster is safe" verdict .level
same "$(get node1 /cluster/backup | jq -r 'map("\(.storage) \(.["last-result"])") | join(",")')" "nas OK" "one job has backed up all VMs"

# --- the evidence
on node1 pvecm verdict --evidence 1 | sed -n '/^ *vmid/,$s/^/# /p'
same "$(verdict .vms)" null "the polled response has no evidence"
same "$(get node1 /cluster/verdict --evidence 1 | jq '[.vms[] | select(.status == "running" and .restart and .backup.storage == "nas")] | length')" 30 \
    "each VM runs, would restart, and has a backup"
same "$(evidence 100 '"\(.restart.loss) \(.restart.node != .node) \(.replicas) \(.backup.verifiable)"')" "0 true [] 0" "a VM on shared storage loses nothing"
same "$(evidence 129 '.restart.loss > 0 and .restart.node == .replicas[0].node and .replicas[0].verified <= .time')" true \
    "a replicated one restarts from its verified replica"
on node1 sh -ec 'pveum user add eve@pve; pveum acl modify /vms/100 --users eve@pve --roles PVEVMUser'
secret=$(on node1 pveum user token add eve@pve ci --privsep 0 --output-format json | jq -r .value)
as_eve() { on node1 curl -sk -w ' %{http_code}' -H "Authorization: PVEAPIToken=eve@pve!ci=$secret" "https://127.0.0.1:8006/api2/json/cluster/verdict$1"; }
is "$(as_eve /vms/100)" '*"backup"* 200' "a VM's user sees its evidence"
isnt "$(as_eve /vms/100)" '*"nas"*' "but not the name of the storage"
is "$(as_eve /vms/101)" "* 403" "and not that of another VM"
on node1 sh -ec 'pveum role add NodeAudit --privs Sys.Audit; pveum acl modify / --users eve@pve --roles NodeAudit'
same "$(as_eve '?evidence=1' | sed 's/ 200$//' | jq -c '[.data.vms[].vmid]')" "[100]" "nor does the verdict list other VMs"

# --- VMs outside HA that are down
for vmid in $(seq 100 129); do on node1 ha-manager remove "$vmid"; done
for vmid in $(seq 100 129); do
    case $vmid in 100 | 101 | 104 | 107 | 110 | 125) ;; *) on "node$((vmid % 3 + 1))" qm stop "$vmid" > /dev/null ;; esac
done
on node3 qm set 107 --onboot 1 > /dev/null
same "$(down)" "" "a VM that was stopped is not down"
on node2 sh -c 'kill -KILL "$(cat /run/qemu-server/100.pid)"'
soon 60 100:crash "one whose QEMU has crashed is" down
on node2 qm stop 100
soon 60 "" "until it is stopped on purpose" down

lab power off node3
soon 120 "101:offline 104:offline 107:offline 110:offline 125:offline" "the VMs of a lost node are named" down
same "$(evidence 101 .status) $(evidence 113 .status)" "down stopped" "and their evidence differs from that of a stopped one"
! on node1 sh -ec "$(command_of 101)" > /dev/null 2>&1; ok "the printed command starts none of them elsewhere"
on node1 sh -ec "$(on node1 qm recover 101 --node-is-off node3 2>&1 | sed -n 's/.*to run it here: //p')" > /dev/null
within 60 guest_runs_on 101 node1; ok "the remedy's steps do"
lab power on node3
within 180 guest_runs_on 107 node3
soon 60 "104:node 110:node 125:node" "those that the node has not started again stay named" down
on node3 sh -ec "$(command_of 104); qm destroy 110 --purge 1" > /dev/null
guest_create_idle node3 110 > /dev/null
soon 60 125:node "until they are started or destroyed" down

on node3 qm set 107 --onboot 0 > /dev/null
on node3 pvesh create /nodes/node3/status --command reboot
within 120 guest_is_nowhere 107
soon 120 125:offline "an orderly reboot stops its VMs on purpose" down
soon 180 125:node "and forgets no VM that is down" down
