# shellcheck shell=bash
# shellcheck disable=SC2016 # the hosts' shells expand these
# What the tests of live restores and rehearsals share. Source it after lib.sh.
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/restic-lib.sh"

# guest_io VMID COMMAND: as the guest would, on virtio0; then a flush. Fails if QEMU prints an error.
guest_io() {
    local said
    said=$(monitor node1 "$1" "qemu-io -d virtio0/virtio-backend \"$2\"" && monitor node1 "$1" 'qemu-io -d virtio0/virtio-backend flush') && [ -z "$said" ]
}

state_of() { n pvesh get "/nodes/node1/qemu/$1/status/current" --output-format json | jq -r .qmpstatus; }
has_state() { [ "$(state_of "$1")" = "$2" ]; }
is_copying() { [[ $(monitor node1 "$1" 'info block-jobs') == *mirror-* ]]; }
hurry() { monitor node1 "$1" 'block_job_set_speed mirror-virtio0 0' > /dev/null; } # VMID: lifts the limit of its copy
restic_pid() { n cut -d ' ' -f 1 "/run/quorate/live-restore/$1.pid"; }
restore_pid() { n pgrep -n -f "task run UPID:.*:qmrestore:$1:"; }

# nothing_is_left: no record, overlay or mount
nothing_is_left() {
    [ -z "$(n find /etc/pve/priv/live-restore /var/lib/quorate/live-restore -mindepth 1 2> /dev/null)" ] &&
        [ -z "$(n find /var/lib/vz -name '.live-restore-*')" ] && ! n pgrep -x -r R,S,D,T restic > /dev/null
}
boot_with_agent() { guest_boot 100 qga=1 | sed 's/initrd\.img/initrd-qga.img/'; }
