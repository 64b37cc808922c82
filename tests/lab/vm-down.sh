#!/bin/bash
# A VM outside HA is named after each end that nobody has requested, however late that is noticed, and after no other.
# The summary tells an orderly reboot from a failure.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/notify-lib.sh
. "$(dirname "$0")/notify-lib.sh"
lab_up 3
receiver_start

down() { findings node1 vm-down vmid cause | sort | xargs; }
crash() { on node3 sh -c "kill -KILL \$(cat /run/qemu-server/$1.pid)"; }
start() { local vmid; for vmid; do on node3 qm start "$vmid" > /dev/null; done; }
recorded() { get node1 $NOTIFY/history | jq "map(select(.type == \"$1\")) | length"; }
sent() { received ".fields.type == \"$1\"" length; }
last_outage() { get node1 /cluster/summary | jq -r ".outages | map(select(.kind == \"node\")) | last | $1"; }
vms='(.vms | map("\(.vmid) \(.outcome)") | join(", "))'
cut_off() { lab partition node1,node2 node3 > /dev/null && within 60 eval '! node_is_quorate node3'; }
heal() { lab heal > /dev/null && within 60 lab_is_whole; }
has_booted() { within 120 node_has_booted node3 && within 60 lab_is_whole; }

add_webhook node1 hook && on node1 pvesh create $NOTIFY/matchers --name all --target hook
on node1 pvesm set shared --content images,snippets,backup
# shellcheck disable=SC2016 # for the script
on node1 sh -ec 'mkdir -p /mnt/shared/snippets; echo "$0" > /mnt/shared/snippets/hook; chmod +x /mnt/shared/snippets/hook' '#!/bin/sh
[ "$2" != pre-start ] || [ ! -e /mnt/shared/refuse ]'
guest_create node3 100 --start 1 > /dev/null
for vmid in 101 102 103; do guest_create_idle node3 $vmid --virtio0 shared:0.004 --start 1 > /dev/null; done
on node3 qm set 101 --onboot 1 --hookscript shared:snippets/hook > /dev/null

# --- ordinary work
within 120 guest_beats 100 && on node3 qm reboot 100 && within 120 guest_beats 100 &&
    on node3 pvesh create /nodes/node3/qemu/100/monitor --command system_powerdown
within 60 guest_is_nowhere 100; ok "a guest reboots, and then powers itself off"
on node3 sh -ec 'qm stop 102; qm start 102; qm suspend 102 --todisk 1; qm start 102; qm migrate 102 node2 --online' > /dev/null &&
    on node2 qm migrate 102 node3 --online > /dev/null; ok "another one is stopped, hibernated and migrated"
unit node3 stop quorate-lrmd && on node3 qm stop 103 && unit node3 start quorate-lrmd
on node3 touch /mnt/shared/refuse; on node3 qm stop 101
! on node3 qm start 101 2> /dev/null; ok "a manual start fails"
on node3 rm /mnt/shared/refuse
sleep 3
same "$(down)|$(recorded vm-crashed) $(recorded vm-down)" "|0 0" "none of that is reported"
start 101 103

# --- crashes
crash 102; soon 60 "102 crash" "a VM that has migrated back crashes" down
start 102; crash 102; soon 60 "102 crash" "and again" down
soon 60 2 "both crashes are recorded" recorded vm-crashed
start 102
soon 60 1 "and one is sent" sent vm-crashed

unit node3 stop quorate-lrmd; crash 103; unit node3 start quorate-lrmd
soon 60 "103 crash" "a crash without quorate-lrmd is named" down
soon 60 2 "and sent" sent vm-crashed
start 103

cut_off; crash 102; on node3 qm stop 103 > /dev/null 2>&1; heal
soon 90 "102 crash" "without quorum, a crash counts and a stop does not" down
same "$(guest_processes 103)" "" "that VM has stopped"
soon 60 4 "each crash is recorded once" recorded vm-crashed
start 102 103

# --- automatic starts
start 100; within 120 guest_beats 100
on node3 qm set 100 --hookscript shared:snippets/hook > /dev/null; on node3 touch /mnt/shared/refuse
on node3 vzdump 100 --mode stop --storage shared > /dev/null 2>&1
soon 60 "100 start" "a backup that cannot start its VM again" down
on node3 qm stop 100
on node3 vzdump 101 103 --storage shared > /dev/null 2>&1
soon 60 "*backup successful*" "a backup of several VMs is among the events of each" on node1 pvecm events --vmid 103

on node1 ha-manager add 103 && within 60 ha_says node1 'vm:103 (node3, started)'
on node1 pvesh create /nodes/node3/status --command reboot
within 120 guest_is_nowhere 101 && within 120 eval '! lab_is_whole' && has_booted
soon 120 "101 start" "a start at boot that fails is named, and a VM without onboot is not" down
within 60 has_received '.fields.type == "vm-down" and .fields.vmid == "101"'; ok "it is sent"
soon 120 "reboot: 101 stopped, 102 stopped, 103 restarted" "the summary names the VMs of the reboot" last_outage "\"\(.orderly): \" + $vms"
same "$(sent node-shutdown)" 0 "which sends nothing itself"
on node1 pvecm summary | sed 's/^/# /'
on node1 pvecm events --vmid 101 | tail -n 8 | sed 's/^/# /'
on node3 rm /mnt/shared/refuse; start 101 102
same "$(down)" "" "a start ends the finding"

# --- a power cut in maintenance
on node1 ha-manager crm-command node-maintenance enable node3 > /dev/null && within 120 guest_runs_on 103 node1 node2
cut_off; on node3 qm stop 102 > /dev/null 2>&1; lab power off node3; lab heal > /dev/null
within 90 has_received '.fields.type == "node-down" and .fields.state == "begin"'; ok "a node in maintenance that fails with VMs is reported"
on node1 sh -ec 'qm recover 101 --node-is-off node3; mv /etc/pve/nodes/node3/qemu-server/101.conf /etc/pve/qemu-server/; qm start 101' > /dev/null
lab power on node3; has_booted
soon 120 "" "a stop without quorum outlasts the power cut" down
soon 60 "null restarted 0" "the summary has the failure, with no lost write on a shared disk" last_outage '"\(.orderly) \(.vms[0].outcome) \(.vms[0].lost)"'
on node1 pvecm summary | sed 's/^/# /'
same "$(sent vm-down)" 2 "no second alert repeats that of the node"

# --- a power cut of the whole cluster leaves no node to see it
start 102
for node in node1 node2 node3; do lab power off $node; done
for node in node1 node2 node3; do lab power on $node; done
has_booted
soon 120 "102 node" "the VM without onboot is named" down
within 120 has_received '.fields.type == "vm-down" and .fields.cause == "node"'; ok "an error is sent"
boots() { get node1 /cluster/summary | jq -r '[.outages[] | select(.kind == "boot").vms[] | "\(.vmid) \(.outcome)"] | sort | join(", ")'; }
soon 120 "101 restarted, 102 stopped, 103 restarted" "the summary names all VMs, also that of HA" boots
on node1 pvecm summary | sed 's/^/# /'

# --- a reset of the HA master, which is back before any node reports it
master=$(lab_master)
on node1 ha-manager crm-command node-maintenance disable node3 > /dev/null
guest_create_idle "$master" 104 --virtio0 shared:0.004 --start 1 > /dev/null && sleep 2
lab power reset "$master"; within 120 node_has_booted "$master" && within 60 lab_is_whole
within 120 has_received '.fields.type == "vm-down" and (.message | test("VM 104"))' ||
    has_received '.fields.type == "node-down" and (.fields.vms // "" | test("104"))'; ok "an error names its VM"
last_of_104() { get node1 /cluster/summary | jq -r '[.outages[] | select(any(.vms[]; .vmid == 104)).node] | join(" ")'; }
soon 60 "$master" "and so does the summary" last_of_104
