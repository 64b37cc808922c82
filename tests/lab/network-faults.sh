#!/bin/bash
# The firewall fails closed, and vnets keep working through copies of VMs, migrations and changes of their zone.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/firewall-lib.sh
. "$(dirname "$0")/firewall-lib.sh"
# shellcheck source=tests/lab/sdn-lib.sh
. "$(dirname "$0")/sdn-lib.sh"
firewall_lab_up 2 --profile steady
lab exec node1 -- tee /mnt/shared/sdn-packets.py < "$(dirname "$0")/sdn-packets.py" > /dev/null
on_rules=('[OPTIONS]' 'enable: 1' '[RULES]')

# --- a broken cluster.fw
firewall_vm node1 100 && write node1 firewall/100.fw "${on_rules[@]}" 'IN ACCEPT -p tcp -dport 80' 'IN ACCEPT -p udp -dport 7'
write node1 firewall/cluster.fw '[OPTIONS]' 'enable: yes please'
is "$(on node1 qm start 100 2>&1)" "*the firewall is off because of an error: firewall/cluster.fw:2: *" "a filtered VM does not start unfiltered"
write node1 firewall/cluster.fw "${on_rules[@]}" '|IN SSH(ACCEPT) -source dc/gone' 'IN DROP -source +gone' 'IN ACCEPT -p tcp -dport 23'
is "$(on node1 qm start 100 2>&1)" "*WARN: firewall/cluster.fw:4: *" "stale lines in a file without a good version are reported"
same "$(reaches node1 outside vm100 tcp 22 80)|$(reaches node1 outside host tcp 23 24)" "80|23" "and the other lines are in force"

# --- alternative names
write node1 firewall/cluster.fw "${on_rules[@]}" 'IN ACCEPT -i uplink-of-the-node -p tcp -dport 25'
enforced node1 && on node1 ip link property add dev vmbr0 altname uplink-of-the-node
soon 30 25 "a rule matches an interface's alternative name" reaches node1 outside host tcp 24 25

# --- a flush while the daemon hangs
arrived() { on node1 grep -c "tap100i0 $1\$" /mnt/shared/seen; } # PORT
has_more() { [ "$(arrived 7)" -gt "$1" ]; }
packets_in_background node1 watch /mnt/shared/seen
packets_in_background node1 stream vm100
within 30 on node1 grep -qs tap100i0 /mnt/shared/seen; ok "allowed packets reach the VM"
daemons stop netd node1
on node1 nft flush ruleset
during 2 eval '[ "$(arrived 9)" = 0 ]';         ok "no forbidden packet does while nftables is empty"
daemons start netd node1
within 30 has_more "$(arrived 7)";              ok "allowed packets pass again when the rules are restored"
on node1 touch /run/stream.stop
netd_service node1 stop
on node1 nft flush ruleset
write node1 firewall/cluster.fw '[OPTIONS]' 'enable: 0'
netd_service node1 start
soon 60 "22 80" "a daemon that finds the firewall switched off opens the VM" reaches node1 outside vm100 tcp 22 80
on node1 qm stop 100 > /dev/null

# --- lock-out from storages
storage() { write node1 storage.cfg "$@"; }
options() { on node1 pvesh set /cluster/firewall/options "$@" 2>&1; }
storage 'nfs: nas' $'\tserver 10.77.0.1' $'\texport /srv' $'\tpath /mnt/pve/nas' $'\tcontent iso'
is "$(options --enable 1)" "*storage 'nas': a new connection from 10.77.0.2 to TCP port 2049 of node 'node1'*" "a node that serves a storage is not closed"
storage 'rbd: ceph' $'\tmonhost 10.77.0.99' $'\tpool vms'
is "$(options --enable 1 --policy_out DROP)" "*storage 'ceph': *port 6789 of 10.77.0.99*" "nor the way to Ceph"
on node1 rm /etc/pve/storage.cfg

# --- peers
sdn create /zones --zone east --type vxlan --peers 10.77.0.1,10.77.0.99 && sdn create /vnets --vnet web --zone east --tag 100
is "$(sdn_apply)" "*node 'node2': zone 'east': the node's address 10.77.0.2 is not in the peers*nothing was changed*" "a zone cannot leave out one of its nodes"
sdn set /zones/east --peers 10.77.0.1,10.77.0.2
sdn create /zones --zone lab --type simple --ipam pve --dhcp dnsmasq && sdn create /vnets --vnet own --zone lab &&
    sdn create /vnets/own/subnets --subnet 10.20.0.0/24 --gateway 10.20.0.1 && sdn create /vnets/own/subnets --subnet fd20::/64 --gateway fd20::1
sdn_applies "*node?: OK*node?: OK*" "the zones are applied"

# --- DHCP
create() { on node1 qm create "$1" --memory 32 --startup down=1 --net0 virtio=02:00:00:00:09:41,bridge=own; }
lease() { probe node1 41 busybox udhcpc -i eth0 -n -q -t 10 -T 1 -s /bin/true "$@" 2>&1 | sed -n 's/.*lease of \([0-9.]*\) obtained.*/\1/p'; }
addresses() { sdn_get /cluster/sdn/ipams/pve/status '[.[] | select(.vmid) | "\(.vmid)=\(.ip)"] | join(" ")'; }
create 200 && create 201 && probe_add node1 41 own 10.20.0.2/24
is "$(on node1 sh -c 'qm start 201 && qm stop 201' 2>&1)" "*WARN: net0: VM 200 has the same MAC address*" "a start warns of a duplicate MAC address"
same "$(lease) $(addresses)" "10.20.0.2 200=10.20.0.2 200=fd20::2" "the copy does not change the original's address"
on node1 qm destroy 200 > /dev/null
same "$(lease) $(addresses)" "10.20.0.2 201=10.20.0.2 201=fd20::2" "and keeps it when the original is destroyed"
resolves() { lease -x "hostname:$1" > /dev/null; probe node1 41 timeout 3 busybox nslookup -type=a "${1%%.*}." 10.20.0.1 2>&1 | grep -c 'Address.* 10.20.0.2$'; }
same "$(resolves web1) $(resolves WPAD) $(resolves wpad.example)" "1 0 0" "a guest can register a name, but not wpad"
dhcp6() { probe "$1" 41 python3 -B /mnt/shared/sdn-packets.py "${@:2}" 2>&1; }
soon 30 "* fd20::2" "DHCPv6 gives the address" dhcp6 node1 lease6
read -r server address <<< "$lab_said"
probe_add node2 41 own
soon 30 "$server fd20::2" "and another node renews it" dhcp6 node2 renew6 "$server" "$address"
probes_remove node1 node2

# --- a rate limit, and a smaller MTU
on node1 qm create 202 --memory 32 --startup down=1 --net0 virtio,bridge=web,rate=1.25 --net1 virtio,bridge=web,mtu=1450 && on node1 qm start 202 > /dev/null
is "$(on node1 tc qdisc show dev tap202i0)" "qdisc tbf *rate 10485Kbit burst 1*b lat *ms*" "a NIC's rate is limited"
on node1 qm set 202 --net0 "$(on node1 qm config 202 | sed -n 's/^net0: \(.*\),rate=.*/\1/p')" > /dev/null
isnt "$(on node1 tc qdisc show dev tap202i0)" "*tbf*" "until the limit is removed"
sdn set /zones/east --mtu 1400 && sdn_apply > /dev/null
said=$(on node1 qm migrate 202 node2 --online 2>&1); ok "a VM migrates after its zone's MTU was lowered" || echo "$said"

# --- a node that is missing from the peers of a running zone, as after it has joined
# shellcheck disable=SC2016 # for the host
on node1 sh -c 'text=$(sed s/10.77.0.1,10.77.0.2/10.77.0.2,10.77.0.99/ /etc/pve/sdn/.running-config); echo "$text" > /etc/pve/sdn/.running-config'
soon 30 "error: *10.77.0.1 is not in the peers*" "a vnet is not available on a node that gets no broadcasts" vnet_status node1 east web
caught_up node2
is "$(on node2 qm migrate 202 node1 --online 2>&1)" "*vnet 'web'*not in the peers*" "so no VM migrates there"
