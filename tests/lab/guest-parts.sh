#!/bin/bash
# Parts that few guests have: a TPM, a disk from elsewhere, devices of the host. None of them needs a system.
. "$(dirname "$0")/lib.sh"
command -v swtpm > /dev/null || lab_skip "there is no swtpm"
lab_up 2

quietly() { local said; said=$(on "$@" 2>&1) || { sed 's/^/# /' <<< "$said"; return 1; }; }
has_tpm() { on "$1" pgrep -x swtpm > /dev/null; }
has_no_tpm() { on "$1" true && ! has_tpm "$1"; }
path_of() { on "$1" pvesm path "$(on "$1" qm config "$2" | sed -n "s/^$3: \([^,]*\).*/\1/p")"; } # NODE VMID KEY

quietly node1 qm create 100 --memory 64 --scsi0 local:0.01 --tpmstate0 local:1,version=v2.0 && quietly node1 qm start 100 && has_tpm node1
ok "a guest starts with a TPM"
quietly node1 qm migrate 100 node2 --online --with-local-disks && has_tpm node2; ok "and moves with it, alive"
within 20 has_no_tpm node1; ok "none stays behind"
quietly node2 qm stop 100 && within 20 has_no_tpm node2; ok "it ends with its guest"
quietly node2 qm start 100 && has_tpm node2; ok "and starts again from the state that has come"
quietly node2 qm stop 100

on node1 sh -c 'qemu-img create -q -f vmdk /var/tmp/old.vmdk 8M && qemu-io -f vmdk -c "write -P 97 4k 4k" /var/tmp/old.vmdk' > /dev/null
has_content() { on node1 qemu-img compare -q /var/tmp/old.vmdk "$(path_of node1 101 "$1")"; }
quietly node1 qm create 101 --memory 32 --scsi0 local:0,import-from=/var/tmp/old.vmdk && has_content scsi0; ok "a guest is made of an image"
quietly node1 qm disk import 101 /var/tmp/old.vmdk local --format qcow2 && has_content unused0; ok "and gets one more, unused"
on node1 qemu-img create -q -f qcow2 -F raw -b /etc/passwd /var/tmp/trap.qcow2 1M
is "$(on node1 qm disk import 101 /var/tmp/trap.qcow2 local 2>&1)" "*backing file*" "one that reads from other files is refused"

is "$(on node1 sh -c 'qm set 101 --hostpci0 0000:fe:1f.7 && qm start 101' 2>&1)" "*no PCI device '0000:fe:1f.7'*" "a card that the host lacks is named"
is "$(on node1 sh -c 'qm set 101 --delete hostpci0 --usb0 host=dead:beef && qm start 101' 2>&1)" "*no USB device 'dead:beef'*" "so is a USB device"
