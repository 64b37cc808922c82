#!/bin/bash
# Reverts of whole commands, of reverts and of slips in files of secrets; erasing with a node that is off.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/config-history-lib.sh
. "$(dirname "$0")/config-history-lib.sh"
lab_up 3 --profile steady
n() { on node1 "$@" 2>&1; }
api() { n curl -sk -w ' %{http_code}' "https://127.0.0.1:8006/api2/json$1" "${@:2}"; }
as() { api "$2" -H "Authorization: PVEAPIToken=$1" "${@:3}"; } # TOKEN PATH [ARGUMENTS]
token_of() { n pveum user token add "$1" ci --privsep 0 --output-format json | jq -r '"\(."full-tokenid")=\(.value)"'; }
count() { caught_up node1 && within 20 histories_agree && revisions node1 | jq length; }

# --- secrets
n pveum user add admin@pve && n pveum acl modify / --users admin@pve --roles Administrator && admin=$(token_of admin@pve)
since=$(mark)
n pveum user add ada@pve --password first-secret && ada=$(token_of ada@pve) && n pvesh create /access/tfa/ada@pve --type recovery > /dev/null
ok "a user has a password, a token and a second factor" || exit
state() { n grep -h ada /etc/pve/user.cfg /etc/pve/priv/{shadow,token,tfa}.cfg; }
before=$(state)
is "$(as "$admin" /cluster/revisions -d "since=$since")|$(state)" "* 200|" "an administrator's revert removes all of them"
is "$(as "$admin" /cluster/revisions -d "revision=$(newest)")" "* 200" "and undoes that"
same "$(state)" "$before" "which restores all of them"
n sed -i /ada/d /etc/pve/user.cfg /etc/pve/priv/{shadow,token}.cfg
revert "$(newest)" > /dev/null
same "$(state)" "$before" "one sed on three files is one change, and revokes nothing"
is "$(as "$ada" /version)" "* 200" "the token works"
n sed -i '/^user:ada@/d' /etc/pve/user.cfg && change=$(newest) && n pveum group add later && revert "$change" > /dev/null
is "$(as "$ada" /version)" "* 200" "also if a command has written the file between the slip and the revert"
n pveum user add tom@pve && tom=$(token_of tom@pve) && n sed -i '/^user:tom@/d' /etc/pve/user.cfg && n pveum user add tom@pve
is "$(as "$tom" /version)" "* 401" "a new user does not inherit such a token"
n pveum user token remove ada@pve ci && revert "$(newest)" > /dev/null
is "$(as "$ada" /version)" "* 401" "a token that a command has removed stays revoked"

n pvesm add cifs nas --server 10.77.0.2 --share vms --username ada --password hidden --disable 1 --trusted 0 > /dev/null
revert "$(newest)" > /dev/null && revert "$(newest)" storage.cfg > /dev/null
is "$(n cat /etc/pve/priv/storage/nas.pw)" "*hidden" "a storage that a revert has removed returns with its password"

# --- one command is one change
n pveum acl modify /storage --users ada@pve --roles PVEDatastoreAdmin && ada=$(token_of ada@pve)
n pveum acl modify /storage/nas --users admin@pve --roles NoAccess && n pvesm remove nas
is "$(as "$ada" /cluster/revisions -d "revision=$(newest)")" "*files that you may not read* 403" "a storage does not return without its permissions"
n qm create 100 --scsi0 local:0.01 > /dev/null
before=$(count)
n ha-manager protect 100 > /dev/null
same "$? $(count)" "0 $((before + 1))" "protecting a VM is one revision"

# --- entries that would not last
n qm create 102 > /dev/null && n pveum acl modify /vms/102 --users ada@pve --roles PVEVMAdmin &&
    n pveum acl delete /vms/102 --users ada@pve --roles PVEVMAdmin && change=$(newest) && n qm destroy 102 > /dev/null
is "$(revert "$change")" "*/vms/102, which has been removed*" "a permission does not return without its VM"
n qm create 103 --scsi0 local:0.01 > /dev/null && n pvesr create-local-job 103-0 node2 > /dev/null && n pvesr delete 103-0 > /dev/null
soon 90 0 "a replication job is removed" n grep -c 103-0 /etc/pve/replication.cfg
is "$(revert "$(newest replication.cfg)")" "*would be removed again*" "and does not return only to be removed again"

n qm create 104 > /dev/null && change=$(newest) && n pveum acl modify /vms/104 --users ada@pve --roles PVEVMAdmin
is "$(revert "$change")" "*'ada@pve' on /vms/104 would be left without its VM*" "a VM does not go without its permissions"
n pveum acl delete /vms/104 --users ada@pve --roles PVEVMAdmin
is "$(revert "$change")" "*reverted nodes/*/104.conf" "until they are removed"
n pveum user add joe@pam && change=$(newest) && n pvesh create /access/tfa/joe@pam --type recovery > /dev/null
is "$(revert "$change")" "*second factors of user 'joe@pam'*pveum user delete*" "the advice for a user with a later second factor works"
n pveum user delete joe@pam && change=$(newest) && n pvecm erase-history priv/tfa.cfg > /dev/null && revert "$change" > /dev/null
is "$(n grep joe@pam /etc/pve/user.cfg)" "user:joe@pam:0:*" "the user returns disabled, also after the history of factors was erased"

n qm create 105 > /dev/null && n pveum acl modify /vms/105 --users ada@pve --roles PVEVMAdmin &&
    n pveum acl delete /vms/105 --users ada@pve --roles PVEVMAdmin && change=$(newest) &&
    n sh -c 'qm destroy 105 && qm create 105 && pvecm erase-history qemu-server/105.conf' > /dev/null
is "$(revert "$change")|$(n grep /vms/105 /etc/pve/user.cfg)" "*entries of VM 105 do not return*|" "nor does an erasure hide a reused ID"
n pveum user add kim@pve --password secret-one1 && n sed -i /kim/d /etc/pve/priv/shadow.cfg && change=$(newest) &&
    n sh -c 'pveum user delete kim@pve && pveum user add kim@pve && pvecm erase-history user.cfg' > /dev/null
is "$(revert "$change")|$(n grep kim /etc/pve/priv/shadow.cfg)" "*not brought back*|" "or a reused user name"

n pvesm add restic vault --repository /mnt/shared/vault --password a-secret &&
    n pvesh create /cluster/backup --id config --schedule 2099-1-1 --config-storage vault && change=$(newest)
is "$(as "$admin" /cluster/revisions -d "revision=$change" -d path=jobs.cfg)" "*only root* 403" "only root removes the job that saves the configuration"
n pvesh delete /cluster/backup/config && n pvesm remove vault

# --- the firewall
n pvesh create /cluster/firewall/rules --type in --action DROP --dport 23 --proto tcp && change=$(newest)
n pvesh set /cluster/firewall/options --policy_out DROP --revert-after 120
is "$(revert "$change")" "*unconfirmed change*" "a revert that a rollback would undo is refused"
n pve-firewall confirm > /dev/null
is "$(revert "$change") $(n cat /etc/pve/firewall/cluster.fw)" "reverted*policy_out: DROP" "until the change is confirmed"

# --- erasing
holders() { for node; do on "$node" grep -rq hunter2 /var/lib/pve-cluster/history.log /var/log/quorate && echo "$node"; done | xargs; }
n qm create 101 --description hunter2 > /dev/null && n sh -c 'echo hunter2 > /etc/pve/notes.txt' && change=$(newest)
sleep 1 # the history is synced every half second
lab power off node3
caught_up node1 node2
n qm set 101 --delete description > /dev/null && n rm /etc/pve/notes.txt
is "$(as "$admin" '/cluster/revisions?path=notes.txt' -X DELETE)" "* 403" "only root erases"
is "$(n pvecm erase-history nothing.txt)" "*no file 'nothing.txt'*" "an unknown file is an error"
is "$(on node2 pvecm erase-history qemu-server/101.conf; n pvecm erase-history /etc/pve/notes.txt)" \
    "*101.conf on node1 node2*'node3' still has them*notes.txt on node1 node2*" "the offline node is reported"
same "$(holders node1 node2)" "" "the others have lost the bytes"
lab power on node3
within 90 node_has_booted node3 && caught_up node3 && within 30 histories_agree
soon 10 "" "so has that node after its return, and it has brought nothing back" holders node1 node2 node3
is "$(on node3 pvecm diff "$change" 2>&1)" "*not in the history*" "the revision is gone"
n qm set 101 --cores 2 > /dev/null
is "$(revert "$(newest)")" "reverted *101.conf" "later changes can be reverted"
