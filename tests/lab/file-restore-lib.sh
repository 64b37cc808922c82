# shellcheck shell=bash
# What the tests of file restores share. Source it after lib.sh.
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/restic-lib.sh"
compgen -G '/usr/lib/*/guestfs/supermin.d/packages-xfs' > /dev/null || lab_skip "libguestfs0 and libguestfs-xfs are not installed"
lab_needs guest

work=/mnt/shared/files

# use_guest_kernel: sets $appliance, an environment in which supermin takes the kernel of the lab's guest. The machine may have
# none in /boot. The kernel's options shorten an emulated start.
use_guest_kernel() {
    local root version
    root=$(lab guest-image)/kernel && version=$(ls "$root/lib/modules") || return
    [ -e "$root/lib/modules/$version/modules.dep" ] || depmod -b "$root" "$version" || return
    mkdir -p /lib/modules || return # supermin copies the attributes of this directory
    appliance=(env "SUPERMIN_KERNEL=$root/boot/vmlinuz-$version" "SUPERMIN_MODULES=$root/lib/modules/$version"
        'LIBGUESTFS_APPEND=cryptomgr.notests mitigations=off nokaslr noreplace-smp initcall_blacklist=trace_eval_init,tracer_init_tracefs,slab_sysfs_init')
}

# back_up VMID DRIVE...: a VM with the images $work/DRIVE.raw, backed up to the storage vault. Prints the volume ID.
back_up() {
    local vmid=$1 drive drives=(); shift
    for drive; do drives+=("--$drive" "shared:$vmid/vm-$vmid-$drive.raw"); done
    local images; images=$(dirname "$(n pvesm path "shared:$vmid/vm-$vmid-none.raw")")
    n mkdir -p "$images" || return
    for drive; do n cp --sparse=always "$work/$drive.raw" "$images/vm-$vmid-$drive.raw" || return; done
    n qm create "$vmid" --memory 32 "${drives[@]}" > /dev/null && n vzdump "$vmid" --storage vault --quiet && newest node1 vault "$vmid"
}

files() { n "${appliance[@]}" pvesm file-list "$@" 2>&1; }
fetch() { n "${appliance[@]}" pvesm file-download "$@" 2>&1; }
appliances() { n pgrep -f '^/usr/bin/qemu-system.*guestfs'; }
has_no_session() { ! n pgrep -f '^quorate file-restore-session' && ! appliances; }

# allow USER VMID: the rights to restore that VM. Sets $token.
allow() {
    n pveum user add "$1" && n pveum acl modify "/vms/$2" --users "$1" --roles PVEVMUser &&
        n pveum acl modify /storage/vault --users "$1" --roles PVEDatastoreUser &&
        token="$1!files=$(n pveum user token add "$1" files --privsep 0 --output-format json | jq -r .value)"
}

# request NODE list|download VOLUME PATH [OPTION OF CURL...]: to that node's proxy, for node1
request() {
    on "$1" curl -skG -H "Authorization: PVEAPIToken=$token" --data-urlencode "volume=$3" \
        --data-urlencode "filepath=$(printf %s "$4" | base64 -w 0)" "${@:5}" \
        "https://localhost:8006/api2/json/nodes/node1/storage/vault/file-restore/$2"
}
status_of() { request "$@" -o /dev/null -w '%{http_code}'; }
