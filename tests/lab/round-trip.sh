#!/bin/bash
# What is checked is what is stored: round-trip.py over every string parameter of every method.
# SEED and ROUNDS (mutations of each parameter) choose other cases.
. "$(dirname "$0")/lib.sh"
lab_up 1 --profile steady
on node1 bash -ec '
    pvesm add dir extra --path /mnt/shared/extra --content images,iso,snippets --create-base-path 1
    for id in 100 101 102 103; do qm create $id --memory 32; done
    pvesm alloc extra 102 vm-102-disk-0.raw 1M
    mkdir -p /mnt/shared/extra/template/iso; truncate -s 1M /mnt/shared/extra/template/iso/a.iso
    qm snapshot 100 old
    pveum group add ops; pveum role add Own --privs VM.Audit; pveum pool add lab
    pveum user add eve@pve; pveum user add ada@pve; pveum user token add ada@pve tok
    pveum realm add corp --type ldap --base_dn dc=a --user_attr uid --server1 127.0.0.1
    ha-manager add vm:101 --state ignored; ha-manager add vm:103 --state ignored
    ha-manager rules add node-affinity near --nodes node1 --resources vm:101
    printf "local: 100-0\n\ttarget node2\n\tdisable\n\n" > /etc/pve/replication.cfg
    pvesh create /nodes/node1/network --iface vmbr7 --type bridge
' > /dev/null
ok "one object of each kind exists"
report=$(on node1 "$(cd "$(dirname "$0")" && pwd)/round-trip.py" "${SEED:-1}" "${ROUNDS:-3}" 2>&1)
is "$report" "* 0 violations" "each value is refused or comes back unchanged (seed ${SEED:-1})"
summary=${report##*$'\n'}
echo "# $summary"
[[ $summary =~ ([0-9]+)\ read\ back ]] && [ "${BASH_REMATCH[1]}" -ge 100 ]
ok "at least 100 parameters were stored and read back"
