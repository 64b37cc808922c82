#!/bin/bash
# A node whose OpenZFS can damage encrypted datasets sends none, and its jobs keep protecting their VMs.
# zfs-fuse has neither a module nor encryption, so the test supplies the module's version and that one property.
# shellcheck disable=SC2016 # the hosts expand these
STORAGE=zfs
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
command -v zfs-fuse > /dev/null || lab_skip "there is no zfs-fuse"
copies_lab_up 2

become_old() { # NODE
    lab exec "$1" -- tee /run/zfs-encrypted > /dev/null << 'END'
#!/bin/sh
case "$*" in
"get -H -o value encryption "*) echo aes-256-gcm; exit ;;
"send "*) echo "$*" >> /run/zfs-sends ;;
esac
exec /run/zfs-real/zfs "$@"
END
    on "$1" sh -ec 'zfs=$(command -v zfs); mkdir /run/zfs-real; touch /run/zfs-real/zfs /run/zfs-sends; chmod +x /run/zfs-encrypted
        mount --bind "$zfs" /run/zfs-real/zfs; mount --bind /run/zfs-encrypted "$zfs"
        mount -t tmpfs modules /sys/module; mkdir /sys/module/zfs; echo 2.1.11-1 > /sys/module/zfs/version'
}
number() { content_of "$1" "$2" disk | cut -d ' ' -f 1; } # NODE VMID
copies() { vm_write "$1" 100 "$3" && run_job "$1" 100-0 && [ "$(number "$2" 100)" = "$3" ]; } # FROM TO NUMBER
sets() { for node in node1 node2; do on $node pvesr diverged list --output-format json; done | jq -s 'add | length'; }

vm_create node1 100 && on node1 qm start 100 && on node1 pvesr create-local-job 100-0 node2 --schedule yearly && copies node1 node2 11
ok "a job sends snapshots" || exit
vm_create node1 101 && on node1 qm start 101 && on node1 pvesr create-local-job 101-0 node2 --sync 1 && within 90 job_in_sync node1 101-0 &&
    on node1 qm stop 101; ok "and another is synchronous"

become_old node1 && copies node1 node2 22 && copies node1 node2 33; ok "the job continues when only its source is old"
isnt "$(on node1 zfs list -H -t snapshot -o name)" "*__replicate_100*" "and keeps no snapshot there"
become_old node2 && copies node1 node2 44 && on node1 pvesr verify 100-0 > /dev/null; ok "and when both nodes are"
on node1 qm migrate 100 node2 --online --with-local-disks > /dev/null && copies node2 node1 55; ok "the VM migrates, and the job reverses"
on node1 qm start 101 && within 90 job_in_sync node1 101-0 && vm_write node1 101 66
same "$? $(number node2 101)" "0 66" "the synchronous job gets in sync"
same "$(sets)" 0 "no replica has counted as diverged"

vm_create node1 102 && on node1 qm snapshot 102 kept > /dev/null
! on node1 qm migrate 102 node2 > /dev/null 2>&1 && on node1 qm rollback 102 kept > /dev/null; ok "a migration that would lose snapshots is refused"
on node1 qm delsnapshot 102 kept > /dev/null && on node1 qm migrate 102 node2 > /dev/null; ok "without them, a stopped VM migrates"
is "$(on node2 pvesm export "$storage:vm-102-disk-0" zfs /run/out 2>&1)" "*2.2.8*" "an export as a stream is refused"
same "$(on node1 cat /run/zfs-sends)$(on node2 cat /run/zfs-sends)" "" "nothing was sent"
