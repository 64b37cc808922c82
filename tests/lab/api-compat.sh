#!/bin/bash
# What Terraform's providers, Cluster API, the CSI plugin and monitoring tools depend on: the JSON type of every field,
# the status of every error, the words that errors start with, and the small methods that they call.
. "$(dirname "$0")/lib.sh"
source=$(cd "$(dirname "$0")/../.." && pwd)
lab_up 2 --profile steady
url=https://127.0.0.1:8006/api2/json
within 60 on node1 curl -ksf $url/access/domains
token=$(on node1 pvesh create /access/users/root@pam/token/test --privsep 0 --output-format json | jq -r .value)
call() { # VERB PATH [options of curl]: the status line, then the body
    on node1 curl -gks -i -X "$1" -H "Authorization: PVEAPIToken=root@pam!test=$token" "$url$2" "${@:3}" |
        tr -d '\r' | sed -n '1s/HTTP.1.1 //p; /^{/p'
}
get() { call GET "$1" | tail -n 1 | jq -cr "${2:-.data}"; }

on node1 /usr/bin/python3 -B "$source/tests/api/check_responses.py" "$source" "$(lab password)" 2>&1 | sed 's/^/# /'
[ "${PIPESTATUS[0]}" = 0 ]; ok "types and status codes of all methods"

# --- Telmate's provider, Cluster API and the CSI plugin
same "$(get /nodes/node1/qemu/500/pending '[.data[] | select(.key | test("^(cores|memory|name|numa)$")) | .value, .pending // empty]')" \
    '[1,"32","7",0,1]' "/pending has the types of /config"
is "$(on node1 qm pending 500)" "*cur cpulimit: 0.5*cur numa: 0?new numa: 1*" "qm pending prints numbers"
same "$(get /pools/prod .data.poolid)" prod "a pool has its name"
while IFS='|' read -r verb path expected; do
    is "$(call "$verb" "$path")" "$expected*" "$verb $path"
done << 'EOF'
DELETE|/pools/prod|500 delete pool failed: pool 'prod' is not empty
DELETE|/pools/nope|500 delete pool failed: pool 'nope' does not exist
DELETE|/access/groups/nope|500 delete group failed: group 'nope' does not exist
DELETE|/access/users/nope@pve|200 OK
DELETE|/cluster/ha/resources/vm:4242|500 cannot delete service 'vm:4242': no such resource
GET|/nodes/node2/storage/nope/status|500 No such storage
GET|/nodes/node2/storage/local/content/local:iso/nope.iso|500 volume 'local:iso/nope.iso' does not exist
EOF
content=/nodes/node1/storage/more/content
on node1 pvesh create $content/9999/vm-9999-pvc.raw --target 9999/vm-9999-snap.raw > /dev/null
is "$(get $content)" "*more:9999/vm-9999-snap.raw*" "a copy without a storage goes to that of its source"
is "$(on node1 pvesh create $content/9999/vm-9999-pvc.raw --target 9999/vm-9999-far.raw --target_node node2 2>&1)" \
    "400 *not shared with node 'node2'*" "a copy for another node needs shared storage"

# --- bpg's provider
on node1 /usr/bin/python3 -B "$source/tests/api/url_server.py" 18099 > /dev/null 2>&1 &
within 30 on node1 curl -sfI --noproxy '*' http://127.0.0.1:18099/
metadata="/nodes/node1/query-url-metadata?url=http://127.0.0.1:18099"
same "$(get "$metadata/cloud.img%3Fsignature=a/b")" '{"filename":"cloud.img","mimetype":"application/octet-stream","size":4096}' "metadata of a URL"
same "$(get "$metadata/latest")" '{"filename":"disk 1.qcow2"}' "only the last response of a redirect counts"
same "$(get "$metadata/")" '{}' "unknown values are left out"
is "$(call GET "$metadata/nope")" "500 invalid server response: '404 Not Found'*" "an error of the server is reported"

mapping=/cluster/mapping
same "$(get "$mapping/dir?check-node=node1" '.data[0].checks')" '[]' "a mapping that works has no problems"
same "$(get "$mapping/dir?check-node=node2" '.data[0].checks[0].severity')" warning "a node without an entry is a warning"
same "$(get "$mapping/usb?check-node=node2" '.data[0].errors[0].severity')" error "a missing device is an error"
call PUT $mapping/dir/share -d map=node=node1,path=/mnt/shared -d map=node=node2,path=/mnt/shared -d description=both > /dev/null
same "$(get $mapping/dir/share '.data | del(.digest)')" '{"description":"both","map":["node=node1,path=/mnt/shared","node=node2,path=/mnt/shared"]}' "PUT replaces the map"
is "$(call PUT $mapping/dir/share -d description=x -d digest="$(printf %040d 0)")" "500 detected modified*" "not with an old digest"
is "$(call PUT $mapping/pci/gpu -d mdev=1)" "200 OK*mdev has no effect*" "an option without effect is reported"
is "$(on node1 sh -c 'qm create 510 --virtiofs0 share && qm showcmd 510')" "*vhost-user-fs-pci*" "a VM can use the mapping"

on node1 sh -c 'cd /mnt/shared && for name in own other; do certtool --generate-privkey --key-type ecdsa --outfile $name.key; done &&
    printf "organization = \"A, B\"\ncn = pve.example.org\n" > own.cfg &&
    certtool --generate-self-signed --load-privkey own.key --template own.cfg --outfile own.pem' > /dev/null 2>&1
custom=/nodes/node2/certificates/custom
upload() { call POST $custom --data-urlencode certificates@/mnt/shared/own.pem "$@"; }
presented() { on node1 curl -ksv --noproxy '*' -o /dev/null https://10.77.0.2:8006/ 2>&1 | grep subject:; }
is "$(upload --data-urlencode key@/mnt/shared/other.key)" "400 *does not match*" "a certificate with another key is refused"
is "$(upload --data-urlencode key@/mnt/shared/own.key)" '200 OK*id-ecPublicKey*"subject":"*/CN=pve.example.org*' "a custom certificate"
soon 30 "*pve.example.org*" "the node presents it" presented
is "$(upload)" "500 *already exists*" "replacing it needs force, and other nodes still reach that node"
is "$(upload -d force=1 -d restart=1)" "200 OK*" "the stored key stays"
is "$(call DELETE $custom)" "200 OK*" "it can be removed"
soon 30 "*node2*" "the node presents its own again" presented

# --- monitoring and helper scripts
get /nodes/node1/disks/list | holds 'all(has("health") and has("wearout") and has("serial") and has("type"))'; ok "disks have their health"
is "$(call GET /nodes/node1/disks/smart?disk=/dev/null)" "400 *not a disk*" "SMART is only read from disks"
is "$(on node1 pveversion)" "pve-manager/9.2.0/$(get /version .data.repoid) (running kernel: $(uname -r))" "pveversion"
is "$(on node1 pveversion -v)" "proxmox-ve: 9.2.0 *pve-manager: 9.2.0 *quorate: *corosync: *" "pveversion -v"
