#!/bin/bash
# A node loses its system disk, and a new installation takes its place. replace-guide.sh runs all commands of the guide.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3

conf() { on node1 sed /config_version/d /etc/pve/corosync.conf; }
key() { on "$1" cksum /etc/corosync/authkey; }
join() { on node3 pvecm add --token "$token" --link0 10.77.0.3 --link1 10.77.1.3 "$@" 2>&1; echo "exit $?"; }
setup() { on node3 pvecm setup --join "$token" --bridge 0 --yes 1 "$@" 2>&1; echo "exit $?"; }
image=/var/lib/vz/images/100/vm-100-disk-0.raw

guest_create_idle node3 100 --virtio0 local:0.01,format=raw > /dev/null && on node3 qemu-io -f raw -c 'write -q -P 1 0 1M' $image
ok "node3 has a VM on its local storage" || exit
before=$(conf) data=$(on node3 cksum $image) token=$(on node1 pvecm token) old_key=$(key node3)

lab power off node3 && lab reinstall node3 && lab power on node3 && within 120 on node3 test -e /etc/pve/nodes/node3/pve-ssl.pem
ok "node3 is installed again" || exit
soon 60 "*use --replace 1*exit [!0]*" "a plain join is refused" join
soon 60 "*can be replaced*exit 0" "the replacement has a dry run" join --replace 1 --dry-run 1
is "$(setup --dry-run 1)" "*use --replace 1*exit [!0]*" "setup gives the same advice"
is "$(setup --dry-run 1 --replace 1)" "*in the place of its dead member*exit 0" "and has that option"
same "$(key node1)" "$old_key" "which keeps the keys"
is "$(join --replace 1)" "*successfully added*replaced: Corosync's key*exit 0" "the host takes the old place" || exit
isnt "$(key node1) $(key node2) $(key node3)" "*$old_key*" "and no node accepts the old host's key"
within 120 lab_is_whole && caught_up node1 node3
same "$(conf)" "$before" "with the same entry"
within 60 on node1 pvesh create /nodes/node3/qemu/100/status/start && guest_runs_on 100 node3; ok "another node starts its VM there"
same "$(on node3 cksum $image)" "$data" "with the old disk"

# As if it had been replaced again. Its quorate-apid would stop Corosync, and a command's lock must not matter.
on node3 sh -c 'setsid flock /var/lock/pvecm.lock sh -c "touch /run/held; while [ -e /run/held ]; do sleep 0.2; done" > /dev/null 2>&1 &'
within 30 on node3 test -e /run/held && lab daemon stop node3 apid && on node1 sh -c 'cat /proc/sys/kernel/random/uuid >> /etc/pve/nodes/node3/priv/hosts' &&
    within 60 eval '! on node3 touch /etc/pve/from-old-host' && during 2 on node1 touch /etc/pve/from-node1
ok "a replaced host cannot write, and the others can"
on node3 rm /run/held
lab daemon start node3 apid
within 90 on node3 test -e /etc/corosync/authkey.replaced; ok "it leaves the cluster"

# As if it had been off since then, and did not know.
lab daemon stop node3 apid && on node3 mv /etc/corosync/authkey.replaced /etc/corosync/authkey
is "$(on node3 pvecm fetch-keys --token "$(on node1 pvecm token)" 2>&1)" "*nother host has replaced this one*" "it installs no new keys"
