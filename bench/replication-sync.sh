#!/usr/bin/env bash
# A VM with a synchronous job against the same VM without one, and against qemu-nbd over TLS on the target with a
# flush for each write. Then a resynchronization, and a failover beside that of a VM on shared storage.
# Repeat: bench/replication-sync.sh BUILD [ROUNDS [DISK_GIB]]     (default 3 4; the best round counts)
QUORATE_BUILD=$(realpath "${1:-build}")
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/../tests/lab/replication-sync-lib.sh"
rounds=${2:-3} disk_gib=${3:-4}
small=2000 large=256 # requests of 4 KiB and of 1 MiB
lab_up 3

in_guest() { guest_ask 100 7002 "$1" 300; }

# guest_us KIB COUNT OPERANDS: microseconds for each request of dd
guest_us() {
    local calls=$(($1 * $2 / 8000)) count=$((8000 / $1)) now="\$(cut -d' ' -f1 /proc/uptime)"
    in_guest "a=$now; for i in \$(seq $calls); do dd bs=$1k count=$count $3 2> /dev/null; done; echo \$a $now" |
        awk -v n=$((calls * count)) '{ printf "%d", ($2 - $1) * 1e6 / n }'
}
guest_write_us() { guest_us "$1" "$2" 'if=/random of=/dev/vdb oflag=direct seek=$((i * 8))'; }
guest_read_us() { guest_us "$1" "$2" 'if=/dev/vdb of=/dev/null iflag=direct skip=$((i * 8))'; }

nbd_ms() { # KIB COUNT
    local start i
    for ((i = 0; i < $2; i++)); do echo "write -q -f -P 7 $((i * $1))k $1k"; done | lab exec node1 -- tee /run/writes > /dev/null
    start=$(now_ms)
    on node1 sh -c 'qemu-io --object tls-creds-psk,id=tls,dir=/run/psk,endpoint=client \
        --image-opts driver=nbd,host=10.77.1.2,port=10809,tls-creds=tls < /run/writes > /dev/null'
    echo $(($(now_ms) - start))
}
nbd_us() { echo $((($(nbd_ms "$1" "$2") - $(nbd_ms "$1" 0)) * 1000 / $2)); }

best() { local round; for ((round = 0; round < rounds; round++)); do "$@"; echo; done | grep . | sort -n | head -n 1; }
ratio() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", a / b }'; }

compare() { # NAME
    local nbd_small nbd_large sync_small sync_large slower
    within 600 in_sync node1;                        ok "$1: the job is in sync" || exit
    nbd_small=$(best nbd_us 4 $small) sync_small=$(best guest_write_us 4 $small)
    [ $((sync_small * 10)) -le $(((local_small + nbd_small) * 13)) ]
    lab_result $? "$1: a write of 4 KiB takes $sync_small us, $(ratio "$sync_small" $((local_small + nbd_small))) times local ($local_small) plus qemu-nbd ($nbd_small)"
    nbd_large=$(best nbd_us 1024 $large) sync_large=$(best guest_write_us 1024 $large)
    slower=$((local_large > nbd_large ? local_large : nbd_large))
    [ $((sync_large * 8)) -le $((slower * 10)) ]
    lab_result $? "$1: sequential writes reach $(ratio $slower "$sync_large") of the slower: $sync_large us a MiB; local $local_large, qemu-nbd $nbd_large"
}

on node1 pvesh set /cluster/options --replication secure,network=10.77.1.0/24
on node1 qm create 100 --memory 128 --cpu Nehalem --serial0 socket --virtio0 local:1,format=raw \
    --virtio1 "local:$disk_gib,format=raw,cache=none" --net0 virtio,bridge=vmbr0 --args "$(guest_boot 100 sh=1)" > /dev/null
on node1 sh -c 'for i in $(seq 0 $(($1 * 16 - 1))); do echo "write -q -P 1 $((i * 64))M 64M"; done | qemu-io -f raw -t none "$0" > /dev/null' \
    "$(on node1 pvesm path local:100/vm-100-disk-1.raw)" "$disk_gib"
on node1 qm start 100 > /dev/null
within 120 guest_beats 100 && in_guest 'head -c 8192000 /dev/urandom > /random; echo' > /dev/null
ok "the guest runs" || exit
for node in node1 node2; do on $node sh -c 'mkdir /run/psk; echo qemu:00112233445566778899aabbccddeeff > /run/psk/keys.psk'; done
on node2 sh -c 'dd if=/dev/urandom of="$0" bs=1M count="$1" conv=fsync status=none &&
    qemu-nbd --fork --persistent -f raw --object tls-creds-psk,id=tls,dir=/run/psk,endpoint=server --tls-creds tls "$0" > /dev/null 2>&1' \
    /var/lib/vz/nbd.raw $large

local_small=$(best guest_write_us 4 $small) local_large=$(best guest_write_us 1024 $large) local_read=$(best guest_read_us 1024 $((4 * large)))
on node1 pvesr create-local-job 100-0 node2 --sync 1 > /dev/null
compare "no delay"
sync_read=$(best guest_read_us 1024 $((4 * large)))
[ $((sync_read * 95)) -le $((local_read * 100)) ]
lab_result $? "reads reach $(ratio "$local_read" "$sync_read") of those without a job: $sync_read us a MiB, and $local_read"

for port in 8006 10809 60000; do
    on node2 sh -c 'setsid "$0" "$1" "10.77.1.2:$2" 0.5 > /dev/null 2>&1 &' "$(realpath "$(dirname "$0")/delay.py")" $((port + 1000)) $port
done
on node2 nft 'add table ip delay; add chain ip delay in { type nat hook prerouting priority -100; }
    add rule ip delay in ip daddr 10.77.1.2 meta l4proto tcp redirect to tcp dport map { 8006 : 9006, 10809 : 11809, 60000 : 61000 }'
session=$(sync_session node1)
signal_receiver node2 KILL
within 120 in_new_session node1 "$session"
compare "0.5 ms"

# --- the target reboots, and 64 MiB change meanwhile
sent() { on node1 cat /sys/class/net/eth1/statistics/tx_bytes; }
qemu_read() { on node1 sh -c 'sed -n "s/^read_bytes: //p" "/proc/$(pgrep -o qemu-system)/io"'; }
sleep 12 # two checkpoints
lab shutdown node2
in_guest 'for i in $(seq 8); do dd if=/random of=/dev/vdb bs=1M seek=$((i * 100)) oflag=direct; done 2> /dev/null; echo' > /dev/null
sent_before=$(sent) read_before=$(qemu_read) changed=$((8 * 8192000))
lab power on node2
within 180 in_sync node1;                            ok "the job is in sync after the target's reboot" || exit
wire=$(($(sent) - sent_before)) was_read=$(($(qemu_read) - read_before))
[ $((wire * 10)) -le $((changed * 12)) ];            lab_result $? "it has sent $(ratio $wire $changed) times the changes"
[ "$was_read" -le $((2 * changed)) ] && ! on node1 pvesr log 100-0 | grep -q 'compar'
lab_result $? "without a comparison; the source has read $(ratio "$was_read" $changed) times the changes"

# --- failover
started_ms() { lab history --json "$1" | jq 'map(select(.node != "node1")) | .[0].start_ms'; }
guest_create_idle node1 101 > /dev/null
on node1 ha-manager add vm:100 --max-loss 0 && on node1 ha-manager add vm:101
within 60 ha_has_started node1 100 101 && within 60 ha_sees_sync node3
lab power off node1
within 60 guest_runs_on 100 node2 && within 60 guest_runs_on 101 node2 node3 && later_ms=$(($(started_ms 100) - $(started_ms 101))) &&
    [ "$later_ms" -le 1000 ]
ok "the failover is ${later_ms:-?} ms slower than from shared storage"
