#!/bin/bash
# A target gives the LUN of a running VM to another disk, and QEMU is the initiator. tests/host/san.sh has the kernel's.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1

work=/var/lib/vz/luns target=iqn.2026-01.test.quorate:san
n() { on node1 "$@"; }
run() { n "$@" 2>&1; echo "exit $?"; }
tgt() { n tgtadm --lld iscsi "$@"; }
map() { # LUN FILE
    tgt -m logicalunit -o new -t 1 -l "$1" -b "$work/$2" && tgt -m logicalunit -o update -t 1 -l "$1" -P "scsi_id=$2"
}
unmap() { tgt -m logicalunit -o delete -t 1 -l "$1"; }
state() { n qm status "$1" --verbose 1 | sed -n 's/^qmpstatus: //p'; }
counter() { n od -An -tu4 -j 8192 -N 4 $work/aaaa; }
counter_exceeds() { [ "$(counter)" -gt "$1" ]; }

n mkdir $work && lab exec node1 -- sh -ec "cd $work; as --32 -o counter.o; ld -m elf_i386 -e 0x7c00 -Ttext 0x7c00 --oformat binary -o aaaa counter.o
    truncate -s 1M aaaa bbbb cccc dddd" < "$(dirname "$0")/../host/bed/counter.s"
n sh -c 'setsid tgtd -f --iscsi portal=10.77.0.1:3260 > /dev/null 2>&1 &'
within 30 tgt -m target -o new -t 1 -T $target && map 1 aaaa && map 2 cccc && tgt -m target -o bind -t 1 -I ALL &&
    n pvesm add iscsi san --portal 10.77.0.1 --target $target && n pvesm add iscsidirect direct --portal 10.77.0.1 --target $target &&
    n qm create 100 --memory 16 --vga none --virtio0 "$(n pvesm list san | grep -o '^san:0.0.1.scsi-[^ ]*')" > /dev/null && n qm start 100 &&
    n qm create 101 --memory 32 "${guest_idle[@]}" --scsihw virtio-scsi-pci --scsi0 local:0.01 > /dev/null && n qm start 101 &&
    n qm set 101 --scsi1 direct:lun2 > /dev/null && within 60 counter_exceeds 0
ok "one VM writes to a LUN, and another has an idle one" || exit

unmap 2 && map 2 dddd && unmap 1
soon 30 io-error "the VM that writes pauses without its LUN" state 100
is "$(run qm resume 100)" "*virtio0: cannot identify LUN 1*exit [!0]*" "it does not resume while the LUN is missing"
map 1 bbbb
is "$(run qm resume 100)" "*virtio0*is another disk now*exit [!0]*" "nor on another disk"
is "$(run qm reset 100)" "*virtio0*is another disk now*exit [!0]*" "nor is it reset"
soon 30 paused "the idle VM is paused" state 101
is "$(run vzdump 101)" "*scsi1 (direct:lun2) is another disk now*exit [!0]*" "the other disk is not backed up as its own"
soon 30 "*VM 101 is paused*scsi1 (direct:lun2) is another disk now*" "the doctor says why" run pvecm doctor
n cmp -n $((1 << 20)) $work/bbbb /dev/zero; ok "the other disk is untouched"

value=$(counter)
unmap 1 && map 1 aaaa && unmap 2 && map 2 cccc
within 30 n qm resume 100 && within 30 counter_exceeds "$value"; ok "with its own disk, the VM writes again in the same boot"
soon 30 running "the idle VM resumes by itself" state 101

n qm set 101 --delete scsi1 > /dev/null && unmap 2 && map 2 dddd && n qm set 101 --scsi1 direct:lun2 > /dev/null &&
    n qm suspend 101 && n qm resume 101
ok "a LUN may change while it is detached"

n qm stop 100 && n qm stop 101 && n pvesm remove san && n pvesm remove direct &&
    tgt -m target -o delete --force -t 1 && tgt -m system -o delete && n rm -r $work
ok "the target is removed"
