#!/bin/bash
# What holds a rolling update back: a command that does not end, a damaged node, a backup, a synchronous job that is not
# in sync, and a restarted VM that is not up; but not a hook script that hangs.
# Usage: rolling-update-guards.sh BUILD [CASE...]
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
cases=${*:2}
lab_up 3 --profile steady

run() { on node1 pvecm "$@" 2>&1 || true; }
update() { run rolling-update --reboot 0 "$@"; }
start() { on node1 pvesh create /cluster/rolling-update --reboot 0 "$@" > /dev/null; }
shows() { soon 180 "$1" "$2" run rolling-update-status; }
command_runs() { on node2 pgrep -fx 'sleep 999' > /dev/null; }
task() { on node2 pvesh get /nodes/node2/tasks --source active --typefilter rollingupdate --output-format json | jq -r ".[0].$1"; }
give_up() { run rolling-update-cancel > /dev/null; on node1 ha-manager crm-command node-maintenance disable node2; }
is_content() { lab_says "" findings node1 'rolling-update|maintenance'; }

for node in $(lab_nodes); do on "$node" ip link add vmbr1 up type bridge; done
guest_create_idle node2 100 --virtio0 shared:0.03125,format=raw --net0 virtio,bridge=vmbr1 > /dev/null &&
    on node2 ha-manager add vm:100 && within 90 ha_has_started node2 100
ok "an HA VM runs" || exit

case_command() {
    is "$(update --nodes node2 --timeout 2 --command '/bin/echo out$((1)); printf err$((2)) >&2; sleep 999')" \
        "*exceeded its time limit of 2 s*" "a command has a time limit"
    ! command_runs; ok "and is gone afterwards"
    soon 30 "*out1*err2"$'\n'"TASK ERROR*" "its output is in the task's log" on node2 sh -c 'cat /var/log/pve/tasks/*/*rollingupdate*'
    is "$(findings node1 'rolling-update|maintenance' node=node2)" "rolling-update?maintenance" "the verdict reports what is left"
    is "$(run rolling-update-resume --accept 1)" "*nothing to accept*" "a failed command cannot be accepted"

    on node1 pvesh create /cluster/rolling-update/resume --timeout 900 > /dev/null && within 60 command_runs &&
        on node2 pvesh delete "/nodes/node2/tasks/$(task upid)"
    shows "*command was stopped*State: failed*" "stopping the task stops the command"
    ! command_runs; ok "with its processes"

    on node1 pvesh create /cluster/rolling-update/resume > /dev/null && within 60 command_runs && on node2 kill -9 "$(task pid)"
    shows "*waiting until its command has ended*State: running*" "the command of a killed task is still supervised"
    is "$(run rolling-update-resume)" "*a rolling update is running*" "and is not started again"
    is "$(run rolling-update-cancel --force 1)" "*command was stopped*" "a forced cancellation stops it"
    ! command_runs; ok "with its processes"
    give_up && within 60 is_content && within 90 ha_has_started node2 100; ok "giving up ends both findings"
}

case_damage() {
    is "$(update --nodes node2,node3 --health-timeout 10 --command 'ip link del vmbr1; ip link set eth1 down')" \
        "*node2: the update has stopped*link 1 of node 'node2'*" "a lost link stops the update"
    on node3 ip link show vmbr1 > /dev/null && guest_runs_on 100 node1 node3; ok "the next node is untouched, and the VM stays away"
    on node2 ip link set eth1 up
    soon 120 "" "the link returns" findings node2 'link-down|link'
    is "$(update --nodes node2,node3 --health-timeout 1 --command true)" "*stopped*VM 100 can no longer run on node2*vmbr1*" \
        "the lost bridge stops a new update too"
    on node2 ip link add vmbr1 up type bridge && give_up && within 90 ha_has_started node2 100; ok "the node is repaired"
}

case_backup() {
    on node2 qemu-io -f raw -c 'write -P 7 0 30M' /mnt/shared/images/100/vm-100-disk-0.raw > /dev/null
    on node2 vzdump 100 --dumpdir /var/lib/vz --bwlimit 1000 > /dev/null 2>&1 &
    local backup=$! log
    soon 60 "*VM 100 (guest100, HA): wait for its task (backup)*" "the dry run shows a backup" update --nodes node2 --dry-run 1
    log=$(update --nodes node2 --allow-shutdown 1 --command true)
    is "$log" "*waiting for task UPID:node2:*vzdump*HA migrates VM 100*the update is done*" "the update waits for it"
    isnt "$log" "*shutting down*" "and shuts nothing down"
    wait $backup; ok "the backup succeeds"
}

case_sync() {
    guest_create_idle node3 101 --virtio0 local:0.01 > /dev/null && on node3 qm start 101 > /dev/null &&
        unit node3 stop quorate-schedd && on node3 pvesr create-local-job 101-0 node1 --sync 1
    is "$(update --nodes node1 --health-timeout 1 --command true)" "*stopped*job 101-0 is not in sync*" "a job that is not in sync stops the update"
    unit node3 start quorate-schedd
    is "$(update --nodes node3 --health-timeout 90 --command true)" "*migrating VM 101*the update is done*" "it goes on once the job is in sync"
    on node3 pvesh get /nodes/node3/replication --output-format json | holds '.[0]["in-sync"] == 1'; ok "and leaves it so"
}

case_restart() {
    guest_create_idle node2 102 --agent 1 --startup up=15,down=1 > /dev/null && on node2 ha-manager add vm:102 --probe agent,grace=900 &&
        on node2 ha-manager rules add node-affinity pinned --resources vm:102 --nodes node2 --strict 1 && within 90 ha_has_started node2 102 &&
        start --nodes node2 --allow-shutdown 1 --command true
    shows "*starting VM 102*startup delay of VM 102*probe of VM 102 has not succeeded*State: running*" "the update waits for a restarted VM"
    is "$(run rolling-update-cancel)" "*the update is cancelled*" "that wait can be cancelled"
    on node1 pvesh create /cluster/rolling-update/resume > /dev/null
    shows "*is resumed*probe of VM 102 has not succeeded*State: running*" "and continues when the update does"
    on node2 ha-manager set vm:102 --probe tcp,address=127.0.0.1,port=8006
    shows "*State: done*" "a successful probe ends it"
    on node2 ha-manager rules remove pinned
}

case_again() {
    guest_create_idle node3 103 > /dev/null &&
        on node3 ha-manager add vm:103 --probe tcp,address=127.0.0.1,port=1,grace=1,interval=60,failures=10 &&
        on node3 ha-manager rules add node-affinity stays --resources vm:103 --nodes node3 --strict 1 && within 90 ha_has_started node3 103
    is "$(update --nodes node3 --allow-shutdown 1 --health-timeout 15 --command true)" "*has stopped*probe of VM 103*" \
        "a restarted VM that stays unhealthy stops the update"
    is "$(update --nodes node1 --health-timeout 1 --command true)" "*has stopped*probe of VM 103*" "and a new update of another node"
    give_up && on node3 ha-manager set vm:103 --delete probe && on node3 ha-manager rules remove stays
}

case_accept() {
    start --nodes node1 --health-timeout 1 --command 'until test -e /run/go; do sleep 0.2; done'
    shows "*at step command*" "a command runs" && unit node1 stop quorate-netd && on node1 touch /run/go
    shows "*quorate-netd is not running*State: failed*" "a stopped service stops the update"
    is "$(run rolling-update-resume --accept 1)" "*the update is done*" "a finding can be accepted"
    unit node1 start quorate-netd
}

case_hooks() {
    local vmid
    on node2 sh -c 'mkdir -p /mnt/shared/snippets; printf "%s\n" "$1" > $0; chmod +x $0' /mnt/shared/snippets/hangs '#!/bin/sh
case "$(hostname) $1 $2" in "node2 104 pre-start" | "node2 105 post-start") ;; *) exit 0 ;; esac
mkdir "/run/hanging-$1" || exit 0; exec sleep 1000 > /dev/null 2>&1'
    for vmid in 104 105; do
        guest_create_idle node2 $vmid --hookscript shared:snippets/hangs > /dev/null && on node2 ha-manager add vm:$vmid &&
            within 60 on node2 test -e /run/hanging-$vmid
        ok "a hook script of VM $vmid hangs"
    done
    start --nodes node2 --command 'sleep 999'
    shows "*at step command*" "hanging hook scripts do not hold up the update"
    within 60 guest_runs_on 104 node1 node3 && guest_runs_on 105 node1 node3; ok "both VMs have left"
    is "$(on node2 sh -c 'cat /var/log/pve/tasks/*/*qmstart:105:*')" "*on post-start: cancelled*TASK OK*" "the start of VM 105 has succeeded"
    is "$(on node2 sh -c 'cat /var/log/pve/tasks/*/*qmigrate:105:*')" "*downtime*" "and it has migrated live"
    run rolling-update-cancel --force 1 > /dev/null
}

# The plan is made while a VM that cannot migrate is still starting.
case_late() {
    on node3 sh -c 'mkdir -p /mnt/shared/snippets; printf "%s\n" "$1" > $0; chmod +x $0; touch /run/hold' /mnt/shared/snippets/late '#!/bin/sh
[ "$2" != pre-start ] || while [ -e /run/hold ]; do sleep 0.2; done'
    guest_create_idle node3 106 --hookscript shared:snippets/late > /dev/null && on node3 ha-manager add vm:106 --state stopped &&
        on node3 ha-manager rules add node-affinity pin --resources vm:106 --nodes node3 --strict 1 &&
        on node3 ha-manager set vm:106 --state started && within 120 lab_says "*start task*" on node3 ha-manager explain vm:106
    ok "the start of a pinned VM is slow"
    start --nodes node3 --allow-shutdown 1 --command 'sleep 999'
    within 120 ha_says node1 'node3 (maintenance' && on node3 rm /run/hold
    shows "*at step command*" "the update plans again when the VM has started"
    guest_is_nowhere 106; ok "and has shut it down"
    run rolling-update-cancel --force 1 > /dev/null
}

case_bridge() {
    on node1 sh -c 'mkdir -p /mnt/shared/snippets; printf "%s\n" "$1" > $0; chmod +x $0' /mnt/shared/snippets/bridge '#!/bin/sh
[ "$2" != pre-start ] || ip link add vmbr7 up type bridge'
    guest_create_idle node1 107 --net0 virtio,bridge=vmbr7 --hookscript shared:snippets/bridge --startup down=1 --start 1 > /dev/null
    is "$(update --nodes node1 --allow-shutdown 1 --command 'ip link delete vmbr7')" "*the update is done*" "an update may remove a bridge that a hook script creates"
    guest_runs_on 107 node1; ok "and the VM runs again"
    on node1 sh -c 'qm stop 107 && qm destroy 107' > /dev/null

    for node in $(lab_nodes); do on "$node" ip link add vmbr8 up type bridge; done
    on node1 sh -c 'printf "#!/bin/sh\n" > $0; chmod +x $0' /mnt/shared/snippets/idle
    guest_create_idle node1 108 --net0 virtio,bridge=vmbr8 --hookscript shared:snippets/idle --startup down=1 --start 1 > /dev/null
    soon 60 "*VM 108 (guest108): migrate to*" "a VM with a hook script can migrate" update --nodes node1 --dry-run 1
    is "$(update --nodes node3 --allow-shutdown 1 --health-timeout 5 --command 'ip link delete vmbr8')" \
        "*node3: the update has stopped*VM 108 can no longer run on node3*vmbr8*--accept 1*" "a lost bridge that its hook does not create stops the update"
    guest_runs_on 108 node1; ok "and the VM keeps running"
    is "$(run rolling-update-resume --accept 1)" "*the update is done*" "the loss can be accepted"
    on node1 sh -c 'qm stop 108 && qm destroy 108' > /dev/null
}

case_return() {
    local vmid node
    on node1 sh -c 'mkdir -p /mnt/shared/snippets; printf "#!/bin/sh\n" > $0; chmod +x $0' /mnt/shared/snippets/idle
    for vmid in 109 110 111; do
        on node3 ip link add "vmbr$vmid" up type bridge
        guest_create_idle node3 $vmid --net0 "virtio,bridge=vmbr$vmid" --hookscript shared:snippets/idle --startup "order=$vmid,down=1" --start 1 > /dev/null
    done
    for node in $(lab_nodes); do on "$node" ip link add vmbr112 up type bridge; done
    guest_create_idle node3 112 --net0 virtio,bridge=vmbr112 --hookscript shared:snippets/idle --start 1 > /dev/null
    guest_create_idle node3 113 --start 1 > /dev/null
    soon 60 "*VM 112 (guest112): migrate to*" "some VMs can migrate" update --nodes node3 --allow-shutdown 1 --dry-run 1
    is "$(update --nodes node3 --allow-shutdown 1 --command 'ip link delete vmbr110; ip link delete vmbr112')" \
        "*VM 112*'--accept 1'*the update has stopped: cannot start VM 110*" "an update reports each VM that cannot return"
    guest_runs_on 109 node3 && guest_runs_on 111 node3 && guest_runs_on 113 node3; ok "the other VMs are back"
    on node3 ip link add vmbr110 up type bridge
    is "$(run rolling-update-resume --accept 1)" "*VM 112 stays on node[12]*the update is done*" "a VM may stay on the other node"
    guest_runs_on 110 node3 && ! on node3 test -e /etc/pve/nodes/node3/evacuated.json; ok "the repaired VM runs, and nothing is left to return"
    for vmid in 109 110 111 112 113; do on "$(guest_node $vmid)" sh -c "qm stop $vmid && qm destroy $vmid" > /dev/null; done

    for node in $(lab_nodes); do on "$node" ip link add vmbr114 up type bridge; done
    guest_create_idle node1 114 --net0 virtio,bridge=vmbr114 --net1 virtio,bridge=vmbr115 --hookscript shared:snippets/idle > /dev/null
    soon 60 "*net1*vmbr115*" "a VM lacks one of its two bridges" on node1 qm migrate 114 node3 --dry-run 1
    is "$(update --nodes node3 --health-timeout 5 --command 'ip link delete vmbr114')" \
        "*the update has stopped*VM 114 can no longer run on node3: net0*" "the loss of the other one stops an update"
    on node3 ip link add vmbr114 up type bridge
    within 60 lab_says "*the update is done*" run rolling-update-resume; ok "until it is back"
    on node1 qm destroy 114 > /dev/null
}

for name in ${cases:-command backup sync restart again accept bridge return damage hooks late}; do "case_$name"; done
same "$(lab history --overlaps)" "" "no VM ran twice"
