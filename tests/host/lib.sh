# shellcheck shell=bash
# For cases on the test bed: tests/lab/lib.sh, with hosts that are VMs. See docs/internals/testbed.md.
#
#   . "$(dirname "$0")/lib.sh"
#   bed_up 3 --storage nfs3         as lab_up; with BED=NAME the case runs on that running test bed instead
#   counter_create node1 100 nfs3   a VM whose boot sector writes a counter to its disk
#
# Emulated hosts are slow, so limits are minutes.

QUORATE_TESTBED=1
unset QUORATE_TEST_KEYS # the test bed caches its own
[ -z "${BED:-}" ] || LAB_NAME=$BED KEEP=1
# shellcheck source=tests/lab/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lab/lib.sh"

bed_up() { # NODES [options of up]
    local node
    [ -n "${BED:-}" ] || lab_up "$@"
    lab_size=$1 lab_is_up=1
    trap bed_end EXIT
    for node in $(lab_nodes); do record_usage "$node"; done
}

# --- what every case checks at its end ------------------------------------------------------------

declare -A usage_at_start

# daemon_usage NODE: lines of "DAEMON KIND COUNT". A kind is "thread", or a descriptor's target without its numbers.
daemon_usage() {
    # shellcheck disable=SC2016 # for the host
    on "$1" sh -c 'systemctl show -p Id,MainPID "quorate-*d.service" | while IFS== read -r key value; do
        case $key in Id) name=${value%.service} ;; MainPID) pid=$value ;; esac
        [ -n "$name" ] && [ -n "$pid" ] || continue
        [ "$pid" = 0 ] || find "/proc/$pid/fd" "/proc/$pid/task" -mindepth 1 -maxdepth 1 -printf "$name %l\n"
        name= pid=
    done' 2> /dev/null | sed -E 's/ $/ thread/; s/:?\[?[0-9]+\]?//g' | sort | uniq -c | awk '{ print $2, $3, $1 }'
}

record_usage() { usage_at_start[$1]=$(daemon_usage "$1"); } # NODE

# grown_usage NODE: prints what a daemon has more of than at the start. It may keep one more file of a name open, and
# four more of what comes with its pools of connections and threads. The LRM has two pidfds for each running VM, and
# netd loads one BPF program. No daemon may keep anything of KVM.
grown_usage() {
    local now
    now=$(daemon_usage "$1")
    [ -n "$now" ] || { echo "$1: cannot read the descriptors of the daemons"; return; }
    awk -v node="$1" -v vms="$(on "$1" pgrep -c qemu-system)" 'NR == FNR { start[$1, $2] = $3; next }
        { limit = start[$1, $2] + ($2 ~ /^(socket|thread)$|eventfd|pidfd/ ? 4 : $2 ~ /^\/|bpf-prog/) }
        $2 ~ /pidfd/ && 2 * vms > limit { limit = 2 * vms }
        $2 ~ /kvm/ { limit = 0 }
        $3 > limit { print node ": " $1 " has " $3 " of " $2 ", more than " limit }' \
        <(echo "${usage_at_start[$1]}") <(echo "$now")
}

# left_cgroups NODE: prints the cgroups of VMs that have no QEMU process
left_cgroups() {
    # shellcheck disable=SC2016 # for the host
    on "$1" sh -c 'for cgroup in /sys/fs/cgroup/quorate.slice/*/[0-9]*/; do
        [ ! -d "$cgroup" ] || pgrep --cgroup "$(c=${cgroup%/}; echo "${c#/sys/fs/cgroup}")" qemu-system > /dev/null ||
            echo "$0: $cgroup"
    done' "$1"
}

# root_vms NODE: prints the QEMU and swtpm processes that run as root
root_vms() { on "$1" pgrep -l -U 0 'qemu-system|^swtpm$' || true; }

on_running_nodes() { # FUNCTION
    local node
    for node in $(lab status --json | jq -r '.nodes[] | select(.power == "on") | .node'); do "$1" "$node"; done
}

bed_end() {
    local status=$? limit=$((lab_failed == 0 ? 180 : 0))
    if [ "$status" -le 1 ]; then
        same "$(grep ' emulated ' "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/hardware.log")" "" "every VM ran with KVM"
        # These cases have VMs that other software has started.
        [[ $0 =~ (import|upgrade|releases|rolling-update|update-package)\.sh$ ]] || same "$(on_running_nodes root_vms)" "" "every VM is confined"
        soon $limit "" "no daemon's descriptors or threads have grown" on_running_nodes grown_usage
        soon $limit "" "no cgroup of an ended VM is left" on_running_nodes left_cgroups
    fi
    (exit "$status")
    lab_end
}

# --- hosts ----------------------------------------------------------------------------------------

lab_logs() {
    local node
    tail -n 30 "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/hardware.log" | sed 's/^/# /'
    for node in $(lab_nodes); do
        echo "# --- $node"
        grep -a '] quorate-' "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/$node/console.log" |
            tail -n "${LAB_LOG_LINES:-60}" | sed 's/^/# /'
    done
}

# events HOST EVENT: how often the hardware has logged it (on, off, reset, watchdog)
events() { grep -c " $1 $2\$" "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/hardware.log"; }

# rejoin NODE…: switches them on if they are off, and waits until they are members
rejoin() { lab power on "$@" && lab wait "$@" && within 300 lab_is_whole && caught_up "$@"; }

# HA chooses no node whose storages have not yet responded after its boot.
is_available() { # NODE
    on node1 pvesh get /cluster/resources --type storage --output-format json |
        holds "map(select(.node == \"$1\")) | length > 1 and all(.status == \"available\")"
}

# comes_back NODE: as rejoin, and waits for its storages too
comes_back() { rejoin "$1" && within 600 on "$1" pvesm status && within 600 during 20 is_available "$1"; }

# --- VMs ------------------------------------------------------------------------------------------

# linux_create NODE VMID STORAGE KERNEL_WORDS [more options of qm create]: the lab's guest, for guest_write and the like
linux_create() {
    local image words
    image=$(lab guest-image) || return
    words="console=ttyS0 quiet cryptomgr.notests mitigations=off nokaslr sh=1 period=500 ip=$(guest_address "$2")/24 $4"
    on "$1" qm create "$2" --memory 128 --vga none --balloon 0 --tablet 0 --serial0 socket --virtio0 "$3:0.125,cache=none" \
        --args "-kernel $image/vmlinuz -initrd $image/initrd.img -append '$words'" "${@:5}" > /dev/null
}

linux_is_up() { within 900 guest_beats "$1"; } # VMID
linux_uptime_ms() { guest_beat "$1" | sed -n 's/.*mono_ms=\([0-9]*\).*/\1/p'; }
linux_has_written_past() { [ "$(guest_seq "$1")" -gt "$2" ]; } # VMID SEQUENCE

# in_guest VMID SCRIPT: the first line of its output
in_guest() { guest_ask "$1" 7002 "$2" 30; }

# linux_continues VMID BOOT_ID: it writes to its disk, in that boot, and has had no I/O error
linux_continues() {
    linux_is_up "$1" && within 300 linux_has_written_past "$1" "$(guest_seq "$1")" &&
        [[ $(guest_beat "$1") == *"boot=$2 io_err=0" ]]
}

# linux_stream_start VMID: the host `storage` sends numbers through one connection to the guest, which returns them
linux_stream_start() {
    in_guest "$1" 'nc -l -p 7003 -e busybox cat > /dev/null 2>&1 & sleep 1; echo' > /dev/null
    # shellcheck disable=SC2016 # for the host
    on storage sh -c 'cd /run; rm -f stream.*; touch stream.on stream.back
        { i=0; while [ -e stream.on ]; do seq $i $((i + 4999)); i=$((i + 5000)); sleep 0.2; done | tee stream.sent |
            socat -t 60 - "TCP:$0:7003" > stream.back; touch stream.ended; } > /dev/null 2>&1 &' "$(guest_address "$1")"
    linux_stream_advances
}

linux_stream_exceeds() { [ "$(on storage stat -c %s /run/stream.back)" -gt "$1" ]; }
linux_stream_advances() { within 300 linux_stream_exceeds "$(on storage stat -c %s /run/stream.back)"; }

# linux_stream_end: the stream still runs, and all of it has come back
linux_stream_end() {
    linux_stream_advances && on storage rm /run/stream.on && within 300 on storage test -e /run/stream.ended &&
        on storage cmp /run/stream.sent /run/stream.back
}

counter_create() { # NODE VMID STORAGE [more options of qm create]
    on "$1" qm create "$2" --memory 16 --vga none --balloon 0 --tablet 0 --startup down=1 \
        --virtio0 "$3:0,import-from=/srv/counter.raw,format=raw" "${@:4}" > /dev/null
}

# counter_read HOST PATH BOOT: what that boot of the VM last wrote to its disk; BOOT 0 is the number of boots
counter_read() {
    on "$1" dd if="$2" iflag=direct bs=4096 skip=$((1 + $3)) count=1 status=none | od -An -tu4 -N4 | tr -d ' '
}

# counter_server_path NODE VMID STORAGE: where the server reads the disk of a VM that runs on NODE. A logical volume is
# mapped there read-only, past every node's cache.
counter_server_path() {
    local volume=vm-$2-disk-0 table
    [ "$3" = lvm ] || { echo "/srv/$3/images/$2/$volume.raw"; return; }
    table=$(on "$1" dmsetup table "shared-${volume//-/--}")
    on storage losetup --find --show --read-only --direct-io=on --offset $((${table##* } * 512)) /dev/vdb
}

counter_exceeds() { [ "$(counter_read "$1" "$2" "$3")" -gt "$4" ]; } # HOST PATH BOOT VALUE

# counter_advances HOST PATH BOOT
counter_advances() {
    local value
    value=$(counter_read "$@") && within 900 counter_exceeds "$@" "$value"
}

# zfs_trace NODE [SCRIPT]: from now on the node's calls of zfs are logged, and SCRIPT runs after each, with its arguments
zfs_trace() {
    # shellcheck disable=SC2016 # for the host
    printf '#!/bin/sh\necho "$*" >> /run/zfs-calls\n/sbin/zfs "$@" || exit\n%s\n' "${2:-}" |
        lab exec "$1" -- sh -c 'cat > $0.new; chmod +x $0.new; mv $0.new $0; : > /run/zfs-calls' /usr/local/sbin/zfs
}

# zfs_calls NODE: ends that, and prints the calls except the storage monitor's
zfs_calls() { on "$1" sh -c 'rm /usr/local/sbin/zfs; grep -v used,available /run/zfs-calls'; }
