#!/bin/bash
# Confined VMs with what needs special care: backing files, image locks, TPM and EFI, args, post-copy, and QEMU's own
# storage clients. `confinement.sh BUILD PART…` runs some parts; `rbd` runs only by name.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/confinement-lib.sh
. "$(dirname "$0")/confinement-lib.sh"
parts=("${@:2}")
[ ${#parts[@]} -gt 0 ] || parts=(backing untrusted vmdk locks firmware args folders postcopy nfs iscsi conversion)
servers=$(printf '%s\n' "${parts[@]}" | grep -xE 'nfs|iscsi|rbd' | paste -sd ,)
lab_up 2 ${servers:+--storage "$servers"}

create() { on node1 qm create "$1" --memory 32 --vga none --scsihw virtio-scsi-pci --startup down=1 "${@:2}" > /dev/null; }
idle() { create "$@" "${guest_idle[@]}"; }
quietly() { # NODE COMMAND…: prints the output only of a failure
    local said
    said=$(on "$@" 2>&1) || { echo "# ${said//$'\n'/$'\n# '}"; return 1; }
}
io() { on "$1" qm monitor "$2" "qemu-io -d scsi0 \"$3\"" 2>&1; } # NODE VMID COMMAND
path_of() { on node1 pvesm path "$(on node1 qm config "$1" | sed -n 's/^scsi0: \([^,]*\).*/\1/p')"; }

part_backing() {
    local image
    idle 100 --scsi0 local:0.01,format=qcow2 && on node1 qemu-io -c 'write -q -P 7 0 64k' "$(path_of 100)" &&
        quietly node1 sh -ec 'qm template 100; qm clone 100 101; qm start 101'
    ok "a linked clone starts"
    same "$(confinement node1 101) $(open_images node1 101)" "full base-100-disk-0.qcow2 vm-101-disk-0.qcow2" "confined, with its base"
    quietly node1 sh -ec 'qm snapshot 101 one --vmstate 1; qm rollback 101 one; qm clone 101 102 --full 1; qm stop 101'
    ok "it has a snapshot with memory, and a full clone"
    same "$(on node1 qemu-io -r -c 'read -q -P 7 0 64k' "$(path_of 102)" 2>&1)" "" "which has the base's data"

    image=$(path_of 101)
    for file in /etc/pve/priv/authkey.key "$(path_of 102)"; do
        on node1 qemu-img rebase -u -F raw -b "$file" "$image"
        is "$(on node1 qm start 101 2>&1)" "*refers to '$file'*" "root does not open $file because a header names it"
    done
    for command in "qm clone 101 103 --full 1" "qm disk move 101 scsi0 shared" "vzdump 101 --dumpdir /var/tmp" \
        "qm create 104 --scsi0 shared:0,import-from=local:101/${image##*/}" "pvesm export local:101/${image##*/} raw+size /var/tmp/disk"; do
        # shellcheck disable=SC2086 # its words
        is "$(on node1 $command 2>&1)" "*refers to '$file'*" "nor for $command"
    done
    quietly node1 sh -ec 'qm set 101 --confine 0; qm clone 101 103 --full 1; qm destroy 103'
    ok "an unconfined VM may have any backing file"
    quietly node1 sh -ec 'qm snapshot 101 backed; qm set 101 --delete scsi0,confine
        qm create 104 --confine 0 --args "-drive file=$0,format=qcow2"; vzdump 104 --dumpdir /var/lib/vz; qm destroy 104' "$image"
    is "$(on node1 qm rollback 101 backed 2>&1)" "*refers to '$file'*confine: 0*" "a rollback does not give it to the confined VM"
    is "$(on node1 sh -c 'qmrestore /var/lib/vz/vzdump-qemu-104-*.vma 104 --confine 1' 2>&1)" "*refers to '$file'*confine: 0*" "nor does a restore"
    quietly node1 sh -ec 'qm set 101 --confine 0; qm rollback 101 backed'
    on node1 sh -c 'truncate -s 1M /mnt/shared/base.raw; chmod 644 /mnt/shared/base.raw' &&
        on node1 qemu-img rebase -u -F raw -b /mnt/shared/base.raw "$image" && quietly node1 sh -ec 'qm set 101 --confine 1; qm start 101'
    ok "a backing file that all users can read is accepted"
    quietly node1 sh -ec 'qm stop 101; vzdump 101 --dumpdir /var/lib/vz; qm start 101'; ok "also by a backup"
    quietly node1 sh -ec 'qm stop 101; truncate -s 1M /var/lib/vz/images/golden.raw
        qemu-img rebase -u -F raw -b ../golden.raw "$0"; qm start 101; qm stop 101' "$image"
    ok "and so is an image of the storage that belongs to no VM"
}

# start_after_change COMMAND: starts VM 106, and runs COMMAND after root's checks, just before QEMU opens the disks
start_after_change() {
    local wrapper='#!/bin/bash
[[ $* != *vm-106-* ]] || { '"$1"'; echo changed > /var/tmp/changed; }
exec -a "$0" /var/tmp/usr/bin/qemu-system-x86_64 "$@"'
    on node1 unshare --mount sh -ec 'echo "$0" > /var/tmp/wrapper; chmod +x /var/tmp/wrapper; rm -f /var/tmp/changed
        mkdir -p /var/tmp/usr; mount --bind /usr /var/tmp/usr
        mount --bind /var/tmp/wrapper /usr/bin/qemu-system-x86_64; qm start 106' "$wrapper" 2>&1
}

part_untrusted() {
    local image
    quietly node1 pvesm add dir other --path /var/lib/vz/other --content images --trusted 0 &&
        idle 106 --scsi0 other:0.01,format=qcow2 --tpmstate0 other:1,version=v2.0 && on node1 qm set 106 --confine 0 > /dev/null
    image=$(path_of 106)
    quietly node1 sh -ec 'qemu-io -c "write -q -P 7 0 64k" "$0"; qm start 106
        qm set 106 --scsi1 other:0.01,format=vmdk --scsi2 other:0.01,format=raw; qm disk move 106 scsi2 other --format qcow2 --delete 1
        vzdump 106 --dumpdir /var/tmp; qm disk unlink 106 --idlist scsi1,scsi2 --force 1' "$image"
    ok "an unconfined VM on an untrusted storage starts, gets disks and has a backup"
    same "$(open_images node1 106)" "${image##*/}" "QEMU has only its present disk open"
    quietly node1 sh -ec 'pvesr create-local-job 106-0 node2 --schedule yearly; pvesr run --id 106-0
        qm monitor 106 "qemu-io -d scsi0 \"write -P 8 64k 64k\""; pvesr run --id 106-0; qm migrate 106 node2 --online 1 --with-local-disks 1'
    ok "it is replicated and migrates"
    quietly node2 sh -ec 'qm stop 106; qemu-io -c "read -q -P 7 0 64k" -c "read -q -P 8 64k 64k" "$0"' "$image"; ok "with its data"
    quietly node2 qm migrate 106 node1 && quietly node1 sh -ec 'pvesr delete 106-0 --force 1; qm disk unlink 106 --idlist tpmstate0 --force 1'

    on node1 sh -ec 'cp "$0" /var/tmp/good; qemu-img create -q -f qcow2 /var/tmp/private 12M
        qemu-img create -q -f qcow2 -o data_file=/var/tmp/private.data /var/tmp/forged 12M' "$image"
    start_after_change "qemu-img rebase -u -F qcow2 -b /var/tmp/private $image" > /dev/null && on node1 test -s /var/tmp/changed
    ok "the image gets a backing file after the check"
    same "$(on node1 ls -l "/proc/$(qemu_pid node1 106)/fd" | grep -oE 'private|vm-106-' | sort -u)" vm-106- "QEMU has only the checked file open"
    same "$(on node1 grep -aoE '"filename":"[^0-9"]*' "/proc/$(qemu_pid node1 106)/cmdline")" '"filename":"/dev/fdset/' "and opens no name"
    quietly node1 sh -ec 'qm stop 106; cp /var/tmp/good "$0"' "$image"
    is "$(start_after_change "cat /var/tmp/forged > $image") $(on node1 qm status 106)" "*names another file*stopped" "a data file that appears then fails the start"
    quietly node1 sh -ec 'cp /var/tmp/good "$0"; qm template 106; qm clone 106 107; qm start 107' "$image"; ok "a linked clone starts"
    same "$(open_images node1 107)" "base-106-disk-0.qcow2 vm-107-disk-0.qcow2" "with its base"
    quietly node1 sh -ec 'qm stop 107; qm clone 107 108 --full 1 --storage shared; qm destroy 108; vzdump 107 --dumpdir /var/tmp; qm destroy 107; qm destroy 106; pvesm remove other'; ok "and has a backup"
}

part_vmdk() {
    idle 105 --scsi0 local:0.01,format=vmdk && quietly node1 qm start 105
    same "$(confinement node1 105)" full "a VM with a VMDK image is confined"
    quietly node1 sh -ec 'qm stop 105; cd "${0%/*}"; qemu-img create -q -f vmdk -o subformat=monolithicFlat web.vmdk 10M
        mv web.vmdk "$0"; qm start 105' "$(path_of 105)"
    is "$(confinement node1 105)" "partial a VMDK image has several files*" "with a flat extent it starts, less confined"
    quietly node1 sh -ec 'qm stop 105; rm /var/lib/vz/images/105/*-flat.vmdk; qemu-img create -q -f vmdk "$0" 10M' "$(path_of 105)"
}

part_locks() {
    local image
    idle 110 --scsi0 local:0.01,format=qcow2 --scsi1 local:0.01,format=qcow2 && quietly node1 qm start 110; ok "a VM has local disks"
    image=$(path_of 110)
    is "$(on node1 qemu-io -c 'write 0 1k' "$image" 2>&1)" "*lock*" "they are locked"
    quietly node1 sh -ec 'qm suspend 110; qm disk move 110 scsi0 shared'; ok "one moves while the VM is paused"
    quietly node1 qemu-io -c 'write 0 1k' "$image"; ok "which releases its lock"
    quietly node1 qm resume 110
    soon 10 "vm-110-disk-0.qcow2 vm-110-disk-1.qcow2" "when the VM runs, QEMU has two images" open_images node1 110
    isnt "$(on node1 ls -l "/proc/$(qemu_pid node1 110)/fd")" "*$image*" "and not the old one"
    quietly node1 qm stop 110
}

part_firmware() {
    idle 120 --bios ovmf --efidisk0 local:1,efitype=4m --tpmstate0 local:1,version=v2.0,format=raw --scsi0 local:0.01 \
        --ide2 local:cloudinit --vga std --memory 64 && quietly node1 sh -ec 'qm start 120; qm suspend 120'
    ok "a VM has EFI, a TPM and cloud-init"
    same "$(confinement node1 120)" full "it is confined"
    is "$(privileges node1 "$(on node1 cat /run/qemu-server/120.swtpm.pid)")" "3000000120 0000000000000000 1 *" "and so is swtpm"
    same "$(on node1 find /var/lib/vz/images/120 ! -uid 0)" "" "no volume has changed its owner"
    is "$(on node1 python3 -c 'import socket; s = socket.socket(socket.AF_UNIX); s.connect("/run/qemu-server/120.vnc"); print(s.recv(12))')" \
        "*RFB*" "its console responds"
    quietly node1 sh -ec 'qm set 120 --ciuser anna; qm cloudinit update 120; vzdump 120 --dumpdir /var/lib/vz --compress 0'
    ok "its cloud-init drive changes, and it is backed up"
    quietly node1 qm migrate 120 node2 --online 1 --with-local-disks 1; ok "it migrates with its disks"
    quietly node2 sh -ec 'qm suspend 120 --todisk 1; qm start 120; qm stop 120'; ok "it hibernates and resumes"
    isnt "$(on node2 qm start 120 2>&1; on node2 qm stop 120)" "*new TPM*" "it has kept its TPM"
    on node2 unshare --mount sh -ec 'mount --bind /dev/null /dev/fuse; qm start 120' > /dev/null 2>&1; ok "it starts on a node without FUSE"
    is "$(confinement node2 120)" "partial swtpm runs as root*" "and its status says that swtpm is not confined"
    quietly node2 qm stop 120
}

part_args() {
    local secret=/var/lib/vz/secret args
    on node1 sh -ec 'mkdir -m 700 "$0"; cd "$0"; umask 077; truncate -s 1M disk.raw cd.iso; echo hush > ignition
        mkdir -p ../images/130; qemu-img create -q -f qcow2 ../images/130/base.qcow2 1M
        qemu-img create -q -f qcow2 -F qcow2 -b base.qcow2 ../images/130/top.qcow2' $secret
    args="-drive file=$secret/disk.raw,format=raw,if=virtio,id=own,cache=none -cdrom $secret/cd.iso -fw_cfg name=opt/a,file=$secret/ignition"
    args+=" -drive if=virtio,format=qcow2,file=/var/lib/vz/images/130/top.qcow2 -serial file:$secret/serial"
    args+=" -chardev null,id=quiet,logfile=$secret/log -qmp unix:$secret/qmp,server,nowait -netdev tap,id=own,ifname=own130,script=no,downscript=no"
    create 130 --tpmstate0 local:1,version=v2.0 --args "$args" && quietly node1 qm start 130
    ok "a VM starts whose args name files of root"
    same "$(confinement node1 130)" full "it is fully confined"
    on node1 qm monitor 130 'qemu-io own "write -P 5 0 4k"' > /dev/null
    same "$(on node1 od -An -tu1 -N 1 $secret/disk.raw | xargs)" 5 "it writes to that disk"
    is "$(on node1 python3 -c 'import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]); print(s.recv(99))' $secret/qmp)" \
        "*QMP*" "its socket responds"
    same "$(on node1 ls $secret | xargs)" "cd.iso disk.raw ignition log qmp serial" "its logs exist"
    quietly node1 sh -ec 'qm stop 130; qm set 130 --args "-device usb-host,vendorid=0x1234,productid=0x5678"; qm start 130'
    is "$(confinement node1 130)" "partial a USB device*" "a USB device limits the confinement"

    args="-netdev tap,id=own,script=/bin/true,downscript=no"
    quietly node1 sh -ec 'qm stop 130; qm set 130 --args "$0" --confine 0; qm start 130' "$args"
    is "$(confinement node1 130) $(privileges node1 "$(qemu_pid node1 130)")" "none *confine: 0* 0 * 0 0" "args that need root run with confine: 0"
    is "$(on node1 qm set 130 --delete args,confine 2>&1)" "*confine: 0*" "which stays while the VM runs with them"
    quietly node1 sh -ec 'qm stop 130; sed -i /^confine:/d /etc/pve/qemu-server/130.conf'
    is "$(on node1 qm start 130 2>&1) $(on node1 qm status 130)" "*--confine 0*stopped" "a file that was edited by hand gets no QEMU as root"
    soon 30 fault "and the verdict reports it" findings node2 confinement/needs-root vmid=130 severity

    quietly node1 sh -ec 'qm set 130 --confine 0; vzdump 130 --dumpdir /var/lib/vz --compress 0; qm set 130 --delete args,confine'
    is "$(on node1 sh -c 'qmrestore /var/lib/vz/vzdump-qemu-130-*.vma 131 --confine 1' 2>&1)" "*confine: 0*" "a restore refuses such args too"

    on node1 sh -ec '{ cat /etc/passwd; echo "anna:x:1900000130:100::/:/bin/false"; echo "tom:x:3000000130:100::/:/bin/false"; } > /run/passwd'
    is "$(on node1 unshare --mount sh -ec 'mount --bind /run/passwd /etc/passwd; qm start 130' 2>&1)" "*4000000260*" "a user of the host has the VM's ID"
    is "$(privileges node1 "$(qemu_pid node1 130)") $(privileges node1 "$(on node1 cat /run/qemu-server/130.swtpm.pid)") $(confinement node1 130)" \
        "4000000260 * 4000000261 * full" "so QEMU and swtpm get their spare IDs"
    quietly node1 qm migrate 130 node2 --online 1 --with-local-disks 1; ok "it migrates"
    quietly node2 qm stop 130
}

part_conversion() {
    exempt() { on node1 sh -c 'grep -l "^confine: 0" /etc/pve/nodes/*/qemu-server/18?.conf' | grep -oE '18[0-9]' | sort | xargs; }
    convert() { on node1 touch /etc/pve/priv/conversion && within 90 on node1 test ! -e /etc/pve/priv/conversion; }
    idle 180 && idle 181 --confine 1 && on node2 sh -ec 'echo "args: -serial pty" > /etc/pve/qemu-server/182.conf
        cd /var/lib/vz; mkdir -p images/183; truncate -s 1M private.raw; chmod 600 private.raw
        qemu-img create -q -f qcow2 -F raw -b "$PWD/private.raw" images/183/vm-183-disk-0.qcow2
        echo "scsi0: local:183/vm-183-disk-0.qcow2" > /etc/pve/qemu-server/183.conf' && caught_up node1 && convert
    same "$(exempt)" "182 183" "the conversion exempts the VMs that need root"
    on node1 sh -c 'echo "confine: 0" >> /etc/pve/datacenter.cfg' && convert
    same "$(exempt)" "180 182 183" "and those that follow the cluster's confine: 0"
    isnt "$(on node1 cat /etc/pve/datacenter.cfg)" "*confine*" "which it removes"
}

part_folders() {
    on node1 sh -ec 'mkdir /var/lib/vz/share; pvesh create /cluster/mapping/dir --id share --map node=node1,path=/var/lib/vz/share' &&
        idle 135 --virtiofs0 share --numa 1 --affinity 0 && quietly node1 qm start 135
    ok "a VM starts with a shared directory and a CPU affinity"
    same "$(confinement node1 135)" full "confined"
    quietly node1 qm stop 135
}

part_postcopy() {
    guest_create node1 140 --virtio0 shared:0.0625 > /dev/null && quietly node1 qm start 140 && guest_write 140 "paid 17 EUR"
    ok "a confined Linux guest writes to its disk"
    same "$(confinement node1 140)" full "with a kernel in its args"
    quietly node1 qm migrate 140 node2 --online 1 --postcopy 1; ok "it migrates with post-copy allowed"
    [ "$(sysctl -n vm.unprivileged_userfaultfd)" = 1 ] || is "$(confinement node2 140)" "partial *post-copy*" "which needs a capability"
    quietly node2 qm migrate 140 node1 --online 1; ok "it migrates back over parallel connections"
    same "$(confinement node1 140) $(guest_read 140)" "full paid 17 EUR" "fully confined, with its data"
    quietly node1 qm stop 140
}

with_client() { # VMID VOLUME NAME
    idle "$1" --scsi0 "$2" && quietly node1 qm start "$1"; ok "a VM starts on $3" || return
    io node1 "$1" "write -P 9 0 64k" > /dev/null
    [[ $(on node1 qm monitor "$1" 'info block') == *'"driver": "file"'* ]] ||
        is "$(confinement node1 "$1")" "partial *$3 client*" "the status names QEMU's client"
    quietly node1 qm migrate "$1" node2 --online 1; ok "it migrates"
    quietly node2 qm disk move "$1" scsi0 shared --format raw; ok "its disk moves away"
    same "$(on node2 od -An -tu1 -N 1 "/mnt/shared/images/$1/vm-$1-disk-0.raw" | xargs)" 9 "with its data"
    quietly node2 sh -ec 'qm stop "$0"; qm start "$0"; qm set "$0" --scsi1 "$1"' "$1" "$2"; ok "such a disk is plugged into a running VM"
    quietly node2 qm stop "$1"
}
part_nfs() {
    with_client 150 nfs:0.01,format=qcow2 NFS
    idle 151 --scsi0 nfs:0.01,format=qcow2 && quietly node1 sh -ec 'qm template 151; qm clone 151 152; qm start 152'
    ok "a linked clone starts on NFS"
    quietly node1 sh -ec 'qm set 152 --scsi1 nfs:0.01; qm set 152 --delete scsi1; qm migrate 152 node2 --online 1' &&
        quietly node2 qm disk move 152 scsi0 shared
    ok "it migrates, and its disk moves away"
    isnt "$(on node2 qm monitor 152 'info block -n')" "*base-151*" "its base is closed"
    quietly node2 qm stop 152
}
part_iscsi() { with_client 160 iscsi:0.0.1.lun1 iSCSI; }
part_rbd() {
    for node in node1 node2; do within 300 on "$node" sh -c 'pvesm status --storage rbd | grep -qw active'; done
    with_client 170 rbd:0.01 Ceph
}

for part in "${parts[@]}"; do "part_$part"; done
same "$(lab history --overlaps)" "" "no VM ran twice"
