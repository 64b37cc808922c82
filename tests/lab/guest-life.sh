#!/bin/bash
# A guest's life: made, started, changed, crashed, moved by hand; what must be refused is refused.
. "$(dirname "$0")/lib.sh"

status_is() { [ "$(on "$1" qm status "$2" 2> /dev/null)" = "status: $3" ]; }
refused() { ! said=$("$@" 2>&1); }
starts_elsewhere() { on node1 mv /etc/pve/nodes/node2/qemu-server/100.conf /etc/pve/qemu-server/ && on node1 qm start 100; }

lab_up 2 # each in a gate of its own; two nodes: nothing runs with one lost

# --- made ---------------------------------------------------------------------------------------
guest_create node1 100
is "$(on node1 qm config 100)" "*virtio0: shared:100/vm-100-disk-0.raw,*size=*" "create makes the disk"
caught_up node2
refused on node2 qm create 100
is "$said" "*VM 100 already exists on node 'node1'*" "an id is taken in the whole cluster"
refused on node1 qm create 101 --scsi0 nowhere:4
is "$said" "*storage 'nowhere' does not exist*" "an unknown storage is named"
refused on node1 qm create 101 --scsi0 shared:999999999
is "$said" "*scsi0: invalid size of*" "a size that cannot be is refused"
refused on node1 qm create 101 --net0 virtio=01:00:00:00:00:01
is "$said" "*net0:*" "a group's address is refused"
refused on node1 qm config 101
is "$said" "*does not exist*" "nothing is left of what was refused"

# --- runs ---------------------------------------------------------------------------------------
on node1 qm start 100;         ok "start"
within 90 guest_beats 100;     ok "it works"
refused on node1 qm start 100
is "$said" "*VM 100 already running*" "a second start is refused"
refused on node1 qm destroy 100
is "$said" "*is running*" "a running guest is not destroyed"
on node1 qm set 100 --cores 2
is "$(on node1 qm pending 100)" "*new cores: 2*" "what QEMU cannot take waits"
for daemon in cfsd lrmd crmd apid; do lab daemon kill node1 "$daemon"; done
within 60 status_is node1 100 running; ok "it outlives every daemon"
within 60 on node1 qm set 100 --name web; ok "and is found again"
caught_up node2

# --- moved by hand, crashed ---------------------------------------------------------------------
on node2 mv /etc/pve/nodes/node1/qemu-server/100.conf /etc/pve/qemu-server/; ok "its configuration is moved while it runs"
refused on node2 qm start 100
is "$said" "*may still run on node 'node1'*qm recover*" "it is not started beside itself"
refused on node2 qm recover 100 --node-is-off node1
is "$said" "*is currently a member of the cluster*" "a node that is heard is not off"
# shellcheck disable=SC2016 # for the host's shell
on node1 bash -c 'kill -9 $(cat /run/qemu-server/100.pid)'
within 60 on node2 qm start 100; ok "after its crash the record is cleared, it starts there"
within 60 status_is node2 100 running; ok "and runs there"
is "$(on node2 qm config 100)" "*cores: 2*" "with what had waited"

# --- its host goes down ----------------------------------------------------------------------------
on node2 qm set 100 --startup down=2
lab power off node1
lab shutdown node2;                 ok "a host goes down in order, without quorum"
is "$(lab history --json 100 | jq -r '.[-1].end')" "exit" "and its guest before it"
lab power on node1; lab power on node2
within 60 on node2 qm start 100;    ok "it starts again with its host"

# --- stopped, started again ---------------------------------------------------------------------
on node2 qm stop 100;               ok "stop"
caught_up node1
starts_elsewhere;                   ok "moved back and started at once: nothing is left on the other node"
on node1 qm shutdown 100 --timeout 90; ok "shut down while it still boots: it hears the power button in the end"
on node1 qm start 100

# --- rebooted, also under HA --------------------------------------------------------------------
other_boot() { local now; now=$(guest_boot_id 100) && [ -n "$now" ] && [ "$now" != "$boot" ]; }
tells_memory() { on node1 qm status 100 --verbose | grep -q '^freemem: [1-9]'; }
within 90 guest_beats 100
within 60 tells_memory;             ok "its balloon driver tells how full its memory is"
soon 60 '*"diskwrite":[1-9]*"qmpstatus":"running"*' "the list knows what it does" on node1 pvesh get /nodes/node1/qemu --output-format json
boot=$(guest_boot_id 100)
on node1 qm set 100 --cores 1 --hotplug disk,cpu
is "$(on node1 qm pending 100)" "*new cores: 1*new hotplug: disk,cpu*" "CPUs can be plugged from the next start on"
on node1 qm reboot 100;             ok "reboot"
within 90 other_boot;               ok "it has booted again"
isnt "$(on node1 qm pending 100)" "*new*" "with what had waited"
boot=$(guest_boot_id 100)
on node1 ha-manager add vm:100
within 60 on node1 sh -c 'ha-manager status | grep -q "vm:100 (node1, started)" && ls -d /sys/fs/cgroup/*/quorate.slice/g-*/100 /sys/fs/cgroup/quorate.slice/g-*/100 2> /dev/null | grep -q .'
ok "the manager answers for it"
on node1 qm reboot 100;             ok "reboot under HA"
within 90 other_boot;               ok "it has booted again"
is "$(on node1 ha-manager status)" "*vm:100 (node1, started)*" "and the manager saw no failure"
on node1 ha-manager remove vm:100
within 60 on node1 sh -c '! ha-manager status | grep -q vm:100'
on node1 qm stop 100
on node1 qm set 100 --args '-device nonsense'
refused on node1 qm start 100
is "$said" "*nonsense*" "a failed start says why, in QEMU's words"
on node1 qm set 100 --delete args;  ok "and leaves the guest as it was"
on node1 qm set 100 --protection 1
refused on node1 qm destroy 100
is "$said" "*protection mode enabled*" "protection protects"
on node1 qm set 100 --protection 0
on node1 qm destroy 100;            ok "destroy"
is "$(on node1 pvesm list shared --vmid 100)" "Volid*VMID" "its disk goes with it"
is "$(lab history --overlaps 100)" "" "it never ran twice"
