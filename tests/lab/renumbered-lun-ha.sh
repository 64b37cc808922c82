#!/bin/bash
# A LUN is renumbered while its HA VM is suspended by a network outage.
# shellcheck source=tests/lab/lun-lib.sh
. "$(dirname "$0")/lun-lib.sh"
lab_up 3
n pvesh set /cluster/options --ha tolerance=6

target_start && caught_up node3 && on node3 qm create 100 --memory 16 --vga none --virtio0 "$(first_lun)" > /dev/null &&
    on node3 ha-manager add vm:100 && within 60 ha_has_started node3 100 && within 60 counter_exceeds 0
ok "an HA VM writes to a LUN" || exit
pid=$(guest_pid 100)

unmap 1 && within 30 lab_says io-error state 100 node3 && lab partition node1 node2 node3 && within 60 guest_is_suspended 100 node3
ok "it loses the LUN, and is then suspended" || exit
map 1 bbbb && lab heal && within 120 guest_runs_on 100 node3; ok "the outage ends after a renumbering"
during 15 is_untouched bbbb; ok "the VM does not write to the other disk"

value=$(counter)
unmap 1 && map 1 aaaa && within 30 counter_exceeds "$value"; ok "it resumes by itself with its own disk"
same "$(guest_pid 100)" "$pid" "in the same process"
