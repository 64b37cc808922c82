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

# --- administration; this part leaves no VM, and does not start HA

on node1 pveum user add ada@pve
shows access.md 'full-tokenid' '[0-9a-f-]{36}' on node1 pveum user token add ada@pve monitor
on node1 curl -ks -d username=ada@pve -d password=wrong https://localhost:8006/api2/json/access/ticket > /dev/null
shows_soon access.md 'rhost=' 'rhost=\S+' on node1 cat /var/log/quorate/quorate-apid.log

on node1 pvesm set shared --content iso,images
shows history.md 'REVISION' '' on node1 pvecm history storage.cfg --since 2d
revision=$(awk 'NR == 2 { print $1 }' <<< "$output")
shows history.md 'would revert' '' on node1 pvecm revert "$revision" --dry-run 1
on node1 pvecm revert "$revision" > /dev/null

guest_create_idle node1 110 --name db --startup order=1 > /dev/null && on node1 qm start 110 2> /dev/null
guest_create_idle node3 111 --name web --startup order=2 > /dev/null && on node3 qm start 111 2> /dev/null
shows_soon shutdown.md 'stop VM' '' on node1 pvecm shutdown --dry-run 1
shows_soon updates.md 'migrate to' '' on node1 pvecm rolling-update --dry-run 1
secret=$(on node1 pveum user token add root@pam scrape --privsep 0 --output-format json | jq -r .value)
shows_soon metrics.md 'pve_up' '' on node1 curl -ks -H "Authorization: PVEAPIToken=root@pam!scrape=$secret" https://localhost:8006/metrics
on node1 sh -c 'qm stop 110; qm destroy 110' > /dev/null
on node3 sh -c 'qm stop 111; qm destroy 111' > /dev/null

on node1 qm create 112 --memory 32 --bios ovmf > /dev/null
on node1 sh -c 'echo "efidisk0: local:112/vm-112-disk-0.raw,size=128K" >> /etc/pve/qemu-server/112.conf'
shows debian-13.md '[efi]' '' on node1 pvecm doctor --upgrade-from 0.5.0
on node1 rm /etc/pve/qemu-server/112.conf
shows keys.md 'step 1 of 5' '' on node1 pvecm rotate-keys

# --- without HA

shows install.md 'Quorate: ' 'home' on node1 pvecm status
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
shows_soon failover-time.md 'times node1' --exact on node2 ha-manager status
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
shows shared-storage.md 'Available (KiB)' 'nas +nfs' on node2 pvesm status --storage shared

# VM 104 and the storages of its backups exist only for these samples.
guest_create_idle node1 104 --virtio0 local:0.01,format=raw > /dev/null
on node1 qm start 104 > /dev/null 2>&1
on node1 pvesr create-local-job 104-0 node2 --schedule yearly
within 60 on node1 pvesr run 104-0
shows replica-verification.md 'matches its source' '' on node1 pvesr verify 104-0
on node2 dd if=/dev/urandom of=/var/lib/vz/images/104/vm-104-disk-0.raw bs=4k count=1 conv=notrunc status=none
within 60 on node1 pvesr run 104-0
# A replica that a tool has changed is set aside in the state "unknown".
shows_soon copies.md '10488K diverged' 'diverged$' on node1 pvesr copies 104
on node2 pvesr diverged discard "$(grep -o 'diverged-104-[0-9]*' <<< "$output")"
on node1 pvesr update 104-0 --sync 1
shows_soon synchronous-replication.md 'in sync' '' on node1 pvesr status
on node1 pvesr delete 104-0

newest_backup() { on node1 pvesm list "$1" | awk 'END { print $1 }'; }
on node1 pvesm add dir nas --path /mnt/shared/nas --content backup --shared 1
shows backup.md 'Starting Backup' "'/mnt/pve/\S+" on node1 vzdump 104 --storage nas --compress zstd
shows restore.md 'Volid' '' on node1 pvesm list nas --content backup
shows restore.md 'is intact' '' on node1 qmrestore "$(newest_backup nas)" --verify
shows restore.md 'restored VM' 'scsi0' on node1 qmrestore "$(newest_backup nas)" 200 --unique
on node1 pvesm add restic vault --repository /mnt/shared/vault --password SECRET
on node1 vzdump 104 --storage vault --quiet
shows incremental-backup.md 'incremental since' 'scsi0' on node1 vzdump 104 --storage vault
shows incremental-backup.md 'Volid' '' on node1 pvesm list vault
shows incremental-backup.md 'no errors' 'home' on node1 pvesm verify vault
shows file-restore.md 'repository=' 'home' on node1 env RESTIC_PASSWORD=SECRET restic --no-cache -r /mnt/shared/vault/catalog snapshots
shows live-restore.md 'running from the backup' 'scsi0' on node1 qmrestore "$(newest_backup vault)" 201 --live-restore 1 --unique
shows config-backup.md 'Wrote ' "'/srv/\S+" on node1 pvecm backup /mnt/shared/cluster.tar
on node1 sh -ec 'qm stop 104; qm stop 201; qm destroy 104 --purge; qm destroy 200; qm destroy 201
    pvesm remove vault; pvesm remove nas' > /dev/null
ok "the samples of replication and backup are cleaned up"

# --- with HA

with_master node2 on node2 ha-manager add vm:102 2> /dev/null
on node2 ha-manager add vm:100 2> /dev/null
on node2 ha-manager add vm:101 2> /dev/null
within 90 ha_has_started node1 100 && within 90 ha_has_started node3 101 && within 90 ha_has_started node2 102
ok "each node runs an HA VM"
shows_soon shared-storage.md 'Prediction only' '' on node2 ha-manager what-if --fail node1
shows ha-insight.md 'is not protected' "'tank:\S+" on node2 qm set 102 --scsi1 local:0.01,format=raw
on node2 ha-manager remove vm:102
on node2 qm stop 102
shows affinity.md '--dry-run 1' '' \
    on node2 ha-manager rules add resource-affinity pair --resources vm:100,vm:101 --affinity positive --dry-run 1
shows_soon outages.md 'grep ^outage' '' on node1 ha-manager status

on node1 qm create 114 --memory 32 --virtio0 local:0.01,format=raw --startup down=1 --args '-boot reboot-timeout=-1' > /dev/null
on node1 qm start 114 > /dev/null 2>&1
shows_soon verdict.md 'but at risk' 'f653158f09' on node1 pvecm verdict
on node1 pvecm accept-finding vm-unprotected --reason 'Test VM'
shows_soon verdict.md 'Accepted by' 'f653158f09' on node1 pvecm verdict
shows_soon maintenance.md 'preflight maintenance' '' on node1 pvecm preflight maintenance node1
shows ha.md 'ha-manager protect' '' on node1 ha-manager protect 114
shows_soon ha.md 'quorum OK' '' on node1 ha-manager status
within 90 ha_has_started node1 114
shows_soon ha-insight.md 'started on node1' '' on node1 ha-manager explain vm:114
shows_soon ha-insight.md 'what-if --fail' '' on node1 ha-manager what-if --fail node1
shows_soon ha-insight.md 'ha-manager safety' '' on node1 ha-manager safety
on node1 ha-manager remove vm:114
on node1 qm stop 114

on node1 ha-manager set vm:100 --probe http,address=10.77.0.200,port=8080,path=/health,grace=300
shows_soon health.md 'http probe' '' on node1 ha-manager explain vm:100
on node1 ha-manager set vm:100 --delete probe

on node1 pvesh set /nodes/node3/config --failure-domain room-b
shows_soon rooms.md 'domain:room-b' '' on node1 ha-manager what-if --fail domain:room-b
on node1 pvesh set /nodes/node3/config --delete failure-domain

on node1 ha-manager crm-command node-maintenance enable node1
within 90 ha_says node1 'vm:100 (node[23], started)'
shows_soon maintenance.md 'maintenance mode' '' on node1 ha-manager status
shows_soon preflight.md 'stops no VM' '' on node1 pvecm preflight reboot node1
on node1 ha-manager crm-command node-maintenance disable node1
within 90 ha_has_started node1 100

lab mtu node3 1300 0
shows_soon network-faults.md 'has an MTU' '' on node2 pvecm status
lab heal

guest_create_idle node1 103 --scsi1 local:0.01,format=raw > /dev/null
on node1 ha-manager add vm:103 2> /dev/null
within 90 ha_has_started node1 103
since=@$(date +%s)
lab power off node1
within 90 guest_runs_on 100 node2 node3; ok "a VM fails over"
shows_soon shared-storage.md 'service vm:100' '' on node2 ha-manager status
shows_soon node-faults.md 'is down' '' on node2 pvecm doctor
shows_soon tutorial.md 'service vm:100' '' on node2 ha-manager status
shows_soon fencing.md 'fencing armed' '' on node2 ha-manager status
shows_soon fencing.md 'online => unknown' 'least-load' on node2 cat /var/log/quorate/quorate-crmd.log
shows_soon ha-insight.md 'ha-manager history' '' on node2 ha-manager history vm:100
shows_soon ha-insight.md 'accept-loss' '\(tank:\S+' on node2 ha-manager explain vm:103
on node2 ha-manager remove vm:103
shows_soon preflight.md 'will lose quorum' '' on node2 pvecm preflight reboot node2

lab partition node2 node3
shows_soon outages.md 'ha-suspended' '' on node3 qm status 101
lab heal

lab power on node1 && within 120 node_has_booted node1 && within 90 lab_is_whole
shows_soon events.md 'Failed tasks' '' on node2 pvecm summary --since "$since"
shows events.md 'SOURCE' '' on node2 pvecm events --since "$since" --vmid 100
