#!/bin/bash
# pvecm rolling-update --package upgrades three hosts from this build to a higher version, with HA armed.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
package=${QUORATE_HOSTS_PACKAGE:-$(lab package)} || exit 2
bed_up 3 --storage nfs4

each() { local node; for node in node1 node2 node3; do on "$node" "$@"; done; }
daemon_pids() { each sh -c 'echo "$(hostname) $(systemctl show --value -p MainPID quorate-lrmd)"' | sort; }
has_ended() { sleep 10; on node2 pvesh get /cluster/rolling-update --output-format json | holds '.state != "running"'; }
disk() { echo "/srv/nfs4/images/$1/vm-$1-disk-0.raw"; }

# The same programs under a higher version, on node1 only.
work=$(mktemp -d)
version=$(dpkg-deb -f "$package" Version)+next
dpkg-deb -R "$package" "$work/tree" && sed -i "s/^Version: .*/Version: $version/" "$work/tree/DEBIAN/control" &&
    dpkg-deb -Zgzip -z1 -b "$work/tree" "$work/next.deb" > /dev/null && lab exec node1 -- sh -c 'cat > /srv/next.deb' < "$work/next.deb"
ok "node1 has a package with version $version" || exit
rm -r "$work"

counter_create node2 130 nfs4 && on node1 ha-manager add vm:130 && counter_create node1 131 nfs4 && on node1 qm start 131 &&
    within 600 ha_has_started node2 130 && counter_advances storage "$(disk 130)" 1 && counter_advances storage "$(disk 131)" 1
ok "an HA VM runs on node2, and another VM on node1" || exit
boots=$(each cat /proc/sys/kernel/random/boot_id)
pids=$(daemon_pids)

on node1 sh -c 'setsid pvecm rolling-update --package /srv/next.deb > /srv/update.log 2>&1 &'
within 900 on node1 grep -q 'emptying the node' /srv/update.log && within 3600 has_ended
is "$(on node2 pvecm rolling-update-status)" "*State: done*" "the update ends" || exit
same "$(each dpkg-query -W -f '${Version}\n' quorate | sort -u)" "$version" "all hosts have the new package"
same "$(comm -12 <(echo "$pids") <(daemon_pids))" "" "and have restarted their services"
same "$(each cat /proc/sys/kernel/random/boot_id)" "$boots" "no host has rebooted"
same "$(each ls /var/lib/quorate/update-packages)" "" "no copy of the package is left"
guest_runs_on 130 node2 && guest_runs_on 131 node1; ok "the VMs are back on their nodes"
for vmid in 130 131; do
    counter_advances storage "$(disk $vmid)" 1 && [ "$(counter_read storage "$(disk $vmid)" 0)" = 1 ]
    ok "VM $vmid still writes in its first boot"
done
is "$(on node1 ha-manager status)" "*fencing armed*" "HA is armed"
on node1 sh -c 'pvecm report /srv/report.tar.gz && tar -xOf /srv/report.tar.gz quorate-report/nodes/node3/logs/quorate-lrmd.log | grep -q .' > /dev/null
ok "pvecm report has the journal of another host"
