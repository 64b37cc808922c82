#!/bin/bash
# What a revert must not grant or duplicate: reused IDs and volume names, renamed VMs, and limited users.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/config-history-lib.sh"
lab_up 2 --profile steady
history_nodes=(node2)
n() { on node1 "$@" 2>&1; }
as_ada() { n curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -w ' %{http_code}' "https://127.0.0.1:8006/api2/json/cluster/revisions$1" "${@:2}"; }
n pveum user add ada@pve
token=$(n pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)

# --- an ID that was given out again
n pveum pool add hers
n qm create 100 --pool hers > /dev/null
n pveum acl modify /vms/100 --users ada@pve --roles PVEVMAdmin
n ha-manager add vm:100 --state ignored
entries() { n cat /etc/pve/user.cfg /etc/pve/ha/resources.cfg | grep -cw 100; }
since=$(mark)
n qm destroy 100 --purge 1 > /dev/null
revert --since "$since" > /dev/null
same "$(entries)" 3 "a destroyed VM returns with its permissions, pool and HA resource"
n qm destroy 100 --purge 1 > /dev/null
n qm create 100 --scsi0 shared:0.01,format=qcow2 > /dev/null
is "$(revert --since "$since")" "*user.cfg: the entries of an earlier VM 100*" "they are skipped once the ID has a new VM"
same "$(entries)" 0 "which inherits nothing"

# --- disks
n qm set 100 --scsi1 shared:0.01,format=qcow2 > /dev/null
n qm set 100 --delete scsi1 --force 1 > /dev/null
deleted=$(newest)
n qm set 100 --scsi2 shared:0.01,format=qcow2 > /dev/null
is "$(revert "$deleted")" "*cannot revert*" "a new volume with the name of a deleted one is not attached twice"
n mv /etc/pve/qemu-server/{100,200}.conf
renamed=$(newest)
is "$(revert "$renamed" qemu-server/100.conf)" "*the same VM is now*200.conf*" "a renamed VM does not return beside itself"
revert "$renamed" > /dev/null
same "$(n ls /etc/pve/qemu-server/)" 100.conf "the whole rename is undone"

# --- an auditor
n pveum acl modify / --users ada@pve --roles PVEAuditor
n qm set 100 --description text > /dev/null
is "$(as_ada "" -d "revision=$(newest)")" "* 403" "an auditor cannot revert a description"
n sh -c 'echo "device pdu fence_dummy username=operator" > /etc/pve/ha/fence.cfg'
is "$(as_ada "/$(newest)")" "*not in the history*" "nor see the options of a fence device"
n qm create 101 --scsi0 local:0.01 > /dev/null
n pvesr create-local-job 101-0 node2 --disable 1 > /dev/null
n pvesr delete 101-0 --force 1 > /dev/null
n pveum acl modify /vms --users ada@pve --roles PVEVMAdmin
is "$(as_ada "" -d "revision=$(newest replication.cfg)")" "*Datastore.AllocateSpace* 403" "a replication job needs the right to allocate space"

n pveum user add bob@pam
is "$(revert "$(newest)" --dry-run 1)" "*'bob@pam' is removed with its password*" "the loss of a user's secrets is announced"
n pveum user delete bob@pam
is "$(revert "$(newest user.cfg)")" "*'bob@pam' returns, but without second factors*" "and so is a user without second factors"
is "$(n cat /etc/pve/user.cfg)" "*user:bob@pam:1:*" "a user who had none is enabled"
n pvesh create /access/tfa/bob@pam --type recovery > /dev/null; ok "the user gets a second factor"
n pveum user delete bob@pam
is "$(revert "$(newest user.cfg)")" "*'bob@pam' is disabled*" "the revert of the deletion reports the lost factor"
is "$(n cat /etc/pve/user.cfg)" "*user:bob@pam:0:*" "and the password alone gives no access"

# --- lists that name a reused ID
create_managed() { n qm create "$1" > /dev/null && n ha-manager add "vm:$1" --state ignored; }
job() { n pvesh create /cluster/backup --schedule yearly --enabled 0 --id "$@"; }
create_managed 110
job alone --vmid 110 && job both --vmid 101,110 && job others --all 1 --exclude 110 &&
    n ha-manager rules add node-affinity pinned --resources vm:110 --nodes node2 --strict 1
ok "backup jobs and a rule name a VM"
since=$(mark)
n qm destroy 110 --purge 1 > /dev/null
create_managed 110
is "$(revert --since "$since" jobs.cfg; revert --since "$since" ha/rules.cfg)" "*jobs.cfg: the entries of*rules.cfg: the entries of*" \
    "their entries are skipped once the ID has a new VM"
same "$(n grep -Eho '110|alone|both|others|pinned' /etc/pve/jobs.cfg /etc/pve/ha/rules.cfg | xargs)" "both others" "and the other jobs stay"

# --- the files in priv/ of storages and realms
since=$(mark)
n pvesm add cifs nas --server 10.77.0.2 --share vms --username ada --password hidden --disable 1 > /dev/null
n pveum realm add office --type ldap --server1 10.77.0.2 --base_dn dc=lab --user_attr uid --bind_dn cn=ada --password hidden
n pvesm add rbd far --monhost 10.77.0.2 --disable 1 > /dev/null
n pvesm set far --monhost 10.77.0.22 > /dev/null
revert "$(newest storage.cfg)" > /dev/null
same "$(n grep mon_host /etc/pve/priv/ceph/far.conf)" "mon_host = 10.77.0.2" "librbd gets the reverted monitors"
companions() { n find /etc/pve/priv/{storage,realm,ceph} -type f | wc -l; }
said=$(revert --since "$since" --dry-run 1)
is "$said $(companions)" "*nas.pw is removed* 3" "a dry run announces the loss of a password"
isnt "$said" "*@(hidden|not removed)*" "without showing it"
revert --since "$since" > /dev/null
same "$(companions)" 0 "reverted storages and realms leave no password"

# --- a name that was given to another server
add_both() { # SERVER
    n pvesm add cifs nas --server "$1" --share vms --username ada --password hidden --disable 1 > /dev/null &&
        n pveum realm add office --type ldap --server1 "$1" --base_dn dc=lab --user_attr uid --bind_dn cn=ada --password hidden
}
recreate() { n pvesm remove nas && n pveum realm delete office && add_both "$1"; }
state() { echo "$(n cat /etc/pve/{storage,domains}.cfg | grep -c 'server1\? 10.77.0.2$') $(companions)"; }
add_both 10.77.0.2
since=$(mark)
n pvesm set nas --content iso > /dev/null && n pveum realm modify office --server1 10.77.0.1 && revert --since "$since" > /dev/null
same "$? $(state)" "0 2 2" "a reverted edit of the server keeps the password"
recreate 10.77.0.2 && n pvesm set nas --content iso > /dev/null && revert --since "$since" > /dev/null
same "$? $(state)" "0 2 2" "so does a re-creation with the same server"
recreate 10.77.0.1 && revert --since "$since" > /dev/null
same "$? $(state)" "0 2 0" "the old server does not get the password of the new one"

n pvesm add dir spare --path /mnt/spare --disable 1 > /dev/null
isnt "$(revert "$(newest storage.cfg)")" "*cannot*" "a storage without permissions is reverted"
n pvesm add dir spare --path /mnt/spare --disable 1 > /dev/null && n pveum acl modify /storage/spare --users ada@pve --roles PVEDatastoreAdmin &&
    revert "$(newest storage.cfg)" > /dev/null
same "$? $(n grep -c spare /etc/pve/user.cfg)" "0 0" "a reverted storage leaves no permissions"

# --- monitors that are edited by hand
monitors() { n grep mon_host "$(n pvesm path far:vm-100-disk-0 | grep -o 'conf=[^:]*' | cut -d= -f2)"; }
n pvesm add rbd far --monhost 10.77.0.2 --disable 1 > /dev/null
n sed -i '/^rbd: far/,/^$/ { /disable/d; s/10.77.0.2/10.77.0.1 10.77.0.2/ }' /etc/pve/storage.cfg
same "$(monitors)" "mon_host = 10.77.0.1,10.77.0.2" "librbd gets monitors that were edited in storage.cfg"
n sed -i '/^mon_host/s/$/1/' /etc/pve/priv/ceph/far.conf
same "$(monitors)" "mon_host = 10.77.0.21" "an edit of the generated file takes precedence"
n sed -i '1d; /^mon_host/s/1$//' /etc/pve/priv/ceph/far.conf
same "$(monitors)" "mon_host = 10.77.0.2" "so does a file that is the administrator's own"
n pvesm remove far
