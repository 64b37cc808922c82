#!/bin/bash
# Restores, imports and deletions lose no data and exceed no permissions.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup-lib.sh"
lab_up 2 --profile steady --storage shared,nfs
n() { on node1 "$@"; }
n sh -c 'pvesm set shared --content images,backup && pveum user add ada@pve &&
    pveum acl modify /vms/101 --users ada@pve --roles PVEVMUser &&
    pveum acl modify /storage/shared --users ada@pve --roles PVEDatastoreUser'
token=$(n pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
as_ada() { n curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -w ' %{http_code}' "https://127.0.0.1:8006/api2/json$1" "${@:2}"; }

# --- a forced restore deletes volumes by their use, not by their name -------------------------------
n qm create 100 --memory 32 --virtio0 shared:0.001,format=qcow2 > /dev/null && n vzdump 100 --quiet --storage shared &&
    n sh -c 'for name in diverged-1-0 diverged-2-0 state-old state-mine; do pvesm alloc shared 100 vm-100-$name.raw 1M; done &&
        qm set 100 --virtio1 shared:100/vm-100-diverged-1-0.raw --virtio2 shared:100/vm-100-state-mine.raw &&
        printf "unused0: shared:100/vm-100-diverged-2-0.raw\n[old]\nsnaptime: 1\nvmstate: shared:100/vm-100-state-old.raw\n" \
            >> /etc/pve/qemu-server/100.conf' > /dev/null
is "$(run node1 qmrestore "$(newest node1 shared 100)" 100 --force)" "*exit 0" "a VM with diverged disks and saved memory is replaced"
same "$(n ls /mnt/shared/images/100 | xargs)" \
    "vm-100-disk-1.qcow2 vm-100-diverged-1-0.raw vm-100-diverged-2-0.raw vm-100-state-mine.raw" \
    "only the replaced disk and the snapshot's memory are deleted"
same "$(n qm config 100 | grep -c ^unused)" 3 "the others are unused disks"

# --- a forced restore removes only what its user may remove -----------------------------------------
n qm create 101 --memory 32 > /dev/null && n vzdump 101 --quiet --storage shared && archive=$(newest node1 shared 101)
restore_as_ada() { as_ada /nodes/node1/qemu -d vmid=101 -d force=1 -d "archive=$archive" "$@"; }
n pvesh set /cluster/options --registered-tags audited
for option in cpulimit=0.5 affinity=0 tags=audited; do
    n qm set 101 "--$option" > /dev/null
    is "$(restore_as_ada)" "*would remove the option '${option%=*}'* 403" "a user cannot remove ${option%=*} by a restore"
    n qm set 101 --delete "${option%=*}" > /dev/null
done
n qm set 101 --cpulimit 0.5 > /dev/null
is "$(restore_as_ada -d cpulimit=0.5)" "*UPID* 200" "but can restore while keeping its value"

previewed=$(as_ada /nodes/node1/storage/shared/prunebackups)
[[ $previewed == *vzdump-qemu-101-* && $previewed != *vzdump-qemu-100-* ]]; ok "the prune preview lists only the user's own backups"

# --- imports ----------------------------------------------------------------------------------------
n bash -ec 'cd /var/lib/vz; head -c 3M /dev/urandom > data.raw; qemu-img convert -O vmdk -o subformat=streamOptimized data.raw good.vmdk
    printf "# a\rb\nversion=1\nCID=1\nparentCID=ffffffff\ncreateType=\"monolithicFlat\"\nRW 8 FLAT \"$PWD/data.raw\" 0\n" > bad.vmdk'
is "$(run node1 qm disk import 100 /var/lib/vz/bad.vmdk shared)" "*external data file*exit [!0]*" "an image that names another file is refused"
slot=0
for target in shared:raw local:qcow2 nfs:raw nfs:qcow2; do
    n qm set 100 --scsi$slot "${target%:*}:0,format=${target#*:},import-from=/var/lib/vz/good.vmdk" > /dev/null &&
        same_image node1 /var/lib/vz/data.raw raw "$(path_of node1 100 scsi$slot)" "${target#*:}"
    ok "the confined qemu-img imports to $target"
    slot=$((slot + 1))
done

# --- attaching a volume while another node frees it -------------------------------------------------
# The test holds the storage's lock on node1, so the deletion waits after it has searched for references.
n pvesm alloc shared 102 vm-102-disk-0.raw 1M > /dev/null && on node2 qm create 103 --memory 32 > /dev/null
n flock /var/lock/pve-manager/pve-storage-shared sh -c 'touch /run/held; until [ -e /run/released ]; do sleep 0.1; done' &
holder=$!
within 30 n test -e /run/held
n pvesm free shared:102/vm-102-disk-0.raw > /dev/null 2>&1 &
waits() { n sh -c 'ls -l /proc/$(pgrep -n -f "^quorate task run UPID:.*:imgdel:")/fd | grep -q pve-storage-shared'; }
within 30 waits; ok "a deletion is under way on node1"
is "$(run node2 qm set 103 --scsi0 shared:102/vm-102-disk-0.raw)" "*cannot lock volume*exit [!0]*" "node2 cannot attach the volume"
n touch /run/released; wait "$holder" $!
same "$(on node2 qm config 103 | grep -c ^scsi0) $(n pvesm list shared --vmid 102 | grep -c disk-0)" "0 0" "and the deletion completes"
n pvesm alloc shared 102 vm-102-disk-0.raw 1M > /dev/null && on node2 qm set 103 --scsi0 shared:102/vm-102-disk-0.raw > /dev/null
is "$(run node1 pvesm free shared:102/vm-102-disk-0.raw)" "*scsi0 of VM 103*" "an attachment that comes first prevents the deletion"
