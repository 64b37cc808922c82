#!/bin/bash
# Synchronous replication as an administrator uses it: the job, operations on its VM, faults of the target, failovers.
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
lab_up 3

records_create node1 --virtio0 local:1,format=raw,cache=none,iothread=1 --virtio1 local:1,format=qcow2
on node1 pvesr create-local-job 100-0 node2 > /dev/null 2>&1
within 60 job_copied_since node1 100-0 0
is "$(on node1 pvesr update 100-0 --sync-timeout 0 2>&1)" "*sync-timeout*" "a timeout of 0 is refused"
on node1 pvesr update 100-0 --sync 1 --sync-timeout 3
within 60 in_sync node1
ok "an existing job of a stopped VM becomes synchronous"
is "$(on node1 pvesr create-local-job 100-1 node3 --sync 1 2>&1)" "*already has the synchronous job '100-0'*" "a VM has only one"
resyncs node1 "the VM starts, and gets in sync" on node1 ha-manager add vm:100 --max-loss 0 || exit
is "$(on node1 pvesr status)" "*100-0*OK, in sync*" "pvesr shows that"
within 30 ha_sees_sync node3
ok "and so does HA"
is "$(on node3 ha-manager what-if --fail node1 2>&1)" "*in sync: no write is lost*" "what-if predicts no loss"

# --- faults of the target and of our processes ---------------------------------------------------
first=$(records_newest)
signal_receiver node2 STOP
within 30 lab_says '*did not respond within 3 s*' sync_record node3
ok "a target that hangs: the cluster records that the replica is not in sync"
within 60 in_sync node1 && within 30 records_flow
ok "the VM continues, and a new receiver takes over"
[ "$(records_longest_ms "$first")" -ge 2000 ]
lab_result $? "a write has waited for the target ($(records_longest_ms "$first") ms)"
is "$(on node1 pvesr log 100-0)" "*incremental sync*" "only the changes were sent"
resyncs node1 "the receiver is killed" signal_receiver node2 KILL
resyncs node1 "the session on the source is killed" on node1 pkill -KILL -f 'pvesr run 100-0'
session=$(sync_session node1)
lab daemon restart node1 schedd; lab daemon restart node2 apid; lab daemon restart node2 proxyd; lab daemon restart node1 cfsd
within 30 node_is_quorate node1 && on node1 vzdump 100 --storage local --mode snapshot > /dev/null 2>&1
ok "a backup"
on node1 pvesr create-local-job 100-1 node3 > /dev/null 2>&1 && within 60 job_copied_since node1 100-1 0
ok "a scheduled job to another node"
within 30 records_flow
same "$(sync_session node1)" "$session" "neither they nor restarts of other daemons end the session"

# --- operations ----------------------------------------------------------------------------------
resyncs node1 "a resize" on node1 qm resize 100 virtio0 +64M
resyncs node1 "a disk is plugged in" on node1 qm set 100 --virtio2 local:1
on node1 pvesr update 100-1 --rate 1 && on node1 pvesr schedule-now 100-1
within 60 on node1 pgrep -f 'pvesr run 100-1'
ok "the scheduled job runs"
resyncs node1 "the disk is unplugged meanwhile" on node1 qm set 100 --delete virtio2
on node1 pvesr delete 100-1 > /dev/null
resyncs node2 "a live migration to the target reverses the job" on node1 qm migrate 100 node2 --online
echo "# in sync $took_ms ms after the migration"

# --- failovers -----------------------------------------------------------------------------------
within 30 ha_sees_sync node3
boots=$(records_boots)
lab power off node2
within 120 records_have_booted "$boots" && guest_runs_on 100 node1
ok "after a power cut the VM runs on the replica that was in sync"
same "$(records_verdict)" complete "with every record that it had reported"
soon 30 "*which was in sync: no write is lost*" "HA reports that" on node1 ha-manager explain vm:100
is "$(on node1 pvesr status)" "*100-0*node2*out of sync since*" "the job has reversed, and is not in sync"
lab power on node2
within 120 in_sync node1
ok "it is in sync when the old source returns"
same "$(on node2 pvesr diverged list --output-format json)" "[]" "which has no diverged data"

session=$(sync_session node1)
lab partition node1 node2 node3
within 30 guest_is_suspended 100 node1
lab heal
within 90 in_new_session node1 "$session" && within 60 records_flow
ok "after a total outage the VM continues, and gets in sync"
same "$(records_boots)" $((boots + 1)) "without a restart"

first=$(records_newest)
lab shutdown node2
within 30 out_of_sync node1 && within 30 records_flow
lab_result $? "the target shuts down: the VM continues (longest write: $(records_longest_ms "$first") ms)"
lab power off node1
lab power on node2
within 120 ha_says node3 'vm:100.*recovery-held'
ok "max-loss 0 holds a recovery from a replica that is not in sync"
on node3 ha-manager accept-loss vm:100
within 120 records_have_booted $((boots + 1))
is "$(records_verdict)" "lost *" "with the loss accepted, the VM starts from an older state that its disks had"
same "$(lab history --overlaps 100)" "" "it never ran twice"
