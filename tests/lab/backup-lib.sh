# shellcheck shell=bash
# shellcheck disable=SC2016 # the hosts' shells expand these
# What the backup tests share. Source it after lib.sh.

vma=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/vma.py

# run NODE COMMAND...: all of its output, then "exit N"
run() { on "$@" 2>&1; echo "exit $?"; }

volume_of() { on "$1" qm config "$2" | sed -n "s/^$3: \([^,]*\).*/\1/p"; } # NODE VMID KEY
path_of() { on "$1" pvesm path "$(volume_of "$@")"; }                     # NODE VMID KEY
is_locked() { on "$1" grep -q '^lock: backup' "/etc/pve/qemu-server/$2.conf"; }
is_unlocked() { on "$1" sh -c 'test -f "$0" && ! grep -q ^lock: "$0"' "/etc/pve/qemu-server/$2.conf"; }

# archives NODE STORAGE VMID: their volume IDs, oldest first
archives() {
    on "$1" pvesh get "/nodes/$1/storage/$2/content" --content backup --vmid "$3" --output-format json |
        jq -r '.[].volid' | sort
}
newest() { archives "$@" | tail -n 1; }

# fill NODE PATH FORMAT: 3 MiB of data with single zero blocks, whole holes and a partial cluster
fill() {
    on "$1" qemu-io -f "$3" -c 'write -q -P 17 0 1M' -c 'write -q -P 0 8k 4k' -c 'write -q -P 34 2052k 12k' \
        -c 'write -q -P 51 5M 2M' "$2"
}

# add_large_storage: the storage "large" of node1 takes thin disks of 64 GiB, which the lab's own disks may not
add_large_storage() {
    on node1 sh -c 'mkdir /var/lib/vz/large && mount -t tmpfs -o size=100g large /var/lib/vz/large &&
        pvesm add dir large --path /var/lib/vz/large --content images --nodes node1'
}

# same_image NODE PATH FORMAT PATH FORMAT
same_image() { on "$1" qemu-img compare -q -U -f "$3" -F "$5" "$2" "$4"; }

# unpack NODE VOLID DIRECTORY: with the second implementation of the format
unpack() {
    on "$1" bash -o pipefail -c 'rm -rf "$2" && zstd -dcf "$(pvesm path "$1")" | "$0" extract "$2"' "$vma" "$2" "$3"
}

monitor() { on "$1" pvesh create "/nodes/$1/qemu/$2/monitor" --command "$3" --output-format json | jq -r .; }
is_captured() { [[ $(monitor "$1" "$2" 'info block -n') == *backup-held-* ]]; }
is_released() { is_unlocked "$1" "$2" && [[ $(monitor "$1" "$2" 'info block -n') != *backup-* ]]; }

worker_pid() { on "$1" pgrep -n -f 'task run UPID:.*:vzdump:'; }
helper_pid() { on "$1" pgrep -n -f '^quorate backup-helper'; }
is_writing() { on "$1" sh -c 'ls "$0"/vzdump-qemu-"$1"-*.dat' "$2" "$3"; } # NODE DIRECTORY VMID
