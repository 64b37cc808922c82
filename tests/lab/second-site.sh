#!/bin/bash
# Follows docs/guide/second-site.md. node1 is site A. node2 and node3 are site B, and node2 also runs the append-only server.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "$0")/restic-lib.sh"
rclone=$(command -v "${RCLONE:-rclone}") || lab_skip "rclone is not installed"
lab_up 3 --no-cluster --clocks
[ -s "$(lab guest-image)/initrd-qga.img" ] || lab_skip "the guest has no agent: install qemu-guest-agent"
served=/var/lib/vz/restic
b() { on node2 "$@"; }
recover() { run node2 pvesm recover site-a --target-storage tank:local,big:only3 --target-bridge vmbr7:vmbr0 "$@"; }
vms_at_b() { b sh -c 'ls /etc/pve/nodes/*/qemu-server' | sed -n 's/\.conf$//p' | sort | xargs; }
at_a() { n sh -c 'qm list; ls /etc/pve/qemu-server; find /var/log/pve/tasks -type f | sort'; }
idle() { guest_create_idle node1 "$1" --virtio0 tank:0.01,format=raw --net0 virtio,bridge=vmbr7 "${@:2}" > /dev/null; }
backs_up_tomorrow() { n vzdump 101 --storage offsite --quiet && [ "$(date -d "$(newest node1 offsite 101 | sed 's|.*/||')" +%s)" -gt $((EPOCHSECONDS + 3600)) ]; }
is_allowed() { [[ $(recover --dry-run 1 --vmid 100) != *"still arrive"* ]]; }

{
    n pvecm create site-a --link0 10.77.0.1 && b pvecm create site-b --link0 10.77.0.2 && caught_up node1 node2 &&
        on node3 pvecm add --token "$(b pvecm token)" --link0 10.77.0.3 && caught_up node3 &&
        n ip link add vmbr7 up type bridge && n pvesm add dir tank --path /var/lib/vz/tank --content images &&
        n pvesm add dir big --path /var/lib/vz/big --content images &&
        b pvesm add dir only3 --path /var/lib/vz/only3 --content images --nodes node3
} > /dev/null 2>&1
ok "two clusters" || exit

# --- site A backs up --------------------------------------------------------------------------------
b sh -c 'mkdir -p "$1"; setsid "$0" serve restic --config "" --addr 10.77.0.2:8000 --append-only --user site-a --pass secret "$1" \
    > "$1.log" 2>&1 &' "$rclone" $served && within 60 n curl -so /dev/null http://10.77.0.2:8000/
server=(--repository rest:http://10.77.0.2:8000/site-a --password "$password" --username site-a --server-secret secret)
n pvesm add restic offsite "${server[@]}" --append-only 1; ok "site A adds the server" || exit

# 100 has an agent and starts second, 101 first, and 102 on another node. 103 is stopped, 104 destroyed, and 105 has a reused ID.
guest_create node1 100 --virtio0 tank:0.05,format=raw --agent 1 --startup order=2 \
    --args "$(guest_boot 100 qga=1 | sed 's/initrd\.img/initrd-qga.img/')" > /dev/null &&
    idle 101 --startup order=1,up=3 && idle 102 --virtio0 big:0.01,format=raw && idle 103 && idle 104 && idle 105 --name earlier &&
    fill node1 "$(path_of node1 101 virtio0)" raw &&
    n sh -c 'qm start 100 && qm start 101 && qm start 102 && vzdump 104 105 --storage offsite --quiet && qm destroy 104 && qm destroy 105' > /dev/null &&
    within 10 idle 105 --name later && guest_write 100 "paid 17 EUR"
ok "site A has VMs" || exit
n pvesh create /cluster/backup --id offsite --schedule 2099-1-1 --all 1 --storage offsite --config-storage offsite &&
    n sh -c 'pvesh set /cluster/backup/offsite --schedule "$(date -d "+10 seconds" "+%F %T")"'
soon 300 '*"last-result":"OK"*' "its job backs them up" n pvesh get /cluster/backup/offsite --output-format json
soon 300 '*"config":*' "and the configuration, in a task of its own" n cat /etc/pve/backup-success.json
is "$(run node1 vzdump 100 --storage offsite --rehearse 1)" "*starting the rehearsal*exit 0" "a backup can rehearse itself"

# --- a rehearsal at site B --------------------------------------------------------------------------
b pvesm add restic site-a "${server[@]}" --read-only 1; ok "site B adds the storage read-only" || exit
same "$(backups node2 site-a)" "$(backups node1 offsite)" "and lists the same backups"
is "$(run node2 pvesm recover site-a --dry-run 1)" "*no active storage 'tank'*nothing was changed*exit 1" "a missing storage is found"
is "$(run node2 pvesm recover site-a --dry-run 1 --vmid 101 --target-storage local)" "*no bridge 'vmbr7'*exit 1" "so is a missing bridge"
b sh -ec 'pveum user add ada@pve; pveum acl modify /vms --users ada@pve --roles PVEVMAdmin; pveum acl modify /storage --users ada@pve --roles PVEDatastoreAdmin'
token=$(b pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
said=$(b curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" https://127.0.0.1:8006/api2/json/nodes/node2/storage/site-a/recover \
    -d dry-run=1 -d vmid=101 -d target-storage=local -d target-bridge=vmbr7:vmbr0)
soon 60 "*vmbr0, SDN.Use*" "and a missing permission for it" b pvenode task log "$(jq -r .data <<< "$said")"
before=$(at_a) boot=$(guest_boot_id 100) && b touch /run/mark
is "$(recover --rehearse 1 --vmid 100)" "*the rehearsal passed for 1 VM of cluster 'site-a'*exit 0" "a rehearsal passes"
is "$(recover --rehearse 1 --vmid 101 --rehearse-timeout 5)" "*the rehearsal failed for VM 101*exit 1" "but not without an agent"
same "$(vms_at_b)$(b find $served -newer /run/mark)" "" "it leaves no VM, and writes nothing to the server"
same "$(at_a) $(guest_boot_id 100)" "$before $boot" "site A is untouched"

# --- what a backup does not show --------------------------------------------------------------------
hook=/var/lib/vz/snippets/hook
n sh -ec 'pvesm set local --content images,snippets,iso,backup; mkdir -p "${0%/*}"; printf "#!/bin/sh\n" > "$0"; chmod +x "$0"' $hook &&
    idle 106 --hookscript local:snippets/hook && n sh -c 'qm start 106 && vzdump 106 --storage offsite --quiet' > /dev/null
is "$(recover --dry-run 1 --vmid 106)" "*nothing was changed*VM 106 would not start without 'local:snippets/hook'*exit 1" "a missing hook script is found"
n sh -c 'qm stop 106 && qm destroy 106 && vzdump 103 --storage offsite --quiet' > /dev/null
is "$(recover --dry-run 1)" "*VM 106 is skipped: it was destroyed*" "a destruction is recorded"
n qmrestore "$(newest node1 offsite 106)" 106 > /dev/null && n vzdump 103 --storage offsite --quiet
is "$(recover --dry-run 1)" "*VM 106 would not start*" "and withdrawn when the VM is restored"
n sh -c 'qm destroy 106 && vzdump 103 --storage offsite --quiet' > /dev/null

# --- site A is lost ---------------------------------------------------------------------------------
n pvesh create /cluster/backup --id often --schedule '*:*:0/30' --vmid 101 --storage offsite
soon 120 '*"last-result":"OK"*' "site A keeps backing up" n pvesh get /cluster/backup/often --output-format json
is "$(recover)" "*--site-is-off*'site-a'*exit [!0]*" "a recovery needs the confirmation"
is "$(recover --site-is-off site-c)" "*no backups of cluster 'site-c'*" "with the right name"
is "$(recover --site-is-off site-a)" "*still arrive*allowed from 20*exit 1" "and is refused while backups arrive"
# Cluster time follows a stepped clock with a delay, so the first backups may still be of today.
n pvesh delete /cluster/backup/often && within 120 n sh -c '! pgrep -f "[t]ask run UPID:.*:vzdump:"' &&
    lab clock node1 86400 && within 120 backs_up_tomorrow &&
    n qm set 101 --name forged > /dev/null && backs_up_tomorrow && lab power off node1
ok "site A sends a backup of tomorrow, and is destroyed"
is "$(recover --site-is-off site-a)" "*dated in the future*still arrive*exit 1" "that delays the recovery"
lab clock node2 1260 && lab clock node3 1260 && within 120 is_allowed; ok "by at most 20 minutes"

b qm create 103 --memory 32 > /dev/null
is "$(recover --site-is-off site-a)" "*nothing was changed*VM 103*another VM with that ID*exit 1" "an ID that is taken is refused"
same "$(vms_at_b)" 103 "before anything changes"
b qm destroy 103 > /dev/null
said=$(recover --site-is-off site-a)
is "$said" "*VM 101 runs*waiting 3 s*VM 100 runs*VM 102 runs on node 'node3'*recovered 5 VMs*exit 0" "one command starts the VMs in order"
is "$said" "*VM 104 is skipped: it was destroyed*" "without the destroyed one"
same "$(vms_at_b)" "100 101 102 103 105" "the others exist"
same "$(guest_read 100)" "paid 17 EUR" "with their data"
is "$(b qm status 103) $(b qm config 105) $(b qm config 101)" "*stopped*name: later*name: guest101*bridge=vmbr0*" \
    "a stopped VM stays stopped, a reused ID has its last VM, and the backup of tomorrow is ignored"
same "$(lab history --overlaps 100)" "" "no VM ran twice"
is "$(recover --site-is-off site-a)" "*nothing is left to do*exit 0" "a repeated recovery changes nothing"
is "$(recover --site-is-off site-a --vmid 104)" "*recovered 1 VM*exit 0" "a destroyed VM is recovered on request"
b sh -c 'qm stop 101 && qm destroy 101 && pvesh set /cluster/options --bwlimit restore=128' > /dev/null
out=$(mktemp)
recover --site-is-off site-a > "$out" &
recovery=$!
within 120 grep -q 'VM 101 runs' "$out" &&
    b sh -c 'kill -KILL $(pgrep -n -f "^quorate task run UPID:.*:siterecover:") && qm stop 101' > /dev/null
wait "$recovery"
rm "$out"
is "$(b qm config 101)" "*lock: live-restore*" "a recovery is interrupted during a copy"
is "$(recover --site-is-off site-a)" "*VM 101: continue*VM 101 runs*recovered 1 VM*exit 0" "and is continued"
is_unlocked node2 101 && b qemu-io -U -r -f raw -c 'read -q -P 51 5M 2M' "$(path_of node2 101 virtio0)"; ok "until the copy is complete"
b pvecm fetch-backup site-a /run/site-a.tar > /dev/null
is "$(b tar -xOf /run/site-a.tar etc/pve/jobs.cfg)" "*vzdump: offsite*" "site A's configuration is there too"

# --- site B backs up --------------------------------------------------------------------------------
b pvesm add restic own "${server[@]}" --append-only 1 && b vzdump 101 --storage own --quiet
is "$(b ls $served/site-a | xargs)" "*site-a-vm-101-*site-b-vm-101-*" "site B backs up into a repository of its own"

# --- site B's clocks are fast for one backup --------------------------------------------------------
set_clocks() { lab clock node2 "$1" && lab clock node3 "$1"; }
is_dated_ahead() { b vzdump 101 --storage own --quiet && [ "$(date -d "$(newest node2 own 101 | sed 's|.*/||')" +%s)" -gt $((EPOCHSECONDS + 90000)) ]; }
is_incremental_today() { [[ $(b vzdump 101 --storage own 2>&1) == *"incremental since"*"$(date -u -d '+1260 seconds' +%F)"T* ]]; }
set_clocks 180000 && within 120 is_dated_ahead && set_clocks 1260 && within 120 is_incremental_today
ok "later backups are incremental again"
