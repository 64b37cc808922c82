#!/bin/bash
# A seeded mix of writes, discards, backups, migrations, stops, failovers, rollbacks, resizes, prunes and kills.
# After every backup, stock restic checks the repository and dumps the disks of the capture. A model of the steps says
# which disks must have been incremental, and how much of them may have been read.
#
#   SEED=1 STEPS=60 restic-seeded.sh BUILD
# VM 100 has shared disks, and VM 101 local ones. Each is backed up to two storages.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-tracking-lib.sh
. "$(dirname "$0")/restic-tracking-lib.sh"
lab_up 3
RANDOM=${SEED:-1}
echo "# SEED=${SEED:-1}"
declare -A is_running
declare -A dirty # "VMID STORAGE DRIVE" -> the MiB that may have changed; "compare"; or "either"
incrementals=0

# draw WORD...: into $drawn. Not in a subshell, whose numbers would not follow from the seed.
draw() { local words=("$@"); drawn=${words[RANDOM % $#]}; }

expect() { # METHOD STORAGES DRIVES
    local storage drive
    for storage in $2; do for drive in $3; do dirty[$vm $storage $drive]=$1; done; done
}
expect_comparison() { expect compare "one two" "${1:-scsi0 scsi1}"; }

# draw_write: into $drive and $command. It touches at most three chunks.
draw_write() {
    local range="$((RANDOM % 3500 * 4))k $((RANDOM % 400 * 4 + 4))k"
    draw scsi0 scsi1; drive=$drawn
    draw "write -q -P $((RANDOM % 255 + 1))" "write -q -P $((RANDOM % 255 + 1))" "aio_write -q -z" "discard -q"
    command="$drawn $range"
}
count_write() {
    local storage
    for storage in one two; do
        [[ ${dirty[$vm $storage $drive]} != [0-9]* ]] || dirty[$vm $storage $drive]=$((${dirty[$vm $storage $drive]} + 3))
    done
}

start() { [ -n "${is_running[$vm]}" ] || { at "$vm" qm start "$vm" > /dev/null && is_running[$vm]=1; }; }
stop() { at "$vm" qm stop "$vm" > /dev/null && is_running[$vm]=; }

step_write() { start && draw_write && io "$vm" "$drive" "$command" && count_write; }
step_stop() { step_write && stop; }

step_edit() {
    local path
    draw scsi0 scsi1; path=$(image_of "$vm" "$drawn")
    stop && at "$vm" qemu-io -f "$(format_of "$path")" -c "write -q -P $((RANDOM % 256)) $((RANDOM % 15))M 4k" "$path" &&
        expect_comparison "$drawn"
}

step_migrate() {
    local from; from=$(node_of "$vm")
    # shellcheck disable=SC2046 # names of nodes
    draw $(lab_nodes | grep -vx "$from")
    migrate "$vm" "$drawn" --online "${is_running[$vm]:-0}" || { echo "# ${log//$'\n'/$'\n# '}"; return 1; }
}

step_crash() {
    step_write && at "$vm" sh -c 'kill -KILL "$(cat "/run/qemu-server/$0.pid")"' "$vm" && within 60 guest_is_nowhere "$vm" &&
        is_running[$vm]= && expect_comparison
}

# node1 runs the checks, so it stays on.
step_failover() {
    vm=100
    step_write && { [ "$(node_of 100)" != node1 ] || migrate 100 node2 --online 1; } || return
    local node; node=$(node_of 100)
    n ha-manager add vm:100 && within 120 ha_has_started "$node" 100 && lab power off "$node" > /dev/null || return
    within 180 lab_says "*vm:100 (node[^${node#node}], started)*" n ha-manager status && within 60 guest_runs_on 100 "$(node_of 100)" &&
        n ha-manager remove vm:100 && lab power on "$node" > /dev/null && within 180 lab_is_whole &&
        within 120 node_has_booted "$node" && caught_up "$node" && expect_comparison || return
    [ "$(node_of 101)" != "$node" ] || [ -z "${is_running[101]}" ] || { is_running[101]=; vm=101 expect_comparison; }
}

step_rollback() {
    vm=100
    start && at 100 qm snapshot 100 before > /dev/null && step_write && step_backup &&
        at 100 qm rollback 100 before > /dev/null && at 100 qm delsnapshot 100 before > /dev/null && is_running[100]= && expect_comparison
}

step_resize() { draw scsi0 scsi1; at "$vm" qm disk resize "$vm" "$drawn" +1536K > /dev/null && expect_comparison "$drawn"; }

# The lock of a killed backup would delay the compaction for 30 minutes.
step_prune() {
    local id
    draw one two
    for id in 100 101; do stock "$(repository "/mnt/shared/$drawn" $id)" unlock --remove-all > /dev/null || return; done
    n pvesm prune-backups "$drawn" --vmid "$vm" --keep-last 2 > /dev/null && n pvesm compact "$drawn" > /dev/null
}

# The backup before it may have the same content, and is then as good a parent.
step_delete_parent() {
    draw one two
    [ "$(archives node1 "$drawn" "$vm" | wc -l)" -ge 2 ] || return 0
    n pvesm free "$(newest node1 "$drawn" "$vm")" > /dev/null && expect either "$drawn" "scsi0 scsi1"
}

# The worker, the helper or both are killed while the data is read.
step_kill() {
    local node output backup victims
    draw one two; storage=$drawn
    draw "worker_pid" "helper_pid" "worker_pid helper_pid"; victims=$drawn
    start && drive=scsi0 && io "$vm" scsi0 "write -q -P $((RANDOM % 255 + 1)) 2M 3M" && count_write || return
    node=$(node_of "$vm") output=$(mktemp)
    run "$node" vzdump "$vm" --storage "$storage" --bwlimit 8 > "$output" & backup=$!
    # shellcheck disable=SC2046 # process IDs
    within 120 grep -qE 'scsi0: (incremental|comparing)' "$output" && on "$node" kill -KILL $(for one in $victims; do "$one" "$node"; done)
    wait "$backup"
    ! grep -qx 'exit 0' "$output" && rm "$output" && within 120 is_released "$node" "$vm"
}

check_method() { # STORAGE DRIVE
    local expected=${dirty[$vm $1 $2]} read_mib
    case $expected in
    either) ;;
    compare) is "$log" "*$2: @(comparing|reading all data)*" "  $2 is compared" ;;
    *)
        read_mib=$(awk -v drive="$2:" '$2 == drive && $3 == "read" { print ($5 == "MiB" ? int($4 + 0.99) : $4 > 0) }' <<< "$log")
        is "$log" "*$2: incremental*" "  $2 is incremental" && incrementals=$((incrementals + 1))
        [ "$read_mib" -le "$expected" ]; ok "  with $read_mib MiB read, of at most $expected"
        ;;
    esac
    dirty[$vm $1 $2]=0
}

# A running VM also writes between the capture and the reading.
step_backup() {
    local storage drive command
    draw one one two; storage=$drawn
    draw_write
    [ -z "${is_running[$vm]}" ] || after_capture "$(io_script "$vm" "$drive" "$command")"
    back_up "$vm" "$storage"
    is "$log" "*Finished Backup*exit 0" "  VM $vm is backed up to '$storage'" || return
    check_method "$storage" scsi0; check_method "$storage" scsi1
    [ -z "${is_running[$vm]}" ] || count_write
    is_intact "$vm" "$storage"
}

add_vault one && add_vault two || exit
for vm in 100 101; do
    disks=(--scsi0 "shared:0.015625,format=qcow2,discard=on,cache=none,iothread=1" --scsi1 "shared:0.015625,format=qcow2,discard=on,cache=none")
    [ "$vm" = 100 ] || disks=(--scsi0 "local:0.015625,format=raw,discard=on" --scsi1 "local:0.015625,format=qcow2,discard=on")
    is_running[$vm]=
    n qm create "$vm" --memory 32 "${guest_idle[@]}" --scsihw virtio-scsi-single "${disks[@]}" > /dev/null && start &&
        io "$vm" scsi0 'write -q -P 1 0 14M' && io "$vm" scsi1 'write -q -P 2 0 14M' &&
        n vzdump "$vm" --storage one --quiet && n vzdump "$vm" --storage two --quiet
    ok "VM $vm has its first backups" || exit
    expect 0 "one two" "scsi0 scsi1"
done

# Each pass has every kind of step, in an order that follows from the seed.
deck=()
for ((step = 1; step <= ${STEPS:-60}; step++)); do
    [ ${#deck[@]} -gt 0 ] || deck=(backup{,,,,,,,,,} write{,,} migrate{,,,,} stop{,,} kill{,} edit crash failover rollback resize prune delete_parent)
    index=$((RANDOM % ${#deck[@]}))
    name=${deck[index]} deck=("${deck[@]:0:index}" "${deck[@]:index+1}")
    draw 100 101; vm=$drawn
    "step_$name"; ok "step $step: $name, VM $vm" || exit
done
[ "$incrementals" -ge $((${STEPS:-60} / 10)) ]; ok "$incrementals disks were backed up incrementally"
same "$(lab history --overlaps)" "" "no VM ran twice"
