#!/bin/bash
# SDN on two nodes: evpn with FRR, IPv6, the path test, repairs, the firewall, permissions, the lock and hand-edited files.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/sdn-lib.sh
. "$(dirname "$0")/sdn-lib.sh"
[ -x /usr/lib/frr/bgpd ] || lab_skip "FRR is not installed"
lab_up 2 --profile steady
append() { on node1 sh -c "mkdir -p /etc/pve/sdn && printf '$2' >> /etc/pve/sdn/$1.cfg"; }

for node in 1 2; do on "node$node" ip address add "fd77::$node/64" dev vmbr0 nodad; done
append controllers 'evpn: ctl\n\tasn 65000\n\tpeers 10.77.0.1,10.77.0.2\n'
append zones 'evpn: ev\n\tcontroller ctl\n\tvrf-vxlan 1000\n\nvxlan: east\n\tpeers 10.77.0.1,10.77.0.2\n
vxlan: six\n\tpeers fd77::1,fd77::2\n\tvxlan-port 4790\n\nsimple: lab\n\tnodes node1\n\tipam pve\n\tdhcp dnsmasq\n\tmtu 1400\n\tdns pdns\n\n'
append vnets 'vnet: app\n\tzone ev\n\ttag 1\n\nvnet: web\n\tzone east\n\ttag 2\n\nvnet: over6\n\tzone six\n\ttag 3\n\nvnet: inner\n\tzone lab\n\n'
append subnets 'subnet: lab-10.20.0.0-24\n\tvnet inner\n\tgateway 10.20.0.1\n\tsnat 1\n
subnet: lab-fd20::-64\n\tvnet inner\n\tgateway fd20::1\n\tsnat 1\n\nsubnet: lab-10.30.0.7-32\n\tvnet inner\n\tgateway 10.30.0.1\n'
is "$(sdn_get /cluster/sdn/dry-run '.[]' --node node2)" "*+ neighbor 10.77.0.1 peer-group VTEP*+vxlan_web: vxlan vni 2*" "the dry run shows devices and FRR's lines"
sdn_applies "*WARN: zone 'lab': dns: DNS plug-ins are not supported*node?: OK*node?: OK*" "files written by hand are applied" || exit

# --- packets, with the host firewall on
on node1 sh -c 'mkdir -p /etc/pve/firewall && printf "[OPTIONS]\nenable: 1\npolicy_out: DROP\n[RULES]\nIN ACCEPT -source +sdn/inner-no-gateway -p icmp\nIN ACCEPT -p ipv6-icmp\n" > /etc/pve/firewall/cluster.fw'
soon 20 "*enabled/running*" "the firewall is on" on node2 pve-firewall status
for node in 1 2; do
    probe_add "node$node" "1$node" app "10.1.0.$node/24" && probe_add "node$node" "2$node" web "10.1.0.$node/24" &&
        probe_add "node$node" "3$node" over6 "10.1.0.$node/24"
done
within 60 probe_reaches node1 11 10.1.0.2;      ok "a packet crosses an evpn vnet"
within 10 probe_reaches node1 21 10.1.0.2;      ok "and a vxlan vnet"
within 10 probe_reaches node1 31 -M "do" -s 1402 10.1.0.2; ok "and one over IPv6"
sdn create /vnets/inner/ips --zone lab --ip 10.20.0.41 --mac 02:00:00:00:09:41 && sdn create /vnets/inner/ips --zone lab --ip fd20::41 --mac 02:00:00:00:09:41
probe_add node1 41 inner 10.20.0.41/24 10.20.0.1 && probe_add node1 42 inner 10.20.0.42/24 && probe_add node1 43 inner 10.30.0.7/32
lease() { probe node1 "$1" busybox udhcpc -i eth0 -n -q -t "$2" -T 1 -s /bin/true 2>&1; }
is "$(lease 41 5)" "*lease of 10.20.0.41 obtained*" "DHCP gives a reserved address"
is "$(lease 42 1)" "*no lease*" "and none to an unknown MAC address"
within 10 probe_reaches node1 41 10.20.0.1;     ok "a rule with a vnet's set matches"
soon 20 "default via fe80::*" "router advertisements arrive" probe node1 41 ip -6 route show default
is "$(sdn delete /vnets/inner/subnets/lab-10.20.0.0-24)" "*address 10.20.0.41 is used by*" "a subnet with addresses stays"
on node1 sh -c 'printf "[RULES]\nIN ACCEPT -source +sdn/web-all\n" > /etc/pve/firewall/cluster.fw'
is "$(sdn delete /vnets/web)" "*its IP set 'web-all' is used by firewall/cluster.fw:2*" "and so does a vnet whose set is in use"
on node1 rm /etc/pve/firewall/cluster.fw
probe node1 41 ip address add fd20::41/64 dev eth0 nodad
within 20 probe_reaches node1 41 fd77::2;       ok "IPv6 is routed and masqueraded"
on node1 sh -ec 'for n in 1 2; do ip link add "own$n" up type bridge; ip address add "fd3$n::1/64" dev "own$n" nodad; done'
probe_add node1 51 own1 fd31::2/64 fd31::1 && probe_add node1 52 own2 fd32::2/64 fd32::1
within 20 probe_reaches node1 41 fd32::2 && within 20 probe_reaches node1 51 fd31::1 && ! PING_S=3 probe_reaches node1 51 fd32::2; ok "but only for the zone"
on node1 sysctl -qw net.ipv6.conf.all.forwarding=1
within 20 probe_reaches node1 51 fd32::2;       ok "unless the administrator turns forwarding on"
on node1 sh -ec 'sysctl -qw net.ipv6.conf.all.forwarding=0; ip link del own1; ip link del own2'
within 20 probe_reaches node1 41 fd77::2;       ok "the zone keeps its forwarding when that is turned off"
probe node1 43 ip route add default via 10.30.0.1 dev eth0 onlink
within 10 probe_reaches node1 43 10.20.0.41;    ok "a /32 subnet is routed"
probe node1 21 ip route add 10.77.0.1 dev eth0
probe_reaches node1 21 10.77.0.1
same "$(probe node1 21 ip neighbour show 10.77.0.1 | grep -c lladdr)" 0 "the host does not answer on a vnet without a gateway"

# --- repairs
on node1 nft delete table inet quorate_sdn
within 10 probe_reaches node1 41 10.77.0.2;     ok "the SNAT table is restored"
on node1 sh -c 'kill "$(cat /run/quorate-sdn/dnsmasq-lab.pid)"'
is "$(lease 41 5)" "*lease of 10.20.0.41 obtained*" "dnsmasq is restarted"
index=$(on node1 cat /sys/class/net/vxlan_web/ifindex)
mac=$(on node1 cat /sys/class/net/inner/address)
daemons kill netd node1; daemons start netd node1
sdn_applies "*node1: OK*" "a restarted daemon takes over"
same "$(on node1 pgrep -cx dnsmasq) $(on node1 cat /sys/class/net/vxlan_web/ifindex)" "1 $index" "the devices, with one dnsmasq"
same "$(on node1 cat /sys/class/net/inner/address)" "$mac" "and keeps the gateway's MAC address"

# --- changes beside traffic
log=$(mktemp)
probe node1 21 sh -c 'echo $$ > /run/ping.pid; exec ping -q -i 0.01 10.1.0.2' > "$log" &
for tag in $(seq 101 120); do
    on node1 sh -c "pvesh create /cluster/sdn/vnets --vnet v$tag --zone east --tag $tag && pvesh set /cluster/sdn" > /dev/null 2>&1 || break
done
on node1 sh -c 'kill -INT "$(cat /run/ping.pid)"'; wait $!
read -r sent _ _ received _ < <(grep transmitted "$log"); rm "$log"
has_link node2 v120 && [ "$sent" -gt 20 ] && [ $((sent - received)) -le 1 ] # the last one may be under way
ok "an unchanged vnet loses no packet in 20 applies ($received of $sent)"
forwarding=$(on node2 cat /proc/sys/net/ipv6/conf/all/forwarding)
sdn set /vnets/inner --isolate-ports 1 && sdn set /vnets/app --tag 9 && sdn set /zones/ev --bridge-disable-mac-learning 1 &&
    sdn set /controllers/ctl --asn 65001
sdn_applies "*node?: OK*node?: OK*" "a VNI, the ASN and port options change"
! probe_reaches node1 41 10.20.0.42;            ok "isolated ports do not reach each other"
within 10 probe_reaches node1 41 10.20.0.1;     ok "but the gateway"
within 60 probe_reaches node1 11 10.1.0.2;      ok "the evpn vnet works with its new VNI"
same "$(on node2 cat /proc/sys/net/ipv6/conf/all/forwarding)" "$forwarding" "FRR's reload leaves forwarding as it was"
probes_remove node1 node2

# --- the path test
on node2 nft 'table inet small { chain in { type filter hook prerouting priority -500; ip protocol icmp ip length > 1400 drop; }; }'
is "$(sdn_apply)" "*WARN: zone 'east': the path from node 'node1' to node 'node2' (10.77.0.2) does not carry an MTU of 1450; 1350 would work*" \
    "a path with a smaller MTU is a warning"
on node2 nft delete table inet small

# --- refusals
refused() { is "$(sdn_apply || echo failed)" "*$1*nothing was changed?failed" "$2"; sdn create /rollback; }
append zones 'simple broken\n'
refused "sdn/zones.cfg: line" "a syntax error fails the apply"
sdn set /zones/east --mtu 1500
refused "node 'node1': zone 'east': an MTU of 1500 does not fit" "so does an MTU that is too large"
sdn create /vnets/inner/subnets --subnet 10.77.1.0/25 --gateway 10.77.1.100
refused "overlaps the node's network 10.77.1.1/24" "and a subnet on a node's own network"
if ! on node1 sh -c 'ip link add link eth1 name eth1.5 type vlan id 5 && ip link del eth1.5' 2> /dev/null; then
    sdn create /zones --zone lan --type vlan --bridge vmbr0
    refused "the kernel does not support VLAN devices" "and a feature that the kernel lacks"
fi
daemons stop netd node2
sdn delete /vnets/v120
refused "node 'node2': quorate-netd did not respond" "and a node without its daemon"
daemons start netd node2
is "$(sdn create /zones --zone old --type vxlan --fabric one)" "*fabrics are not supported*" "fabrics are refused by name"
is "$(sdn create /dns --dns pdns --type powerdns --url http://localhost --key k)" "*DNS plug-ins*not supported*" "and so are DNS plug-ins"

# --- the lock
token=$(on node1 pvesh create /cluster/sdn/lock --output-format json | jq -r .)
is "$(sdn set /vnets/web --alias one)" "*locked by root@pam since*" "a change needs the lock's token"
sdn set /vnets/web --alias "Web # 1" --lock-token "$token" && sdn set "" --lock-token "$token" > /dev/null && sdn set /vnets/web --alias two
ok "an apply releases the lock"
is "$(sdn create /lock)" "*pending changes*" "which cannot be taken while changes are pending"
root_secret=$(on node1 pveum user token add root@pam lock --privsep 0 --output-format json | jq -r .value)
apply_over_http() {
    on node1 curl -sk --noproxy '*' -m 120 -X PUT -H "Authorization: PVEAPIToken=root@pam!lock=$root_secret" \
        -d "lock-token=$token" -w ' %{http_code}' https://127.0.0.1:8006/api2/json/cluster/sdn
}
take_lock() { token=$(on node1 pvesh create /cluster/sdn/lock --allow-pending 1 --output-format json | jq -r .); [ -n "$token" ]; }
take_lock
sdn set /vnets/web --alias "Web # 1" --lock-token "$token"
is "$(apply_over_http)" "*UPID:* 200" "a client applies with its lock"
take_lock; ok "which is free when the response arrives"
sdn create /zones --zone absent --type vlan --bridge missing0 --lock-token "$token"
is "$(apply_over_http)" "*missing0* 500" "a refused apply is an error"
sdn create /rollback --lock-token "$token"; ok "after which the client can roll back"

# --- permissions
on node1 sh -ec 'pveum user add ann@pve; pveum acl modify /vms --users ann@pve --roles PVEVMAdmin
    pveum acl modify /sdn/zones/localnetwork --users ann@pve --roles PVESDNUser; pveum acl modify /sdn/zones/east/web --users ann@pve --roles PVESDNUser
    qm create 100 --memory 32'
secret=$(on node1 pveum user token add ann@pve test --privsep 0 --output-format json | jq -r .value)
as_ann() { on node1 curl -sk -H "Authorization: PVEAPIToken=ann@pve!test=$secret" -X "$1" "https://localhost:8006/api2/json$2" "${@:3}"; }
is "$(as_ann PUT /nodes/node1/qemu/100/config --data-urlencode net0=virtio,bridge=inner)" "*/sdn/zones/lab/inner, SDN.Use*" "a NIC needs SDN.Use on its vnet"
as_ann PUT /nodes/node1/qemu/100/config --data-urlencode net0=virtio,bridge=web > /dev/null
is "$(on node1 qm config 100)" "*bridge=web*" "and then gets it"
same "$(as_ann GET '/nodes/node1/network?type=any_bridge' | jq -c '[.data[] | select(.type == "vnet") | .iface, .comments]')" '["web","Web # 1"]' \
    "only that vnet is offered"
same "$(as_ann GET /cluster/sdn/vnets | jq -c '[.data[].vnet]')" '["web"]' "and listed"
is "$(as_ann DELETE /cluster/sdn/vnets/web)" "*SDN.Allocate*" "but cannot be deleted"
is "$(on node1 qm set 100 --net0 virtio,bridge=web,tag=5 2>&1)" "*vnet 'web' is not VLAN-aware*" "a tag needs a vlanaware vnet"

# --- addresses follow the NICs
addresses() { sdn_get /cluster/sdn/ipams/pve/status '[.[] | select(.vmid) | "\(.vmid)=\(.ip)"] | join(" ")'; }
on node1 qm set 100 --net0 virtio,bridge=inner > /dev/null && on node1 qm set 100 --net0 e1000,bridge=inner > /dev/null && on node1 qm clone 100 101 > /dev/null
same "$(addresses)" "100=10.20.0.2 101=10.20.0.3 100=fd20::2 101=fd20::3" "a replaced NIC keeps its addresses, and a clone gets its own"
on node1 qm set 101 --net0 virtio,bridge=web > /dev/null
on node1 sh -c 'echo "net1: virtio=02:00:00:00:00:77,bridge=inner" >> /etc/pve/qemu-server/100.conf'
is "$(on node1 qm start 100 2>&1)" "*WARN: net0: vnet 'inner' has an MTU of 1400*" "a start warns of an MTU that a NIC is not told"
same "$(addresses)" "100=10.20.0.2 100=10.20.0.3 100=fd20::2 100=fd20::3" "and allocates what is missing"
is "$(on node1 bridge -d link show dev tap100i0)" "*isolated on*" "the VM's port is isolated"
on node1 sh -c 'qm stop 100 && qm destroy 100' > /dev/null
same "$(addresses)" "" "destroying the VM frees its addresses"
