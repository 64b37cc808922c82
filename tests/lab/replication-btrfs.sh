#!/bin/bash
# Copies on btrfs, where each disk is a subvolume: what a lost node alone had outlives the copy that takes
# its place, a disk may grow while it is copied, and the copies go by a network of their own.
. "$(dirname "$0")/lib.sh"
lab_up 3 --storage btrfs

copied_since() { [ "$(on "$1" pvesh get /nodes/"$1"/replication/100-0/status --output-format json | jq .last_sync)" -gt "$2" ]; }
is_syncing() { [ "$(on "$1" pvesh get /nodes/"$1"/replication/100-0/status --output-format json | jq -r .state)" = syncing ]; }
now_s() { date +%s; }

on node1 qm create 100 --name db --memory 128 --cpu Nehalem --serial0 socket --virtio0 btrfs:1 \
    --virtio1 btrfs:1 --net0 virtio,bridge=vmbr0 --args "$(guest_boot 100)" > /dev/null
on node1 dd if=/dev/urandom of=/mnt/btrfs/images/100/vm-100-disk-1/disk.raw bs=1M count=64 conv=notrunc 2> /dev/null
on node1 ha-manager add vm:100
within 60 guest_runs_on 100 node1 && within 120 guest_beats 100
ok "a guest runs from btrfs"
on node1 pvesh set /cluster/options --replication secure,network=10.77.1.0/24
on node1 pvesr create-local-job 100-0 node2 --schedule '*:*:0/5' --rate 10
within 30 is_syncing node1 && on node1 qm disk resize 100 virtio1 +1G > /dev/null
ok "a disk grows while it is copied for the first time"
guest_write 100 "paid 17 EUR"
ok "the guest writes on"
within 60 on node1 qm snapshot 100 paid
within 90 copied_since node1 "$(now_s)"
ok "and is copied"
is "$(on node2 stat -c %s /mnt/btrfs/images/100/vm-100-disk-1/disk.raw)" 2147483648 "as large as it is now"
sum() { on "$1" sh -c 'head -c 64M /mnt/btrfs/images/100/vm-100-disk-1/disk.raw | sha256sum'; }
same "$(sum node2)" "$(sum node1)" "to the last byte"
[ "$(on node2 cat /sys/class/net/eth1/statistics/rx_bytes)" -gt $((64 << 20)) ]
ok "through the network that is meant for it"

on node1 pvesr disable 100-0
is_idle() { ! on node1 pgrep -f "pvesr run"; }
within 60 is_idle
guest_write 100 "paid 18 EUR"
on node1 ha-manager set vm:100 --max-loss unlimited
lab power off node1
within 60 guest_runs_on 100 node2 && within 120 guest_beats 100
ok "after a power cut it runs on node2"
is "$(guest_read 100)" "paid 17 EUR" "from the copy"
soon 60 "*on node2; at most [0-9]* s of writes are lost*" "the manager says what that has cost" on node2 ha-manager explain vm:100
lab power on node1
within 90 lab_is_whole
on node2 pvesr enable 100-0
within 90 copied_since node2 "$(now_s)"
ok "node1 is back and gets copies"
on node1 grep -q "paid 17 EUR" /mnt/btrfs/images/100/vm-100-disk-0@paid/disk.raw
ok "with the guest's snapshot"
[ "$(on node1 cat /sys/class/net/eth1/statistics/rx_bytes)" -lt $((48 << 20)) ]
ok "for which only changes had to come"
on node2 pvesr delete 100-0
within 60 on node1 sh -c '! test -e /mnt/btrfs/images/100/vm-100-disk-0'
ok "which go with their job"
kept=$(on node1 pvesr diverged list --output-format json | jq -r '.[0].name')
on node1 pvesr diverged export "$kept" /run/out && on node1 grep -q "paid 18 EUR" /run/out/vm-100-disk-0.raw
ok "what node1 alone had does not"
on node1 pvesr diverged discard "$kept"
isnt "$(on node1 pvesm list btrfs)" "*diverged*" "until it is discarded"

on node2 ha-manager remove vm:100
within 60 on node2 qm stop 100
within 60 on node2 qm migrate 100 node3 && on node3 grep -q "paid 17 EUR" /mnt/btrfs/images/100/vm-100-disk-0@paid/disk.raw
ok "the guest moves with its snapshot"

on node1 qm create 101 --memory 128 --virtio0 local:0.01,format=qcow2 > /dev/null
on node1 qm snapshot 101 one > /dev/null
is "$(on node1 pvesr create-local-job 101-0 node2 --disable 1 2>&1)" "*WARN*without its snapshots*" "where snapshots cannot follow, that is said"

# The disk of a VM that was taken over and not started is still a replica, and stays when the VM moves to a third node.
on node1 qm create 102 --virtio0 btrfs:0.01 > /dev/null
on node1 pvesr create-local-job 102-0 node2 --schedule yearly
within 60 job_has node1 102-0 '.state == "ok"'
on node2 mv /etc/pve/nodes/{node1,node2}/qemu-server/102.conf
within 60 lab_says "*create snapshot '__replicate_102-999999999*successfully*" on node2 qm migrate 102 node3
ok "a VM migrates from a replica that it has not run on"
isnt "$(on node2 ls /mnt/btrfs/images/102)" "*999999999*" "the migration leaves no snapshot there"

# The source is lost after it has handed the VM over and deleted its disk, and before its LRM has reported that.
on node1 qm create 103 --memory 32 --virtio0 btrfs:0.01 --startup down=1 "${guest_idle[@]}" > /dev/null
on node1 ha-manager add vm:103
within 60 ha_has_started node1 103
on node1 ha-manager relocate vm:103 node3 > /dev/null &
within 60 on node1 timeout 60 sh -c 'until pgrep -f "task [r]un.*qmigrate:103"; do sleep 0.02; done; pkill -STOP -x quorate-lrmd' > /dev/null
within 30 on node1 test ! -e /mnt/btrfs/images/103/vm-103-disk-0
is "$(on node3 ha-manager status)" "*vm:103 (node1, relocate*" "a VM has moved with its disk, which the manager does not know yet"
lab power off node1
within 90 ha_has_started node3 103; ok "it starts on the target without its source"
