#!/bin/bash
# Power loss: the guest runs again elsewhere within 10 s, exactly once, no acknowledged data lost.
. "$(dirname "$0")/lib.sh"

lab_up 3
guest_create node3 100
on node3 ha-manager add vm:100
within 60 guest_runs_on 100 node3;                       ok "a guest under HA is started on its node"
within 60 ha_says node1 'vm:100 (node3, started)'; ok "and its manager knows"
within 90 guest_beats 100;           ok "and works"
before=$(guest_seq 100)

on node3 sh -c 'echo "lock: backup" >> /etc/pve/qemu-server/100.conf'; ok "it is locked, by a backup that is under way"

lab power off node3
within 10 guest_runs_on 100 node1 node2; ok "power loss: it runs elsewhere within 10 s ($took_ms ms)"
within 90 guest_beats 100;               ok "and works again"
[ "$(guest_seq 100)" -ge "$before" ];    ok "what it had written is there"
is "$(lab history --overlaps 100)" "" "it never ran twice"

lab power on node3
within 90 lab_is_whole;                                         ok "the node comes back"
within 60 ha_says node1 'node3 (\(idle\|active\)'; ok "and takes part in HA again"

# The lab's hosts have no cgroup cpu controller; tests/host/kernel.sh checks cpu.weight.
[ -e /proc/self/autogroup ] || exit 0
on node1 pvesm set shared --content images,snippets
lab exec node1 -- sh -c 'mkdir -p /mnt/shared/snippets; cat > $0; chmod +x $0' /mnt/shared/snippets/weight << 'HOOK'
#!/bin/sh
cut -d ' ' -f 3 /proc/self/autogroup >> /run/weights
[ "$2" != post-start ] || cut -d ' ' -f 3 "/proc/$(cat /run/qemu-server/101.pid)/autogroup" >> /run/weights
HOOK
guest_create_idle node1 101 --hookscript shared:snippets/weight && on node1 ha-manager add vm:101
soon 60 "-7 0 0" "a start by HA has a higher CPU weight, but its post-start hook and its VM do not" on node1 xargs -a /run/weights
