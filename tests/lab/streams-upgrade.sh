#!/bin/bash
# Replication and migration between an upgraded node and one of an earlier release. OLD_BUILD is a build directory of that release.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/streams-lib.sh
. "$(dirname "$0")/streams-lib.sh"
[ -x "${OLD_BUILD:-}/quorate" ] || lab_skip "OLD_BUILD is not set"

lab_use_two_releases
lab_up 2 --profile steady
on node1 touch /var/lib/quorate/upgraded
for daemon in apid proxyd schedd; do lab daemon restart node1 $daemon; done
on node1 pvesh set /cluster/options --migration insecure --replication insecure --migration_max_downtime 2
ok "node1 is upgraded"

vm_create_filled node1 100 16 --virtio0 local:0.0625,format=raw,cache=none
disk_fill node1 100 8
on node1 qm start 100 > /dev/null
memory=$(memory_sum node1 100 16) disk=$(disk_sum node1 100)
on node1 truncate -s 4k /mnt/shared/memory-100
migrates() { # FROM TO
    log=$(on "$1" qm migrate 100 "$2" --online 2>&1) && guest_runs_on 100 "$2" &&
        [ "$(memory_sum "$2" 100 16) $(disk_sum "$2" 100)" = "$memory $disk" ]
}
migrates node1 node2; ok "a VM with a local disk migrates to the older node"
is "$log" "*using secure transmission*older version: the migration is encrypted*(TLS)*" "encrypted, which the log explains"
migrates node2 node1; ok "and back"

replicates() { # FROM TO VMID
    on "$1" qm create "$3" --memory 32 --scsi0 local:0.0625,format=raw > /dev/null && disk_fill "$1" "$3" 8 &&
        on "$1" pvesr create-local-job "$3-0" "$2" --schedule yearly && run_job "$1" "$3-0" && disk_fill "$1" "$3" 1 &&
        run_job "$1" "$3-0" && [ "$(disk_sum "$1" "$3")" = "$(disk_sum "$2" "$3")" ]
}
replicates node1 node2 101; ok "a job replicates to the older node"
replicates node2 node1 102; ok "and one from it"
