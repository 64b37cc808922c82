#!/bin/bash
# The sample output in the guide is what the commands print. tests/house/test-manual checks that no sample is left out here.
# shellcheck source=/dev/null
. "$(dirname "$0")/lib.sh"

# matches PAGE MARK VARIABLE COMMAND...: see manual_sample.py. An empty VARIABLE allows only numbers and dates to differ.
matches() {
    output=$("${@:4}" 2>&1)
    "$(dirname "$0")/manual_sample.py" "$1" "$2" "${3:-…}" <<< "$output"
}

# shows PAGE MARK VARIABLE COMMAND...: runs the command once.
shows() { matches "$@"; ok "$1: $2"; }

# shows_soon PAGE MARK VARIABLE COMMAND...: repeats the command until its output matches.
shows_soon() {
    within 60 matches "$@"
    "$(dirname "$0")/manual_sample.py" "$1" "$2" "${3:-…}" <<< "$output"; ok "$1: $2"
}

lab_up 3 --power-fencing

# --- without HA

on node1 sh -c 'mkdir -p /tmp/draft/firewall /tmp/draft/nodes/node1/qemu-server && cd /tmp/draft &&
    echo "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1" > nodes/node1/qemu-server/100.conf &&
    printf "[OPTIONS]\nenable: 1\n[group web]\nIN ACCEPT -p tcp -dport 80,443\n" > firewall/cluster.fw &&
    printf "[OPTIONS]\nenable: 1\n[RULES]\nGROUP web\n" > firewall/100.fw'
shows firewall.md 'Test packet' '' \
    on node1 pve-firewall simulate --dir /tmp/draft --from outside --to vm100 --source 203.0.113.5 --dport 443
# The processors are those of this machine, so the models and the missing features differ.
shows_soon cpu-memory.md 'best common model' 'AuthenticAMD|EPYC.*|x86-64-v3' on node1 pvecm cpu

guest_create_idle node1 120 --name web1 --virtio0 shared:0.01,format=qcow2 --ide2 shared:cloudinit --ciuser admin > /dev/null
shows cloud-image.md 'cloud-config' '' on node1 qm cloudinit dump 120 user
on node1 qm snapshot 120 before-upgrade > /dev/null
shows snapshots.md 'You are here' '' on node1 qm listsnapshot 120
on node1 qm start 120 > /dev/null 2>&1
shows migration.md 'can go there' '' on node1 qm migrate 120 node2 --online --dry-run
shows guests.md 'are pending' '' on node1 qm set 120 --memory 64
shows guests.md 'new memory' '' on node1 qm pending 120
on node1 qm stop 120 && on node1 qm destroy 120 > /dev/null

# Before the watchdog test: it finds that the lab's device fires late, which lengthens that node's times.
on node2 pvesh set /cluster/options --ha tolerance=15
shows_soon ha.md 'times node1' --exact on node2 ha-manager status
on node2 pvesh set /cluster/options --delete ha

shows fencing.md 'fence-test node1' '' on node2 ha-manager fence-test node1
within 90 lab_is_whole && within 90 node_has_booted node1
shows fencing.md 'watchdog-test node3' '' on node2 ha-manager watchdog-test node3
within 90 lab_is_whole && within 90 node_has_booted node3

on node1 qm create 102 --memory 32 --virtio0 local:0.01,format=raw --startup down=1 --args '-boot reboot-timeout=-1' > /dev/null
on node1 qm start 102 > /dev/null 2>&1
shows migration.md 'starting migration' '' on node1 qm migrate 102 node2 --online --with-local-disks --bwlimit 200
shows migration.md 'disks: ' '' echo "$output"
on node2 qm stop 102
on node2 pvesr create-local-job 102-0 node1 --schedule '*:*:0/15'
shows_soon replication.md 'JobID' '' on node2 pvesr status

guest_create_idle node1 100 > /dev/null
guest_create_idle node3 101 > /dev/null
on node3 qm set 101 --scsi1 shared:100/vm-100-disk-0.raw > /dev/null
shows storage.md 'remove it there first' "'nas:\S+" on node1 qm destroy 100
on node3 qm set 101 --delete scsi1 > /dev/null

# --- with HA

with_master node2 on node2 ha-manager add vm:102 2> /dev/null
on node2 ha-manager add vm:100 2> /dev/null
on node2 ha-manager add vm:101 2> /dev/null
within 90 ha_has_started node1 100 && within 90 ha_has_started node3 101 && within 90 ha_has_started node2 102
ok "each node runs an HA VM"
shows ha-insight.md 'is not protected' "'tank:\S+" on node2 qm set 102 --scsi1 local:0.01,format=raw
on node2 ha-manager remove vm:102
on node2 qm stop 102
shows ha-insight.md '--dry-run 1' '' \
    on node2 ha-manager rules add resource-affinity pair --resources vm:100,vm:101 --affinity positive --dry-run 1

lab mtu node3 1300 0
shows_soon network-faults.md 'has an MTU' '' on node2 pvecm status
lab heal

guest_create_idle node1 103 --scsi1 local:0.01,format=raw > /dev/null
on node1 ha-manager add vm:103 2> /dev/null
within 90 ha_has_started node1 103
lab power off node1
within 90 guest_runs_on 100 node2 node3; ok "a VM fails over"
shows_soon fencing.md 'fencing armed' '' on node2 ha-manager status
shows_soon fencing.md 'online => unknown' 'least-load' on node2 cat /var/log/quorate/quorate-crmd.log
shows_soon ha-insight.md 'explain vm:101' '' on node2 ha-manager explain vm:101
shows_soon ha-insight.md 'accept-loss' '\(tank:\S+' on node2 ha-manager explain vm:103
on node2 ha-manager remove vm:103
shows_soon ha-insight.md 'what-if --fail' '' on node2 ha-manager what-if --fail node3
shows_soon ha-insight.md 'admission ' '' on node2 ha-manager status

lab partition node2 node3
shows_soon outages.md 'ha-suspended' '' on node3 qm status 101
lab heal
