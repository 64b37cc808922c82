# shellcheck shell=bash
# Helpers of the firewall tests that send real packets. Source it after lib.sh.

# packets NODE COMMAND [ARGUMENT…]: see firewall-packets.py
packets() { on "$1" python3 -B /mnt/shared/firewall-packets.py "${@:2}"; }

# packets_in_background NODE COMMAND [ARGUMENT…]: until the host is switched off
packets_in_background() {
    # shellcheck disable=SC2016 # for the host
    on "$1" sh -c 'setsid python3 -B /mnt/shared/firewall-packets.py "$@" > /dev/null 2>&1 &' sh "${@:2}"
}

firewall_lab_up() { # as lab_up
    lab_up "$@"
    lab exec node1 -- tee /mnt/shared/firewall-packets.py < "$(dirname "${BASH_SOURCE[0]}")/firewall-packets.py" > /dev/null
    on node1 mkdir -p /etc/pve/firewall
}

# firewall_vm NODE VMID [OPTIONS OF net0]: an idle VM, through whose NIC firewall-packets.py can send
firewall_vm() {
    local socket=udp,id=inject,host=127.0.0.1,port=$((8000 + $2)),localaddr=127.0.0.1,localport=$((7000 + $2))
    on "$1" qm create "$2" --memory 32 --startup down=1 --net0 "$(firewall_nic "$2" "${3-firewall=1}")" \
        --args "-boot reboot-timeout=-1 -global e1000.romfile= -chardev $socket -object filter-redirector,id=inject,netdev=net0,queue=rx,indev=inject"
}

firewall_nic() { echo "e1000=02:00:00:00:0${1:0:1}:${1:1},bridge=vmbr0${2:+,$2}"; } # VMID [OPTIONS]

# write NODE PATH LINE…: a file in /etc/pve, as with an editor
write() { printf '%s\n' "${@:3}" | lab exec "$1" -- tee "/etc/pve/$2" > /dev/null; }

# reaches NODE FROM TO PROTOCOL PORT…: prints the ports that a first packet reaches
reaches() { packets "$1" probe "${@:2}"; }

master_of() { on "$1" readlink "/sys/class/net/$2/master" | sed 's,.*/,,'; } # NODE DEVICE
has_rules() { on "$1" nft list table inet quorate > /dev/null 2>&1; }
firewall_status() { on "$1" pvesh get /cluster/firewall/status --output-format json; }
statuses() { firewall_status "$1" | jq -r 'sort_by(.node) | map(.status) | join(" ")'; }
# enforced NODE…: their daemons have applied all that the nodes have seen, and report no error
enforced() { local node; for node; do within 60 packets "$node" current || return; done; }

# change NODE ARGUMENT…: pvesh. It returns when all nodes enforce the change, unless it warns that one is late.
change() {
    local said node
    said=$(on "$1" pvesh "${@:2}" 2>&1) || { echo "$said"; return 1; }
    [[ $said == *"not every node has applied"* ]] || return 0
    for node in $(lab_nodes); do caught_up "$node" && enforced "$node" || return; done
}

netd_service() { on "$1" pvesh create "/nodes/$1/services/pve-firewall/$2" > /dev/null; } # NODE start|stop
