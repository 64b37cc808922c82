# shellcheck shell=bash
# Disks of real sizes for the lab's tests and benchmarks. They are sparse, and cost only their data.
# shellcheck disable=SC2016 # the host's shell expands these

# add_large_storage NODE…: like `lab_up --storage large`, until the node reboots, for labs of releases that lack that option
add_large_storage() {
    local node
    for node; do
        on "$node" sh -ec 'truncate -s 16383G /var/lib/vz/large.img; mkfs.xfs -q -K -l size=64m /var/lib/vz/large.img
            mkdir -p /var/lib/vz/large; mount -o loop /var/lib/vz/large.img /var/lib/vz/large' || return
    done
    on "$1" pvesm add dir large --path /var/lib/vz/large --content images,backup --is_mountpoint 1 || return
    for node; do caught_up "$node"; done
}

disk_path() { on "$1" sh -c 'pvesm path "$(qm config "$0" | sed -n "s/^$1: \([^,]*\).*/\1/p")"' "$2" "${3:-virtio0}"; } # NODE VMID [KEY]

# guest_io NODE VMID COMMAND…: commands of qemu-io, through the device virtio0 of a running VM. Fails unless all succeed.
guest_io() {
    local node=$1 vmid=$2 command; shift 2
    for command; do
        on "$node" pvesh create "/nodes/$node/qemu/$vmid/monitor" \
            --command "qemu-io -d /machine/peripheral/virtio0/virtio-backend \"$command\"" > /dev/null || return
    done
}

# write_sparse_data NODE PATH GIB: 1 MiB at the start, behind the middle and at the end of an image that no VM has open
write_sparse_data() {
    local mib=$(($3 * 1024))
    on "$1" qemu-io -f "${2##*.}" -c 'write -P 1 1M 1M' -c "write -P 2 $((mib / 2 + 1))M 1M" -c "write -P 3 $((mib - 1))M 1M" "$2" > /dev/null
}

# guest_create_sparse NODE VMID GIB FORMAT [DISCARD]: idle, on `large`, with that data
guest_create_sparse() {
    guest_create_idle "$1" "$2" --virtio0 "large:$3,format=$4,discard=${5:-on},cache=none" > /dev/null &&
        write_sparse_data "$1" "$(disk_path "$1" "$2")" "$3"
}

# has_sparse_data NODE PATH GIB: the image has that data, and takes less than 32 MiB
has_sparse_data() {
    local mib=$(($3 * 1024))
    on "$1" qemu-io -r -U -f "${2##*.}" -c 'read -P 1 1M 1M' -c "read -P 2 $((mib / 2 + 1))M 1M" -c "read -P 3 $((mib - 1))M 1M" "$2" > /dev/null &&
        [ "$(on "$1" du -k "$2" | cut -f 1)" -lt 32768 ]
}

node_cpu_ms() { on "$1" sh -c 'awk "/^usage_usec/ { print int(\$2 / 1000) }" "$(findmnt -nft cgroup2 -o TARGET)/cpu.stat"'; } # with its VMs
node_sent() { on "$1" sh -c 'cat /sys/class/net/eth*/statistics/tx_"$0"' "$2" | awk '{ sum += $1 } END { printf "%.0f\n", sum }'; } # NODE bytes|packets
