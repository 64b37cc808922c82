# shellcheck shell=bash
# For the tests of nodes that miss a change of corosync.conf. node1 makes the changes.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

change_conf() { # SED-SCRIPT
    # shellcheck disable=SC2016 # for the host
    on node1 sh -c 'conf=/etc/pve/corosync.conf; version=$(sed -n "s/.*config_version: //p" $conf)
        sed "s/config_version: .*/config_version: $((version + 1))/; $0" $conf > /tmp/conf && cp /tmp/conf $conf' "$1"
}
running() { on "$1" corosync-cmapctl -g "$2" | sed 's/.* = //'; } # NODE KEY
runs_newest() { [ "$(running "$1" totem.config_version)" = "$(on node1 sed -n 's/.*config_version: //p' /etc/pve/corosync.conf)" ]; }
join() { on "$1" pvecm add --token "$(on node1 pvecm token)" --link0 "10.77.0.${1#node}" > /dev/null 2>&1; }
add_entry() { on node1 pvecm addnode "node$1" --link0 "10.77.0.$1" --link1 "10.77.1.$1" > /dev/null; }
power_off_node3() { lab power off node3; within 60 on node1 touch /etc/pve/without-node3; }
replace_ticket_key() { # as quorate-apid does once a day, twice
    on node1 sh -ec 'cd /etc/pve; openssl genrsa -traditional 2048 > /run/key; openssl rsa -in /run/key -pubout > /run/pub
        : > authkey.pub.old; cp /run/key priv/authkey.key; cp /run/pub authkey.pub' 2> /dev/null
}
fetch_keys() { on node3 pvecm fetch-keys --token "$(on node1 pvecm token)" 2>&1; }
rejoins() { # WHAT
    within 60 runs_newest node1 && within 60 runs_newest node2
    lab power on node3
    within 120 runs_newest node3 && within 60 lab_is_whole && during 3 lab_is_whole; ok "$1: the node rejoins"
    on node3 touch /etc/pve/from-node3;                                              ok "$1: and can write"
}
