#!/bin/bash
# ha-outage.sh BUILD CASE [STORAGE]: VMs that write survive outages, and no write of a stopped VM arrives late (S30, S53 to S56).
#   beside      a QEMU without CPU time is suspended, and the node's other traffic passes; so is a VM with a hook's helper
#   switchover  an outage interrupts a migration while the VM is paused for it
#   operations  an outage interrupts a snapshot with memory, a disk move, a clone and a backup
#   load        VMS (12) VMs, OUTAGES (20) outages, LOOPS (32) busy loops during each; every second outage cuts the storage too
#   late        each way to end a VM's writes, with the storage link down for each of DOWN ("10 90") seconds; WAYS selects
# STORAGE is nfs (the default), iscsi, rbd, or for `load` also shared.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
case=${2:?a case is required} store=${3:-nfs}
directory=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME
if [ "$store" = shared ]; then lab_up 3; else lab_up 3 --storage "$store"; fi

image=$directory/shared/counter.raw
as --32 -o "$image.o" "$(dirname "$0")/../host/bed/counter.s" && ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary -o "$image" "$image.o" &&
    truncate -s 1M "$image"
ok "the boot sector is built" || exit

alive() { lab history --json | jq -c '[.[] | select(.end_ms == null) | [.vmid, .node, .pid]] | sort'; }
are_suspended() { [ "$(lab history | grep -c ' suspended$')" = "$1" ]; }
cut_cluster() { lab partition node1 node2 node3 > /dev/null; }
cut_links() { local node; for node in $(lab_nodes); do lab link down "$node" 0; lab link down "$node" 1; done > /dev/null; }
heal() { lab heal > /dev/null; within 120 lab_is_whole; }
writes_of() { on "$1" pvesh get "/nodes/$1/qemu/$2/status/current" --output-format json | jq '.diskwrite // 0'; } # NODE VMID
has_written() { [ "$(writes_of "$1" "$2")" -gt "$3" ]; }
is_writing() { within 120 has_written "$1" "$2" "$(writes_of "$1" "$2")"; } # NODE VMID

create() { # NODE VMID [more options]
    local disk=$store:0,import-from=/mnt/shared/counter.raw,format=${format:-raw}
    if [ "$store" = iscsi ]; then
        disk=iscsi:0.0.$(($2 - 100)).lun$(($2 - 100))
        within 30 dd if="$image" of="$directory/servers/iscsi/lun$(($2 - 100)).raw" conv=notrunc,nocreat status=none
    fi
    within 60 on "$1" qm create "$2" --memory 32 --vga none --tablet 0 --startup down=1 --boot order=virtio0 \
        --virtio0 "$disk,cache=none" "${@:3}"
}
protect() { on "$1" ha-manager add "vm:$2" "${@:3}" && within 120 ha_has_started "$1" "$2" && is_writing "$1" "$2"; }

case_beside() {
    local before pid
    on node1 pvesm set shared --content images,snippets
    mkdir -p "$directory/shared/snippets"
    # shellcheck disable=SC2016 # for the hook
    printf '#!/bin/sh\n[ "$2" != post-start ] || setsid sleep 3600 < /dev/null > /dev/null 2>&1 &\n' > "$directory/shared/snippets/hook"
    chmod +x "$directory/shared/snippets/hook"
    create node1 101 --hookscript shared:snippets/hook && protect node1 101 && create node1 102 && on node1 qm start 102 &&
        create node1 103 && protect node1 103 && on node1 qm suspend 103
    ok "two HA VMs and another VM are on node1" || exit
    before=$(alive)
    for pid in 101 103; do on node1 kill -STOP "$(on node1 cat /run/qemu-server/$pid.pid)"; done
    cut_cluster
    within 60 eval 'on node1 qm status 101 | grep -q ha-suspended'; ok "QEMU does not respond, and is suspended"
    on node1 pvesh get /nodes/node1/ha/self-fencing --output-format json | holds '[.suspended[].blocked] == [true, true]'
    ok "behind a block"
    is_writing node1 102; ok "the other VM reaches its storage"
    same "$(on node1 tc filter show dev vmbr0 egress)" "" "the node's own traffic is not filtered"
    for pid in 101 103; do on node1 kill -CONT "$(on node1 cat /run/qemu-server/$pid.pid)"; done
    heal; within 60 are_suspended 0 && is_writing node1 101; ok "healed: the VM writes again"
    same "$(alive)" "$before" "as the same process"
    same "$(on node1 qm status 103)" "status: paused" "the VM that its user had paused stays paused"
    # shellcheck disable=SC2016 # for the host
    soon 30 0 "QEMU has its usual priority again" on node1 sh -c 'ps -o ni= -p "$(cat /run/qemu-server/101.pid)" | tr -d " "'

    store=shared create node2 104 && protect node2 104
    soon 90 "*outage node2: a network outage kills VM 104 if*cannot be blocked*" "the status names a VM that cannot be blocked" \
        on node3 ha-manager status
    is "$(on node3 ha-manager explain vm:104)" "*a network outage kills this VM*" "and so does explain"
    isnt "$(on node3 ha-manager status)" "*kills VM 101*" "but no other VM"
}

qmp() { # VMID COMMAND [ARGUMENTS]
    on node1 python3 -S -c '
import json, socket, sys
s = socket.socket(socket.AF_UNIX); s.settimeout(5); s.connect(f"/run/qemu-server/{sys.argv[1]}.qmp"); f = s.makefile("rw")
for command, arguments in ("qmp_capabilities", "{}"), sys.argv[2:]:
    print(json.dumps({"execute": command, "arguments": json.loads(arguments), "id": 1}), file=f, flush=True)
    response = next(r for r in map(json.loads, f) if "id" in r)
print(json.dumps(response["return"]))' "$1" "$2" "${3:-{\}}"
}
migration_is() { qmp 101 query-migrate | holds ".status == \"$1\""; }

case_switchover() {
    local before task
    create node1 101 && protect node1 101; ok "the VM writes" || exit
    before=$(alive)
    on node1 pvesh set /cluster/options --bwlimit migration=32 && on node1 ha-manager migrate vm:101 node2
    within 120 migration_is active && task=$(on node1 pgrep -f '[t]ask run UPID.*migrate') && on node1 kill -STOP "$task" &&
        qmp 101 migrate-set-parameters '{"max-bandwidth": 100000000}' > /dev/null && within 60 migration_is pre-switchover
    ok "its migration is at the switchover" || exit
    cut_cluster; within 60 guest_is_suspended 101 node1; ok "it is suspended"
    on node1 kill -KILL "$task"
    heal; is_writing node1 101; ok "healed: it writes again"
    # The request still stands, so HA may repeat the migration.
    has_one_process() { alive | holds 'length == 1'; }
    within 180 has_one_process && is_writing "$(guest_node 101)" 101; ok "one process remains, and writes"
    same "$(lab history --json | jq -c '[.[] | select(.how == "started") | [.vmid, .node, .pid]]')" "$before" "the VM was not restarted"
}

status_is() { on node1 qm status "$1" --verbose | grep -qx "qmpstatus: $2"; } # VMID STATUS
begin() { on node1 sh -c 'setsid "$@" > /dev/null 2>&1 &' sh "$@"; }
is_clean() { qmp "$1" query-block-jobs | holds '. == []' && ! on node1 grep -Eq '^(lock|snapstate|vmstate):' "/etc/pve/qemu-server/$1.conf"; } # VMID

# The snapshots' tasks are held while the memory is saved, so QEMU pauses at the end of it. VM 105 is paused by its user.
case_operations() {
    local before vmid task format=qcow2
    [ "$store" = nfs ] || format=raw
    for vmid in 101 102 103 104 105; do
        create node1 $vmid && protect node1 $vmid
        ok "VM $vmid writes" || exit
    done
    before=$(alive)
    on node1 qm suspend 105 && on node1 pvesm set local --content images,backup
    for vmid in 101 105; do
        begin qm snapshot $vmid held --vmstate 1
        # shellcheck disable=SC2016 # for the host
        on node1 timeout 60 bash -c 'until ls -l /proc/$(< /run/qemu-server/$0.pid)/fd | grep -q "state-held\|quorate/volume"; do :; done
            sleep 0.02; task=$(echo /run/quorate/gates/$0/task-*); task=${task#*task-}; kill -STOP ${task%-*}' $vmid
        ok "the snapshot of VM $vmid is held"
    done
    begin qm disk move 102 virtio0 local --bwlimit 1
    begin qm clone 103 113 --full 1 --storage local --bwlimit 1
    begin vzdump 104 --storage local --bwlimit 1
    within 60 on node1 sh -c 'cd /run/quorate/operations && grep -q mirror 102/* && grep -q mirror 103/*' &&
        within 60 on node1 grep -q '^lock: backup' /etc/pve/qemu-server/104.conf
    ok "a disk move, a clone and a backup are in progress"
    cut_links; within 60 are_suspended 5; ok "all VMs are suspended"
    heal; within 60 are_suspended 0
    same "$(alive)" "$before" "healed: they are the same processes"
    # The clone and the backup run outside the gates, and may have continued.
    for task in $(on node1 pvesh get /nodes/node1/tasks --source active --output-format json | jq -r '.[] | select(.type | test("clone|vzdump")).upid'); do
        on node1 pvesh delete "/nodes/node1/tasks/$task"
    done
    for vmid in 101 102 103 104; do is_writing node1 $vmid; ok "VM $vmid writes"; done
    for vmid in 101 102 103 104 105; do within 150 is_clean $vmid; ok "VM $vmid has no lock, job or partial snapshot"; done
    within 60 status_is 105 paused; ok "the VM that its user had paused stays paused"
    on node1 qm resume 105 && is_writing node1 105; ok "and can be resumed"
    is "$(on node1 qm config 102)" "*virtio0: $store:*" "the disk is where it was"
}

# Each loop has a session of its own, so that the scheduler does not treat them as one.
load_cpus() { # SECONDS
    # shellcheck disable=SC2016 # for the host
    on node1 sh -c 'for _ in $(seq "$0"); do setsid timeout "$1" sh -c "while :; do :; done" > /dev/null 2>&1 & done' "${LOOPS:-32}" "$1"
}

case_load() {
    local before vmid round
    if [ "$store" = iscsi ]; then # the server exports each file that it finds at its start
        for vmid in $(seq "${VMS:-12}"); do truncate -s 2G "$directory/servers/iscsi/lun$vmid.raw"; done
        lab server kill iscsi > /dev/null && lab server start iscsi > /dev/null
    fi
    for vmid in $(seq 101 $((100 + ${VMS:-12}))); do create "node$((vmid % 3 + 1))" "$vmid" && protect "node$((vmid % 3 + 1))" "$vmid"; ok "VM $vmid writes" || exit; done
    before=$(alive)
    for round in $(seq "${OUTAGES:-20}"); do
        load_cpus "${LOAD_S:-20}"
        if ((round % 2)); then cut_cluster; else cut_links; fi
        sleep 8; heal; within 120 are_suspended 0
        same "$(alive)" "$before" "outage $round: no VM is restarted" ||
            grep -h 'killed' "$directory"/nodes/*/disk/var-log/quorate/quorate-lrmd.log | sed 's/^/# /'
        before=$(alive); sleep 5
    done
    grep -h 'VMs suspended:' "$directory"/nodes/*/disk/var-log/quorate/quorate-lrmd.log | sed 's/^/# /'
    for vmid in $(seq 101 $((100 + ${VMS:-12}))); do is_writing "node$((vmid % 3 + 1))" "$vmid"; ok "VM $vmid writes again"; done
}

# What the first boot of VMID has written last.
first_counter() {
    case $store in
    nfs) cat "$directory/servers/nfs/export/images/$1/vm-$1-disk-0.raw" ;;
    iscsi) head -c 1M "$directory/servers/iscsi/lun$(($1 - 100)).raw" ;;
    rbd) on node2 rbd -c /etc/pve/priv/ceph/rbd.conf export --no-progress "rbd/vm-$1-disk-0" - ;;
    esac | od -An -tu4 -j8192 -N4
}
counters() { local vmid; for vmid; do first_counter "$vmid"; done; }
counters_are() { [ "$(counters "${@:2}")" = "$1" ]; }

orphan_ports() { on node1 ss -Htn state fin-wait-1 state last-ack state closing | awk '$3 > 1 { sub(/.*:/, "", $4); print $4 }'; }

remove() { # VMID…
    local vmid node
    for vmid; do
        on node2 ha-manager remove "vm:$vmid" 2> /dev/null
        node=$(guest_node "$vmid"); within 60 on "$node" qm stop "$vmid" && within 60 on "$node" qm destroy "$vmid"
    done
}

counter_moves() { local before; before=$(first_counter "$1"); within 60 eval '! counters_are "$before" '"$1"; } # VMID
task_of() { on node1 sh -c 'cd "/run/quorate/gates/$0" && ls -d task-*' "$1" | sed -E 's/task-([0-9]+).*/\1/'; } # VMID

last_status() { on node1 pvesh get /nodes/node1/tasks --typefilter "$1" --vmid "$2" --output-format json | jq -r '.[0].status // ""'; } # TYPE VMID

# The start's task is stopped while it waits for QEMU, and the guest is continued through a second monitor.
hold_start() { # VMID
    on node1 qm set "$1" --args "-qmp unix:/run/qemu-server/test-$1.qmp,server=on,wait=off" > /dev/null
    begin qm start "$1"
    # shellcheck disable=SC2016 # for the host
    on node1 timeout 60 bash -c 'until [ -e /run/qemu-server/$0.pid ]; do :; done
        task=$(echo /run/quorate/gates/$0/task-*); task=${task#*task-}; kill -STOP ${task%-*}' "$1" &&
        within 60 qmp "test-$1" cont > /dev/null && counter_moves "$1"
}

# A disk move of the stopped VM gets a second helper, which writes where the first boot did.
begin_helper() { # VMID
    on node1 qm start "$1" && is_writing node1 "$1" && on node1 qm stop "$1" && on node1 pvesm set local --content images || return
    begin qm disk move "$1" virtio0 local --bwlimit 1
    within 60 on node1 pgrep -f "^[^ ]*qemu-img convert.*vm-$1-disk" > /dev/null || return
    # shellcheck disable=SC2016 # for the host
    begin bash -c 'echo $$ | tee /run/helper.pid > /sys/fs/cgroup/quorate.slice/u/$0/cgroup.procs || exit
        exec qemu-io -f raw -t none "$(pvesm path "$(qm config $0 | sed -n "s/^virtio0: \([^,]*\).*/\1/p")")" \
            < <(while echo "write -P $((++i % 256)) 8192 4096"; do sleep 0.2; done)' "$1"
    counter_moves "$1"
}

# The storage is behind link 0, and Corosync continues on link 1.
late_round() { # SECONDS WAY…
    local seconds=$1 ways=("${@:2}") vmids=() i vmid before
    for i in "${!ways[@]}"; do
        vmid=$((101 + i)); vmids+=("$vmid")
        create node1 $vmid && case ${ways[i]} in
            storage-loss) protect node1 $vmid --storage-loss relocate ;;
            self-fence) protect node1 $vmid ;;
            failed-start) hold_start $vmid ;;
            helper) begin_helper $vmid ;;
            *) on node1 qm start $vmid && is_writing node1 $vmid ;;
        esac
        ok "${ways[i]}: VM $vmid writes" || exit
    done
    lab link down node1 0 > /dev/null; sleep "$seconds"
    for i in "${!ways[@]}"; do
        vmid=${vmids[i]}
        case ${ways[i]} in
        stop) on node1 qm stop "$vmid" --timeout 1 ;;
        crash) on node1 kill -KILL "$(on node1 cat "/run/qemu-server/$vmid.pid")" ;;
        self-fence) lab link down node1 1 > /dev/null ;;
        failed-start) # QEMU does not respond to the task
            on node1 kill -STOP "$(on node1 cat "/run/qemu-server/$vmid.pid")" && on node1 kill -CONT "$(task_of "$vmid")"
            soon 120 "*[^K]" "the start fails" last_status qmstart "$vmid" ;;
        helper)
            daemons stop lrmd node1 # it would kill the helper
            on node1 kill -KILL "$(task_of "$vmid")"; on node1 qm unlock "$vmid"
            on node2 mv /etc/pve/nodes/node{1,2}/qemu-server/"$vmid".conf
            is "$(on node2 qm start "$vmid" 2>&1)" "*may still run on node 'node1'*" "no start while a helper outlives its task"
            on node2 mv /etc/pve/nodes/node{2,1}/qemu-server/"$vmid".conf; daemons start lrmd node1 ;;
        esac
        case ${ways[i]} in stop | crash | failed-start | helper)
            on node2 mv /etc/pve/nodes/node{1,2}/qemu-server/"$vmid".conf && within 120 on node2 qm start "$vmid" ;;
        esac
        within 180 guest_runs_on "$vmid" node2 node3 && is_writing "$(guest_node "$vmid")" "$vmid"
        ok "${ways[i]} after $seconds s: it writes on another node"
    done
    before=$(counters "${vmids[@]}")
    # TCP has backed off for up to as long as the link was down.
    heal; during "${WATCH_S:-$((seconds + 30))}" counters_are "$before" "${vmids[@]}"
    ok "${ways[*]} after $seconds s: no write of a first start arrives"
    same "$(orphan_ports)" "" "and no closed socket holds one"
    remove "${vmids[@]}"
}

# The connections that the source has closed stay cut until the VM is paused on the target.
late_migration() { # SECONDS
    local before port ports
    create node1 101 && on node1 qm start 101 && is_writing node1 101; ok "migration: VM 101 writes" || exit
    lab link down node1 0 > /dev/null; sleep "$1"
    ports=$(orphan_ports)
    on node1 nft 'add table inet test; add chain inet test out { type filter hook output priority 0; }'
    for port in $ports; do on node1 nft "add rule inet test out tcp sport $port drop"; done
    heal; is_writing node1 101 && within 120 on node1 qm migrate 101 node2 --online && is_writing node2 101 && on node2 qm suspend 101
    lab_result $? "migration after $1 s, with $(wc -w <<< "$ports") closed sockets that hold data: it writes on another node"
    same "$(orphan_ports)" "" "no closed socket of the source holds a write"
    sleep 1; before=$(counters 101)
    on node1 nft delete table inet test
    during "${WATCH_S:-$(($1 + 30))}" counters_are "$before" 101; ok "migration after $1 s: no write of the source arrives"
    remove 101
}

case_late() {
    local seconds ways
    head -c 15M /dev/urandom >> "$image" # so that a disk move lasts
    for seconds in ${DOWN:-10 90}; do
        # The ways of a group share a round; the lab has three LUNs.
        for ways in ${WAYS:-stop,crash,storage-loss failed-start,helper migration self-fence}; do
            # shellcheck disable=SC2086 # words
            if [ "$ways" = migration ]; then late_migration "$seconds"; else late_round "$seconds" ${ways//,/ }; fi
        done
    done
}

"case_$case"
is "$(lab history --overlaps)" "" "no VM ever ran twice"
is "$(grep -c 'watchdog expired' "$directory/hardware.log")" 0 "no node was reset"
