#!/bin/bash
# ha-manager protect: refusals change nothing, a second run neither, an interrupted one continues, and a power cut confirms the verdict.
. "$(dirname "$0")/lib.sh"

idle() { on node1 qm create "$1" --memory 32 --startup down=1 "${guest_idle[@]}" "${@:2}" > /dev/null; }
protect() { on node3 ha-manager protect "$@" 2>&1; }
stored() { on node1 cat /etc/pve/replication.cfg /etc/pve/ha/resources.cfg 2> /dev/null; }
reports_replica() { on node3 pvesh get /nodes/node3/storage/small/status --output-format json | holds '.used >= 24 * 1048576'; }
as_user() { curl -ks -H "$token" -X POST "${url%/}/api2/json/nodes/node1/qemu/$1/protect"; }

lab_up 3 --profile steady
on node1 sh -c 'mkdir -p /var/lib/vz/template/iso && truncate -s 1M /var/lib/vz/template/iso/setup.iso'
for node in node1:64 node2:8 node3:64; do
    on "${node%:*}" sh -c "mkdir /var/lib/vz/small && mount -t tmpfs -o size=${node#*:}m small /var/lib/vz/small"
done
on node1 pvesm add dir small --path /var/lib/vz/small --content images
idle 100 --virtio0 local:0.01 --virtio1 shared:0.001 --start 1
idle 101 --virtio0 shared:0.001 --ide2 local:iso/setup.iso,media=cdrom --start 1
idle 102 --virtio0 small:0.03
idle 103 --virtio0 local:0.001,replicate=0 --net0 virtio,bridge=vmbr7 --hostpci0 0000:7f:1f.7
idle 104 --virtio0 local:0.01 --start 1
on node1 dd if=/dev/urandom of=/var/lib/vz/small/images/102/vm-102-disk-0.raw bs=1M count=24 conv=notrunc status=none
pid=$(guest_pid 100)

# --- before any change ----------------------------------------------------------------------------
soon 60 "*plan: create replication job 100-0 to node2*state started*dry run*" "a dry run prints the plan" protect vm:100 --dry-run 1
is "$(on node3 ha-manager protect 100 --dry-run 1 2>&1 > /dev/null)" "hint: VM 100 has no backup*" "standard error reports a missing backup"
! said=$(protect 103); ok "a VM that cannot be recovered is refused"
for reason in replicate=0 vmbr7 hostpci0; do is "$said" "cannot protect VM 103*node2: *$reason*" "for $reason"; done
is "$(protect 102 --target node2)" "*node2: storage 'small' has room for*needs 24*" "so is a target without room"
is "$(protect 999)" "*VM 999 does not exist*" "an unknown VM"
is "$(protect 100 --schedule never)" "*schedule: *" "and a bad schedule"

url=$(lab url node1)
on node1 pveum user add ada@pve
token=$(on node1 pveum user token add ada@pve all --privsep 0 --output-format json |
    jq -r '"Authorization: PVEAPIToken=\(."full-tokenid")=\(.value)"')
on node1 pveum role add Some --privs VM.Audit && on node1 pveum acl modify / --users ada@pve --roles Some
for privilege in Sys.Audit Sys.Console VM.Replicate Datastore.AllocateSpace; do
    soon 10 "*Permission check failed*$privilege*" "it needs $privilege" as_user 100
    on node1 pveum role modify Some --privs $privilege --append 1
done
same "$(stored)" "" "none of this has changed anything"

# --- running VMs ----------------------------------------------------------------------------------
soon 10 "*UPID:node1:*haprotect*" "these rights suffice" as_user 100
within 90 ha_has_started node1 100; ok "for a VM with a local and a shared disk"
before=$(stored)
is "$(protect 100)" "*nothing to change*VM 100 is protected*restarts on node2*" "a second run gives the verdict"
same "$(stored) $(guest_pid 100)" "$before $pid" "and changes nothing; the VM has kept its process"
is "$(protect 100)" "*hint: *protect 100 --storage-loss relocate*" "it offers to recover from a failed local storage"
is "$(protect 100 --storage-loss relocate)" "*plan: set storage-loss to relocate*is protected*" "which is planned"
is "$(on node1 ha-manager config)" "*storage-loss relocate*" "and set"
isnt "$(protect 100)" "*storage-loss*" "and then no longer offered"
is "$(protect 101)" "*needs no replication*WARN: *is ejected*plan: *VM 101 is protected*" "a local ISO is reported first"
on node1 pvesr create-local-job 104-5 node3 --disable 1 && on node1 ha-manager add 104 --state ignored --max-loss 0
is "$(protect 104)" "*max-loss*use --sync 1*" "max-loss 0 needs a synchronous job"
is "$(protect 104 --sync 1)" "*enable replication job 104-5*VM 104 is protected*node3 and loses no completed write" \
    "an existing job and resource are used"
is "$(protect 100 --sync 1)" "*make job 100-0 synchronous*VM 100 is protected*no completed write" "a running job becomes synchronous"

# --- a stopped VM, and an interruption --------------------------------------------------------------
is "$(protect 102 --dry-run 1)" "*job 102-0 to node3*state stopped*" "the target with room is chosen"
on node1 pvesr create-local-job 102-7 node2 --disable 1
is "$(protect 102 --target node2)" "cannot protect*storage 'small' has room for*" "a job without a replica needs room too"
on node1 pvesr create-local-job 102-0 node3 --rate 1 --disable 1
upid=$(as_user 102 | jq -r .data)
soon 60 "*job 102-0: *transferred*" "the task shows the progress" on node1 pvesh get "/nodes/node1/tasks/$upid/log"
on node1 pvesh delete "/nodes/node1/tasks/$upid"
isnt "$(stored)" "*vm: 102*" "it is stopped before the resource exists"
is "$(protect 102)" "*replica on node3 is complete*VM 102 stays stopped*" "the next run continues"

# --- two tasks at once: node3 has room for one more replica -----------------------------------------
on node2 mount -o remount,size=64m /var/lib/vz/small
for n in 1 2; do
    on "node$n" sh -c "qm create 11$n --memory 32 --virtio0 small:0.03 && pvesr create-local-job 11$n-0 node3 --rate 1 --disable 1 &&
        dd if=/dev/urandom of=/var/lib/vz/small/images/11$n/vm-11$n-disk-0.raw bs=1M count=24 conv=notrunc status=none" > /dev/null
done
caught_up node1 node3 && within 60 reports_replica
said=$(protect 111 --target node3 & protect 112 --target node3; wait)
is "$said" "*cannot protect VM 11?: node3: storage 'small' has room for*" "one of two concurrent tasks is refused"
is "$said" "*VM 11? stays stopped*" "and the other one succeeds"
same "$(on node3 pvesr list | grep -ci '^11.*yes')" 1 "only one job is enabled"
is "$(protect 102 --dry-run 1)" "*nothing to change*" "a complete replica needs no more room"

lab power off node1 > /dev/null
within 120 guest_runs_on 100 node2 && within 60 guest_runs_on 104 node3 && within 60 guest_runs_on 101 node2 node3
ok "after a power cut the VMs run where it was predicted"
isnt "$(lab history 102)" "*node*" "the stopped VM has never run"
same "$(lab history --overlaps)" "" "no VM ran twice"
