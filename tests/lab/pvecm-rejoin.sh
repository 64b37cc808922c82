#!/bin/bash
# A node that was off while corosync.conf changed fetches the new file and rejoins by itself.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

change_conf() { # SED-SCRIPT
    # shellcheck disable=SC2016 # for the host
    on node1 sh -c 'conf=/etc/pve/corosync.conf; version=$(sed -n "s/.*config_version: //p" $conf)
        sed "s/config_version: .*/config_version: $((version + 1))/; $0" $conf > /tmp/conf && cp /tmp/conf $conf' "$1"
}
running() { on "$1" corosync-cmapctl -g "$2" | sed 's/.* = //'; } # NODE KEY
runs_newest() { [ "$(running "$1" totem.config_version)" = "$(on node1 sed -n 's/.*config_version: //p' /etc/pve/corosync.conf)" ]; }
add_entry() { on node1 pvecm addnode "node$1" --link0 "10.77.0.$1" --link1 "10.77.1.$1" > /dev/null; }
power_off_node3() { lab power off node3; within 30 on node1 touch /etc/pve/without-node3; }
rejoins() { # WHAT
    within 30 runs_newest node1 && within 30 runs_newest node2
    lab power on node3
    within 90 runs_newest node3 && within 60 lab_is_whole && during 3 lab_is_whole; ok "$1: the node rejoins"
    on node3 touch /etc/pve/from-node3;                                             ok "$1: and can write"
}

lab_up 3
power_off_node3
change_conf 's/token: .*/token: 1500/';                      ok "the token changes while a node is off"
rejoins "new token"
same "$(running node3 runtime.config.totem.token)" 1500      "it runs with the new token"

power_off_node3
change_conf 's/linknumber: 1/&\n    mcastport: 5500/';       ok "a link changes while a node is off"
rejoins "changed link"

# A removal replaces the ticket key, as the daily rotation does.
add_entry 8
power_off_node3
key=$(on node1 cat /etc/pve/authkey.pub)
on node1 pvecm delnode node8 > /dev/null 2>&1 && add_entry 9; ok "a node is removed, and its ID reused, while another is off"
isnt "$(on node1 cat /etc/pve/authkey.pub)" "$key"           "the ticket key has changed"
for node in node1 node2; do
    on "$node" sh -c 'cd /tmp && openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pve.example -keyout key -out cert && pvenode cert set cert key --restart 1' > /dev/null 2>&1
    ok "$node has a new custom certificate"
done
rejoins "new keys"
for node in node3 node8; do
    is "$(on node1 curl -sk -w '%{http_code}' "https://127.0.0.1:8006/api2/json/cluster/config/sealed-conf?node=$node&proof=00")" "*403" "a wrong proof for $node gets no file"
done

is "$(on node3 curl -sk -w '%{http_code}' -X PUT --data-urlencode sealed@/etc/corosync/corosync.conf https://127.0.0.1:8006/api2/json/cluster/config/sealed-conf)" \
    "*403" "a node takes no file without its secret"

# As if all nodes that it knows had left.
on node3 sed -i '/name: node[12]$/,/}/s/\(addr: 10.77.[01].\)/\11/' /etc/corosync/corosync.conf && on node3 grep -q 'addr: 10.77.1.12$' /etc/corosync/corosync.conf &&
    power_off_node3 && change_conf 's/token: .*/token: 1600/'
ok "a node knows none of its peers' addresses"
rejoins "unknown peers"

# What a replacement leaves of the old host's identity.
power_off_node3
join_id=$(on node1 cat /etc/pve/nodes/node3/priv/join-id)
[ -n "$join_id" ] && on node1 sh -c 'echo another > /etc/pve/nodes/node3/priv/join-id'; ok "another host has joined under that name"
version=$(running node1 totem.config_version)
on node1 pvecm delnode node9 > /dev/null 2>&1 && lab power on node3 &&
    within 60 node_has_booted node3 && during 15 on node3 grep -q "config_version: $version$" /etc/corosync/corosync.conf
ok "a replaced host gets no new file"
# shellcheck disable=SC2016 # for the host
on node1 sh -c 'printf %s "$0" > /etc/pve/nodes/node3/priv/join-id' "$join_id" && within 90 runs_newest node3 && within 60 lab_is_whole
ok "only its join ID kept it out"

power_off_node3
version=$(running node1 totem.config_version)
within 60 on node1 pvecm delnode node3;                      ok "the node is deleted while it is off"
lab power on node3
within 60 node_has_booted node3 && during 35 on node3 grep -q "config_version: $version$" /etc/corosync/corosync.conf
ok "a deleted node gets no new file"
lab power off node3
