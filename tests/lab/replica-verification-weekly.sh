#!/bin/bash
# A job without a schedule for it is verified each week.
# shellcheck disable=SC2016 # the host expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2 --clocks

image=/var/lib/vz/images/100/vm-100-disk-0.raw
set_clocks() { lab clock node1 "$1" && lab clock node2 "$1"; }

guest_create_idle node1 100 --virtio0 local:0.01,format=raw > /dev/null && on node1 qemu-io -f raw -c 'write -q -P 1 0 8M' $image &&
    on node1 pvesr create-local-job 100-0 node2 --schedule 2099-01-01 && within 120 on node1 pvesr run 100-0
ok "a VM has a replica" || exit
on node2 sh -ec 'touch -r "$0" /run/mtime; printf ! | dd of="$0" bs=1 seek=4194404 conv=notrunc,fsync status=none; touch -r /run/mtime "$0"' $image

set_clocks 7200 && within 60 on node1 test -e /etc/pve/replica-verification/100-0; ok "two hours later, its week has begun"
job_has node1 100-0 'has("verify-state") | not'; ok "and it is not verified yet"
set_clocks $((9 * 86400)) && within 90 job_has node1 100-0 '."verify-differing" > 0'; ok "a week later, a damaged byte is found"
