#!/bin/bash
# A cluster behaves the same however it was formed. Each host forms its own, in one of the five ways.
# shellcheck source=tests/compat/lib.sh
. "$(dirname "$0")/lib.sh"
OLD_BUILD=$RELEASE/build lab_use_two_releases
lab_up 5 --no-cluster

upgrade() {
    lab power off "$1" > /dev/null && touch "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes/$1/disk/var-lib-quorate/upgraded" &&
        lab power on "$1" > /dev/null && within 120 node_has_booted "$1"
}
# A host with this build from its first boot.
reinstall() {
    lab power off "$1" > /dev/null &&
        find "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes/$1/disk"/var-lib-{pve-cluster,quorate} -mindepth 1 -delete &&
        upgrade "$1" && within 120 on "$1" test -e "/etc/pve/nodes/$1/pve-ssl.pem"
}
setup=(pvecm setup --bridge 0 --link1 none --create)

on_a_terminal() { reinstall "$1" && printf '\nyes\n' | lab exec "$1" -- script -qec "${setup[*]} one" /dev/null; }
in_a_script() { reinstall "$1" && on "$1" "${setup[@]}" two --yes 1; }
by_create() { reinstall "$1" && on "$1" pvecm create three; }
by_import() {
    reinstall "$1" && on "$1" sh -ec "mkdir -p /run/old/nodes/$1/qemu-server; cd /run/old; echo 'keyboard: de' > datacenter.cfg
        echo 'memory: 32' > nodes/$1/qemu-server/900.conf; pvecm import /run/old; pvecm create four" && caught_up "$1" &&
        within 60 on "$1" pvecm import --confirm 1
}
by_upgrade() {
    on "$1" "${setup[@]}" five --yes 1 && on "$1" grep -q pve-compat /etc/pve/datacenter.cfg &&
        on "$1" sh -c 'sed "s/link_mode: active/link_mode: passive/; s/config_version: .*/config_version: 9/" /etc/pve/corosync.conf > /run/new
            cat /run/new > /etc/pve/corosync.conf' && upgrade "$1"
}

# What the conversion of an import or an upgrade has to reach.
stored() { on "$1" sh -c 'cat /etc/pve/datacenter.cfg 2> /dev/null | grep -v ^keyboard; grep -o "link_mode.*" /etc/pve/corosync.conf'; }

behaviour() {
    # shellcheck disable=SC2016 # the host expands these
    on "$1" bash -c 'get() { pvesh get "$1" --output-format json | jq -c "$2"; }
        {
            pvesh set /cluster/options --ha grace=7; pvesh set /cluster/options --ha tolerance=20
            qm create 100 --memory 32; qm start 100
            qm create 101 --template 1 --virtio0 local:0.001,format=qcow2
            ha-manager add vm:100 --state ignored --max-loss 9; ha-manager remove vm:100; ha-manager add vm:100 --state ignored
            for pos in 0 1; do pvesh create /cluster/firewall/rules --type in --action DROP --pos $pos --comment r$pos; done
        } > /dev/null 2>&1
        get /cluster/options .ha.grace
        get /cluster/ha/resources/vm:100 ".\"max-loss\""
        get /cluster/firewall/rules/1 "[.pos, .comment, .line]"
        qm config 101 | grep -o "base-101"
        pvesh get /cluster/backup/gone 2>&1 | grep -o "does not exist"
        awk "/^Uid:/ { print \$2 == 0 ? \"root\" : \"confined\" }" "/proc/$(get "/nodes/$(hostname)/qemu/100/status/current" .pid)/status"
        qm stop 100' | xargs -d '\n'
}

number=0
for way in on_a_terminal in_a_script by_create by_import by_upgrade; do
    node=node$((++number))
    said=$($way "$node" 2>&1) && caught_up "$node"; ok "$way: the cluster is formed" || { echo "# ${said//$'\n'/$'\n'# }"; continue; }
    soon 120 "link_mode: active" "$way: it stores no mode, and uses all links" stored "$node"
    same "$(behaviour "$node")" '7 "9" ["1","r1",null] base-101 does not exist confined' "$way: it behaves like the others"
    lab power off "$node" > /dev/null
done
