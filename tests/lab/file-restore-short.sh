#!/bin/bash
# Single files of a backup: each file system, both archive formats, permissions and confinement, with one start of the appliance.
# file-restore.sh has the faults and the limits.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/file-restore-lib.sh
. "$(dirname "$0")/file-restore-lib.sh"
make_disks=$(cd "$(dirname "$0")" && pwd)/file_restore_disks.py
lab_up 2

use_guest_kernel && n mkdir $work && n "$make_disks" $work &&
    n pvesm add restic vault --repository /mnt/shared/vault --password "$password" &&
    volume=$(back_up 100 scsi0 virtio1) && other=$(back_up 101 virtio1) && allow ann@pve 100 && caught_up node2
ok "two VMs are backed up" || exit

is "$(request node2 list "$other" /)" "*Permission check failed*" "a user cannot list another VM's backup"
same "$(status_of node2 download "$other" /virtio1/hello)" 403 "or download from it"
same "$(status_of node1 list "$volume" /scsi0-part1/../..)" 400 "a path cannot have '..'"
is "$(files shared:backup/vzdump-qemu-100-2027_01_01-00_00_00.vma.zst)" "*type restic*qmrestore*" "a VMA archive gets advice"
is "$(n unshare -m sh -c 'mount -t tmpfs none /usr/lib/*/guestfs && pvesm file-list "$0"' "$volume" 2>&1)" "*apt install libguestfs0*" \
    "without libguestfs, the error names the package"
has_no_session; ok "none of these starts a session"

files "$volume" /virtio1 > /dev/null &
same "$(files "$volume" --noheader | awk '{ print NF == 4 ? $4 " " $1 : $0 }' | xargs -d '\n')" "scsi0-part1 ext4 scsi0-part2 xfs scsi0-part3 btrfs \
scsi0-part4 ntfs scsi0-part6 crypto_LUKS scsi0-part7 unknown virtio1 ext4 lvm-my--vg-root ext4" "the file systems are listed" || exit
wait $!; ok "a concurrent request succeeds"
qemu=$(appliances)
same "$(wc -w <<< "$qemu")" 1 "both have used one appliance"
is "$(n grep -E '^(Uid|CapEff|NoNewPrivs|Seccomp):' "/proc/$qemu/status" | xargs)" "Uid: 19000000* CapEff: 0000000000000000 NoNewPrivs: 1 Seccomp: 2" \
    "its QEMU is confined"
same "$(n awk -F : 'NR > 2 { print $1 }' "/proc/$qemu/net/dev" | xargs)" lo "and has no network"

for pair in scsi0-part2=xfs scsi0-part3=btrfs scsi0-part4=ntfs lvm-my--vg-root=logical virtio1=whole; do
    same "$(fetch "$volume" "/${pair%=*}/hello" -)" "${pair#*=}" "a file is read from ${pair%=*}"
done
etc=/scsi0-part1/etc
same "$(fetch "$volume" $etc/motd -)" new "the journal is replayed"
is "$(files "$volume" /scsi0-part6)" "*it is encrypted*" "an encrypted partition is named as such"
is "$(files "$volume" $etc)" "*\$'caf\\\\351\\\\nbar'*link -> /etc/shadow*" "an odd name is quoted, and a link has its target"
same "$(fetch "$volume" $etc/$'caf\351\nbar' -)" odd "that name can be downloaded"
is "$(fetch "$volume" $etc/link -)" "*is a symbolic link to '/etc/shadow'*" "a link is not followed"
is "$(fetch "$volume" /scsi0-part1/dev/fifo -)" "*neither a regular file nor a directory*" "a FIFO is not opened"
is "$(fetch "$volume" $etc/none -)" "*No such file or directory*" "a missing file is an error"
fetch "$volume" $etc/sparse $work > /dev/null
same "$(n stat -c '%s %b %a' $work/sparse)" "4194304 0 600" "a saved file is sparse, and private"
is "$(fetch "$volume" $etc/motd $work/sparse)" "*already exists*" "no file is overwritten"

same "$(request node2 list "$volume" $etc | jq -c '.data[] | select(.text == "motd") | del(.mtime) | .filepath |= @base64d')" \
    '{"filepath":"/scsi0-part1/etc/motd","leaf":1,"size":4,"text":"motd","type":"f"}' "the VM's user lists a directory through another node"
is "$(request node2 download "${volume#vault:}" $etc/big -o $work/big -D -)" '*Content-Length: 2097157*filename="big"*' "and downloads a file"
n cmp $work/big $work/tree/etc/big; ok "whole"
request node2 download "$volume" $etc -d tar=1 -o $work/etc.tar.zst &&
    n sh -c 'cd "$0" && mkdir tar && tar -C tar --xattrs -xf etc.tar.zst && diff -r --no-dereference tar/etc tree/etc && [ tar/etc/big -ef tar/etc/big-too ] &&
        zstd -dc etc.tar.zst | grep -aq SCHILY.xattr.user.note=kept' $work
ok "tar.zst has the directory, with its links and extended attributes"
request node1 download "$volume" $etc -o $work/etc.zip &&
    n sh -c 'cd "$0" && python3 -m zipfile -e etc.zip zip && diff -r -x link -x "caf*" zip/etc tree/etc' $work
ok "zip is the default"

n pveum acl delete /vms/100 --users ann@pve --roles PVEVMUser
same "$(status_of node1 list "$volume" $etc)" 403 "a withdrawn right ends the access to an open session"
n pvesm free "$volume" > /dev/null
is "$(files "$volume" $etc)" "*does not exist*" "and so does deleting the backup"
n kill "$(n pgrep -o -f '^quorate file-restore-session')"
within 30 has_no_session; ok "nothing outlives the session"
