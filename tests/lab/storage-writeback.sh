#!/bin/bash
# A disk moves to a file system whose device fails only when the page cache is written back, as a full thin pool does.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1 --profile steady

on node1 sh -ec 'mkdir /run/pool /run/thin; mount -t tmpfs -o size=8m tmpfs /run/pool
    truncate -s 256M /run/pool/device; mkfs.ext4 -q -b 4096 -N 64 -O ^has_journal /run/pool/device; mount -o loop /run/pool/device /run/thin' ||
    lab_skip "there are no loop devices"
on node1 pvesm add dir thin --path /run/thin --content images
guest_create_idle node1 100 --virtio0 local:0.03125,format=raw
disk=$(on node1 pvesm path local:100/vm-100-disk-0.raw)
on node1 dd if=/dev/urandom "of=$disk" bs=1M count=24 conv=notrunc status=none
is "$(on node1 qm disk move 100 virtio0 thin --format raw --delete 1 2>&1)" "*cannot write*to disk*" "the move fails"
on node1 test -s "$disk"; ok "and the disk is kept"
