#!/usr/bin/env bash
# vzdump and qmrestore of a stopped VM whose 4 GiB raw disk is half full, against zstd and zstd -d on the same file with
# the same threads; peak memory and bytes read, also with a disk of 40 GiB. The limits are 1.2 times zstd's time and 128 MiB.
# vzdump and qmrestore also compute a SHA-256 and wait for the disk, which zstd does not; so the time of zstd followed by
# sync is printed too, and so are the CPU times, which depend little on other load. Each figure is the best of ROUNDS.
# Last, a running VM on a LUN with 5 ms of latency: the backup must reach 0.8 of the rate of qemu-img convert.
# The kind `restic` adds the rows of backup-restic.sh for incremental backups; ROWS selects some of them.
# Repeat: bench/backup.sh BUILD [ROUNDS [KIND...]]     (default 3; 0: no times; programs: the machine's own, random, and restic)
# shellcheck disable=SC2016 # the host's shell expands these
QUORATE_BUILD=$(realpath "${1:-build}")
. "$(dirname "$0")/../tests/lab/lib.sh"
rounds=${2:-3}
kinds=("${@:3}")
[ ${#kinds[@]} -gt 0 ] || kinds=(programs random restic)
has_restic=$([[ " ${kinds[*]} " != *" restic "* ]] || echo 1)
mapfile -t kinds < <(printf '%s\n' "${kinds[@]}" | grep -vx restic)
lab_up $((1 + has_restic)) --profile steady --storage shared,iscsi
n() { on node1 "$@"; }
dir=/var/lib/vz/bench
declare -A best_ms

# shellcheck source=bench/backup-restic.sh
. "$(dirname "$0")/backup-restic.sh"
[ -z "$has_restic" ] || restic_rows
[ ${#kinds[@]} -gt 0 ] || exit
[ -z "$has_restic" ] || n qm stop 200 > /dev/null

keep_best() { best_ms[$1]=$(($2 < ${best_ms[$1]:-$2} ? $2 : ${best_ms[$1]:-$2})); } # NAME MS

# timed NAME SCRIPT: inside the host, with the disk as $0. NAME+sync is the time until $dir/out is on disk, and NAME+cpu
# the CPU time of the whole host, because a task is not a child of its command.
timed() {
    local ms synced_ms cpu_ms
    read -r ms synced_ms cpu_ms < <(n bash -c 'now() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
        cpu() { awk "/^usage_usec/ { print int(\$2 / 1000) }" "$(findmnt -nft cgroup2 -o TARGET)/cpu.stat"; }
        cd "$2" && used=$(cpu) && start=$(now) && eval "$1" > /dev/null && end=$(now) && used=$(($(cpu) - used)) && sync out &&
            echo $((end - start)) $(($(now) - start)) $used' "$disk" "$2" $dir)
    [ -n "$ms" ] || { echo "Bail out! failed: $2"; exit 1; }
    keep_best "$1" "$ms"; keep_best "$1+sync" "$synced_ms"; keep_best "$1+cpu" "$cpu_ms"
}

compare() { # KIND OURS THEIRS
    local ours=${best_ms[$2]} theirs=${best_ms[$3]} synced=${best_ms[$3+sync]}
    [ $((ours * 10)) -le $((theirs * 12)) ]
    ok "$1: $2 $ours ms, $3 $theirs ms ($((ours * 100 / theirs))%), with sync $synced ms ($((ours * 100 / synced))%)"
    echo "# CPU time: $2 ${best_ms[$2+cpu]} ms, $3 ${best_ms[$3+cpu]} ms ($((${best_ms[$2+cpu]} * 100 / ${best_ms[$3+cpu]}))%)"
}

# sample COMMAND...: prints the sum of the peak resident sizes of its worker and its largest helper in KiB, and the MiB
# that a helper was last seen to have read
sample() {
    n bash -c '"$@" > /dev/null & command=$!; declare -A peak
        while kill -0 $command 2> /dev/null; do
            for kind in task backup-helper; do
                pid=$(pgrep -n -f "^quorate $kind") || continue
                while read -r name value _; do
                    peak[$kind $name]=$((value > ${peak[$kind $name]:-0} ? value : ${peak[$kind $name]:-0}))
                done < <(grep -hsE "^(VmHWM|rchar):" "/proc/$pid/status" "/proc/$pid/io")
            done
            sleep 0.1
        done
        wait $command && echo $((${peak[task VmHWM:]} + ${peak[backup-helper VmHWM:]:-0})) $((${peak[backup-helper rchar:]:-0} >> 20))' bash "$@"
}

n mkdir -p $dir && n qm create 100 --scsi0 local:4,format=raw > /dev/null && disk=$(n pvesm path local:100/vm-100-disk-0.raw)
for kind in "${kinds[@]}"; do
    # 32 runs of 64 MiB, with holes between them. zstd's window is far smaller, so the repetition does not help it.
    n bash -c 'cd "$2" && { if [ "$1" = random ]; then cat /dev/urandom; else tar -c /usr/bin /usr/lib; fi 2> /dev/null | head -c 64M > run; } &&
        for ((i = 0; i < 32; i++)); do dd if=run of="$0" bs=1M seek=$((i * 128)) conv=notrunc status=none; done && sync "$0"' "$disk" "$kind" $dir
    best_ms=()
    for ((round = 0; round < rounds; round++)); do
        n sh -c 'cd "$0" && rm -f out* vzdump-*; qm destroy 101 > /dev/null 2>&1' $dir
        timed zstd 'zstd -q -T1 "$0" -o out'
        timed vzdump 'vzdump 100 --compress zstd --zstd 1 --dumpdir .'
        n mv $dir/out $dir/out.zst
        timed zstd-d 'zstd -q -d --sparse out.zst -o out'
        n truncate -s 0 $dir/out
        timed qmrestore 'qmrestore vzdump-*.zst 101'
    done
    [ "$rounds" -gt 0 ] || continue
    compare "$kind" vzdump zstd
    compare "$kind" qmrestore zstd-d
    n cmp "$disk" "$(n pvesm path local:101/vm-101-disk-0.raw)"; ok "$kind: the restored disk is identical"
done

declare -A memory
for size in 4G 40G; do
    n sh -c 'cd "$0" && rm -f out* vzdump-*; qm destroy 101 > /dev/null 2>&1; qm disk resize 100 scsi0 "$1" > /dev/null' $dir $size
    read -r kib read_mib < <(sample vzdump 100 --compress zstd --dumpdir $dir)
    memory[vzdump $size]=$kib
    [ "$read_mib" -gt 1024 ] && [ "$read_mib" -le 2050 ]; ok "holes are not read: $read_mib MiB of a disk of $size with 2048 MiB of data"
    read -r kib _ < <(sample qmrestore "$(n sh -c 'ls "$0"/vzdump-*.zst' $dir)" 101)
    memory[qmrestore $size]=$kib
done
for command in vzdump qmrestore; do
    small=${memory[$command 4G]} large=${memory[$command 40G]}
    # The bitmap of 40 GiB has 80 KiB; the resident size of shared libraries varies by more than that.
    [ "$small" -lt $((128 * 1024)) ] && [ "$large" -le $((small + 2048)) ]
    ok "$command: $small KiB of memory with 4 GiB, $large KiB with 40 GiB"
done

[ "$rounds" -gt 0 ] || exit
n sh -c 'setsid "$0" 3261 10.77.0.254:3260 5 > /dev/null 2>&1 &' "$(realpath "$(dirname "$0")/delay.py")"
within 30 n pvesm add iscsidirect far --portal 127.0.0.1:3261 --target iqn.2024-01.lab.quorate:disks && disk=$(n pvesm path far:lun1)
n sh -c 'cd "$0" && head -c 1G /dev/urandom | dd of=out bs=1M seek=1024 status=none && qemu-img convert -n -f raw -O raw out "$1"' $dir "$disk"
guest_create node1 102 --virtio0 far:lun1,cache=none --args "$(guest_boot 102)" > /dev/null && n qm start 102 > /dev/null && guest_write 102 first
write_ms() { # the mean of 20 writes of the guest, with the time of the request to it
    local start i; start=$(now_ms)
    for i in $(seq 20); do guest_ask 102 7001 "put line $i" > /dev/null; done
    echo $((($(now_ms) - start) / 20))
}
for ((round = 0; round < rounds; round++)); do
    n sh -c 'cd "$0" && rm -f out* vzdump-*' $dir
    timed convert 'qemu-img convert -U -t writeback -f raw -O raw "$0" out'
    timed live 'vzdump 102 --dumpdir .'
done
[ $((best_ms[live] * 8)) -le $((best_ms[convert] * 10)) ]
ok "5 ms of latency: vzdump ${best_ms[live]} ms, qemu-img convert ${best_ms[convert]} ms"
idle_ms=$(write_ms)
result=$(mktemp)
sample vzdump 102 --dumpdir $dir > "$result" &
within 60 n sh -c 'ls "$0"/*.dat' $dir > /dev/null && echo "# a write of the guest: $idle_ms ms alone, $(write_ms) ms during a backup"
wait $!; read -r kib _ < "$result"; rm -f "$result"
[ "$kib" -lt $((128 * 1024)) ]; ok "with $kib KiB of memory"
