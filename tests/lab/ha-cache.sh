#!/bin/bash
# S30: a shared disk of an HA VM bypasses the host's page cache, whatever its cache mode says.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2

id=760
cached_disks() { # NODE: how many of the VM's files on shared storage are open without O_DIRECT, and how many are open
    # shellcheck disable=SC2016 # for the node
    on "$1" sh -c 'pid=$(cat "/var/run/qemu-server/$0.pid") cached=0 open=0
        for fd in $(find "/proc/$pid/fd" -lname "/mnt/shared/*" -printf "%f %l\n" | sort -uk 2 | cut -d " " -f 1); do
            open=$((open + 1))
            [ $(($(sed -n "s/^flags:\t//p" "/proc/$pid/fdinfo/$fd") & 040000)) != 0 ] || cached=$((cached + 1))
        done
        echo "$cached of $open"' "$id"
}

guest_create_idle node1 $id --virtio0 shared:0.01,cache=writeback > /dev/null && on node1 qm start $id > /dev/null
same "$(cached_disks node1)" "1 of 1" "without HA, cache=writeback uses the page cache"
is "$(on node1 ha-manager add vm:$id 2>&1)" "*virtio0: cache=writeback*shut VM $id down first*" "so HA does not take the running VM"
on node1 qm stop $id && on node1 ha-manager add vm:$id --state ignored && on node1 qm start $id > /dev/null
is "$(on node1 ha-manager set vm:$id --state started 2>&1)" "*virtio0: cache=writeback*" "nor one that it has ignored"
on node1 qm stop $id && on node1 ha-manager remove vm:$id && on node1 ha-manager add vm:$id && within 90 ha_has_started node1 $id
same "$(cached_disks node1)" "0 of 1" "HA takes the stopped VM, and starts it without that cache"
is "$(on node1 grep -rh "cache=" /var/log/pve/tasks)" "*WARN: virtio0: cache=writeback*uses cache=none*" "with a warning"
on node1 qm set $id --virtio1 shared:0.01,cache=unsafe > /dev/null
same "$(cached_disks node1)" "0 of 2" "a disk that is added later bypasses it too"
on node1 ha-manager migrate vm:$id node2 > /dev/null && within 90 ha_has_started node2 $id
same "$(cached_disks node2)" "0 of 2" "also after a migration"
on node1 ha-manager set vm:$id --state ignored && on node1 ha-manager set vm:$id --state started
ok "HA takes back a VM that runs without that cache"
on node2 ha-manager remove vm:$id && within 60 on node2 qm stop $id && on node2 qm destroy $id > /dev/null
