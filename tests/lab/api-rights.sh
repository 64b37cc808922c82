#!/bin/bash
# What somebody tries who may do little, or nothing: none of it gives more rights, shows what is not
# his, or ends a daemon. And what he may do works through another node too, in his own name.
. "$(dirname "$0")/lib.sh"
lab_up 2 --profile steady
url=$(lab url node1) url=${url%/}
api() { curl -ks "$url/api2/json$1" "${@:2}"; }
token_of() { # USER: a token with all of that user's rights, as a header
    on node1 pveum user add "$1" > /dev/null
    on node1 pveum user token add "$1" all --privsep 0 --output-format json | jq -r '"Authorization: PVEAPIToken=\(."full-tokenid")=\(.value)"'
}
# Calls for node2 pass node1, and both look at what they know of users, rights and guests.
both_know() { caught_up node1 node2; }
pids() { for n in node1 node2; do on $n pgrep -x 'quorate-(apid|proxyd|cfsd)' | xargs; done; }

on node2 qm create 100 --name secret --memory 64
on node2 qm create 101 --name open --memory 64 --cpu Nehalem --agent 1
eve=$(token_of eve@pve) ada=$(token_of ada@pve)
on node1 pveum acl modify /vms --users ada@pve --roles PVEVMAdmin
on node1 pveum acl modify /vms/100 --users ada@pve --roles NoAccess
both_know
before=$(pids)

# --- a daemon is not ended by words
nested=$(mktemp)
head -c 500000 /dev/zero | tr '\0' '[' > "$nested"
is "$(api /access/ticket -H 'Content-Type: application/json' --data-binary "@$nested")" "*bad request: not JSON*" "a body of brackets is refused"
rm -f "$nested"
net=$(token_of net@pve)
on node1 pveum role add Plumber --privs Sys.Modify
on node1 pveum acl modify /nodes --users net@pve --roles Plumber
is "$(api /nodes/node1/network -H "$net" -d iface=vmbr9 -d type=bridge --data-urlencode $'bridge_ports=eth9\n up id')" "*must be one line*" "so is a port in two lines"
is "$(api /nodes/node2/storage/local/upload -H "$eve" -H 'Upgrade: quorate-stream' -F content=iso -F 'filename=@/etc/hostname;filename=x.iso')" "*Permission check failed (/storage/local, Datastore.AllocateTemplate)*" "an upload that wants to be a tunnel is none"
same "$(pids)" "$before" "nobody died of it"

# --- nothing is had without rights
is "$(api /nodes/node1/qemu -H "$eve" -d vmid=900)" "*Permission check failed (/vms/900, VM.Allocate)*" "no guest without the right to make one"
is "$(api /cluster/options -X PUT -H "$eve" -d fencing=no)" "*Permission check failed (/, Sys.Modify)*" "who may not is not told what else is wrong"
on node1 pvesh set /cluster/options --keyboard de --email_from ops@example.com
same "$(api /cluster/options -H "$eve")" '{"data":{"keyboard":"de"}}' "of the options everybody sees what the page needs"
bob=$(token_of bob@pve)
on node1 pvesh create /pools --poolid lab > /dev/null
on node1 pveum acl modify /pool/lab --users bob@pve --roles PVEVMAdmin
is "$(api /nodes/node1/qemu -H "$bob" -d vmid=200 -d name=his -d memory=64)" "*Permission check failed (/vms/200, VM.Allocate)*" "who has a pool makes none beside it"
is "$(api /nodes/node1/qemu -H "$bob" -d vmid=200 -d pool=lab -d name=his -d memory=64 -d ide2=none,media=cdrom)" '{"data":"UPID:node1:*' "but in it"
is "$(api /nodes/node1/qemu -H "$bob" -d vmid=201 -d pool=lab -d memory=64 -d cdrom=/etc/shadow)" "*only root can use the path '/etc/shadow' as a disk*" "with no file of the host in its drive"
is "$(api /nodes/node1/qemu -H "$bob" -d vmid=201 -d pool=lab -d memory=64 -d cdrom=cdrom)" "*Permission check failed (/, Sys.Console)*" "nor the host's own drive"
on node1 pvesm add iscsi lun --portal 10.77.0.254 --target iqn.2026-01.lab:x --disable 1
on node1 pveum acl modify /storage/lun --users bob@pve --roles PVEDatastoreUser
is "$(api /nodes/node1/qemu -H "$bob" -d vmid=201 -d pool=lab -d memory=64 -d scsi0=lun:0.0.1.scsi-1)" "*Permission check failed (/storage/lun, Datastore.Allocate)*" "nor a LUN, which may be anybody's"
is "$(api /nodes/node1/qemu -H "$bob" -d vmid=201 -d pool=lab/ -d memory=64)" "*pool 'lab/' does not exist*" "nor beside it by another way to write its name"
is_his() { [[ $(api /nodes/node1/qemu/200/config -H "$bob") == *'"name":"his"'* ]]; }
within 60 is_his
ok "and it is his"
is "$(api /nodes/node2/qemu/100/config -H "$ada")" "*Permission check failed (/vms/100, VM.Audit)*" "a guest that is closed to her stays closed"
is "$(api /nodes/node2/qemu/0100/config -H "$ada")" "*Permission check failed (/vms/100, VM.Audit)*" "however its number is written"
is "$(api /access/acl -X PUT -H "$ada" -d path=/vms/ -d roles=PVEVMAdmin -d users=eve@pve)" "*Permission check failed (/vms, Permissions.Modify)*" "rights on all guests are not hers to give"
has_done() { api /nodes/node2/tasks -H "$ada" | holds "any(.data[]; .type == \"$1\" and .status == \"OK\" and ${2:-true})"; }
is "$(api /nodes/node2/qemu/101/clone -H "$ada" -d newid=102)" '{"data":"UPID:node2:*' "a guest without disks is cloned"
within 60 has_done qmclone; ok "to the end"
on node2 qm set 101 --serial0 /dev/ttyS0 > /dev/null
is "$(api /nodes/node2/qemu/101/clone -H "$ada" -d newid=103)" "*only root can clone 'serial0'*" "not with a device of the host"
on node2 qm set 101 --delete serial0 --ide0 cdrom,media=cdrom > /dev/null
is "$(api /nodes/node2/qemu/101/clone -H "$ada" -d newid=103)" "*Permission check failed (/, Sys.Console)*" "nor with its CD drive"
on node2 qm set 101 --delete ide0 --scsi0 shared:1 > /dev/null
is "$(api /nodes/node2/qemu/101/clone -H "$ada" -d newid=103)" "*Permission check failed (/storage/shared, Datastore.AllocateSpace)*" "one with disks only where she may have some"
is "$(api /nodes/node2/qemu/101/move_disk -H "$ada" -d disk=scsi0 -d format=qcow2)" "*Permission check failed (/storage/shared, Datastore.AllocateSpace)*" "nor does a disk take new room there as another format"
on node1 pveum acl modify /storage/shared --users ada@pve --roles PVEDatastoreUser
on node2 qm set 100 --scsi0 shared:1 > /dev/null
both_know
same "$(api /nodes/node1/storage/shared/content -H "$ada" | jq -c '[.data[].vmid]')" "[101]" "and sees no others there"

# --- tags, by which scripts choose guests
on node1 pvesh set /cluster/options --registered-tags prod --user-tag-access user-allow=existing
on node2 qm set 100 --tags db > /dev/null
both_know
label() { api /nodes/node2/qemu/101/config -X PUT -H "$ada" -d "tags=$1"; }
is "$(label prod)" "*Permission check failed (/, Sys.Modify)*'prod'*" "a registered tag is not hers to give"
same "$(label db)" '{"data":null}' "one that is in use is"

# --- a cloud-init drive is no disk
cleo=$(token_of cleo@pve)
on node1 pveum role add Mounter --privs 'VM.Audit VM.Config.CDROM'
on node1 pveum acl modify /vms/101 --users cleo@pve --roles Mounter
on node1 pveum acl modify /storage/shared --users cleo@pve --roles PVEDatastoreUser
both_know
put_drive() { api /nodes/node2/qemu/101/config -X PUT -H "$cleo" -d ide2=shared:cloudinit; }
is "$(put_drive)" "*Permission check failed (/vms/101, VM.Config.Cloudinit)*" "who may only change CDs gives a guest no users"
on node2 qm set 101 --ciuser root --cipassword open-sesame > /dev/null
is "$(api '/nodes/node2/qemu/101/cloudinit/dump?type=user' -H "$cleo")" '*password: \\"\*\*\*\*\*\*\*\*\*\*\\"*' "nor reads the password of those that it has"
on node1 pveum role modify Mounter --privs 'VM.Audit VM.Config.CDROM VM.Config.Cloudinit'
both_know
same "$(put_drive)" '{"data":null}' "who may both needs no right on disks"

# --- whoever has all rights on a guest has none on its host
own=$(token_of own@pve)
on node1 pveum acl modify /vms/101 --users own@pve --roles Administrator
both_know
is "$(api /nodes/node2/qemu/101/monitor -H "$own" -d 'command=migrate exec:id')" "*Permission check failed (/, Sys.Modify)*" "QEMU's monitor starts no programs for the owner of a guest"

# --- who looks after users does not get the host by that
uma=$(token_of uma@pve)
on node1 pveum acl modify /access --users uma@pve --roles PVEUserAdmin
is "$(api /access/users -H "$uma" -d userid=tom@pve -d password=long-enough)" '{"data":null}' "who may makes users"
is "$(api /access/users -H "$uma" -d userid=daemon@pam -d password=long-enough)" "*only root may change the password of another account of the host*" "but sets no password of the host's accounts"
is "$(on node1 grep ^daemon: /etc/shadow)" 'daemon:[*!]*' "which has none as before"
is "$(api /access/users/root@pam/unlock-tfa -X PUT -H "$uma")" "*root@pam*" "nor gives anybody more tries at root's second factor"

on node1 pveum group add ops
on node1 pveum group add locked
on node1 pveum user add kim@pve --groups ops,locked
gil=$(token_of gil@pve)
on node1 pveum acl modify /access/groups/ops --users gil@pve --roles PVEUserAdmin
is "$(api /access/users/kim@pve -X PUT -H "$gil" -d groups=ops)" "*Permission check failed (/access/groups/locked, User.Modify)*" "who looks after one group takes nobody out of another"
same "$(api /access/users/kim@pve -X PUT -H "$gil" -d groups=ops -d append=1)" '{"data":null}' "but puts him into his"

# --- in one's own name, also through another node
same "$(api /nodes/node2/qemu/101/migrate -H "$ada" | jq -c .data.allowed_nodes)" '["node1"]' "she is told where her guest can go"
is "$(api /nodes/node2.example.com/qemu/101/status/current -H "$ada")" '*"name":"open"*' "a node may be named as DNS does"
on node2 qm set 101 "${guest_idle[@]}" > /dev/null
upid=$(api /cluster/bulk-action/guest/start -H "$ada" -d vms=101 | jq -r .data)
is "$upid" "UPID:node1:*:ada@pve!all:" "she starts guests by way of node1"
within 60 has_done qmstart '.user == "ada@pve"'
ok "the task on node2 is hers"

# --- a node that is asked by way of another knows no less than that one, and that one no less after its answer
seen_by() { on node1 curl -ksi -o /dev/null -w '%header{quorate-seen} %{time_total}' -H "$ada" -H 'PVEDisableProxy: true' -H "Quorate-Seen: $1" \
    --cert /etc/pve/local/pve-ssl.pem --key /etc/pve/local/pve-ssl.key https://10.77.0.2:8006/api2/json/version; }
read -r seen seconds <<< "$(seen_by 999999999)"
[ "$seen" -gt 0 ] && [ "${seconds%.*}" -ge 2 ]
ok "a node that is behind waits for a while, and says how far it is"
fresh() { api "/access/users/ada@pve/token/fresh" -H "$boss" "$@" | jq -r '"Authorization: PVEAPIToken=ada@pve!fresh=\(.data.value)"'; }
boss=$(token_of boss@pve)
on node1 pveum acl modify / --users boss@pve --roles Administrator
first=$(fresh -d privsep=0)
is "$(api /nodes/node2/qemu/101/config -H "$first")" '*"name":"open"*' "a new token opens another node at once"
second=$(fresh -X PUT -d regenerate=1)
is "$(api /nodes/node2/qemu/101/config -H "$second")" '*"name":"open"*' "and so does its new secret"
is "$(api /nodes/node2/qemu/101/config -H "$first")" '*no such token, or wrong secret*' "which has ended the old one"
heard=$(mktemp)
api /cluster/events -N -m 120 -H "$second" > "$heard" & listener=$!
within 60 grep -q resync "$heard" && on node1 pveum user token delete ada@pve fresh && wait "$listener"
ok "a stream of events ends with its token"
rm -f "$heard"

# --- a token has no more rights than it was given
other=$(on node1 pveum user token add ada@pve other --output-format json | jq -r '"Authorization: PVEAPIToken=\(."full-tokenid")=\(.value)"')
same "$(api /cluster/tasks -H "$other")" '{"data":[]}' "a token with rights of its own does not see its user's tasks"
is "$(api /access/users/ada@pve/token/strong -H "$other" -d privsep=0)" "*Permission check failed*" "nor makes one that may more"

# --- settings that are refused change nothing
on node1 pveum realm add corp --type ldap --server1 10.77.0.254 --base_dn dc=x --user_attr uid --bind_dn cn=x --password first > /dev/null
is "$(on node1 pvesh set /access/domains/corp --password second --digest 0000000000000000000000000000000000000000 2>&1)" "*detected modified configuration*" "a realm that was changed meanwhile is left alone"
same "$(on node1 cat /etc/pve/priv/realm/corp.pw)" first "its password too"
on node1 pvesh set /access/domains/corp --delete password
isnt "$(on node1 ls /etc/pve/priv/realm)" "*corp*" "which can be taken away"
on node1 pveum realm add id --type openid --issuer-url https://id.invalid --client-id q --client-key hush
is "$(on node1 pvesh get /access/domains/id --output-format json)" '*"client-key":"hush"*' "the key at a provider is kept"
same "$(on node1 grep -rl hush /etc/pve)" /etc/pve/priv/realm/id.key "where the proxy cannot read it"

on node1 pvesh create /nodes/node2/network --iface vmbr7 --type bridge --cidr 10.9.9.1/24
root=$(on node1 pveum user token add root@pam all --privsep 0 --output-format json | jq -r '"\(."full-tokenid")=\(.value)"')
both_know
is "$(api /nodes/node2/network -H "Authorization: PVEAPIToken=$root" | jq -r .changes)" "*+iface vmbr7*" "what is planned on another node is told"
same "$(pids)" "$before" "the daemons are those of the beginning"

# --- realms use TLS unless that is turned off
tls() { on node1 pvesh get "/access/domains/$1" --output-format json | jq -r '"\(.mode) \(.verify)"'; }
add_ad() { on node1 pveum realm add "$1" --type ad --domain example.org --server1 127.0.0.1 "${@:2}"; }
add_ad office && add_ad ssl --port 636 && add_ad plain --mode ldap && add_ad trusting --verify 0 &&
    on node1 sh -c 'printf "\nad: stored\n\tdomain example.org\n\tserver1 127.0.0.1\n" >> /etc/pve/domains.cfg' &&
    on node1 pveum realm modify stored --comment old && on node1 pveum realm modify office --delete mode,verify
same "$(tls office), $(tls ssl), $(tls plain), $(tls stored)" "ldap+starttls 1, ldaps 1, ldap null, null null" "a new realm uses TLS, and a stored one stays"
realm_findings() { on node1 pvesh get /cluster/verdict --output-format json | jq -r '.findings[] | select(.kind | endswith("-realm")) | .kind + " " + .command' | cut -d ' ' -f 1,5 | sort | xargs; }
same "$(realm_findings)" "unencrypted-realm plain unencrypted-realm stored unverified-realm trusting" "the verdict shows the exceptions"
on node1 pveum realm modify stored --mode ldaps
same "$(tls stored)" "ldaps 1" "a realm that gets TLS is verified"
