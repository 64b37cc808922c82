#!/bin/bash
# A node that boots without quorum keeps the last change of the firewall, which its /etc/pve does not show yet.
# Its rules also follow a corosync.conf that it has missed.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/firewall-lib.sh
. "$(dirname "$0")/firewall-lib.sh"
firewall_lab_up 3 --profile steady

cluster_fw() { on node1 cat /etc/pve/firewall/cluster.fw; }
status() { on node1 pve-firewall status 2>&1; }
open_ports() { reaches node1 outside host tcp 80 81 82; }
has_read_files() { on node1 pvesh get /cluster/firewall/status --output-format json | holds '.[0].applied > 0'; }
power() { local node; for node in "${@:2}"; do lab power "$1" "$node"; done; } # on|off NODE…
boot_node1() { power on node1 && within 60 node_has_booted node1 && within 60 has_read_files; }
boot_others() { power on node2 node3 && within 90 lab_is_whole && caught_up node1 node2 node3 && enforced node1 node2 node3; }

# lose_power_after PATH 0|1: sets its option `enable` as the last write, cuts all power, and boots node1 alone.
# It retries if a daemon has written later, because /etc/pve then shows the change.
lose_power_after() {
    local text
    for _ in 1 2 3; do
        change node1 set "$1" --enable $((1 - $2)) && change node1 set "$1" --enable "$2" && text=$(cluster_fw) &&
            power off node1 node2 node3 && boot_node1 || return
        [ "$(cluster_fw)" = "$text" ] || return 0
        boot_others || return
    done
    return 1
}

write node1 firewall/cluster.fw '[OPTIONS]' 'enable: 0' 'policy_out: DROP' '[RULES]' 'IN ACCEPT -p tcp -dport 80' \
    'IN ACCEPT -p tcp -dport 81' 'OUT ACCEPT -dest 198.51.100.0/24' 'OUT ACCEPT -dest 10.77.0.254'
within 30 on node1 test -e /etc/pve/firewall/.good/cluster.fw

# --- the firewall was enabled
lose_power_after /cluster/firewall/options 1;   ok "node1 boots alone, and /etc/pve lacks the change that enabled the firewall"
same "$(open_ports)" "80 81"                    "the host is filtered"
is "$(status)" "Status: enabled/running*node1: behind*saved*" "the status reports the saved rules"
on node1 test -s /var/lib/quorate/firewall.nft; ok "the rules for the next boot are kept"
on node1 pve-firewall stop
same "$(open_ports)" "80 81 82"                 "pve-firewall stop works"
on node1 pve-firewall start > /dev/null
same "$(open_ports)" "80 81"                    "and so does start"
on node1 nft flush ruleset
soon 30 "80 81" "flushed rules are restored" open_ports
daemons restart netd node1 && within 60 has_read_files
same "$(open_ports)" "80 81"                    "a restart of quorate-netd keeps them"
power off node1 && boot_node1
same "$(open_ports)" "80 81"                    "and so does another boot"
boot_others
is "$(status)" "Status: enabled/running"$'\n'"node1: current*" "with quorum the node follows /etc/pve"

# --- a rule was disabled, and corosync.conf changes while the node is off
lose_power_after /cluster/firewall/rules/1 0;   ok "/etc/pve lacks the change of a rule"
same "$(open_ports)" 80                         "the change is in force"
power off node1 && power on node2 node3 && caught_up node2 node3
# shellcheck disable=SC2016 # for the host
on node2 sh -ec 'conf=/etc/pve/corosync.conf; version=$(sed -n "s/.*config_version: //p" $conf)
    sed "s/config_version: .*/config_version: $((version + 1))/; s/linknumber: \([01]\)/&\n    mcastport: 550\1/" $conf > /tmp/conf
    cp /tmp/conf $conf'
for node in node2 node3; do within 30 on "$node" grep -q "mcastport: 5501" /etc/corosync/corosync.conf; done
caught_up node2 node3 && power off node2 node3 && boot_node1
on node1 cp /etc/corosync/corosync.conf /tmp/old.conf
lab exec node1 -- tee /etc/corosync/corosync.conf > /dev/null <<< "$(on node1 awk \
    '/config_version:/ { $2++ } { sub(/addr: 10.77.1.2$/, "addr: 10.77.1.12") } 1' /tmp/old.conf)"
soon 30 "*10.77.1.12*" "the rules accept a new address in the host's corosync.conf" on node1 nft list set inet quorate builtin.nodes.v4
same "$(open_ports)" 80                         "and keep the change"
on node1 cp /tmp/old.conf /etc/corosync/corosync.conf
boot_others;                                    ok "the node rejoins a cluster whose Corosync ports have changed"
same "$(open_ports)" 80                         "with the same rules"

# --- a change with a timer, and no quorum when that ends: the other nodes could have confirmed it
on node1 pvesh set /cluster/firewall/rules/1 --enable 1 --revert-after 10 && power off node2 node3 && sleep 11
same "$(open_ports)" "80 81"                    "a change is not undone without quorum"
boot_others
soon 30 80 "it is undone when quorum returns" open_ports

# --- the firewall was disabled
lose_power_after /cluster/firewall/options 0;   ok "/etc/pve lacks the change that disabled the firewall"
same "$(open_ports)" "80 81 82"                 "the firewall stays off"
is "$(status)" "Status: disabled/*"             "and the status reports that"

# --- repairs without the other nodes
unit node1 stop quorate-cfsd
on node1 sh -c 'setsid quorate-cfsd -f -l > /dev/null 2>&1 &'
within 30 on node1 pvesh set /cluster/firewall/options --enable 1 --policy_in REJECT
soon 30 80 "a change in local mode takes effect" open_ports

# --- a copy that is of no use
copy=/var/lib/quorate/firewall-files.json
copy_is_current() { on node1 cat $copy | holds '.sequence < 1000000 and (.files["firewall/cluster.fw"].text | test("REJECT"))'; }
for kind in missing damaged foreign; do
    unit node1 stop quorate-netd
    case $kind in
    missing) on node1 rm $copy ;; # as after an upgrade from 0.4.0
    damaged) on node1 truncate -s 20 $copy ;;
    foreign) on node1 sed -i 's/"sequence":/&1000000/' $copy ;; # as after the restore of an older database
    esac
    unit node1 start quorate-netd && enforced node1 && copy_is_current; ok "a $kind copy is replaced"
done
