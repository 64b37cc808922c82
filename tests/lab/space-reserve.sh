#!/bin/bash
# Whatever writes in bulk stops before a file system is full, names the missing amount, and removes what it wrote.
. "$(dirname "$0")/lib.sh"

lab_up 2 --profile steady

# 48 MiB on node2, which the 64 MiB of VM 100 do not fit into. On node1 the storage has room.
on node1 sh -c 'mkdir /run/small && mount -t tmpfs -o size=256m small /run/small' &&
    on node2 sh -c 'mkdir /run/small && mount -t tmpfs -o size=100m small /run/small && head -c 52M /dev/zero > /run/small/other' &&
    on node1 pvesm add dir small --path /run/small --content images,iso,backup && caught_up node2
ok "a small storage"

with_data() { # NODE VMID STORAGE [options of qm create]
    on "$1" qm create "$2" --memory 32 --virtio0 "$3:0.0625,format=raw" "${guest_idle[@]}" "${@:4}" >&2 &&
        on "$1" dd if=/dev/urandom "of=$(on "$1" pvesm path "$3:$2/vm-$2-disk-0.raw")" bs=1M count=64 iflag=fullblock conv=notrunc status=none
}
left_behind() { on node2 find /run/small -type f -size +1024k ! -name other; }
is_clean() { [ -z "$(left_behind)" ]; }
stops() { # NAME COMMAND…
    local said
    said=$("${@:2}" 2>&1) && said="it succeeded: ${said//missing/}"
    is "$said" "*No space left*iB missing*" "$1 stops at the reserve"
    within 30 is_clean; ok "$1 leaves nothing behind" || left_behind
}

with_data node2 100 local && with_data node1 101 small; ok "two VMs with data"
stops "a clone" on node2 qm clone 100 110 --full 1 --storage small
stops "a disk move" on node2 qm disk move 100 virtio0 small
stops "a disk import" on node2 qm disk import 100 /var/lib/vz/images/100/vm-100-disk-0.raw small
stops "a backup" on node2 vzdump 100 --storage small
on node2 vzdump 100 --storage local > /dev/null 2>&1
stops "a restore" on node2 sh -c 'qmrestore /var/lib/vz/dump/vzdump-qemu-100-*.vma* 111 --storage small'
stops "a migration" on node1 qm migrate 101 node2

on node2 sh -c 'mkdir /run/www && cd /run/www && head -c 64M /dev/zero > big.iso && gzip -k big.iso
    setsid python3 -m http.server --bind 127.0.0.1 8080 > /dev/null 2>&1 &'
within 30 on node2 curl -sfI http://127.0.0.1:8080/big.iso.gz
download=(on node2 pvesh create /nodes/node2/storage/small/download-url --content iso --filename big.iso)
stops "a download" "${download[@]}" --url http://127.0.0.1:8080/big.iso
stops "unpacking a download" "${download[@]}" --url http://127.0.0.1:8080/big.iso.gz --compression gz
secret=$(on node2 pveum user token add root@pam upload --privsep 0 --output-format json | jq -r .value)
stops "an upload" on node2 curl -ks --fail-with-body -H "Authorization: PVEAPIToken=root@pam!upload=$secret" \
    -F content=iso -F filename=@/run/www/big.iso https://127.0.0.1:8006/api2/json/nodes/node2/storage/small/upload

on node2 qm start 100 > /dev/null
stops "a move of a running VM's disk" on node2 qm disk move 100 virtio0 small --bwlimit 10000
on node2 pvesm set small --preallocation falloc
stops "a preallocated disk" on node2 pvesm alloc small 100 vm-100-disk-9.raw 46M
on node2 pvesm set small --delete preallocation
on node2 sh -c 'head -c 40M /dev/zero >> /run/small/other'
soon 40 "*condition node2 (storage-space)*small*" "the status shows a storage that is nearly full" on node1 ha-manager status
on node2 truncate -s 52M /run/small/other

on node1 pvesr create-local-job 101-0 node2
within 90 job_has node1 101-0 '.fail_count > 0 and (.error | test("iB missing"))'; ok "a replication stops at the reserve"
within 30 is_clean;                                ok "a replication leaves nothing behind"

# The way out of a full storage must not need space on it.
on node2 rm /run/small/other
on node1 qm start 101 > /dev/null
on node1 sh -c 'cat /dev/zero > /run/small/other' 2> /dev/null
on node1 qm migrate 101 node2 --online --with-local-disks >&2 && guest_runs_on 101 node2
ok "a running VM migrates off a storage that is full"
