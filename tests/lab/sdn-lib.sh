# shellcheck shell=bash
# Helpers of the SDN tests, on top of lib.sh. Commands go to $SDN_NODE.
SDN_NODE=node1

sdn() { on "$SDN_NODE" pvesh "$1" "/cluster/sdn$2" "${@:3}" 2>&1; } # VERB PATH [options]
sdn_get() { on "$SDN_NODE" pvesh get "$1" --output-format json "${@:3}" | jq -rc "$2"; } # PATH FILTER [options]
sdn_apply() { sdn set ""; }
# sdn_applies PATTERN NAME [options]: the apply succeeds. One that fails prints "NODE: OK" too, for the version that it restores.
sdn_applies() { is "$(sdn set "" "${@:3}"; echo "status $?")" "$1status 0" "$2"; }
sdn_version() { on "$SDN_NODE" cat /etc/pve/sdn/.running-config | jq .version; }

# vnet_status NODE ZONE VNET: "available", or "error: REASON"
vnet_status() {
    sdn_get "/nodes/$1/sdn/zones/$2/content" ".[] | select(.vnet == \"$3\") | [.status, .statusmsg // empty] | join(\": \")"
}
has_link() { on "$1" test -e "/sys/class/net/$2"; } # NODE NAME

# A network namespace on a vnet stands in for a VM. Its port is named like a VM's.
# probe_add NODE NAME VNET [ADDRESS/LENGTH [GATEWAY]]; NAME is a number
probe_add() {
    # shellcheck disable=SC2016 # for the host
    on "$1" sh -ec 'ip netns add "p$0"; mtu=$(cat "/sys/class/net/$1/mtu")
        ip link add "tap$0i9" mtu "$mtu" type veth peer name eth0 mtu "$mtu" address "02:00:00:00:09:$0" netns "p$0"
        ip link set "tap$0i9" master "$1" up; ip -n "p$0" link set eth0 up
        [ -z "$2" ] || ip -n "p$0" address add "$2" dev eth0 $(case $2 in *:*) echo nodad ;; esac)
        [ -z "$3" ] || ip -n "p$0" route add default via "$3"' "$2" "$3" "${4:-}" "${5:-}"
}
# shellcheck disable=SC2016 # for the host
probes_remove() { # NODE…: before the lab's leak check takes their ports for a VM's
    local node
    for node; do on "$node" sh -c 'for port in /sys/class/net/tap*i9; do [ ! -e "$port" ] || ip link del "${port##*/}"; done'; done
}
probe() { on "$1" ip netns exec "p$2" "${@:3}"; }                          # NODE NAME COMMAND…
probe_reaches() { probe "$1" "$2" ping -c 1 -W "${PING_S:-1}" "${@:3}" > /dev/null 2>&1; }

# guest_sh VMID COMMAND: the first line of its output, in a VM that was booted with sh=1
guest_sh() { guest_ask "$1" 7002 "b=/bin/busybox; { $2; } 2>&1 | \$b tr '\n' ' '; echo; exit" 30; }
