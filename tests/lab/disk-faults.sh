#!/bin/bash
# A node whose system disk is full, read-only or hung: it gives up its roles, its VMs can leave it, and the cause is shown.
# FAULTS selects some of the three.
. "$(dirname "$0")/lib.sh"

lab_up 5 --profile steady --system-disk 256

for node in $(lab_nodes); do on "$node" mkdir /run/other-disk; done
on node1 pvesm add dir other --path /run/other-disk --content images && caught_up node2 node3 node4

has_condition() { ha_says node1 "^condition $1 (cannot-write).*$2"; } # NODE REGEX
is_healthy() { ! ha_says node1 "^condition $1 (cannot-write)"; }
master_is_not() { on node1 ha-manager status | grep '^master .*active' | grep -vq "^master $1 "; }
notified() { # TYPE REGEX
    on node1 pvesh get /cluster/notifications/history --output-format json |
        holds "any((.type // .fields.type) == \"$1\" and (.title | test(\"$2\")))"
}
make_master() {
    local others; mapfile -t others < <(lab_nodes | grep -vx "$1")
    daemons stop crmd "${others[@]}"
    within 60 ha_says node1 "^master $1 .*active"
    daemons start crmd "${others[@]}"
}
is_sender() { on "$1" grep "the cluster's notifications" /var/log/quorate/quorate-schedd.log | tail -n 1 | grep -q 'now sends'; }
another_sends() { local other; for other in $(lab_nodes | grep -vx "$1"); do ! is_sender "$other" || return 0; done; return 1; }
make_sender() {
    local others; mapfile -t others < <(lab_nodes | grep -vx "$1")
    daemons stop schedd "${others[@]}"
    within 60 is_sender "$1"
    for peer in "${others[@]}"; do on "$peer" truncate -s 0 /var/log/quorate/quorate-schedd.log; done
    daemons kill schedd "${others[@]}"
    is_sender "$1"
}
restart_node() { lab power off "$1"; lab power on "$1"; within 90 node_has_booted "$1" && within 60 lab_is_whole; }

for fault in ${FAULTS:-full read-only hang}; do
    case $fault in
        full) node=node2 id=10 cause=full ;;
        read-only) node=node3 id=11 cause=read-only ;;
        hang) node=node4 id=12 cause= ;;
    esac
    plain=${id}0 moved=${id}1 ended=${id}2 other=${id}3 replicated=${id}4 with_disk=${id}5
    for vm in "$plain" "$moved" "$ended"; do guest_create_idle "$node" "$vm" > /dev/null; done
    guest_create_idle node5 "$other" > /dev/null
    on node1 qm create "$replicated" --memory 32 --virtio0 local:0.01,format=raw > /dev/null
    on "$node" qm start "$plain" > /dev/null
    on "$node" qm create "$with_disk" --memory 32 --virtio0 other:0.01,format=raw "${guest_idle[@]}" --start 1 > /dev/null
    for vm in "$moved" "$ended" "$other"; do on node1 ha-manager add "vm:$vm"; done
    within 90 ha_has_started "$node" "$moved" "$ended" && within 60 ha_has_started node5 "$other" && make_master "$node" && make_sender "$node"
    ok "$fault: $node is the master and the notifier, and has VMs"
    pid=$(guest_pid "$ended")

    lab disk "$fault" "$node";                          ok "$fault: the disk fails"
    within 30 master_is_not "$node";                    ok "$fault: another node becomes the master ($took_ms ms)"
    within 30 another_sends "$node";                    ok "$fault: another node becomes the notifier ($took_ms ms later)"
    within 20 has_condition "$node" "$cause";           ok "$fault: the status shows the cause"
    within 30 notified node-condition "$node.*$cause"; ok "$fault: it is notified"
    found=$(on node1 pvecm doctor --output-format json)
    [ $? = 1 ] && holds "any(.findings[]; .check == \"cannot-write\" and .node == \"$node\" and .remedy != \"\")" <<< "$found"
    ok "$fault: pvecm doctor fails, with a remedy"
    if [ "$fault" = full ]; then
        on "$node" sh -c 'head -c 600000 /dev/urandom | base64 > /etc/pve/note && rm /etc/pve/note'
        ok "$fault: the node still writes to /etc/pve"
    fi
    on node1 pvesr create-local-job "$replicated-0" "$node"
    lab power off node5

    within 90 guest_runs_on "$other" node1 node2 node3 node4; ok "$fault: the VM of a node that fails meanwhile is recovered"
    isnt "$(guest_node "$other")" "$node"                    "$fault: but not onto $node"
    lab power on node5
    on "$node" timeout 90 qm migrate "$plain" node1 --online >&2 && guest_runs_on "$plain" node1
    ok "$fault: a VM migrates away"
    is "$(on node1 qm migrate "$plain" "$node" --online 2>&1)" "*node '$node' cannot write*" "$fault: but not back"
    on "$node" timeout 90 qm migrate "$with_disk" node1 --online --with-local-disks >&2 && guest_runs_on "$with_disk" node1
    ok "$fault: a VM with a local disk migrates away"
    on "$node" timeout 90 ha-manager migrate "vm:$moved" node1 >&2
    within 60 guest_runs_on "$moved" node1;             ok "$fault: so does an HA VM"
    same "$(guest_pid "$ended")" "$pid"                    "$fault: the remaining VM has kept running"
    kill -KILL "$pid"
    mapfile -t others < <(lab_nodes | grep -vx "$node")
    within 90 guest_runs_on "$ended" "${others[@]}";    ok "$fault: when it ends, it is started elsewhere ($took_ms ms)"
    within 30 notified vm-crashed "VM $ended";        ok "$fault: the end of the QEMU process is notified"
    within 60 job_has node1 "$replicated-0" '.fail_count > 0'; ok "$fault: a replication to the node fails"

    if [ "$fault" = read-only ]; then restart_node "$node"; else lab disk heal "$node"; fi
    within 60 is_healthy "$node" && within 90 lab_is_whole; ok "$fault: the condition ends with the fault"
    within 30 on "$node" sh -c 'echo x > /etc/pve/note'; ok "$fault: the node takes changes"
    for vm in "$moved" "$ended" "$other"; do on node1 ha-manager remove "vm:$vm"; done
    for vm in "$plain" "$with_disk" "$moved" "$ended" "$other"; do on "$(guest_node "$vm")" qm stop "$vm" > /dev/null; done
done

found=$(on node1 pvecm doctor --output-format json)
holds '[.findings[].check] | contains(["backup", "notification", "watchdog"])' <<< "$found"
ok "pvecm doctor finds what is missing from the setup"

lab power off node5
within 60 notified node-down node5;                   ok "a node without HA VMs that is down is notified"
is "$(lab history --overlaps)" ""                        "no VM has run twice"
