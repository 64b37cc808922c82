#!/bin/bash
# Single files of a backup: file systems that a real kernel has left dirty, a huge directory, crashes, damage, failed downloads and
# the limit of sessions.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/file-restore-lib.sh
. "$(dirname "$0")/file-restore-lib.sh"
command -v guestfish > /dev/null || lab_skip "guestfish is not installed"
lab_up 2

use_guest_kernel && n mkdir $work && n pvesm add restic vault --repository /mnt/shared/vault --password "$password" &&
    diskless=$(back_up 101) && allow ann@pve 100 || exit
is "$(n env SUPERMIN_KERNEL=/none pvesm file-list "$diskless" 2>&1)" "*cannot build the appliance*kernel*" "a missing kernel is named"
is "$(files "$diskless")" "*the backup has no disks*" "and so is a backup without disks"
is "$(n env SUPERMIN_KERNEL=/none pvesm file-list "$diskless" 2>&1)" "*the backup has no disks*" "the appliance is built once"

# QEMU is killed with the file systems mounted. A sync leaves XFS's last changes in its log.
lab exec node1 -- "${appliance[@]}" LIBGUESTFS_BACKEND_SETTINGS=force_tcg LIBGUESTFS_PATH=/var/lib/quorate/file-restore/appliance TMPDIR=$work guestfish << EOF
set-autosync false
sparse $work/scsi0.raw 700M
run
pvcreate /dev/sda
vgcreate vg /dev/sda
lvcreate x vg 320
lvcreate b vg 200
mkfs xfs /dev/vg/x
mkfs btrfs /dev/vg/b
mount /dev/vg/b /
btrfs-subvolume-create /@
btrfs-subvolume-create /@home
write /@home/hello subvolume
btrfs-subvolume-set-default 256 /
mount /dev/vg/x /@
write /@/hello logged
sync
kill-subprocess
EOF
is "$(n sh -c 'dd if="$0/scsi0.raw" of="$0/xfs" bs=1M skip=1 count=320 conv=sparse && xfs_logprint -t "$0/xfs"' $work 2>&1)" "*<DIRTY>*" "XFS has a dirty log"
n sh -ec 'cd "$0"; mkdir -p many/many large/large; (cd many/many; seq 100000 | xargs touch); head -c 48M /dev/urandom > large/large/file
    truncate -s 300M scsi1.raw; mkfs.btrfs -q --rootdir many scsi1.raw; truncate -s 64M scsi2.raw; mkfs.ext4 -q -d large scsi2.raw
    rm -r many' $work > /dev/null && volume=$(back_up 100 scsi0 scsi1 scsi2) && small=$(back_up 102 scsi2) && caught_up node2
ok "a VM is backed up" || exit
on node2 "${appliance[@]}" sh -c 'pvesm file-list "$0" > "$1/idle" 2> /dev/null &' "$small" $work # for the last case

# The stopped appliance stands for a slow start.
files "$volume" > /dev/null &
within 300 appliances && n kill -STOP "$(appliances)"
same "$(status_of node2 list "$volume" /)" 503 "a start that outlasts a request gives 503"
qemu=$(appliances) && n kill -CONT "$qemu" && wait $!
same "$(status_of node2 list "$volume" /) $(appliances)" "200 $qemu" "the same start then serves the retry"
same "$(fetch "$volume" /lvm-vg-x/hello -)" logged "XFS's log is replayed"
same "$(fetch "$volume" /lvm-vg-b/@home/hello -)" subvolume "btrfs shows a subvolume outside the default one"
lists_many() { request node2 list "$volume" /scsi1/many | holds '.data | length == 100000'; }
within 600 lists_many; ok "a directory of 100,000 entries is listed through another node"
is "$(stock "$(repository /mnt/shared/vault 100)" prune 2>&1)" "*locked*" "a prune cannot run beside a session"

# slowly PATH: begins a download, and returns once data arrives
slowly() {
    n rm -f $work/out
    request node2 download "$volume" "$1" --limit-rate 500K -o $work/out &
    within 120 n test -s $work/out
}
slowly /scsi2/large
same "$(fetch "$volume" /lvm-vg-x/hello -)" logged "a slow download does not block other requests"
n pveum acl delete /vms/100 --users ann@pve --roles PVEVMUser
wait $!
is $? "@(18|56)" "a withdrawn right aborts it, and curl notices"
n pveum acl modify /vms/100 --users ann@pve --roles PVEVMUser && caught_up node2

slowly /scsi2/large/file && n kill -KILL "$(appliances)"
wait $!
is $? "@(18|56)" "curl notices a crash of the appliance during a download"

# Late in the largest pack there is only data of the large file.
n sh -c 'pack=$(ls -S "$0"/data/*/* | head -n 1); printf "%064d" 0 | dd of="$pack" bs=1 seek=28000000 conv=notrunc status=none' \
    "$(repository /mnt/shared/vault 100)"
same "$(fetch "$volume" /lvm-vg-x/hello -)" logged "the next request starts a new session, which reads what is not damaged"
n mkdir $work/target
is "$(fetch "$volume" /scsi2/large/file $work/target)" "*cannot download*damaged*" "a damaged file is an error"
same "$(n ls $work/target)" "" "and leaves nothing"
within 60 has_no_session; ok "that session exits"
same "$(n ls /var/lib/quorate/file-restore | xargs)" "appliance appliance.files appliance.lock" "and removes its directory"

# Held locks stand for busy sessions.
n sh -c 'cd /run/quorate/file-restore; exec 3> slot-2 4> slot-3 5> slot-4; flock 3; flock 4; flock 5; sleep 1800 > /dev/null 2>&1 &'
files "$small" > /dev/null
is "$(files "$diskless")" "*reading files from 4 other backups*" "the number of sessions is limited"
soon 60 "*has no disks*" "an unused session gives way" files "$diskless"
within 30 has_no_session; ok "and has exited"
within 400 on node2 sh -c '! pgrep -f "^quorate file-restore-session|^/usr/bin/qemu-system"' && on node2 test -s $work/idle
ok "an idle session exits"
