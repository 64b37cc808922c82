#!/bin/bash
# A qcow2 replica with damaged metadata is set aside and transferred again, without an administrator.
# shellcheck disable=SC2016 # the host expands these
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
copies_lab_up 3

image() { echo "/var/lib/vz/images/$1/vm-$1-disk-0.qcow2"; }
header='dd if=/dev/zero of="$0" bs=512 count=1 conv=notrunc,fsync status=none'
tables='head -c 256K /dev/zero | tr "\0" x | dd of="$0" bs=64K seek=1 conv=notrunc,fsync status=none'
# A failing disk changes no timestamp.
silently() { echo "touch -r \"\$0\" /run/mtime; $1; touch -r /run/mtime \"\$0\""; }

# poke NODE OFFSET HEX: changes bytes silently. OFFSET may use l1 and refcounts, where those tables begin.
poke() {
    on "$1" python3 -c 'import os, sys
path, offset, data = sys.argv[1:]
before = os.stat(path)
with open(path, "r+b") as file:
    def pointer(at):
        return int.from_bytes(os.pread(file.fileno(), 8, at), "big")
    os.pwrite(file.fileno(), bytes.fromhex(data), eval(offset, {"l1": pointer(40), "refcounts": pointer(pointer(48))}))
os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))' "$(image "$vmid")" "$2" "$3"
}
mark_corrupt() { poke "$1" 79 02; }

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

replicated 100 && damage 'truncate -s 0 "$0"' && run_once
is_replaced 22 "one run replaces an emptied replica, and keeps the old file"
replicated 101 && damage "$tables" && run_once
is_replaced 22 "and one whose tables a program has overwritten"
replicated 102 && damage "$(silently "$header")" && run_once
is_replaced 22 "and one whose header has decayed"
replicated 103 && damage "$(silently "$tables")" && run_once
is_replaced 22 "and one on which the run's changes cannot be applied"
replicated 104 && mark_corrupt node2 && on node1 pvesr run 104-0
is_replaced 11 "and one that QEMU has marked as corrupt, although the VM has written nothing"
replicated 108 && poke node2 35 01 && run_once
is_replaced 22 "and one whose header names an encryption"

replicated 105 && poke node2 'refcounts + 42' 0000
is "$(on node1 pvesr verify 105-0 2>&1; echo "exit $?")" "*has damaged qcow2 metadata, and was set aside*exit [!0]*" \
    "a verification finds a wrong reference count"
within 60 has 11 && run_job node1 105-0 && on node1 pvesr verify 105-0 > /dev/null
is_replaced 11 "that replica is replaced without waiting for the schedule"

replicated 109 && poke node2 'l1 + 6' 02 && on node1 qm migrate 109 node2 --online 1 > /dev/null && vm_write node2 109 33 && has 33
ok "a VM that migrates to a replica with a bad table keeps its disk"
on node2 qm stop 109 && run_job node2 109-0 && on node2 qm migrate 109 node1 > /dev/null && mark_corrupt node2 &&
    run_job node1 109-0 && has 33
ok "a damaged disk that the VM has left behind is replaced too"

guest_create_idle node1 110 --virtio0 local:0.01,format=qcow2 > /dev/null && on node1 qm template 110 &&
    on node1 pvesr create-local-job 110-0 node2 --schedule 2100-01-01 && within 60 job_copied_since node1 110-0 0 &&
    on node2 sh -ec "$(silently "$header")" /var/lib/vz/images/110/base-110-disk-0.qcow2
is "$(on node1 pvesr run 110-0 2>&1)" "*delete it there: pvesm free local:110/base-110-disk-0.qcow2 --force 1" "a template's run names the remedy"
on node2 pvesm free local:110/base-110-disk-0.qcow2 --force 1 > /dev/null && run_job node1 110-0; ok "which works"
isnt "$(on node2 pvesr diverged list)" "*diverged-110*" "and no empty set is left"

replicated 106 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 106-0 && damage "$header" &&
    within 90 has 11 && within 60 job_in_sync node1 106-0
is_replaced 11 "a synchronous job returns to sync"

replicated 107
holder=$(on node2 sh -c 'qemu-nbd --fork --pid-file /run/nbd.pid -k /run/nbd.sock "$0" > /dev/null 2>&1; cat /run/nbd.pid' "$(image 107)")
! run_once > /dev/null 2>&1 && on node2 kill "$holder" && run_job node1 107-0 && has 22
same "$? $(paths_of node2 107 diverged)" "0 " "a run that fails because of a lock sets nothing aside"

replicated 111 && on node1 pvesr create-local-job 111-1 node3 --schedule 2100-01-01 && within 60 job_copied_since node1 111-1 0 &&
    on node1 ha-manager add 111 2> /dev/null && within 60 ha_has_started node1 111 && run_once && mark_corrupt node2 && lab power off node1
within 120 guest_runs_on 111 node3 && on node3 qemu-io -U -r -c 'read -q -P 11 1M 64k' "$(image 111)"
ok "a failover passes over a newer replica that is marked as corrupt, and does not overwrite the intact one"
