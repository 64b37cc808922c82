#!/bin/bash
# The raw disk of a VM that keeps writing is moved to each kind of target: the result is identical to a model, and thin.
#   disk-copy.sh BUILD full|kill    only that fault of disk_faults.py
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/sizes-lib.sh
. "$(dirname "$0")/sizes-lib.sh"
lab_up 1 --profile steady --storage large,nfs
on node1 pvesm add dir other --path /mnt/large/other --content images
tests=$(cd "$(dirname "$0")" && pwd) model=/mnt/large/model.raw

start_vm() { # VMID GIB [CACHE]
    guest_create_sparse node1 "$1" "$2" raw &&
        on node1 sh -c 'qm set "$0" --virtio0 "large:$0/vm-$0-disk-0.raw,discard=on,cache=$1"' "$1" "${3:-none}" > /dev/null &&
        on node1 cp --sparse=always "$(disk_path node1 "$1")" $model && on node1 qm start "$1"
}
start_writer() { # VMID [OPTION]
    on node1 rm -f /run/stop /run/writer
    on node1 sh -c 'exec python3 -B "$@" > /run/writer' sh "$tests/disk_writer.py" "$1" $model /run/stop "${@:2}" & writer=$!
    within 60 on node1 test -s /run/writer
}
stop_writer() { on node1 touch /run/stop && wait "$writer"; }
equals_model() { on node1 qemu-img compare -q -U $model "$(disk_path node1 "$1")"; }
is_thin() { # VMID
    local path; path=$(disk_path node1 "$1")
    [ "$(on node1 qemu-img info -U --output json "$path" | jq '."actual-size"')" -lt $((32 << 20)) ]
}
is_clean() { # VMID: it runs, and has no job, bitmap or node of a copy
    on node1 python3 -B -c 'import sys; sys.path.insert(0, sys.argv[1]); from operations_vm import Vm
vm = Vm(int(sys.argv[2])); nodes = vm.qmp("query-named-block-nodes")
sys.exit(vm.state() != "running" or vm.qmp("query-jobs") != [] or len(nodes) != 3 or any(n.get("dirty-bitmaps") for n in nodes))' "$tests" "$1"
}
move() { log=$(on node1 qm disk move "$1" virtio0 "$2" --format "$3" --delete 1 "${@:4}" 2>&1) || { echo "$log" >&2; false; }; }
remove_vm() { on node1 qm stop "$1" && on node1 qm destroy "$1" > /dev/null; }

faults() { on node1 python3 -B "$tests/disk_faults.py" "$(realpath "$QUORATE_BUILD")/tests/lab/journal-fault.so" "$1"; }
if [ "${2:-full}" = full ]; then
    faults full; ok "a target that fills up fails a move or a clone, and the VM continues on its disk"
fi
if [ "${2:-kill}" = kill ]; then
    faults kill; ok "a VM whose move is killed at any step runs again, on the volume that its configuration names"
fi
[ $# -lt 2 ] || exit

vmid=100
for case in '2 nfs raw none' '2 other vmdk writeback' '4096 other qcow2 none' '4096 other raw unsafe'; do
    read -r gib storage format cache <<< "$case"
    start_vm $vmid "$gib" "$cache" && start_writer $vmid && move $vmid "$storage" "$format" --bwlimit 4000 && stop_writer && is_clean $vmid &&
        on node1 qm stop $vmid && equals_model $vmid
    ok "$gib GiB with cache=$cache, to $format on '$storage': no write is lost"
    is_thin $vmid; ok "and it is thin"
    is "$log" "*was paused for*" "the last changes were copied in a pause: $(grep -o '[0-9]* ms' <<< "$log" | xargs)"
    remove_vm $vmid
    vmid=$((vmid + 1))
done

# QEMU 7.2 deadlocks if a job replaces a node in an I/O thread. A SCSI disk is in its thread even without a guest.
on node1 qm create 109 --memory 32 "${guest_idle[@]}" --scsihw virtio-scsi-single --scsi0 large:0.02,format=raw,iothread=1,discard=on > /dev/null &&
    on node1 qm start 109 2> /dev/null
for target in 'other qcow2 1' 'large raw 2'; do
    read -r storage format byte <<< "$target"
    [ -z "$(on node1 pvesh create /nodes/node1/qemu/109/monitor --command "qemu-io -d scsi0 \"write -q -P $byte ${byte}M 4k\"")" ] &&
        on node1 qm disk move 109 scsi0 "$storage" --format "$format" --delete 1 > /dev/null && is_clean 109
    ok "a disk in an I/O thread moves to $format"
done
on node1 qm disk resize 109 scsi0 +1M > /dev/null && on node1 qm stop 109 &&
    on node1 qemu-io -f raw -c 'read -q -P 1 1M 4k' -c 'read -q -P 2 2M 4k' "$(on node1 pvesm path large:109/vm-109-disk-0.raw)"
ok "it can grow, and has the writes to both earlier volumes"
on node1 qm destroy 109 > /dev/null

guest_create node1 108 --virtio0 large:0.05,format=raw,iothread=1 > /dev/null && on node1 qm start 108 2> /dev/null && within 180 guest_beats 108 &&
    guest_write 108 before && move 108 other qcow2 && is_clean 108 && guest_write 108 after && move 108 large raw && is_clean 108
ok "so does a virtio disk that a guest uses in its I/O thread"
same "$(guest_read 108)" after "with its data"
remove_vm 108

start_vm 110 2 && start_writer 110 --ignore-pause && move 110 other raw --bwlimit 4000 && stop_writer && is_clean 110 && equals_model 110
ok "writes that arrive while the VM is paused are not lost"
echo "# ${log//$'\n'/$'\n'# }"
on node1 qm stop 110 && on node1 qm set 110 --virtio0 other:110/vm-110-disk-0.raw,detect_zeroes=0 > /dev/null && on node1 qm start 110 &&
    move 110 large raw && ! lab exec node1 -- qm monitor 110 <<< 'info block -n' | grep -q 'Detect zeroes'
ok "a move keeps detect_zeroes=0"
remove_vm 110

is_copying() { on node1 pgrep -x qemu-img > /dev/null; }
is_sandboxed() { on node1 sh -c 'grep -q "^CapBnd:.0*402$" "/proc/$(pgrep -f "^qemu-img convert")/status"'; }
on node1 pvesm set nfs --trusted 0 && guest_create_sparse node1 112 1 raw && move 112 nfs qcow2 && on node1 qm snapshot 112 one > /dev/null &&
    on node1 qm delsnapshot 112 one > /dev/null && on node1 qm template 112 > /dev/null && on node1 qm clone 112 113 > /dev/null &&
    on node1 qm disk resize 113 virtio0 +1M > /dev/null && on node1 vzdump 113 --storage large --quiet
ok "QEMU's tools work on an untrusted NFS storage"
move 113 other raw --bwlimit 500 & moving=$!
within 60 is_sandboxed && wait $moving && has_sparse_data node1 "$(disk_path node1 113)" 1; ok "in a sandbox"

start_vm 111 8
move 111 other raw --bwlimit 300 & moving=$!
within 60 is_copying && guest_io node1 111 'discard 1M 1G' 'discard 1G 1G' 'discard 2G 1G' && on node1 fallocate -p -o 1M -l 1M $model &&
    wait $moving && is_clean 111 && equals_model 111 && is_thin 111
ok "a disk that is trimmed during its move stays thin, and loses the trimmed data"

before=$(disk_path node1 111)
move 111 large raw --bwlimit 10 2> /dev/null & moving=$!
within 60 is_copying && on node1 sh -c 'kill -9 $(ps -o ppid= -p "$(pgrep -x qemu-img)")' && ! wait $moving && within 60 is_clean 111 &&
    [ "$(disk_path node1 111)" = "$before" ]
ok "a killed move leaves nothing in QEMU"

move 111 large raw --bwlimit 10 2> /dev/null & moving=$!
within 60 is_copying && on node1 kill -9 "$(on node1 cat /run/qemu-server/111.pid)" && within 30 guest_is_nowhere 111 &&
    on node1 qm start 111 2> /dev/null && ! wait $moving && [ "$(disk_path node1 111)" = "$before" ]
ok "a move ends when its VM exits, and does not delay the next start"
