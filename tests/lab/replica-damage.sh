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
replicated 104 && damage "$(silently 'printf "\002" | dd of="$0" bs=1 seek=79 conv=notrunc status=none')" &&
    on node1 pvesr run 104-0
is_replaced 11 "and one that QEMU has marked as corrupt, although the VM has written nothing"

replicated 105 && damage "$(silently "$header")"
is "$(on node1 pvesr verify 105-0 2>&1; echo "exit $?")" "*has damaged qcow2 metadata, and was set aside*exit [!0]*" \
    "a verification reports a damaged header"
run_job node1 105-0 && on node1 pvesr verify 105-0 > /dev/null
is_replaced 11 "the next run replaces that replica"

replicated 106 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 106-0 && damage "$header" &&
    within 90 has 11 && within 60 job_in_sync node1 106-0
is_replaced 11 "a synchronous job returns to sync"

replicated 107
holder=$(on node2 sh -c 'qemu-nbd --fork --pid-file /run/nbd.pid -k /run/nbd.sock "$0" > /dev/null 2>&1; cat /run/nbd.pid' "$(image 107)")
! run_once > /dev/null 2>&1 && on node2 kill "$holder" && run_job node1 107-0 && has 22
same "$? $(paths_of node2 107 diverged)" "0 " "a run that fails because of a lock sets nothing aside"
