#!/bin/bash
# pvecm events and pvecm summary on three nodes: with 30 HA VMs and 300 tasks, and with ten times as many of both.
# Repeat: bench/events.sh BUILD. Fails if ten times the size takes more than ten times as long.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/../tests/lab/lib.sh"
lab_up 3 --profile steady

# grow NODE FIRST LAST: stopped HA VMs, each with ten finished tasks in the node's list
grow() {
    lab exec "$1" -- bash -es "$@" << 'SCRIPT'
mkdir -p /var/log/pve/tasks
printf -v now '%(%s)T' -1
for vmid in $(seq "$2" "$3"); do
    echo "memory: 32" > "/etc/pve/qemu-server/$vmid.conf"
    printf 'vm: %d\n\tstate stopped\n\n' "$vmid" >> /etc/pve/ha/resources.cfg
    for n in $(seq 10); do
        printf 'UPID:%s:%08X:%08X:%08X:vzdump:%d:root@pam: %08X OK\n' "$1" "$vmid" "$n" $((now - 60 * n)) "$vmid" "$now"
    done >> /var/log/pve/tasks/index
done
SCRIPT
}

has_services() { [ "$(on node1 ha-manager status | grep -c '^service.*stopped')" = "$1" ]; }

# The median of five runs, in milliseconds.
median_ms() {
    local begin
    for _ in 1 2 3 4 5; do
        begin=$(now_ms)
        on node1 "$@" > /dev/null 2>&1 || return
        echo $(($(now_ms) - begin))
    done | sort -n | sed -n 3p
}

commands=('events --limit 0' 'events --vmid 1000' summary verdict)
declare -A ms
for size in 10 100; do
    for n in 1 2 3; do caught_up "node$n" && grow "node$n" $((n * 1000 + (size == 10 ? 0 : 10))) $((n * 1000 + size - 1)); done
    within 120 has_services $((3 * size)); ok "$((3 * size)) VMs are under HA" || exit
    echo "# $(on node1 pvecm events --limit 0 --noheader 2> /dev/null | wc -l) events"
    for command in "${commands[@]}"; do
        read -ra words <<< "$command"
        ms[$command $size]=$(median_ms pvecm "${words[@]}")
    done
done
for command in "${commands[@]}"; do
    small=${ms[$command 10]} large=${ms[$command 100]}
    [ "$large" -le $((10 * small)) ]; ok "pvecm $command: $small ms, and $large ms at ten times the size"
done
