#!/bin/bash
# pvecm import, by the commands of docs/guide/import.md: the report, a failed and an interrupted import, the hold on
# HA, onboot and jobs, the way back, nodes that join, and the confirmation.
. "$(dirname "$0")/lib.sh"
source=$(cd "$(dirname "$0")/../.." && pwd)
lab_up 2 --no-cluster
old=/mnt/shared/old

# guide TEXT: runs the guide's first command that contains TEXT on node1, with /srv in the lab's shared directory.
guide() {
    local line
    line=$(sed -n 's/ *# on \(node1\|the old node\)$//p' "$source/docs/guide/import.md" | grep -m1 -F -e "$1") || { echo "not in the guide: $1"; return 1; }
    line=${line//\/var\/lib\/pve-cluster/$old}
    on node1 sh -c "${line//\/srv/\/mnt\/shared}" 2>&1
}
quietly() { local said; said=$("$@" 2>&1) || { echo "# ${said//$'\n'/$'\n# '}"; return 1; }; }
tree() { on node1 sh -c 'cd /etc/pve && find . ! -name ".*" ! -path "./priv/lock/*" ! -path "./priv/notify-*" ! -path "./ha/*_status" \
    ! -path "./ha/history*" ! -name crm_commands ! -name lrm_status \( -type f -exec cksum {} + -o -print \) | sort'; }
is_as_before() { [ "$(tree)" = "$before" ]; }
runs() { [ "$(on "$1" qm status "$2")" = "status: running" ]; }
nothing_runs() { ! runs node1 100 && ! runs node2 101 && ! runs node2 107; }
section() { sed -n "/^$1:/,/^\$/p" <<< "$report"; }

lab exec node1 -- python3 - $old "${guest_idle[@]}" < "$source/tests/lab/old-cluster.py" || exit 1
# The backup of a VM on the system disk, from before the installation.
on node1 sh -ec 'qm create 108 --memory 32 --virtio0 local:0.001; echo precious | dd of=/var/lib/vz/images/108/vm-108-disk-0.raw conv=notrunc' > /dev/null 2>&1 &&
    quietly guide "vzdump 108" && quietly on node1 qm destroy 108; ok "a VM on the system disk is backed up"
before=$(tree)

# --- the report
guide sqlite3 > /dev/null; report=$(guide --dry-run); ok "a dry run"
[ -z "${VERBOSE:-}" ] || echo "$report"
same "$(on node1 pvecm import $old/pve --dry-run)" "$report" "a directory gives the same report as the database"
is_as_before; ok "and neither changes anything"
on node1 sh -c 'mkdir -p /tmp/ceph/nodes/node1 && echo > /tmp/ceph/nodes/node1/config &&
    printf "cephfs: files\n\tpath /mnt/pve/files\n" > /tmp/ceph/storage.cfg'
is "$(on node1 pvecm import /tmp/ceph --dry-run 2>&1)" "*storage 'files' is on the Ceph cluster of the old nodes*" "a hyperconverged CephFS is reported"
for finding in "container 200: Quorate does not run" "storage.cfg: storage 'vault' is a Proxmox Backup Server" "status.cfg: metric servers" \
    "VM 103: *99.0" "VM 104: storage 'remote' has the unsupported type 'zfs'" "backup job 'offsite': storage 'vault'" \
    "job 'directory' has the unsupported type" "job '200-0' is for a container" "firewall/104.fw: line 2" "sdn/vnets.cfg: *gone" \
    "VM 108: storage 'local' is on the system disk" "VM 109: *cpu-model: gone" "webhook 'chat': url: unsupported template"; do
    is "$(section "Stops working")" "*$finding*" "stops working: $finding"
done
isnt "$report" "*firewall/106.fw: line*" "rules may use the sets of SDN and the built-in names"
for finding in "VM 105: its cloud-init instance ID changes" "corosync.conf: not imported" "rule 'apart' is removed" "nodes/node3: its VMs wait" \
    "job 'everything' cannot back up container 200" "'future: 1': unknown option"; do
    is "$(section Changes)" "*$finding*" "changes: $finding"
done
is "$(section "Not checked")" "*VM 110: depends on storage 'nas'*storage 'nas' (nfs) was not activated*" "not checked: a storage and its VM"
is "$(section "Works unchanged" | grep -E "VM 1(08|09|10)|nas|everything|chat")" "" "none of these is said to work"
for finding in "VM 100: on node 'node1'" "VM 106: " "user.cfg: users: 2, API tokens: 1" "backup job 'often'" "firewall/cluster.fw" "job '101-0'"; do
    is "$(section "Works unchanged")" "*$finding*" "works unchanged: $finding"
done

# --- failures
is "$(on node1 pvecm import /etc/hostname 2>&1)" "*cannot import '/etc/hostname': *not a readable config.db*" "a file that is no database"
is "$(on node1 pvecm import $old 2>&1)" "*expected a config.db, or a copy of /etc/pve*" "a directory that is no copy"
is "$(on node1 pvecm import --confirm 2>&1)" "*nothing was imported*" "nothing to confirm"
on node1 sh -c "cp -a $old/pve $old/twice && cp $old/pve/nodes/node1/qemu-server/100.conf $old/twice/nodes/node2/qemu-server/"
is "$(on node1 pvecm import $old/twice 2>&1)" "*have the same VM ID*" "a VM on two nodes"
# Its last file cannot be written, because the node has a directory of that name.
on node1 sh -c "cp -a $old/pve $old/large && cd $old/large && for n in \$(seq 1000 1600); do echo 'memory: 32' > nodes/node3/qemu-server/\$n.conf; done &&
    head -c 1048576 /dev/urandom > zz && mkdir /etc/pve/zzz && touch zzz"
is "$(on node1 pvecm import $old/large 2>&1)" "*the import failed and was undone*" "an import fails after several updates"
on node1 rmdir /etc/pve/zzz; same "$(tree)" "$before" "and leaves the node as it was"
on node1 sh -c "rm $old/large/zzz; pvecm import $old/large > /dev/null & until [ -e /etc/pve/jobs.cfg ] || ! kill -0 \$!; do :; done; kill -9 \$!"
is "$(on node1 pvecm import $old/pve 2>&1)" "*an earlier import*--abort*" "one that was killed is noticed"
quietly guide --abort; same "$(tree)" "$before" "and undone"

# --- second factors
login() { on node1 curl -sk --noproxy '*' https://127.0.0.1:8006/api2/json/access/ticket -d "username=$1" -d password=lab-only-word "${@:2}"; }
report=$(on node1 pvecm import $old/keys 2>&1)
is "$(section "Stops working")" "*user 'root@pam' cannot log in*yubico*" "a user who is locked out is named"
soon 20 '*allowCredentials*AQID*' "a security key is offered" login ann@pve
is "$(login bob@pve)" '*"ticket":"PVE:bob@pve:*' "a user whose factors were removed logs in"
quietly guide --abort && quietly on node1 pvecm import $old/lines
soon 20 '*NeedTFA*totp*' "a TOTP key of the line format is asked for" login ann@pve
code() { python3 -c 'import base64, hmac, time
d = hmac.digest(base64.b32decode("JBSWY3DPEHPK3PXP"), int(time.time() // 30).to_bytes(8, "big"), "sha1")
print("%06d" % ((int.from_bytes(d[d[-1] & 15:][:4], "big") & 0x7FFFFFFF) % 10**6))'; }
is "$(login ann@pve -d "otp=$(code)")" '*"ticket":"PVE:ann@pve:*' "and its code is accepted"
quietly guide --abort

# --- the way back
quietly on node1 pvecm import $old/pve; ok "an import of the directory"
is "$(guide "qm start")" "*WARN: the import is not confirmed*" "a VM can be started by hand, with a warning"
is "$(guide --abort)" "*VM 100 is running*" "it is not undone while a VM runs"
quietly guide "qm stop" && quietly guide --abort && within 5 is_as_before; same "$(tree)" "$before" "the way back"
within 30 on node1 test ! -e /sys/class/net/desks; ok "removes the vnet"
on node1 test -e /mnt/shared/images/100/vm-100-disk-0.raw; ok "keeps the disks"
is_disarmed() { on node1 cat /etc/pve/ha/manager_status | grep -q disarm; }
within 60 eval '! is_disarmed'; ok "and arms HA again"
quietly on node1 ha-manager crm-command disarm-ha ignore && within 60 is_disarmed && quietly on node1 pvecm import $old/pve &&
    quietly guide --abort && during 3 is_disarmed && ! on node1 grep -w arm-ha /etc/pve/ha/crm_commands
ok "unless it was disarmed before the import"

# --- the import
is "$(on node1 pvecm import /mnt/shared/config.db 2>&1)" "*Imported * files*pvecm create*" "an import of the database"
quietly guide "pvecm create" && quietly on node2 pvecm add 10.77.0.1 --token "$(on node1 pvecm token)"; ok "the other node joins"
quietly guide "mv /etc/pve" && quietly guide "pvesm status"; ok "the VMs of a node that is gone get another"
for file in user.cfg priv/shadow.cfg priv/tfa.cfg storage.cfg jobs.cfg replication.cfg notifications.cfg firewall/cluster.fw sdn/zones.cfg \
    nodes/node2/qemu-server/101.conf; do
    on node2 cmp $old/pve/$file /etc/pve/$file; ok "it has $file"
done
within 30 on node2 test -e /sys/class/net/desks; ok "and the vnet"
is "$(on node2 cat /etc/pve/datacenter.cfg)" "keyboard: de*" "the options are imported"
quietly guide "108 --force" && on node1 sh -c 'grep -q precious /var/lib/vz/images/108/*'; ok "the VM from the system disk is restored"
api() { on node1 curl -sk "https://10.77.0.2:8006/api2/json$1" "${@:2}"; }
is "$(api /access/ticket -d username=ann@pve -d password=lab-only-word)" '*"ticket":*' "a user logs in with the old password"
is "$(api /nodes/node1/qemu/100/config -H 'Authorization: PVEAPIToken=ann@pve!ci=11111111-2222-4333-8444-555555555555')" '*"onboot":1*' \
    "a token works with its ACL"
is "$(on node1 pvecm status)" "*not confirmed*status.cfg has no effect*" "pvecm status names the hold, and a file without effect"
is "$(on node2 ha-manager crm-command arm-ha 2>&1)" "*cannot arm HA: the import is not confirmed*" "HA cannot be armed"
lab power off node2 && lab power on node2 && within 60 on node2 touch /etc/pve/ceph.conf
during 12 nothing_runs; ok "nothing starts, not even after a reboot"
is "$(on node1 ha-manager status)" "*disarmed*" "HA is disarmed"
same "$(on node1 sh -c 'ls /var/lib/vz/images/101 /mnt/shared/dump/* 2> /dev/null')" "" "no job has run"

on node2 sh -c 'mkdir -p /var/lib/vz/images/101 && truncate -s 1M /var/lib/vz/images/101/vm-101-disk-0.raw'
quietly guide --confirm; ok "the confirmation"
within 30 runs node1 100; ok "starts the VM with onboot"
within 30 runs node2 107; ok "on the node that has joined too"
within 90 runs node2 101; ok "and the HA resource"
soon 30 "*front*node2*" "whose group is a rule" on node1 ha-manager rules config
within 90 on node1 test -e /var/lib/vz/images/101/vm-101-disk-0.raw; ok "replication runs"
within 60 on node1 sh -c 'ls /mnt/shared/dump/*-106-*.vma*'; ok "and the backup job"
quietly on node1 qm stop 100 && during 4 eval '! runs node1 100'; ok "onboot applies once"
is "$(guide --abort)" "*already confirmed*" "a confirmed import stays"
is "$(on node1 pvecm import $old/pve 2>&1)" "*needs a cluster without VMs*" "and a second one is refused"

# --- backup and restore, with this cluster as the old one too
quietly guide "qm set" && quietly guide vzdump && quietly on node1 qm destroy 100 && quietly guide qmrestore && quietly guide "qm start"
ok "a VM comes by backup and restore"
