#!/bin/bash
# The keys are replaced while an HA VM runs, and the old ones are refused afterwards. The CA is limited to the nodes.
# key-rotation.sh has the other cases.
# shellcheck source=tests/lab/key-rotation-lib.sh
. "$(dirname "$0")/key-rotation-lib.sh"
lab_up 2

guest_create_idle node2 100 > /dev/null && on node2 ha-manager add vm:100 && within 60 ha_has_started node2 100 && save_keys node2
ok "an HA VM runs" || exit
same "$(old_keys_open node2)" "200 200" "the present keys are accepted"
key=$(corosync_key node1) ring=$(ring node1) pid=$(guest_pid 100)

token=$(on node1 pveum user token add root@pam rotate --privsep 1 --output-format json | jq -r .value) &&
    on node1 pveum acl modify / --tokens 'root@pam!rotate' --roles Administrator
same "$(on node1 curl -sk -o /dev/null -w '%{http_code}' -X POST -H "Authorization: PVEAPIToken=root@pam!rotate=$token" \
    https://127.0.0.1:8006/api2/json/cluster/config/rotate-keys)" 403 "the role Administrator does not allow a rotation"
on node2 mkdir /etc/corosync/authkey.old
is "$(run node1 pvecm rotate-keys)" "*node 'node2' has not installed*exit [!0]*" "a rotation fails if a node cannot install Corosync's key"
soon 30 "$key" "the other node then has the old key again" corosync_key node1
on node2 rmdir /etc/corosync/authkey.old
is "$(run node1 pvecm rotate-keys)" "*step 5 of 5*replaced: Corosync's key*NOT replaced: passwords*exit 0" "the keys are rotated"
assert_replaced node2
isnt "$(corosync_key node1)" "$key" "Corosync has a new key"
same "$(corosync_key node2) $(ring node1)" "$(corosync_key node1) $ring" "on both nodes, whose membership has not changed"
same "$(guest_pid 100)" "$pid" "the VM still runs"
is "$(on node1 pvesh get /nodes/node2/qemu --output-format json)" '*"vmid":100*' "the nodes accept each other"

is "$(verify_forged DNS:node2,IP:192.168.7.7)" "*: OK" "the CA is valid for a node, and for private addresses"
is "$(verify_forged DNS:www.example.org)" "*permitted subtree violation*" "but not for another name"
is "$(verify_forged DNS:node2,IP:192.0.2.1)" "*permitted subtree violation*" "nor for another address"
on node1 cp /etc/pve/pve-root-ca.pem /run/client-ca.pem
on node2 sh -c 'echo "search example.net" > /run/resolv.conf && mount --bind /run/resolv.conf /etc/resolv.conf && pvecm updatecerts' > /dev/null
caught_up node2 node1
is "$(on node1 openssl verify -verify_hostname node2.example.net -CAfile /etc/pve/pve-root-ca.pem /etc/pve/nodes/node2/pve-ssl.pem)" "*: OK" \
    "a node can change its name"
is "$(on node1 openssl verify -CAfile /run/client-ca.pem /etc/pve/local/pve-ssl.pem)" "*: OK" "and a client's copy of the CA stays valid for the others"
on node2 sh -c 'umount /etc/resolv.conf; pvecm updatecerts' > /dev/null
