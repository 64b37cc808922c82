#!/bin/bash
# pvecm shutdown during slow replication runs, backups and `ha-manager protect`; other work that overlaps.
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
# shellcheck source=tests/lab/cluster-shutdown-lib.sh
. "$(dirname "$0")/cluster-shutdown-lib.sh"
copies_lab_up 3

fill() { on "$1" qm monitor "$2" 'qemu-io -d virtio0/virtio-backend "write -q -f -s /dev/urandom 2M 8M"' > /dev/null; }
add_job() { on node1 pvesr create-local-job "$@" --schedule yearly > /dev/null; }
# The API's lowest rate would need large disks.
slow_down() { on "$1" sed -i "/^local: $2/a\\\\trate 0.05" /etc/pve/replication.cfg; }
is_syncing() { job_has "$1" "$2" '.state == "syncing"'; }
in_background() { on "$1" sh -c "setsid ${*:2} > /var/lib/vz/output 2>&1 &"; }
checksum() { on "$1" md5sum "$(paths_of "$1" "$2" disk)"; }
try_protect() { on "$1" timeout -k 2 30 ha-manager protect "$2" 2>&1 || true; }
is_in_backup() { on "$1" qm config "$2" | grep -q '^lock: backup'; }

for vmid in 100 101 102; do vm_create node1 $vmid --startup down=1 && on node1 qm start $vmid; done
add_job 100-0 node2 && add_job 101-0 node2 && add_job 102-0 node2 --sync 1 && run_job node1 100-0 && run_job node1 101-0 &&
    within 60 job_in_sync node1 102-0 && on node1 pvesr disable 102-0 && within 30 jobs_rest node1
for vmid in 100 101 102; do fill node1 $vmid; sums[vmid]=$(checksum node1 $vmid); done
on node1 qm stop 100
slow_down node1 100-0 && on node1 pvesr schedule-now 100-0 &&
    add_job 101-1 node3 --disable 1 && slow_down node1 101-1 && on node1 pvesr enable 101-1 && on node1 pvesr schedule-now 101-1 &&
    slow_down node1 102-0 && on node1 pvesr enable 102-0 &&
    within 30 is_syncing node1 100-0 && within 30 is_syncing node1 101-1 && within 30 is_syncing node1 102-0
ok "a run, a first transfer and a resynchronization are slow" || exit

vm_create node2 103 && on node2 qm start 103 && fill node2 103 && on node2 qm stop 103 &&
    in_background node2 vzdump 103 --dumpdir /var/lib/vz --bwlimit 20 && within 30 is_in_backup node2 103
ok "a stopped VM is being backed up"

guest_create_idle node3 104 --startup down=1 > /dev/null && on node3 qm start 104
# It stops last and starts first.
guest_create_idle node1 105 --startup order=1,up=25,down=10 > /dev/null && on node1 qm start 105
begin_shutdown node1 --timeout 80 && within 120 all_off node1 node2 node3; ok "the cluster powers off" || exit
power_on node2 node3 && within 90 node_has_booted node2 && within 90 node_is_quorate node2
same "$(checksum node2 100)" "${sums[100]}" "a run with a rate limit does not keep the last writes back"
same "$(checksum node2 101)" "${sums[101]}" "nor does a first transfer to another node"
same "$(checksum node2 102)" "${sums[102]}" "nor the rate limit of a synchronous job"
power_on node1 && within 120 guest_runs_on 105 node1
soon 30 "*shutdown*in progress*" "protect does not take a VM that waits for its start as stopped" try_protect node3 104
within 120 guest_runs_on 101 node1 && within 90 is_up node1; ok "the cluster comes back"
guest_is_nowhere 103; ok "the stopped VM stays stopped"
guest_runs_on 104 node3; ok "the VM that has waited runs"
soon 60 "*VM 104 is protected*" "protect does not wait for a start that has ended" try_protect node3 104

# --- a shutdown of a VM that an operation has paused ------------------------------------------------
# Stops the snapshot's worker at one journal entry after another, up to the one that announces the pause.
worker() { on node3 head -n 1 "/run/fault-$entry" 2> /dev/null; }
is_unlocked() { ! on node3 qm config 106 | grep -q ^lock; }
is_paused() { on node3 qm monitor 106 'info status' | grep -q paused; }
guest_create_idle node3 106 --virtio0 local:0.01,format=qcow2 > /dev/null && on node3 qm start 106
for entry in {1..20}; do
    in_background node3 env "LD_PRELOAD=$(realpath "$QUORATE_BUILD")/tests/lab/journal-fault.so" \
        "'JOURNAL_FAULT=$entry stop /run/fault-$entry'" qm snapshot 106 "s$entry"
    if ! within 10 worker > /dev/null || on node3 grep -q '"paused"' "/run/fault-$entry"; then break; fi
    on node3 kill -CONT "$(worker)" && within 30 during 1 is_unlocked
done
on node3 qm monitor 106 stop > /dev/null; worker > /dev/null && is_paused; ok "a snapshot has paused a VM"
(sleep 3; on node3 kill -CONT "$(worker)") &
is "$(on node3 qm shutdown 106 --skiplock 1 --forceStop 1 --timeout 10 2>&1)" "*powerdown failed*" "its guest is asked to shut down before it is killed"
wait $!

# --- a revert during a disk move --------------------------------------------------------------------
on node2 qm set 103 --description changed > /dev/null
revision=$(on node2 pvecm history qemu-server/103.conf --output-format json | jq '.[0].revision')
in_background node2 qm disk move 103 virtio0 shared --bwlimit 600
within 30 on node2 grep -q moving /var/lib/vz/output
is "$(on node2 pvecm revert "$revision" 2>&1)" "*locked (disk-move)*" "a revert is refused during a disk move"
soon 60 "*virtio0: shared:*" "the move succeeds" on node2 qm config 103
on node2 pvecm revert "$revision" > /dev/null; ok "and then the revert"

# --- maintenance that begins during a rolling update ------------------------------------------------
update_status() { on node1 pvecm rolling-update-status 2>&1 || true; }
on node1 pvesr disable 101-1 && on node1 pvesr update 100-0 --delete rate && on node1 pvesr update 102-0 --delete rate
on node1 pvesh create /cluster/rolling-update --nodes node2,node3 --reboot 0 --command true > /dev/null &&
    on node1 ha-manager crm-command node-maintenance enable node3
soon 180 "*State: done*" "an update ends" update_status
on node1 pvesh get /cluster/rolling-update --output-format json | grep -q 'stays in maintenance' && ha_says node1 'node3.*maintenance'
ok "a node that entered maintenance before its turn stays there"
