# shellcheck shell=bash
# Idle VMs with one replicated disk, whose content is a number, for the tests newest-copy*.sh. STORAGE is local, btrfs or zfs.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

storage=${STORAGE:-local}

copies_lab_up() { # NODES
    local options=(--profile steady)
    [ "$storage" = local ] || options+=(--storage "$storage")
    lab_up "$1" "${options[@]}"
}

vm_create() { guest_create_idle "$1" "$2" --virtio0 "$storage:0.01,format=raw" "${@:3}" > /dev/null; } # NODE VMID [options]
vm_write() { on "$1" qm monitor "$2" "qemu-io -d virtio0/virtio-backend \"write -q -f -P $3 1M 64k\"" > /dev/null; } # NODE VMID NUMBER
vm_move() { on "$3" mv "/etc/pve/nodes/$2/qemu-server/$1.conf" "/etc/pve/nodes/$3/qemu-server/"; } # VMID FROM TO
run_job() { within 90 on "$1" pvesr run "$2"; }
job_in_sync() { job_has "$1" "$2" '."in-sync" == 1'; }

# paths_of NODE VMID disk|diverged
paths_of() {
    local volume
    for volume in $(on "$1" pvesm list "$storage" --vmid "$2" | awk -v kind="-$3-" 'index($1, kind) { print $1 }'); do
        on "$1" pvesm path "$volume"
    done
}

# content_of NODE VMID disk|diverged: the number in each such volume
content_of() {
    local path
    for path in $(paths_of "$@"); do on "$1" od -An -tu1 -j 1048576 -N 1 "$path"; done | xargs
}
