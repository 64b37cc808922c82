#!/bin/bash
# diverged-space.sh BUILD [PART…]: on ZFS, diverged data costs only what has diverged. Each part has its own VM, whose two disks
# take more than half of its storage.
STORAGE=zfs
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
command -v zfs-fuse > /dev/null || lab_skip "there is no zfs-fuse"
parts=${*:2}
copies_lab_up 2

quiet() { local said; said=$(on "$@" 2>&1) || { echo "# ${*:2}: ${said//$'\n'/$'\n'# }"; return 1; }; }
image() { echo "/mnt/zfs/tank/s$id/vm-$id-disk-$1/disk.raw"; }
sums() { on "$1" cksum "$(image 0)" "$(image 1)"; }
sets() { on "$1" pvesr diverged list --output-format json | jq -r ".[] | select(.vmid == $id) | ${2:-.name}"; }
datasets() { on "$1" zfs list -H -r -t all -o name "tank/s$id" | grep -c "vm-$id-"; }
exported() { # NODE SET: the number in its first disk, and its files
    on "$1" sh -c 'rm -rf /run/out; pvesr diverged export "$0" /run/out && cd /run/out && od -An -tu1 -j 1048576 -N 1 ./*-0 && ls' "$2" | xargs
}

add_storage() {
    storage=s$id
    for node in node1 node2; do on $node zfs create -o quota=28m "tank/$storage"; done
    quiet node1 pvesm add zfspool "$storage" --pool "tank/$storage" --mountpoint "/mnt/zfs/tank/$storage" --content images
}

create() { # VMID
    id=$1
    add_storage
    vm_create node1 "$id" --virtio1 "$storage:0.01" --startup down=1
    for n in 0 1; do on node1 dd if=/dev/urandom "of=$(image $n)" bs=1M count=8 conv=notrunc,fsync status=none; done
}

protect() { quiet node1 pvesr create-local-job "$id-0" node2 --schedule yearly && run_job node1 "$id-0"; }

# diverge FROM TO [NUMBER]: the VM writes that after its last run, and then continues from the replica
diverge() {
    quiet "$1" pvesr disable "$id-0" && within 60 jobs_rest "$1"
    on "$1" qm status "$id" | grep -q running || quiet "$1" qm start "$id"
    [ -z "${3:-}" ] || vm_write "$1" "$id" "$3"
    quiet "$1" qm stop "$id" && vm_move "$id" "$1" "$2" && within 30 on "$2" pvesr accept-copy "$id" && quiet "$2" qm start "$id" &&
        vm_write "$2" "$id" 99 && quiet "$2" qm stop "$id"
}

run_job() { within 90 on "$1" pvesr run "$2" || { on "$1" pvesr log "$2" | sed 's/^/# /'; false; }; } # NODE JOB
reverse() { within 30 on "$1" pvesr enable "$id-0" && run_job "$1" "$id-0"; } # NODE

part_life() {
    create 100
    quiet node1 qm snapshot "$id" early && before=$(sums node1) && protect && diverge node1 node2 22 && reverse node2
    ok "the old node gets a replica" || return
    same "$(sums node1)" "$(sums node2)" "which equals the VM's disks"
    first=$(sets node1)
    same "$(exported node1 "$first")" "22 vm-100-disk-0 vm-100-disk-1" "the set has the old node's write"
    diverge node2 node1 33 && reverse node1 && diverge node1 node2 44 && reverse node2
    same "$? $(sets node1 | wc -l) $(sets node2 | wc -l)" "0 2 1" "two more failovers fit"
    quiet node2 qm rollback "$id" early && run_job node2 "$id-0"
    same "$? $(sums node2) $(sums node1)" "0 $before $before" "the VM rolls back to a snapshot from before the sets"
    quiet node1 pvesr diverged restore "$first"
    same "$(content_of node1 "$id" disk | cut -d ' ' -f 1)" 22 "a set is restored"
    run_job node1 "$id-0" && quiet node1 qm rollback "$id" early
    same "$? $(sums node1)" "0 $before" "with the VM's snapshot, and is replicated"
    quiet node1 pvesr delete "$id-0" && within 60 lab_says "" paths_of node2 "$id" disk
    same "$? $(exported node2 "$(sets node2 | sort | head -n 1)" | cut -d ' ' -f 1)" "0 33" "a set outlives the replica"
    quiet node1 qm destroy "$id"; ok "and does not keep the VM from being destroyed"
    for node in node1 node2; do for name in $(sets $node); do quiet $node pvesr diverged discard "$name"; done; done
    same "$(datasets node1) $(datasets node2)" "0 0" "nothing is left when the sets are discarded"
}

part_equal() {
    create 101
    protect && diverge node1 node2 && reverse node2
    same "$? $(sets node1)" "0 " "a set without writes of its own is discarded"
    vm_write_then() { quiet node2 qm start "$id" && vm_write node2 "$id" 5 && run_job node2 "$id-0"; }
    vm_write_then && diverge node2 node1 99 && reverse node1
    same "$? $(sets node2)" "0 " "and so is one whose writes the VM has repeated"
    quiet node1 pvesr disable "$id-0" && within 60 jobs_rest node1 && quiet node1 qm snapshot "$id" late && diverge node1 node2 && reverse node2
    is "$? $(sets node1)" "0 diverged-101-*" "a set with a snapshot of its own is kept"
}

# The receiver is killed once after each step of setting a disk aside.
part_interrupted() {
    create 102
    protect && diverge node1 node2 22
    lab exec node1 -- sh -c 'cp "$0" /run/zfs.real; cat > /run/zfs.trap; chmod +x /run/zfs.trap; mount --bind /run/zfs.trap "$0"' \
        "$(command -v zfs)" << 'END'
#!/bin/sh
/run/zfs.real "$@" || exit
step=$(echo "$*" | sed 's/_[0-9][0-9]*__/_/g')
case $* in *quorate-stage*) exit ;; rename* | snapshot* | clone* | promote*) ;; *) exit ;; esac
grep -qsxF -- "$step" /run/steps || ! grep -qa replication /proc/$PPID/cmdline || { echo "$step" >> /run/steps; kill -9 $PPID; }
END
    quiet node2 pvesr enable "$id-0"
    within 180 on node2 pvesr run "$id-0"
    ok "a run completes after the interruptions" || on node2 pvesr log "$id-0" | sed 's/^/# /'
    on node1 umount -l "$(command -v zfs)"
    is "$(on node1 cat /run/steps | cut -d ' ' -f 1 | xargs)" "*rename*clone*promote*rename*clone*promote*" "at each step of both disks"
    same "$(sums node1)" "$(sums node2)" "the replica equals the VM's disks"
    same "$(exported node1 "$(sets node1)")" "22 vm-102-disk-0 vm-102-disk-1" "one set has both disks, and the old node's write"
}

part_twins() {
    create 103
    quiet node1 qm start "$id" && quiet node1 pvesr create-local-job "$id-0" node2 --sync 1 && within 120 job_in_sync node1 "$id-0" &&
        vm_write node1 "$id" 11 && quiet node1 qm snapshot "$id" twin && quiet node1 qm stop "$id" && run_job node1 "$id-0"
    ok "a synchronous job replicates a snapshot" || { on node1 pvesr log "$id-0" | sed 's/^/# /'; return; }
    isnt "$(on node1 zfs get -Hr -o value guid "tank/s$id/vm-$id-disk-0" | tail -n 1)" \
        "$(on node2 zfs get -Hr -o value guid "tank/s$id/vm-$id-disk-0" | tail -n 1)" "the newest snapshots of a synchronous job are twins"
    diverge node1 node2 22 && reverse node2
    same "$? $(sums node1)" "0 $(sums node2)" "the old node gets a replica from them"
    is "$(on node2 pvesr log "$id-0") $(on node1 zfs list -H -t snapshot -o name)" "*incremental sync*vm-$id-disk-0@twin*" "with the snapshot"
    is "$(exported node1 "$(sets node1)")" "22 *" "and keeps its write"
    quiet node2 qm start "$id" && within 120 job_in_sync node2 "$id-0"; ok "the job gets in sync"
    quiet node2 qm stop "$id"
}

part_no_base() {
    create 104
    protect && diverge node1 node2 22
    on node2 sh -c "zfs list -H -r -t snapshot -o name tank/s$id | xargs -n 1 zfs destroy"
    reverse node2 && run_job node2 "$id-0"
    same "$? $(sums node1)" "0 $(sums node2)" "without a common snapshot, the old node gets a replica too"
    is "$(exported node1 "$(sets node1)")" "22 *" "and keeps its write"
    quiet node1 pvesr diverged discard "$(sets node1)" && run_job node2 "$id-0"
    same "$? $(sums node1)" "0 $(sums node2)" "the replica outlives the set"
}

# The set that is restored is smaller than the other copy, and shares no snapshot with it.
part_restored() {
    local first second
    old_part() { on "$1" sh -c 'head -c 10739712 "$0" | cksum' "$(image 0)"; }
    create 107
    protect && quiet node1 pvesr disable "$id-0" && within 60 jobs_rest node1 && quiet node1 qm snapshot "$id" first
    first=$(old_part node1)
    on node1 dd if=/dev/urandom "of=$(image 0)" bs=64k seek=32 count=1 conv=notrunc,fsync status=none
    quiet node1 qm resize "$id" virtio0 +1M && quiet node1 qm snapshot "$id" second && second=$(sums node1) &&
        diverge node1 node2 22 && reverse node2 &&
        quiet node2 qm resize "$id" virtio0 +3M &&
        on node2 dd if=/dev/urandom "of=$(image 0)" bs=64k seek=168 count=24 conv=notrunc,fsync status=none &&
        quiet node1 pvesr diverged restore "$(sets node1)" && run_job node1 "$id-0"
    same "$? $(sums node2)" "0 $(sums node1)" "after the restore of a set from before a resize, the VM gets a replica"
    is "$(exported node2 "$(sets node2)")" "99 *" "and its previous disks are kept"
    on node1 dd if=/dev/urandom "of=$(image 0)" bs=64k seek=48 count=1 conv=notrunc,fsync status=none && run_job node1 "$id-0"
    same "$? $(sums node2)" "0 $(sums node1)" "the next run continues"
    isnt "$(on node1 pvesr log "$id-0")" "*@(full sync|comparing)*" "with the changes only"
    quiet node1 qm migrate "$id" node2 && quiet node2 qm rollback "$id" second
    same "$? $(sums node2)" "0 $second" "the replica has the VM's last snapshot"
    quiet node2 qm delsnapshot "$id" second && quiet node2 qm rollback "$id" first
    same "$? $(old_part node2)" "0 $first" "and the data of the one from before it grew"
}

part_linked() {
    id=106
    add_storage
    vm_create node1 105 --virtio1 "$storage:0.01" --startup down=1 && quiet node1 qm template 105 && quiet node1 qm clone 105 "$id"
    for n in 0 1; do on node1 dd if=/dev/urandom "of=$(image $n)" bs=1M count=8 conv=notrunc,fsync status=none; done
    protect && diverge node1 node2 22 && reverse node2
    same "$? $(sums node1)" "0 $(sums node2)" "the old node of a linked clone gets a replica"
    is "$(on node1 pvesm list "$storage")" "*:base-105-disk-0/vm-106-disk-0*" "which still shares the template's blocks"
    quiet node1 pvesr diverged restore "$(sets node1)" && run_job node1 "$id-0"
    same "$? $(on node2 od -An -tu1 -j 1048576 -N 1 "$(image 0)" | xargs)" "0 22" "its set is restored, and replicated"
    quiet node1 pvesr diverged discard "$(sets node1)"
    isnt "$(on node1 pvesm list "$storage")" "*diverged*" "the previous replica is discarded"
}

for part in ${parts:-life equal interrupted twins no_base restored linked}; do "part_$part"; done
