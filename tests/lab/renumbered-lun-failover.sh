#!/bin/bash
# HA never starts a VM on another disk, whether or not the VM's lost node had noticed the renumbering.
# shellcheck source=tests/lab/lun-lib.sh
. "$(dirname "$0")/lun-lib.sh"
lab_up 3
n pvesh set /cluster/options --ha tolerance=6

create() { # VMID LUN
    on node3 qm create "$1" --memory 16 --vga none --virtio0 "$2" > /dev/null &&
        on node3 ha-manager add "vm:$1" --max_restart 0 --max_relocate 0
}
has_booted_again() { [ "$(n od -An -tu4 -j 4096 -N 4 $work/aaaa)" -gt 1 ]; }
writes_to() { [ "$(n od -An -tu4 -j 8192 -N 4 "$work/$1")" -gt 0 ]; }
home_of() { n sh -c "ls /etc/pve/nodes/*/qemu-server/$1.conf" | cut -d/ -f5; }
waits() { lab_says "*is another disk now*" n ha-manager explain "vm:$1" && [ "$(home_of "$1")" != node3 ]; }

# The other disks boot too, and would then write to themselves.
target_start && n sh -ec "cd $work; cp boot eeee; truncate -s 1M eeee; for f in bbbb cccc dddd ffff; do cp eeee \$f; done" &&
    map 3 eeee && caught_up node3 &&
    create 100 direct:lun1 && create 101 direct:lun2 && create 102 "$(n pvesm list san | grep -o '^san:0.0.3.scsi-[^ ]*')" &&
    within 60 counter_exceeds 0 && within 60 writes_to cccc && within 60 writes_to eeee
ok "three HA VMs write to their LUNs" || exit

within 30 unmap 1 && within 30 lab_says io-error state 100 node3 && map 1 bbbb
soon 30 "*qm disk accept 100*" "the node notices one renumbering" findings node1 vm-paused vmid=100 reason remedy command
is "$(n pvecm preflight maintenance node3)" "*VM 100 will stay on node3*qm disk accept 100*" "the preflight promises no migration"
is "$(n ha-manager what-if --fail node3 | grep 'VM 100 would not')" "*another disk*" "and what-if no recovery"
is "$(on node3 qm migrate 100 node2 --online 1 2>&1)" "*another disk*" "a migration is refused"

lab power off node3 && within 30 unmap 2 && map 2 dddd && within 30 unmap 3 && map 3 ffff
for vmid in 100 101 102; do within 90 waits $vmid; ok "VM $vmid waits on another node, and HA says why"; done
during 30 lab_says "" n sh -c 'ha-manager status | grep -w error; true'; ok "no attempt is spent"
! writes_to bbbb && ! writes_to dddd && ! writes_to ffff; ok "the other disks are untouched"
is "$(findings node1 disk-fault/start vmid=101 reason remedy command)" "*qm disk accept 101*" "the verdict says why"

unmap 1 && map 1 aaaa && within 60 has_booted_again; ok "a VM starts by itself when its disk is back"
advice() { n ha-manager explain "vm:$1" | grep -oE "qm (disk accept $1 virtio0 [0-9a-f]+|set $1 --virtio0 '[^']*')" | head -1; }
n sh -c "$(advice 101)" && within 60 writes_to dddd; ok "or on the other disk after the printed command"
on "$(home_of 102)" sh -c "$(advice 102)" > /dev/null && within 60 writes_to ffff; ok "also if the volume's name has the WWID"
