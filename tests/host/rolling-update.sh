#!/bin/bash
# pvecm rolling-update with its default command: apt installs a newer quorate from a repository, and each host reboots.
# NODES selects the hosts; the last one starts the update.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
package=${QUORATE_HOSTS_PACKAGE:-$(lab package)} || exit 2
bed_up 3 --storage nfs4
nodes=${NODES:-node2 node3 node1}

state_is() { on "$1" pvesh get /cluster/rolling-update --output-format json | holds "$2"; }
has_ended() { sleep 10; state_is node2 '.state != "running"' || state_is node3 '.state != "running"'; }
boot_ids() { local node; for node in $nodes; do on "$node" cat /proc/sys/kernel/random/boot_id; done; }
disk() { echo "/srv/nfs4/images/$1/vm-$1-disk-0.raw"; }

# The same programs under a higher version.
repository=$(mktemp -d)
version=$(dpkg-deb -f "$package" Version)+next
dpkg-deb -R "$package" "$repository/tree" && sed -i "s/^Version: .*/Version: $version/" "$repository/tree/DEBIAN/control" &&
    (cd "$repository" && dpkg-deb -Zgzip -z1 -b tree quorate.deb > /dev/null && rm -r tree && dpkg-scanpackages . > Packages 2> /dev/null)
for node in $nodes; do
    tar -C "$repository" -c . | lab exec "$node" -- sh -ec 'mkdir /srv/apt; tar -C /srv/apt -x; chmod 755 /srv/apt
        echo "deb [trusted=yes] file:/srv/apt ./" > /etc/apt/sources.list'
    ok "$node has a repository with version $version"
done
rm -r "$repository"

counter_create node2 130 nfs4 && on node1 ha-manager add vm:130 && counter_create node1 131 nfs4 && on node1 qm start 131 &&
    within 600 ha_has_started node2 130 && counter_advances storage "$(disk 130)" 1 && counter_advances storage "$(disk 131)" 1
ok "an HA VM runs on node2, and another VM on node1" || exit
boots=$(boot_ids)

on "${nodes##* }" sh -c 'setsid pvecm rolling-update --nodes "$0" --reboot 1 > /dev/null 2>&1 &' "${nodes// /,}"
within 300 state_is node2 '.state == "running"' && within 3600 has_ended
is "$(on node2 pvecm rolling-update-status)" "*State: done*" "the update ends, though the node that began it has rebooted" || exit
for node in $nodes; do
    same "$(on "$node" dpkg-query -W -f '${Version}' quorate)" "$version" "$node has the new package"
    is "$(on "$node" sh -c 'cat /var/log/pve/tasks/*/*rollingupdate*')" "*Setting up quorate ($version)*" "and apt's output in its task log"
done
same "$(comm -12 <(sort <<< "$boots") <(boot_ids | sort))" "" "every host has rebooted"
guest_runs_on 130 node2 && guest_runs_on 131 node1; ok "the VMs are back on their nodes"
for vmid in 130 131; do
    counter_advances storage "$(disk $vmid)" 1 && [ "$(counter_read storage "$(disk $vmid)" 0)" = 1 ]
    ok "VM $vmid still writes in its first boot"
done
same "$(findings node1 maintenance)" "" "no node is left in maintenance"
same "$(events 'node.' watchdog)" 0 "no host was reset"
