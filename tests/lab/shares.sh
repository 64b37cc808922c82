#!/bin/bash
# Write access to a share gives nobody root's rights: hook scripts, links, images and archives count only as root has approved them.
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
lab_up 1 --profile steady
n() { on node1 "$@" 2>&1; }
# A lab cannot mount NFS. Only the snippets and backups are on this share, because rclone has no symbolic links.
work=/var/lib/vz/shares
nas=$work/nas
on node1 bash -ec '
    mkdir -p $0/{export/{dump,snippets},mount,host,nas/images/710}; cd $0
    rclone mount --daemon --config /dev/null --file-perms 0755 --vfs-cache-mode writes --cache-dir $0/cache $0/export $0/mount
    for name in dump snippets; do mkdir nas/$name; mount --bind mount/$name nas/$name; done
    for name in old new base; do truncate -s 1M host/$name.raw; done
    ln -s $0/host/old.raw nas/images/710/old.raw
    echo data | tee host/data > mount/data; ln -s $0/host/data nas/data; ln -s $0/host nas/host
    qemu-img create -q -f qcow2 -F raw -b $0/host/base.raw nas/images/710/backed.qcow2
    for name in vm backup; do printf "#!/bin/sh\necho $name \$* >> /run/shares.log\n" > nas/snippets/$name.sh; done
    pvesm add dir nas --path $0/nas --content images,snippets,backup --trusted 1
' $work > /dev/null && guest_create_idle node1 710 --hookscript nas:snippets/vm.sh --scsi0 nas:710/old.raw \
    > /dev/null && n qm create 712 --memory 32 --args "-S -fw_cfg opt/a,file=$nas/data -fw_cfg opt/b,file=$work/mount/data" &&
    n pvesh create /cluster/backup --id shares --vmid 710 --schedule yearly --script $nas/snippets/backup.sh
ok "a directory storage lies on a share" || exit
edit() { n sh -c 'echo "echo $1 >> /run/shares.log" >> "$0"' "$nas/snippets/$1.sh" "$2"; } # NAME WORD
# approve OUTPUT: runs the command that a refusal prints
approve() { n sh -c "$(grep -o -m 1 'pvesm approve [^ ]*' <<< "$1" || echo false)"; }
same "$(findings node1 storage-trusted command)" "pvesm set nas --trusted 0" "the verdict shows a trusted share"

# --- the conversion, as after an upgrade
n sh -c 'echo "ide2: $0,media=cdrom" > /etc/pve/qemu-server/713.conf' $work/mount/data
edit vm before; edit backup before
n sh -c 'pvesm set nas --delete trusted && rm /etc/pve/priv/hookscripts.json && touch /etc/pve/priv/conversion' &&
    within 60 on node1 test ! -e /etc/pve/priv/conversion
ok "the storage is converted"
is "$(n qm config 713; n qm destroy 713)" "*confine: 0*" "a VM with an image on a FUSE mount that only root may use is exempted"
same "$(findings node1 storage-trusted command)" "" "without the mark, it is no finding"
is "$(n pvesh get /cluster/log)" "*approved the link from*old.raw*" "the log lists what was approved"
n qm start 710 > /dev/null && n qm stop 710 > /dev/null; ok "the VM starts with its link"
is "$(n cat /run/shares.log)" "*pre-start*before*" "and with its hook script as it was then"
n qm disk resize 710 scsi0 +1M > /dev/null && n sh -c 'qm set 710 --scsi1 nas:710/backed.qcow2 && qm clone 710 711 --storage local && qm destroy 711' > /dev/null
ok "QEMU's tools follow the link and the backing file"

# --- later changes
edit vm changed
refusal=$(n qm start 710); is "$refusal" "*not the script that root has set*" "a changed hook script is refused"
isnt "$(n cat /run/shares.log)" "*changed*" "and has not run"
approve "$refusal" && n qm set 710 --delete scsi1 > /dev/null && n qm start 710 > /dev/null && n qm stop 710 > /dev/null
is "$(n cat /run/shares.log)" "*changed*" "it runs after the printed command"

n sh -c 'cp "$0" /run/vm.sh; echo false >> "$0"; pvesm approve nas:snippets/vm.sh' $nas/snippets/vm.sh
is "$(n qm start 710)" "*pre-start*nas:snippets/vm.sh*status 1*" "a failure of its copy names the script"
n sh -c 'cat /run/vm.sh > "$0"; pvesm approve nas:snippets/vm.sh' $nas/snippets/vm.sh

n ln -sf $work/host/new.raw $nas/images/710/old.raw
refusal=$(n qm start 710); is "$refusal" "*leads outside*" "a link with another target is refused"
is "$(findings node1 storage-links/refused name)" "*old.raw*" "and is a finding"
is "$(n qm set 710 --scsi2 "local:0,import-from=$nas/images/710/old.raw")" "*leads outside*" "also as the source of an import"
approve "$refusal" && n qm start 710 > /dev/null && n qm stop 710 > /dev/null; ok "it is followed after the printed command"
n qemu-img rebase -u -F raw -b $work/host/old.raw $nas/images/710/backed.qcow2
is "$(n qm set 710 --scsi1 nas:710/backed.qcow2)" "*backing file that is outside*" "another backing file is refused"

# --- paths in args
n qm start 712 > /dev/null && n qm stop 712 > /dev/null; ok "a VM loads a file of a share, and one behind a link that was approved"
start_with() { n sh -c 'qm set 712 --confine "$0" --args "-S $1" && qm start 712 && qm stop 712 && echo started' "$@"; } # CONFINE ARGS
n sh -c 'cd "$1"; ln -s "$0" log; qemu-img create -q -f qcow2 base.qcow2 1M; qemu-img create -q -f qcow2 -F qcow2 -b base.qcow2 top.qcow2' $work/host/data $nas
for confine in 1 0; do
    for args in "-serial file:$nas/log" "-fw_cfg opt/a,file=$nas/log" "-qmp unix:$nas/host/data,server=on,wait=off" "-cdrom $nas/log"; do
        is "$(start_with $confine "$args")" "*leads outside*" "with confine: $confine, ${args%% *} follows no other link"
    done
    is "$(start_with $confine "-serial file:$nas/own -qmp unix:$nas/socket,server=on,wait=off -cdrom $nas/images/710/old.raw -fw_cfg opt/a,file=$nas/data")" \
        "*started" "but files of the share work"
    is "$(start_with $confine "-drive file=$nas/top.qcow2,format=qcow2,if=virtio")" "*started" "also an image with a backing file"
done
n ln -s $work/host/log $nas/new-log
approve "$(start_with 1 "-serial file:$nas/new-log")" && n qm start 712 > /dev/null && n qm stop 712 > /dev/null && n test -f $work/host/log
ok "a log is created behind a link after the printed command"
n sh -c 'truncate -s 1M $0/mount/disk.raw; mkdir $0/mount/images; pvesm add dir fuse --path $0/mount --content images' $work
for option in "--scsi0=$work/mount/disk.raw" --scsi0=fuse:0.01 "--ide2=$work/mount/disk.raw,media=cdrom" "--args=-cdrom $work/mount/disk.raw"; do
    is "$(n qm set 712 "$option")" "*allow_other*confine: 0*" "${option%%=*} is refused on a FUSE mount that only root may use"
done
is "$(n qm disk move 710 virtio0 fuse)|$(n qm clone 710 711 --storage fuse)" "*allow_other*|*allow_other*" "so is a move or clone to it"
n sh -c 'pvesm remove fuse && qm set 712 --args -S --scsi0 "$0" --confine 0 && qm start 712 && qm stop 712' $work/mount/disk.raw > /dev/null
ok "an exempt VM has a disk there, though that share is not a storage"
same "$(n cat $work/host/data)" data "the host's file is unchanged"

# --- backups
back_up() { n vzdump 710 --storage nas --compress 0 --script $nas/snippets/backup.sh; }
back_up > /dev/null; is "$(n cat /run/shares.log)" "*backup job-end*" "a backup's script runs as it was at the conversion"
edit backup forged
is "$(back_up)" "*not the script that root has set*pvesm approve $nas/snippets/backup.sh*" "but not after a change"
archive=$(n pvesm list nas --content backup | grep -o '^nas:backup/[^ ]*')
n sh -c 'qmrestore $0 711 --storage local && qm destroy 711' "$archive" > /dev/null; ok "a VM is restored with the root-only options that it had"
n sh -c '"$0" create "args: -S" > "$1"' "$(cd "$(dirname "$0")" && pwd)/vma.py" $nas/dump/vzdump-qemu-710-2020_01_01-00_00_00.vma
for archive in $nas/dump/vzdump-qemu-710-2020_01_01-00_00_00.vma nas:backup/vzdump-qemu-710-2020_01_01-00_00_00.vma; do
    refusal=$(n qmrestore "$archive" 711); is "$refusal" "*args: -S*pvesm approve*" "another value in $archive is refused"
done
approve "$refusal" && n sh -c 'qmrestore $0 711 && qm destroy 711' "$archive" > /dev/null; ok "until root has approved it"

# --- directories that are named by their path
n mkdir $nas/dump/own && n vzdump 710 --dumpdir $nas/dump/own > /dev/null &&
    n sh -c 'qmrestore $0/*.vma 711 --storage local && qm destroy 711' $nas/dump/own > /dev/null
ok "a backup into a dumpdir on the share is restored"
n sh -ec 'cd "$0"; cp "$1" .; qemu-img create -q -f vmdk /run/disk.vmdk 8M; cp /run/disk.vmdk "disk 1.vmdk"; mv /run/disk.vmdk disk2.vmdk
    qm importovf 711 "$0/appliance.ovf" local; qm destroy 711' $nas/dump/own "$(cd "$(dirname "$0")/../golden/ovf" && pwd)/appliance.ovf" > /dev/null
ok "an OVF appliance is imported from it"
n sh -ec 'qemu-img create -q -f qcow2 -F raw -b "$1" /run/disk.qcow2; mv /run/disk.qcow2 "$0/disk2.vmdk"' $nas/dump/own $work/host/new.raw
! n qm importovf 711 $nas/dump/own/appliance.ovf local > /dev/null; ok "but not if its disk names a file of the host"
n sh -ec 'pvesm add restic vault --repository $0 --password long-enough; vzdump 710 --storage vault
    qmrestore "$(pvesm list vault | grep -o "^vault:[^ ]*")" 711 --storage local; qm destroy 711; pvesm remove vault' $nas/dump/vault > /dev/null
ok "a restic repository on it takes a backup, and restores that"

n sh -c 'pvesh delete /cluster/backup/shares && qm set 710 --delete hookscript && qm destroy 710 && qm destroy 712 && pvesm remove nas &&
    umount -l $0/nas/dump $0/nas/snippets $0/mount && rm -r $0' $work > /dev/null; ok "all is removed"
