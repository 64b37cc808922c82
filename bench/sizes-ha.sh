# shellcheck shell=bash
# Rows of sizes.sh: 10,000 HA resources with options and comments. PROFILE=steady suits a busy machine.
# shellcheck disable=SC2016 # the host's shell expands these

# The one VM that runs is on node3, and the last by its name. node1 is the master.
resources_cluster() { # COUNT
    lab_up 3 --profile "${PROFILE:-fast}"
    must guest_create_idle node3 999
    must with_master node1 on node1 ha-manager add vm:999
    must within 90 ha_has_started node3 999
    must add_stopped_resources 10001 $((10000 + $1 - 1))
    must within 300 resources_are_stopped $(($1 - 1)) node1 node2 node3
    sleep 10
}

failover_ms() { # COUNT; sets ms
    resources_cluster "$1"
    must lab power off node3
    must within 120 guest_runs_on 999 node1 node2
    # shellcheck disable=SC2154 # of `within`
    ms=$took_ms
    must within 300 resources_are_stopped $(($1 - 1)) node1 node2
    echo "# $1 resources: the stopped ones follow $took_ms ms later"
    master_kept_lease
    power_off_all
}

master_kept_lease() {
    same "$(on node1 grep -c lost_manager_lock /var/log/quorate/quorate-crmd.log)" 0 "the master has kept its lease"
}

row_ha-failover() {
    local ms few
    failover_ms 10
    few=$ms
    must lab down
    failover_ms 10000
    ratio "$ms" "$few" 150 "ms from a power cut until the VM runs elsewhere, 10,000 HA resources against 10"
}

status_cpu_ms() {
    for _ in 1 2 3; do
        on node2 bash -c 'TIMEFORMAT="%U %S"; time ha-manager status > /dev/null' 2>&1 | awk 'END { printf "%d\n", ($1 + $2) * 1000 }'
    done | least
}

lrm_cpu_ms() { on node3 awk '{ print ($14 + $15) * 10 }' "/proc/$(daemon_pid node3 quorate-lrmd)/stat"; }

# One process writes: with so many resources, `ha-manager set` cannot run five times a second.
lrm_share() { # TEXT FILE OLD NEW: replaces the first OLD in the file, 50 times; {} in NEW counts
    local before began=$SECONDS
    before=$(lrm_cpu_ms)
    must on node1 python3 -c 'import pathlib, sys, time
file, old, new = pathlib.Path(sys.argv[1]), *sys.argv[2:]
text, began = file.read_text(), time.monotonic()
assert old in text
for i in range(1, 51):
    file.write_text(text.replace(old, new.format(i), 1))
    time.sleep(max(0, began + i / 5 - time.monotonic()))' "${@:2}"
    ratio $(($(lrm_cpu_ms) - before)) 10000 9 "ms of CPU of an LRM for 50 $1 in $((SECONDS - began)) s, against 10 s"
}

row_ha-costs() {
    local ms before kib
    resources_cluster 10000
    ms=$(status_cpu_ms)
    [ "$ms" -lt 1000 ]; ok "ha-manager status takes $ms ms of CPU with 10,000 HA resources (limit 1000)"
    lrm_share "writes of a VM's configuration" /etc/pve/nodes/node1/qemu-server/10002.conf "memory: 32" "memory: 1{}"
    lrm_share "changes of a resource" /etc/pve/ha/resources.cfg "customer 15002" "customer {}"
    must on node1 ha-manager set vm:999 --max_restart 2 # rewrites the whole file, which was edited by hand
    sleep 5
    before=$(node_sent node1 bytes)
    must on node3 qm stop 999
    must within 60 resources_are_stopped 10000 node1 node2 node3
    kib=$((($(node_sent node1 bytes) - before) / 1024))
    [ "$kib" -le 256 ]; ok "the master's node sends $kib KiB while one of them stops (limit 256)"
    master_kept_lease
    power_off_all
}
