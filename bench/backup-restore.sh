# A row of backup-restic.sh: a full restore from a rest-server with 20 ms of latency, against `restic restore` and the sync of its
# file. Each figure is the best of 2, in turns.
# shellcheck shell=bash disable=SC2016,SC2154 # the host's shell expands these; backup.sh sets $dir, and backup-restic.sh the rest

rows_full_restore() {
    local tools backup repository round
    tools=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
    [ "$(n pvesm list vault | grep -c backup/vm/200)" -gt 0 ] || n vzdump 200 --storage vault --quiet
    n sh -c 'setsid "$0" --no-auth --listen 127.0.0.1:8102 --path "$2" > /dev/null 2>&1 &
        setsid "$1" 8103 127.0.0.1:8102 20 > /dev/null 2>&1 &' "$("$tools/tools/rest-server")" "$tools/bench/delay.py" "$repositories" &&
        within 60 n curl -so /dev/null http://127.0.0.1:8102/ &&
        within 60 n pvesm add restic distant --repository rest:http://127.0.0.1:8103/vault --password bench
    backup=$(n pvesm list distant --vmid 200 | awk 'END { print $1 }')
    repository=rest:http://127.0.0.1:8103/vault/$(n sh -c 'cd "$0/vault" && echo *-vm-200-*' "$repositories")
    for round in 1 2; do
        n sh -c 'rm -rf "$0/restored"; qm destroy 203' "$dir" > /dev/null 2>&1
        measure "restore$round" "qmrestore $backup 203 --storage local"
        measure "restic$round" "restic -q -r $repository restore latest --target $dir/restored && sync $dir/restored/*/disk.raw"
        echo "# CPU time with the server's: ${cpu_ms[restore$round]} ms, restic ${cpu_ms[restic$round]} ms"
    done
    at_most "a full restore with 20 ms of latency" $((elapsed_ms[restore1] < elapsed_ms[restore2] ? elapsed_ms[restore1] : elapsed_ms[restore2])) \
        100 $((elapsed_ms[restic1] < elapsed_ms[restic2] ? elapsed_ms[restic1] : elapsed_ms[restic2])) ms "restic restore"
    n cmp "$disk" "$(n pvesm path local:203/vm-203-disk-0.raw)"; ok "the restored disk is identical"
    n pvesm remove distant
}
