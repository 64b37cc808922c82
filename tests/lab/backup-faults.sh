#!/bin/bash
# Backups in a cluster: targets that hang, fill up or vanish under a VM that writes; replication and HA during a backup;
# and a job whose VM fails over.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup-lib.sh"
lab_up 3 --profile steady
dump=/mnt/shared/dump out=$(mktemp)
on node1 pvesm set shared --content images,backup

# slow_backup NODE VMID [OPTIONS]: begins one that would take minutes; ended prints its output
slow_backup() {
    run "$1" vzdump "$2" --storage shared --bwlimit 8 "${@:3}" > "$out" &
    backup=$!
    within 60 is_writing "$1" $dump "$2"
}
ended() { wait "$backup"; said=$(cat "$out"); }

# A target blocks the helper between two reads of the disk, so it is stopped once it mostly waits for the bandwidth limit.
freeze_helper() {
    within 60 grep -q '% (' "$out" && helper=$(helper_pid node1) && on node1 kill -STOP "$helper"
}

# --- a slow or dead target never stalls or crashes the VM -------------------------------------------
guest_create node1 100 --virtio0 shared:0.05,cache=none,iothread=1 --agent 1 --args "$(guest_boot 100)" > /dev/null &&
    on node1 qemu-io -f raw -c 'write -q -P 7 16M 4M' "$(path_of node1 100 virtio0)" && on node1 qm start 100 > /dev/null
guest_write 100 before; ok "a VM writes steadily"
writes_promptly() { local i; for i in 1 2 3 4 5; do [ "$(guest_ask 100 7001 "put $1 $i" 3)" = ok ] || return; done; }

slow_backup node1 100 --bwlimit 1024 && freeze_helper
writes_promptly frozen; ok "its writes complete while the target is frozen"
on node1 kill -CONT "$helper"; ended
is "$said" "*exit 0" "the backup ends well when the target is back"
unpack node1 "$(newest node1 shared 100)" /var/lib/vz/x && on node1 grep -qa before /var/lib/vz/x/drive-virtio0.raw &&
    ! on node1 grep -qa 'frozen 5' /var/lib/vz/x/drive-virtio0.raw; ok "and has the disk as it was at the start"

slow_backup node1 100 --bwlimit 2048 && on node1 rm -r $dump
writes_promptly removed; ok "writes complete while the target is removed"
ended; is "$said" "*Backup of VM 100 failed - *exit 1" "that backup fails"

on node1 sh -c 'mkdir /var/lib/vz/small && mount -t tmpfs -o size=2m tmpfs /var/lib/vz/small &&
    pvesm add dir small --path /var/lib/vz/small --nodes node1 --content images,backup'
is "$(run node1 vzdump 100 --storage small)" "*No space left*exit 1" "so does one to a full target"
slow_backup node1 100 --fleecing storage=small && monitor node1 100 'qemu-io -d virtio0/virtio-backend "write -q -P 8 16M 4M"'
ended; is "$said" "*scratch image*exit 1" "and one whose scratch image fills its file system"
is_released node1 100 && writes_promptly afterwards; ok "the VM is released, and writes"
is "$(guest_beat 100)" "*io_err=0" "it has never seen an error"

is "$(run node1 vzdump 100 --storage shared --mode suspend)" "*resumed the VM after*exit 0" "suspend mode pauses the VM for the capture"
boot=$(guest_boot_id 100)
slow_backup node1 100 --mode stop --bwlimit 1024 && freeze_helper
guest_write 100 rebooted && [ "$(guest_boot_id 100)" != "$boot" ]; ok "stop mode restarts it, and it boots during the backup"
on node1 kill -CONT "$helper"; ended
is "$said" "*shutting down the VM*exit 0" "that backup ends well"
unpack node1 "$(newest node1 shared 100)" /var/lib/vz/x && ! on node1 grep -qa rebooted /var/lib/vz/x/drive-virtio0.raw &&
    is_released node1 100 && writes_promptly last; ok "with the disk as it was shut down"
on node1 qm stop 100 > /dev/null

# --- replication continues during a backup ----------------------------------------------------------
on node1 qm create 101 --memory 32 "${guest_idle[@]}" --virtio0 local:0.01 --onboot 1 --startup down=1 > /dev/null &&
    fill node1 "$(path_of node1 101 virtio0)" raw && on node1 cp "$(path_of node1 101 virtio0)" /var/lib/vz/original &&
    on node1 qm start 101 > /dev/null && on node1 pvesr create-local-job 101-0 node2 --schedule '*:*:0/5'
slow_backup node1 101 --bwlimit 256 && freeze_helper
monitor node1 101 'qemu-io -d virtio0/virtio-backend "write -q -P 99 0 6M"'
within 60 job_copied_since node1 101-0 "$(now_s)"; ok "a replication run succeeds during a backup"
same "$(on node2 sha256sum "$(path_of node1 101 virtio0)")" "$(on node1 sha256sum "$(path_of node1 101 virtio0)")" "the replica has the new data"
is "$(run node1 qm migrate 101 node2 --online --with-local-disks)" "*locked (backup)*" "a manual migration is refused"
on node1 kill -CONT "$helper"; ended
unpack node1 "$(newest node1 shared 101)" /var/lib/vz/x && on node1 cmp /var/lib/vz/x/drive-virtio0.raw /var/lib/vz/original
ok "the archive has the old data"
on node1 pvesr disable 101-0

# --- HA comes first ---------------------------------------------------------------------------------
guest_create_idle node1 102 --virtio0 shared:0.01,cache=none > /dev/null && fill node1 "$(path_of node1 102 virtio0)" raw &&
    on node1 ha-manager add vm:102 --state stopped && within 60 ha_says node1 'vm:102 (node1, stopped)'
slow_backup node1 102 && on node1 ha-manager set vm:102 --state started
ended; is "$said" "*cancelled: HA*exit 1" "an HA start cancels a backup"
within 60 ha_has_started node1 102; ok "and the VM starts"
is "$(run node1 vzdump 102 --storage shared --mode stop)" "*cannot use stop mode*exit 1" "stop mode is refused for it"
slow_backup node1 102
is "$(run node1 qm migrate 102 node2 --online)" "*locked (backup)*" "qm migrate is refused during a backup"
on node1 ha-manager migrate vm:102 node2 > /dev/null
ended; is "$said" "*cancelled: HA*exit 1" "an HA migration cancels it"
within 60 ha_has_started node2 102 && is_released node2 102; ok "and the VM migrates"
slow_backup node2 102 && on node2 ha-manager crm-command stop vm:102 0
ended; is "$said" "*cancelled: HA*exit 1" "an HA stop cancels it"
within 60 guest_is_nowhere 102; ok "and the VM stops"
same "$(archives node1 shared 102)$(on node1 find $dump -name '*.dat')" "" "none of them has left an archive, whole or partial"

# --- a job follows its VM ---------------------------------------------------------------------------
on node2 ha-manager set vm:102 --state started && within 60 ha_has_started node2 102
on node2 qm create 103 --memory 32 "${guest_idle[@]}" --onboot 1 > /dev/null && on node3 qm create 104 --memory 32 > /dev/null
due=$(on node1 date -d '+10 seconds' '+%F %T')
on node1 pvesh create /cluster/backup --id once --schedule "$due" --vmid 102,103,104 --storage shared --bwlimit 512
job() { on node1 pvesh get /cluster/backup/once --output-format json | jq -r "$1"; }
within 60 is_writing node2 $dump 102 && lab power off node2; ok "node2 loses power while a job backs up its HA VM"
within 180 lab_says "shared:*" archives node1 shared 102; ok "the VM is backed up on the node that has recovered it"
soon 30 "1 null" "the VM without HA is still pending" job '"\(.pending) \(."last-result")"'
lab power on node2
soon 120 OK "it is backed up when its node is back" job '."last-result"'
same "$(for vmid in 102 103 104; do archives node1 shared $vmid | wc -l; done | xargs)" "1 1 1" "each VM once"

# --- a node that goes down leaves no lock -----------------------------------------------------------
on node1 sh -c 'rm -f "$0"/*.dat' $dump
slow_backup node1 101 && lab shutdown node1 > /dev/null; ended
is "$(on node3 sh -c 'cat "$(ls "$0"/vzdump-qemu-101-*.log | tail -n 1)"' $dump)" "*VM 101 failed - @(cancelled: the node is shutting down|interrupted by signal)*" "a node shutdown cancels a backup"
lab power on node1 && within 120 guest_runs_on 101 node1 && within 60 is_unlocked node1 101
slow_backup node1 101 && lab power off node1; ended; lab power on node1
within 120 guest_runs_on 101 node1 && within 10 is_unlocked node1 101; ok "after a power cut the VM is unlocked, and starts with its node"
rm -f "$out"
