#!/bin/bash
# Two nodes with slow disks and a distant witness: the verdict warns, and with the tolerance that it names the survivor's VM is not suspended.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/sizes-lib.sh
. "$(dirname "$0")/sizes-lib.sh"
lab_up 3 --no-cluster

on node1 pvecm create pair --link0 10.77.0.1 > /dev/null
on node2 pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 10.77.0.2 > /dev/null
caught_up node1 node2; ok "a cluster of two" || exit
lab delay node3 400
token=$(on node3 quorate-witnessd --state /var/lib/quorate/witness setup 10.77.0.3)
on node3 sh -c 'setsid quorate-witnessd --state /var/lib/quorate/witness > /var/log/quorate/witness.log 2>&1 &'
within 30 lab_says '*LISTEN*' on node3 ss -Hltn 'sport = 5407' && on node1 pvecm qdevice setup "$token" > /dev/null
for n in 1 2; do
    guest_create_idle "node$n" "10$n" --virtio0 local:0.004,format=raw --start 1 > /dev/null 2>&1
    is "$(on "node$n" ha-manager protect "10$n" --sync 1 2>&1)" "*is protected*loses no completed write*" "a VM on node$n is protected"
done

lab disk slow node1 300; lab disk slow node2 300
for n in {1..8}; do on node1 sh -c "echo $n > /etc/pve/probe"; done
soon 90 "*set 'ha: tolerance=*" "the verdict warns of the witness" findings node2 survivors-suspended reason
tolerance=$(grep -om1 'tolerance=[0-9]*' <<< "$lab_said")
on node1 pvesh set /cluster/options --ha "$tolerance"
within 60 ha_says node2 "times node2: ${tolerance/=/ } s"
for n in 1 2; do soon 30 "" "$tolerance ends the warning on node$n" findings "node$n" survivors-suspended; done

guest_io node1 101 'write -P 65 0 4k' flush
lab power off node1
within 90 guest_runs_on 101 node2; ok "after a power cut, node2 recovers the other VM"
same "$(on node2 head -c 4 /var/lib/vz/images/101/vm-101-disk-0.raw)" AAAA "with its last write"
isnt "$(on node2 cat /var/log/quorate/quorate-lrmd.log)" "*suspending the HA VMs*" "and has not suspended its own"
