# shellcheck shell=bash
# For the tests of `pvecm shutdown`, in the lab and on the test bed. Source it after lib.sh.

all_off() { local node; for node; do node_is_off "$node" || return; done; }
power_on() { local node; for node; do lab power on "$node" > /dev/null || return; done; }
shutdown_has() { on "$1" pvesh get /cluster/shutdown --output-format json | holds "$2"; } # NODE CONDITION
is_up() { shutdown_has "$1" '.state == "done"'; }
is_armed() { on "$1" cat /etc/pve/ha/manager_status | holds '.disarm == null'; }

# begin_shutdown NODE [options]: returns at once
begin_shutdown() { on "$1" pvesh create /cluster/shutdown "${@:2}" > /dev/null; }

# last_ms VMID start|end: of its newest process
last_ms() { lab history --json "$1" | jq ".[-1].$2_ms"; }

# in_order start|end VMID…
in_order() {
    local vmid time before=0
    for vmid in "${@:2}"; do
        time=$(last_ms "$vmid" "$1")
        [ "$time" -gt "$before" ] || { echo "# the $1 of VM $vmid at $time is not after $before"; return 1; }
        before=$time
    done
}

# nodes_of VMID: of all its processes so far
nodes_of() { lab history --json "$1" | jq -r 'map(.node) | join(" ")'; }
