#!/bin/bash
# VMs that Proxmox VE starts: a TPM in qcow2 or behind a QEMU driver, an ISO image as a disk, any CPU model of the
# installed QEMU, a virtio IOMMU on i440fx. Imports of OVF and OVA, and options that have no effect.
. "$(dirname "$0")/lib.sh"
source=$(cd "$(dirname "$0")/../.." && pwd)
command -v swtpm > /dev/null || lab_skip "there is no swtpm"
lab_up 2 --profile steady --storage nfs

quietly() { local said; said=$(on "$@" 2>&1) || { echo "# ${said//$'\n'/$'\n# '}"; return 1; }; }
create() { quietly node1 qm create "$@" --memory 32 "${guest_idle[@]}"; }
# The endorsement key is in the state, so a TPM that is initialized again has lost it.
starts_with_old_tpm() { local said; said=$(on "$1" qm start "$2" 2>&1) && [[ $said != *"new TPM"* ]]; }
has_no_helpers() { ! on "$1" sh -c 'pgrep "swtpm|qemu-storage" || grep tpmstate /proc/mounts'; }

# --- TPM
create 100 --tpmstate0 shared:1,version=v2.0,format=qcow2 && quietly node1 qm start 100; ok "a VM starts with its TPM in qcow2"
image=/mnt/shared/images/100/vm-100-disk-0.qcow2
quietly node1 qm snapshot 100 one && quietly node1 qm snapshot 100 two --vmstate 1 && quietly node1 qm delsnapshot 100 one
ok "snapshots while it runs"
quietly node1 qm migrate 100 node2 --online && quietly node2 qm migrate 100 node1 --online; ok "it migrates live"
quietly node1 qm stop 100 && within 20 has_no_helpers node1; ok "its helpers and their mount end with it"
is "$(on node1 qemu-img snapshot -l $image | awk 'NR > 2 { print $2 }')" two "the image has the snapshot that was kept"
quietly node1 qemu-img check $image; ok "and is consistent"
quietly node1 qm rollback 100 two && quietly node1 qm stop 100; ok "a rollback to saved memory"
quietly node1 qm migrate 100 node2 && starts_with_old_tpm node2 100; ok "the state survives a migration of the stopped VM"
quietly node2 qm clone 100 101 --full 1 --storage local && quietly node2 qm stop 100 && starts_with_old_tpm node2 101; ok "and a clone of the running one"
quietly node2 qm migrate 101 node1 --online --with-local-disks && quietly node1 qm stop 101 && starts_with_old_tpm node1 101
ok "on local storage it migrates live"
quietly node1 qm stop 101

create 102 --tpmstate0 nfs:1,version=v2.0 && quietly node1 qm start 102; ok "a TPM on a storage that is not a file of the node"
quietly node1 qm migrate 102 node2 --online && quietly node2 qm stop 102 && starts_with_old_tpm node2 102; ok "migrates live, and keeps its state"
quietly node2 qm stop 102
quietly node2 qm create 106 --memory 32 --tpmstate0 local:1,version=v2.0 "${guest_idle[@]}" && quietly node2 qm start 106 && quietly node2 qm stop 106 &&
    quietly node2 qm disk move 106 tpmstate0 nfs && starts_with_old_tpm node2 106 && quietly node2 qm migrate 106 node1 --online
ok "a state that swtpm has truncated can move there"
quietly node1 qm stop 106

# --- other hardware
on node1 sh -c 'mkdir -p /mnt/shared/template/iso && truncate -s 4M /mnt/shared/template/iso/loader.iso'
iso=shared:iso/loader.iso
is "$(on node1 qm create 103 --sata0 $iso 2>&1)" "*not a disk image*" "an ISO image is not a disk by mistake"
create 103 --sata0 $iso,media=disk --scsi0 shared:0.01,scsiblock=1 --scsihw virtio-scsi-pci --cpu Icelake-Client --machine pc,viommu=virtio &&
    quietly node1 qm start 103 && quietly node1 qm migrate 103 node2 --online
ok "an ISO image as a disk, scsiblock on an image, Icelake-Client and a virtio IOMMU on i440fx start and migrate"
on node2 qm disk resize 103 sata0 +1M > /dev/null 2>&1
quietly node2 qm stop 103 && quietly node2 qm destroy 103
same "$(on node1 stat -c %s /mnt/shared/template/iso/loader.iso)" 4194304 "the ISO image is neither resized nor deleted with the VM"

on node1 sh -c 'qm create 104 --ide2 shared:iso/loader.iso,media=cdrom && pveum user add ann@pve &&
    pveum acl modify /vms/104 --users ann@pve --roles PVEVMAdmin && pveum acl modify /storage --users ann@pve --roles PVEDatastoreUser' > /dev/null
token=$(on node1 pvesh create /access/users/ann@pve/token/test --privsep 0 --output-format json | jq -r .value)
ann_sets() { on node1 curl -ks -X PUT -H "Authorization: PVEAPIToken=ann@pve!test=$token" https://127.0.0.1:8006/api2/json/nodes/node1/qemu/104/config --data-urlencode "$1"; }
is "$(ann_sets ide2=$iso,media=disk)" "*Datastore.AllocateTemplate*" "a user who may not upload cannot make an ISO image writable"

is "$(on node1 qm set 104 --cpu nonsense 2>&1)" "*there is no CPU model 'nonsense'*" "an unknown CPU model is refused"
is "$(on node1 qm set 104 --cpu Nehalem-v9 2>&1)" "*lacks CPU model 'Nehalem-v9'*" "one that a newer QEMU may have is stored with a warning"
is "$(on node1 qm start 104 2>&1)" "*lacks CPU model 'Nehalem-v9'*" "and named by the start"
is "$(on node1 pvesh get /nodes/node1/capabilities/qemu/cpu --output-format json)" "*Nehalem-v1*x86-64-v2-AES*" "the list of models comes from QEMU"

# --- options without effect
is "$(on node1 qm set 104 --spice_enhancements foldersharing=1 2>&1)" "*spice_enhancements: has no effect*" "qm set reports an option without effect"
isnt "$(on node1 qm set 104 --cores 1 2>&1)" "*no effect*" "but not with every other change"
is "$(ann_sets usb0=spice)" '*"warning":"usb0: has no effect*' "so does the API"
is "$(on node1 qm create 105 --scsihw virtio-scsi-single --scsi0 local:0.01,iothread=1 --autostart 1 2>&1)" "*autostart: has no effect*" "and qm create"
is "$(on node1 qm set 105 --scsihw lsi 2>&1)" "*scsi0: iothread has no effect*" "also if another option takes the effect away"

# --- OVF, OVA and Secure Boot
on node1 sh -c "mkdir -p /mnt/shared/ovf && cd /mnt/shared/ovf && cp '$source/tests/golden/ovf/appliance.ovf' . &&
    qemu-img create -q -f vmdk 'disk 1.vmdk' 8M && qemu-io -c 'write -P 97 4k 4k' 'disk 1.vmdk' && qemu-img create -q -f vmdk disk2.vmdk 8M &&
    pvesm set shared --content images,iso,import && mkdir -p ../import && tar cf ../import/shop.ova *" > /dev/null
has_disk() { on node1 qemu-img compare -q "/mnt/shared/ovf/disk 1.vmdk" "$(on node1 pvesm path "$(on node1 qm config "$1" | sed -n 's/^scsi0: \([^,]*\).*/\1/p')")"; }
on node1 qm importovf 110 /mnt/shared/ovf/appliance.ovf local --dryrun | holds '.qm.cores == 2 and .disks[1].virtual_size == 8388608'; ok "importovf --dryrun"
quietly node1 qm importovf 110 /mnt/shared/ovf/appliance.ovf local --format qcow2 && has_disk 110; ok "qm importovf"
is "$(on node1 qm config 110)" "bios: ovmf*boot: order=scsi0*memory: 1024*name: Shop-v1.2-test*sata1: local:*.qcow2*" "with the hardware of the manifest"
quietly node1 qm import 111 shared:import/shop.ova --storage local --memory 64 --delete sata1 && has_disk 111; ok "qm import of an archive"
is "$(on node1 qm config 111 | grep -E '^(memory|net0|sata1)')" "memory: 64?net0: vmxnet3=*,bridge=vmbr0" "options override the manifest"
same "$(on node1 ls -A /mnt/shared/import)" shop.ova "nothing unpacked stays behind"
on node1 sh -c 'cd /mnt/shared && mv ovf/disk2.vmdk . && ln -s ../disk2.vmdk ovf/'
is "$(on node1 qm importovf 112 /mnt/shared/ovf/appliance.ovf local 2>&1)" "*leads out of*" "a link out of the directory is refused"

is "$(on node1 qm enroll-efi-keys 105 2>&1)" "*has no EFI disk*" "enroll-efi-keys needs an EFI disk"
on node1 qm set 105 --bios ovmf --efidisk0 local:1,pre-enrolled-keys=1 > /dev/null
if grep -qa 'Microsoft UEFI CA 2023' /usr/share/OVMF/OVMF_VARS_4M.ms.fd; then
    quietly node1 qm enroll-efi-keys 105
    is "$(on node1 qm config 105)" "*ms-cert=2023*" "it records the certificates"
else
    is "$(on node1 qm enroll-efi-keys 105 2>&1)" "*install a newer firmware package*" "it says what to do if the firmware lacks the certificates"
fi
