#!/bin/bash
# A majority is gone for good: one node goes on by force, and only when nothing speaks against it.
. "$(dirname "$0")/lib.sh"
lab_up 3 --power-fencing

writes() { on "$1" sh -c 'echo x > /etc/pve/probe-$(hostname)'; }
reads() { on "$1" ls /etc/pve/corosync.conf; }
refuses() { ! writes "$1" && reads "$1"; }

within 60 writes node1; ok "three nodes"
is "$(on node1 pvecm recover --lost node2,node3 2>&1)" "*is not lost: it is a member*" "nothing is recovered while they are there"
guest_create_idle node3 100
guest_create_idle node3 101 --virtio0 local:0.01 > /dev/null && on node1 pvesm set shared --content images,backup &&
    on node3 vzdump 101 --storage shared --quiet
ok "a VM with a local disk has a backup"
on node3 qm start 100
within 60 guest_runs_on 100 node3; ok "a guest runs on node3"
caught_up node1
lab power off node2
lab link down node3
within 60 refuses node1; ok "one of three takes no writes"
is_alone() { on node1 pvecm status | grep -q '^Nodes: *1$'; }
within 60 is_alone
is "$(on node1 pvecm recover --lost node2,node3 2>&1)" "*'node3' may only be cut off*has power*" "nor while one of them has power"
lab power off node3
lab heal
is "$(on node1 pvecm recover --lost node2 2>&1)" "*node 'node3' is also offline*" "every lost node must be named"
is "$(on node1 pvecm recover --lost node2,node3,node9 2>&1)" "*node9 is not a known host*" "and only such"
is "$(on node1 pvecm recover --lost node2,node3 2>&1)" "*VM 100 ran on 'node3'*qm recover 100 --node-is-off node3*" "it goes on by force, and names the guest"
within 60 writes node1; ok "it takes writes"
isnt "$(on node1 cat /etc/pve/corosync.conf)" "*node2*" "the lost nodes are no members any more"
is "$(findings node1 config-reference/vm file remedy)" "*101.conf *has left the cluster*qmrestore*" "the verdict says how to get their VMs back"
is "$(on node1 qm recover 101 --node-is-off node3 2>&1)" "*has local disks*qmrestore BACKUP 101 --force*" "so does qm recover"
on node1 sh -c 'qmrestore /mnt/shared/dump/vzdump-qemu-101-*.vma 101 --force && qm start 101' > /dev/null
ok "a VM of a removed node is restored under its ID"
lab power on node3
within 60 reads node3
during 8 refuses node3; ok "one that was named lost comes back: it takes no writes"
during 3 writes node1;  ok "and node1 goes on without it"
