# A row of backup-restic.sh: an unchanged VM with 14 days of backups every 15 minutes, against one with 3 backups. Both are on an
# append-only rest-server with 20 ms of latency. Each figure is the best of 5 backups, in turns.
# shellcheck shell=bash disable=SC2016,SC2154 # the host's shell expands these; backup.sh sets $dir and $QUORATE_BUILD

# far_backup VMID: prints its requests and milliseconds
far_backup() {
    n bash -c 'now() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
        before=$(wc -l < "$1") start=$(now); vzdump "$0" --storage far --quiet >&2 && echo $(($(wc -l < "$1") - before)) $(($(now) - start))' "$1" "$dir/requests"
}

rows_history() {
    local tools target=tests/unit/backup/restic-history vmid count ms
    local -A requests=() times=()
    tools=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
    { [ -x "$QUORATE_BUILD/$target" ] || ninja -C "$QUORATE_BUILD" $target > /dev/null; } &&
        n sh -c 'mkdir -p "$2/far"; setsid "$0" --no-auth --append-only --listen 127.0.0.1:8100 --path "$2/far" --log "$2/requests" > /dev/null 2>&1 &
            setsid "$1" 8101 127.0.0.1:8100 20 > /dev/null 2>&1 &' "$("$tools/tools/rest-server")" "$tools/bench/delay.py" "$dir" &&
        within 60 n curl -so /dev/null http://127.0.0.1:8100/ &&
        within 60 n pvesm add restic far --repository rest:http://127.0.0.1:8101/site --password bench --append-only 1
    for vmid in 206 207; do
        guest_create_idle node1 $vmid --virtio0 local:0.01,format=raw > /dev/null &&
            n sh -c 'dd if=/dev/urandom of="$(pvesm path "local:$0/vm-$0-disk-0.raw")" bs=1M count=2 conv=notrunc status=none' $vmid &&
            n qm start $vmid > /dev/null && far_backup $vmid > /dev/null && far_backup $vmid > /dev/null
    done
    n sh -c 'cd "$1" && "$0" "$1" ./*-vm-207-* 1341' "$(realpath "$QUORATE_BUILD/$target")" "$dir/far/site" && far_backup 206 > /dev/null
    read -r count ms < <(far_backup 207)
    echo "# with 1,341 backups that the node has not cached: $count requests, $ms ms"
    same "$(n pvesm list far --vmid 207 | grep -c backup/vm)" 1344 "a VM has 1,344 backups" || return
    for vmid in 206 207 206 207 206 207 206 207 206 207; do
        read -r count ms < <(far_backup $vmid) || { echo "Bail out! the backup of VM $vmid failed"; exit 1; }
        requests[$vmid]=$((count < ${requests[$vmid]:-$count} ? count : ${requests[$vmid]:-$count}))
        times[$vmid]=$((ms < ${times[$vmid]:-$ms} ? ms : ${times[$vmid]:-$ms}))
    done
    at_most "an unchanged VM with 1,344 backups" "${requests[207]}" 150 "${requests[206]}" requests "with 3"
    at_most "its time" "${times[207]}" 150 "${times[206]}" ms "with 3"
    n sh -c 'qm stop 206 && qm stop 207' > /dev/null
}
