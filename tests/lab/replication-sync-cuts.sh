#!/bin/bash
# Power cuts of the source of a synchronous job, at random instants. The recovered VM has every record that it had
# reported, unless the cluster had recorded that the replica was not in sync, and always a state that its disks have had.
#   CUTS=50     how many (default 3)
#   FAULTS=LIST before each cut, the next of these; "all" for the whole list below (default: none)
#   STORAGE=S   zfs or btrfs, which a snapshot needs to stay in sync (default: files)
#   SEED=N      of the instants and gaps
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
lab_up 3 ${STORAGE:+--storage "$STORAGE"}

[ "${FAULTS:=none}" != all ] || FAULTS="killed hung full rebooted link outage migration start snapshot resync"
read -r -a faults <<< "${FAULTS//,/ }"
RANDOM=${SEED:=$$}
echo "# SEED=$SEED"

# Each begins a fault, and returns at once.
fault_none() { :; }
fault_killed() { signal_receiver "$target" KILL; }
fault_hung() { signal_receiver "$target" STOP; }
fault_full() { on "$target" sh -c 'prlimit --fsize=1 --pid "$(pgrep -f "[s]tream /replication/100-0")"'; }
fault_rebooted() { lab power reset "$target"; }
fault_link() { lab link down "$source" 1; }
fault_outage() { lab partition node1 node2 node3; }
fault_migration() { on "$source" timeout 60 qm migrate 100 "$target" --online > /dev/null 2>&1 & }
# These return when their step has begun.
fault_start() { # the cut comes during the start, or just after the guest's first write
    on "$source" kill -KILL "$(on "$source" cat /run/qemu-server/100.pid)"
    if ((RANDOM % 2)); then within 120 records_have_booted "$boots" && within 60 records_flow; else within 60 out_of_sync "$source"; fi
    boots=$(records_boots)
}
fault_snapshot() { on "$source" timeout 60 qm snapshot 100 "cut$cut" > /dev/null 2>&1 & within 30 on "$source" grep -q "^\[cut$cut\]" /etc/pve/qemu-server/100.conf; }
fault_resync() {
    on "$source" pvesr update 100-0 --rate 1 --disable 1 && within 60 on "$source" sh -c '! pgrep -f "[p]vesr run"'
    on "$source" pvesh create "/nodes/$source/qemu/100/monitor" --command "qemu-io -d virtio0/virtio-backend \"write -q -P $cut 8M 3M\"" > /dev/null
    on "$source" pvesr enable 100-0
    within 60 on "$target" grep -q '"resync"' /var/lib/quorate/replica/100/100-0.json
}

is_held() { ha_says node3 'vm:100.*recovery-held'; }
is_recovered_or_held() { records_have_booted "$boots" || is_held; }
# A migration that was committed before the cut leaves the VM running.
is_settled() { is_recovered_or_held || { guest_runs_on 100 "$target" && ha_has_started "$target" 100 && records_flow; }; }

on node1 pvesh set /cluster/options --replication secure,network=10.77.1.0/24
if [ -n "${STORAGE:-}" ]; then
    records_create node1 --virtio0 "$STORAGE:0.03125" --virtio1 "$STORAGE:0.03125,iothread=1"
else
    records_create node1 --virtio0 local:1,format=raw,cache=none --virtio1 local:1,format=qcow2,iothread=1
fi
on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 2 > /dev/null 2>&1
on node1 ha-manager add vm:100 --max-loss 0 > /dev/null 2>&1
within 120 records_have_booted 0
ok "the guest writes records" || exit

for ((cut = 1; cut <= ${CUTS:-3}; cut++)); do
    fault=${faults[(cut - 1) % ${#faults[@]}]}
    source=$(guest_node 100)
    target=node$((3 - ${source#node}))
    within 180 in_sync "$source" && within 60 ha_sees_sync node3 && within 60 records_flow
    ok "cut $cut: $source is in sync with $target" || exit
    boots=$(records_boots)
    random_sleep 6000 # across a checkpoint
    "fault_$fault"
    case $fault in
        none) ;;
        start | snapshot) random_sleep 800 ;;
        *) random_sleep $((RANDOM % 3 * 2000)) ;;
    esac
    lab power off "$source"
    lab heal
    within 180 is_settled
    ok "cut $cut, after '$fault': HA has decided" || exit
    if is_held; then
        isnt "$fault" "@(none|${STORAGE:+snapshot})" "cut $cut: the cluster had recorded: $(sync_record node3 | jq -r .reason)"
        on node3 ha-manager accept-loss vm:100
        within 120 records_have_booted "$boots"
        is "$(records_verdict)" "@(complete|lost *)" "cut $cut: the older replica is a state that the disks have had"
    elif records_have_booted "$boots"; then
        same "$(records_verdict)" complete "cut $cut: every reported record is there"
    fi
    [ "$fault" != resync ] || on node3 pvesr update 100-0 --delete rate
    lab power on "$source"
done
same "$(lab history --overlaps 100)" "" "the VM never ran twice"
