#!/bin/bash
# A guest that writes faster than the link carries: it stays, with the reason; or, if that is allowed, it goes
# ahead of its memory, and gets it over a broken network, too. What it has left behind never runs again.
. "$(dirname "$0")/lib.sh"

source_task() { on "$1" pkill "-$2" -f '[t]ask run UPID.*qmigrate'; } # NODE SIGNAL
says() { on "$1" grep -q "$2" /run/migrate.log; }                     # NODE PATTERN
has_no() { on "$1" true && ! on "$1" pgrep -f '[g]uest=guest100'; }
# By the second network, which is made slow when memory follows, so that this can be caught.
move() { # FROM TO
    on "$1" sh -c "rm -f /run/migrate.log; touch /run/migrate.log
        setsid qm migrate 100 $2 --online --postcopy 1 --bwlimit 3000 --migration_network 10.77.1.0/24 \
            > /run/migrate.log 2>&1 < /dev/null &"
    within 200 says "$1" 'switching to post-copy'
    within 20 on "$2" grep -q '"running"' /run/quorate/incoming-100.json &&
        on "$1" tc qdisc add dev eth1 root tbf rate 2mbit burst 32k latency 400ms
}
fast() { on "$1" tc qdisc del dev eth1 root; } # NODE

lab_up 3
guest_create node1 100 --args "$(guest_boot 100 dirty=6,400)" > /dev/null
on node1 qm start 100 > /dev/null
within 120 guest_beats 100;       ok "a guest runs, and writes much"
guest_write 100 "paid 17 EUR"
boot=$(guest_boot_id 100)

is "$(on node1 qm migrate 100 node2 --online --bwlimit 3000 2>&1)" "*does not converge*allow --postcopy*" \
    "it writes faster than it is sent, which is said"
guest_runs_on 100 node1;          ok "it stays"

move node1 node2;            ok "allowed to, it goes ahead"
fast node1
within 60 says node1 'finished successfully'; ok "its memory follows"
on node1 sed 's/^/# /' /run/migrate.log
guest_runs_on 100 node2;          ok "it runs there"
same "$(guest_boot_id 100)" "$boot" "without a new start"
is "$(guest_read 100)" "paid 17 EUR" "with its data"
has_no node1;                     ok "nothing of it is left"

# The network that it comes by breaks while memory follows, and stays broken: there is another one.
move node2 node1
lab link down node2 1
within 60 says node2 'reconnecting'; ok "cut off, it looks for another stream"
within 90 says node2 'finished successfully'; ok "and finds it ($took_ms ms)"
lab link up node2 1
fast node2
on node2 sed 's/^/# /' /run/migrate.log
within 10 guest_beats 100
same "$(guest_boot_id 100)" "$boot" "the guest goes on"

# The task that serves dies: QEMU goes on without it.
move node1 node2
source_task node1 KILL
fast node1
within 100 has_no node1;          ok "its task killed, memory still follows ($took_ms ms)"
within 60 guest_beats 100
same "$(guest_boot_id 100)" "$boot" "and the guest goes on"

# Where it runs its QEMU dies: as anywhere else. What is left of it does not come to life.
move node2 node1
within 20 on node1 pkill -KILL -f '[g]uest=guest100'
within 60 says node2 'start it there'; ok "its new QEMU killed, the log says what to do"
fast node2
within 20 guest_is_nowhere 100;   ok "and nothing of it runs"
on node1 qm start 100 > /dev/null
is "$(guest_read 100)" "paid 17 EUR" "started again, it has its data"
is "$(lab history --overlaps 100)" "" "it never ran twice"

# The link slows down at the switch, so the new QEMU waits for pages while it resumes the VM. Then the source shuts down.
boot=$(guest_boot_id 100)
on node1 sh -c "rm -f /run/migrate.log; touch /run/migrate.log
    setsid qm migrate 100 node2 --online --postcopy 1 --bwlimit 3000 --migration_network 10.77.1.0/24 > /run/migrate.log 2>&1 < /dev/null &
    timeout 200 sh -c 'until grep -q \"switching to post-copy\" /run/migrate.log; do sleep 0.02; done' &&
        tc qdisc add dev eth1 root tbf rate 1mbit burst 32k latency 400ms" &&
    within 20 on node3 test -e /etc/pve/nodes/node2/qemu-server/100.conf && on node1 pvesh create /nodes/node1/status --command shutdown
ok "the source shuts down while memory follows slowly"
within 200 node_is_off node1 && within 60 guest_beats 100
same "$(guest_boot_id 100)" "$boot" "the VM keeps running"
lab power on node1 && within 120 node_has_booted node1 && within 60 lab_is_whole && on node2 qm stop 100 &&
    on node2 qm migrate 100 node1 > /dev/null && on node1 qm start 100 > /dev/null

# The source loses power and returns. Its connection is never closed.
move node1 node2 && lab link down node1 1 && lab power off node1 && lab power on node1
within 200 has_no node2; ok "a VM whose memory is lost with its source does not hang ($took_ms ms)"
lab link up node1 1
within 120 node_has_booted node1 && within 60 on node2 qm migrate 100 node1 && on node1 qm start 100 > /dev/null
is "$(guest_read 100)" "paid 17 EUR" "and can be started again"

# Under high availability, where datacenter.cfg allows it, and over a network that stays slow to the end.
# Not of an earlier task, which has said the same.
task_says() { on "$1" find /var/log/pve/tasks -name '*qmigrate*' -newer /run/asked -exec cat {} + | grep -q "$2"; } # NODE PATTERN
is_started_on() { on node3 ha-manager status | grep -q "vm:100 ($1, started)"; }
ask_ha() { # FROM TO RATE
    on "$1" touch /run/asked
    on "$1" ha-manager migrate vm:100 "$2"
    within 200 task_says "$1" 'switching to post-copy'
    within 20 on "$2" grep -q '"running"' /run/quorate/incoming-100.json &&
        on "$1" tc qdisc add dev eth1 root tbf rate "$3" burst 32k latency 400ms
}
on node1 pvesh set /cluster/options --migration secure,network=10.77.1.0/24,postcopy=1 --bwlimit migration=3000
on node1 ha-manager add vm:100
within 60 is_started_on node1
boot=$(guest_boot_id 100)
ask_ha node1 node2 1mbit;            ok "under HA it goes ahead, too"
within 100 task_says node1 'finished successfully'; ok "slowly, its memory follows ($took_ms ms)"
fast node1
within 20 is_started_on node2;       ok "and the manager knows where it is"
same "$(guest_boot_id 100)" "$boot"  "without a new start"

# A node that stands still, or has lost its power, closes no connection.
ask_ha node2 node3 200kbit
is_new() { now=$(guest_boot_id 100) && [ -n "$now" ] && [ "$now" != "$boot" ]; } # on whichever node
lab freeze node2
within 60 is_new;                    ok "its memory lost with its node, it is started again ($took_ms ms)"
is "$(guest_read 100)" "paid 17 EUR" "with its data"
is "$(lab history --overlaps 100)" "" "it never ran twice"
lab thaw node2
