#!/bin/bash
# pvecm shutdown: the order across nodes, the last replication, running tasks, and nodes that return late or never.
# No guest here reacts to the power button.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
# shellcheck source=tests/lab/cluster-shutdown-lib.sh
. "$(dirname "$0")/cluster-shutdown-lib.sh"
copies_lab_up 3
on node1 pvesh set /cluster/options --ha profile=steady,grace=0,shutdown_policy=migrate --delete ha.tolerance

guest_create_idle node1 100 --startup order=1,up=4,down=2 > /dev/null
vm_create node2 101 --startup order=2,down=2
vm_create node3 102 --startup order=3,down=2
guest_create_idle node1 103 --onboot 1 > /dev/null
guest_create_idle node2 104 > /dev/null
on node1 ha-manager add vm:100 && on node2 qm start 101 && on node3 ha-manager add vm:102 --max-loss unlimited &&
    on node1 qm start 103 && within 90 ha_has_started node1 100 && within 90 guest_runs_on 102 node3 &&
    on node2 pvesr create-local-job 101-0 node1 --sync 1 && on node3 pvesr create-local-job 102-0 node1 --schedule yearly &&
    run_job node3 102-0 && within 90 job_in_sync node2 101-0 && within 60 jobs_rest node3
ok "four VMs run, two of them under HA" || exit
disk_options() { on node1 sh -c 'tr "\0" "\n" < "/proc/$(cat /run/qemu-server/100.pid)/cmdline"' | grep virtio0 | grep -v ^fd=; }
disk_before=$(disk_options)

is "$(on node2 pvecm shutdown --dry-run 1)" "1. stop VM 103 *2. stop VM 102 *3. stop VM 101 *4. stop VM 100 *: node1 node2 node3" \
    "a dry run lists the order"
is "$(on node2 pvecm shutdown --timeout 1 2>&1)" "*timeout*minimum*" "a timeout that is too short is refused"
on node1 pveum user add ups@pve && on node1 pveum acl modify / --users ups@pve --roles PVEAuditor
token=$(on node1 pveum user token add ups@pve nut --privsep 0 --output-format json | jq -r .value)
post() { on node1 curl -sk -H "Authorization: PVEAPIToken=ups@pve!nut=$token" -d dry-run=1 https://127.0.0.1:8006/api2/json/cluster/shutdown; }
soon 30 "*Sys.PowerMgmt*" "an auditor is refused" post
on node1 pveum role add Power --privs Sys.PowerMgmt && on node1 pveum acl modify / --users ups@pve --roles Power &&
    on node1 pveum acl modify /vms --users ups@pve --roles NoAccess
soon 30 '*"vms":\[\]*' "the plan hides VMs that the caller may not audit" post
on node1 pveum acl modify /nodes/node2 --users ups@pve --roles NoAccess
soon 30 "*/nodes/node2*Sys.PowerMgmt*" "the privilege is needed on every node" post
shutdown_has node1 '.state == "none"' && is_armed node1; ok "none of that has changed anything"

# --- with a backup and a migration in progress, and a call on every node ----------------------------
vm_write node2 101 11 && vm_write node3 102 22
on node1 qm monitor 103 'qemu-io -d virtio0/virtio-backend "write -q -P 1 0 16M"' > /dev/null
on node1 pvesm set shared --content images,backup
on node1 vzdump 103 --storage shared --bwlimit 16 > /dev/null 2>&1 &
on node1 qm migrate 100 node2 --online --bwlimit 8 > /dev/null 2>&1 &
within 60 lab_says "*lock: backup*" on node1 qm config 103 && within 60 lab_says "*node2*" nodes_of 100
ok "a backup and a migration are in progress"
begin_shutdown node1 &
begin_shutdown node2
is "$(on node2 qm start 104 2>&1)" "*the cluster is shutting down*" "no VM starts any more"
output=$(on node3 pvecm shutdown); ok "a further call joins the shutdown"
echo "# ${output//$'\n'/$'\n# '}"
is "$output" "*node1: VM 100: has shut down*" "and prints the progress of all nodes"
isnt "$output" "*@(time is up|may lack|not disarmed)*" "without a failure"
within 120 all_off node1 node2 node3; ok "all nodes are off" || exit
wait
in_order end 103 102 101 && [ "$(lab history --json 100 | jq '.[0].end_ms')" -gt "$(last_ms 101 end)" ]
ok "the VMs have stopped in reverse order"

power_on node2 node1
within 120 guest_runs_on 101 node2; ok "with two nodes, the first VMs start"
same "$(content_of node1 101 disk)/$(content_of node1 102 disk)" 11/22 "the replicas have the last writes"
during 15 guest_is_nowhere 102 && guest_is_nowhere 103; ok "the missing node's VM does not fail over, and later VMs wait for it"
is "$(on node1 pvecm shutdown-status)" "*waiting up to * s for node3*State: starting*" "the status names that node"
same "$(findings node1 shutdown/)" shutdown "and the verdict reports the startup"
power_on node3
within 120 is_up node1 && within 60 is_armed node1 && within 60 ha_has_started node3 102 && within 60 ha_has_started node1 100
ok "when it is back, HA is armed" || exit
in_order start 100 101 102 103 && (($(last_ms 101 start) - $(last_ms 100 start) >= 4000)); ok "the VMs have started in order, with the delay"
same "$(nodes_of 101)/$(nodes_of 102)/$(nodes_of 103)/$(nodes_of 104)" "node2 node2/node3 node3/node1 node1/" \
    "each once and on its node, and the stopped VM not at all"
same "$(disk_options)" "$disk_before" "an HA VM has the disk options that HA gives it"
within 90 job_in_sync node2 101-0; ok "the synchronous job is in sync again"

# --- a node does not return -------------------------------------------------------------------------
vm_write node3 102 33 && begin_shutdown node1 --wait 5 && within 120 all_off node1 node2 node3 && power_on node1 node2
within 180 guest_runs_on 102 node1 && within 60 guest_runs_on 103 node1; ok "after the wait, HA recovers the VM of a missing node"
same "$(content_of node1 102 disk)" 33 "with its last write"
power_on node3 && within 120 is_up node3 && guest_runs_on 102 node1; ok "and that node does not start it later"
same "$(lab history --overlaps)" "" "no VM ran twice"
