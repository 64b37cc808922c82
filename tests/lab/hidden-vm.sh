#!/bin/bash
# A VM with NoAccess appears in no response to an administrator of everything else. hidden_vm.py calls every GET method of the API.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2 --profile steady
url=$(lab url node1) url=${url%/}
hidden=7654321 open=4242 # also in hidden_vm.py
n() { on node1 "$@" > /dev/null; }
api() { curl -ks -m 30 "$url/api2/json$1" "${@:2}"; }
names_only_open() { local text; text=$(cat); [[ $text == *$open* && $text != *$hidden* ]]; }
administrator() { # USER: prints the header of a token
    n pveum user add "$1" && n pveum acl modify / --users "$1" --roles Administrator &&
        on node1 pveum user token add "$1" all --privsep 0 --output-format json | jq -r '"Authorization: PVEAPIToken=\(."full-tokenid")=\(.value)"'
}
ada=$(administrator ada@pve) eve=$(administrator eve@pve)
n pveum acl modify "/vms/$hidden" --users eve@pve --roles NoAccess
events=$(mktemp -d)
curl -ksN -m 600 "$url/api2/json/cluster/events" -H "$ada" > "$events/ada" & ada_stream=$!
curl -ksN -m 600 "$url/api2/json/cluster/events" -H "$eve" > "$events/eve" & eve_stream=$!

n sh -ec "pvesh set /storage/shared --content images,backup
    pvesh create /cluster/sdn/zones --zone lab --type simple --ipam pve --dhcp dnsmasq
    pvesh create /cluster/sdn/vnets --vnet inner --zone lab
    pvesh create /cluster/sdn/vnets/inner/subnets --type subnet --subnet 10.20.0.0/24 --gateway 10.20.0.1 \
        --dhcp-range start-address=10.20.0.50,end-address=10.20.0.51
    pvesh set /cluster/sdn; pvesh create /pools --poolid both" &&
    guest_create_idle node1 $hidden --name hiddenname --tags hiddentag --description hiddennote --pool both \
        --virtio0 local:0.01,format=qcow2 --net0 virtio=02:00:00:AB:CD:EF,bridge=inner > /dev/null &&
    guest_create_idle node1 $open --name openname --pool both --virtio0 shared:0.01,format=raw > /dev/null &&
    n sh -ec "qm snapshot $hidden hiddensnapshot; qm delsnapshot $hidden hiddensnapshot
        pvesh create /nodes/node1/qemu/$hidden/firewall/aliases --name hiddenalias --cidr 10.77.0.199
        ha-manager add vm:$hidden --comment hiddencomment
        ha-manager add vm:$open --depends vm:$hidden
        ha-manager rules add node-affinity both --nodes node1 --resources vm:$hidden,vm:$open
        ha-manager rules add resource-affinity pair --affinity positive --resources vm:$hidden,vm:$open
        pvesh create /cluster/backup --id both --vmid $open,$hidden --schedule yearly --storage shared
        pvesh create /cluster/backup --id alone --vmid $hidden --schedule yearly --storage shared --comment hiddenjob
        pvesh create /cluster/backup --id rest --all 1 --exclude $hidden --schedule yearly --storage shared" &&
    within 90 ha_has_started node1 $hidden && within 90 ha_has_started node1 $open &&
    n sh -ec "pvesr create-local-job $hidden-0 node2 --schedule yearly --comment hiddenreplica; pvesr run $hidden-0
        vzdump $hidden $open --storage shared --notes-template '{{guestname}}'
        pvesh create /nodes/node1/startall --force 1
        ha-manager set vm:$hidden --probe tcp,address=10.77.0.199,port=5432"
ok "two VMs use as many features as possible" || exit
has_metrics() { api /cluster/metrics/export -H "$ada" | grep -q "qemu/$hidden"; }
within 60 has_metrics; ok "and have metrics"
caught_up node1 node2

python3 "$(dirname "$0")/hidden_vm.py" "$url" "$ada" "$eve"; ok "no GET method shows the hidden VM, and the other VM is shown"
is "$(api /cluster/ha/what-if -H "$ada" -d maintenance=node1)" "*$hidden*" "a prediction names the VM"
api /cluster/ha/what-if -H "$eve" -d maintenance=node1 | names_only_open; ok "but not to her"
is "$(api "/cluster/ha/resources/vm:$hidden" -X PUT -H "$eve" -d state=stopped)" "*Permission check failed*" "she cannot change its HA resource"

# --- errors and counts
spare=shared:$open/vm-$open-spare.raw unsaved=7654322
n sh -ec "pvesm alloc shared $open vm-$open-spare.raw 1M; qm create $unsaved --memory 32 --scsi0 $spare; qm create 4243 --memory 32
    pveum acl modify /vms/$unsaved --users eve@pve --roles NoAccess"
free() { api "/nodes/node1/storage/shared/content/${spare//\//%2F}" -X DELETE -H "$1" -d delay=30 -G -i; }
is "$(free "$ada")" "HTTP* 500 *$unsaved*" "an error names the VM that uses a volume"
refusal=$(free "$eve"); is "$refusal" "HTTP* 500 *" "she gets the error too"
isnt "$refusal" "*$unsaved*" "but without that VM"
uncovered() { curl -ks -m 30 "$url/metrics" -H "$1" | sed -n 's/^pve_not_backed_up_total.* //p'; }
n pvesh delete /cluster/backup/rest
soon 30 2 "two VMs have no backup job" uncovered "$ada"
same "$(uncovered "$eve")" 1 "of which one counts for her"
api /cluster/doctor -H "$eve" | holds ".data | (tostring | contains(\"4243\") and (contains(\"$unsaved\") | not))
    and .faults + .warnings == (.findings | length) and (.verdict | .faults + .warnings + .unknown + .accepted == (.findings | length))"
ok "the doctor names and counts only what she may see"

# --- a list that she has read is not written back without the VM
is "$(api /cluster/backup/both -X PUT -H "$eve" -d vmid=$open)" "*Permission check failed*" "a backup job keeps the VM"
is "$(api /cluster/ha/rules/both -X PUT -H "$eve" -d type=node-affinity -d resources=vm:$open)" "*Permission check failed*" "so does a rule"
is "$(api "/cluster/ha/resources/vm:$open" -X PUT -H "$eve" -d delete=depends)" "*Permission check failed*" "and a dependency"
same "$(api /cluster/backup/both -X PUT -H "$eve" -d comment=hers)" '{"data":null}' "the job's other options can be changed"

# --- events
is "$(cat "$events/ada")" "*$hidden*" "the event stream names the VM"
names_only_open < "$events/eve"; ok "but not to her"
resyncs() { grep -c '^event: resync' "$events/ada"; }
before=$(resyncs)
n pveum acl modify /pool/both --users ada@pve --roles NoAccess
soon 30 $((before + 1)) "a client gets a resync event when it loses a permission" resyncs
isnt "$(api /cluster/ha/status/current -H "$ada")" "*@($hidden|$open)*" "NoAccess on a pool hides its VMs"
kill "$ada_stream" "$eve_stream"
rm -r "$events"
