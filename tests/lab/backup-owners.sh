#!/bin/bash
# Whose retention deletes a backup, running a job now, the nightly verification, and a full storage.
# backup-two-clusters.sh has two real clusters on one storage.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "$0")/restic-lib.sh"
lab_up 1
small=/var/lib/vz/small
owners() { content "$1" | jq -r 'map(.owner) | sort | join(" ")'; }
run_job() { run node1 pvesh create "/cluster/backup/$1/run"; }
advice() { n sh -c 'cat $(ls -t /var/log/pve/tasks/*/*:vzdump:* | head -n 1)' | sed -n "s/.*$1.*run: //p"; }

n sh -c 'mkdir "$0" && mount -t tmpfs -o size=64m tmpfs "$0"' $small &&
    n pvesm add restic chunks --repository /mnt/shared/chunks --password "$password" --prune-backups keep-last=1 &&
    n pvesm add restic small --repository $small/vault --password "$password" --prune-backups keep-last=1 &&
    n pvesm add dir files --path /var/lib/vz/files --content backup --prune-backups keep-last=1 && n qm create 100 --memory 32 > /dev/null
ok "storages and a VM are added" || exit

# --- retention --------------------------------------------------------------------------------------
n vzdump 100 --storage files --quiet && n vzdump 100 --storage files --quiet --prune-backups keep-all=1 &&
    n sh -c 'sed -i "/backup owner/d" /var/lib/vz/files/dump/*.log'
n vzdump 100 --storage chunks --quiet && n vzdump 100 --storage chunks --quiet --prune-backups keep-all=1 && repo=$(repository /mnt/shared/chunks 100) &&
    tag=$(stock "$repo" snapshots --json | jq -r '.[0].tags[] | select(startswith("cluster="))') && stock "$repo" tag --quiet --remove "$tag" > /dev/null
for storage in files chunks; do
    same "$(owners $storage)" "unknown unknown" "$storage: two backups are like those of 0.5.0"
    n pvesh create /cluster/backup --id long --schedule yearly --vmid 100 --storage $storage --prune-backups keep-last=2 &&
        n pvesh create /cluster/backup --id short --schedule yearly --vmid 100 --storage $storage --enabled 0
    is "$(run_job long)" "*backed up 1 VM*exit 0" "a job is run now"
    n pvesh get /cluster/backup/long --output-format json | holds '."last-result" == "OK" and ."last-run" > 0'; ok "and records that run"
    n vzdump 100 --storage $storage --quiet && is "$(run_job long)$(run_job short)$(run_job short)" "*exit 0*exit 0*exit 0" "also if it is disabled"
    same "$(owners $storage)" "job:long job:long job:short manual unknown unknown" "its retention deletes only its own backups"
    command=$(advice 'without a recorded job') && n sh -c "$command" > /dev/null
    same "$(owners $storage)" "job:long job:long job:short manual unknown" "the command in its log prunes those without a job"
    n pvesm prune-backups $storage > /dev/null && n pvesh delete /cluster/backup/long && n pvesh delete /cluster/backup/short
    is "$(run node1 vzdump 100 --storage $storage)" "*2 backups of the deleted job 'long'*--owner job:long*pruned 1 backup*exit 0" \
        "a manual backup prunes the manual ones, and names those of a deleted job"
    same "$(owners $storage)" "job:long job:long job:short manual unknown" "the storage's retention has spared the job with its own"
done
n pvesh create /cluster/backup --id broken --schedule yearly --vmid 100 --dumpdir /missing
is "$(run_job broken)" "*1 of 1 backups failed*/missing*exit [1-9]*" "a run that fails is an error"
n pvesh delete /cluster/backup/broken
is "$(run_job broken)" "*does not exist*exit [1-9]*" "and so is a job that does not exist"

# --- another cluster's backup in the same second ----------------------------------------------------
own=$(newest node1 chunks 100) id=$(stock "$repo" snapshots --json | jq -r 'max_by(.time).id')
n cp "$repo/snapshots/$id" /var/lib/vz/snapshot && stock "$repo" tag --quiet --remove "$tag" --add cluster=ab "$id" > /dev/null &&
    n mv /var/lib/vz/snapshot "$repo/snapshots/$id"
theirs=$(content chunks | jq -r '.[] | select(.owner == "cluster:ab").volid')
is "$theirs $(archives node1 chunks 100 | grep -cx "$own")" "$own-???????? 1" "another cluster's backup of that second gets a suffix"
is "$(run node1 vzdump 100 --storage chunks)" "*1 backup of another cluster*removing backup '$own'*exit 0" "the retention deletes this cluster's"
is "$(run node1 qmrestore "$theirs" --verify)" "*intact*exit 0" "and the other one keeps working under its name"

# --- an earlier VM with the ID ----------------------------------------------------------------------
n qm destroy 100 > /dev/null && n qm create 100 --memory 32 > /dev/null
for storage in files chunks; do
    n vzdump 100 --storage $storage --quiet
    content $storage | holds 'sort_by(.ctime) | (.[:-1] | all(."other-vm" == 1)) and (.[-1] | has("other-vm") | not)'
    ok "$storage: the list marks the backups of an earlier VM"
done
earlier=$(archives node1 files 100 | head -n 1)
is "$(n pvesm list files 2>&1)" "*'$earlier' is a backup of an earlier VM*" "and so does the command"
declare -A replaced=([files]=$(newest node1 files 100) [chunks]=$(newest node1 chunks 100))
is "$(run node1 qmrestore "$earlier" 100 --force)" "*of another VM*exit 0" "the earlier VM is restored over the present one"
for storage in files chunks; do
    n vzdump 100 --storage $storage --quiet
    same "$(content $storage | jq -r '.[] | select(."other-vm" == 1).volid')" "${replaced[$storage]}" \
        "$storage: the replaced VM's backup is kept, and now the only one that is marked"
done

# --- damage that a sync sees, and a storage that takes no backups -----------------------------------
guest_create_idle node1 102 --virtio0 shared:0.002,format=raw > /dev/null &&
    n dd if=/dev/urandom of="$(path_of node1 102 virtio0)" bs=1M count=2 conv=notrunc status=none &&
    n pvesm add restic source --repository /mnt/shared/source --password "$password" && n vzdump 102 --storage source --quiet &&
    n pvesm add restic a-copy --repository /mnt/shared/a-copy --password "$password" && damage "$(repository /mnt/shared/source 102)"
is "$(run node1 pvesm sync source a-copy)" "*of storage 'source' is damaged*exit 1" "a sync names a corrupt source"
is "$(run node1 vzdump 102 --storage source)" "*has failed verification*exit 0" "and the next backup does not build on it"
n pvesm set a-copy --read-only 1; ok "a storage becomes read-only"
job_advice() { n pvecm verdict --all 1 --output-format json | jq -r '.. | select(.kind? == "no-backup-job" and .vmid == 102) | .command'; }
soon 30 "*--storage [!a]*" "the verdict advises no job for a read-only storage" job_advice
n sh -c 'qm destroy 102 --purge && pvesm remove a-copy && pvesm remove source' > /dev/null

# --- the nightly verification -----------------------------------------------------------------------
state=/etc/pve/priv/restic/chunks.json
n pvesm set chunks --delete prune-backups --append-only 1 && missed=$(n cat $state | jq -c '."verification-night" = 1') &&
    n sh -c 'echo "$1" > "$0"' $state "$missed"

# --- a full storage ---------------------------------------------------------------------------------
guest_create_idle node1 101 --virtio0 shared:0.025,format=raw > /dev/null && disk=$(path_of node1 101 virtio0)
for _ in 1 2 3; do
    n dd if=/dev/urandom of="$disk" bs=1M count=24 conv=notrunc status=none && log=$(run node1 vzdump 101 --storage small)
done
is "$log" "*No space left*compacting the storage*Finished Backup*exit 0" "a backup that meets a full storage compacts it, and continues"
dumps "$(repository $small/vault 101)" virtio0 "$disk" raw; ok "it has the disk"
n sh -c 'dd if=/dev/zero of="$0" bs=64k status=none 2> /dev/null' $small/other
is_full() { n pvesh get /nodes/node1/storage/small/status --output-format json | holds '.avail == 0'; }
within 60 is_full
is "$(run node1 vzdump 101 --storage small)" "*compacting it first*Finished Backup*exit 0" "also if there is no space for a lock"
n test -s $small/vault/catalog/reserve/space; ok "and the reserve for that is there again"

verified() { content chunks | jq -r 'map(.verification.state) | unique | join(" ")'; }
soon 90 ok "an append-only storage is verified after a missed night" verified
n pvesm remove small 2> /dev/null; n umount $small
