#!/bin/bash
# A4: Corosync and the daemons are restarted together, in several orders, and no VM is paused or restarted.
#
#   daemon-restarts.sh BUILD [NODES]      3 nodes by default, or 1
#
# TOLERANCE is the tolerance in seconds. TOLERANCE= keeps that of the profile `fast`, which needs a quiet machine.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

nodes=${2:-3} tolerance=${TOLERANCE-9}
lab_up "$nodes"

# steps NODE STEP…: a step is "stop|start DAEMON…". Its daemons are handled at once, and the next step waits for them all.
steps() {
    on "$1" python3 -c 'import socket, sys
for verb, *names in map(str.split, sys.argv[1:]):
    inits = [socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) for name in names]
    for init, name in zip(inits, names):
        init.connect("/run/lab/init")
        init.send((verb + (" " if name == "corosync" else " quorate-") + name).encode())
    if not all(init.recv(256).startswith(b"ok") for init in inits):
        sys.exit(1)' "${@:2}"
}
lrm_log() { on "$1" cat /var/log/quorate/quorate-lrmd.log; }
has_tolerance() { lrm_log "$1" | grep -q "ha_agent_$1_lock: tolerance $tolerance s"; }
# The watchdog's deadline moves only with a renewal that a majority has heard.
deadline() { on "$1" cat /run/quorate/deadlines | awk 'NR == 2 { print $2 }'; }
renews_since() { [ "$(deadline "$1")" -gt "$2" ]; }
is_protected() { # NODE
    local before
    before=$(deadline "$1")
    within 5 renews_since "$1" "${before:-0}" && lab_is_whole && ha_has_started "$1" "10${1#node}"
}
is_untouched() { lab history --json "10${1#node}" | holds 'length == 1 and .[0].end_ms == null and (.[0].suspended // []) == []'; }
survives() { # NAME NODE STEP…
    steps "${@:2}" && within 60 is_protected "$2" && is_untouched "$2"; ok "$1"
}

for node in $(lab_nodes | head -n 2); do guest_create_idle "$node" "10${node#node}"; done
with_master node1 on node1 ha-manager add vm:101
[ "$nodes" = 1 ] || on node1 ha-manager add vm:102
for node in $(lab_nodes | head -n 2); do within 90 is_protected "$node"; ok "an HA VM runs on $node"; done
if [ -n "$tolerance" ]; then
    on node1 pvesh set /cluster/options --ha "tolerance=$tolerance"
    for node in $(lab_nodes | head -n 2); do within 60 has_tolerance "$node"; ok "$node has a tolerance of $tolerance s"; done
fi

needrestart=("stop corosync" "stop apid crmd lrmd schedd proxyd" "stop cfsd netd watchdogd"
    "start watchdogd cfsd netd" "start corosync apid schedd" "start crmd proxyd lrmd")
survives "the master restarts all daemons in systemd's order" node1 "${needrestart[@]}"
node=node$((nodes > 1 ? 2 : 1))
survives "$node stops and starts them all at once" "$node" \
    "stop corosync cfsd crmd lrmd watchdogd" "start corosync cfsd crmd lrmd watchdogd"
survives "the LRM stops after cfsd, and starts before it" "$node" "stop cfsd" "stop lrmd" "start lrmd" "start cfsd"
survives "the LRM stops after watchdogd, and starts before it" "$node" "stop watchdogd" "stop lrmd" "start lrmd" "start watchdogd"

for each in $(lab_nodes); do unit "$each" stop quorate-crmd; done
unit "$node" stop quorate-lrmd
same "$(deadline "$node")" "" "without any CRM, an LRM that stops still disarms the watchdog"
for each in $(lab_nodes); do unit "$each" start quorate-crmd; done
survives "and its VM is protected again when it starts" "$node" "start lrmd"
[ "$nodes" != 1 ] || exit 0

on node1 ha-manager rules add node-affinity stay --resources vm:102 --nodes node2 --strict 1 &&
    on node1 ha-manager crm-command node-maintenance enable node2 && within 60 ha_says node1 '^lrm node2 (maintenance'
ok "node2 is in maintenance, with a VM that cannot leave"
steps node2 "stop lrmd"
same "$(deadline node2)" "" "its LRM exits without waiting for the VM, and disarms the watchdog"
survives "the next LRM protects the VM again" node2 "start lrmd"
within 60 ha_says node1 '^lrm node2 (maintenance'; ok "and the maintenance continues"
on node1 ha-manager crm-command node-maintenance disable node2 && on node1 ha-manager rules remove stay &&
    within 60 ha_says node1 '^lrm node2 (active'
is_untouched node1; ok "the VM on node1 has noticed none of this"

steps node2 "stop corosync" "stop lrmd" "start corosync"
was_fenced() { lab history --json 102 | holds 'length == 2 and .[0].end_ms != null and .[0].end_ms < .[1].start_ms'; }
within 120 was_fenced; ok "if no LRM returns, the VM is fenced and then runs again"
