#!/bin/bash
# Parts that few guests have: a TPM, a disk from elsewhere, devices and folders of the host, processors that
# are plugged in, keys that are sent.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/shell-guest.sh"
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

# --- by names that each node has a place for --------------------------------------------------------
start_with() { on node1 sh -c "qm create 102 --memory 32 $1 && qm start 102; qm destroy 102" 2>&1; }
on node1 sh -c 'mkdir -p /etc/pve/mapping; cd /etc/pve/mapping
    printf "gpu\n\tmap id=10de:1234,node=node1,path=0000:fe:1f.7\n" > pci.cfg
    printf "stick\n\tmap id=dead:beef,node=node1\n\nfar\n\tmap id=dead:beef,node=node2\n" > usb.cfg'
map_folder gone /srv/no-such-folder node1
is "$(start_with '--hostpci0 mapping=gpu')" "*hostpci0: *no PCI device '0000:fe:1f.7'*" "so is a card that is mapped"
is "$(start_with '--usb0 mapping=stick')" "*usb0: *no USB device 'dead:beef'*" "and such a USB device"
is "$(start_with '--usb0 mapping=far')" "*'far' has no entry for that node*map node=node1*" "one that only another node has"
is "$(start_with '--virtiofs0 nosuch')" "*virtiofs0: mapping 'nosuch' does not exist*directory.cfg*" "a name that nobody knows"
is "$(start_with '--virtiofs0 gone')" "*virtiofs0: *no directory '/srv/no-such-folder'*" "and a folder that is not there"
card=$(on node1 ls /sys/bus/pci/devices | head -n 1)
if [ -n "$card" ]; then
    on node1 sh -c "printf 'moved\n\tmap id=dead:beef,node=node1,path=$card\n' >> /etc/pve/mapping/pci.cfg"
    is "$(start_with '--hostpci0 mapping=moved,driver=keep')" "*expects device dead:beef, but at '$card'*" "another card in its place is not given away"
fi

on node1 sh -c 'pveum user add ada@pve && pveum acl modify /vms --users ada@pve --roles PVEVMAdmin && qm create 102 --memory 32' > /dev/null
token=$(on node1 pveum user token add ada@pve own --privsep 0 --output-format json | jq -r '"\(."full-tokenid")=\(.value)"')
as_ada() { # VERB PATH DATA
    on node1 curl -ks -i -X "$1" -H "Authorization: PVEAPIToken=$token" -d "$3" "https://127.0.0.1:8006/api2/json/nodes/node1/qemu/102/$2" | head -n 1
}
soon 30 "*403*/mapping/dir/gone, Mapping.Use*" "a folder is given by who may use it" as_ada PUT config virtiofs0=gone
is "$(as_ada PUT config hostpci0=mapping%3Dgpu)" "*403*/mapping/pci/gpu, Mapping.Use*" "so is a card"
on node1 qm set 102 --usb0 mapping=stick > /dev/null
is "$(as_ada POST clone newid=109)" "*403*/mapping/usb/stick, Mapping.Use*" "nor does a copy bring one"
on node1 pveum acl modify /mapping/dir/gone --users ada@pve --roles PVEMappingUser
soon 30 "* 200 *" "with that right it is" as_ada PUT config virtiofs0=gone

# --- seen from inside -------------------------------------------------------------------------------
has_no_server() { on node1 true && ! on node1 pgrep -x -r R,S,D virtiofsd; }
shell_guest 103 "" --memory 192 --cores 2 --vcpus 1 --hotplug cpu,network --vga none --net0 virtio,bridge=vmbr0 > /dev/null
ok "a guest has a folder of its node, and writes there"
echo "paid 17 EUR" > "$(shell_folder 103)/note"
same "$(inside 103 'cat /mnt/note')" "paid 17 EUR" "it reads what is there"
is "$(on node1 sh -c 'cat /proc/$(pgrep -o -x virtiofsd)/cgroup')" "*0::*/103" "its server is in the guest's gate"
is "$(on node1 qm migrate 103 node2 --online --dry-run 1 2>&1)" "*local devices: virtiofs0*" "with it, it cannot move while it runs"
is "$(on node1 qm suspend 103 --todisk 1 2>&1)" "*virtiofs0: *cannot be saved*" "nor be saved"
is "$(on node1 qm set 103 --virtiofs0 shell103,cache=always 2>&1)" "*virtiofs0 waits for the next start*" "its options are for the next start"

same "$(inside 103 nproc)" 1 "it has one processor"
quietly node1 qm set 103 --vcpus 2
soon 120 2 "and works with a second one that is plugged in" inside 103 '{ echo 1 > /sys/devices/system/cpu/cpu1/online; } 2> /dev/null; taskset 2 true && grep -c ^processor /proc/cpuinfo'
same "$(on node1 qm config 103 --current | grep ^vcpus)" "vcpus: 2" "which does not wait"

if ! on node1 ip link add link eth1 name eth1.9 type vlan id 9 2> /dev/null; then
    is "$(on node1 qm set 103 --net1 virtio,bridge=vmbr0,tag=5 2>&1)" "*tag 5: *kernel has no VLANs*" "a kernel without VLANs is named"
    on node1 qm set 103 --revert net1
fi

on node1 sh -c 'kill -9 $(cat /run/qemu-server/103.pid)'
within 30 has_no_server; ok "the server ends with its guest"
is "$(on node1 qm migrate 103 node2 2>&1)" "*'shell103' has no entry for that node*" "stopped, it does not go where its folder is not"
on node1 sh -c 'text=$(sed "/^shell103/a\\\tmap node=node2,path=/mnt/shared/shell-103" /etc/pve/mapping/directory.cfg)
    echo "$text" > /etc/pve/mapping/directory.cfg'
quietly node1 qm migrate 103 node2 && quietly node2 qm start 103; ok "but where it is"
on node2 qm stop 103

# --- keys -------------------------------------------------------------------------------------------
key_echo "$(shell_folder 103)/boot.raw"
quietly node1 qm create 104 --memory 32 --virtio0 local:0,import-from=/mnt/shared/shell-103/boot.raw --args '-serial file:/run/104.serial'
quietly node1 qm start 104
within 120 on node1 grep -q ! /run/104.serial
for key in a shift-b spc; do on node1 qm sendkey 104 $key; done
soon 30 '*!aB ' "keys that are sent arrive in the guest" on node1 cat /run/104.serial
is "$(on node1 qm sendkey 104 nosuch 2>&1; echo " $?")" "*nosuch* [1-9]*" "one that there is not is refused"
on node1 qm stop 104

# --- another architecture ---------------------------------------------------------------------------
if command -v qemu-system-aarch64 > /dev/null && [ -e /usr/share/AAVMF/AAVMF_CODE.fd ]; then
    quietly node1 qm create 105 --arch aarch64 --memory 192 --efidisk0 shared:1 --virtio0 shared:0.01 --net0 virtio,bridge=vmbr0 \
        --boot order=virtio0 --args '-serial file:/run/105.serial' && quietly node1 qm start 105
    ok "a guest of arch aarch64 starts"
    within 300 on node1 grep -aq BdsDxe /run/105.serial; ok "its firmware looks for a system"
    quietly node1 qm migrate 105 node2 --online; ok "it moves while it runs"
else
    echo "# arch aarch64 is left out: tools/deps arm"
fi
