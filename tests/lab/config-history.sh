#!/bin/bash
# pvecm history, diff and revert: authors, editors, VMs, secrets, permissions, and the loss of all of /etc/pve.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/config-history-lib.sh"
lab_up 3 --profile steady
url=$(lab url node1) url=${url%/}
api() { curl -ks "$url/api2/json$1" "${@:2}"; }
vm=qemu-server/100.conf
option() { caught_up node1; on node1 sh -c "sed -n '/^\[/q; s/^$1: //p' /etc/pve/nodes/*/$vm"; }
count() { revisions node1 "$@" | jq length; }

# --- commands and editors
on node1 qm create 100 --memory 64 --cores 1 --scsi0 shared:0.01,format=qcow2 > /dev/null
same "$(count $vm) $(author $vm)" "1 root@pam node1 qmcreate" "a task with several updates is one revision"
is "$(revert "$(newest)")" "*use 'qm destroy'*" "a revert does not remove a VM with disks"
on node1 qm set 100 --memory 128 > /dev/null
memory=$(newest)
is "$(on node3 pvecm diff "$memory" /etc/pve/$vm)" "--- a/nodes/node1/$vm*"$'\n-memory: 64\n+memory: 128\n*' "another node shows the diff"
saves=("sed -i s/^cores:.*/cores:\ 2/ $vm" "sed -i.bak s/^cores:.*/cores:\ 3/ $vm; rm $vm.bak"
    "sed s/^cores:.*/cores:\ 4/ $vm > /tmp/new; { head -n 1 /tmp/new; tail -n +2 /tmp/new; } > $vm")
! command -v vim > /dev/null || saves+=("vim -es -u NONE -c 'set writebackup backupcopy=no' -c '%s/^cores:.*/cores: 5/' -c wq $vm")
for save in "${saves[@]}"; do
    before=$(count)
    on node1 bash -c "cd /etc/pve; $save" 2> /dev/null
    same "$(count)" $((before + 1)) "one revision: $save"
    revert "$(newest)" > /dev/null
    same "$(option cores)" 1 "and it is reverted"
done
before=$(count)
on node1 qm set 100 --lock backup > /dev/null
is "$(revert "$memory")" "*VM is locked (backup)*" "a locked VM is not changed"
on node1 qm unlock 100
same "$(count)" "$before" "locks are not recorded"

# --- later changes
on node1 qm snapshot 100 kept > /dev/null
is "$(revert "$(newest)")" "*snapshots stay*nothing to revert" "a snapshot is not undone"
on node1 qm migrate 100 node2 > /dev/null
is "$(revert "$(newest)")" "*never moves a VM*" "nor a migration"
on node2 qm set 100 --memory 256 --name later > /dev/null
later=$(newest)
is "$(revert "$memory")" "*later change of memory conflicts*" "a conflict is refused"
is "$(revert "$later" --dry-run 1) $(option memory)" "*+memory: 128*would revert* 256" "a dry run changes nothing"
revert "$later" > /dev/null
is "$(revert "$memory") $(option memory) $(option parent)" "reverted nodes/node2/$vm 64 kept" "a revert follows the VM, and keeps its snapshot"
on node2 qm set 100 --scsi1 local:0.01 > /dev/null
revert "$(newest)" > /dev/null
is "$(option scsi1)|$(option unused0)" "|local:*" "an added disk becomes unused"
revert "$(newest)" > /dev/null
is "$(option scsi1)|$(option unused0)" "local:*|" "the revert is reverted"
caught_up node2
on node2 qm set 100 --delete scsi1 --force 1 > /dev/null
is "$(revert "$(newest)")" "*volume 'local:*' is gone*" "a deleted volume is refused"
is "$(revert "$(newest corosync.conf)")" "*never changes the membership*" "the membership stays"
on node1 pvesm add dir extra --path /var/lib/extra --content images
added=$(newest)
on node1 qm create 103 --scsi0 extra:0.01 > /dev/null
is "$(revert "$added" --dry-run 1)" "*would break*103.conf*extra*" "a storage that is in use stays"
on node1 pvesh create /nodes/node2/qemu/100/firewall/rules --type in --action DROP --dport 23 --proto tcp
on node1 pvesh delete /nodes/node2/qemu/100/firewall/rules/0
revert "$(newest)" > /dev/null
is "$(on node1 cat /etc/pve/firewall/100.fw)" "*-dport 23*" "a firewall rule comes back"
on node1 pvesh create /cluster/firewall/rules --type in --action DROP --dport 23 --proto tcp
on node1 pvesh set /cluster/firewall/rules/0 --dport 24
revert "$(newest)" > /dev/null
is "$(on node1 cat /etc/pve/firewall/cluster.fw)" "*-dport 23*" "also one of the cluster"

# --- secrets
on node1 pveum user add ada@pve --password first-secret
on node1 pveum user token add ada@pve old > /dev/null
on node2 qm set 100 --cipassword first-secret > /dev/null
since=$(mark)
on node1 pveum user token remove ada@pve old
on node1 pvesh set /access/password --userid ada@pve --password second-secret
on node2 qm set 100 --cipassword second-secret --cores 2 > /dev/null
hash=$(option cipassword)
isnt "$(on node1 pvecm diff "$(newest)"; on node1 pvecm diff "$(newest priv/shadow.cfg)"; revisions node1)" "*@(-secret|\$[56y]\$)*" "no secret is shown"
is "$(revert --since "$since")" "*skipped priv/shadow.cfg*skipped*cipassword*skipped user.cfg*" "replaced secrets are skipped"
same "$(option cores) $(option cipassword) $(on node1 grep -c '^token' /etc/pve/user.cfg)" "1 $hash 0" "the rest is reverted"

# --- a limited user
ada=$(on node1 pveum user token add ada@pve all --privsep 0 --output-format json | jq -r '"Authorization: PVEAPIToken=\(."full-tokenid")=\(.value)"')
on node1 qm create 101 --name predecessor > /dev/null
on node1 qm set 101 --cores 2 > /dev/null
earlier=$(newest)
on node1 qm destroy 101 > /dev/null
on node1 qm create 101 --name hers --args -S > /dev/null
on node1 pveum acl modify /vms/101 --users ada@pve --roles PVEVMAdmin
granted=$(newest)
on node1 qm set 101 --delete args > /dev/null
as_ada() { api /cluster/revisions -H "$ada" -d "revision=$1"; }
same "$(api /cluster/revisions -H "$ada" | jq -c '[.data[].files[] | sub(".*/"; "")]')" '["101.conf","101.conf"]' "a user sees only her VM"
is "$(api "/cluster/revisions/$earlier" -H "$ada")" "*not in the history*" "and not an earlier one with its ID"
is "$(revert "$earlier")" "*given to another VM*" "whose changes even root cannot revert"
is "$(as_ada "$(newest)")" "*only root can set 'args'*" "a revert needs the permission of the option"
is "$(as_ada "$granted")" "*not in the history*" "and of the file"
api /nodes/node1/qemu/101/config -X PUT -H "$ada" -d cores=4 > /dev/null
same "$(author)" "ada@pve!all node1 PUT /nodes/node1/qemu/101/config" "an API call is attributed"
is "$(as_ada "$(newest)" | jq -r .data.diff)" "*-cores: 4*" "she reverts it"
on node1 pveum acl modify / --users ada@pve --roles PVEAuditor
on node1 pvesh set /cluster/options --keyboard de
is "$(as_ada "$(newest)")" "*Permission check failed (/, Sys.Modify)*" "an auditor cannot revert"
on node1 pveum acl delete /vms/101 --users ada@pve --roles PVEVMAdmin
on node1 pveum acl modify / --users ada@pve --roles Administrator
on node1 pveum user add bob@pve --password third-secret
is "$(as_ada "$(newest)" | jq -c .data.files) $(on node1 grep -c bob /etc/pve/priv/shadow.cfg)" '?"user.cfg"? 0' "an administrator removes a user, whose password goes too"
on node1 pvesm set extra --content images,iso
on node1 pveum acl modify /storage/extra --users ada@pve --roles NoAccess
is "$(as_ada "$(newest storage.cfg)")" "*not in the history*" "one hidden storage hides the file"

# --- running VMs, and the loss of everything
guest_create_idle node1 110 > /dev/null && guest_create_idle node2 111 > /dev/null && caught_up node1 &&
    on node1 ha-manager add vm:110 && on node1 ha-manager add vm:111 &&
    within 90 ha_has_started node1 110 && within 90 ha_has_started node2 111 && within 60 guest_runs_on 111 node2 && within 60 guest_runs_on 110 node1
ok "two HA VMs run"
rule() { on node1 ha-manager rules add resource-affinity "$1" --resources vm:100,vm:103 --affinity "$2"; }
on node1 ha-manager add vm:100 --state ignored && on node1 ha-manager add vm:103 --state ignored
rule together positive && on node1 ha-manager rules remove together
removed=$(newest)
rule apart negative
is "$(revert "$removed")" "*cannot revert ha/rules.cfg: rule*" "a rule that contradicts a later one is refused"
net=$(on node2 qm config 111 | sed -n 's/^net0: //p')
on node2 qm set 111 --net0 "$net,link_down=1" --cores 2 > /dev/null 2>&1
revert "$(newest)" > /dev/null
isnt "$(on node2 cat /etc/pve/qemu-server/111.conf)" "*@(PENDING|link_down)*" "a revert is hot-plugged, and drops a pending change"
on node1 qm create 112 --memory 32 --virtio0 local:0.01 "${guest_idle[@]}" > /dev/null && on node1 pvesr create-local-job 112-0 node2 &&
    within 60 job_copied_since node1 112-0 0 && on node1 qm migrate 112 node2 > /dev/null && on node1 ha-manager add vm:112 &&
    within 90 guest_runs_on 112 node2
ok "and a replicated one"
on node2 qm set 100 --scsi1 local:0.01 > /dev/null
caught_up node1
files() { on node1 sh -c 'cd /etc/pve && find . -type f | grep -E "\.(cfg|conf|fw|pem|key|pub)$" | grep -v /.good/ | sort | xargs md5sum'; }
since=$(mark)
on node1 rm /etc/pve/priv/authkey.key
daemons kill apid node1
within 90 on node1 test -e /etc/pve/priv/authkey.key
is "$(revert --since "$since")" "*skipped priv/authkey.key*nothing to revert" "a key that was deleted to replace it stays replaced"
on node1 qm create 119 --virtio0 local:0.004 > /dev/null && on node1 rm /var/lib/vz/images/119/vm-119-disk-0.raw
caught_up node3
before=$(files) processes=$(lab history) since=$(mark)
on node3 sh -c 'rm -rf /etc/pve/*' 2> /dev/null
daemons kill apid node1
within 90 on node1 test -e /etc/pve/nodes/node1/pve-ssl.pem
ok "a node has generated new keys"
sleep 10
same "$(revisions node1 --since "$since" | jq -r '.[] | select(.command == "rm") | .node')" node3 "rm -rf is one revision"
is "$(revert --since "$since")" "*VM 119 is restored, but its volume*is gone*" "a missing volume is reported"
same "$(files)" "$before" "one revert restores every file"
soon 30 '*"ticket"*' "a user logs in" api /access/ticket -d username=ada@pve -d password=second-secret
soon 30 '*"running"*' "a token works, and nodes forward calls" api /nodes/node2/qemu/111/status/current -H "$ada"
within 90 ha_has_started node1 110 && within 90 ha_has_started node2 111
ok "HA manages its VMs again"
same "$(lab history)" "$processes" "no VM has restarted"
on node2 pvesr schedule-now 112-0
within 60 job_copied_since node2 112-0 "${since#@}"
ok "replication continues"
lab power off node2
within 120 guest_runs_on 111 node1 node3 && within 60 guest_runs_on 112 node1
ok "a failover works afterwards"
same "$(lab history --overlaps 111)" "" "and the VM never ran twice"
