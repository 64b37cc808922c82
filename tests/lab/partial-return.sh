#!/bin/bash
# A node that has stepped back from a partial partition returns as soon as a quorate ring can form.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

writes() { on "$1" timeout 2 touch "/etc/pve/probe-$1" 2> /dev/null; }
is_away() { on "$1" test -e /run/quorate/stepped-back; }
step_backs() { for node in $(lab_nodes); do on "$node" cat /var/log/quorate/quorate-cfsd.log; done | grep -c 'it stays out'; }
# Sets $away and $other to the two ends of the cut. Writes keep the ring busy, as lease renewals would.
one_is_away() {
    writes node3
    if is_away node1; then away=node1 other=node2; elif is_away node2; then away=node2 other=node1; else return 1; fi
}

lab_up 3
for seconds in 3 8; do
    lab partition node1 node2 node3 > /dev/null; sleep $seconds; lab heal > /dev/null
    within 20 lab_is_whole;                         ok "whole after a total outage of $seconds s ($took_ms ms)"
done
echo "# $(step_backs) nodes stepped back meanwhile"

lab partition node1 node2 > /dev/null
within 20 one_is_away && within 20 writes "$other"; ok "one end of a cut steps back, and the others have quorum"
lab power off "$other"
within 15 writes "$away";                           ok "it returns when the other end dies ($took_ms ms)"

lab power on "$other"; within 30 node_has_booted "$other"
within 15 one_is_away && within 15 writes node3 && during 5 writes node3
ok "a node that boots into the cut does not block the cluster"

lab daemon kill "$away" cfsd
within 20 eval '! is_away node1 && ! is_away node2'
within 20 one_is_away && within 20 writes node3 && during 3 writes node3
ok "after a restart of cfsd the cut is settled again"
lab heal > /dev/null
within 20 lab_is_whole;                             ok "whole soon after the cut has healed ($took_ms ms)"
