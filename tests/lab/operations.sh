#!/bin/bash
# Every operation of the table, interrupted at each entry of its journal, and beside every other one: operations.py.
#
#   operations.sh BUILD                      a seeded sample of each part; SEED chooses another
#   operations.sh BUILD interrupt|pairs|failover [OPTIONS of operations.py]
#   operations.sh BUILD single               only the cases of operations_single.py
# One VM in four has confine: 0. One in three has dirty bitmaps for backups.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
part=${2:-sample}
more=("${@:3}")
here=$(cd "$(dirname "$0")" && pwd)
command -v restic > /dev/null || lab_skip "restic is not installed"
lab_up 3 --profile steady --storage btrfs
on node1 pvesm add restic vault --repository /mnt/shared/vault --password secret && caught_up node2
ok "a storage for incremental backups is added" || exit

cases() { # NODE KIND [options]
    on "$1" python3 -B "$here/operations.py" "$here/../../docs/reference/operations.md" \
        "$(realpath "$QUORATE_BUILD")/tests/lab/journal-fault.so" "${@:2}" --seed "${SEED:-1}" "${more[@]}" 2>&1
}

run() {
    local line count=0
    while IFS= read -r line; do
        case $line in
        "ok - "*) lab_result 0 "${line#ok - }"; count=$((count + 1)) ;;
        "not ok - "*) lab_result 1 "${line#not ok - }" ;;
        "#"*) echo "$line" ;;
        *) lab_result 1 "the generator prints: $line" ;;
        esac
    done < <(cases "$@")
    [ "$count" -gt 0 ]; ok "cases of '$2' have run"
}

# All VMs are recovered on node2, where the checks run.
fail_over() {
    is "$(cases node1 hold /mnt/shared/held.json "$@")" "" "operations are held on node1"
    lab power off node1
    run node2 recovered /mnt/shared/held.json
}

case $part in
sample)
    run node1 single --first 500
    run node1 interrupt --sample 14 --first 1000
    run node1 pairs --sample 8 --jobs 8 --first 2000
    ;;
interrupt | single) run node1 "$part" ;;
pairs) run node1 pairs --jobs 16 ;;
esac
if [ "$part" = sample ] || [ "$part" = failover ]; then
    on node1 ha-manager crm-command node-maintenance enable node3 > /dev/null
    [ "$part" != sample ] || fail_over --sample 4 --first 3000
    for entry in $([ "$part" != failover ] || echo "${ENTRIES:-$(seq 2 12)}"); do
        fail_over --entry "$entry" --first $((3000 + 100 * entry))
        lab power on node1 && within 120 lab_is_whole && within 60 node_has_booted node1 && within 60 ha_says node2 'lrm node1 (idle\|lrm node1 (active'
        ok "node1 returns"
    done
fi
same "$(lab history --overlaps)" "" "no VM ran twice"
