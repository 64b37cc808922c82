#!/bin/bash
# The commands of docs/guide/tutorial.md, taken from its text, on hosts as Debian's installer leaves them; then a power cut.
#
# What differs from the text: the disk is /dev/vdb, options answer the two questions of `pvecm setup`, and the disk image
# holds the counter. The hosts have no Internet and may be emulated, so they already have the package's dependencies, the
# compiled OpenZFS module with its tools, and RSA keys. PROFILE=steady also sets that HA profile, for a busy machine.
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/tutorial-lib.sh
. "$(dirname "$0")/../lab/tutorial-lib.sh"
disk=/dev/zvol/local-zfs/vm-100-disk-0

# enter FIRST LAST: runs them, each on the host of its prompt. `said` is the output of the last one.
enter() {
    local lines line command
    mapfile -t lines < <(tutorial_commands "$1" "$2")
    for line in "${lines[@]}"; do
        command=${line#*# }
        [[ $command != *TOKEN* ]] || { command=${command/TOKEN/"${tokens[0]}"}; tokens=("${tokens[@]:1}" "${tokens[0]}"); }
        [[ $command != "pvecm setup "* ]] || command="${command/\/dev\/sdb//dev/vdb} --accept-virtual 1 --yes 1"
        said=$(set -o pipefail; on "${line%%#*}" bash -c "cd /root && $command" 2>&1 | tee >(sed -u 's/^/# /' >&2))
        ok "${line/\#/:}" || exit
        [[ $command != *--create* ]] || mapfile -t tokens < <(sed -n 's/^ *pvecm setup --join \([^ ]*\).*/\1/p' <<< "$said")
    done
}

# prepared NODE: lists what the tutorial has to bring
prepared() {
    # shellcheck disable=SC2016 # for the host
    on "$1" sh -c 'ls -d /dev/watchdog /sys/class/net/vmbr0 /usr/bin/pvecm 2> /dev/null; zpool list -H -o name
        getent ahostsv4 "$0" | sed "s/ .*//; q"' "$1" | xargs
}
is_prepared() { soon 300 "/dev/watchdog /sys/class/net/vmbr0 /usr/bin/pvecm local-zfs 10.77.0.${1#node}" "$2" prepared "$1"; }

count=$(tutorial_commands 1 4 | sed -E 's/&&|\|+|;/\n/g' | wc -l)
((count > 0 && count <= 10)); ok "a protected VM takes $count commands" || exit

bed_up 3 --installer --watchdog none --storage '' --memory 2048
for node in $(lab_nodes); do
    same "$(prepared "$node")" 127.0.1.1 "$node has no watchdog, bridge, package or pool, and the installer's /etc/hosts"
done
on node1 sh -c 'cd && qemu-img convert -f raw -O qcow2 /srv/counter.raw debian.qcow2'

enter 1 2
for node in $(lab_nodes); do is_prepared "$node" "$node is set up"; done
[ -z "${PROFILE:-}" ] || on node1 pvesh set /cluster/options --ha "profile=$PROFILE"
enter 3 3
within 900 counter_exceeds node1 $disk 1 0; ok "the VM writes to its disk" || exit
written=$(counter_read node1 $disk 1)
enter 4 4
is "$said" "*VM 100 is protected*restarts on node2*" "it is protected"
[ "$lab_failed" = 0 ] || exit
for node in $(lab_nodes); do usage_at_start[$node]=$(daemon_usage "$node"); done

lab power off node1
within 900 guest_runs_on 100 node2 && within 900 counter_exceeds node2 $disk 2 0
ok "after a power cut it boots on node2, and writes" || exit
counter_exceeds node2 $disk 1 $((written - 1)); ok "with what it wrote before it was protected"
enter 5 5
rejoin node1; ok "node1 returns"
is_prepared node1 "with all that was set up"
same "$(lab history --overlaps)" "" "the VM never ran twice"
