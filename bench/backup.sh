#!/usr/bin/env bash
# vzdump and qmrestore of a stopped VM whose 4 GiB raw disk is half full, against zstd and zstd -d on the same file with
# the same threads; peak memory, also with a disk of 40 GiB. The limits are 1.2 times zstd's time and 128 MiB.
# vzdump and qmrestore also compute a SHA-256 and wait for the disk, which zstd does not; so the time of zstd followed by
# sync is printed too. Each figure is the best of ROUNDS.
# Repeat: bench/backup.sh BUILD [ROUNDS [KIND...]]     (default 3; programs: the machine's own, and random)
# shellcheck disable=SC2016 # the host's shell expands these
QUORATE_BUILD=$(realpath "${1:-build}")
. "$(dirname "$0")/../tests/lab/lib.sh"
rounds=${2:-3}
kinds=("${@:3}")
[ ${#kinds[@]} -gt 0 ] || kinds=(programs random)
lab_up 1 --profile steady
n() { on node1 "$@"; }
dir=/var/lib/vz/bench
declare -A best_ms

# timed NAME SCRIPT: inside the host, with the disk as $0. NAME+sync is the time until $dir/out is on disk.
timed() {
    local ms synced_ms
    read -r ms synced_ms < <(n bash -c 'now() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
        cd "$2" && start=$(now) && eval "$1" > /dev/null && end=$(now) && sync out && echo $((end - start)) $(($(now) - start))' \
        "$disk" "$2" $dir)
    [ -n "$ms" ] || { echo "Bail out! failed: $2"; exit 1; }
    best_ms[$1]=$((ms < ${best_ms[$1]:-ms} ? ms : ${best_ms[$1]:-ms}))
    best_ms[$1+sync]=$((synced_ms < ${best_ms[$1+sync]:-synced_ms} ? synced_ms : ${best_ms[$1+sync]:-synced_ms}))
}

compare() { # KIND OURS THEIRS
    local ours=${best_ms[$2]} theirs=${best_ms[$3]} synced=${best_ms[$3+sync]}
    [ $((ours * 10)) -le $((theirs * 12)) ]
    ok "$1: $2 $ours ms, $3 $theirs ms ($((ours * 100 / theirs))%), with sync $synced ms ($((ours * 100 / synced))%)"
}

# peak_kib COMMAND...: the sum of the peak resident sizes of its worker and its largest helper
peak_kib() {
    n bash -c '"$@" > /dev/null & declare -A peak
        while kill -0 $! 2> /dev/null; do
            for kind in task backup-helper; do
                kib=$(sed -n "s/^VmHWM:\s*\([0-9]*\).*/\1/p" "/proc/$(pgrep -n -f "^quorate $kind")/status" 2> /dev/null)
                peak[$kind]=$((${kib:-0} > ${peak[$kind]:-0} ? ${kib:-0} : ${peak[$kind]:-0}))
            done
            sleep 0.3
        done
        wait $! && echo $((${peak[task]} + ${peak[backup-helper]}))' bash "$@"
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
    compare "$kind" vzdump zstd
    compare "$kind" qmrestore zstd-d
done
n cmp "$disk" "$(n pvesm path local:101/vm-101-disk-0.raw)"; ok "the restored disk is identical"

declare -A memory
for size in 4G 40G; do
    n sh -c 'cd "$0" && rm -f out* vzdump-*; qm destroy 101 > /dev/null; qm disk resize 100 scsi0 "$1" > /dev/null' $dir $size
    memory[vzdump $size]=$(peak_kib vzdump 100 --compress zstd --dumpdir $dir)
    memory[qmrestore $size]=$(peak_kib qmrestore "$(n sh -c 'ls "$0"/vzdump-*.zst' $dir)" 101)
done
for command in vzdump qmrestore; do
    small=${memory[$command 4G]} large=${memory[$command 40G]}
    # The bitmap of 40 GiB has 80 KiB; the resident size of shared libraries varies by more than that.
    [ "$small" -lt $((128 * 1024)) ] && [ "$large" -le $((small + 2048)) ]
    ok "$command: $small KiB of memory with 4 GiB, $large KiB with 40 GiB"
done
