#!/usr/bin/env bash
# Costs that must follow the data, not the size of a disk, a pool or a cluster. Each row has a lab of its own and compares
# a large case with a small one. With OLD, the build directory of an earlier release, each row is measured there too.
# Repeat: bench/sizes.sh BUILD [OLD] [ROW…]     (default: all rows; --list names them)
#
# A row is a function row_NAME, here or in a file bench/sizes-*.sh. It calls lab_up, and `ratio` or `ok` for each limit.
# shellcheck disable=SC2016 # the host's shell expands these
here=$(dirname "$(realpath "$0")")

ratio() { # LARGE SMALL LIMIT_PERCENT TEXT
    local percent=$(($1 * 100 / ($2 > 0 ? $2 : 1)))
    [ "$percent" -le "$3" ]
    ok "$4: $1 against $2, $percent % (limit $3 %)"
}
must() { "$@" > /dev/null || { echo "Bail out! failed: $*"; exit 2; }; }
least() { sort -n | head -n 1; }
both_cpu_ms() { echo $(($(node_cpu_ms node1) + $(node_cpu_ms node2))); }

replicated_vm() { # VMID GIB FORMAT
    must guest_create_sparse node1 "$1" "$2" "$3"
    must on node1 qm start "$1"
    must on node1 pvesr create-local-job "$1-0" node2 --schedule yearly
    must within 600 job_copied_since node1 "$1-0" 0
}

run_cpu_ms() { # VMID GIB: of both nodes, the least of five runs
    local round piece before
    for round in 1 2 3 4 5; do
        for piece in 0 1 2 3 4; do guest_io node1 "$1" "write -P $round $(($2 * 1024 * piece / 5 + 8))M 64k"; done
        before=$(both_cpu_ms)
        on node1 pvesr run "$1-0" > /dev/null && echo $(($(both_cpu_ms) - before))
    done | least
}

row_replication-run() {
    lab_up 2 --profile steady
    must add_large_storage node1 node2
    local format vmid=100
    for format in raw qcow2; do
        replicated_vm "$vmid" 1 "$format"
        replicated_vm $((vmid + 1)) 4096 "$format"
        ratio "$(run_cpu_ms $((vmid + 1)) 4096)" "$(run_cpu_ms "$vmid" 1)" 200 "$format: ms of CPU for a run with 320 KiB of changes, 4 TiB against 1 GiB"
        vmid=$((vmid + 2))
    done
}

traffic_kib() { # COMMAND…: of both nodes
    local before=$(($(node_sent node1 bytes) + $(node_sent node2 bytes)))
    must "$@"
    kib=$((($(node_sent node1 bytes) + $(node_sent node2 bytes) - before) / 1024))
}

row_comparison() {
    lab_up 2 --profile steady
    must add_large_storage node1 node2
    replicated_vm 100 4096 raw
    traffic_kib on node1 pvesr verify 100-0
    [ "$kib" -le 10240 ]; ok "pvesr verify of a nearly empty 4 TiB sends $kib KiB (limit 10240)"
    # A change behind QEMU's back leaves no dirty bitmap.
    must on node1 qm stop 100
    must on node1 qemu-io -f raw -c 'write -P 9 3T 64k' "$(disk_path node1 100)"
    traffic_kib on node1 pvesr run 100-0
    [ "$kib" -le 10240 ]; ok "a run that compares it sends $kib KiB (limit 10240)"
}

backup_cpu_ms() {
    local round before
    for round in 1 2 3; do
        before=$(node_cpu_ms node1)
        on node1 vzdump 100 --storage large --compress zstd --prune-backups keep-last=1 > /dev/null && echo $(($(node_cpu_ms node1) - before))
    done | least
}

row_backup() {
    lab_up 1 --profile steady
    must add_large_storage node1
    must guest_create_sparse node1 100 1024 raw
    local stopped
    stopped=$(backup_cpu_ms)
    must on node1 qm start 100
    ratio "$(backup_cpu_ms)" "$stopped" 130 "ms of CPU for a backup of a nearly empty 1 TiB, running against stopped"
}

start_packets() {
    local round before
    for round in 1 2 3; do
        before=$(node_sent node1 packets)
        on node1 qm start 100 > /dev/null && echo $(($(node_sent node1 packets) - before))
        on node1 qm stop 100 > /dev/null
    done | least
}

row_rbd-start() {
    lab_up 1 --profile steady --storage rbd
    must within 120 on node1 qm create 100 --memory 32 --virtio0 rbd:0.1 --virtio1 rbd:0.1 "${guest_idle[@]}" 2> /dev/null
    local alone
    alone=$(start_packets)
    must on node1 /usr/bin/python3 -c 'import rados, rbd
from multiprocessing.pool import ThreadPool
with rados.Rados(conffile="/etc/pve/priv/ceph/rbd.conf") as ceph, ceph.open_ioctx("rbd") as pool:
    ThreadPool(16).map(lambda vmid: rbd.RBD().create(pool, f"vm-{vmid}-disk-0", 1 << 30, old_format=False), range(1000, 2000))'
    ratio "$(start_packets)" "$alone" 120 "packets of a start, beside 1,000 images against none"
}

add_ha_resources() { # FIRST LAST: stopped VMs without disks, on three nodes
    must on node1 bash -ec 'for id in $(seq "$0" "$1"); do echo "memory: 32" > "/etc/pve/nodes/node$((id % 3 + 1))/qemu-server/$id.conf"; done
        sections=$(printf "\nvm: %s\n\tstate stopped\n" $(seq "$0" "$1")); echo "$sections" >> /etc/pve/ha/resources.cfg' "$1" "$2"
    must within 900 on node1 sh -c '[ "$(cat /etc/pve/nodes/*/lrm_status | grep -o "\"state\":\"stopped\"" | wc -l)" -gt "$0" ]' $(($2 - $1))
    sleep 15
}

ha_cluster() {
    lab_up 3 --profile steady
    must guest_create_idle node1 100
    must on node1 ha-manager add vm:100
    must within 90 ha_has_started node1 100
    sleep 15
}

daemon_ticks() { on "$1" sh -c 'for pid in $(pgrep "^(quorate-.*d|corosync)"); do cat "/proc/$pid/stat"; done' | awk '{ sum += $14 + $15 + $16 + $17 } END { print sum }'; }
idle_cpu_ms() { # of the daemons of all nodes, in a minute
    local before=$(($(daemon_ticks node1) + $(daemon_ticks node2) + $(daemon_ticks node3)))
    sleep 60
    echo $((($(daemon_ticks node1) + $(daemon_ticks node2) + $(daemon_ticks node3) - before) * 10))
}

row_ha-idle() {
    ha_cluster
    local one
    one=$(idle_cpu_ms)
    add_ha_resources 1001 3999
    ratio "$(idle_cpu_ms)" "$one" 200 "ms of CPU of three idle nodes in a minute, 3,000 HA resources against one"
}

cfsd_written() { on node2 sh -c 'awk "/^write_bytes/ { print \$2 }" "/proc/$(pgrep -o -x quorate-cfsd)/io"'; }

# The first command rewrites the whole file, because it was edited by hand.
row_ha-change() {
    ha_cluster
    add_ha_resources 1001 3999
    local before kb
    must on node1 ha-manager set vm:100 --max_restart 2
    sleep 5
    before=$(cfsd_written)
    must on node1 ha-manager set vm:100 --state stopped
    must within 120 ha_says node1 'vm:100 .*stopped'
    sleep 5
    kb=$((($(cfsd_written) - before) / 1000))
    [ "$kb" -le 64 ]; ok "stopping one of 3,000 HA resources writes $kb KB on each node (limit 64)"
}

idle_packets() { # NODES; sets packets
    lab_up "$1" --profile steady
    sleep 20
    packets=$(node_sent node2 packets)
    sleep 60
    packets=$(($(node_sent node2 packets) - packets))
}

row_idle-packets() {
    idle_packets 3
    local three=$packets
    must lab down
    idle_packets 9
    ratio "$packets" "$three" 200 "packets that an idle node sends in a minute, 9 nodes against 3"
}

for file in "$here"/sizes-*.sh; do
    # shellcheck source=/dev/null
    [ ! -e "$file" ] || . "$file"
done
mapfile -t rows < <(compgen -A function row_ | cut -c 5-)

case ${1:-} in
--list) printf '%s\n' "${rows[@]}"; exit ;;
--row) # NAME BUILD: in a process of its own, because a lab ends with its process
    row=$2 QUORATE_BUILD=$3
    . "$here/../tests/lab/lib.sh"
    . "$here/../tests/lab/sizes-lib.sh"
    "row_$row"
    exit
    ;;
esac

build=$(realpath "${1:-build}") old='' status=0
shift
if [ -d "${1:-}" ]; then old=$(realpath "$1"); shift; fi
[ $# -gt 0 ] || set -- "${rows[@]}"
for row; do
    [[ " ${rows[*]} " == *" $row "* ]] || { echo "there is no row '$row'; the rows are: ${rows[*]}" >&2; exit 2; }
done
for row; do
    echo "== $row"
    [ -z "$old" ] || "$0" --row "$row" "$old" | sed -nE 's/^(not )?ok [0-9]+ - /old: /p; /^Bail out/p'
    "$0" --row "$row" "$build" || status=1
done
echo "repeat: bench/sizes.sh $build ${old:+$old }$*"
exit $status
