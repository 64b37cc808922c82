#!/bin/bash
# The requests of Terraform's providers that differ from an administrator's, replayed with curl: on a sound cluster,
# during outages, and when they replace objects whose settings they do not know.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2 --profile steady
url=https://127.0.0.1:8006/api2/json
within 60 on node1 curl -ksf --noproxy '*' $url/access/domains
token=$(on node1 pveum user token add root@pam test --privsep 0 --output-format json | jq -r .value)
request() { # VERB PATH [options of curl]: the status line, then the body
    on node1 curl -gksi --noproxy '*' -m 60 -X "$1" "$url$2" "${@:3}" | tr -d '\r' | sed -n '1s/HTTP.1.1 //p; /^{/p'
}
call() { request "$@" -H "Authorization: PVEAPIToken=root@pam!test=$token"; }
get() { call GET "$1" | tail -n 1 | jq -cr "${2:-.data}"; }
task() { # as call: the exit status of the task
    local path
    path=/nodes/node1/tasks/$(call "$@" | tail -n 1 | jq -r .data)/status
    within 60 has_stopped "$path" && get "$path" .data.exitstatus
}
has_stopped() { [ "$(get "$1" .data.status)" = stopped ]; }
vm=/nodes/node1/qemu/100

# --- fields and errors
same "$(task POST /nodes/node1/qemu -d vmid=100 -d memory=32 -d boot=order=scsi0%3Bnet0 -d cicustom= -d cipassword= -d nameserver=)" OK \
    "a VM is created with empty options and without its boot devices"
same "$(get $vm/rrddata?timeframe=day '.data | length')" 1440 "its statistics have rows"
is "$(call PUT $vm/config -d scsi0=local:0.01,format=raw -d ciuser=ops -d nameserver=10.0.0.1 -d cipassword=hush)" "200 *" "it gets its disk"
same "$(task POST $vm/config -d cicustom= -d nameserver= -d cipassword= -d ipconfig0=)" OK "empty options cause no warning"
same "$(get $vm/config '.data | [.boot, .ciuser, .cicustom, .nameserver, .cipassword]')" '["order=scsi0;net0","ops",null,null,null]' \
    "they are unset, and the boot order stays"
is "$(call PUT $vm/config -d scsi0=)" "400 *" "an empty value detaches no disk"
is "$(call PUT $vm/config -d smbios1=)" "400 *" "and discards no UUID"
is "$(call PUT $vm/config -d boot=order=scsi9)" "400 *does not exist*" "a later boot order needs its devices"

config=/nodes/node2/config
call PUT $config --data-urlencode $'description=rack 1: ü \n50%' -d startall-onboot-delay=20 -d ballooning-target=70 > /dev/null
same "$(get $config '.data | del(.digest)')" '{"ballooning-target":70,"description":"rack 1: ü \n50%","startall-onboot-delay":20}' "a node's options"
call PUT $config -d delete=description,ballooning-target > /dev/null
same "$(get $config '.data | del(.digest)')" '{"startall-onboot-delay":20}' "and their removal"

on node1 sh -ec "pvesh create $vm/firewall/rules --type in --action ACCEPT; pvesh create /cluster/mapping/dir --id plain --map node=node1,path=/var
    mkdir -p /var/lib/vz/files/import; qemu-img create -qf qcow2 /var/lib/vz/files/import/cloud.qcow2 3G
    pvesm add dir files --path /var/lib/vz/files --content import --nodes node1"
content=/nodes/node1/storage/files/content
bytes=$(on node1 stat -c %s /var/lib/vz/files/import/cloud.qcow2)
fields() {
    echo "$(get $vm/firewall/rules/0 '[.data.pos]') $(get $vm/firewall/rules '[.data[].pos]')" \
        "$(get /cluster/mapping/dir/plain '[.data.description]') $(get $content '.data[0].size') $(get $content/import/cloud.qcow2 .data.size)"
}
same "$(fields)" "[\"0\"] [0] [null] $bytes $bytes" "the fields are those of Proxmox VE"
is "$(call PUT $vm/config -d boot=order=scsi0%3Bnet0)" "200 *" "an unchanged boot order is accepted"
is "$(call PUT $vm/config -d boot=order=scsi9)" "400 *" "a changed one still needs its devices"
for verb in GET DELETE; do
    for job in backup/gone replication/100-9; do
        is "$(call $verb /cluster/$job | head -n 1)" "500 ?o such job *does not exist" "$verb $job reports a deleted object"
    done
done

# --- an edit of the network waits for the lock that an apply holds
on node2 flock /run/quorate/network.lock sh -c 'touch /run/locked; sleep 14' &
within 10 on node2 test -e /run/locked
is "$(call POST /nodes/node2/network -d iface=vmbr7 -d type=bridge)" "200 *" "a forwarded network edit waits for a slow apply"
wait $!; call DELETE /nodes/node2/network > /dev/null

# --- warnings
same "$(task POST $vm/config -d delete=shares)" OK "deleting an unset option causes none"
for pos in 0 1; do call POST /nodes/node2/firewall/rules -d type=in -d action=ACCEPT -d pos=$pos -d comment=$pos > /dev/null; done
same "$(get /nodes/node2/firewall/rules '[.data[].comment]')" '["0","1"]' "a new rule gets its position"
is "$(call PUT /cluster/options -d console=vv -d language=fr)" "200 *console: has no effect*language: has no effect*" "no warning hides another"
on node2 qm create 102 --memory 32
is "$(call PUT /nodes/node2/qemu/102/config -d autostart=1)" "200 *warning*autostart*" "another node's warning reaches the client"

# --- settings that the client does not know
on node1 pvesh set /cluster/options --ha tolerance=37,grace=9 --delete ha.profile
is "$(call PUT /cluster/options -d ha=shutdown_policy=migrate)" "200 *are kept*ha.tolerance*" "the shutdown policy is set"
same "$(get /cluster/options .data.ha)" '{"grace":9,"shutdown_policy":"migrate","tolerance":37}' "the other keys stay"
call PUT /cluster/options -d delete=ha,ha.grace > /dev/null
same "$(get /cluster/options .data.ha)" '{"tolerance":37}' "a deletion removes only those that it names"

resource=/cluster/ha/resources/vm:100
replace_resource() { # [options of curl]: what the new resource has
    call DELETE $resource > /dev/null
    call POST /cluster/ha/resources -d sid=vm:100 -d state=ignored "$@" > /dev/null
    get $resource '.data | [."max-loss", ."storage-loss", .comment]'
}
on node1 ha-manager add vm:100 --state ignored --max-loss 0 --storage-loss relocate --comment old
same "$(replace_resource)" '["0","relocate",null]' "a replaced HA resource keeps Quorate's settings, and no others"
same "$(replace_resource -d max-loss=60)" '["60","relocate",null]' "the request overrides them"
call DELETE $resource > /dev/null

has_no_job() { [ "$(get /cluster/replication)" = '[]' ]; }
replace_job() { # OLD NEW: what the new job has
    call DELETE "/cluster/replication/$1" > /dev/null; within 120 has_no_job
    call POST /cluster/replication -d "id=$2" -d type=local -d target=node2 > /dev/null
    get "/cluster/replication/$2" '.data | [.sync, ."sync-timeout", .rate]'
}
within 60 on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 30 --rate 50
same "$(replace_job 100-0 100-0)" '[1,30,null]' "a replaced job stays synchronous"
same "$(replace_job 100-0 100-1)" '[1,30,null]' "also under another ID"
call DELETE /cluster/replication/100-1 > /dev/null; within 120 has_no_job
on node1 sh -ec 'qm destroy 100; qm create 100 --memory 32 --scsi0 local:0.01,format=raw
    ha-manager add vm:100 --state ignored; pvesr create-local-job 100-1 node2 --disable 1' > /dev/null
same "$(get $resource '.data | [.sid, ."max-loss"]') $(get /cluster/replication/100-1 '.data | [.id, .sync]')" '["vm:100",null] ["100-1",null]' \
    "a new VM with the same ID inherits nothing"

on node1 qm create 150 --ostype win10 > /dev/null
machine=$(on node1 qm config 150 | grep '^machine: pc-') && on node1 qm set 150 --machine "" > /dev/null
same "$? $(on node1 qm config 150 | grep ^machine)" "0 $machine" "an empty value keeps the machine version of a Windows VM"

# --- outages do not read as deleted objects
is_outage() { # RESPONSE NAME
    [[ $1 == 5* && $1 != *"does not exist"* && $1 != *"No such file"* ]]
    ok "$2" || echo "# $1"
}
is "$(call GET /nodes/node2/qemu/199/config)" "500 *does not exist*" "a missing VM is reported as such"
is_outage "$(call GET /nodes/node2/qemu/100/config)" "a VM on another node is not"
is_outage "$(call DELETE /nodes/node1/qemu/102)" "nor does its deletion seem complete"
is "$(call GET $content/import/nope.qcow2)" "500 *does not exist*" "a missing volume is reported as such"
on node1 sh -ec 'pvesm set files --is_mountpoint yes; mv /var/lib/vz/files/import /var/lib/vz/away'
is_outage "$(call GET $content/import/cloud.qcow2)" "a volume of a storage that is not mounted is not"
is_outage "$(call GET $content)" "nor is the storage empty"
password=$(lab password)
login() { request POST /access/ticket -d username=root@pam --data-urlencode "password=$password"; }
cookie=PVEAuthCookie=$(login | tail -n 1 | jq -r .data.ticket)
for daemon in apid cfsd; do
    # The ticket is then cached for 2 s, and passes without cfsd.
    is "$(request GET /access/acl -b "$cookie")" "200 *" "the ticket is valid"
    unit node1 stop quorate-$daemon
    for list in /access/acl /pools /access/domains; do
        is_outage "$(request GET $list -b "$cookie")" "without $daemon: $list"
    done
    is_outage "$(login)" "without $daemon: a login"
    is_outage "$(call GET $vm/config)" "without $daemon: a request with a token"
    is_outage "$(request GET /access/users/root@pam -b "$cookie")" "without $daemon: a request with a ticket"
    unit node1 start quorate-$daemon
    soon 60 "200 *" "$daemon is back" call GET $vm/config
done
within 60 on node1 mkdir /etc/pve/priv/tfa.cfg
isnt "$(login)" "200 *" "a login fails while the second factors are unreadable"
on node1 rmdir /etc/pve/priv/tfa.cfg
soon 30 "200 *" "and succeeds afterwards" login

# --- startall-onboot-delay
within 60 guest_create_idle node2 101 --onboot 1
lab power off node2
soon 60 "500 *has no quorum*" "without quorum, an unknown VM is not reported as missing" call GET /nodes/node1/qemu/199/config
for object in /pools/new /access/users/new@pve /storage/new /cluster/backup/new /cluster/replication/199-0 /cluster/ha/resources/vm:199 \
    /cluster/firewall/aliases/new; do
    is "$(call GET $object)" "500 *has no quorum*" "nor is $object"
done
is "$(call POST /nodes/node1/qemu/199/status/stop)" "500 *has no quorum*" "nor the VM of a task"
is "$(call GET $vm/config)" "200 *" "a known VM can still be read"
lab power on node2
booted_ms=$(now_ms)
within 120 guest_runs_on 101 node2 && [ $(($(now_ms) - booted_ms)) -ge 19000 ]
ok "a VM starts at boot after the node's delay"
