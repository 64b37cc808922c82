#!/bin/bash
# HA on two nodes when one is lost: without a witness, with one, and with power devices. node3 is no
# member: it is the third host.
. "$(dirname "$0")/lib.sh"

admission() { on node1 ha-manager status | grep "^admission"; }
absorbs() { admission | grep -q "survive the loss of any one node"; }
is_member() { lab status --json | jq -e --arg node "$1" '.nodes[] | select(.node == $node) | .member and .quorate'; }
has_log() { on "$1" grep -q "$2" /var/log/quorate/quorate-crmd.log; }

lab_up 3 --no-cluster
on node1 pvecm create pair --link0 10.77.0.1 --link1 10.77.1.1 > /dev/null 2>&1 &&
    on node2 pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 10.77.0.2 --link1 10.77.1.2 > /dev/null 2>&1
ok "a cluster of two"
within 20 on node2 pvesm add dir shared --path /mnt/shared --shared 1 --content images
ok "a storage that both have"

# --- without a witness -------------------------------------------------------------------------
guest_create node1 100
is "$(on node1 ha-manager add vm:100 2>&1)" "*two nodes need a witness*" "who puts a guest under HA is warned"
within 60 guest_runs_on 100 node1;    ok "it runs on node1"
pid=$(guest_pid 100)
lab power off node2
within 15 guest_is_suspended 100 node1; ok "node2 is lost: the VM on node1 is suspended ($took_ms ms)"
is "$(on node1 pvecm expected 1 2>&1)" "*missing node2*pvecm recover --lost*" "'expected 1' changes nothing, and says what does"
lab power on node2
within 90 guest_runs_on 100 node1;    ok "node2 is back, and so is the guest ($took_ms ms)"
same "$(guest_pid 100)" "$pid"        "as the same process"

# --- with one ----------------------------------------------------------------------------------
STATE=/var/lib/quorate/witness
token=$(on node3 quorate-witnessd --state "$STATE" setup 10.77.0.3)
on node3 sh -c "setsid quorate-witnessd --state $STATE > /tmp/witness-$LAB_NAME.log 2>&1 < /dev/null &"
on node1 pvecm qdevice setup "$token" > /dev/null 2>&1; ok "a witness is set up"
within 20 absorbs;                    ok "now the manager says that any one node may fail"
lab power off node2
during 12 guest_runs_on 100 node1;    ok "node2 is lost: the guest on node1 runs on"
lab power on node2
within 60 is_member node2;           ok "node2 is back"
on node1 ha-manager migrate vm:100 node2 > /dev/null
# node1 shall still be waiting to hear that it has arrived.
within 60 on node1 grep -rq 'starting online/live migration' /var/log/pve/tasks && lab daemon stop node2 apid
within 60 guest_runs_on 100 node2;    ok "the guest moves to node2"
lab power off node2
within 20 guest_runs_on 100 node1;    ok "node2 is lost with the guest: it runs on node1 ($took_ms ms)"
lab power on node2
within 60 is_member node2;           ok "node2 is back"

# --- and power devices -------------------------------------------------------------------------
secret=$(sed -n 's/^bmc_secret=//p' "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/lab.conf")
on node1 sh -c "mkdir -p /etc/pve/ha && printf '%s\n' 'device power2 fence_quorate_lab ip=10.77.0.254 ipport=6230 password=$secret' 'connect power2 node=node2 plug=node2' > /etc/pve/ha/fence.cfg"
on node1 ha-manager fence-test node2 > /dev/null 2>&1
ok "the device of node2 passes its test: the witness lets node1 say that it is gone"
within 60 is_member node2;           ok "node2 is back"
on node1 ha-manager migrate vm:100 node2 > /dev/null
within 60 guest_runs_on 100 node2;    ok "the guest moves to node2"
lab power off node2
within 15 guest_runs_on 100 node1;    ok "node2 is lost: the guest runs on node1 ($took_ms ms)"
has_log node1 'node2: its fence device confirms that the power is off'; ok "for the device had said that node2 is off"
is "$(lab history --overlaps 100)" "" "it never ran twice"
