#!/bin/bash
# replication-foreign.sh BUILD [zfs|btrfs] [PART…]: another tool's snapshots, holds, clones and pruning on both nodes, and first transfers
# that are interrupted. Each part has its own stopped VM.
. "$(dirname "$0")/lib.sh"
storage=${2:-zfs} parts=${*:3}
[ "$storage" != zfs ] || command -v zfs-fuse > /dev/null || lab_skip "there is no zfs-fuse"
lab_up 2 --storage "$storage"
on node1 pvesh set /cluster/options --replication secure,network=10.77.1.0/24

quiet() { local said; said=$(on "$@" 2>&1) || { echo "# ${*:2}: ${said//$'\n'/$'\n'# }"; return 1; }; }
image() { on "$1" pvesm path "$storage:$(on "$1" sh -c "sed -n 's/^virtio0: $storage:\([^,]*\).*/\1/p' /etc/pve/nodes/*/qemu-server/$id.conf | head -n 1")"; }
scribble() { on "$1" dd if=/dev/urandom "of=$(image "$1")" bs=1M "count=$2" conv=notrunc,fsync status=none; } # NODE MIB
sum() { on "$1" cksum "$(image "$1")"; }
are_equal() { [ "$(sum node1)" = "$(sum node2)" ]; }
snapshots() { on "$1" zfs list -H -t snapshot -o name | sed -n "s|^$disk@||p" | grep -v '^__' | sort | xargs; }
sent_kib() { echo $(($(on "$1" cat /sys/class/net/eth1/statistics/tx_bytes) >> 10)); }
has_sent() { [ $(($(sent_kib node1) - before)) -ge "$1" ]; } # KIB since $before
log() { on "$1" pvesr log "$id-0"; }
run() { within 60 on "$1" pvesr run "$id-0" || { log "$1" | sed 's/^/# /'; return 1; }; }

create() { # VMID MIB
    id=$1 disk=tank/vm-$1-disk-0
    quiet node1 qm create "$id" --memory 32 --virtio0 "$storage:0.02" && scribble node1 "$2"
}
protect() { quiet node1 pvesr create-local-job "$id-0" node2 --schedule yearly "$@"; }
is_protected() { within 90 job_copied_since node1 "$id-0" 0; }

sends_changes() { # FROM TEXT: one run, without a failure
    scribble "$1" 1
    within 60 jobs_rest "$1" # the runs of other jobs must not be counted
    before=$(sent_kib "$1")
    quiet "$1" pvesr run "$id-0" && are_equal && [ $(($(sent_kib "$1") - before)) -lt 2048 ]
    ok "$2" || { echo "$(($(sent_kib "$1") - before)) KiB sent"; sum node1; sum node2; log "$1"; } | sed 's/^/# /'
}

part_source() {
    create 101 8
    quiet node1 zfs snapshot "$disk@old"; quiet node1 qm snapshot "$id" own
    protect && is_protected
    same "$(snapshots node2)" "old own" "the source's snapshots are replicated"
    quiet node1 zfs snapshot "$disk@new"; quiet node1 zfs destroy "$disk@old"
    point=$(on node1 zfs list -H -t snapshot -o name | grep "^$disk@__replicate")
    quiet node1 zfs hold tool "$point"; quiet node2 zfs hold tool "$point"
    sends_changes node1 "a run continues after a rotation, and with its previous snapshot held on both nodes"
    same "$(snapshots node2)" "new own" "the pruning reaches the replica"
    quiet node2 zfs destroy "$disk@new"
    sends_changes node1 "a snapshot that was pruned on the target is not missed"
    quiet node1 zfs destroy "$disk@new"
    quiet node1 qm rollback "$id" own; ok "the held snapshot of a run blocks no rollback"
    quiet node1 zfs release tool "$point"; quiet node2 zfs release tool "$point"
    isnt "$(on node1 zfs list -t all; on node2 zfs list -t all)" "*$point*" "and is destroyed when it is released"
}

part_target() {
    create 102 8; protect && is_protected
    old=$(sum node2)
    quiet node2 sh -c "zfs snapshot $disk@held && zfs hold tool $disk@held && zfs snapshot $disk@cloned && zfs clone $disk@cloned tank/look"
    quiet node2 zfs snapshot "$disk@same"; quiet node1 zfs snapshot "$disk@same"
    sends_changes node1 "a run passes snapshots of the replica that are held, cloned, or named like one of the source"
    quiet node1 qm snapshot "$id" own; quiet node2 zfs snapshot -r tank@all
    sends_changes node1 "and so does the next"
    same "$(snapshots node2)" "all cloned held own same" "the replica keeps them, and gets the VM's snapshot"
    same "$(on node2 cksum /mnt/zfs/tank/look/disk.raw | cut -d ' ' -f 1)" "${old%% *}" "the clone has the old data"
    quiet node1 qm migrate "$id" node2 && within 90 job_copied_since node2 "$id-0" 0; ok "the VM migrates, and the job reverses"
    quiet node1 zfs snapshot "$disk@back"
    sends_changes node2 "with the changes only"
    is "$(snapshots node1)" "*back*same*" "the tool's snapshots on the old source stay"
}

prune_points() { within 60 jobs_rest node1 && quiet "$1" sh -c "zfs list -H -t snapshot -o name | grep '^$disk@__replicate' | xargs -n1 zfs destroy"; }

part_pruned() {
    create 110 8; protect && is_protected
    prune_points node2
    sends_changes node1 "a run sends the changes after its snapshot was pruned on the target"
    quiet node2 zfs snapshot "$disk@tool"; prune_points node1; quiet node1 qm snapshot "$id" own
    sends_changes node1 "or on the source"
    sends_changes node1 "and so does the next"
    isnt "$(log node1)" "*shares no snapshot*" "which has a base again"
    same "$(snapshots node2)" "own tool" "the replica keeps the tool's snapshot, and gets the VM's"

    create 111 1; quiet node1 qm snapshot "$id" own; scribble node1 8
    quiet node1 qm set "$id" "${guest_idle[@]}"; quiet node1 qm start "$id"; protect && is_protected
    quiet node2 zfs snapshot "$disk@tool"; prune_points node1
    sends_changes node1 "a running VM does not resend all since its own snapshot"
    same "$(snapshots node2) $(on node2 zfs list | grep -c "11[01]-diverged")" "own tool 0" "and no replica is set aside"
    quiet node1 qm stop "$id"
}

part_during() {
    create 103 8; protect && is_protected
    scribble node1 4; quiet node1 pvesr update "$id-0" --rate 1; jobs_rest node1
    before=$(sent_kib node1)
    quiet node1 pvesr run "$id-0" &
    within 60 has_sent 1024 && quiet node2 sh -c 'zfs snapshot -r tank@during && zfs hold -r tool tank@during'
    wait $! && are_equal; ok "a run succeeds although all of the pool is snapshotted and held during its stream"
    same "$(snapshots node2)" during "the replica has that snapshot"
    quiet node1 pvesr update "$id-0" --delete rate; quiet node2 zfs release -r tool tank@during
    sends_changes node1 "the next run sends the changes"
    same "$(on node2 zfs list -H -t all -o name | grep -c "quorate-stage/.*-$id-")" 0 "and removes the stage that was held"

    good=$(sum node2); scribble node1 8; quiet node1 pvesr update "$id-0" --rate 1; jobs_rest node1
    before=$(sent_kib node1)
    on node1 pvesr run "$id-0" > /dev/null 2>&1 &
    within 60 has_sent 3072 && quiet node2 sh -c "zfs snapshot $disk@half && zfs hold tool $disk@half"
    quiet node1 pvesr disable "$id-0"; on node2 mv /etc/pve/nodes/{node1,node2}/qemu-server/"$id".conf
    wait $!; quiet node2 pvesr accept-copy "$id"; quiet node2 qm start "$id"
    same "$? $(sum node2) $(snapshots node2)" "0 $good during half" "after a failover during a run, the VM gets the complete replica, with the tool's snapshots"
    quiet node2 qm stop "$id"
}

is_staged() { on node2 zfs list -H -t all -o name | grep "quorate-stage/.*-$id-"; }
is_swept() { ! is_staged; }

part_held_stage() {
    create 112 8
    before=$(sent_kib node1); protect --rate 1
    within 60 has_sent 2048 && interrupt; jobs_rest node1
    quiet node2 sh -c "zfs create -p tank/quorate-stage/next-vm-$id-disk-0; zfs snapshot -r tank@last && zfs hold -r tool tank@last"
    quiet node1 pvesr delete "$id-0"
    soon 60 "*/held/*" "a stage that is held outlives its job" is_staged
    quiet node2 zfs release -r tool tank@last
    lab daemon kill node2 schedd # which sweeps at its start, and then every 10 minutes
    within 60 is_swept; ok "and is removed without a run when it is released"
}

part_held_replica() {
    create 113 1; protect && is_protected
    quiet node2 sh -c "zfs snapshot $disk@held && zfs hold tool $disk@held"
    quiet node1 pvesr delete "$id-0"
    within 60 on node1 sh -c "! grep -q '$id-0' /etc/pve/replication.cfg"; ok "a hold on the replica does not block the removal of its job"
    held=$(on node2 zfs list -H -t snapshot -o name | grep -- "-$id-.*@held")
    is "$held" "*/held/*" "the held snapshot stays"
    quiet node2 zfs release tool "$held"
    lab daemon kill node2 schedd
    within 60 is_swept; ok "until it is released"
}

part_rotation() {
    create 104 6
    for name in r0 r1; do quiet node1 zfs snapshot "$disk@$name"; done
    before=$(sent_kib node1); protect --rate 1
    within 60 has_sent 1024 && quiet node1 zfs destroy "$disk@r1" && quiet node2 zfs snapshot -r tank@first
    ! on node1 zfs destroy "$disk@r0" 2> /dev/null; ok "the snapshot that is being sent cannot be pruned"
    is_protected && are_equal && ! has_sent 8192; ok "a first transfer ends although a later one is"
    quiet node1 zfs destroy "$disk@r0"; ok "no hold is left"
}

interrupt() { on node1 kill -KILL "$(on node1 pvesh get "/nodes/node1/replication/$id-0/status" --output-format json | jq .pid)"; }
leftovers() { if [ "$storage" = zfs ]; then on node2 sh -c 'zfs list -H -o name; ls -A /mnt/zfs/tank'; else on node2 find /mnt/btrfs -maxdepth 3; fi | grep "vm-$id-"; }
has_nothing() { ! leftovers; }

part_resume() {
    create 105 4; quiet node1 qm snapshot "$id" own; scribble node1 8
    before=$(sent_kib node1); protect --rate 1
    within 60 has_sent 2048 && interrupt; jobs_rest node1
    on node1 pvesr run "$id-0" > /dev/null 2>&1 &
    within 60 has_sent 8192 && interrupt; wait $!
    run node1 && are_equal; ok "a first transfer is interrupted in both of its streams"
    is "$(log node1)" "*resuming the transfer*" "and resumed"
    ! has_sent 15360; ok "little is sent twice" || echo "# $(($(sent_kib node1) - before)) KiB"
    isnt "$(leftovers)" "*@(.first|next)*" "nothing is left of it"
    quiet node1 pvesr update "$id-0" --delete rate
    sends_changes node1 "the next run sends the changes"

    create 106 8
    before=$(sent_kib node1); protect --rate 1
    within 60 has_sent 2048 && interrupt; jobs_rest node1
    on node2 sh -c "echo damaged | dd conv=notrunc bs=1k seek=900 status=none of=\$(find /mnt/$storage -name '.vm-$id-disk-0.first')"
    quiet node1 pvesr update "$id-0" --delete rate
    run node1 && are_equal; ok "a saved stream that is damaged is sent again"

    create 107 8
    before=$(sent_kib node1); protect --rate 1
    within 60 has_sent 2048 && interrupt; jobs_rest node1
    quiet node1 pvesr delete "$id-0" && within 60 has_nothing; ok "an unfinished transfer is removed with its job"
}

part_template() {
    create 108 2; protect && is_protected && jobs_rest node1
    good=$(sum node1 | cut -d ' ' -f 1)
    quiet node1 qm template "$id" && run node1 && are_equal; ok "a VM that becomes a template is replicated"
    quiet node1 qm migrate "$id" node2 && within 90 job_copied_since node2 "$id-0" 0; ok "it migrates, and the job reverses"
    quiet node2 qm clone "$id" 109; id=109
    base=$([ "$storage" != zfs ] || echo base-108-)
    is "$(on node2 qm config "$id") $(sum node2)" "*$base*vm-109-* $good *" "it has linked clones there"

    id=108
    quiet node2 qm migrate "$id" node1 && within 90 job_copied_since node1 "$id-0" 0 && quiet node1 pvesr delete "$id-0" &&
        within 60 on node1 sh -c "! grep -q '$id-0' /etc/pve/replication.cfg"
    ok "linked clones of its replica do not block the removal of the job"
    protect && is_protected; ok "nor a new job"
}

[ "$storage" = zfs ] || parts=${parts:-resume template}
for part in ${parts:-source target pruned during held_stage held_replica rotation resume template}; do "part_$part"; done

# The lab counts the tool's snapshots as left behind. zfs-fuse releases a clone only a moment after its unmount.
[ "$storage" != zfs ] || for node in node1 node2; do
    on $node sh -c 'zfs list -H -t snapshot -o name | grep -v "@\(__\|own$\)" | while read -r name; do
        zfs release tool "$name"; zfs destroy -R "$name" || { sleep 2; zfs destroy -R "$name"; }; done' 2> /dev/null
done
