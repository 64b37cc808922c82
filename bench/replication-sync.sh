#!/usr/bin/env bash
# The speed of synchronous replication, beside that of the build OLD of release 0.3.0. Figures are medians.
#   writes     writes of 4 KiB and 1 MiB against OLD, and reads against a VM without a job; labs of the two builds alternate
#   resync     a resynchronization under load, with a disk of 64 MiB and with a sparse one of 8 TiB
#   many       20 busy VMs after their target's reboot
#   failover   against that of a VM on shared storage
# Repeat: bench/replication-sync.sh BUILD [OLD [PART…]]     (OLD "-": none; ROUNDS=3)
QUORATE_BUILD=$(realpath "${1:-build}")
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/../tests/lab/replication-sync-lib.sh"
# shellcheck source=tests/lab/sizes-lib.sh
. "$(dirname "$0")/../tests/lab/sizes-lib.sh"
new=$QUORATE_BUILD old=${2:--} rounds=${ROUNDS:-3} parts=("${@:3}")
[ ${#parts[@]} -gt 0 ] || parts=(writes resync many failover)
link_mbit=100 link_bytes_s=12500000
declare -A samples

note() { samples[$1]+=" $2"; } # NAME NUMBER
median() { xargs -n 1 <<< "${samples[$1]}" | sort -g | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }
largest() { xargs -n 1 <<< "${samples[$1]}" | sort -g | tail -n 1; }
ratio() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", a / b }'; }
at_most() { awk -v a="$1" -v b="$2" 'BEGIN { exit !(a != "" && a <= b) }'; }
must() { "$@" > /dev/null || { lab_result 1 "$*"; exit; }; }

new_lab() { # BUILD NODES [options of up]
    [ -z "$lab_is_up" ] || lab down > /dev/null
    QUORATE_LAB=$1/quorate-lab
    QUORATE_TEST_KEYS='' lab_up "${@:2}"
    must on node1 pvesh set /cluster/options --replication secure,network=10.77.1.0/24
    must on node1 cc -m32 -O1 -ffreestanding -fno-pic -fno-stack-protector -fno-toplevel-reorder -mgeneral-regs-only -nostdlib -static \
        -Wl,-Ttext-segment=0x100000,--build-id=none -o /mnt/shared/disk-load "$(realpath "$(dirname "$0")/disk-load.c")"
}

create_vm() { # VMID GIB [STORAGE]
    must on node1 qm create "$1" --memory 32 --balloon 0 --tablet 0 --serial0 socket --startup down=1 \
        --virtio0 "${3:-local}:$2,format=raw,cache=none" --args '-kernel /mnt/shared/disk-load'
    must on node1 qm start "$1"
}

# send ANSWERS LINE VMID…: to the guests of disk-load.c. With ANSWERS 1, it prints the answer of each.
send() {
    on node1 timeout 300 python3 -c 'import fcntl, socket, sys, termios, time
guests = [socket.socket(socket.AF_UNIX) for _ in sys.argv[3:]]
for guest, vmid in zip(guests, sys.argv[3:]):
    guest.connect(f"/run/qemu-server/{vmid}.serial0")
    guest.sendall(sys.argv[2].encode() + b"\n")
for guest in guests:
    while any(fcntl.ioctl(guest, termios.TIOCOUTQ, bytes(4))):  # QEMU drops what it has not read at a close
        time.sleep(0.005)
    if sys.argv[1] == "1":
        print(guest.makefile().readline().strip())' "$@"
}
# load VMID LINE: sets requests, median_us and longest_us
load() {
    local errors
    read -r requests errors median_us longest_us < <(send 1 "$2" "$1")
    must [ "$errors" = 0 ]
}
# A guest misses what is sent before it has booted.
await_guests() { sleep 3; must send 1 '0 4 1 1 1 64 0' "$@"; }

count_jobs() { on node1 pvesh get /nodes/node1/replication --output-format json | jq "map(select(.\"in-sync\" == $1)) | length"; }
jobs_in_sync() { [ "$(count_jobs 1)" = "$1" ]; }
limit_link() { must on node1 tc qdisc replace dev eth1 root tbf rate ${link_mbit}mbit burst 256k latency 20ms; }
sent_bytes() { on node1 cat /sys/class/net/eth1/statistics/tx_bytes; }

sample_writes() { # NAME BUILD
    local vmid turn
    new_lab "$2" 2 --profile steady
    create_vm 100 0.0625; create_vm 101 0.0625
    await_guests 100 101
    for vmid in 100 101; do load $vmid '1 1024 1 64 64 1024 0'; done
    must on node1 pvesr create-local-job 100-0 node2 --sync 1
    must within 120 in_sync node1
    for ((turn = 0; turn < 2 * rounds + 1; turn++)); do
        load 100 '1 4 1 200 1024 64 0';   note "$1-small" "$median_us"
        load 100 '1 1024 1 16 64 1024 0'; note "$1-large" "$median_us"
        load 101 '1 4 1 200 1024 64 0';   note "$1-small-local" "$median_us"
        load 101 '1 1024 1 16 64 1024 0'; note "$1-large-local" "$median_us"
        load 100 '0 1024 1 64 64 1024 0'; note "$1-read" "$median_us"
        load 101 '0 1024 1 64 64 1024 0'; note "$1-read-local" "$median_us"
    done
    must in_sync node1
}

report_write() { # NAME TEXT LIMIT
    local text share
    text="a write of $2 takes $(median "new-$1") us (without a job $(median "new-$1-local"))"
    [ "$old" != - ] || { echo "# $text"; return; }
    share=$(ratio "$(median "new-$1")" "$(median "old-$1")")
    at_most "$share" "$3"; lab_result $? "$text: $share of the $(median "old-$1") us of the old build (limit $3)"
}

part_writes() {
    local round share
    for ((round = 0; round < rounds; round++)); do
        sample_writes new "$new"
        [ "$old" = - ] || sample_writes old "$old"
    done
    report_write small "4 KiB" 0.65
    report_write large "1 MiB" 0.8
    share=$(ratio "$(median new-read-local)" "$(median new-read)")
    at_most 0.95 "$share"; lab_result $? "reads reach $share of the rate without a job: $(median new-read) us a MiB, and $(median new-read-local) (limit 0.95)"
}

# 1,024 blocks of 64 KiB, spread over the disk, are dirty. The guest goes on writing 4 KiB to them at half of the link's rate.
sample_resyncs() { # NAME BUILD GIB ROUNDS
    local stride_kib round before ended
    stride_kib=$(awk -v gib="$3" 'BEGIN { printf "%d", gib * 1024 }')
    new_lab "$2" 2 --profile steady
    must add_large_storage node1 node2
    create_vm 100 "$3" large
    await_guests 100
    load 100 "1 64 4 1024 1024 $stride_kib 0"
    must on node1 pvesr create-local-job 100-0 node2 --sync 1
    must within 300 in_sync node1
    limit_link
    for ((round = 0; round < $4; round++)); do
        must on node1 pvesr update 100-0 --disable 1
        must within 60 on node1 sh -c '! pgrep -f "[p]vesr run"'
        load 100 "1 4 4 1024 1024 $stride_kib 0"
        before=$(sent_bytes)
        must on node1 pvesr update 100-0 --disable 0
        send 0 "1 4 16 99999999 1024 $stride_kib $((link_bytes_s / 2 / 4096))" 100
        within 60 in_sync node1 > /dev/null; ended=$?
        load 100 ''
        note "$1-failed" $ended; note "$1-ms" "$took_ms"; note "$1-wait" $((longest_us / 1000))
        note "$1-sent" "$(ratio $(($(sent_bytes) - before)) $((1024 * 65536 + requests * 4096)))"
    done
}

resync_text() { # NAME
    [ "$(largest "$1-failed")" = 0 ] && printf 'ends after %s ms' "$(median "$1-ms")" || printf 'does not always end within 60 s'
    echo ", sends $(median "$1-sent") times the dirty blocks plus the new writes; the longest write takes $(median "$1-wait") ms (worst round $(largest "$1-wait"))"
}

part_resync() {
    local gib
    for gib in 0.0625 8192; do
        sample_resyncs $gib "$new" $gib "$rounds"
        [ "$(largest $gib-failed)" = 0 ] && at_most "$(median $gib-sent)" 1.3 && at_most "$(median $gib-wait)" 200
        lab_result $? "a resynchronization of $gib GiB $(resync_text $gib) (limits 1.3 and 200 ms)"
    done
    [ "$old" = - ] || { sample_resyncs old "$old" 0.0625 1; echo "# that of the old build $(resync_text old)"; }
}

# Each VM changes 8 MiB while the target is off, and writes 20 times a second throughout.
sample_reboots() { # NAME BUILD ROUNDS
    local vmid round
    new_lab "$2" 3 --profile steady
    for vmid in {100..119}; do create_vm "$vmid" 0.0078125; done
    await_guests {100..119}
    must send 1 '1 64 1 128 128 64 0' {100..119}
    for vmid in {100..119}; do must on node1 pvesr create-local-job "$vmid-0" node2 --sync 1; done
    must within 300 jobs_in_sync 20
    limit_link
    for ((round = 0; round < $3; round++)); do
        send 0 '1 4 4 99999999 128 64 20' {100..119}
        lab shutdown node2 > /dev/null
        sleep 8 # until each block is dirty
        lab power on node2
        must within 120 node_has_booted node2
        lab_poll_max_ms=1000 within 120 jobs_in_sync 20 > /dev/null
        note "$1-many" "$took_ms"
        must send 1 '' {100..119}
    done
}

part_many() {
    local transfer_ms=$((20 * 128 * 65536 * 1000 / link_bytes_s)) limit_ms
    limit_ms=$((transfer_ms * 3 / 2 + 5000))
    sample_reboots new "$new" "$rounds"
    at_most "$(median new-many)" $limit_ms
    lab_result $? "20 busy VMs are in sync $(median new-many) ms after their target's boot; their changes take $transfer_ms ms (limit $limit_ms ms)"
    [ "$old" = - ] || { sample_reboots old "$old" 1; echo "# with the old build: $(median old-many) ms (the wait ends at 120 s)"; }
}

started_ms() { lab history --json "$1" | jq 'map(select(.node != "node1")) | .[0].start_ms'; }

part_failover() {
    local later_ms
    new_lab "$new" 3
    create_vm 100 0.0625
    must guest_create_idle node1 101
    must on node1 sh -c 'pvesr create-local-job 100-0 node2 --sync 1 && ha-manager add vm:100 --max-loss 0 && ha-manager add vm:101'
    must within 60 ha_has_started node1 100 101
    must within 60 ha_sees_sync node3
    lab power off node1
    within 60 guest_runs_on 100 node2 && within 60 guest_runs_on 101 node2 node3 && later_ms=$(($(started_ms 100) - $(started_ms 101))) &&
        [ "$later_ms" -le 1000 ]
    ok "the failover is ${later_ms:-?} ms slower than from shared storage (limit 1 s)"
}

for part in "${parts[@]}"; do
    case $part in
    writes) part_writes ;;
    resync) part_resync ;;
    many) part_many ;;
    failover) part_failover ;;
    *) echo "there is no part '$part'" >&2; exit 2 ;;
    esac
    echo "# load average after '$part': $(cut -d ' ' -f 1 /proc/loadavg)"
done
