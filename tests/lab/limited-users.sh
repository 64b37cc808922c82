#!/bin/bash
# Limited users and tokens get no access to the host's directories, root's archives or other users' VMs.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/config-history-lib.sh"
lab_up 2 --profile steady
history_nodes=(node2)
n() { on node1 "$@" 2>&1; }
declare -A tokens
as() { n curl -sk -H "Authorization: PVEAPIToken=ada@pve!$1=${tokens[$1]}" -w ' %{http_code}' "https://127.0.0.1:8006/api2/json$2" "${@:3}"; }
grant() { n pveum acl modify "$2" --tokens "ada@pve!$1" --roles "$3"; }
n pveum user add ada@pve
n pveum acl modify / --users ada@pve --roles Administrator
for name in store owner audit admin; do
    tokens[$name]=$(n pveum user token add ada@pve $name --privsep 1 --output-format json | jq -r .value)
done
grant store /storage PVEDatastoreAdmin
grant owner /vms/100 PVEVMAdmin
grant owner /storage/local PVEDatastoreUser
grant audit / PVEAuditor
grant admin / Administrator

# --- storages; they are disabled, so nothing is created or mounted even if a check fails
define() { as store /storage -d "storage=s$SRANDOM" -d disable=1 -d content=snippets "$@"; }
share() { define -d type=cifs -d server=127.0.0.1 -d share=vms "$@"; }
n ln -s /etc /var/lib/vz/link
for path in /root //etc/./ssh /usr/local /var/spool/cron /var/lib/vz/link/missing; do
    is "$(define -d type=dir -d path=$path)" "*only root* 403" "a storage administrator cannot use $path"
done
is "$(define -d type=dir -d path=/ -d content-dirs=snippets=etc)" "*only root* 403" "nor /etc as a content directory"
for path in / /var/lib /var/lib/vz; do
    is "$(share -d path=$path)" "*only root* 403" "nor mount a share at $path"
done
for option in bind soft,remount credentials=/srv/other X-mount.subdir=a; do
    is "$(share -d options=$option)" "*only root* 403" "nor set the mount option $option"
done
for path in /srv/vms /var/lib/vz/more /var/lib/vms /home/vms /rootpool/vms; do
    is "$(define -d type=dir -d path=$path)" "* 200" "$path is allowed"
done
is "$(share -d options=soft,vers=3.0)" "* 200" "and so is an ordinary share"
n pvesm add cifs login --server 127.0.0.1 --share vms --options credentials=/srv/login --disable 1 > /dev/null
is "$(as store /storage/login -X PUT -d options=soft,credentials=/srv/login)" "* 200" "root's mount option can stay"
n pvesm add dir kept --path /run/kept --content iso > /dev/null
is "$(as store /storage/kept -X PUT -d content=iso,images)" "* 200" "a stored storage in a system directory can be changed"
is "$(as store /nodes/node1/storage/kept/content -d vmid=300 -d filename=vm-300-disk-0.raw -d size=1M)" "* 200" "and used"
since=$(mark)
n pvesm remove kept
is "$(as store /cluster/revisions -d "revision=$(newest storage.cfg)" -d dry-run=1)" "*only root* 403" "once removed, only root can restore it"
n rm /etc/pve/storage.cfg
lost=$(newest storage.cfg)
is "$(as store /cluster/revisions -d "since=$since" -d dry-run=1)" "*only root* 403" "also if the whole file was lost"
revert "$lost" > /dev/null; ok "root restores the file"

# --- a job that archives the configuration
n pvesh create /cluster/backup --id config --schedule yearly --config-dir /srv/config --prune-backups keep-last=9,keep-daily=2
is "$(as admin /cluster/backup/config -X PUT -d comment=text -d prune-backups=keep-daily=2,keep-last=9)" "* 200" "an administrator can edit the job"
for change in prune-backups=keep-last=1 delete=prune-backups maxfiles=1; do
    is "$(as admin /cluster/backup/config -X PUT -d $change)" "*only root* 403" "but not prune root's archives with $change"
done
for change in enabled=0 schedule=hourly starttime=1:00 node=node2 repeat-missed=1; do
    is "$(as admin /cluster/backup/config -X PUT -d $change)" "*only root* 403" "nor set $change"
done
is "$(as admin /cluster/backup/config -X PUT -d enabled=1 -d schedule=yearly -d repeat-missed=0 -d storage=local)" "* 200" "unchanged values can be resent"
is "$(as admin /cluster/backup/config -X DELETE)" "*only root* 403" "an administrator cannot delete the job"
n pvesh delete /cluster/backup/config; ok "root can"
archives=/mnt/shared/root/config
n mkdir -p $archives
n pvesh create /cluster/backup --id plain --schedule yearly --config-dir $archives --storage local
archive() { sleep 1; n pvesh create /nodes/node1/config-backup --id plain > /dev/null && n ls $archives | wc -l; }
is "$(as store /storage/local -X PUT -d prune-backups=keep-last=1)" "* 200" "a storage administrator shortens the storage's retention"
same "$(archive) $(archive)" "1 2" "which does not prune root's archives"
n pvesh set /cluster/backup/plain --prune-backups keep-last=1
same "$(archive)" 1 "the job's own retention does"

# --- directory mappings; no VM uses them
map() { as admin /cluster/mapping/dir -d id=share -d "map=node=node1,path=$1"; }
remap() { as admin /cluster/mapping/dir/share -X PUT "$@"; }
for path in / /etc/pve /var /var/lib/vz /var/lib/vz/link /var/run/../etc $archives ${archives%/*}/; do
    is "$(map "$path")" "*only root* 403" "an administrator cannot map $path"
done
is "$(map /srv/share)" "* 200" "an ordinary directory can be mapped"
is "$(remap -d map=node=node1,path=/root)" "*only root* 403" "but not redirected"
n pvesh set /cluster/mapping/dir/share --map node=node1,path=/var/log; ok "root can map a system directory"
is "$(remap -d map=path=/var/log,node=node1 -d map=node=node2,path=/srv/log)" "* 200" "root's entry can stay"
is "$(remap -d map=node=node2,path=/var/log)" "*only root* 403" "but not move to another node"
is "$(as admin /cluster/mapping/dir/share -X DELETE)" "* 200" "the mapping can be deleted"
is "$(as admin /cluster/revisions -d "revision=$(newest mapping/directory.cfg)" -d dry-run=1)" "*only root can use* 403" "and only root can restore it"

# --- data that was set aside, perhaps of an earlier VM with this ID
aside=local:100/vm-100-diverged-1-0.raw
n pvesm alloc local 100 "${aside#*/}" 1M > /dev/null
is "$(as owner /nodes/node1/qemu -d vmid=100 -d "scsi0=local:0,import-from=$aside")" "*Datastore.Allocate)* 403" "a new VM cannot import diverged data"
n qm create 100 > /dev/null
set_disk() { as owner /nodes/node1/qemu/100/config -X PUT -d "$1"; }
for disk in "unused0=$aside" "scsi0=$aside"; do
    is "$(set_disk "$disk")" "*Datastore.Allocate)* 403" "the VM's owner cannot set $disk"
done
n qm set 100 --scsi0 $aside > /dev/null
n qm set 100 --delete scsi0 > /dev/null
is "$(set_disk "scsi2=$aside")" "* 200" "unless root has given the volume to the VM"

# --- other VMs, and the cluster
n qm create 101 --cipassword hidden > /dev/null
created=$(newest)
is "$(as owner "/cluster/revisions/$created")" "*not in the history*" "another VM's history is hidden"
is "$(as audit "/cluster/revisions/$created")" '*cipassword: [*][*]*' "an auditor sees no password in it"
for path in "copies?vmid=101" shutdown ha/status/grace doctor; do
    is "$(as owner "/cluster/$path")" "* 403" "a VM's owner cannot read /cluster/$path"
done
for name in owner audit store; do
    for path in "/cluster/shutdown?dry-run=1" /cluster/ha/status/end-grace "/cluster/config/leave?dry-run=1" /nodes/node1/qemu/100/protect \
        /nodes/node2/replication/101-0/verify "/nodes/node2/restore-diverged?name=diverged-101-1"; do
        is "$(as $name "$path" -X POST)" "* 403" "token '$name' cannot POST $path"
    done
done
n sh -c 'printf "device pdu fence_dummy password = hidden\ndevice ups fence_dummy password=very hidden\n" > /etc/pve/ha/fence.cfg'
report=$(as audit /cluster/doctor)
is "$report" "*fence.cfg* 200" "the doctor reports faulty fence devices to an auditor"
same "$(grep -o '.\{40\}hidden' <<< "$report")" "" "without their passwords"
