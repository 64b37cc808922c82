#!/bin/bash
# A node whose clock is two hours ahead is reported, and keeps working by cluster time. clocks.sh has the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --clocks

lab clock node2 7200
soon 120 "*node2: the clock is 7[12]??.? s ahead of cluster time*" "pvecm status reports the clock" on node1 pvecm status
soon 120 "*node2: the clock is*" "the node itself knows" on node2 pvecm status
on node1 pvesh get /nodes/node2/time --output-format json | holds ".time > $(now_s) + 7000"; ok "requests reach it, and it shows its own time"
guest_create_idle node2 100 > /dev/null && on node2 qm start 100
on node2 pvesh get /nodes/node2/tasks --typefilter qmstart --output-format json | holds ".[0].starttime - $(now_s) | fabs < 600"
ok "its tasks are dated by cluster time"
on node2 qm migrate 100 node1 --online > /dev/null && guest_runs_on 100 node1; ok "a VM migrates away from it"
lab clock node2 0
soon 120 "!(*the clock is*)" "the report ends when the clock is set" on node1 pvecm status
