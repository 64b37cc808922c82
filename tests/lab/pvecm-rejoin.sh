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

power_off_node3
version=$(running node1 totem.config_version)
within 60 on node1 pvecm delnode node3;                      ok "the node is deleted while it is off"
lab power on node3
within 60 node_has_booted node3 && during 35 on node3 grep -q "config_version: $version$" /etc/corosync/corosync.conf
ok "a deleted node gets no new file"
lab power off node3
