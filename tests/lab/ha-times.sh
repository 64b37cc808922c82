#!/bin/bash
# The HA times change while VMs run (S61) and follow Corosync's token; a second link is added to a running cluster.
# With `long` as the second argument also: the failover under changed times, a stall, and the watchdog test.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

times_are() { on node1 pvesh get /cluster/ha/times --output-format json | holds "all(.nodes[]; $1)"; }
pids() { guest_processes 101; guest_processes 102; }
lease_losses() { on "$1" grep -c 'lost_agent_lock' /var/log/quorate/quorate-lrmd.log; }
token_runs() { on node3 corosync-cmapctl -g runtime.config.totem.token | grep -q "= $1$"; }
set_token() {
    # shellcheck disable=SC2016 # for the host
    on node1 sh -c 'conf=/etc/pve/corosync.conf; version=$(sed -n "s/.*config_version: //p" $conf)
        sed "s/config_version: .*/config_version: $((version + 1))/; s/token: .*/token: $0/" $conf > /tmp/conf
        cp /tmp/conf $conf' "$1"
}

lab_up 3 --no-cluster
is "$(on node1 pvecm create lab --link0 10.77.0.1 2>&1)" "*WARNING: *Corosync has only one link*pvecm addlink*" "create warns of one link"
for n in 2 3; do
    said=$(on "node$n" pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 "10.77.0.$n" 2>&1)
done
is "$said" "*WARNING: *Corosync has only one link*successfully added*" "so does add"
for n in 1 2; do
    on "node$n" qm create "10$n" --memory 32 --startup down=1 --args '-boot reboot-timeout=-1'
done
with_master node2 on node2 ha-manager add vm:102 && on node1 ha-manager add vm:101 &&
    within 60 ha_has_started node1 101 && within 60 ha_has_started node2 102
ok "two HA VMs run" || exit
before=$(pids)
is "$(on node1 ha-manager status)" "*times node2: tolerance 4 s*failover 8.3 s*warning *Corosync has only one link*" \
    "the status has the times and the warning"

is "$(on node1 pvecm addlink 10.77.9.0/24 2>&1)" "*no interface of node 'node1'*" "a network without addresses is refused"
is "$(on node1 pvecm addlink 10.77.0.0/24 2>&1)" "*already the address of a link*" "so is the network of link 0"
is "$(on node1 pvecm addlink node1=10.77.1.1 node2=10.77.1.2 2>&1)" "*no address*'node3'*" "and a list that omits a node"
is "$(on node3 pvecm addlink 10.77.1.0/24 2>&1)" "*node2 has 10.77.1.2*link 1 is up" "one command adds a link"
within 60 eval '! ha_says node1 "only one link"';                       ok "the warning is gone"

on node1 pvesh set /cluster/options --ha tolerance=30
within 60 times_are '.tolerance == 30 and .failover == 37.1';           ok "a tolerance reaches every lease"
within 60 times_are '.node == "node3" or .watchdog.timeout_ms == 30000'; ok "and the timeout of each open watchdog"
is "$(on node1 ha-manager status)" "*'ha: tolerance=4'*failover to 8.3 s*" "the status says what would shorten the failover"
losses="$(lease_losses node1) $(lease_losses node2)" # a busy machine may have caused some under the short tolerance
lab daemon kill node1 lrmd; lab daemon kill node2 watchdogd
lab partition node1 node2 node3 > /dev/null
sleep 5 # the fault: longer than the old tolerance
lab heal > /dev/null
within 60 lab_is_whole
same "$(lease_losses node1) $(lease_losses node2)" "$losses"            "no lease is lost in an outage of 5 s"

set_token 3000;                                                         ok "Corosync's default token is accepted"
on node1 pvesh set /cluster/options --delete ha
within 60 times_are '.tolerance == 8.5';                                ok "the tolerance follows from the token"
is "$(on node1 ha-manager status)" "*failover 12.85 s will be in force*'token: 1000'*" "the lease shrinks later, as the status says"
same "$(pids)" "$before"                                                "the VMs have run throughout"
[ "${2:-}" = long ] || exit 0

within 60 times_are '.failover == 12.85';                                ok "every lease has shrunk ($took_ms ms)"
lab power off node2
within 16 guest_runs_on 102 node1 node3;                                ok "the master's VM fails over in that time ($took_ms ms)"
same "$(guest_processes 101) $(lease_losses node1)" "${before%%$'\n'*} ${losses% *}" "the long membership change costs no other lease"

lab power on node2; within 60 lab_is_whole
set_token 1000; on node1 pvesh set /cluster/options --ha tolerance=12
within 30 times_are '.tolerance == 12' && within 30 token_runs 1000;    ok "the token is shortened without a restart"
lab power off node2; within 30 on node1 touch /etc/pve/before-stall
lab freeze node3; sleep 3.6; lab thaw node3
within 10 on node3 touch /etc/pve/after-stall;                          ok "with one node down, a stall costs no quorum ($took_ms ms)"
same "$(on node3 grep -c 'partial partition' /var/log/quorate/quorate-cfsd.log)" 0 "and is not taken for a partial partition"
is "$(on node1 pvecm addlink 10.77.2.0/24 2>&1)" "*node 'node2' is offline*" "no link is added while a node is offline"
is "$(on node1 ha-manager watchdog-test node3 2>&1)" "*would have no quorum*" "the watchdog test keeps the quorum"

lab power on node2; within 60 lab_is_whole && within 60 node_has_booted node2
is "$(on node2 ha-manager watchdog-test node1 2>&1)" "*these guests run: 101*" "it refuses a node with a VM"
is "$(on node1 ha-manager watchdog-test node2 2>&1)" "*timeout of 4 s, the watchdog reset the node within [45]*" \
    "it measures the watchdog of an empty node"
on node1 pvesh get /cluster/ha/times --output-format json | holds '.nodes[1].watchdog.source == "measured"'
ok "whose times use the result"

on node2 sh -c 'echo granularity_ms=4000 >> /etc/quorate/quorate.conf'; lab daemon restart node2 watchdogd
on node1 ha-manager relocate vm:101 node2 > /dev/null; within 60 ha_has_started node2 101
soon 10 "*node2: tolerance 12 s, watchdog reset by 17.3 s, lease 19 s*node3: tolerance 12 s, watchdog reset by 14.3 s*may fire 4 s late*" \
    "a late watchdog lengthens the lease of its node alone" on node1 ha-manager status
same "$(lab history --overlaps 101)$(lab history --overlaps 102)" ""    "no VM ran twice"
