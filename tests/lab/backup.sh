#!/bin/bash
# Backup and restore on one node: the format against a second implementation, a running VM, retention, partial and
# damaged archives, untrusted configurations, and a scheduled job. Faults of a cluster are in backup-faults.sh.
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup-lib.sh"
. "$(dirname "$0")/sizes-lib.sh"
lab_up 1 --profile steady --storage large
n() { on node1 "$@"; }
dump=/var/lib/vz/dump work=/var/lib/vz/work
n mkdir -p $work
volumes() { n pvesm list local --content images; }
config_of() { n qm config "$1" | sed "s,$1/vm-$1-\(disk-.\)\?,,"; } # without the names of volumes

# --- a stopped VM: there and back -----------------------------------------------------------------
n qm create 100 --name web --memory 32 "${guest_idle[@]}" --bios ovmf --efidisk0 local:1 --tpmstate0 local:1,version=v2.0 \
    --scsi0 local:0.01 --virtio0 local:0.01,format=qcow2 --scsi1 local:0.01,backup=0 --ide2 local:cloudinit \
    --net0 virtio,bridge=vmbr0 --description $'two\nlines: 100%' > /dev/null
fill node1 "$(path_of node1 100 scsi0)" raw && fill node1 "$(path_of node1 100 virtio0)" qcow2 &&
    n sh -c 'echo state | dd of="$0" conv=notrunc status=none' "$(path_of node1 100 tpmstate0)" &&
    n sh -c 'mkdir -p /etc/pve/firewall && printf "[OPTIONS]\nenable: 0\n" > /etc/pve/firewall/100.fw'
ok "a VM with raw, qcow2, EFI and TPM disks"
is "$(run node1 vzdump 100 --compress zstd --notes-template '{{guestname}} on {{node}}\n{{vmid}}')" \
    "*Starting Backup of VM 100 (qemu)*creating vzdump archive '$dump/vzdump-qemu-100-*.vma.zst'*100% (*/s, 0s left*archive file size: *Finished Backup of VM 100 (00:00:*Backup job finished successfully*exit 0" \
    "vzdump backs it up, with progress, rate and time left" || exit 1
first=$(newest node1 local 100) file=$dump/${first##*/}
same "$(n cat "$file.notes")" $'web on node1\n100' "the archive has its notes"
is "$(n cat "${file%.vma.zst}.log")" "*INFO: archive SHA-256: $(n sha256sum "$file" | cut -c 1-64)*Finished Backup*" "and a log with its SHA-256"
is "$(n zstd -lv "$file" 2>&1)" "*Check: XXH64*" "and zstd's checksum"
unpack node1 "$first" $work/x; ok "a second implementation reads it"
same "$(n ls $work/x | xargs)" "drive-efidisk0.raw drive-scsi0.raw drive-tpmstate0-backup.raw drive-virtio0.raw qemu-server.conf qemu-server.fw" "with the disks that belong in it"
same_image node1 $work/x/drive-virtio0.raw raw "$(path_of node1 100 virtio0)" qcow2 &&
    n cmp $work/x/drive-scsi0.raw "$(path_of node1 100 scsi0)"; ok "as the VM sees them"
same "$(n pvesm extractconfig "$first")" "$(n cat $work/x/qemu-server.conf)" "extractconfig prints the stored configuration"
is "$(n cat $work/x/qemu-server.conf)" "*#qmdump#map:virtio0:drive-virtio0:local:qcow2:*" "which has the map lines"

is "$(run node1 qmrestore "$first" 101 --unique --cores 2)" "*progress 100% (*/s, 0s left*exit 0" "qmrestore restores it under another ID"
for disk in scsi0:raw virtio0:qcow2 efidisk0:raw tpmstate0:raw; do
    same_image node1 "$(path_of node1 100 ${disk%:*})" ${disk#*:} "$(path_of node1 101 ${disk%:*})" ${disk#*:}
    ok "${disk%:*} is identical"
done
same "$(diff <(config_of 100) <(config_of 101) | sed -n 's/^> \([a-z0-9]*\):.*/\1/p' | grep -vx meta | xargs)" \
    "cores description net0 smbios1 vmgenid" "only the override, the comment and the identifiers differ"
is "$(n cat /etc/pve/qemu-server/101.conf /etc/pve/firewall/101.fw)" "#two*#scsi1%3A local%3A100/*enable: 0" "the excluded disk is a comment, and the firewall file is restored"
is "$(run node1 bash -o pipefail -c 'vzdump 100 --stdout | gzip -1 | qmrestore - 102 --storage shared')" "*exit 0" "an archive goes through a pipe"
n cmp "$(path_of node1 100 scsi0)" "$(path_of node1 102 scsi0)"; ok "and arrives on another storage"

# --- a failed restore leaves the old VM intact ------------------------------------------------------
before=$(n cat /etc/pve/qemu-server/101.conf; volumes)
n sh -c 'cd "$1" && zstd -qdc "$0" > plain.vma && head -c -512 plain.vma > cut.vma && head -c -4 "$0" > cut.vma.zst &&
    cp "$0" sum.vma.zst && printf xxxx | dd of=sum.vma.zst bs=1 seek=$(($(stat -c %s "$0") - 4)) conv=notrunc status=none' "$file" $work
is "$(run node1 qmrestore $work/cut.vma 101 --force)" "*unable to restore VM 101 - the archive is @(truncated|incomplete)*exit 1" "a truncated archive is refused"
is "$(run node1 qmrestore $work/cut.vma.zst 101 --force)" "*truncated*exit 1" "so is one without its last bytes"
is "$(run node1 qmrestore $work/sum.vma.zst 103)" "*damaged*checksum*exit 1" "and one with a wrong checksum"
same "$(n cat /etc/pve/qemu-server/101.conf; volumes; n ls /etc/pve/qemu-server/103.conf 2> /dev/null)" "$before" "the old VM is intact, and no volume or VM is left"
n vzdump 101 --quiet --dumpdir $work && plain=$(n sh -c 'ls "$0"/vzdump-*.vma' $work)
is "$(run node1 qmrestore "$plain" --verify)" "*intact (its SHA-256 matches*exit 0" "--verify accepts an uncompressed archive"
n sh -c 'printf x | dd of="$0" bs=1 seek=20000 conv=notrunc status=none' "$plain"
is "$(run node1 qmrestore "$plain" --verify)" "*SHA-256 is not the one in its log*exit 1" "and finds one changed byte of disk data"
is "$(run node1 qmrestore "$first" 101)" "*already exists*exit 1" "an existing VM is replaced only with --force"
old=$(volume_of node1 101 scsi0)
n qm set 101 --sata0 local:0.01 > /dev/null && kept=$(volume_of node1 101 sata0)
is "$(run node1 qmrestore "$first" 101 --force)" "*exit 0" "which works"
same "$(volume_of node1 101 unused0) $(volumes | grep -c "^$old ")" "$kept 0" "replaced disks are deleted, and others become unused"

# Meanwhile, a sparse disk with data beyond 2 TiB.
{ guest_create_sparse node1 120 2049 raw && n bash -o pipefail -c 'vzdump 120 --stdout | qmrestore - 121'; } > /dev/null 2>&1 &
large=$!

# --- the archive is untrusted input -----------------------------------------------------------------
n sh -c 'pveum user add ada@pve && pveum acl modify /vms/200 --users ada@pve --roles PVEVMAdmin &&
    pveum acl modify /vms/101 --users ada@pve --roles PVEVMUser &&
    pveum acl modify /storage/local --users ada@pve --roles PVEDatastoreUser'
token=$(n pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
as_ada() { n curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -w ' %{http_code}' "https://127.0.0.1:8006/api2/json$1" "${@:2}"; }
# restore_as_ada LINES: an archive with these lines in its configuration
restore_as_ada() {
    n sh -c '"$0" create "$(printf "$1")" drive-scsi0="$2" > "$3"' "$vma" "scsi0: local:1/vm-1-disk-0.raw\n$1\n#qmdump#map:scsi0:drive-scsi0:local:raw:" \
        $work/x/drive-efidisk0.raw $dump/vzdump-qemu-200-2020_01_01-00_00_00.vma
    as_ada /nodes/node1/qemu -d vmid=200 -d archive=local:backup/vzdump-qemu-200-2020_01_01-00_00_00.vma
}
before=$(volumes)
for line in 'args: -S' 'hookscript: local:snippets/x' 'serial0: /dev/ttyS0' 'hostpci0: 00:02.0' 'sata0: /etc/shadow' \
    "sata0: $(volume_of node1 100 scsi0)" 'ide0: shared:iso/a.iso,media=cdrom' 'net0: virtio,bridge=vmbr0' 'ARGS = -S'; do
    is "$(restore_as_ada "$line")" "* 403" "a user cannot restore '$line'"
done
is "$(restore_as_ada 'sata0: local:0,import-from=/etc/shadow')" "*cannot import* 500" "nor import a file"
is "$(restore_as_ada 'cores: many')" "*option 'cores' is invalid* 500" "an invalid value is refused"
is "$(as_ada /nodes/node1/qemu -d vmid=200 -d "archive=$first")" "*/vms/100, VM.Backup* 403" "the archive of another VM cannot be read"
is "$(as_ada /nodes/node1/qemu -d vmid=200 -d "archive=$file")" "* 403" "nor one by its path"
is "$(as_ada /nodes/node1/vzdump -d vmid=100)" "*/vms/100, VM.Backup* 403" "another VM cannot be backed up"
is "$(as_ada /nodes/node1/vzdump -d vmid=101 -d prune-backups=keep-last=1)" "*Datastore.Allocate)* 403" "pruning needs its privilege"
is "$(as_ada /nodes/node1/qemu -d vmid=300)" "* 403" "and a plain create still needs VM.Allocate"
same "$(volumes)" "$before" "none of them has allocated anything"
is "$(restore_as_ada 'colour: red\nvmstate: local:100/x.raw\n[snap]\nargs: -S')" "*UPID:node1:*:qmrestore:200:ada@pve!ci:* 200" "an unknown key and a section do not stop a restore"
within 60 is_unlocked node1 200
same "$(n cat /etc/pve/qemu-server/200.conf)" $'#colour%3A red\nscsi0: local:200/vm-200-disk-0.raw,size=528K' "the key becomes a comment, and the rest is dropped"
n cmp $work/x/drive-efidisk0.raw "$(path_of node1 200 scsi0)"; ok "clusters in random order are restored correctly"
wait $large && has_sparse_data node1 "$(disk_path node1 121)" 2049 && n qm destroy 120 && n qm destroy 121
ok "a disk of 2,049 GiB is restored with its data, and thin"
is "$(as_ada /nodes/node1/vzdump -d vmid=101)" "*:vzdump:101:* 200" "a user with VM.Backup makes a backup"
within 60 lab_says "local:*" newest node1 local 101 && within 60 is_unlocked node1 101 && old=$(volume_of node1 101 scsi0)
is "$(as_ada /nodes/node1/qemu -d vmid=101 -d force=1 -d "archive=$(newest node1 local 101)")" "* 200" "and restores it, although it has options for root"
within 60 lab_says "!($old)" volume_of node1 101 scsi0; ok "with new disks"

# --- a running VM -----------------------------------------------------------------------------------
iso=/var/lib/vz/template/iso/loader.iso
n sh -c 'mkdir -p "${0%/*}" && yes loader | head -c 4M > "$0"' $iso
n qm create 110 --memory 32 "${guest_idle[@]}" --ide0 local:iso/loader.iso,media=disk --scsihw virtio-scsi-single \
    --scsi0 local:0.01,iothread=1 --virtio0 local:0.01,format=qcow2 > /dev/null
fill node1 "$(path_of node1 110 scsi0)" raw && fill node1 "$(path_of node1 110 virtio0)" qcow2 && n qm start 110 > /dev/null
n vzdump 110 --bwlimit 2048 > /dev/null &
# QEMU is stopped for longer than the helper waits between two reads, so that the helper is stopped with requests outstanding.
within 60 is_writing node1 $dump 110 && helper=$(helper_pid node1) &&
    n sh -c 'qemu=$(cat /run/qemu-server/110.pid) && kill -STOP "$qemu" && sleep 0.7 && kill -STOP "$0"; stopped=$?
        kill -CONT "$qemu"; exit $stopped' "$helper"
ok "a running VM is backed up, and the target hangs"
n timeout 60 pvesh create /nodes/node1/qemu/110/monitor --command 'qemu-io -d ide0 aio_flush' > /dev/null
ok "QEMU can drain its disks meanwhile"
monitor node1 110 'qemu-io -d scsi0 "write -q -P 99 0 8M"' && monitor node1 110 'qemu-io -d virtio0/virtio-backend "write -q -P 99 0 8M"'
is "$(n qm status 110 --verbose)" "*qmpstatus: running*" "the VM runs and writes meanwhile"
same "$(archives node1 local 110)" "" "the partial archive is not listed"
is "$(run node1 qm stop 110)" "*VM is locked (backup)*" "the VM is locked"
is "$(run node1 vzdump 100 --lockwait 0)" "*another backup task*exit 1" "a second task does not get the node's slot"
n kill -CONT "$helper"; wait $!; ok "the backup continues"
unpack node1 "$(newest node1 local 110)" $work/y && n cmp $work/y/drive-scsi0.raw $work/x/drive-scsi0.raw &&
    n cmp $work/y/drive-virtio0.raw $work/x/drive-virtio0.raw; ok "both disks are as they were at its start"
n cmp $work/y/drive-ide0.raw $iso; ok "an ISO image that is attached as a disk is in the archive"
is_released node1 110; ok "the capture and the lock are gone"

n vzdump 110 --bwlimit 100 --prune-backups keep-last=1 > /dev/null 2>&1 &
within 60 is_writing node1 $dump 110 && n kill -KILL "$(worker_pid node1)"
within 10 is_released node1 110; ok "after its worker is killed, they are gone within 10 s ($took_ms ms)"
wait $!
n mkdir $work/small && n mount -t tmpfs -o size=1m tmpfs $work/small
is "$(run node1 vzdump 110 999 --dumpdir $work/small)" "*VM 110 failed - *No space left*VM 999 failed - unable to find*job errors*exit 1" "a full target fails the backup"
same "$(n ls $work/small | sed 's/.*\.//') $(archives node1 local 110 | wc -l)" "log 1" "failures leave a log, list nothing and prune nothing"
is_released node1 110; ok "and release the VM"

# --- retention and a job ----------------------------------------------------------------------------
n sh -c 'cd "$0" && for day in 1 2 3; do : > vzdump-qemu-200-2021_01_0$day-00_00_00.vma; done &&
    : > vzdump-qemu-200-2021_01_01-00_00_00.vma.protected && touch -d "2 days ago" vzdump-qemu-200-2021_01_04-00_00_00.dat' $dump
same "$(n pvesh get /nodes/node1/storage/local/content --content backup --vmid 200 --output-format json | jq 'map(.ctime) | min')" \
    "$(n date -d 2020-01-01 +%s)" "the time of an archive is that in its name"
n vzdump 200 --quiet --remove 0 --maxfiles 1
is "$(run node1 vzdump 200 --remove 0 --maxfiles 1)" "*max backup limit of 1*exit 1" "remove=0 refuses to exceed the retention"
is "$(n pvesh get /cluster/backup-info/not-backed-up --output-format json | jq -c 'map(.vmid)')" "\[100,101,102,110,200]" "no job selects a VM"
is "$(run node1 pvesh create /cluster/backup --schedule 2020-01-01 --all 1)" "*never occurs*exit 255" "a job that would never run is refused"
is "$(run node1 pvesh create /cluster/backup --schedule 2:30 --all 1 --node node9)" "*no such cluster node*exit 255" "so is one for an unknown node"
n pvesh create /cluster/backup --id stale --schedule '*:*:0/3' --vmid 998
n pvesm set local --prune-backups keep-last=2 &&
    n pvesh create /cluster/backup --id often --schedule '*:*:0/3' --vmid 200 --storage local --comment 'a: "b" #c'
job() { n pvesh get /cluster/backup/often --output-format json | jq -r "$1"; }
soon 60 OK "a job runs on its schedule" job '."last-result"'
soon 60 '*"last-result":"1 of 1 backups failed; VM 998: there is no such VM*' "one whose VM does not exist fails" \
    n pvesh get /cluster/backup/stale --output-format json
n pvesh delete /cluster/backup/stale
same "$(job .comment)" 'a: "b" #c' "its comment is unchanged"
is "$(n pvesh get /cluster/backup-info/not-backed-up --output-format json | jq -c 'map(.vmid)')" "\[100,101,102,110]" "and its VM counts as backed up"
has_pruned() { n sh -c 'grep -qs "pruned 1 backup" "$0"/vzdump-qemu-200-*.log' $dump; }
within 60 has_pruned && n pvesh delete /cluster/backup/often && within 60 lab_says "" worker_pid node1
kept() { local left; left=$(n ls $dump | grep '^vzdump-qemu-200-.*\.\(vma\|dat\)$'); echo "$(wc -l <<< "$left") $left"; }
soon 60 "7 *2021_01_01-00_00_00.vma*" "the storage's retention keeps two of the job's and the five others, and no stale partial archive" kept
soon 60 "*\"job-id\":\"stale\"*vzdump backup status (*): backup failed*" "failures are notified" n pvesh get /cluster/notifications/history --output-format json

# --- the age of backups, and a reused ID --------------------------------------------------------------
age() { n pvesh get /cluster/backup-info/last-backups --output-format json | jq -c ".[] | select(.vmid == $1)"; }
n pvesh create /cluster/backup --id broken --schedule '*:*:0/20' --vmid 200 --dumpdir /missing
n qm create 300 --memory 32 && n vzdump 300 --quiet && earlier=$(newest node1 local 300) && n qm destroy 300
n qm create 300 --memory 32 && n vzdump 300 --quiet --remove 0 --maxfiles 1 && n vzdump 300 --quiet --prune-backups keep-last=1
is "$(archives node1 local 300 | xargs) $(archives node1 local 300 | wc -l)" "$earlier * 2" "a new VM's retention spares the archive of a destroyed one"
n pvesm prune-backups local --keep-last 1 --vmid 300 > /dev/null
same "$(archives node1 local 300 | wc -l)" 2 "and so does pvesm prune-backups"
own=$(newest node1 local 300) && n qm destroy 300 && n qmrestore "$own" 300 > /dev/null && n vzdump 300 --quiet --prune-backups keep-last=1
isnt "$(archives node1 local 300)" "*$own*" "a VM that was destroyed and restored prunes its own archives"
is "$(age 300)" '{"age":*,"last-backup":*,"overdue":0,"vmid":300}' "the age of its last backup is known"
soon 90 '*"job":"broken"*"overdue":1*' "a VM whose job fails is overdue" age 200
overdue_jobs() {
    n pvesh get /cluster/notifications/history --output-format json |
        jq -r '.[].fields | select(.kind == "backup-overdue" and .vmid == "200") | ."job-id"'
}
soon 60 "*broken*" "which is notified" overdue_jobs
