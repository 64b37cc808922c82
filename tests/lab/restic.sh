#!/bin/bash
# The storage type restic in a directory: permissions, retention, jobs, upkeep, and targets that fail.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "$0")/restic-lib.sh"
lab_up 1
vault=/var/lib/vz/target/vault out=$(mktemp)
scramble() { n dd if=/dev/urandom of="$1" bs=1M seek="$2" count="$3" conv=notrunc status=none; } # IMAGE MIB COUNT
count() { archives node1 vault "$1" | wc -l; }
has_no_lock() { [ -z "$(n ls "$repo/locks")" ]; }
without_restic() { run node1 unshare -m bash -c 'type -aP restic | xargs -n 1 mount --bind /dev/null && exec "$@"' bash "$@"; }

# --- the definition ---------------------------------------------------------------------------------
n sh -c 'mkdir /var/lib/vz/target && mount -t tmpfs -o size=100m tmpfs /var/lib/vz/target'
is "$(run node1 pvesm add restic vault --repository $vault)" "*password is required*" "a storage needs a password"
said=$(run node1 pvesm add restic vault --repository rest:http://ada:hush@127.0.0.1:1/ --password x)
[[ $said == *server-secret* && $said != *hush* ]]; ok "credentials in a URL are refused, and not repeated"
is "$(without_restic pvesm add restic vault --repository $vault --password x)" "*install the package restic*" "a missing restic is named"
n pvesm add restic vault --repository $vault --password "$password" --password-saved 1; ok "it is added" || exit
same "$(findings node1 backup-password)" "" "the verdict accepts the confirmation"
is "$(run node1 pvesm add restic other --repository $vault --password other)" "*wrong password*" "another password does not open it"
is "$(run node1 pvesm set vault --password other)" "*wrong password*" "and does not replace the right one"

# --- backups ----------------------------------------------------------------------------------------
add_large_storage && guest_create_idle node1 100 --virtio0 shared:0.1,format=raw --virtio1 large:64,format=qcow2 > /dev/null &&
    disk=$(path_of node1 100 virtio0) && thin=$(path_of node1 100 virtio1) && scramble "$disk" 0 8 && fill node1 "$thin" qcow2 &&
    n sh -c 'mkdir -p /etc/pve/firewall; printf "[OPTIONS]\nenable: 0\n" > /etc/pve/firewall/100.fw' && n vzdump 100 --storage vault --quiet
ok "a VM with two disks is backed up" || exit
first=$(newest node1 vault 100) repo=$(repository $vault 100)
scramble "$disk" 20 1 && n rm -r /var/lib/quorate/restic-trees
is "$(run node1 vzdump 100 --storage vault)" "*uploaded 1.0 MiB*exit 0" "a node without the cache uploads only the change"
is "$(n pvesm extractconfig "$first")" "*name: guest100*" "the configuration can be read"
is "$(run node1 qmrestore "$first" --verify)" "*intact*exit 0" "a backup can be checked"
n qmrestore "$(newest node1 vault 100)" 101 > /dev/null && same_image node1 "$disk" raw "$(path_of node1 101 virtio0)" raw &&
    same_image node1 "$thin" qcow2 "$(path_of node1 101 virtio1)" qcow2 && n cmp /etc/pve/firewall/10{0,1}.fw
ok "a restore has both disks and the firewall"
n qmrestore "$first" 101 --force > /dev/null && n cmp -n 20M "$disk" "$(path_of node1 101 virtio0)" &&
    ! n cmp -s -n 21M "$disk" "$(path_of node1 101 virtio0)"; ok "--force goes back to the older backup"
is "$(run node1 qmrestore vault:backup/vm/100/2020-01-01T00:00:00Z 102)" "*does not exist*" "a missing backup is reported"

n pvesh set "/nodes/node1/storage/vault/content/$first" --notes $'größer,\nprotected' --protected 1
content vault | holds 'length == 2 and (.[0] | .protected == 1 and .notes == "größer,\nprotected")'; ok "notes and protection are set"
is "$(run node1 pvesm free "$first")" "*protected*" "a protected backup is not deleted"
n vzdump 100 --storage vault --quiet && n pvesm prune-backups vault --keep-last 1 > /dev/null 2>&1
same "$(count 100)" 2 "nor pruned"

# --- permissions ------------------------------------------------------------------------------------
n sh -c 'pveum user add ada@pve && pveum acl modify /storage/vault --users ada@pve --roles PVEDatastoreUser'
token=$(n pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
as_ada() { n curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -w ' %{http_code}' "https://127.0.0.1:8006/api2/json$1" "${@:2}"; }
isnt "$(as_ada /nodes/node1/storage/vault/content)" "*vm/100*" "a user does not see the backups of others"
is "$(as_ada "/nodes/node1/vzdump/extractconfig?volume=$first")" "* 403" "or read them"
is "$(as_ada /nodes/node1/storage/vault/verify -X POST)" "* 403" "or verify the storage"
n pveum acl modify /vms/100 --users ada@pve --roles PVEVMUser
is "$(as_ada "/nodes/node1/vzdump/extractconfig?volume=$first")" "*guest100* 200" "VM.Backup lets her read those of her VM"
n pveum acl modify /storage --users ada@pve --roles PVEDatastoreAdmin
is "$(as_ada /storage -d type=restic -d storage=hers -d repository=/srv/hers -d password=x)" "*only root* 403" "only root names a path"

# --- targets that fail ------------------------------------------------------------------------------
before=$(archives node1 vault 100)
n sh -c 'echo wrong > /etc/pve/priv/storage/vault.pw'
is "$(run node1 vzdump 100 --storage vault)" "*storage 'vault'*wrong password*exit 1" "a wrong password fails a backup"
is "$(run node1 qmrestore "$first" 102)" "*wrong password*" "and a restore"
n pvesm set vault --password "$password"
is "$(without_restic vzdump 100 --storage vault)" "*install the package restic*exit 1" "so does a missing restic"

n mount -o remount,ro /var/lib/vz/target
is "$(run node1 vzdump 100 --storage vault)" "*Read-only file system*exit 1" "a read-only target fails a backup"
is "$(run node1 qmrestore "$first" --verify)" "*intact*exit 0" "but can be read"
n mount -o remount,rw /var/lib/vz/target

scramble "$disk" 0 100 && n qm start 100 > /dev/null
is "$(run node1 vzdump 100 --storage vault)" "*Backup of VM 100 failed*space*exit 1" "a full target fails a backup"
is_released node1 100 && has_no_lock; ok "the VM and the repository are released"

slow_backup() {
    run node1 vzdump 100 --storage vault --compare 1 --bwlimit "$1" > "$out" &
    backup=$!
    within 60 grep -q 'virtio0: comparing' "$out"
}
n qm stop 100 > /dev/null && n fallocate -p -o 4M -l 96M "$disk" && n qm start 100 > /dev/null
slow_backup 64
is "$(stock "$repo" prune 2>&1)" "*already locked*" "restic respects the writer's lock"
n kill -KILL "$(worker_pid node1)" "$(helper_pid node1)"; wait "$backup"
within 60 is_released node1 100; ok "a killed backup releases the VM"
slow_backup 1024 && n sh -c 'rm "$0"/locks/*' "$repo"; wait "$backup"
is "$(cat "$out")" "*lock of repository*was removed*exit 1" "a backup that has lost its lock fails"
same "$(archives node1 vault 100)" "$before" "none of these has added or lost a backup"

compactions() { n pvesh get /nodes/node1/tasks --typefilter compact --output-format json; }
used=$(n du -sm "$repo" | cut -f 1) earlier=$(compactions | jq length) # the full target has caused one
n mkdir -p /etc/pve/priv/restic && n sh -c 'echo "{\"compaction-due\":1}" > /etc/pve/priv/restic/vault.json'
compacted() { compactions | holds "length > $earlier and .[0].status == \"OK\""; }
within 180 compacted && [ "$(n du -sm "$repo" | cut -f 1)" -lt $((used - 30)) ]; ok "the weekly compaction frees their packs"
n pvesh create /cluster/backup --id often --schedule '*:*:0/20' --vmid 100 --storage vault --prune-backups keep-last=1
has_new_backup() { [ "$(newest node1 vault 100)" != "${before##*$'\n'}" ]; }
within 120 has_new_backup; ok "a job backs up"
n pvesh delete /cluster/backup/often && within 120 n sh -c '! pgrep -f "[t]ask run UPID:.*:vzdump:"'
stock "$repo" check --read-data > /dev/null && dumps "$repo" virtio0 "$disk" raw; ok "restic checks and dumps the result"

# --- damage -----------------------------------------------------------------------------------------
n qm stop 100 > /dev/null && damage "$repo"
is "$(run node1 qmrestore "$first" 101 --force)" "*cannot read virtio0*damaged*" "a damaged pack fails a restore"
n test -s "$(path_of node1 101 virtio0)"; ok "which leaves the old VM"
is "$(run node1 pvesm verify vault)" "*is damaged*failed for 1 repository*" "verification finds it"
content vault | holds 'all(.verification.state == "failed")'; ok "and marks its backups"
n pvesh create /cluster/backup --id rare --schedule 2099-1-1 --vmid 100 --storage vault
soon 60 vault "the verdict shows that" findings node1 no-backup vmid=100 name
n pvesh delete /cluster/backup/rare
is "$(run node1 vzdump 100 --storage vault)" "*has failed verification: beginning '*.2'*exit 0" "the next backup begins a new repository"
dumps "$repo.2" virtio0 "$disk" raw; ok "which is complete"
lose_pack() { n sh -c 'rm "$(ls -S "$0"/data/*/* | head -n 1)"' "$1"; }
lose_pack "$repo.2"
is "$(run node1 pvesm compact vault)" "*'*.2': backup*lack* data*exit 1" "a compaction records a lost pack"
n vzdump 100 --storage vault --quiet && dumps "$repo.2" virtio0 "$disk" raw && n pvesm compact vault > /dev/null &&
    n pvesm free "$(newest node1 vault 100)" > /dev/null
ok "and succeeds after the next backup"
n pvesm add restic fixed --repository /var/lib/vz/fixed --password "$password" --append-only 1 &&
    n vzdump 100 --storage fixed --quiet && lose_pack "$(repository /var/lib/vz/fixed 100)"
is "$(run node1 vzdump 100 --storage fixed)" "*1 missing or truncated pack*beginning '*.2'*exit 0" "on an append-only storage, a lost pack ends the repository"
dumps "$(repository /var/lib/vz/fixed 100)" virtio0 "$disk" raw && n pvesm remove fixed 2> /dev/null; ok "whose successor is complete"

# --- a reused ID ------------------------------------------------------------------------------------
old=$(archives node1 vault 100)
n qm destroy 100 > /dev/null && n qm create 100 --memory 32 > /dev/null &&
    n vzdump 100 --storage vault --quiet --prune-backups keep-last=1 && n pvesm prune-backups vault --keep-last 2 > /dev/null
is "$(archives node1 vault 100)" "$old"$'\n'"vault:*" "a new VM's retention leaves the backups of an earlier one with its ID"
n pvesm free "$(newest node1 vault 100)" > /dev/null
same "$(archives node1 vault 100)" "$old" "a backup is deleted"
for _ in earlier later; do
    n sh -c 'printf "memory: 32\nsmbios1: uuid=%s\n" "$(cat /proc/sys/kernel/random/uuid)" > /etc/pve/qemu-server/150.conf' &&
        n vzdump 150 --storage vault --quiet && n vzdump 150 --storage vault --quiet --prune-backups keep-last=1 && n qm destroy 150 > /dev/null
done
same "$(archives node1 vault 150 | wc -l)" 2 "VMs without a creation time have a retention of their own too"

# --- a target that another program fills -------------------------------------------------------------
crowded=/var/lib/vz/crowded
crowd() { ! n dd if=/dev/zero of=$crowded/other bs=1M status=none 2> /dev/null; }
n sh -c 'mkdir "$0" && mount -t tmpfs -o size=100m tmpfs "$0"' $crowded &&
    n pvesm add restic crowded --repository $crowded/vault --password "$password" && n qm create 161 --memory 32 > /dev/null &&
    guest_create_idle node1 160 --virtio0 shared:0.02,format=raw > /dev/null && disk=$(path_of node1 160 virtio0) &&
    n vzdump 160 --storage crowded --quiet && scramble "$disk" 0 4 && n qm start 160 > /dev/null
repo=$(repository $crowded/vault 160) pid=$(guest_pid 160)
run node1 vzdump 160 --storage crowded --bwlimit 512 > "$out" &
within 60 grep -q 'virtio0: \(comparing\|incremental\)' "$out" && crowd &&
    monitor node1 160 'qemu-io -d virtio0/virtio-backend "write -q -P 8 3M 64k"' > /dev/null
wait $!
is "$(cat "$out")" "*Backup of VM 160 failed*space*exit 1" "a target that another program fills fails a running backup"
is "$(run node1 vzdump 160 161 --storage crowded)" "*Backup of VM 160 failed*space*Backup of VM 161 failed*space*exit 1" "and the next ones"
is_released node1 160 && has_no_lock && [ "$(guest_pid 160) $(n qm status 160)" = "$pid status: running" ]; ok "the VM runs on, and no lock stays"
is "$(run node1 qmrestore "$(newest node1 crowded 160)" --verify)" "*intact*exit 0" "the earlier backup can be read"
n rm $crowded/other && n vzdump 160 161 --storage crowded --quiet && dumps "$repo" virtio0 "$disk" raw && n pvesm verify crowded > /dev/null
ok "backups work again once there is space"

# --- a cluster that is rebuilt under its old name -----------------------------------------------------
destroyed() { stock $crowded/vault/catalog snapshots --json | jq -r '.[] | select(any(.tags[]; startswith("destroyed="))) | .tags[]' | grep -o 'vm-[0-9]*' | xargs; }
n qm stop 160 > /dev/null && n rm "$disk" /etc/pve/qemu-server/16{0,1}.conf && n pvesm remove crowded 2> /dev/null &&
    n pvesm add restic crowded --repository $crowded/vault --password "$password" &&
    n qmrestore "$(newest node1 crowded 161)" 161 > /dev/null && n vzdump 161 --storage crowded --quiet --prune-backups keep-last=1
ok "a rebuilt cluster restores one VM, and backs it up"
same "$(destroyed), $(archives node1 crowded 160 | wc -l)" ", 2" "the VM that awaits its restore does not count as destroyed, and keeps its backups"
n qm destroy 161 > /dev/null && n qm create 162 --memory 32 > /dev/null && n vzdump 162 --storage crowded --quiet
same "$(destroyed)" vm-161 "one that this cluster destroys does"

n sh -c '! grep -rq "$0" /var/log/pve /var/log/quorate /etc/pve/storage.cfg' "$password"; ok "no log has the password"
rm -f "$out"
