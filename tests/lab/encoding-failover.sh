#!/bin/bash
# D9: files in another encoding keep their last good version, also on a node that has rebooted since, so VMs fail over.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3

guest_create_idle node1 100 --virtio0 shared:0.01,format=raw > /dev/null && guest_create_idle node1 101 --virtio0 local:0.01,format=raw > /dev/null &&
    guest_create_idle node2 102 --virtio0 shared:0.01,format=raw > /dev/null &&
    on node1 sh -ec 'pvesr create-local-job 101-0 node2; ha-manager add 100; ha-manager add 101
        ha-manager rules add node-affinity pair --nodes node1:2,node2:1 --strict 1 --resources vm:100,vm:101' > /dev/null 2>&1 &&
    within 90 ha_has_started node1 100 && within 90 ha_has_started node1 101 && within 60 job_copied_since node1 101-0 0
ok "two HA VMs run, one with a replica" || exit

files=(storage.cfg replication.cfg datacenter.cfg ha/resources.cfg ha/rules.cfg)
digests() { on node3 sh -c 'cd /etc/pve && sha256sum "$@"' - "${files[@]}"; }
on node1 sh -ec 'cd /etc/pve; echo "vm: 102" >> /run/more
    for file; do cp "$file" /run/text; [ "$file" != ha/resources.cfg ] || { echo; cat /run/more; } >> /run/text; iconv -t UTF-16 /run/text > "$file"; done' - "${files[@]}"
ok "an editor saves five files as UTF-16, and adds a resource"
caught_up node3 && before=$(digests)
lab power off node2 && lab power on node2 && within 120 node_has_booted node2 && within 60 lab_is_whole && caught_up node2
ok "node2 reboots"

lab power off node1
within 180 guest_runs_on 100 node2; ok "the VM on shared storage fails over, by its rule"
within 180 guest_runs_on 101 node2; ok "and so does the replicated one"
guest_is_nowhere 102; ok "the new resource does not apply"
is "$(on node2 qm start 102 2>&1)" "*storage.cfg*UTF-8*iconv*" "a start names the cause"
guest_runs_on 102 node2; ok "and succeeds"
same "$(digests)" "$before" "the files are as they were saved"
