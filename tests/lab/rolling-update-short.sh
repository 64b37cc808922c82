#!/bin/bash
# A rolling update stops at a failure, and when resumed, updates each node while it is empty. Planned migrations wait
# for memory and for a backup, and the update for a transfer to its node. rolling-update.sh has the reboots and the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

note='test -e /mnt/shared/fixed && echo $(hostname) $(pgrep -c qemu-system) >> /mnt/shared/updated'
starts() { on node1 pvesh get /cluster/tasks --output-format json | jq '[.[] | select(.type == "qmstart")] | length'; }

guest_create_idle node2 100 --virtio0 shared:0.01,format=raw > /dev/null && on node2 ha-manager add vm:100 &&
    guest_create_idle node3 101 > /dev/null && on node3 qm start 101 > /dev/null &&
    within 60 ha_has_started node2 100 && within 60 guest_runs_on 100 node2
ok "an HA VM and another VM run" || exit
soon 60 2 "the cluster lists one start of each" starts

# --- memory and locks -------------------------------------------------------------------------------
dry_run() { on node1 pvecm rolling-update --nodes node2 --dry-run 1 2>&1 || true; }
for node in node1 node3; do
    on $node sh -c 'sed "s/^MemAvailable:.*/MemAvailable: 16384 kB/" /proc/meminfo > /run/meminfo && mount --bind /run/meminfo /proc/meminfo'
done
soon 60 "*VM 100 *cannot migrate: *node1: not enough free memory*node3: not enough free memory*" "an update refuses to exhaust a node's memory" dry_run
during 3 lab_says "*would be refused*" dry_run # the CRM reads the figures once a second
on node1 ha-manager crm-command node-maintenance enable node2 > /dev/null
soon 60 "*waits for memory on node1*" "and so does maintenance" on node1 ha-manager explain 100
during 2 ha_has_started node2 100; ok "which leaves the VM running"

on node1 pvesm set shared --content images,backup &&
    on node2 dd if=/dev/urandom of=/mnt/shared/images/100/vm-100-disk-0.raw bs=1M seek=1 count=8 conv=notrunc status=none &&
    backup=$(on node2 sh -c 'vzdump 100 --storage shared --bwlimit 8 > /dev/null 2>&1 & echo $!') &&
    within 60 on node2 grep -q '^lock: backup' /etc/pve/qemu-server/100.conf
ok "a slow backup begins" || exit
for node in node1 node3; do on $node umount -l /proc/meminfo; done
soon 60 "*waits for the end of a lock*locked (backup)*" "with memory, the migration waits for it" on node1 ha-manager explain 100
during 3 on node2 kill -0 "$backup" && guest_runs_on 100 node2; ok "and does not cancel it"
on node2 kill -INT "$backup"
within 60 guest_runs_on 100 node1 node3; ok "the VM leaves when the backup has ended"
on node1 ha-manager crm-command node-maintenance disable node2 > /dev/null
within 60 ha_has_started node2 100; ok "and returns"

# --- the update -------------------------------------------------------------------------------------
guest_create_idle node1 102 --virtio0 local:0.02,format=raw > /dev/null &&
    on node1 dd if=/dev/urandom of=/var/lib/vz/images/102/vm-102-disk-0.raw bs=1M count=16 conv=notrunc status=none &&
    on node1 pvesr create-local-job 102-0 node2 --rate 1 > /dev/null && on node1 pvesr schedule-now 102-0 &&
    within 90 job_has node1 102-0 '.state == "syncing"' &&
    run=$(on node1 pvesh get /nodes/node1/replication/102-0/status --output-format json | jq .pid) && on node1 kill -STOP "$run"
ok "a first transfer to node2 takes long" || exit
(within 60 lab_says "*waiting for replication job 102-0*" on node1 pvecm rolling-update-status && during 2 guest_runs_on 100 node2
    waited=$?; on node1 kill -CONT "$run"; exit $waited) &
transfer=$!

is "$(on node1 pvecm rolling-update --nodes node2,node3 --command "$note" 2>&1)" \
    "*node2: the update has stopped: the update command failed with status 1*" "a failure stops the update"
wait $transfer && job_copied_since node1 102-0 0; ok "which has waited for the transfer"
guest_runs_on 101 node3; ok "before it empties the next node"
on node1 touch /mnt/shared/fixed
on node1 pvecm rolling-update-resume > /dev/null; ok "it is resumed"
is "$(on node1 pvecm rolling-update-status)" "*State: done*" "and finishes"
same "$(on node1 xargs -a /mnt/shared/updated)" "node2 0 node3 0" "the command ran once on each node, when that had no VM"
guest_runs_on 100 node2 && guest_runs_on 101 node3; ok "both VMs are back"
same "$(starts)" 2 "neither was restarted"
isnt "$(on node1 ha-manager status)" "*maintenance*" "no node is left in maintenance"
same "$(lab history --overlaps)" "" "no VM ran twice"

# --- a lost bridge ----------------------------------------------------------------------------------
on node1 ip link add vmbr8 up type bridge && on node3 ip link add vmbr8 up type bridge && on node3 qm stop 101 > /dev/null &&
    on node1 sh -c 'mkdir -p /mnt/shared/snippets && cp /bin/true /mnt/shared/snippets/idle' &&
    guest_create_idle node1 103 --net0 virtio,bridge=vmbr8 --hookscript shared:snippets/idle > /dev/null && caught_up node3
ok "a VM has a hook script that does not create its bridge" || exit
is "$(on node1 pvecm rolling-update --nodes node3 --health-timeout 10 --command 'ip link delete vmbr8' 2>&1)" \
    "*node3: the update has stopped*VM 103 can no longer run on node3*vmbr8*--accept 1*" "an update that removes the bridge stops"
is "$(on node1 pvecm rolling-update-resume --accept 1 2>&1)" "*the update is done*" "until the loss is accepted"
