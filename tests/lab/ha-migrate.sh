#!/bin/bash
# qm migrate of an HA VM: progress, options, failures, cancelling, and the warning about failback. Also templates in HA.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

migrate() { on "$1" qm migrate 100 "$2" --online "${@:3}" 2>&1; echo "exit $?"; }
settled_on() { within 90 ha_has_started "$1" 100 && caught_up node1 && caught_up node2; }

lab_up 2 --profile steady
# Memory that is not zero: QEMU 10 sends about 1 MiB/s however low the limit is.
on node1 sh -c 'yes | head -c 12M > /mnt/shared/fill'
guest_idle[1]+=' -device loader,file=/mnt/shared/fill,addr=0x800000,force-raw=on'
guest_create_idle node1 100
on node1 ha-manager add 100
settled_on node1; ok "the VM runs under HA"

is "$(on node1 qm set 100 --template 1 2>&1)" "*cannot become a template*ha-manager remove vm:100*" "it cannot become a template"
on node1 qm create 900 --template 1 > /dev/null
is "$(on node2 ha-manager add 900 2>&1)" "*VM 900 is a template*" "HA refuses to start a template"
on node1 ha-manager add 900 --state stopped; ok "but keeps one that is stopped"
is "$(on node1 ha-manager set 900 --state started 2>&1)" "*VM 900 is a template*" "which it does not start later"
is "$(on node1 qm start 900 2>&1)" "*template*" "nor for qm start"
is "$(on node1 ha-manager config)" "*vm:900*state stopped*" "its requested state stays"
on node1 ha-manager remove 900
guest_create_idle node1 901 > /dev/null && on node1 ha-manager add 901 2> /dev/null && within 60 ha_has_started node1 901 &&
    on node1 ha-manager remove 901 && within 60 on node1 sh -c 'qm stop 901 && qm template 901' > /dev/null 2>&1
removal=$(on node1 pvecm history ha/resources.cfg --output-format json | jq '.[0].revision')
is "$(on node1 pvecm revert "$removal" 2>&1)" "*cannot revert*VM 901 is a template*" "nor does a revert bring a template back into HA"
on node1 qm destroy 901 > /dev/null

log=$(migrate node1 node2 --migration_network 10.77.1.0/24)
is "$log" "*live migration on tcp:10.77.1.2*migration finished successfully*VM 100 is on node 'node2'*exit 0" \
    "qm prints the progress of the LRM's task, on the network that was given"
settled_on node2

is "$(migrate node2 node1 --migration_network 10.78.9.0/24)" "*no address in network 10.78.9.0/24*exit 1" \
    "a migration that fails makes qm fail, with the cause"
settled_on node2; ok "and the VM stays"

on node2 qm set 100 --lock backup > /dev/null
is "$(migrate node2 node1)" "*locked*backup*exit 1" "so does a lock, for which the LRM starts no task"
on node2 qm unlock 100
settled_on node2

# shellcheck disable=SC2016 # expanded on the node
log=$(on node2 sh -c 'qm migrate 100 node1 --online --bwlimit 1 > /run/migrate.log 2>&1 &
    while kill -0 $! && ! grep -q "live migration on" /run/migrate.log; do sleep 0.1; done
    sleep 2; kill -TERM $!; wait $!; echo "exit $?"; cat /run/migrate.log')
is "$log" "exit 1*interrupt*" "the bandwidth limit holds the migration up, and interrupting qm cancels it"
settled_on node2; ok "and the VM stays"

on node2 ha-manager rules add node-affinity home --resources 100 --nodes node2:100,node1:10
warning="straight back to node 'node2': rule 'home'*--failback 0*maintenance*priorities"
is "$(migrate node2 node1 --dry-run 1)" "*node1: can go there, but *$warning*exit 0" "the dry run warns of failback"
on node2 pvesh get /nodes/node2/qemu/100/placement --output-format json | holds '.[0].failback == {node: "node2", rules: ["home"]}'
ok "so does the method behind the console's dialog"
log=$(migrate node2 node1)
is "$log" "*WARN: *$warning*live migration on*VM 100 is on node 'node1'*exit 0" "and qm, before it migrates"
isnt "$log" "*10.77.1.1*" "no option of an earlier command is inherited"
settled_on node2; ok "the warning was true"

on node2 ha-manager set 100 --failback 0
log=$(migrate node2 node1)
isnt "$log" "*WARN*" "with failback 0 there is no warning"
is "$log" "*VM 100 is on node 'node1'*exit 0" "and the VM migrates"
