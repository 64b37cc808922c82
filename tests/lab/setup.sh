#!/bin/bash
# pvecm setup forms a cluster of hosts that have the network and /etc/hosts of Debian's installer. The disks are loop devices.
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/network-lib.sh"
network_unpack
lab_up 3 --no-cluster --profile steady --storage zfs

setup() { on "$1" pvecm setup "${@:2}" 2>&1; echo "exit $?"; }
answer() { printf '%s\n' "${@:2}" | lab exec "$1" -- script -qec 'pvecm setup' /dev/null; echo "exit $?"; } # NODE LINE…
state() { on "$1" sh -c 'cd /etc; cat hosts network/interfaces* pve/*.c*f* pve/priv/join-*; ip -4 -br address; zpool list -Ho name' 2>&1; }
add_disk() { on "$1" sh -c 'cd /var/lib/vz; truncate -s 200M disk && losetup --find --show disk'; }
as_installed() { # NUMBER
    on "node$1" sh -c 'printf "127.0.0.1\tlocalhost\n127.0.1.1\t$0.lan\t$0\n" > /etc/hosts' "node$1"
    network_install "node$1" ifupdown && on "node$1" sh -ec '{
            printf "source /etc/network/interfaces.d/*\nauto lo\niface lo inet loopback\n"
            printf "allow-hotplug eth%s\niface eth%s inet static\n\taddress 10.77.%s.$0/24\n" 1 1 1 0 0 0
            printf "\tgateway 10.77.0.3\n\tpost-up while test -e /run/hold; do touch /run/held; sleep 0.2; done\n"
            printf "iface eth0 inet6 auto\n"
        } > /etc/network/interfaces
        ip link delete vmbr0; ifup eth0' "$1"
}
as_installed 1 && as_installed 2 && disk1=$(add_disk node1) && disk2=$(add_disk node2) && on node1 mkfs.ext4 -q "$disk1"
ok "two hosts are as the installer leaves them" || exit
daemons restart cfsd node1; daemons restart apid node1
within 60 on node1 pvesh get /nodes/node1/qemu > /dev/null; ok "the daemons start with 127.0.1.1"

before=$(state node1)
create=(node1 --create home --zfs "$disk1" --wipe 1)
is "$(setup node1 --yes 1)" "*--create NAME or --join TOKEN*exit 255" "one of the two is required"
is "$(setup "${create[@]}" --dry-run 1)" "*vmbr0 on eth0*link 1 on 10.77.1.1*ERASE*skipped*time*exit 0" "a dry run prints the plan"
is "$(setup "${create[@]}")" "*confirm with --yes 1*exit [!0]*" "a script has to confirm"
is "$(setup node1 --create home --zfs "$disk1,/dev/null" --link1 10.77.1.9 --yes 1)" \
    "*nothing was changed*--link1*contains ext4*not a disk*exit [!0]*" "all blockers are listed"
is "$(answer node1 "" "" none no)" "*cluster 'home' with link 0 on 10.77.0.1?"$'\n'"*cancelled*exit [!0]*" "a terminal offers defaults"
is "$(answer node1 "my cluster" mine No no no)" "*at most 15*cluster 'mine' with link 0 on 10.77.0.1?"$'\n'"*cancelled*" "it repeats a question, and takes no for none"
same "$(state node1) $(on node1 blkid -po value -s TYPE "$disk1")" "$before ext4" "nothing has changed"

interrupt() { # SIGNAL NODE OPTION…: during the network change
    on "$2" sh -c 'touch /run/hold; echo $$ > /run/setup.pid; exec pvecm setup --yes 1 "$@" > /dev/full 2>&1' sh "${@:3}" &
    within 120 on "$2" test -e /run/held
    on "$2" sh -c 'kill -s "$0" "$(cat /run/setup.pid)"; rm /run/hold' "$1"
    wait $!
}
interrupt KILL "${create[@]}"
within 120 on node1 sh -c '! test -e /sys/class/net/vmbr0 && ip -6 address show dev eth0 | grep -q fe80::'
ok "after the rollback, the NIC has an IPv6 address again"
output=$(setup "${create[@]}" --yes 1)
is "$output" "*==> create the bridge*==> pvecm doctor*https://10.77.0.1:8006*--join*--join*exit 0" "a killed run is continued" || exit
isnt "$output" $'*\nfault  *' "the doctor finds no fault"
mapfile -t tokens < <(awk '/^pvecm setup --join/ { print $4 }' <<< "$output")
has_address node1 vmbr0 10.77.0.1/24; ok "the bridge has the address"
same "$(on node1 cat /sys/class/net/{vmbr0,eth0}/address | uniq | wc -l) $(on node1 hostname -i)" "1 10.77.0.1" "and the NIC's MAC; the name resolves"
before=$(state node1)
is "$(setup "${create[@]}" --yes 1)" "*nothing to do*pvecm token*--join TOKEN --zfs*exit 0" "a second run has no steps"
is "$(setup node1 --yes 1)" "*pvecm token*exit 0" "a run without --create also says how to add a node"
same "$(state node1)" "$before" "and changes nothing"

# Before node2 joins: lab hosts see each other's loop devices, and it would claim this pool.
on node1 pvesm remove local-zfs && within 30 on node1 zpool export local-zfs
is "$(setup "${create[@]}" --yes 1)" "*zpool import local-zfs*exit [!0]*" "--wipe spares the pool of an earlier run"
on node1 pvesh set /nodes/node1/disks/wipedisk --disk "$disk1" > /dev/null; ok "the disk is wiped"
is "$(setup "${create[@]}" --yes 1)" "plan: create the ZFS pool*==> add the storage*exit 0" "a run continues after the wipe"

on node2 pveum user add ada@pve
is "$(setup node2 --join "${tokens[0]}" --dry-run 1)" "*will lose its user 'ada@pve'*exit 0" "the plan names what a join removes"
before=$(state node2)
is "$(setup node2 --join "${tokens[0]}0" --yes 1)" "*unknown, used or expired*exit [!0]*" "a wrong token is refused"
is "$(setup node2 --join "10.77.0.9#${tokens[0]#*#}" --yes 1)" "*cannot join 10.77.0.9*exit [!0]*" "so is an unreachable cluster"
is "$(setup node2 --join "${tokens[0]}" --link1 none --yes 1)" "*the cluster's link 1*exit [!0]*" "and a missing link"
on node1 pvesm add dir taken --path /var/lib/vz/taken
is "$(setup node2 --join "$(on node1 pvecm token)" --zfs "$disk2" --storage taken --yes 1)" \
    "*nothing was changed*'taken' is already defined*exit [!0]*" "and a storage ID that the cluster uses"
same "$(state node2)" "$before" "before any change"
interrupt HUP node2 --join "${tokens[0]}" --zfs "$disk2"; ok "a join survives the loss of its terminal"
is "$(setup node2 --join "${tokens[0]}" --zfs "$disk2" --yes 1)" "*nothing to do*exit 0" "and can be repeated with its used token"
on node3 qm create 105
is "$(setup node3 --join "${tokens[1]}" --yes 1)" "*10.77.0.1: this host already contains VMs (*first)?exit [!0]*" "a host with a VM does not join"
is "$(setup node3 --create home --yes 1)" "*exit 0" "it creates a cluster by mistake"
is "$(on node3 pvecm leave --force 1 2>&1)" "*would lose their configuration*" "the only member does not leave with a VM"
on node3 qm destroy 105
is "$(on node3 pvecm leave 2>&1)" "*only member*--force 1*" "nor without confirmation"
is "$(on node3 pvecm leave --force 1 2>&1)" "*backup old database*has left the cluster" "with it, the node leaves"
is "$(answer node3 "${tokens[1]}" "" "")" "*link 1 on 10.77.1.3*lacks the storage*Console*exit 0" "a node joins on a terminal, without a disk"
within 60 lab_is_whole; ok "three nodes are quorate"
is "$(on node3 cat /etc/pve/storage.cfg)" "*zfspool: local-zfs*nodes node1,node2"$'\n'"*" "the storage is on two of them"
on node2 pvesm alloc local-zfs 100 vm-100-disk-0 4M > /dev/null && on node2 pvesm free local-zfs:vm-100-disk-0 > /dev/null
ok "it holds volumes"
[ ! -e /local-zfs ]; ok "its mount point is not on the machine"

on node1 losetup -d "$disk1"
on node2 losetup -d "$disk2"
