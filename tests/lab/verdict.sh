#!/bin/bash
# One verdict for commands and /metrics, the same sentences for a terminal and a pipe, and accepted findings. verdict.sh BUILD [short]
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/notify-lib.sh
. "$(dirname "$0")/notify-lib.sh"
lab_up 3

verdict() { on "${2:-node1}" pvecm verdict --all 1 --output-format json | jq -r "$1"; } # FILTER [NODE]
finding() { findings node1 "$@"; }
terminal() { on node1 script -qec "$*" /dev/null | tr -d '\r'; }
metric() { scrape node2 "$token" | sed -n 's/^quorate_verdict{.*state="\(.*\)"} 1$/\1/p'; }
accept_warnings() {
    on node1 pvecm accept-finding "$(verdict '[.findings[] | select(.severity == "warning" and (.accepted | not)).id] | join(",")')" --reason lab 2> /dev/null
    [ "$(verdict .level)" = safe ]
}
token=$(metrics_token node1)

within 120 accept_warnings; ok "with the lab's warnings accepted, the cluster is safe" || exit
soon 60 safe "/metrics of another node agrees" metric
soon 60 "*Safe, apart from * accepted risks. The cluster survives the loss of any one node.?A failover takes up to * s." \
    "so does the status on a terminal" terminal ha-manager status
is "$(on node1 ha-manager status)" "quorum OK*admission *survive*lrm node1 (*lrm node2 (*" "a pipe gets the lines of Proxmox VE"

guest_create_idle node1 100 --virtio0 local:0.01 > /dev/null && on node1 qm start 100 > /dev/null
soon 60 "*VM 100 would not restart if node1 fails: it is not protected by HA*Run: ha-manager protect 100*at risk*" \
    "the doctor names an unprotected VM" terminal pvecm doctor
prints_the_same() { diff <(terminal "$@") <(on node1 "$@" 2>&1); }
for command in "pvecm doctor" "ha-manager safety" "ha-manager what-if --fail node2,node3" "ha-manager history"; do
    # shellcheck disable=SC2086 # its words
    within 60 prints_the_same $command; ok "$command prints the same to a pipe"
done
soon 60 at-risk "and /metrics follows" metric
is "$(scrape node2 "$token")" '*quorate_verdict_kinds{*kind="vm-unprotected",severity="warning"} 1*' "with the kind"
is "$(on node1 pvecm verdict --evidence 1)" "* 100 *running on node1, * s ago*" "the verdict lists its evidence on request"
unit node1 stop quorate-lrmd && on node1 sh -c 'kill -KILL "$(cat /run/qemu-server/100.pid)"' && unit node1 start quorate-lrmd
soon 60 "qm start 100" "a VM that has crashed is named, also if no daemon has seen that" finding vm-down command
on node1 qm start 100 > /dev/null
same "$(finding vm-down)" "" "until it runs"
soon 60 100 "and is unprotected again" finding vm-unprotected vmid
is "$(on node1 pvecm accept-finding vm-unprotected --reason ' ' 2>&1)" "*reason*must not be empty*" "accepting needs a reason"
is "$(on node1 pvecm accept-finding vm-unprotected 0123456789 --reason x 2>&1; finding vm-unprotected accepted)" \
    "*no finding has the ID or kind '0123456789'*?-" "an unknown ID accepts nothing"
is "$(on node1 curl -sk -w ' %{http_code}' -H "Authorization: PVEAPIToken=$token" -d findings=vm-unprotected -d reason=x \
    https://127.0.0.1:8006/api2/json/cluster/verdict/accepted)" "* 403" "an auditor cannot accept"
on node1 pvecm accept-finding "$(finding vm-unprotected id)" --reason 'a "test" VM'
is "$(on node1 pvecm verdict)" '*accepted * (vm-unprotected)*Accepted by root@pam on *: a "test" VM*' "a finding is accepted with its reason"

soon 60 0 "all facts are known" verdict .unknown
is "$(on node1 ha-manager add vm:100 2>&1)" "WARN: VM 100 would not restart if node1 fails: its disk is only on that node. Run: ha-manager protect 100" \
    "a warning is one plain sentence"
soon 60 "local-disk -" "the new finding is not accepted" finding vm-stays-down cause accepted
soon 60 "!(*vm-unprotected*)" "the acceptance ends with its finding" on node1 cat /etc/pve/priv/accepted-findings.json
on node1 pvecm reopen-finding no-config-backup
same "$(finding no-config-backup accepted)" - "a finding is reopened"

if [ "${2:-}" = short ]; then
    on node1 rm /etc/pve/priv/accepted-findings.json && on node1 pveum user delete prometheus@pve; ok "the records are removed"
    exit
fi

# --- each command ends its finding
is "$(finding no-backup-job command)" "pvesm add nfs *" "a local disk needs a storage outside its node"
on node1 pvesm add dir nas --path /mnt/shared/nas --shared 1 --content backup
for kind in no-config-backup config-not-backed-up vm-stays-down no-backup-job watchdog-untested; do
    own=("$kind")
    [ $kind != watchdog-untested ] || own+=(node=node1)
    soon 60 "@(pvesh|ha-manager) *" "$kind has a command" finding "${own[@]}" command
    on node2 sh -c "$lab_said" > /dev/null 2>&1; ok "it succeeds: $lab_said"
    within 120 node_has_booted node1
    soon 120 "" "and ends the finding" finding "${own[@]}"
done

# --- backups that would not bring the data back
on node1 sh -ec 'qm create 160 --memory 32 --virtio0 local:0.01; vzdump 160 --storage local
    pvesh create /cluster/backup --id weak --vmid 160 --schedule yearly --storage local' > /dev/null 2>&1
soon 60 backup-on-same-node "a backup beside its disk is a finding" finding backup-on-same-node vmid=160
on node1 pvesm add dir offsite --path /mnt/shared/offsite --shared 1 --content backup && on node1 pvesh set /cluster/backup/weak --storage offsite
soon 60 "Run its backup job*" "a job to a shared storage does not end it" finding backup-on-same-node vmid=160 remedy
on node1 vzdump 160 --storage offsite --quiet
soon 60 "" "a backup there does" finding backup-on-same-node vmid=160
on node1 sh -ec 'rm /var/lib/vz/dump/vzdump-qemu-160-*; mv /mnt/shared/offsite/dump /mnt/shared/offsite/away; pvesm set offsite --prune-backups keep-last=9'
soon 60 offsite "an erased storage is noticed" finding no-backup vmid=160 name
on node1 sh -ec 'rm -rf /mnt/shared/offsite/dump; mv /mnt/shared/offsite/away /mnt/shared/offsite/dump; pvesm set offsite --prune-backups keep-last=8'
soon 60 "" "and so is the return of its backups" finding no-backup vmid=160
on node1 sh -ec 'truncate -s -1 /mnt/shared/offsite/dump/vzdump-qemu-160-*.vma; pvesm set offsite --prune-backups keep-last=6'
soon 60 offsite "a truncated archive does not count" finding no-backup vmid=160 name
on node1 sh -ec 'cd /mnt/shared/offsite/dump; truncate -s 0 vzdump-qemu-160-*.vma; vzdump 160 --storage offsite --quiet
    zstd -q --rm "$(ls vzdump-qemu-160-*.vma | tail -n 1)"; pvesm set offsite --prune-backups keep-last=5'
has_backup() { [ -z "$(finding no-backup vmid=160)" ]; }
within 60 has_backup && during 25 has_backup; ok "one that another program has compressed does"
on node1 sh -ec 'pvesm free "$(pvesm list offsite --vmid 160 | grep -o "^offsite:[^ ]*zst")"' > /dev/null
soon 60 "no-backup*" "an older, empty one does not" finding no-backup vmid=160
on node1 vzdump 160 --storage offsite --quiet
on node1 pvesm set offsite --disable 1 2> /dev/null
soon 60 "pvesm set offsite --disable 0" "a backup on a disabled storage is a finding" finding backup-storage-disabled vmid=160 command
on node1 pvesm set offsite --disable 0
soon 60 "" "until the storage is enabled" finding backup-storage-disabled vmid=160
on node1 sh -ec 'for vmid in 161 162; do
        qm create $vmid --memory 32 --virtio0 local:0.01; vzdump $vmid --storage offsite; qm destroy $vmid; sleep 1
        qm create $vmid --memory 32 --virtio0 local:0.01; vzdump $vmid --storage offsite
    done
    pvesh create /cluster/backup --id reused --vmid 161,162 --schedule yearly --storage offsite
    newest() { pvesm list offsite --vmid "$1" | cut -d " " -f 1 | grep : | sort | tail -n 1; }
    pvesm free "$(newest 161)"; rm "$(pvesm path "$(newest 162)")"; pvesm set offsite --prune-backups keep-last=7' > /dev/null 2>&1
soon 60 "*161?162" "the backup of an earlier VM with the same ID does not count" finding no-backup vmid
on node1 sh -ec 'qm destroy 161 --purge 1; qm destroy 162 --purge 1' > /dev/null
on node1 sh -ec 'pvesm add restic own --repository /var/lib/vz/own --password secret-enough; pvesh set /cluster/backup/weak --storage own' > /dev/null 2>&1
soon 60 backup-on-same-node "a restic directory on the system disk does not count as shared" finding backup-on-same-node vmid=160
on node1 sh -ec 'pvesh set /cluster/backup/weak --storage offsite; pvesm remove own' > /dev/null 2>&1
on node1 qm set 160 --virtio0 local:160/vm-160-disk-0.raw,backup=0 > /dev/null
soon 60 backup-without-disks "so is a backup without disks" finding backup-without-disks vmid=160
on node1 qm destroy 160 --purge 1 > /dev/null && on node1 pvesm remove offsite
within 120 accept_warnings; ok "the cluster is safe again"
is "$(on node1 ha-manager safety)" "The VMs under HA survive the loss of any one node." "safety is one sentence"

# --- stale facts
schedd=$(daemon_pid node3 quorate-schedd)
on node3 kill -STOP "$schedd"
soon 120 "*node3 quorate-schedd [1-9]*" "a stale report is shown with its age" finding stale-report node daemon age
same "$(verdict '"\(.level) \(.promise)"')" "unknown null" "and nothing is promised"
is "$(on node1 pvecm accept-finding stale-report --reason x 2>&1)" "*cannot accept*" "it cannot be accepted"
soon 60 unknown "/metrics agrees" metric
on node3 kill -CONT "$schedd"
soon 120 safe "the earlier acceptances have outlasted that" verdict .level
unit node3 stop quorate-schedd
soon 15 node3 "a daemon that has exited makes its node's facts unknown at once" finding stale-report/disks node
sleep 20 # longer than an acceptance outlasts its finding
unit node3 start quorate-schedd
soon 120 safe "and ends no acceptance" verdict .level

# --- a replica that no job updates
on node1 pvesr disable 100-0 2> /dev/null
soon 60 "100 node? 100-0 [1-9]*" "a disabled job is a finding" finding replication-disabled vmid target job age
on node1 sh -c "$(finding replication-disabled command)"
soon 60 "" "which its command ends" finding replication-disabled

on node1 sh -ec 'pvesr update 100-0 --schedule hourly; ha-manager set vm:100 --max-loss 1800' > /dev/null 2>&1
soon 60 "100 3600 1800" "a max-loss below the job's interval is a finding" finding max-loss-below-schedule vmid age limit
on node1 ha-manager set vm:100 --max-loss auto

# --- rights
on node1 sh -ec 'pveum role add NodeAudit --privs Sys.Audit; pveum user add eve@pve; pveum acl modify / --users eve@pve --roles NodeAudit'
secret=$(on node1 pveum user token add eve@pve ci --privsep 0 --output-format json | jq -r .value)
on node1 qm create 150 --memory 32 > /dev/null
soon 60 "*150*" "a VM without a backup is a finding" finding no-backup-job vmid
is "$(on node1 curl -sk -H "Authorization: PVEAPIToken=eve@pve!ci=$secret" https://127.0.0.1:8006/api2/json/cluster/verdict)" \
    '!(*VM 150*)"level"!(*VM 150*)' "which a user without VM.Audit does not see"
on node1 qm destroy 150 > /dev/null

# --- an acceptance does not cover the next fault of the same kind
lab power off node3
soon 120 node3 "a node fails" finding node-down/ node
same "$(verdict .level)" trouble "which is trouble"
on node1 pvecm accept-finding node-down --reason repair; ok "that is accepted"
same "$(finding quorum-at-risk/ nodes accepted)" "node1,node2 -" "its consequence is not"
lab power on node3
soon 180 "!(*node-down*)" "the acceptance ends by itself when the node returns" on node1 cat /etc/pve/priv/accepted-findings.json
soon 120 safe "those about that node have outlasted its reboot" verdict .level

# --- a damaged record
on node1 sh -c 'echo "{" > /etc/pve/priv/accepted-findings.json'
is "$(finding acceptances-unknown reason)" "*accepted-findings.json is damaged" "a damaged record is a finding"
is "$(on node1 pvecm accept-finding no-notification --reason x 2>&1; on node1 cat /etc/pve/priv/accepted-findings.json)" "*is damaged*{" \
    "and is not overwritten"
