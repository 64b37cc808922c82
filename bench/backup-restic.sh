# The rows of backup.sh for the storage type restic, beside restic, borg and zstd. Each is measured once. A CPU time is
# that of the whole host without the VM's QEMU.
# shellcheck shell=bash disable=SC2016,SC2154 # the host's shell expands these; backup.sh sets $dir and $QUORATE_BUILD

# shellcheck source=bench/backup-history.sh
. "$(dirname "${BASH_SOURCE[0]}")/backup-history.sh"
# shellcheck source=bench/backup-restore.sh
. "$(dirname "${BASH_SOURCE[0]}")/backup-restore.sh"

repositories=/mnt/shared/bench
peers="export RESTIC_PASSWORD=bench RESTIC_CACHE_DIR=$dir/cache BORG_PASSPHRASE=bench BORG_BASE_DIR=$dir/borg; cd $repositories"

# measure NAME SCRIPT: sets cpu_ms[NAME], elapsed_ms[NAME] and stored_kib[NAME]. SCRIPT has the disk as $0.
declare -A cpu_ms elapsed_ms stored_kib
measure() {
    read -r "cpu_ms[$1]" "elapsed_ms[$1]" "stored_kib[$1]" < <(n bash -c "$peers"'
        now() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
        cpu() { echo $(($(awk "/^usage_usec/ { print int(\$2 / 1000) }" "$usage") - $(awk "{ print (\$14 + \$15) * 10 }" "$qemu"))); }
        size() { du -sk --apparent-size --exclude=reserve . | cut -f 1; }
        usage=$(findmnt -nft cgroup2 -o TARGET)/cpu.stat qemu=/proc/$(cat /run/qemu-server/200.pid)/stat
        before=$(size) used=$(cpu) start=$(now)
        eval "$1" > "$2/log" 2>&1 || { cat "$2/log" >&2; exit 1; }
        end=$(now) used=$(($(cpu) - used))
        echo $used $((end - start)) $(($(size) - before))' "$disk" "$2" "$dir")
    [ -n "${cpu_ms[$1]}" ] || { echo "Bail out! failed: $2"; exit 1; }
}

at_most() { # WHAT OURS PERCENT THEIRS UNIT PEER
    [ $(($2 * 100)) -le $(($3 * $4)) ]
    ok "$1: $2 $5, $6 $4 $5: $(($2 * 100 / $4))%, limit $3%"
}

back_up_with_all() {
    measure ours 'vzdump 200 --storage vault'
    read_mib=$(n sed -n 's/.*virtio0: read \([0-9]*\)\.[0-9]* MiB.*/\1/p' "$dir/log")
    measure restic 'restic -q -r restic backup --force "$0"'
    measure borg 'borg create --compression zstd,3 --chunker-params fixed,4194304 --sparse "borg::{now:%s%f}" "$0"'
    local tool
    for tool in ours restic borg; do echo "# $tool: ${cpu_ms[$tool]} ms of CPU, ${stored_kib[$tool]} KiB stored"; done
}

# write_random OFFSET_KIB… : by the VM's QEMU, $length_kib each
write_random() {
    n python3 -c 'import json, os, socket, sys
length, path = int(sys.argv[1]) * 1024, "/var/tmp/random"
monitor = socket.socket(socket.AF_UNIX)
monitor.connect("/run/qemu-server/200.qmp")
stream = monitor.makefile("rw")
def run(command, **arguments):
    print(json.dumps({"execute": command, "arguments": arguments}), file=stream, flush=True)
    while "return" not in json.loads(stream.readline()):
        pass
run("qmp_capabilities")
for offset in sys.argv[2:]:
    with open(path, "wb") as file:
        file.write(os.urandom(length))
    run("human-monitor-command", **{"command-line": f"qemu-io -d virtio0/virtio-backend \"write -q -f -s {path} {offset}k {length}\""})' \
        "$length_kib" "$@"
}

rows_backups() {
    back_up_with_all
    measure zstd 'zstd -q -3 -T1 "$0" -o disk.zst'
    at_most "a first backup of 1 GiB, CPU time" "${cpu_ms[ours]}" 130 "${cpu_ms[zstd]}" ms zstd
    at_most "its size" "${stored_kib[ours]}" 105 "${stored_kib[zstd]}" KiB zstd

    # shellcheck disable=SC2046 # a word for each offset
    length_kib=1024 write_random $(seq 51200 102400 1000000)
    back_up_with_all
    at_most "1 % changed in runs of 1 MiB, CPU time" "${cpu_ms[ours]}" 10 "${cpu_ms[borg]}" ms borg
    at_most "what it reads" "$read_mib" 110 10 MiB "the change is"

    # shellcheck disable=SC2046
    length_kib=64 write_random $(shuf -n 57 -i 0-4095 --random-source=/usr/bin/zstd | awk '{ print $1 * 64 }')
    back_up_with_all
    at_most "1.4 % of 256 MiB changed in pieces of 64 KiB (it reads $read_mib MiB), stored" \
        "${stored_kib[ours]}" 100 "${stored_kib[restic]}" KiB restic
}

# The mount is ready when it has returned the disk's first byte.
mount_and_read='restic -q -r "$repository" --no-lock --no-cache mount "$1" & mount=$!
    until head -c 1 "$1"/snapshots/latest/*0/disk.raw; do kill -0 $mount || exit; sleep 0.02; done > /dev/null 2>&1
    awk "/^VmHWM/ { print \$2 }" /proc/$mount/status > "$1.kib"; kill -INT $mount; wait'

rows_restores() {
    local backup start
    backup=$(n pvesm list vault | awk 'END { print $1 }')
    measure mount "set -m; repository=\$(echo vault/*-vm-200-*); set -- $dir/mount; $mount_and_read"
    n qm create 201 --virtio0 local:0.01 --memory 32 "${guest_idle[@]}" > /dev/null && measure start 'qm start 201' && n qm stop 201 > /dev/null
    measure live "qmrestore $backup 202 --live-restore 1 --storage local & until qm status 202 --verbose | grep -q 'qmpstatus: running'; do sleep 0.05; done"
    start=$((elapsed_ms[mount] + elapsed_ms[start]))
    at_most "a live restore until the VM runs" "${elapsed_ms[live]}" 120 "$start" ms "a mount and a start"
    within 600 n sh -c '! grep -q ^lock: /etc/pve/qemu-server/202.conf' && n sh -c 'qm stop 202 && qm destroy 202' > /dev/null
}

rows_fixed_cost() {
    local scale target=tests/unit/backup/restic-scale
    scale=$(realpath -m "$QUORATE_BUILD/$target")
    ninja -C "$QUORATE_BUILD" $target > /dev/null && n mkdir $repositories/large && n "$scale" $repositories/large fill
    measure ours "/usr/bin/time -f %M -o $dir/ours.kib $scale $repositories/large next"
    measure mount "set -m; repository=large/vm; set -- $dir/mount; $mount_and_read"
    at_most "the fixed cost of 4 million chunks ($((stored_kib[ours] / 1024)) MiB stored with the cache), CPU time" \
        "${cpu_ms[ours]}" 10 "${cpu_ms[mount]}" ms "restic mount"
    at_most "its memory" $(($(n cat "$dir/ours.kib") / 1024)) 25 $(($(n cat "$dir/mount.kib") / 1024)) MiB "restic mount"
}

# In turns, so that other load affects both alike. They end on node1.
downtimes() {
    local round vmid
    for round in $(seq 14); do
        for vmid in 204 205; do
            on "node$((2 - round % 2))" qm migrate $vmid "node$((1 + round % 2))" --online | sed -n "s/.*- downtime \([0-9]*\) ms.*/$vmid \1/p"
        done
    done
}

median_of() { sed -n "s/^$1 //p" | sort -n | sed -n 7p; } # VMID

rows_handover() {
    local vmid times
    for vmid in 204 205; do
        guest_create_idle node1 $vmid --virtio0 shared:0.01,format=qcow2 > /dev/null &&
            n sh -ec 'qemu-img resize -q "$(pvesm path "shared:$0/vm-$0-disk-0.qcow2")" 4T; qm disk rescan --vmid "$0"; qm start "$0"' $vmid > /dev/null 2>&1
    done
    n vzdump 205 --storage vault --quiet
    times=$(downtimes)
    at_most "the downtime of a migration with the bitmap of 4 TiB" "$(median_of 205 <<< "$times")" 110 "$(median_of 204 <<< "$times")" ms without
    is "$(n vzdump 205 --storage vault 2>&1)" "*virtio0: incremental*" "after which a backup is incremental"
}

restic_rows() {
    local rows
    n mkdir -p $repositories "$dir/mount" && n pvesm add restic vault --repository $repositories/vault --password bench &&
        n sh -c "$peers; restic -q -r restic init && borg init -e repokey borg" > /dev/null 2>&1 &&
        guest_create_idle node1 200 --virtio0 local:1,format=raw --confine 0 > /dev/null && disk=$(n pvesm path local:200/vm-200-disk-0.raw) &&
        n sh -c 'tar -c /usr 2> /dev/null | head -c 1G | dd of="$0" bs=1M conv=notrunc,fsync status=none' "$disk" &&
        n qm start 200 > /dev/null
    lab_result $? "a VM has 1 GiB of this machine's programs, and $(restic version | cut -d ' ' -f 1,2) and $(borg -V) have repositories" || exit
    for rows in ${ROWS:-backups restores full_restore history handover fixed_cost}; do "rows_$rows"; done
}
