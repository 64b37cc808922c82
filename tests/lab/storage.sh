#!/bin/bash
# Guests on btrfs, NFS and iSCSI; a file server that hangs holds nobody, is known to be lost, and comes back.
. "$(dirname "$0")/lib.sh"
lab_up 1 --storage btrfs,nfs,iscsi

storage_is() { on node1 pvesm status --storage "$1" | grep -Eq "^$1 +[a-z]+ +$2 "; }
guest_on() { # VMID DISK
    on node1 qm create "$1" --memory 128 --cpu Nehalem --serial0 socket --virtio0 "$2,cache=none" \
        --net0 virtio,bridge=vmbr0 --args "$(guest_boot "$1")" > /dev/null && on node1 qm start "$1" > /dev/null 2>&1
}

# --- what belongs to a storage comes and goes with it ------------------------------------------------
win=(--server 10.0.0.9 --share vms --username ada --disable 1)
on node1 pvesm add cifs win "${win[@]}" --password s3cret > /dev/null; ok "a storage with a password"
same "$(on node1 cat /etc/pve/priv/storage/win.pw)" "password=s3cret" "it has a file of its own"
isnt "$(on node1 cat /etc/pve/storage.cfg; on node1 pvesh get /storage/win)" "*s3cret*" "and is shown nowhere"
on node1 pveum user add ada@pve && on node1 pveum acl modify /storage/win --users ada@pve --roles PVEDatastoreUser
on node1 pvesm remove win > /dev/null; ok "it is removed"
isnt "$(on node1 ls /etc/pve/priv/storage)" "*win*" "with its password"
isnt "$(on node1 pveum acl list)" "*/storage/win*" "and the rights on it"
on node1 sh -c 'printf "[client.admin]\n\tkey = abc\n" > /run/far.keyring; pvesm add rbd far --monhost 10.0.0.1 --disable 1 --keyring /run/far.keyring' > /dev/null
is "$(on node1 cat /etc/pve/priv/ceph/far.keyring /etc/pve/priv/ceph/far.conf)" "*key = abc*mon_host = 10.0.0.1*" "a keyring has its place"
on node1 sh -c 'sed -i "s/^mon_host.*/mon_host = 10.0.0.2/" /etc/pve/priv/ceph/far.conf; pvesm set far --content images' > /dev/null 2>&1
is "$(on node1 cat /etc/pve/priv/ceph/far.conf)" "*mon_host = 10.0.0.2*" "a change of another option keeps edited monitors"
on node1 pvesm set far --monhost 10.0.0.1 > /dev/null
is "$(on node1 cat /etc/pve/priv/ceph/far.conf)" "*mon_host = 10.0.0.1*" "monhost replaces them"
on node1 pvesm remove far; same "$(on node1 ls /etc/pve/priv/ceph)" "" "and goes, too"
on node1 sh -c 'printf "dir: odd\n\tpath /srv\n\tcontend iso\n\n" >> /etc/pve/storage.cfg'
is "$(on node1 pvesm status 2>&1)" "*WARN: storage.cfg: storage 'odd': key 'contend'*" "a misspelt key is told"
on node1 pvesm remove odd 2> /dev/null

for storage in btrfs nfs iscsi; do
    within 30 storage_is $storage active; ok "$storage is active"
done
is "$(on node1 pvesm alloc nfs 110 '' 1G --format qcow2)" "*'nfs:110/vm-110-disk-0.qcow2'" "an image on NFS"
is "$(on node1 pvesm alloc iscsi 110 '' 1G 2>&1)" "*must be created on its server*" "LUNs are not made here, and it says so"
guest_on 110 nfs:110/vm-110-disk-0.qcow2; ok "a guest on NFS starts"
guest_on 111 btrfs:1; ok "a guest on btrfs starts"
guest_on 112 iscsi:0.0.1.lun1; ok "a guest on iSCSI starts"
for vmid in 110 111 112; do
    within 240 guest_beats $vmid; ok "guest $vmid is up"
    guest_write $vmid "kept by $vmid"; ok "guest $vmid writes to its disk"
done

# Its memory goes to that server, too, which only QEMU talks to.
boot=$(guest_boot_id 110)
on node1 qm snapshot 110 warm --vmstate 1 > /dev/null 2>&1
is "$(on node1 qm config 110 --snapshot warm)" "*vmstate: nfs:*" "a snapshot has the guest's memory on NFS"
guest_write 110 "later"
on node1 qm rollback 110 warm > /dev/null 2>&1
same "$(guest_read 110)" "kept by 110" "back to it, the disk is as it was"
same "$(guest_boot_id 110)" "$boot"    "and the guest runs on from there"
on node1 qm delsnapshot 110 warm > /dev/null; ok "the snapshot goes"

hook=$(on node1 pvesh get /storage/nfs --output-format json | jq -r .export)/snippets/hook.sh
mkdir -p "${hook%/*}" && printf '#!/bin/sh\n# old\n' > "$hook" && chmod +x "$hook" && on node1 pvesm set nfs --content images,iso,snippets &&
    on node1 qm create 114 --memory 32 --freeze 1 --hookscript nfs:snippets/hook.sh > /dev/null && on node1 sh -c 'qm start 114 && qm stop 114' > /dev/null
ok "a hook script on NFS runs as root has set it"
printf '#!/bin/sh\n# new\n' > "$hook" # the server caches its size
is "$(on node1 qm start 114 2>&1)" "*pvesm approve nfs:snippets/hook.sh*" "but not after a change on the server"
on node1 qm destroy 114 > /dev/null && rm "$hook"

on node1 pvesm alloc nfs 113 vm-113-disk-0.raw 1M > /dev/null
on node1 qm create 113 --memory 32 --freeze 1 --scsi0 local:0.01 --scsi1 local:0.01 --ide2 nfs:113/vm-113-disk-0.raw,media=cdrom > /dev/null
on node1 qm start 113 > /dev/null 2>&1

lab server stop nfs
within 60 storage_is nfs inactive; ok "a server that hangs is lost"
storage_is btrfs active; ok "the others are not"
began=$(now_ms)
is "$(on node1 pvesm alloc nfs 110 '' 1G 2>&1)" "storage 'nfs' on node 'node1' is lost since *" "work on it is refused with the reason"
[ $(($(now_ms) - began)) -lt 5000 ]; ok "and at once"
is "$(on node1 qm resize 110 virtio0 +1G 2>&1)" "*virtio0: storage 'nfs' on node 'node1' is lost since *" \
    "nor is a guest held up by asking for its disks there"
is "$(on node1 qm resize 113 scsi0 +1M 2>&1)" "*ide2: storage 'nfs' on node 'node1' is lost since *" "or for its CD"
is "$(on node1 qm set 113 --delete scsi1 2>&1)" "*ide2: storage 'nfs' on node 'node1' is lost since *" "also when a disk is to go"
lab server cont nfs
within 60 storage_is nfs active; ok "it is back by itself"
same "$(guest_read 110)" "kept by 110" "the guest goes on with its disk"

for vmid in 110 111 112 113; do
    on node1 qm stop $vmid > /dev/null 2>&1 && on node1 qm destroy $vmid > /dev/null; ok "guest $vmid is removed"
done
same "$(on node1 pvesm list btrfs | wc -l) $(on node1 pvesm list nfs | wc -l)" "1 1" "with its disks"

# --- as streams -----------------------------------------------------------------------------------
on node1 pvesm alloc local 120 vm-120-disk-0.qcow2 16M > /dev/null
on node1 pvesm alloc local 120 vm-120-disk-0.vmdk 16M > /dev/null
image=/var/lib/vz/images/120/vm-120-disk
on node1 qemu-io -f qcow2 -c 'write -P 7 1M 1M' $image-0.qcow2 > /dev/null; on node1 qemu-img snapshot -c old $image-0.qcow2
on node1 qemu-io -f vmdk -c 'write -P 7 1M 1M' $image-0.vmdk > /dev/null
on node1 sh -c 'pvesm export local:120/vm-120-disk-0.vmdk vmdk+size - | pvesm import local:120/vm-120-disk-1.vmdk vmdk+size -' > /dev/null
on node1 qemu-img compare $image-0.vmdk $image-1.vmdk > /dev/null; ok "an image arrives as a stream"
on node1 sh -c 'pvesm export local:120/vm-120-disk-0.qcow2 qcow2+size - --with-snapshots 1 |
    pvesm import local:120/vm-120-disk-1.qcow2 qcow2+size - --with-snapshots 1 --delete-snapshot old' > /dev/null
on node1 qemu-img compare $image-0.qcow2 $image-1.qcow2 > /dev/null; ok "so does one with snapshots"
same "$(on node1 qemu-img snapshot -l $image-1.qcow2)" "" "but for the one that was only for the way"
on node1 pvesm alloc local 120 '' 0 --format subvol > /dev/null
same "$(on node1 pvesm free local:120/vm-120-disk-1.vmdk --delay 30)" "Removed volume 'local:120/vm-120-disk-1.vmdk'" "pvesm free reports the removed volume"
folder=/var/lib/vz/images/120/subvol-120-disk
on node1 cp -a /etc/default $(on node1 sh -c "ls -d $folder-?.subvol")
on node1 sh -c 'v=$(pvesm list local --vmid 120 | grep -o "^[^ ]*subvol"); pvesm export $v tar+size - | pvesm import local:120/subvol-120-disk-9.subvol tar+size -' > /dev/null
on node1 diff -r --no-dereference /etc/default $folder-9.subvol/default; ok "and a folder"
on node1 sh -c 'pvesm export local:120/subvol-120-disk-9.subvol tar+size - | head -c 1500 |
    pvesm import local:120/subvol-120-disk-8.subvol tar+size -' > /dev/null 2>&1
on node1 test ! -e $folder-8.subvol; ok "one that is cut leaves nothing"

# --- the lab sees what is left behind ---------------------------------------------------------------
on node1 qm create 130 --memory 32 --scsi0 local:0.01,format=qcow2 --scsi1 btrfs:0.01 --lock snapshot > /dev/null
guest_create_idle node1 131 > /dev/null && on node1 qm start 131 > /dev/null 2>&1
on node1 sh -ec 'mkdir /run/lab/qemu-server
    qemu-system-x86_64 -S -m 16 -nodefaults -display none -daemonize -pidfile /run/lab/qemu-server/132.pid
    python3 -c "import socket; socket.socket(socket.AF_UNIX).bind(\"/run/qemu-server/130.qmp\")"
    ip tuntap add tap130i0 mode tap
    cd /var/lib/vz/images/130
    touch vm-130-disk-7.raw .vm-130-disk-0.qcow2.in
    qemu-img snapshot -c lost vm-130-disk-0.qcow2
    cd /mnt/btrfs/images/130
    btrfs -q subvolume snapshot -r vm-130-disk-0 vm-130-disk-0@__replicate_130-0_1__'
said=$(lab down 2>&1); [ $? = 1 ]; ok "down fails if something is left"
for what in "a QEMU of guest 132" "socket /run/qemu-server/130.qmp" "tap tap130i0" "lock 'snapshot' of guest 130" \
    "volume /var/lib/vz/images/130/vm-130-disk-7.raw" "temporary volume /var/lib/vz/images/130/.vm-130-disk-0.qcow2.in" \
    "snapshot /var/lib/vz/images/130/vm-130-disk-0.qcow2@lost" \
    "snapshot /mnt/btrfs/images/130/vm-130-disk-0@__replicate_130-0_1__"; do
    is "$said" "*  $what*" "it names $what"
done
same "$(grep '^  ' <<< "$said" | grep -v '13[02]')" "" "and nothing else: no guest that runs, no volume made by hand"
is "$(lab status 2>&1)" "*there is no lab*" "the lab is gone all the same"
