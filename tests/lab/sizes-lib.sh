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

# add_stopped_resources FIRST LAST: HA VMs without disks, with options and a comment, dealt out to three nodes. The files of
# 500 VMs are created in one update, because a write through the mount waits for the disks.
add_stopped_resources() {
    on node1 python3 -c 'import json, os, socket, sys
vmids = range(int(sys.argv[1]), int(sys.argv[2]) + 1)
with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as link:
    link.connect("/run/quorate/cfs.sock")
    requests = [{"op": "hello", "program": "sizes", "version": 1}]
    for start in range(0, len(vmids), 500):
        files = [{"create": f"nodes/node{vmid % 3 + 1}/qemu-server/{vmid}.conf", "text": "memory: 32\n"} for vmid in vmids[start:start + 500]]
        requests.append({"id": start + 1, "op": "update", "do": files})
    for request in requests:
        link.send(json.dumps(request).encode())
        response = json.loads(link.recv(65536))
        assert "ok" in response, response
os.makedirs("/etc/pve/ha", exist_ok=True)
with open("/etc/pve/ha/resources.cfg", "a") as resources:
    for vmid in vmids:
        resources.write(f"vm: {vmid}\n\tcomment Shop of customer {vmid}\n\tfailback 0\n\tmax_relocate 2\n\tmax_restart 2\n\tstate stopped\n\n")' "$1" "$2"
}

# resources_are_stopped COUNT NODE…: the LRMs of these nodes together report so many HA VMs as stopped
resources_are_stopped() {
    [ "$(on "$2" sh -c 'for node; do grep -o "\"state\":\"stopped\"" "/etc/pve/nodes/$node/lrm_status"; done | wc -l' - "${@:2}")" = "$1" ]
}

# power_off_all: before a lab with thousands of VMs ends, whose statistics would be written otherwise
power_off_all() { local node; for node in $(lab_nodes); do lab power off "$node" > /dev/null 2>&1; done; return 0; }
