#!/bin/bash
# A slow disk is no fault. Disks that stall again and again are notified once for each node, and move the master at most once.
. "$(dirname "$0")/lib.sh"

lab_up 3 --profile steady --system-disk 256

is_healthy() { on node1 ha-manager status | grep -q '^master .*active' && ! ha_says node1 '(cannot-write)'; }
masters() { for node in $(lab_nodes); do on "$node" cat /var/log/quorate/quorate-crmd.log; done | grep -c 'got the manager lease'; }
notifications() { on node1 pvesh get /cluster/notifications/history --output-format json | jq -r '.[].title' | sort; }
write() { on "$1" timeout 60 sh -c 'date +%N > /etc/pve/note'; }

# stall NODE…: for 12 s, which the check for notifications cannot miss, while the cluster has something to write.
stall() {
    local node writer
    for node; do lab disk hang "$node"; done
    write node3 2> /dev/null & writer=$!
    sleep 12
    for node; do lab disk heal "$node"; done
    wait "$writer"
    within 60 is_healthy && within 60 lab_is_whole && sleep 6 # nor can it miss the end
}

guest_create_idle node1 100 > /dev/null && with_master node1 on node1 ha-manager add vm:100 && within 60 ha_has_started node1 100
ok "node1 is the master, and has a VM"
pid=$(guest_pid 100) before=$(masters)

lab disk slow node1 1500
during 15 write node1;                                    ok "a node whose fsyncs take 1.5 s writes"
lab disk slow node1 0
same "$(on node1 grep -c 'cannot write' /var/log/quorate/quorate-cfsd.log)" 0 "it has no fault"
same "$(masters)" "$before"                               "and stays the master"

stall node1 && stall node1;                               ok "its disk stalls twice"
same "$(notifications)" "Node 'node1' cannot write: the system disk does not respond" "that is one notification"
same "$(masters)" $((before + 1))                         "and one change of the master"

stall node2 && stall node3 && stall node1 node2 node3;    ok "the other disks stall in turn, and then all at once"
same "$(masters)" $((before + 1))                         "the master stays"
same "$(notifications)" "$(printf "Node '%s' cannot write: the system disk does not respond\n" node1 node2 node3)" \
    "each node is notified once"
same "$(guest_pid 100)" "$pid"                            "the VM has run throughout"

lab disk full node1
soon 60 "*Node 'node1' cannot write*is full*" "another fault of such a disk is still notified" notifications
lab disk heal node1
