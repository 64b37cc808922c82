#!/bin/bash
# A rolling upgrade by `apt install`, from the package OLD_PACKAGE to that of this build, with an HA VM running throughout.
# HA stays armed, which is harder than the procedure of the upgrade guide.
. "$(dirname "$0")/lib.sh"
[ -f "${OLD_PACKAGE:-}" ] || lab_skip "set OLD_PACKAGE to the package of the latest release"
. "$(dirname "$0")/../lab/network-lib.sh"
network_unpack
package=$(lab package) || exit 2
bed_up 3 --storage nfs4 --package "$OLD_PACKAGE"
disk=/srv/nfs4/images/130/vm-130-disk-0.raw

counter_create node2 130 nfs4 && on node1 ha-manager add vm:130 && within 600 ha_has_started node2 130 &&
    counter_advances storage $disk 1
ok "an HA VM runs on node2" || exit
process=$(guest_processes 130)
expected=$(dpkg-deb --fsys-tarfile "$package" | tar -xO ./usr/libexec/quorate/quorate-lrmd | sha256sum)

for node in $(lab_nodes); do
    lab exec "$node" -- sh -c 'cat > /srv/new.deb' < "$package"
    output=$(on "$node" env DEBIAN_FRONTEND=noninteractive \
        apt-get install -q -y --reinstall -o Dpkg::Options::=--force-confold /srv/new.deb 2>&1)
    ok "$node: apt install" || echo "# ${output//$'\n'/$'\n# '}"
    # shellcheck disable=SC2016 # for the host
    same "$(on "$node" sh -c 'sha256sum < /proc/$(systemctl show --value -p MainPID quorate-lrmd)/exe')" "$expected" \
        "$node: the new LRM runs"
    within 300 lab_is_whole && caught_up node1 node2 node3; ok "$node: every node can write to /etc/pve"
    same "$(guest_processes 130)" "$process"    "$node: the VM is still the same process" || exit
    within 300 ha_has_started node2 130 && counter_advances storage $disk 1; ok "$node: and writes"
    record_usage "$node" # of the new daemons
done

on node2 ha-manager migrate vm:130 node1 && within 600 ha_has_started node1 130 && counter_advances storage $disk 1
ok "it migrates live, without a reboot"
same "$(events 'node.' watchdog)" 0             "no host was reset"
