#!/bin/bash
# HA VMs with replicas run again after ordinary events: disks that are replaced by hand, a removed storage, and a blackout.
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
copies_lab_up 3

image() { echo "/var/lib/vz/images/$1/vm-$1-disk-0.raw"; }
compact() { on "$1" sh -c 'qemu-img convert -U -O raw "$0" "$0.new" && mv "$0.new" "$0"' "$(image "$2")"; } # NODE VMID
runs_on() { within 120 guest_runs_on "$1" "$2" && within 60 ha_has_started "$2" "$1"; }                   # VMID NODE
is_flagged() { on node3 cat "/etc/pve/ha/branches/$1" | holds '.replaced == true'; }
is_stopped() { ha_says node3 "vm:$1 (node1, stopped" && guest_is_nowhere "$1"; }

on node1 pvesm add dir old --path /var/lib/vz/old --content images > /dev/null && caught_up node2 node3
for vmid in 100 101 102 103 104 105; do
    storage=$([ $vmid = 104 ] && echo old || echo local) vm_create node1 $vmid && on node1 qm start $vmid > /dev/null && vm_write node1 $vmid 11
    on node1 pvesr create-local-job $vmid-0 node2 --schedule yearly > /dev/null 2>&1
    on node1 ha-manager add vm:$vmid --max-loss unlimited 2> /dev/null
done
for vmid in 100 101 102 103 104 105; do runs_on $vmid node1 && run_job node1 $vmid-0 && vm_write node1 $vmid 22; done
for vmid in 100 101 103; do on node1 qm stop $vmid > /dev/null; done
for vmid in 100 101 103; do within 60 is_stopped $vmid; done

# --- disks that are replaced by hand -------------------------------------------------------------
compact node1 100
is "$(on node1 qm start 100 2>&1)" "*WARN*unknown origin*diverged data*" "qm start warns of a compacted image"
runs_on 100 node1 && run_job node1 100-0
same "$(content_of node2 100 disk)/$(content_of node2 100 diverged)" 22/11 "the VM runs on it, and its replica is kept"

run_job node1 101-0 && on node1 mv "$(image 101)" /var/lib/vz/101.raw
within 60 lab_says '*cannot use its disks on node1*' on node3 ha-manager explain vm:101
on node1 qemu-img convert -O raw /var/lib/vz/101.raw "$(image 101)" && within 60 is_flagged 101 && is_stopped 101
ok "a stopped VM stays on its node while its image is converted, although its replica has all writes"
is "$(on node3 ha-manager set vm:101 --state started 2>&1)" "*unknown origin*" "ha-manager set warns too"
runs_on 101 node1
ok "and starts it there"

compact node1 102 && on node1 pkill -KILL -F /run/qemu-server/102.pid
soon 90 "*node1: pvesr accept-copy 102*" "an automatic start waits, and explain prints the command" on node3 ha-manager explain vm:102
guest_is_nowhere 102 && on node1 pvesr accept-copy 102 && runs_on 102 node1
same "$? $(content_of node1 102 disk)" "0 22" "which starts it from the replaced disk"
on node1 ha-manager remove vm:100 && on node1 ha-manager remove vm:101 && on node1 ha-manager remove vm:102

compact node1 103 && within 60 is_flagged 103
ok "the cluster records that the disk of a stopped VM was replaced"

# --- a removed storage ---------------------------------------------------------------------------
on node1 qm disk move 104 virtio0 local --format raw > /dev/null && run_job node1 104-0 && within 60 jobs_rest node1
on node1 qm set 104 --delete unused0 > /dev/null && within 30 on node1 pvesm remove old && caught_up node2 node3
ok "a storage is removed that a replica still has an image on"

# --- a blackout, after which node1 stays off -----------------------------------------------------
on node1 ha-manager set vm:105 --max-loss 50 2> /dev/null && run_job node1 105-0
for node in node1 node2 node3; do lab power off $node; done
sleep 50 # the length of the blackout
lab power on node2; lab power on node3
recovered() { on node2 ha-manager end-grace > /dev/null 2>&1; guest_runs_on 105 node2; }
within 180 recovered
same "$? $(content_of node2 105 disk)" "0 22" "a blackout does not count towards max-loss"
runs_on 104 node2
same "$? $(content_of node2 104 disk)" "0 22" "a VM is recovered without the removed storage"
within 60 ha_says node2 'vm:103 (node1, recovery-held'
ok "a VM does not leave its replaced disk when its node fails"
lab power on node1
within 120 is_stopped 103 && on node1 qm start 103 > /dev/null 2>&1 && runs_on 103 node1
same "$? $(content_of node1 103 disk)" "0 22" "and starts from it when the node is back"
within 90 run_job node2 104-0
ok "the job of the other VM continues"

# --- the replica that a stopped VM was recovered to is replaced ----------------------------------
run_job node1 103-0 && on node1 qm stop 103 > /dev/null && within 60 is_stopped 103 && run_job node1 103-0 && lab power off node1
within 120 ha_says node3 'vm:103 (node2, stopped' && compact node2 103
is "$(on node2 qm start 103 2>&1)" "*WARN*after the recovery*" "an image that the VM has not used yet can be compacted too"
runs_on 103 node2
same "$? $(content_of node2 103 disk)" "0 22" "and the VM starts from it"
