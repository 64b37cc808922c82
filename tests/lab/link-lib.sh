# shellcheck shell=bash
# For the tests of Corosync's links, after lib.sh.

link_remarks() { on "$1" pvecm status | grep -E 'node[0-9]: link'; }
membership_changes() { on "$1" grep -c 'membership changed' /var/log/quorate/quorate-cfsd.log; }
link_stat() { on "$1" corosync-cmapctl -m stats -g "stats.knet.node$2.link$3.$4" | sed 's/.* //'; } # NODE PEER-ID LINK KEY
link_is() { [ "$(link_stat "$1" "$2" "$3" connected)" = "$4" ]; }                                   # NODE PEER-ID LINK 0|1

# link_carries LINK: node1 sends data to node2 over it
link_carries() {
    local before
    before=$(link_stat node1 2 "$1" tx_data_packets)
    on node1 sh -c 'for i in 1 2 3; do echo $i > /etc/pve/traffic; done' && sleep 0.5 &&
        [ "$(link_stat node1 2 "$1" tx_data_packets)" -gt "$before" ]
}

link_mode_write() { # MODE
    local node version
    version=$(on node1 sed -n 's/.*config_version: //p' /etc/pve/corosync.conf)
    on node1 sed -i "s/link_mode: .*/link_mode: $1/; s/config_version: .*/config_version: $((version + 1))/" /etc/pve/corosync.conf || return
    for node in $(lab_nodes); do
        within 60 lab_says "*= $1" on "$node" corosync-cmapctl -g totem.link_mode || return
    done
}

corosync_restart_all() {
    local node
    for node in $(lab_nodes); do
        lab daemon restart "$node" corosync && sleep 2 && within 60 lab_is_whole && caught_up "$node" || return
    done
}
