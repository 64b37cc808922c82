#!/bin/bash
# The lab's slow disks and distant hosts. Only least times are asserted: a busy machine makes everything slower.
. "$(dirname "$0")/lib.sh"
lab_up 2 --no-cluster

takes_at_least() { # MS COMMAND…
    local least_ms=$1 began; shift
    began=$(now_ms)
    "$@" > /dev/null && [ $(($(now_ms) - began)) -ge "$least_ms" ]
}
write() { on node1 sh -c 'echo x > /etc/pve/note'; }
connect() { on node1 timeout "$2" bash -c ": < /dev/tcp/$1/8006"; } # ADDRESS SECONDS

caught_up node1
lab disk slow node1 1500;      ok "a disk becomes slow without --system-disk"
takes_at_least 1500 write;     ok "a write waits for its fsync"
lab disk slow node1 60000 && lab disk slow node1 0 && on node1 timeout 50 sh -c 'echo y > /etc/pve/note'
ok "a delay of 0 ends that"
lab disk heal node1;           ok "and so does heal"
is "$(lab disk slow node1 2>&1)" "*disk slow NODE MS*" "the delay is required"
is "$(lab disk slow node1 -1 2>&1)" "*must be a number from 0*" "and checked"

within 30 connect 10.77.0.2 5
lab delay node2 700;                           ok "a host moves away"
takes_at_least 700 connect 10.77.0.2 20;       ok "connecting costs a round trip"
takes_at_least 700 connect 10.77.1.2 20;       ok "on both links"
takes_at_least 2100 on node1 curl -ks https://10.77.0.2:8006/; ok "and a request over TLS costs three"
lab power off node2 && lab power on node2 && within 60 connect 10.77.0.2 5
takes_at_least 700 connect 10.77.0.2 20;       ok "the delay outlasts a reboot"
lab delay node2 60000
! connect 10.77.0.2 2;                         ok "it can be changed"
lab heal && connect 10.77.0.2 20;              ok "heal ends it"
