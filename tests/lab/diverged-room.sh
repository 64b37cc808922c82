#!/bin/bash
# Diverged data stays when it takes the room of a replica, and its finding names the job.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2

image=/var/lib/vz/small/images/100/vm-100-disk-0.raw
write() { on node1 qemu-io -f raw -c "write -q -P $1 0 $2" $image; } # PATTERN SIZE

for node in node1 node2; do on $node sh -c 'mkdir "$0" && mount -t tmpfs -o size=100m small "$0"' /var/lib/vz/small; done
on node1 pvesm add dir small --path /var/lib/vz/small --content images && guest_create_idle node1 100 --virtio0 small:0.07,format=raw > /dev/null &&
    write 1 40M && on node1 pvesr create-local-job 100-0 node2 --schedule yearly && within 120 on node1 pvesr run 100-0 &&
    on node2 qemu-io -f raw -c 'write -q -P 2 0 4k' $image && within 120 on node1 pvesr run 100-0
ok "an edited replica is set aside" || exit
soon 30 "diverged-100-* -" "which is a finding" findings node1 diverged-data/ name job
name=$(findings node1 diverged-data name)
on node2 pvesr diverged export "$name" /var/lib/vz/out
soon 30 "" "until it is exported" findings node1 diverged-data

write 3 20M && ! on node1 pvesr run 100-0 > /dev/null 2>&1; ok "the next changes do not fit beside it"
soon 30 "$name 100-0" "so it is a finding again, which names the job" findings node1 diverged-data name job
on node2 pvesr diverged discard "$name" && within 40 on node1 pvesr run 100-0; ok "the job runs once the set is discarded"
soon 30 "" "and the finding has ended" findings node1 diverged-data
