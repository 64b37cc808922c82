#!/bin/bash
# Live restores and rehearsals that are interrupted, their guards, and their permissions.
#   live-restore.sh BUILD ["CASE..."]
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/live-restore-lib.sh
. "$(dirname "$0")/live-restore-lib.sh"
lab_up 3
vault=/mnt/shared/vault out=$(mktemp) expected=/mnt/shared/expected.raw

n pvesm add restic vault --repository $vault --password "$password" &&
    guest_create_idle node1 100 --virtio0 shared:0.05,format=raw --boot order=virtio0 > /dev/null && disk=$(path_of node1 100 virtio0) &&
    n dd if=/dev/urandom of="$disk" bs=1M seek=1 count=24 conv=notrunc status=none && n qemu-io -f raw -c 'write -q -P 1 0 4k' "$disk" &&
    n vzdump 100 --storage vault --quiet
ok "a VM is backed up" || exit
backup=$(newest node1 vault 100) repo=$(repository $vault 100)

# begin VMID OPTION...: a live restore that copies slowly
begin() {
    n cp --sparse=always "$disk" $expected
    run node1 qmrestore "$backup" "$1" --live-restore 1 --bwlimit 64 "${@:2}" > "$out" &
    task=$!
    within 90 is_copying "$1" || { cat "$out"; return 1; }
}
write() { guest_io "$1" "write -q -P $2 $3" && n qemu-io -f raw -c "write -q -P $2 $3" $expected; } # VMID BYTE RANGE
is_hurried() { hurry "$1"; is_unlocked node1 "$1"; }
completes() { within 120 is_hurried "$1" && has_state "$1" running && same_image node1 $expected raw "$(path_of node1 "$1" virtio0)" "${2:-raw}"; }
remove() { n qm stop "$1" > /dev/null; n qm destroy "$1" --purge 1 > /dev/null 2>&1; within 30 nothing_is_left; ok "nothing is left of VM $1"; }
has_new_mount() { local pid; pid=$(n cut -d ' ' -f 1 "/run/quorate/live-restore/$1.attached") && [ "$pid" != "$2" ]; }
has_worker() { restore_pid "$1" > /dev/null; }
power_cycle() { lab power off node1 && lab power on node1 && within 120 node_has_booted node1 && within 120 lab_is_whole && caught_up node1; }

case_kills() {
    begin 101 && write 101 2 '2052k 8k'; ok "a confined VM writes during its live restore" || return
    pid=$(restic_pid 101) qemu=$(guest_pid 101)
    is "$(n cat "/proc/$pid/cgroup")" "*/101" "restic runs in the VM's gate"
    n kill -KILL "$pid"
    within 60 has_new_mount 101 "$pid" && write 101 3 '20484k 8k'; ok "the task replaces a killed restic"
    n kill -KILL "$(restore_pid 101)"; wait "$task"
    write 101 4 '40M 8k' && within 60 has_worker 101; ok "the node replaces a killed task"
    same "$(guest_pid 101)" "$qemu" "the VM has kept running"

    # The firmware must not find its boot sector in the page cache.
    within 60 is_copying 101 && within 60 n dd if=/run/quorate/live-restore/101.backup/virtio0/disk.raw iflag=nocache count=0 status=none
    pid=$(restic_pid 101)
    n sh -c 'echo wrong > /etc/pve/priv/storage/vault.pw' && n kill -KILL "$pid" && n qm reset 101 > /dev/null
    within 60 has_state 101 io-error; ok "a VM that cannot read its backup pauses"
    is "$(run node1 qm resume 101)" "*wrong password*" "a resume names a wrong password"
    n pvesm set vault --password "$password" && n qm resume 101 > /dev/null && within 30 has_state 101 running; ok "and otherwise mounts again"

    is "$(run node1 qm stop 101)" "*exit 0" "the VM can be stopped"
    n qm start 101 > /dev/null && within 60 is_copying 101 && write 101 5 '3M 64k'; ok "its start repeats the copy"
    power_cycle && n qm start 101 > /dev/null; ok "so does a start after a power cut"
    completes 101; ok "no write is lost"
    remove 101
}

case_busy() {
    guest_create node1 112 --virtio0 shared:0.3,format=raw --args "$(guest_boot 112 wr=4)" > /dev/null &&
        n dd if=/dev/urandom of="$(path_of node1 112 virtio0)" bs=1M seek=8 count=96 conv=notrunc status=none && n vzdump 112 --storage vault --quiet
    run node1 qmrestore "$(newest node1 vault 112)" 112 --force 1 --live-restore 1 --bwlimit 512 > "$out" &
    task=$!
    within 90 is_copying 112 && guest_write 112 before && boot=$(guest_boot_id 112); ok "a guest boots from its backup, and keeps writing"
    for _ in 1 2; do
        pid=$(restic_pid 112) && n kill -KILL "$pid" && within 60 has_new_mount 112 "$pid" && guest_write 112 during
        ok "it survives a killed restic"
    done
    hurry 112; wait "$task"
    is "$(cat "$out")" "*restored VM 112*exit 0" "the task completes"
    same "$(guest_boot_id 112)" "$boot" "without a reboot"
    n qm stop 112 > /dev/null && n qm start 112 > /dev/null
    is "$(guest_read 112)" "*during*" "the volume has the guest's last write"
    remove 112
}

case_guards() {
    guest_create_idle node1 102 --virtio0 local:0.01,format=raw > /dev/null && old=$(path_of node1 102 virtio0) &&
        n ha-manager add vm:102 --state stopped && within 60 ha_says node1 'vm:102.*stopped'
    begin 102 --force 1 && write 102 6 '1M 4k'; ok "HA starts a VM that is replaced" || return
    n test -e "$old"; ok "the replaced disk stays"
    for command in 'migrate 102 node2 --online 1' 'snapshot 102 one' 'unlock 102' 'set 102 --skiplock 1 --delete lock' 'clone 102 190'; do
        # shellcheck disable=SC2086 # words
        is "$(run node1 qm $command)" "*not completely restored*exit [1-9]*" "qm $command is refused"
    done
    is "$(run node1 vzdump 102 --storage vault)" "*locked (live-restore)*exit 1" "so is a backup"
    is "$(n ha-manager status 2>&1)" "*live restore is not complete*" "HA reports why the VM is unprotected"
    is "$(run node1 pvesm remove vault)" "*VM 102 needs it*" "the storage cannot be removed"
    n vzdump 100 --storage vault --quiet && n pvesm prune-backups vault --keep-last 1 > /dev/null
    is "$(archives node1 vault 100)" "$backup"$'\n'"vault:*" "retention skips the backup"

    lab power off node1; wait "$task"
    within 120 ha_says node2 'vm:102.*recovery' && during 5 guest_is_nowhere 102; ok "the VM does not fail over"
    lab power on node1 && within 120 node_has_booted node1 && within 180 guest_runs_on 102 node1; ok "HA starts it when its node returns"
    completes 102; ok "the restore completes by itself"
    within 30 n test ! -e "$old" && ! n qm config 102 | grep -q unused; ok "and deletes the replaced disk"
    n ha-manager remove vm:102 && within 60 n qm stop 102
    remove 102
}

case_giving_up() {
    begin 109 --storage local && write 109 9 '20M 64k' && n qm stop 109 > /dev/null; wait "$task"
    n rm /etc/pve/qemu-server/109.conf
    during 40 n test -e /etc/pve/priv/live-restore/109.json; ok "deleting the VM's file does not give up"
    n pvecm revert "$(n pvesh get /cluster/revisions --output-format json | jq '[.[] | select(tostring | contains("109.conf")).revision] | max')" > /dev/null
    is "$(n qm config 109)" "*lock: live-restore*" "a revert brings it back with its lock"
    n qm start 109 > /dev/null && completes 109; ok "and the restore completes with the guest's writes"
    remove 109
    begin 109 --storage local && write 109 9 '20M 64k' && n rm /etc/pve/priv/live-restore/109.json
    within 90 n test -e /etc/pve/priv/live-restore/109.json && is_copying 109; ok "a deleted record returns during the copy, and protects the backup"
    n sh -c 'cat /etc/pve/qemu-server/109.conf > /run/109.conf; rm /etc/pve/qemu-server/109.conf /etc/pve/priv/live-restore/109.json'
    within 90 n test -e /etc/pve/priv/live-restore/109.json; ok "also if the running VM's configuration is deleted"
    n cp /run/109.conf /etc/pve/qemu-server/109.conf
    n qm stop 109 > /dev/null; wait "$task"
    n rm -r /etc/pve/qemu-server/109.conf /etc/pve/priv/live-restore
    during 40 n sh -c 'ls /var/lib/quorate/live-restore/109-*/virtio0.qcow2'; ok "nor does deleting the record too"
    n pvecm revert "$(n pvesh get /cluster/revisions --output-format json | jq '[.[] | select(tostring | contains("109.conf")).revision] | max')" > /dev/null
    n qm start 109 > /dev/null && completes 109; ok "after a revert, that restore completes with the guest's writes too"
    remove 109
    begin 109 --storage local && n qm stop 109 > /dev/null; wait "$task"
    n rm /etc/pve/qemu-server/109.conf && n pvesm free local:109/vm-109-disk-0.raw > /dev/null &&
        guest_create_idle node1 109 --virtio0 local:0.05,format=raw > /dev/null && n qm start 109 > /dev/null && within 120 nothing_is_left &&
        n qemu-io -r -U -f raw -c 'read -q -P 0 0 8M' "$(path_of node1 109 virtio0)"
    ok "a new VM with the ID of an abandoned restore keeps its own disk"
    remove 109
    begin 103 --storage local && n qm stop 103 > /dev/null; wait "$task"
    is "$(cat "$out")" "*VM 103 has stopped*next start*exit 1" "a stop ends the task"
    n pvesr create-local-job 103-0 node2 --schedule 'sat 03:00' > /dev/null
    is "$(run node1 pvesr run 103-0)" "*not completely restored*" "the VM is not replicated"
    is "$(run node1 qmrestore "$backup" 103 --force 1 --storage local)" "*giving up the live restore*is lost*restored VM 103*" "a new restore gives up, and names the loss"
    is_unlocked node1 103 && within 30 nothing_is_left; ok "it removes lock and overlay"
    begin 103 --force 1 --storage local && n qm stop 103 > /dev/null; wait "$task"
    is "$(run node1 qm destroy 103 --purge 1)" "*giving up the live restore*is lost*" "so does qm destroy"
    nothing_is_left && [ -z "$(n find /var/lib/vz/images -name 'vm-103-*')" ]; ok "which leaves nothing"
    is "$(run node1 qmrestore "$backup" 103 --live-restore 1 --bridge-map vmbr0:vmbr77)" "*cannot start on this node*vmbr77*exit 1" "a VM that cannot start is not restored"
    ! n qm config 103 2> /dev/null && nothing_is_left; ok "that is rolled back"
    n vzdump 100 --storage local --quiet
    is "$(run node1 qmrestore "$(newest node1 local 100)" 103 --live-restore 1)" "*Live restore is not supported*" "an archive is refused"
}

case_firmware() {
    add_large_storage && guest_create_idle node1 104 --virtio0 large:64,format=qcow2 --virtio1 local:0.01,format=raw --bios ovmf --memory 128 --freeze 1 \
        --efidisk0 local:1,efitype=4m --tpmstate0 local:1 > /dev/null && n qm start 104 > /dev/null && n qm stop 104 > /dev/null &&
        fill node1 "$(path_of node1 104 virtio0)" qcow2 && fill node1 "$(path_of node1 104 virtio1)" raw && n vzdump 104 --storage vault --quiet
    is "$(run node1 qmrestore "$(newest node1 vault 104)" 105 --live-restore 1)" "*restored VM 105*exit 0" "a VM with two disks, UEFI and a TPM is restored"
    n qm stop 105 > /dev/null
    for key in virtio0 virtio1 efidisk0; do
        n qemu-img compare -q "$(path_of node1 104 $key)" "$(path_of node1 105 $key)"; ok "$key is the same"
    done
    [ "$(n du -m "$(path_of node1 105 virtio0)" | cut -f 1)" -lt 24 ]; ok "a disk of 64 GiB stays thin"
    remove 105
}

case_faults() {
    n sh -c 'mkdir -p /mnt/small && mount -t tmpfs -o size=64m tmpfs /mnt/small && fallocate -l 40M /mnt/small/filler' && n pvesm add dir small --path /mnt/small --content images --nodes node1
    is "$(run node1 qmrestore "$backup" 106 --live-restore 1 --storage small)" "*[Nn]o space*exit 1" "a disk that cannot fit is refused"
    ! n qm config 106 2> /dev/null && nothing_is_left; ok "before the VM exists"
    n pvesm remove small && n umount /mnt/small

    n sh -c 'mkdir -p /var/lib/quorate/live-restore && mount -t tmpfs -o size=16m tmpfs /var/lib/quorate/live-restore'
    begin 106 && write 106 7 '5M 4k' && n sh -c '! cat /dev/zero > /var/lib/quorate/live-restore/filler 2> /dev/null'
    within 30 grep -q 'paused until its overlay has space' "$out" && within 10 has_state 106 paused; ok "a full overlay disk pauses the VM"
    completes 106; ok "which resumes on its volume"
    wait "$task"; n rm /var/lib/quorate/live-restore/filler
    remove 106
    n umount /var/lib/quorate/live-restore

    pack=$(n sh -c 'ls -S "$0"/data/*/* | head -n 1' "$repo")
    n cp "$pack" /mnt/shared/pack && n dd if=/dev/zero of="$pack" bs=1M seek=12 count=1 conv=notrunc status=none
    is "$(run node1 qmrestore "$backup" 106 --live-restore 1)" "*not complete*damaged*pvesm verify vault*exit 1" "a damaged pack fails the task"
    n cp --sparse=always "$disk" $expected && write 106 8 '30M 4k' && n dd if=/mnt/shared/pack of="$pack" conv=notrunc status=none
    completes 106; ok "the restore completes when the pack is repaired"
    remove 106
}

case_hung() {
    begin 107 && write 107 9 '2M 4k' && n kill -STOP "$(restic_pid 107)" && hurry 107; wait "$task"
    is "$(cat "$out")" "*no progress for 120 s*exit 1" "a mount that hangs fails the task"
    completes 107; ok "the node completes the restore with a new one"
    remove 107
}

rehearse() { run node1 qmrestore "$1" 108 --rehearse 1 "${@:2}" > "$out" & task=$!; within 90 grep -q 'waiting for its guest agent' "$out"; }
is_removed() { ! n qm config 108 && nothing_is_left; }
listing() { n find $vault -printf '%p %T@\n' | sort; }

case_rehearsals() {
    n qm create 113 --memory 4000000 > /dev/null && n vzdump 113 --storage vault --quiet
    is "$(run node1 qmrestore "$(newest node1 vault 113)" 108 --rehearse 1)" "*needs 4000000 MiB of memory*exit 1" "a rehearsal without enough memory is refused"
    n qm destroy 113 > /dev/null
    n pvesm add restic far --repository $vault --password "$password" --read-only 1
    guest_create_idle node1 109 --virtio0 shared:0.01 --virtio1 shared:0.01,backup=0 --protection 1 --serial1 /dev/ttyS0 > /dev/null &&
        n vzdump 109 --storage vault --quiet
    before=$(listing) &&
        n sh -c 'mkdir -p /etc/pve/firewall && echo "[RULES]" > /etc/pve/firewall/108.fw'
    rehearse "$(newest node1 far 109)" --rehearse-timeout 8 && config=$(n qm config 108)
    [[ $config == *link_down=1* && $config != *bridge=* && $config != *virtio1:* && $config != *ttyS0* ]]; ok "a rehearsal's VM is isolated"
    same "$(n sh -c 'cat "/proc/$(cat /run/qemu-server/108.pid)/oom_score_adj"')" 1000 "the kernel would kill it before a real VM"
    isnt "$(n pvesh get /cluster/backup-info/not-backed-up --output-format json)" '*"vmid":108*' "jobs ignore it"
    is "$(run node1 ha-manager add vm:108)" "*temporary VM of a rehearsal*" "and HA refuses it"
    wait "$task"
    is "$(cat "$out")" "*has failed*agent did not respond within 8 s*exit 1" "without an agent, it fails"
    is_removed 2> /dev/null; ok "and is removed"
    n rm /etc/pve/firewall/108.fw; ok "the firewall file of its ID stays"
    is "$(run node1 qmrestore "$backup" 108 --rehearse 1 --rehearse-bridge vmbr0)" "*not isolated*" "the VM's own bridge is refused"
    rehearse "$backup" && n kill -KILL "$(restore_pid 108)"; wait "$task"
    within 60 is_removed; ok "a killed rehearsal is removed"
    rehearse "$backup" && power_cycle; wait "$task"
    within 90 is_removed; ok "also after a power cut"
    same "$(listing)" "$before" "none of them has written to the storage"
}

case_rights() {
    n qm create 110 --memory 32 --virtio0 shared:0.01 --net0 virtio,bridge=vmbr0 > /dev/null && n vzdump 110 --storage vault --quiet
    n sh -c 'pveum user add ada@pve && pveum acl modify /storage --users ada@pve --roles PVEDatastoreUser &&
        pveum acl modify /vms/110 --users ada@pve --roles PVEVMAdmin'
    token=$(n pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
    as_ada() {
        n curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -w ' %{http_code}' https://127.0.0.1:8006/api2/json/nodes/node1/qemu \
            -d rehearse=1 -d rehearse-timeout=1 -d "archive=$1" -d "vmid=$2" "${@:3}"
    }
    own=$(newest node1 vault 110)
    is "$(as_ada "$backup" 110)" "* 403" "a user cannot rehearse the backup of another VM"
    is "$(as_ada "$own" 110)" "*VM.Allocate* 403" "nor with an ID that she may not allocate"
    n pveum acl modify /vms/111 --users ada@pve --roles PVEVMAdmin
    is "$(as_ada "$own" 111 -d rehearse-bridge=vmbr1)" "*SDN.Use* 403" "nor on a bridge that she may not use"
    is "$(as_ada "$own" 111)" "*UPID* 200" "with the rights of a restore, she can"
    soon 90 "*agent did not respond*" "her rehearsal runs" n pvesh get /nodes/node1/tasks --vmid 111 --output-format json
    is "$(n pveum acl list --output-format json)" "*/vms/111*" "and her permissions on that ID stay"
}

for name in ${2:-kills busy guards giving_up firmware faults rehearsals rights hung}; do
    "case_$name"
done
same "$(lab history --overlaps)" "" "no VM ran twice"
rm -f "$out"
