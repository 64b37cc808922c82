#!/bin/bash
# A limited user gets no further than his permissions, and quorate-proxyd no further than the tickets it is shown.
. "$(dirname "$0")/lib.sh"
lab_up 1 --profile steady
zero_width=$'\xe2\x80\x8b'

on node1 bash -ec '
    pvesm add dir mine --path /mnt/shared/mine --content images,iso,import --create-base-path 1
    pvesm add dir other --path /mnt/shared/other --content images --create-base-path 1
    qm create 200 --memory 32 --scsi0 mine:0.01
    qm create 300 --memory 32 --scsi0 other:0.01,format=qcow2 --scsi1 mine:0.01,format=qcow2
    mkdir -p /mnt/shared/mine/import; qemu-img create -q -f qcow2 /mnt/shared/mine/import/a.qcow2 1M
    pveum user add ann@pve
    pveum acl modify /vms/300 --users ann@pve --roles PVEVMAdmin
    pveum acl modify /storage/mine --users ann@pve --roles PVEDatastoreUser
' > /dev/null
ok "ann administers VM 300 and may allocate on one of two storages"
secret=$(on node1 pveum user token add ann@pve tok --privsep 0 --output-format json | jq -r .value)
token="Authorization: PVEAPIToken=ann@pve!tok=$secret"

# ann VERB PATH KEY=VALUE...: prints the response's status line and body
ann() {
    local verb=$1 path=$2 words=() word
    shift 2
    for word; do words+=(--data-urlencode "$word"); done
    on node1 curl -ski --noproxy '*' -m 60 -X "$verb" -H "$token" "${words[@]}" "https://127.0.0.1:8006/api2/json$path" |
        sed -n '1p;$p'
}
vm=/nodes/node1/qemu/300

# --- what is checked is what is stored
before=$(on node1 cat /etc/pve/qemu-server/300.conf)
is "$(ann PUT $vm/config $'cdrom=none,media=cdrom,serial=a\naffinity: 0')" "* 400 *one line*" "a line break in cdrom"
is "$(ann PUT $vm/config "unused0=mine:2${zero_width}00/vm-200-disk-0.raw")" "* 400 *U+200B*" "an invisible character in a volume ID"
is "$(ann PUT $vm/config unused0=mine:0200/vm-200-disk-0.raw)" "* 400 *unable to parse*" "a volume ID that cannot be parsed"
is "$(ann PUT $vm/config unused0=mine:import/a.qcow2)" "* 400 *not a disk image*" "an upload as an unused disk"
is "$(ann PUT $vm/config ide2=mine:iso/vm-1-cloudinit.iso,media=cdrom)" "* 400 *not a disk image*" "an ISO image as a cloud-init drive"
is "$(ann PUT $vm/config hostpci0=mapping=gpu,romfile=../../../etc/shadow)" "* 400 *romfile*" "a ROM file outside its directory"
is "$(ann POST /nodes/node1/storage/mine/content vmid=300 size=1M filename=vm-300-a,b.raw)" "*illegal name*" "a comma in an image's name"
same "$(on node1 cat /etc/pve/qemu-server/300.conf)" "$before" "none of them changed the file"

# --- whatever allocates space needs the permission on that storage
refused="* 403 *(/storage/other, Datastore.AllocateSpace)*"
is "$(ann PUT $vm/resize disk=scsi0 size=+1M)" "$refused" "growing a disk"
is "$(ann PUT $vm/resize disk=scsi1 size=+1M)" "* 200 *" "but on her own storage she may"
is "$(ann POST $vm/snapshot snapname=ram vmstate=1)" "$refused" "a snapshot with memory, which goes beside the first disk"
is "$(ann POST $vm/status/suspend todisk=1)" "$refused" "suspending to disk"
is "$(ann POST $vm/move_disk disk=scsi1 storage=other)" "$refused" "moving a disk"
for key in scsi2=other:1 efidisk0=other:1 tpmstate0=other:1 ide0=other:cloudinit; do
    is "$(ann PUT $vm/config $key)" "$refused" "$key"
done
on node1 bash -ec '
    qm create 400 --memory 32 --ide0 other:cloudinit
    pveum acl modify /vms/400 --users ann@pve --roles PVEVMAdmin
    pveum acl modify /vms/401 --users ann@pve --roles PVEVMAdmin' > /dev/null
is "$(ann POST /nodes/node1/qemu vmid=401 scsi0=other:0,import-from=mine:import/a.qcow2)" "$refused" "importing an image"
is "$(ann POST /nodes/node1/qemu/400/clone newid=401)" "$refused" "cloning a cloud-init drive"
ann POST /nodes/node1/qemu/400/clone newid=401 storage=mine > /dev/null
soon 60 "*ide0: mine:401/vm-401-cloudinit.raw*" "which goes to the clone's storage" on node1 qm config 401

# --- a CD's privilege does not detach a disk
on node1 pveum acl modify /vms/200 --users ann@pve --roles PVEVMUser
is "$(ann PUT /nodes/node1/qemu/200/config scsi0=none,media=cdrom)" "* 403 *VM.Config.Disk*" "replacing a disk by a CD"
on node1 pveum acl delete /vms/200 --users ann@pve --roles PVEVMUser

# --- ACLs and pools
on node1 bash -ec '
    pveum user add bob@pve
    for pool in pa pb; do pveum pool add $pool; pveum pool modify $pool --storage other; done
    printf "acl:1:/pool/pb/:bob@pve:PVEDatastoreUser:\nacl:1://vms//200/:bob@pve:PVEVMUser:\n" >> /etc/pve/user.cfg' > /dev/null
is "$(on node1 pveum user permissions bob@pve --path /storage/other)" "*AllocateSpace*" "a storage has the permissions of its second pool"
is "$(on node1 pveum user permissions bob@pve --path /vms/200)" "*VM.PowerMgmt*" "an ACL path with extra slashes counts"
on node1 pveum acl delete /vms/200 --users bob@pve --roles PVEVMUser
isnt "$(on node1 pveum user permissions bob@pve --path /vms/200)" "*VM.PowerMgmt*" "and can be deleted"

# --- quorate-apid does not believe quorate-proxyd
# as_proxy PATH CURL-OPTION...: prints the status
as_proxy() {
    on node1 setpriv --reuid quorate-proxy --regid www-data --clear-groups \
        curl -s -m 60 -o /dev/null -w '%{http_code}' --unix-socket /run/quorate/apid.sock "${@:2}" "http://node1/api2/json$1"
}
same "$(as_proxy $vm/config -H "$token")" 200 "a valid token is accepted from the proxy"
same "$(as_proxy $vm/config -H 'Quorate-User: root@pam')" 401 "a user name alone is not"
same "$(as_proxy $vm/config -H 'Quorate-User: ann@pve!tok' -H "${token}x")" 401 "nor a wrong secret"
same "$(as_proxy $vm/config -H 'Quorate-User: root@pam' -H 'Cookie: PVEAuthCookie=PVE:root@pam:7FFFFFFF::AAAA')" 401 "nor a forged ticket"
same "$(as_proxy /nodes/node1/qemu/200/config -H 'Quorate-User: root@pam' -H "$token")" 403 "ann's token stays ann's"
same "$(as_proxy /guest-memory/200 -H 'Quorate-User: root@pam' -H 'Quorate-Node: node1' -H 'Connection: Upgrade' \
    -H 'Upgrade: quorate-stream')" 403 "a node's name alone opens no tunnel"
same "$(on node1 curl -s -o /dev/null -w '%{http_code}' --unix-socket /run/quorate/apid.sock -H 'Quorate-User: ann@pve' \
    http://node1/api2/json/nodes/node1/qemu/200/config)" 403 "root may act as a user"

# --- the access log
for link in 'ln -s' ln; do
    on node1 sh -c "touch /var/log/victim; rm /var/log/pveproxy/access.log; $link /var/log/victim /var/log/pveproxy/access.log"
    old=$(on node1 pgrep -x quorate-proxyd)
    on node1 kill "$old"
    within 30 on node1 test ! -e "/proc/$old"
    soon 60 "* 200 *" "the proxy restarts with '$link' in place of its log" ann GET $vm/config
    same "$(on node1 stat -c %U /var/log/victim)" root "the link's target still belongs to root"
done
