#!/bin/bash
# Another program has a replica open: a migration is refused, a synchronous replica cannot be written, and a failover ends the program.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

image() { on node1 pvesm path "$(on node1 qm config "$1" | sed -n 's/^virtio0: \([^,]*\).*/\1/p')"; }
export_replica() { # VMID FORMAT [OPTION]
    on node2 sh -c "qemu-nbd --fork -t --pid-file /run/nbd-$1.pid $3 -f $2 -k /run/$1.nbd $(image "$1") > /run/nbd.out 2>&1"
}
end_export() { on node2 pkill -F "/run/nbd-$1.pid"; }
is_unmanaged() { ! on node1 ha-manager status | grep "vm:$1"; }
cannot_migrate() { [[ $(on node1 pvecm preflight maintenance node1) == *"VM $1 will not be able to migrate"* ]]; }
is_in_sync() { job_has node1 "$1-0" '."in-sync" == 1'; }
replicated() { # VMID FORMAT JOB-OPTION…
    guest_create_idle node1 "$1" --virtio0 "local:0.004,format=$2" --start 1 > /dev/null &&
        on node1 pvesr create-local-job "$1-0" node2 "${@:3}" && within 90 job_copied_since node1 "$1-0" 0
}

replicated 100 raw --schedule 2100-01-01 && replicated 101 qcow2 --schedule 2100-01-01 &&
    replicated 102 raw --sync 1 --sync-timeout 30 && replicated 103 qcow2 --sync 1 --sync-timeout 30 &&
    within 60 is_in_sync 102 && within 60 is_in_sync 103
ok "four VMs have replicas" || exit

# One of them has another path, as in a container.
on node2 sh -c "mkdir /run/images && mount --bind /var/lib/vz/images /run/images &&
    qemu-nbd --fork -t --pid-file /run/nbd-100.pid -f raw -k /run/100.nbd /run/images/100/vm-100-disk-0.raw > /run/nbd.out 2>&1" &&
    export_replica 101 qcow2 -r
for vmid in 100 101; do
    pid=$(guest_pid $vmid)
    is "$(on node1 qm migrate $vmid node2 --online 1 2>&1)" "*qemu-nbd (process *) on node 'node2' has locked the replica*" "VM $vmid does not migrate to a locked replica"
    same "$(guest_node $vmid) $(guest_pid $vmid)" "node1 $pid" "and keeps running"
done
end_export 100 && on node1 qm migrate 100 node2 --online 1 > /dev/null 2>&1 && guest_runs_on 100 node2
ok "it migrates when the program has exited"
on node1 ha-manager add 101 2> /dev/null && within 60 ha_has_started node1 101
soon 60 "*VM 101 will not be able to migrate*another program has locked the replica on node 'node2'*" "the preflight predicts that" \
    on node1 pvecm preflight maintenance node1
on node1 qm monitor 101 'qemu-io -d virtio0/virtio-backend "write -q -f -P 2 1M 64k"' > /dev/null
is "$(on node1 pvesr run 101-0 2>&1)" "*applying the new replica*" "a run cannot apply its changes"
within 30 cannot_migrate 101 && during 15 cannot_migrate 101; ok "the prediction stands"
end_export 101
soon 60 "*VM 101 will migrate*" "until the program has exited" on node1 pvecm preflight maintenance node1
on node1 pvesr run 101-0 > /dev/null && on node1 ha-manager remove 101 && within 60 is_unmanaged 101
guest_create_idle node2 110 --args "-drive file=$(image 101),format=qcow2,if=virtio,readonly=on" --start 1 > /dev/null; pid=$(guest_pid 101)
is "$(on node1 qm migrate 101 node2 --online 1 2>&1) $(guest_pid 101)" "*VM 110 on node 'node2' has locked the replica* $pid" "another VM's lock prevents a migration too"
on node1 ha-manager add 101 2> /dev/null
soon 60 "*VM 110 has locked the replica on node 'node2'*" "and HA does not count on that replica" on node1 ha-manager what-if --fail node1
on node2 qm stop 110 > /dev/null
is "$(on node2 qm set 110 --virtio1 local:101/vm-101-disk-0.qcow2,ro=1 2>&1)" "*is the replica of a disk of VM 101*prevent a failover*" "no VM can attach a replica"

! export_replica 102 raw "" && ! export_replica 103 qcow2 ""; ok "a synchronous replica cannot be opened for writing"
# The lock of a qemu-img convert, which can get it only before the session has opened the image through QEMU.
on node2 python3 -c 'import fcntl, os, sys, time
fcntl.lockf(os.open(sys.argv[1], os.O_RDONLY), fcntl.LOCK_SH, 1, 201)
print(os.getpid(), file=open("/run/reader.pid", "w"), flush=True)
time.sleep(300)' "$(image 102)" &
reader=$!
within 30 on node2 test -s /run/reader.pid; pid=$(guest_pid 102)
is "$(on node1 qm migrate 102 node2 --online 1 2>&1)" "*python3 (process *) on node 'node2' has locked the replica*" "a reader of it prevents a migration"
same "$(guest_node 102) $(guest_pid 102) $(on node1 qm status 102 --verbose | grep qmpstatus)" "node1 $pid qmpstatus: running" "that VM keeps running too"
on node2 pkill -F /run/reader.pid; wait $reader
within 90 is_in_sync 102; ok "and is in sync when the reader has exited"
on node1 qm migrate 103 node2 --online 1 > /dev/null 2>&1 && guest_runs_on 103 node2; ok "the session's own lock prevents no migration"

# As virt-cat reads a disk.
on node1 ha-manager add 102 2> /dev/null && within 60 ha_has_started node1 101 102 &&
    on node2 sh -c "qemu-img create -q -f qcow2 -F qcow2 -b $(image 101) /run/overlay.qcow2 &&
        qemu-system-x86_64 -S -m 16 -display none -nodefaults -daemonize -drive file=/run/overlay.qcow2,if=virtio > /dev/null 2>&1"
ok "a QEMU that is no VM of the cluster reads a replica"
replicated 104 qcow2 --schedule 2100-01-01 && on node1 ha-manager add 104 2> /dev/null && within 60 ha_has_started node1 104
# A service is restarted: at once, and then just before or while QEMU starts.
on node2 sh -c "for pause in 0.1 0.1 0.45 0.5 0.6 0.8 0; do qemu-nbd -r -t -f qcow2 -k /run/104.nbd $(image 104); sleep \$pause; done > /dev/null 2>&1" &
within 30 on node2 test -S /run/104.nbd; ok "a service reads another replica"
lab power off node1 > /dev/null
within 90 guest_runs_on 101 node2 && within 90 guest_runs_on 102 node2; ok "the VMs fail over"
within 90 guest_runs_on 104 node2; ok "also the one whose reader is restarted"
