#!/bin/bash
# pvesr verify finds a damaged replica, and the next run repairs it. replica-verification.sh has the other cases.
# shellcheck disable=SC2016 # the host expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3

image=/var/lib/vz/images/100/vm-100-disk-0.raw
verify() { on node1 pvesr verify 100-0 2>&1; echo "exit $?"; }

guest_create_idle node1 100 --virtio0 local:0.01,format=raw > /dev/null && on node1 qemu-io -f raw -c 'write -q -P 1 0 8M' $image &&
    on node1 qm start 100 && on node1 pvesr create-local-job 100-0 node2 --schedule yearly && within 120 job_copied_since node1 100-0 0
ok "a VM has a replica" || exit
is "$(verify)" "*matches its source*exit 0" "which matches"

# A failing disk changes no timestamp.
on node2 sh -ec 'touch -r "$0" /run/mtime; printf ! | dd of="$0" bs=1 seek=4194404 conv=notrunc,fsync status=none; touch -r /run/mtime "$0"' $image
is "$(verify)" "*differs from its source*exit [!0]*" "one damaged byte is found"
job_has node1 100-0 '."verify-state" == "differs"'; ok "the status shows that"
within 120 on node1 pvesr run 100-0
same "$(on node2 cksum $image)" "$(on node1 cksum $image)" "the next run repairs it"
is "$(on node2 sh -c 'tail -c +4194405 "${0%/*}"/*diverged* | head -c 1' $image)" "!" "what it has overwritten is kept"
is "$(on node2 pvesr diverged list | tr -d '\n')" "!(*[{\"]*)" "its list has no JSON"
is "$(on node2 pvesr diverged list)" "*kept as*diverged-100-*vm-100-disk-0*vm-100-diverged-*" "but a row for each volume"
diverged_findings() { findings node3 diverged-data node; }
soon 30 node2 "it is a finding" diverged_findings
on node2 sh -c 'pvesr diverged export "$(pvesr diverged list | grep -om1 "diverged-100-[0-9]*")" /var/lib/vz/out && rm -r /var/lib/vz/out'
soon 30 "" "until it is exported" diverged_findings
on node2 sh -c 'pvesr diverged list | grep -o "diverged-100-[0-9]*" | sort -u | xargs -n1 pvesr diverged discard'
is "$(verify)" "*matches its source*exit 0" "and it matches again"

on node1 sh -c 'cd /etc/pve && mkdir -p priv/operations && : > ha/branches/100 && echo {} | tee replica-verification/100-0 > priv/operations/999'
is "$(findings node1 damaged-record name)" "*branches/100?*operations/999?*100-0*" "damaged records are reported"
on node1 rm /etc/pve/priv/operations/999 && within 120 on node1 pvesr run 100-0 && job_has node1 100-0 '."verify-state" == "failed"' &&
    verify > /dev/null && job_has node1 100-0 '."verify-state" == "ok"' && on node1 test -s /etc/pve/ha/branches/100
ok "a run and a verification rewrite them"
