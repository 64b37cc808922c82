#!/bin/bash
# A node that was off while corosync.conf changed fetches the new file and rejoins by itself.
# shellcheck source=tests/lab/rejoin-lib.sh
. "$(dirname "$0")/rejoin-lib.sh"

lab_up 3
power_off_node3
change_conf 's/token: .*/token: 1500/';                      ok "the token changes while a node is off"
rejoins "new token"
same "$(running node3 runtime.config.totem.token)" 1500      "it runs with the new token"

power_off_node3
change_conf 's/linknumber: 1/&\n    mcastport: 5500/';       ok "a link changes while a node is off"
rejoins "changed link"

add_entry 8
power_off_node3
on node1 pvecm delnode node8 > /dev/null 2>&1 && add_entry 9; ok "a node is removed, and its ID reused, while another is off"
lab power on node3 && within 120 node_has_booted node3
soon 60 "*has the cluster's keys" "that node fetches the keys and the file" fetch_keys

power_off_node3
change_conf '' && replace_ticket_key;                        ok "the ticket key changes while a node is off"
for node in node1 node2; do
    on "$node" sh -c 'cd /tmp && openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pve.example -keyout key -out cert && pvenode cert set cert key --restart 1' > /dev/null 2>&1
    ok "$node has a new custom certificate"
done
rejoins "new keys"
for node in node3 node8; do
    is "$(on node1 curl -sk -w '%{http_code}' "https://127.0.0.1:8006/api2/json/cluster/config/sealed-conf?node=$node&proof=00")" "*403" "a wrong proof for $node gets no file"
done
is "$(on node1 curl -sk -w '%{http_code}' "https://127.0.0.1:8006/api2/json/cluster/config/sealed-conf?node=node3")" "*400" "nor does a request without one"

is "$(on node3 curl -sk -w '%{http_code}' -X PUT --data-urlencode sealed@/etc/corosync/corosync.conf https://127.0.0.1:8006/api2/json/cluster/config/sealed-conf)" \
    "*403" "a node takes no file without its key"

# As if all nodes that it knows had left.
on node3 sed -i '/name: node[12]$/,/}/s/\(addr: 10.77.[01].\)/\11/' /etc/corosync/corosync.conf && on node3 grep -q 'addr: 10.77.1.12$' /etc/corosync/corosync.conf &&
    power_off_node3 && change_conf 's/token: .*/token: 1600/'
ok "a node knows none of its peers' addresses"
rejoins "unknown peers"

good=$(on node3 cat /etc/corosync/corosync.conf) pid=$(daemon_pid node1 corosync)
on node3 sed -i 's/config_version: .*/config_version: 900/; s/\(addr: 10.77.[01]\).2$/\1.22/' /etc/corosync/corosync.conf
lab partition node1 node2 node3 && within 60 eval '! node_is_quorate node1' && sleep 2 && lab heal && within 120 lab_is_whole && during 3 lab_is_whole
same "$? $(daemon_pid node1 corosync) $(on node1 cat /etc/corosync/corosync.conf)" "0 $pid $good" "a local edit of the file does not spread after a partition"
on node3 cp /etc/pve/corosync.conf /etc/corosync/corosync.conf

# The administrator edits the file on each host, and has not reloaded yet.
for node in node1 node2 node3; do on $node sed -i 's/config_version: .*/config_version: 700/' /etc/corosync/corosync.conf; done
on node3 touch -d '-2 minutes' /etc/corosync/corosync.conf && during 75 runs_newest node2 && on node3 grep -q 'version: 700' /etc/corosync/corosync.conf
ok "an edit that is not loaded is neither undone nor activated"
is "$(on node1 pvecm delnode node9 --dry-run 1 2>&1)" "*no node can be removed*higher config_version*" "a removal is refused meanwhile"
advice=$(findings node1 corosync-edited/ remedy)
[[ $advice == *"on each node"* && $advice != *corosync-cfgtool* ]]; ok "the doctor advises no reload, which would activate the other edits"
for node in node1 node2 node3; do on $node cp /etc/pve/corosync.conf /etc/corosync/corosync.conf; done

# A starting Corosync exits while a member runs a higher version.
on node3 sh -c 'sed -i "s/config_version: .*/config_version: 800/" /etc/corosync/corosync.conf && corosync-cfgtool -R' > /dev/null
soon 60 "corosync-edited*" "the verdict reports a member that runs a local edit" findings node1 corosync-edited node=node3
on node3 touch -d '-2 minutes' /etc/corosync/corosync.conf && within 60 runs_newest node1
lab power off node2 && lab power on node2 && within 180 runs_newest node3 && within 120 lab_is_whole; ok "the edit is undone, and a rebooted node rejoins"
is "$(on node3 cat /etc/corosync/corosync.conf.edited)" "*config_version: 800*" "the edit is saved"
on node3 sh -c 'sed -i "s/config_version: .*/config_version: 801/" /etc/corosync/corosync.conf && corosync-cfgtool -R' > /dev/null &&
    lab power off node1 && lab power off node2 && lab power on node1
soon 60 "corosync-edited*" "without quorum, the verdict of that node reports the edit" findings node3 corosync-edited node=node3
on node3 touch -d '-2 minutes' /etc/corosync/corosync.conf && within 120 on node1 touch /etc/pve/from-node1; ok "and the quorum returns by itself"
lab power on node2 && within 120 lab_is_whole
for node in node1 node2 node3; do on $node sed -i 's/config_version: .*/config_version: 750/' /etc/corosync/corosync.conf; done
on node1 corosync-cfgtool -R > /dev/null
soon 60 "*no node can be removed*higher config_version*" "while all nodes run an edit, a removal is refused" on node1 pvecm delnode node9 --dry-run 1
change_conf 's/config_version: .*/config_version: 751/' && within 60 runs_newest node1 && within 60 runs_newest node3
ok "the doctor's advice keeps the edit"
on node3 sh -c 'sed -i "s/config_version: .*/config_version: 802/" /etc/corosync/corosync.conf && corosync-cfgtool -R' > /dev/null &&
    within 60 on node1 pvecm delnode node9 > /dev/null 2>&1 && on node3 touch -d '-2 minutes' /etc/corosync/corosync.conf &&
    within 60 runs_newest node3
ok "an edit is undone although the cluster has removed a node since"
version=$(($(running node1 totem.config_version) + 1))
on node3 sed -i "s/config_version: .*/config_version: $version/; s/token: .*/token: 1650/" /etc/corosync/corosync.conf &&
    change_conf '' && within 60 runs_newest node3
is "$(on node3 cat /etc/corosync/corosync.conf.edited)" "*token: 1650*" "so is one that the cluster's next change replaces"

# Corosync accepts this file in its test, but does not start with it.
within 60 on node3 test -e /var/lib/quorate/corosync.conf.started && power_off_node3 &&
    change_conf 's/^quorum {/&\n  auto_tie_breaker: 1\n  device {\n    model: net\n    votes: 1\n  }/' && within 60 runs_newest node1
lab power on node3 && within 120 on node3 touch /etc/pve/from-node3; ok "a node that cannot start with the new file falls back"
change_conf '/auto_tie_breaker/d; /device {/,/}/d' && within 60 runs_newest node3 && within 60 lab_is_whole; ok "and takes the corrected one"

power_off_node3
version=$(running node1 totem.config_version)
within 60 on node1 pvecm delnode node3;                      ok "the node is deleted while it is off"
lab power on node3
within 60 node_has_booted node3 && during 35 on node3 grep -q "config_version: $version$" /etc/corosync/corosync.conf
ok "a deleted node gets no new file"
lab power off node3
