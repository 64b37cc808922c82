#!/bin/bash
# `pvesr verify` finds damaged replicas and the next run repairs them. Commands that would remove the newest copy are refused (G10).
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/notify-lib.sh"
lab_up 3 --profile steady --storage btrfs,zfs

run() { on "$@" 2>&1; echo "exit $?"; }
verify() { run node1 pvesr verify "$1-0"; }
state_is() { job_has node1 "$1-0" ".\"verify-state\" == \"$2\""; }
volume() { on node3 sed -n 's/^virtio0: \([^,]*\).*/\1/p' "/etc/pve/nodes/node1/qemu-server/$1.conf"; }
image() { on node1 pvesm path "$(volume "$1")"; }
monitor() { on node1 pvesh create "/nodes/node1/qemu/$1/monitor" --command "$2"; }
session() { on node1 cat "/etc/pve/ha/sync/$1" | jq -r 'select(."in-sync" == 1) | .session'; }
has_no_bitmap() { ! qmp "$1" query-named-block-nodes | grep -q r-verify; }
is_reading() { qmp "$1" query-block-exports | grep -q virtio0; }
qmp() { # VMID COMMAND
    on node1 python3 -c 'import json, socket, sys
peer = socket.socket(socket.AF_UNIX)
peer.connect(f"/run/qemu-server/{sys.argv[1]}.qmp")
lines = peer.makefile()
for request in {"execute": "qmp_capabilities"}, {"execute": sys.argv[2]}:
    peer.send(json.dumps(request).encode())
    response = next(line for line in lines if "return" in json.loads(line))
print(response)' "$@"
}

# create VMID DISK [options of the job]: with 8 MiB of data
create() {
    guest_create_idle node1 "$1" --virtio0 "$2" > /dev/null && caught_up node3 &&
        on node1 qemu-io -c 'write -P 1 0 8M' -c "write -P $1 4M 512k" "$(image "$1")" > /dev/null 2>&1 && on node1 qm start "$1" &&
        on node1 pvesr create-local-job "$1-0" node2 --schedule yearly "${@:3}" && within 120 job_copied_since node1 "$1-0" 0
}

# VMID PATH BYTES: changes a byte in the first BYTES that create() has marked, and keeps the file's mtime.
# It writes through a mapping, which raises no fanotify event, just like a failing device.
flip='import mmap, os, sys
path, mark = sys.argv[2], bytes([int(sys.argv[1])]) * int(sys.argv[3])
before = os.stat(path)
with open(path, "r+b", 0) as file, mmap.mmap(file.fileno(), 0) as image:
    chunk = next(chunk for chunk in iter(lambda: file.read(1 << 20), b"") if mark in chunk)
    image[file.tell() + chunk.index(mark) - len(chunk) + 100] = ord("!")
    image.flush()
    os.fsync(file.fileno())
os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))'
damage() { while_receiver_stands node2 "$(image "$1")" python3 -c "$flip" "$1" "$(image "$1")" 4096; }

finds_and_repairs() { # VMID NAME
    is "$(verify "$1")" "*differs from its source*exit [!0]*" "$2 is found"
    state_is "$1" differs && on node1 pvesr run "$1-0" && state_is "$1" repaired && on node1 pvesr run "$1-0"
    ok "the status follows the repair"
    is "$(verify "$1")" "*matches its source*exit 0" "and two runs later the replica matches"
}

# verify_busy VMID: while blocks all over the disk are written through the guest's device
verify_busy() {
    local pid
    verify "$1" & pid=$!
    while kill -0 $pid 2> /dev/null; do
        monitor "$1" "qemu-io -d /machine/peripheral/virtio0/virtio-backend \"write -P $((RANDOM % 90 + 2)) $((RANDOM % 3 + 5))M 1M\"" > /dev/null
    done
}

# --- differences ------------------------------------------------------------------------------------
vmid=100
for disk in local:0.02,format=raw,discard=on local:0.02,format=qcow2,iothread=1 btrfs:0.02 zfs:0.02; do
    create $vmid "$disk" && damage $vmid
    finds_and_repairs $vmid "$disk: a silent change"
    vmid=$((vmid + 1))
done
within 30 history_has node1 '.title | test("100-0.*differs")';  ok "a difference is notified"

# The device also has the saved, deleted first stream, whose records are shorter than 256 KiB.
create 104 btrfs:0.02 && on node1 qm snapshot 104 one > /dev/null && on node1 pvesr run 104-0 &&
    on node2 sync -f /mnt/btrfs && lab power off node2 &&
    python3 -c "$flip" 104 "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes/node2/disk/btrfs.img" $((256 << 10))
lab power on node2 && within 120 lab_is_whole && within 60 node_has_booted node2 && caught_up node2
finds_and_repairs 104 "a checksum error in a btrfs snapshot"

on node1 qm stop 102 && on node1 pvesr run 102-0 && damage 102 && on node2 touch "$(image 102)"
is "$(verify 102) $(on node1 pvesr status | grep ^102-0)" "*64.0 KiB differ*at byte 4194304*exit [!0]* 102-0*differs*" "the block and the job are named"
finds_and_repairs 102 "an edit of a stopped VM's replica"
on node1 qemu-io -f raw -c 'write -P 3 1M 64k' "$(image 102)" > /dev/null
is "$(verify 102)" "*running the job first*matches*exit 0" "unknown changes of the source are not a difference"

# --- busy VMs and synchronous jobs ------------------------------------------------------------------
on node1 pvesr update 101-0 --rate 1
started=$(now_s)
is "$(verify_busy 101)" "*skipped*matches*exit 0" "nor are the writes of a running VM"
[ $(($(now_s) - started)) -ge 8 ];                              ok "the rate limits the reading"

on node1 pvesr update 100-0 --sync 1 --rate 2 && on node1 pvesr run 100-0
before=$(session 100)
monitor 100 'qemu-io -d /machine/peripheral/virtio0/virtio-backend "discard 1M 1M"' > /dev/null
is "$(verify_busy 100) $(session 100)" "*matches*exit 0 ${before:-none}" "a synchronous job is verified without leaving sync"
on node1 pvesr update 100-0 --delete rate && damage 100
is "$(verify 100)" "*differs from its source*exit [!0]*" "its damaged replica is found"
within 60 state_is 100 repaired
is "$(verify 100)" "*matches*exit 0" "and repaired without a command"

# --- other operations, a kill, the schedule ---------------------------------------------------------
start_task() { on node1 sh -c 'pvesr verify 101-0 > /dev/null 2>&1 &' && within 60 is_reading 101; }
start_task && on node1 qm disk resize 101 virtio0 +4M > /dev/null && within 30 on node1 pvesr run 101-0 && state_is 101 running
ok "a verification gives way to a resize and a run"
within 120 state_is 101 ok;                                     ok "and continues"
start_task && on node1 kill -KILL "$(get node1 /nodes/node1/tasks --source active --typefilter replverify | jq '.[0].pid')"
within 30 state_is 101 failed && within 30 has_no_bitmap 101 && ! is_reading 101 && guest_runs_on 101 node1
ok "a killed one counts as failed, and leaves nothing in QEMU"
is "$(run node1 pvesr update 101-0 --verify-schedule often)" "*verify-schedule*exit [!0]*" "a bad schedule is refused"
on node1 pvesr update 101-0 --verify-schedule '*:*:0/10' --delete rate && within 90 state_is 101 ok
ok "the scheduler verifies"
on node1 pvesr update 101-0 --delete verify-schedule --rate 1
on node1 pveum user add ada@pve && on node1 pveum acl modify / --users ada@pve --roles PVEAuditor
token=$(on node1 pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
is "$(on node1 curl -sk -w ' %{http_code}' -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -X POST \
    https://127.0.0.1:8006/api2/json/nodes/node1/replication/101-0/verify)" "*VM.Replicate* 403" "an auditor cannot verify"

# --- removing copies --------------------------------------------------------------------------------
on node3 sh -c 'truncate -s 8M /mnt/zfs/tank/data.raw && ln -s /mnt/zfs/tank/data.raw /var/lib/vz/link.raw' &&
    on node3 qm create 110 --memory 32 --virtio0 /var/lib/vz/link.raw > /dev/null
is "$(run node3 pvesh delete /nodes/node3/disks/zfs/tank)" "*virtio0 of VM 110*exit [!0]*" "a pool stays while a VM names a path on it"
is "$(run node1 pvesm remove zfs)" "*newest copy of VM 103*exit [!0]*" "the storage of a replicated VM stays"
on node1 ha-manager add vm:101 --max-loss unlimited && on node1 ha-manager add vm:104 && within 90 ha_has_started node1 101 104
is "$(run node1 pvesr delete 104-0)" "*WARN*last replica of VM 104*exit 0" "removing the last replica of an HA VM warns"
on node1 ha-manager remove vm:104

monitor 101 'qemu-io -d /machine/peripheral/virtio0/virtio-backend "write -f -P 99 0 64k"' > /dev/null
start_task && lab power off node1 && within 120 ha_has_started node2 101
ok "a VM fails over during a verification"
for command in "pvesh delete /nodes/node2/disks/zfs/tank" "pvesm free $(volume 103)" "pvesm set zfs --nodes node1,node3" \
    "pvesr delete 103-0" "pvesr update 103-0 --remove_job full"; do
    is "$(run node2 sh -c "$command")" "*newest copy of VM 103*'node1' is offline*exit [!0]*" "refused while the source is off: $command"
done
is "$(run node2 pvesm set zfs --nodes node1,node2)" "*exit 0" "a node without a copy can lose the storage"
is "$(run node2 pvesm set zfs --nodes node1 --force 1)" "*WARN*newest copy of VM 103*exit 0" "force overrides, with a warning"
is "$(run node2 pvesh delete /nodes/node2/disks/zfs/tank)" "*newest copy of VM 103*exit [!0]*" "the pool is still protected"
is "$(run node2 pvesh delete /nodes/node2/disks/zfs/tank --force 1; run node2 zpool list tank)" "*WARN*newest copy*no such pool*" "until that is forced too"

lab power on node1 && within 120 lab_is_whole
# Not `pvesr copies`, which also lists the set that the repair has left on node2.
kept() { on node1 pvesr diverged list --output-format json | jq -r '.[] | select(.vmid == 101) | .volumes[0].kept'; }
soon 180 "*vm-101-diverged-*" "the old source sets its disk aside" kept
is "$(run node1 pvesm free "$(kept)")" "*diverged data*exit [!0]*" "diverged data is not freed"

on node3 qm set 110 --delete virtio0 > /dev/null && on node3 qm destroy 110 > /dev/null
on node1 pvesr create-local-job 102-1 node3 && on node1 pvesr delete 102-0 && within 120 job_copied_since node1 102-1 0
within 60 lab_says "*node3*" on node3 pvesr copies 102 && lab power off node1
within 60 on node3 jq -e '.nodelist.node1.online == 0' /etc/pve/.members && caught_up node3
is "$(run node3 pvecm leave)" "*newest copy of VM 102*exit [!0]*" "a node with the newest copy does not leave"
