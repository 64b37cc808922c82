# shellcheck shell=bash
# For cases on the test bed: tests/lab/lib.sh, with hosts that are VMs. See docs/guide/testbed.md.
#
#   . "$(dirname "$0")/lib.sh"
#   bed_up 3 --storage nfs3         as lab_up; with BED=NAME the case runs on that running test bed instead
#   counter_create node1 100 nfs3   a VM whose boot sector writes a counter to its disk
#
# Emulated hosts are slow, so limits are minutes.

QUORATE_TESTBED=1
[ -z "${BED:-}" ] || LAB_NAME=$BED KEEP=1
# shellcheck source=tests/lab/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lab/lib.sh"

bed_up() { # NODES [options of up]
    [ -n "${BED:-}" ] || { lab_up "$@"; return; }
    lab_size=$1 lab_is_up=1
    trap lab_end EXIT
}

lab_logs() {
    local node
    tail -n 30 "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/hardware.log" | sed 's/^/# /'
    for node in $(lab_nodes); do
        echo "# --- $node"
        on "$node" journalctl -q --no-pager -n "${LAB_LOG_LINES:-30}" -u 'quorate-*' 2>&1 | sed 's/^/# /'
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
