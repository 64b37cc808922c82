#!/bin/bash
# A user with rights on one zone, VLAN or VM cannot affect the nodes or other VMs.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/firewall-lib.sh
. "$(dirname "$0")/firewall-lib.sh"
# shellcheck source=tests/lab/sdn-lib.sh
. "$(dirname "$0")/sdn-lib.sh"
firewall_lab_up 2 --profile steady

grant() { on node1 pveum acl modify "$1" --users ann@pve --roles "${@:2}"; } # PATH ROLE [options]
as_ann() { # VERB PATH KEY=VALUE…: prints the response and its status
    local words=() word
    for word in "${@:3}"; do words+=(--data-urlencode "$word"); done
    on node1 curl -sk -w ' %{http_code}' -H "Authorization: PVEAPIToken=ann@pve!test=$secret" -X "$1" "${words[@]}" "https://localhost:8006/api2/json$2"
}
nic() { as_ann PUT /nodes/node1/qemu/300/config "net0=virtio,$1"; }
connects() { "${@:3}" timeout 2 bash -c ": < /dev/tcp/$1/$2" 2> /dev/null; } # ADDRESS PORT PREFIX…

on node1 sh -ec 'pveum user add ann@pve; qm create 300 --memory 32' > /dev/null
secret=$(on node1 pveum user token add ann@pve test --privsep 0 --output-format json | jq -r .value)
grant /vms/300 PVEVMAdmin && grant /sdn/zones/team PVESDNAdmin
sdn create /zones --zone team --type simple --nodes node1 && sdn create /vnets --vnet own --zone team && sdn_apply > /dev/null
change node1 set /cluster/firewall/options --enable 1

# --- names
is "$(as_ann POST /cluster/sdn/vnets vnet=vmbr0 zone=team)" "* 200" "a pending vnet has the name of the nodes' bridge"
as_ann PUT /cluster/sdn/vnets/vmbr0/firewall/options enable=1 policy_forward=DROP > /dev/null
caught_up node2 && enforced node1 node2
same "$(on node1 nft list table inet quorate | grep -c "chain host.in \|vnet.vmbr0")" 1 "its firewall has no effect"
is "$(nic bridge=vmbr0)" "*/sdn/zones/localnetwork/vmbr0, SDN.Use* 403" "and it gives no right to the bridge"
sdn create /rollback
on node2 ip link add storage type bridge
sdn create /vnets --vnet storage --zone team
is "$(sdn_apply)" "*node 'node2': vnet 'storage': the device name 'storage' is taken*nothing was changed*" \
    "a vnet cannot take the name of an interface, even outside its zone's nodes"
sdn create /rollback
is "$(on node1 qm set 300 --net0 virtio,bridge=fwbr100i0 2>&1)" "*'fwbr100i0' is an internal device*" "a NIC cannot join a firewall bridge"
write node1 qemu-server/301.conf 'memory: 32' 'net0: virtio=02:00:00:00:03:01,bridge=fwbr100i0'
is "$(on node1 qm start 301 2>&1)" "*'fwbr100i0' is an internal device*" "also not by an edit by hand"

# --- VLANs
bridge=/sdn/zones/localnetwork/vmbr0
statuses_of() { local option; for option; do nic "bridge=vmbr0,$option" | tail -c 4; done | xargs; }
grant $bridge/20 PVESDNUser
same "$(statuses_of tag=20 tag=21 trunks=20 'tag=20,trunks=21' queues=1)" "200 403 403 403 403" "the right to one VLAN allows only that VLAN"
grant $bridge PVESDNUser && grant $bridge/30 NoAccess
same "$(statuses_of tag=30 'trunks=20;30' trunks=25-35 'trunks=2-29;31-4094')" "403 403 403 200" "a VLAN without access is refused in trunks too"

# --- the budget of a VM
firewall_vm node1 100 && write node1 firewall/100.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'IN ACCEPT -p tcp -dport 80'
filtered=virtio,bridge=vmbr0,firewall=1 rules=/nodes/node1/qemu/300/firewall/rules
add_ports() { as_ann POST $rules type=in action=ACCEPT enable=1 log=info proto=tcp "dport=$(seq -s, 1000 2 3998)"; } # 3,000 rules
nics=()
for n in {0..10}; do nics+=("net$n=$filtered"); done
as_ann PUT /nodes/node1/qemu/300/config "${nics[@]}" > /dev/null && as_ann PUT /nodes/node1/qemu/300/firewall/options enable=1 > /dev/null
is "$(add_ports; add_ports)" "* 200* 200" "66,000 rules of a VM are accepted"
is "$(add_ports)" "*VM 300 expands to 99000 nftables rules on 11 filtered NICs*" "more rules are refused"
is "$(as_ann PUT /nodes/node1/qemu/300/config "net11=$filtered")" "*VM 300 expands to 72000 *" "and so are more NICs"
on node1 pvesh create /cluster/firewall/groups --group web && as_ann POST $rules type=group action=web enable=1 > /dev/null
grow_group() { on node1 pvesh create /cluster/firewall/groups/web --type in --action ACCEPT --enable 1 --log info --proto tcp --dport "$(seq -s, 1000 2 3998)" 2>&1; }
is "$(grow_group; grow_group)" "*VM 300 expands to 72011 *" "and a group that grows too much"
enforced node1
same "$(on node1 nft list chain inet quorate vm300i0.in | grep -c 'dport 1000')" 0 "the large rules of a stopped VM are not loaded"

# The child process that loads the rules of VM 300 is stopped, so a start that waited for it would fail.
has_loader() { [ "$(statuses node1)" = "behind current" ] && loader=$(on node1 pgrep -P "$(daemon_pid node1 quorate-netd)" -x quorate-netd); }
on node1 qm set 300 "${guest_idle[@]}" > /dev/null
on node1 qm start 300 > /dev/null 2>&1 &
large_start=$!
within 60 has_loader && on node1 kill -STOP "$loader"; ok "the large rules of a starting VM load in the background"
write node1 firewall/100.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'IN ACCEPT -p tcp -dport 80,81'
on node1 qm start 100 > /dev/null
same "$(reaches node1 outside vm100 tcp 22 81) $(statuses node1)" "81 behind current" "meanwhile another VM starts with its new rules"
on node1 kill -CONT "$loader"
wait "$large_start" && on node1 nft list chain inet quorate vm300i10.in | grep -q 'dport 3998'; ok "then the large VM starts with its rules"
on node1 sh -c 'qm stop 100 && qm stop 300' > /dev/null
write node1 firewall/100.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'IN ACCEPT -p tcp -dport 80' && enforced node1
same "$(on node1 nft list chain inet quorate vm300i0.in | grep -c 'dport 1000')" 0 "the next change after its stop removes them"
isnt "$(on node1 cat /var/log/quorate/quorate-netd.log)" "*firewall's *tables*" "all without replacing the tables"

on node1 sh -c "echo 'net11: virtio=02:00:00:00:03:11,bridge=vmbr0,firewall=1' >> /etc/pve/qemu-server/300.conf"
is "$(on node1 qm start 300 2>&1)" "*cannot apply the firewall rules of VM 300: *limit of a VM is 70000*" "a VM over its budget does not start"
on node1 qm start 100 > /dev/null
same "$(reaches node1 outside vm100 tcp 22 80)" 80 "other VMs start and are filtered"
on node1 sh -c 'qm destroy 300 && qm stop 100' > /dev/null
write node1 firewall/100.fw '[OPTIONS]' 'enable: 1' '[RULES]' "IN ACCEPT -p tcp -dport $(seq -s, 1000 2 3998)"
on node1 qm start 100 > /dev/null
same "$(reaches node1 outside vm100 tcp 80 3998)" 3998 "large rules are loaded at the start"

# --- cluster traffic
for n in 1 2; do on node$n ip address add 10.78.0.$n/24 dev vmbr0; done
on node2 sh -ec 'ip netns add other; ip link add other0 type veth peer name eth0 netns other; ip link set other0 master vmbr0 up
    ip -n other address add 10.78.0.99/24 dev eth0; ip -n other link set eth0 up'
change node1 create /cluster/firewall/rules --type in --action ACCEPT --source 10.78.0.99 --enable 1
within 30 connects 10.78.0.1 8006 on node2 ip netns exec other; ok "another host in the migration network reaches the API by a rule"
change node1 delete /cluster/firewall/rules/0
on node1 pvesh set /cluster/options --migration type=secure,network=10.78.0.0/24
within 30 connects 10.78.0.1 8006 on node2;     ok "the nodes reach each other in the migration network without a rule"
! connects 10.78.0.1 8006 on node2 ip netns exec other; ok "the other host does not"
on node2 sh -c 'ip address del 10.78.0.2/24 dev vmbr0 && ip address add 10.78.0.3/24 dev vmbr0'
within 30 connects 10.78.0.1 8006 on node2;     ok "a node's new address is followed"
on node1 qm migrate 100 node2 --online > /dev/null; ok "and a VM migrates there"
