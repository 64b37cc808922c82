# shellcheck shell=bash
# Idle VMs with a replicated qcow2 disk, and ways to damage it. The helpers act on the VM $vmid.
# shellcheck disable=SC2016,SC2034 # the host expands these, and the tests use them
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/newest-copy-lib.sh"

image() { echo "/var/lib/vz/images/$1/vm-$1-disk-0.qcow2"; }
header='dd if=/dev/zero of="$0" bs=512 count=1 conv=notrunc,fsync status=none'
tables='head -c 256K /dev/zero | tr "\0" x | dd of="$0" bs=64K seek=1 conv=notrunc,fsync status=none'
# A failing disk changes no timestamp.
silently() { echo "touch -r \"\$0\" /run/mtime; $1; touch -r /run/mtime \"\$0\""; }

# poke NODE OFFSET HEX: changes bytes silently. OFFSET may use l1, l2 and refcounts, where those tables begin.
poke() {
    while_receiver_stands "$1" "$(image "$vmid")" python3 -c 'import mmap, os, sys
path, offset, data = sys.argv[1], sys.argv[2], bytes.fromhex(sys.argv[3])
before = os.stat(path)
with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as image:
    def pointer(at):
        return int.from_bytes(image[at + 1:at + 8], "big")
    at = eval(offset, {"l1": pointer(40), "l2": pointer(pointer(40)), "refcounts": pointer(pointer(48))})
    image[at:at + len(data)] = data
    image.flush()
os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))' "$(image "$vmid")" "$2" "$3"
}
mark_corrupt() { poke "$1" 79 02; }
# The last blocks point to the table of reference counts. QEMU gives the disk up when one is written.
spoil_table() { poke "$1" 'l2 + 150 * 8' 8000000000010000; }
write_spoiled() { on "$1" qm monitor "$vmid" "qemu-io -d ${2:-virtio0}/virtio-backend \"write -q -f -P 33 9600k 64k\"" > /dev/null 2>&1; } # NODE [DRIVE]
runs_spoiled() { # VMID [options of the disk]: an idle VM on node1
    vmid=$1
    guest_create_idle node1 "$vmid" --virtio0 "local:0.01,format=qcow2${2:+,$2}" --start 1 > /dev/null && vm_write node1 "$vmid" 11 &&
        on node1 qm stop "$vmid" && spoil_table node1 && on node1 qm start "$vmid"
}
corrupt_disks() { findings node2 disk-corrupt "vmid=$1" node drive; }

replicated() { # VMID [options of the job]
    vmid=$1
    guest_create_idle node1 "$vmid" --virtio0 local:0.01,format=qcow2 --start 1 > /dev/null && vm_write node1 "$vmid" 11 &&
        on node1 pvesr create-local-job "$vmid-0" node2 --schedule 2100-01-01 "${@:2}" && within 60 job_copied_since node1 "$vmid-0" 0
}
damage() { on node2 sh -ec "$1" "$(image "$vmid")"; }
has() { on node2 qemu-io -U -r -f qcow2 -c "read -q -P $1 1M 64k" "$(image "$vmid")" > /dev/null 2>&1; }
is_replaced() { # NUMBER TEXT
    has "$1" && on node2 qemu-img check -q -U "$(image "$vmid")" && [ "$(paths_of node2 "$vmid" diverged | wc -l)" = 1 ]
    ok "$2"
    on node1 qm stop "$vmid"
}
run_once() { vm_write node1 "$vmid" 22 && on node1 pvesr run "$vmid-0"; }
