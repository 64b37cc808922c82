#!/bin/bash
# A cluster whose corosync.conf has host names: requests between nodes, migration, and replacements that keep the name.
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
lab_up 3 --no-cluster --profile steady

resolve() { # the address of ring-node3
    local node
    for node in $(lab_nodes); do
        # shellcheck disable=SC2016 # for the host
        on "$node" sh -c 'others=$(grep -v ring- /etc/hosts); printf "%s\n" "$others" "$@" > /etc/hosts' sh \
            "10.77.0.1 ring-node1" "10.77.0.2 ring-node2" "$1 ring-node3"
    done
}
join() { on "$1" pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 "ring-$1" "${@:2}" 2>&1; }
replace_at() { # ADDRESS
    lab power off node3 && lab reinstall node3 && lab power on node3 && within 120 on node3 test -e /etc/pve/nodes/node3/pve-ssl.pem &&
        on node3 sh -ec "ip -4 address flush dev vmbr0; ip address add $1/24 dev vmbr0" && resolve "$1" &&
        within 60 join node3 --replace 1 --dry-run 1 && join node3 --replace 1
}

resolve 10.77.0.3
on node1 pvecm create names --link0 ring-node1 > /dev/null && join node2 > /dev/null && join node3 > /dev/null && caught_up node1 node2
ok "the cluster is formed" || exit
soon 30 "*release*" "a request reaches another node" on node1 pvesh get /nodes/node2/version
vm_create node1 100 && on node1 qm start 100 > /dev/null && vm_write node1 100 7 &&
    on node1 pvesr create-local-job 100-0 node2 --schedule yearly && run_job node1 100-0
same "$(content_of node2 100 disk)" 7 "a VM is replicated"
is "$(on node1 qm migrate 100 node2 --online --with-local-disks 2>&1)" "*finished successfully*" "and migrates live"

has_disk() { on node2 test -e /var/lib/vz/images/101/vm-101-disk-0.raw; }
has_no_disk() { ! has_disk; }
vm_create node1 101 && on node1 dd if=/dev/urandom of="$(paths_of node1 101 disk)" bs=1M count=8 conv=notrunc status=none
on node1 sh -c 'setsid qm migrate 101 node2 --bwlimit 100 > /dev/null 2>&1 < /dev/null &'
within 60 has_disk && task=$(on node1 pvesh get /nodes/node1/tasks --source active --typefilter qmigrate --output-format json | jq -er '.[0].pid') &&
    unit node1 stop quorate-schedd && on node1 kill -KILL "$task" && within 25 has_no_disk
ok "the target deletes the partial disk of a killed migration"
unit node1 start quorate-schedd

is "$(replace_at 10.77.0.13)" "*successfully added*" "a node is replaced by one whose name has another address"
soon 30 "*release*" "requests reach it" on node2 pvesh get /nodes/node3/version
is "$(replace_at 10.77.0.13)" "*successfully added*" "it is replaced at the same address"
lab power off node1 && caught_up node3
ok "and has its vote"
