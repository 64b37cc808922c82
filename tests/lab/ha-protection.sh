#!/bin/bash
# A change that takes a VM's protection away says so, a recovery says what it loses, and starts at boot wait for a
# storage that comes late.
. "$(dirname "$0")/lib.sh"

idle() { on node1 qm create "$1" --memory 32 --startup down=1 "${guest_idle[@]}" "${@:2}" > /dev/null; }
recovers() { on node2 ha-manager what-if --fail node1 | grep -q "vm:$1 .*node1 -> node2 (recover)"; }
start_log() { on "$1" sh -c "cat /var/log/pve/tasks/*/*:qmstart:$2:*"; }

lab_up 3 --profile steady --storage btrfs
far=$(date -d '+12 hours' +%H):00
on node1 sh -c 'cd /var/lib/vz && mkdir -p template/iso snippets && truncate -s 1M template/iso/setup.iso &&
    echo "#!/bin/sh" > snippets/hook && chmod +x snippets/hook'
idle 100 --virtio0 btrfs:0.001
idle 101 --virtio0 btrfs:0.001
idle 102 --virtio0 shared:0.001 --ide2 local:iso/setup.iso,media=cdrom
for vmid in 100 101; do on node1 pvesr create-local-job $vmid-0 node2 --schedule "$far"; done
for vmid in 100 101 102; do on node1 ha-manager add $vmid 2> /dev/null; done
within 90 ha_has_started node1 100 101 102 && within 90 recovers 100 && within 90 recovers 101
ok "three VMs are protected"

is "$(on node1 pvesm set btrfs --shared 1 2>&1)" "*is not shared: node 'node2' has its own replica of VM 100*" "a storage with replicas is not marked as shared"

on node2 mount --bind /bin/false /usr/bin/qemu-system-x86_64
soon 30 "*VM 100 would not restart*node 'node2' cannot run VMs*" "a node whose QEMU fails takes no VM" on node1 ha-manager what-if --fail node1
on node2 umount /usr/bin/qemu-system-x86_64
within 30 recovers 100; ok "until it is repaired"

on node1 ip address add 10.88.0.1/24 dev eth1 && on node1 pvesh set /cluster/options --migration secure,network=10.88.0.0/24
soon 30 "*vm:100 cannot leave node1*node 'node2' has no address in network*" "no VM migrates to a node outside the migration network" \
    on node1 ha-manager what-if --maintenance node1
on node1 pvesr run 100-0 > /dev/null 2>&1
soon 30 "*VM 100 will be shut down until node1 is back*" "a VM whose job fails waits for its node" on node2 pvecm preflight shutdown node1
on node1 pvesh set /cluster/options --delete migration && on node1 pvesr run 100-0 > /dev/null
on node1 pvesh set /cluster/options --replication secure,network=10.88.0.0/24
soon 30 "!(*VM 100 will be shut down, and will start on another node*)" "no restart is promised from a replica outside the replication network" \
    on node2 pvecm preflight shutdown node1
on node1 pvesh set /cluster/options --delete replication
soon 30 "*VM 100 will be shut down, and will start on another node*" "but otherwise" on node2 pvecm preflight shutdown node1

idle 110 --ivshmem size=1 --onboot 1 && on node1 qm start 110 && on node1 qm set 110 --hotplug memory > /dev/null 2>&1
soon 30 "*VM 110 will not be able to start again*needs numa*" "the preflight names a VM that would not start after a reboot" on node2 pvecm preflight reboot node1
is "$(on node2 pvecm shutdown --dry-run 1 2>&1)" "*VM 110 will not be able to start again*needs numa*" "so does the dry run of a cluster shutdown"
guest_create_idle node1 119 --virtio0 local:0.004 --onboot 1 > /dev/null && on node1 qm start 119 > /dev/null && on node1 qm set 119 --lock clone > /dev/null
soon 30 "*VM 119 will not be able to start again*locked (clone)*" "a stale lock keeps a VM down too" on node2 pvecm preflight reboot node1
on node1 qm unlock 119 && on node1 qm set 119 --lock backup > /dev/null
soon 30 "*VM 119 will not be able to start again*locked (backup)*" "also that of a backup" on node2 pvecm preflight reboot node1
on node1 qm unlock 119 && on node1 mv /var/lib/vz/images/119/vm-119-disk-0.raw /var/lib/vz/moved.raw
soon 30 "*VM 119 will not be able to start again*does not exist*" "and so does a deleted disk" on node2 pvecm preflight reboot node1
is "$(on node2 pvecm shutdown --dry-run 1 2>&1)" "*VM 119 will not be able to start again*does not exist*" "also in the dry run of a cluster shutdown"
on node1 mv /var/lib/vz/moved.raw /var/lib/vz/images/119/vm-119-disk-0.raw && on node1 qm stop 119 > /dev/null
is "$(on node1 sh -c 'qm set 119 --affinity 4000-4003 && qm start 119 && qm status 119' 2>&1)" "*not pinned*running*" "an onboot VM starts without CPUs that its node lacks"
is "$(on node1 qm set 119 --machine pc-q35-99.0 2>&1)" "*will not be able to start again*newer than QEMU*" "a machine version that is too new is warned of"
on node1 qm stop 119 > /dev/null && on node1 qm destroy 119 > /dev/null
is "$(on node2 pvecm rolling-update --nodes node1 --command true --allow-shutdown 1 --dry-run 1 2>&1)" "*VM 110 *would not start again*" \
    "an update does not shut it down"
on node1 sh -c 'qm stop 110 && qm destroy 110' > /dev/null

on node1 sh -ec 'cd /mnt/shared; mkdir -p images/111 private; qemu-img create -q -f raw private/base.raw 1M; chmod 600 private/base.raw
    qemu-img create -q -f qcow2 -F raw -b /mnt/shared/private/base.raw images/111/vm-111-disk-0.qcow2'
idle 111 --virtio0 shared:111/vm-111-disk-0.qcow2 --confine 0 && on node1 ha-manager add 111 && within 90 ha_has_started node1 111 &&
    on node1 sed -i '/^confine:/d' /etc/pve/qemu-server/111.conf
soon 90 "*VM 111 would not restart*base.raw*--confine 0*" "a confined VM may not open every backing file" on node2 ha-manager what-if --fail node1
on node1 qm set 111 --confine 0 && on node1 mv /mnt/shared/private/base.raw /mnt/shared/private/gone.raw
soon 90 "*VM 111 would not restart*backing file*does not exist*" "and each VM needs it to exist" on node2 ha-manager what-if --fail node1
on node1 sh -c 'ha-manager remove 111 && qm stop 111 && qm destroy 111; rm -r /mnt/shared/private' > /dev/null

idle 109 --virtio0 local:0.001 && on node1 pvesr create-local-job 109-0 node2 --sync 1 > /dev/null && on node1 ha-manager add 109 2> /dev/null &&
    within 90 ha_has_started node1 109
soon 90 "*that replica is in sync*" "a fourth has a synchronous job" on node2 ha-manager explain 109
on node1 pvesr update 109-0 --sync 0 && within 60 lab_says "*that replica is * s old*" on node2 ha-manager explain 109
isnt "$(on node2 ha-manager explain 109)" "*in sync*" "explain does not expect a scheduled job to be in sync"
on node1 ha-manager remove 109

same "$(on node1 qm set 102 --description text 2>&1 | grep WARN)" "" "a harmless change does not warn"
is "$(on node1 qm set 102 --hookscript local:snippets/hook 2>&1)" \
    "*WARN: VM 102 is not protected by HA now: it cannot fail over to node2 (hookscript: *) or node3 (*" \
    "a hook script that one node has does, at once"
is "$(on node2 ha-manager what-if --fail node1)" "*VM 102 would not restart*node2*hookscript: 'local:snippets/hook'*" \
    "and what-if knows by then"
on node1 qm set 102 --delete hookscript

on node1 sh -c 'mkdir -p /mnt/shared/snippets && cp /var/lib/vz/snippets/hook /mnt/shared/snippets && ip link add vmbr7 up type bridge'
idle 112 --virtio0 shared:0.001 --net0 virtio,bridge=vmbr7 --hookscript shared:snippets/hook && on node1 ha-manager add 112 2> /dev/null &&
    within 90 ha_has_started node1 112
soon 90 "*vmbr7*unless the pre-start hook creates it*" \
    "the verdict does not count on a hook script to create a bridge" findings node2 recovery-at-risk vmid=112 nodes=node1 reason
is "$(on node1 ha-manager protect 112 --dry-run 1 2>&1)" "*as far as is known*provided that its hook script creates*" "nor does protect"
on node2 ip link add vmbr7 up type bridge && within 90 lab_says "" findings node2 recovery-at-risk; ok "the warning ends when a node has the bridge"
recovers 112; ok "and that node is the target"
on node1 ip link add vmbr8 up type bridge && on node3 ip link add vmbr8 up type bridge && on node1 qm set 112 --net1 virtio,bridge=vmbr8 > /dev/null 2>&1
soon 90 "*unless the pre-start hook creates it*" \
    "HA would try the hook if no node has both bridges" findings node2 recovery-at-risk vmid=112 nodes=node1 reason
on node1 sh -c 'ha-manager remove 112 && qm stop 112 && qm destroy 112' > /dev/null

is "$(on node1 pvesm set shared --nodes node1,node2 2>&1)" "*WARN: VM 102 cannot fail over to node3 (virtio0: storage 'shared'*" \
    "so does a storage that is taken from a node"
is "$(on node1 ha-manager what-if --maintenance node1)" "*vm:102 cannot leave node1*no-migration*local cdrom image*" \
    "a local ISO keeps a running VM from migrating"

is "$(on node1 qm set 100 --virtio1 btrfs:0.001 2>&1)" "*WARN: VM 100 is not protected*virtio1*job 100-0 runs now*" \
    "a new disk warns, and starts a run"
within 90 recovers 100; ok "which restores the protection"
is "$(on node1 pvesr disable 100-0 2>&1)" "WARN: VM 100 would lose all further writes in a failover to node2: job 100-0 is disabled*" \
    "a disabled job warns"
recovers 100; ok "and the VM still fails over"
on node1 qm set 100 --virtio2 btrfs:0.001 2> /dev/null
on node1 pvesr disable 101-0 2> /dev/null
on node1 qm resize 101 virtio0 +1M > /dev/null
soon 30 "*vm:101*(recover)*WARN: the replica on node 'node2' is older than the resize of*vm:102*(recover)*WARN: ide2*is ejected*VM 100 would not restart*virtio2*" \
    "what-if tells what each recovery loses" on node2 ha-manager what-if --fail node1

# A storage that node1 mounts only some time after its boot.
on node1 sh -c 'mkdir -p /var/lib/vz/disk /var/lib/vz/late && mount --bind /var/lib/vz/disk /var/lib/vz/late &&
    pvesm add dir late --path /var/lib/vz/late --is_mountpoint yes --nodes node1 --content images'
idle 103 --virtio0 late:0.001 --onboot 1 && idle 104 --virtio0 local:0.001 --onboot 1 &&
    idle 105 --virtio0 late:0.001 && on node1 ha-manager add 105 --max_restart 0 --max_relocate 0 2> /dev/null
within 90 ha_has_started node1 105; ok "VMs on a mounted disk are to start with their node"

lab power off node1 > /dev/null
within 120 ha_has_started node2 101 102; ok "two VMs are recovered"
is "$(start_log node2 102)" "*WARN: ide2: *'local:iso/setup.iso' is ejected*" "one without its ISO, with a warning"
is "$(on node2 qm config 102)" "*ide2: none,media=cdrom*" "its drive is empty"
is "$(start_log node2 101)" "*WARN: the replica is older than the resize of 'btrfs:101/*" "one from before its resize, with a warning"
soon 30 "*older than the resize*" "which explain keeps" on node2 ha-manager explain 101
is "$(on node2 ha-manager explain 100)" "*without a replica: virtio2 (btrfs:100/*)*start it on node2 without those disks: ha-manager accept-loss vm:100*" \
    "explain names the disk that has no replica, and the command"
is "$(on node2 ha-manager accept-loss 105 2>&1)" "*is not held*" "a VM's only disk is not given up"
is "$(on node2 ha-manager accept-loss 100 2>&1)" "*WARN: *virtio2*detached*" "that command detaches the disk"
within 90 ha_has_started node2 100; ok "and the VM runs"
is "$(on node2 qm config 100)" "*unused0: btrfs:100/vm-100-disk-2.raw*virtio1: *" "with the other two; the third is an unused disk"

lab power on node1 > /dev/null
within 120 guest_runs_on 104 node1; ok "at boot a VM starts whose storage is there"
during 8 guest_is_nowhere 103; ok "another one waits for its own"
on node1 mount --bind /var/lib/vz/disk /var/lib/vz/late
within 90 guest_runs_on 103 node1; ok "and starts when that is mounted"
within 90 ha_has_started node1 105; ok "as does one under HA, without a start being counted as failed"

on node2 pvesr enable 100-0
since=$(now_s); on node2 pvesr schedule-now 100-0
within 90 job_has node2 100-0 ".last_sync >= $since"; ok "the VM without its disk is replicated back"
on node2 ha-manager relocate 100 node1
within 120 ha_has_started node1 100; ok "and relocated"
on node1 qm set 100 --virtio2 btrfs:100/vm-100-disk-2.raw 2> /dev/null; ok "where the disk can be attached again"
is "$(lab history --overlaps)" "" "nothing ever ran twice"
