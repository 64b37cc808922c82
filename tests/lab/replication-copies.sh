#!/bin/bash
# The list of a VM's copies, a job's status without a replica, and the restore of diverged data.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/notify-lib.sh
. "$(dirname "$0")/notify-lib.sh"
lab_up 3 --profile steady
receiver_start
add_webhook node1 hook && on node1 pvesh set "$NOTIFY/matchers/default-matcher" --target hook

images=/var/lib/vz/images/100
quiet() { on "$@" > /dev/null; }
# label NODE TEXT: as if the running VM wrote it to both disks
label() { on "$1" sh -c "for n in 0 1; do printf $2 | dd of=$images/vm-100-disk-\$n.raw conv=notrunc,fsync status=none; done"; }
labels() { on "$1" head -qc 3 $images/vm-100-disk-{0,1}.raw; }
copies() { on node3 pvesr copies 100 --output-format json | jq -r "$1"; }
summary() { copies 'map("\(.node) \(.kind) \(.state)\(if .online == 1 then "" else " offline" end)") | join(", ")'; }
last_set() { copies "map(select(.node == \"$1\").name // empty) | last"; }
restore() { on node3 pvesr diverged restore "$@" 2>&1; }
status() { on "$1" pvesr status 2> /dev/null; }

guest_create_idle node1 100 --virtio0 local:0.01 --virtio1 local:0.01 > /dev/null
quiet node1 pvesr create-local-job 100-0 node2 --schedule 'sun 3:00'
within 60 on node1 pvesr run 100-0
during 3 job_has node1 100-0 '."replica-problem" == null'
ok "a job is OK from the end of its run"
soon 30 "node1 disks current, node2 replica current" "a third node lists the copies of a stopped VM" summary
same "$(copies 'map(.size / 1048576 | floor) | unique[]')" 20 "with their size"
is "$(on node3 pvesr copies 999 2>&1)" "*VM 999 does not exist*" "an unknown VM is refused"

quiet node1 pvesr disable 100-0
on node2 rm $images/vm-100-disk-1.raw
soon 30 "*replica on node 'node2': *vm-100-disk-1*" "a deleted replica is not OK" status node1
job_has node1 100-0 '.state == "degraded"'
ok "in the API either"
quiet node1 pvesr enable 100-0
soon 60 "* OK" "and is replaced outside of the schedule" status node1

# --- a failover
quiet node1 ha-manager add vm:100
within 90 ha_has_started node1 100 && label node1 one
soon 30 "node1 disks current, node2 replica older*" "the replica of a running VM is older" summary
lab power off node1
within 180 ha_has_started node2 100 && label node2 two
soon 30 "*node 'node1' is offline" "a job whose target is dead is not OK" status node2
same "$(findings node3 replication job=100-0)" replication/unusable "the verdict reports it"
soon 30 "node2 disks current, node1 replica * offline*" "the failed node's disks are listed" summary
daemons restart cfsd node3
soon 60 "node2 disks current, node1 replica * offline*" "also when the status keys are lost" summary
lab power on node1
within 120 lab_is_whole && within 120 on node2 pvesr run 100-0
soon 60 "node2 disks current, node1 replica older, node1 set-aside diverged*" "they are set aside" summary
name=$(last_set node1)
within 90 has_received "(tostring | contains(\"restore $name\"))"
ok "with a notification"

# --- restores that are refused
is "$(restore "$name")" "*shut it down first*" "a running VM is not switched"
is "$(restore diverged-100-1)" "*no node reports*" "nor to an unknown set"
quiet node2 qm stop 100
soon 90 "*vm:100 (node2, stopped)*" "the VM stops" on node2 ha-manager status
quiet node3 pveum user add ada@pve
token=$(on node3 pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
as_ada() { on node3 curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -w ' %{http_code}' "https://127.0.0.1:8006/api2/json$1" "${@:2}"; }
soon 10 "* 403" "the list needs a right" as_ada '/cluster/copies?vmid=100'
quiet node3 pveum acl modify /vms/100 --users ada@pve --roles PVEVMUser
soon 10 "*$name* 200" "which a VM's user has" as_ada '/cluster/copies?vmid=100'
is "$(as_ada /nodes/node1/restore-diverged -d "name=$name")" "* 403" "who cannot restore"
quiet node2 qm resize 100 virtio0 32M
quiet node2 qm set 100 --virtio2 local:0.01
is "$(restore "$name")" "*no data for the disk*disk-2*" "a set that lacks a disk is refused"
quiet node2 qm disk unlink 100 --idlist virtio2 --force 1
within 60 on node2 pvesr run 100-0

# --- a restore that fails halfway through each of its two rounds of renames
fail_at() {
    on node1 mount --bind "$images/$1" "$images/$1"
    is "$(restore "$name")" "*incomplete, repeat it*" "a restore fails at $1"
    on node1 umount "$images/$1"
    is "$(on node1 qm config 100)" "*lock: rollback*" "the VM stays locked"
    ! labels node1 > /dev/null 2>&1
    ok "and has no full set of mixed disks"
}
fail_at vm-100-disk-1.raw
fail_at "vm-100-diverged-${name##*-}-1.raw"
is "$(on node1 pvesr diverged discard "$name" 2>&1)" "*is being restored*" "the rest of the set is not discarded"
soon 60 "*vm:100 (node1, stopped)*" "HA leaves the locked VM alone" on node2 ha-manager status
quiet node1 qm unlock 100
during 10 ha_says node2 'vm:100 (node1, stopped)'
ok "and the unlocked one, while it is to stay stopped"
quiet node1 ha-manager set vm:100 --state started
within 180 ha_has_started node2 100
same "$(labels node2)" twotwo "a start returns it to its previous disks"
quiet node2 qm stop 100
soon 90 "*vm:100 (node2, stopped)*" "the VM stops there" on node2 ha-manager status
within 60 on node2 pvesr run 100-0
same "$(on node1 head -qc 3 "$images/vm-100-diverged-${name##*-}"-{0,1}.raw)" oneone "the next run completes the set again"
fail_at "vm-100-diverged-${name##*-}-1.raw"
is "$(restore "$name")" "*continuing*is on node 'node1'*" "a repeated restore completes"
same "$(labels node1)" oneone "the VM has the diverged data"
isnt "$(on node1 qm config 100)" "*size=32M*" "and its size"
soon 90 oneone "which is replicated" labels node2
soon 60 "node1 disks current*node2 replica current*node2 set-aside diverged" "the previous disks are set aside" summary
quiet node1 qm start 100
within 90 ha_has_started node1 100
ok "HA starts the VM there"

# --- and back
quiet node1 qm stop 100
soon 90 "*vm:100 (node1, stopped)*" "the VM stops again" on node1 ha-manager status
is "$(restore "$(last_set node2)")" "*is on node 'node2'*" "the restore is undone"
is "$(labels node2) $(on node2 qm config 100)" "twotwo *size=32M*" "with the data and size from before"
soon 90 twotwo "which is replicated too" labels node1
is "$(restore "$(last_set node2)")" "*its previous disks were set aside as*" "a set on the VM's own node is restored"
same "$(labels node2)" oneone "with its data"
