#!/bin/bash
# A target gives the LUN of a running VM to another disk, and QEMU is the initiator. tests/host/san.sh has the kernel's.
# shellcheck source=tests/lab/lun-lib.sh
. "$(dirname "$0")/lun-lib.sh"
lab_up 1

target_start &&
    n qm create 100 --memory 16 --vga none --virtio0 "$(first_lun)" > /dev/null && n qm start 100 &&
    n qm create 101 --memory 32 "${guest_idle[@]}" --scsihw virtio-scsi-pci --scsi0 local:0.01 > /dev/null && n qm start 101 &&
    n qm set 101 --scsi1 direct:lun2 > /dev/null && within 60 counter_exceeds 0
ok "one VM writes to a LUN, and another has an idle one" || exit

# iscsi-ls ends with this status if a LUN is removed between two of its requests.
n sh -ec "cd $work; printf '#!/bin/sh\nrm \$0; exit 10' > iscsi-ls; chmod +x iscsi-ls; PATH=$work:\$PATH pvesm list direct" > /dev/null
ok "a listing that meets the removal of a LUN is repeated"

unmap 2 && map 2 dddd && unmap 1
soon 30 io-error "the VM that writes pauses without its LUN" state 100
is "$(run qm resume 100)" "*virtio0: cannot identify LUN 1*exit [!0]*" "it does not resume while the LUN is missing"
map 1 bbbb
is "$(run qm resume 100)" "*virtio0*is another disk now*exit [!0]*" "nor on another disk"
is "$(run qm reset 100)" "*virtio0*is another disk now*exit [!0]*" "nor is it reset"
is "$(run qm suspend 100 --todisk 1)" "*virtio0*is another disk now*exit [!0]*" "nor hibernated"
soon 30 paused "the idle VM is paused" state 101
is "$(run vzdump 101)" "*scsi1 (direct:lun2) is another disk now*exit [!0]*" "the other disk is not backed up as its own"
soon 30 "*scsi1 (direct:lun2) is another disk now*check both disks*" "the verdict says why" findings node1 vm-paused vmid=101 reason remedy
is_untouched bbbb; ok "the other disk is untouched"

value=$(counter)
unmap 1 && map 1 aaaa && unmap 2 && map 2 cccc
within 30 n qm resume 100 && within 30 counter_exceeds "$value"; ok "with its own disk, the VM writes again in the same boot"
soon 30 running "the idle VM resumes by itself" state 101

n qm set 101 --delete scsi1 > /dev/null && unmap 2 && map 2 dddd && n qm set 101 --scsi1 direct:lun2 > /dev/null &&
    n qm suspend 101 && n qm resume 101
ok "a LUN may change while it is detached"
n qm disk move 101 scsi1 local > /dev/null && unmap 2 && map 2 cccc && n qm set 101 --scsi2 direct:lun2 > /dev/null &&
    n qm suspend 101 && n qm resume 101
ok "also after its disk was moved away"

n qm stop 101 && n sh -ec "cd $work; mkdir full; mount -t tmpfs -o size=64k none full; cp boot full/disk; truncate -s 1M full/disk
    ! cat /dev/zero > full/filler 2> /dev/null" &&
    n qm destroy 101 > /dev/null &&
    n qm create 101 --memory 16 --vga none --virtio0 $work/full/disk,format=raw --virtio1 direct:lun2 > /dev/null && n qm start 101
soon 30 io-error "another disk of a VM is full" state 101
tgt -m target -o unbind -t 1 -I ALL && n rm $work/full/filler && n qm resume 101
same "$(state 101)" running "it resumes although the target refuses new logins"

tgt -m target -o bind -t 1 -I ALL && n qm stop 101 && n qm destroy 101 > /dev/null && n umount $work/full

create() { n qm create "$1" --memory 32 "${guest_idle[@]}" --virtio0 direct:lun2 > /dev/null; }
starts() { n qm start "$1" > /dev/null && n qm stop "$1"; }
refused="*is another disk now*exit [!0]*"
within 60 create 101 && unmap 2 && map 2 dddd # the storage may still count as lost
is "$(run qm start 101)" "$refused" "a stopped VM does not start on another disk"
is "$(run qm clone 101 102 --full --storage local)" "$refused" "nor is that disk cloned"
soon 10 "*qm disk accept 101 virtio0 3*" "the verdict has the command that accepts it" findings node1 disk-fault/start vmid=101 reason remedy command
n sed -i 's/^virtio0:/virtio0/' /etc/pve/qemu-server/101.conf && run qm set 101 --onboot 0 > /dev/null
n sed -i 's/^virtio0 /virtio0: /' /etc/pve/qemu-server/101.conf
is "$(run qm start 101)" "$refused" "a mistyped line does not make the cluster forget the disk"
n sed -i '/^virtio0:/d' /etc/pve/qemu-server/101.conf && n qm set 101 --tablet 0 > /dev/null
is "$(run vzdump 101)" "*lacks its disk virtio0*exit [!0]*" "without the line of a LUN, a backup fails"
n sed -i '$a virtio0: direct:lun2' /etc/pve/qemu-server/101.conf
is "$(run qm start 101)" "$refused" "and the cluster still knows the disk when the line is back"
n qm set 101 --delete virtio0 > /dev/null && n pvecm revert "$(n pvecm history qemu-server/101.conf | awk 'NR == 2 { print $1 }')" > /dev/null
is "$(run qm start 101)" "$refused" "so it does after a detach that is reverted"
unmap 2 && map 2 cccc && starts 101; ok "it starts when its own disk is back"
unmap 2 && map 2 dddd && accept=$(run qm start 101 | grep -o 'qm disk accept.*' | head -1)
is "$(run qm disk accept 101 virtio0 30000000000000000)" "*has the WWID*exit [!0]*" "a mistyped WWID is not accepted"
n sh -c "$accept" && starts 101; ok "the printed command lets it start"
n qm set 101 --delete virtio0 > /dev/null && unmap 2 && map 2 cccc && n qm set 101 --virtio0 direct:lun2 > /dev/null && starts 101
ok "so does attaching the LUN again"
n rm /etc/pve/qemu-server/101.conf && unmap 2 && map 2 dddd && create 101 && starts 101; ok "a new VM with that ID has its own disk"
n qm destroy 101 > /dev/null && ! n test -e /etc/pve/priv/disk-ids/101.json; ok "a destroyed VM leaves no WWID"

n qm stop 100 && n pvesm remove san 2> /dev/null && n pvesm remove direct 2> /dev/null &&
    tgt -m target -o delete --force -t 1 && tgt -m system -o delete && n rm -r $work
ok "the target is removed"
