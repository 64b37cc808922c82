#!/bin/bash
# Requests and commands keep the settings that they do not name. Also templates, root's tokens, and lists without quorum.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2

url=https://127.0.0.1:8006/api2/json
request() { on node1 curl -gks --noproxy '*' -m 60 -w ' HTTP %{http_code}' -X "$1" "$url$2" "${@:3}"; } # VERB PATH [options of curl]
within 60 lab_says '*HTTP 200' request POST /access/ticket -d username=root@pam --data-urlencode "password=$(lab password)"
mapfile -t root < <(jq -r '.data | "-b", "PVEAuthCookie=\(.ticket)", "-H", "CSRFPreventionToken: \(.CSRFPreventionToken)"' <<< "${lab_said% HTTP *}")
call() { request "$@" "${root[@]}"; }
get() { on node1 pvesh get "$1" --output-format json | jq -cr "$2"; }

# --- a line of release 0.5.0
on node1 sh -c 'echo "pve-compat: 0" >> /etc/pve/datacenter.cfg'
isnt "$(on node1 sh -c 'pvesh get /cluster/options; pvecm doctor' 2>&1)" "*pve-compat*" "the option pve-compat is read without a fault"
is "$(call PUT /cluster/options -d pve-compat=2)" "*HTTP 400" "and cannot be set"

on node1 sh -ec 'qm create 100 --ostype win10 --machine q35; qm create 101
    ha-manager add vm:100 --state ignored; ha-manager add vm:101 --state ignored' > /dev/null
resource=/cluster/ha/resources/vm:100
pinned=$(get /nodes/node1/qemu/100/config .machine)
is "$pinned" "pc-q35-*" "a Windows VM has a pinned machine"

prepare() {
    on node1 sh -ec "pvesh set /cluster/options --ha tolerance=20,grace=7; qm set 100 --machine $pinned
        ha-manager set vm:100 --max-loss unlimited; rm -f /etc/pve/ha/rules.cfg /etc/pve/jobs.cfg
        ha-manager rules add resource-affinity apart --resources vm:100,vm:101 --affinity negative
        pvesh create /cluster/backup --id config --schedule yearly --config-dir /var/lib/vz/config" > /dev/null
}
kept() {
    echo "$(get /cluster/options .ha.grace) $(get $resource '."max-loss"') $(get /cluster/ha/rules/apart .resources)" \
        "$(get /cluster/backup/config '."config-dir"') $(get /nodes/node1/qemu/100/config .machine)"
}
client_replaces() {
    prepare
    {
        call PUT /cluster/options -d ha=tolerance=20
        call DELETE $resource; call POST /cluster/ha/resources -d sid=vm:100 -d state=ignored
        call DELETE /cluster/backup/config; call POST /cluster/backup -d id=config -d schedule=yearly -d vmid=100
        call PUT /nodes/node1/qemu/100/config -d machine=q35
    } > /dev/null
    kept
}
commands_replace() {
    prepare
    on node1 sh -ec 'pvesh set /cluster/options --ha tolerance=20; qm set 100 --machine q35
        ha-manager remove vm:100; ha-manager add vm:100 --state ignored' > /dev/null
    kept
}

same "$(client_replaces)" "7 unlimited vm:100,vm:101 /var/lib/vz/config $pinned" "a client keeps keys, options, rules, config-dir and the machine"
same "$(commands_replace 2> /dev/null)" "7 unlimited vm:101 /var/lib/vz/config $pinned" "so do commands, but ha-manager removes a resource from its rules"
on node1 pvesh set /cluster/options --delete ha
same "$(get /cluster/options .ha)" null "a command deletes all keys of an option"
on node1 sh -ec 'ha-manager set vm:100 --depends vm:101; ha-manager remove vm:100; ha-manager set vm:101 --comment first
    ha-manager add vm:100 --state ignored --max-loss auto --depends ""' 2> /dev/null
same "$(get $resource '[."max-loss", .depends // ""]')" '["auto",""]' "a setting that is named is not inherited"

prepare
on node1 pvesh create /nodes/node1/qemu/100/config --machine q35 > /dev/null
same "$(get /nodes/node1/qemu/100/config .machine)" "$pinned" "a task of pvesh keeps the machine's version"
call PUT /nodes/node1/qemu/100/config -d machine=pc > /dev/null
same "$(get /nodes/node1/qemu/100/config .machine)" "pc-i440fx-${pinned##*-}" "so does another machine type"
{ call DELETE /cluster/backup/config; call POST /cluster/backup -d id=other -d schedule=yearly -d vmid=100; } > /dev/null
same "$(get /cluster/backup/other '[.id, ."config-dir"]')" '["other",null]' "another backup job inherits nothing"
on node1 pvesh delete $resource
same "$(get /cluster/ha/rules/apart .resources)" vm:100,vm:101 "pvesh leaves a resource in its rules too"
is "$(call PUT /cluster/ha/rules/apart -d type=resource-affinity -d comment=text)" "*HTTP 200" "such a rule can be edited"
is "$(call PUT /cluster/ha/rules/apart -d type=resource-affinity -d resources=vm:100,vm:101)" "*HTTP 200" "also by a client that resends its resources"
is "$(call PUT /cluster/ha/rules/apart -d type=resource-affinity -d resources=vm:100,vm:102)" "*vm:102' is not managed*" "but it takes no further VM without HA"
on node1 sh -c "printf 'node-affinity broken\\n\\tresources vm:100,vm:101\\n\\tnodes node1\\n\\nnode-affinity: short\\n\\tresources 100,101\\n\\tnodes node1\\n' >> /etc/pve/ha/rules.cfg"
on node1 qm destroy 100 > /dev/null
same "$(get /cluster/ha/rules/apart .resources)" vm:101 "a destroyed VM leaves it"
same "$(on node1 sed -n '/broken/,$p' /etc/pve/ha/rules.cfg | xargs)" "node-affinity broken resources vm:101 nodes node1 node-affinity: short resources 101 nodes node1" \
    "and also a rule with a broken header, and one that names it by its number"
on node1 sed -i '/broken/,$d' /etc/pve/ha/rules.cfg

# --- a VM that is created as a template
create_template() { on node1 qm create 110 --template 1 --virtio0 local:0.01,format=qcow2 > /dev/null; }
linked_clone() { on node1 sh -c 'qm clone 110 111 > /dev/null && qm config 111 && qm destroy 111 && qm destroy 110' 2>&1; }
create_template
is "$(linked_clone)" "*base-110-disk-0*vm-111-disk-0*" "a new template has linked clones at once"

# --- an empty password, root's tokens, and unencrypted traffic
on node1 qm set 101 --cipassword hush > /dev/null 2>&1
is "$(on node1 qm set 101 --cipassword "" 2>&1)" "*WARN*cipassword*deleted*" "an empty value that deletes the password warns"
isnt "$(on node1 qm set 101 --cipassword "" 2>&1)" "*deleted*" "unless there is none"
on node1 qm set 101 --cipassword hush > /dev/null 2>&1
is "$(on node2 pvesh set /nodes/node1/qemu/101/config --cipassword "" 2>&1)" "*WARN*cipassword*deleted*" "a command on another node warns too"

add_storage() { # PRIVSEP: in a system directory, with a new token of root
    local secret
    secret=$(on node1 pveum user token add root@pam "sep$1" --privsep "$1" --output-format json | jq -r .value)
    on node1 pveum acl modify / --tokens "root@pam!sep$1" --roles Administrator
    request POST /storage -d type=dir -d "storage=sep$1" -d "path=/run/sep$1" -d content=iso -H "Authorization: PVEAPIToken=root@pam!sep$1=$secret"
}
is "$(add_storage 0)" "*HTTP 200" "root's token without privilege separation adds a storage where root can"
is "$(add_storage 1)" "*only root*HTTP 403" "one with privilege separation does not"

same "$(findings node1 unencrypted)" "" "the verdict reports no unencrypted traffic by default"
on node1 pvesh set /cluster/options --migration_unsecure 1 --replication insecure
same "$(findings node1 unencrypted | xargs)" "unencrypted unencrypted/replication" "it reports migration_unsecure and type=insecure"

# --- lists without quorum
on node1 sh -ec 'pveum pool add web; pveum group add staff'
lab power off node2
soon 90 "*no quorum*HTTP 500" "a node without quorum refuses the list of VMs" call GET '/cluster/resources?type=vm'
for list in /cluster/ha/resources /cluster/backup /pools /pools/web /access/groups/staff /storage /access/users /nodes/node1/qemu /nodes/node1/firewall/rules; do
    is "$(call GET $list)" "*no quorum*HTTP 500" "and $list"
done
for path in /cluster/status /cluster/config/nodes /access/domains /nodes /nodes/node1/tasks /nodes/node1/qemu/101/config; do
    is "$(call GET $path)" "*HTTP 200" "but not $path"
done
is "$(call GET /cluster/resources -H 'Quorate-Page: 1')" "*HTTP 200" "the console gets its lists"
same "$(get /cluster/resources '[.[].vmid // empty]')" '[101]' "commands still list what the node knows"
