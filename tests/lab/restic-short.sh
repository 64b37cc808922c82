#!/bin/bash
# Incremental backups in a directory: what stock restic reads of them, retention, restore and verification.
# restic.sh has faults and permissions, and restic-servers.sh the REST and S3 servers.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "$0")/restic-lib.sh"
lab_up 1
vault=/mnt/shared/vault

is "$(run node1 pvesm add restic vault --repository $vault --password "$password" --prune-backups keep-last=1)" "exit 0" \
    "a storage is added" || exit
same "$(findings node1 backup-password storage=vault command)" "pvesm set vault --password-saved 1" "the verdict asks for a copy of its password"
guest_create_idle node1 100 --virtio0 shared:0.05,format=raw > /dev/null && disk=$(path_of node1 100 virtio0) &&
    fill node1 "$disk" raw && n qm start 100 > /dev/null
is "$(run node1 vzdump 100 --storage vault)" "*has 4.0 MiB of data*exit 0" "a running VM is backed up"
first=$(newest node1 vault 100)
is "$first" "vault:backup/vm/100/20??-??-??T??:??:??Z" "under Proxmox VE's volume ID"

# The hook overwrites a block of the changed chunk after the capture.
monitor node1 100 'qemu-io -d virtio0/virtio-backend "write -q -P 8 512k 64k"' > /dev/null && n cp --sparse=always "$disk" /var/lib/vz/captured.raw
lab exec node1 -- install /dev/stdin /var/lib/vz/overwrite << 'EOF'
#!/bin/sh
[ -n "$DUMPDIR" ] || exit
[ "$1" != post-restart ] || pvesh create /nodes/node1/qemu/100/monitor --command 'qemu-io -d virtio0/virtio-backend "write -q -P 7 64k 4k"'
EOF
is "$(run node1 vzdump 100 --storage vault --script /var/lib/vz/overwrite)" "*virtio0: incremental*virtio0: read 1.0 MiB*exit 0" \
    "the next backup reads only the changed chunk"
repo=$(repository $vault 100)
dumps "$repo" virtio0 /var/lib/vz/captured.raw raw; ok "as it was at the capture"
n qm stop 100 > /dev/null
is "$(run node1 vzdump 100 --storage vault)" "*virtio0: incremental*virtio0: read 1.0 MiB*exit 0" "a stop keeps the dirty bitmap"
first=$(newest node1 vault 100)

stock "$repo" backup --quiet /etc/hosts
same "$(newest node1 vault 100)" "$first" "a snapshot of 'restic backup' in the repository is no backup"
foreign=$(stock "$repo" snapshots --json --path /etc/hosts | jq -r '.[0].id')
stock "$repo" forget --quiet "$foreign"

n qemu-io -f raw -c 'write -q -P 9 20M 4k' "$disk"
is "$(run node1 vzdump 100 --storage vault --notes-template 'a,b {{vmid}}')" "*comparing with*removing backup '$first'*exit 0" \
    "an edited image is compared with the previous backup, and retention removes that"
dumps "$repo" virtio0 "$disk" raw; ok "restic dumps the disk"

is "$(run node1 qmrestore "$(newest node1 vault 100)" 101)" "*100%*restored VM 101*exit 0" "it is restored"
restored=$(path_of node1 101 virtio0)
same_image node1 "$disk" raw "$restored" raw; ok "with the same disk"
[ "$(n du -k "$restored" | cut -f 1)" -lt 3500 ]; ok "which is thin"

is "$(run node1 pvesm verify vault --vmid 100)" "*all of its data*exit 0" "restic finds no error"
content vault | holds 'length == 1 and (.[0] | .notes == "a,b 100" and .verification.state == "ok" and .encrypted == "1")'
ok "the list shows that, and the notes"
summed_up() { n pvecm summary --since 1h --output-format json | jq -c '.backups | [.made, .verified, .damaged[].vmid]'; }
same "$(summed_up)" "[1,1]" "the summary counts the backup and its verification"

# The storage loses a pack of the newest backup. restic-losses.sh mixes such faults by a seed.
states() { content vault | jq -r 'sort_by(.ctime) | map(.verification.state // "-") | join(" ")'; }
n dd if=/dev/urandom of="$disk" bs=1M seek=30 count=2 conv=notrunc status=none && n qm start 100 > /dev/null &&
    n vzdump 100 --storage vault --quiet --prune-backups keep-last=3 && n sh -c 'rm "$(ls -S "$0"/data/*/* | head -n 1)"' "$repo"
n pvesm prune-backups vault --keep-last 1 > /dev/null
same "$(states)" "ok failed" "a retention sees a lost pack, and keeps the last intact backup"
same "$(summed_up)" "[1,0,100]" "the summary names the damage"
is "$(run node1 vzdump 100 --storage vault --prune-backups keep-last=3)" "*virtio0: incremental*virtio0: read 2.0 MiB*exit 0" \
    "the next backup reads the lost chunks again"
dumps "$repo" virtio0 "$disk" raw && same "$(states)" "ok - -" "which completes the damaged one too"

n sh -c 'rm "$0"/catalog/snapshots/*' $vault
is "$(run node1 pvesm verify vault) $(states)" "*had lost 1 of its records* ok ok ok" "a verification restores a lost record of the catalog"

# The records of a failure, as 0.5.0 wrote them after an outage.
stock $vault/catalog tag --quiet --add failed=UPID > /dev/null && n sh -c 'echo "{\"$0\":{\"failed\":true}}" > /etc/pve/priv/restic/vault.json' "${repo##*/}"
same "$(states)" "failed failed failed" "a failed repository marks its backups"
n pvesm verify vault --vmid 100 > /dev/null; same "$(states)" "ok ok ok" "until a verification passes"
n qm stop 100 > /dev/null

# One chunk has a wrong byte. tests/unit/backup/test_restic_reader.c has the other kinds of damage.
n sh -c 'printf "%064d" 0 | dd of="$(ls -S "$0"/data/*/* | head -n 1)" bs=1 seek=500000 conv=notrunc status=none' "$repo"
first=$(newest node1 vault 100)
is "$(run node1 qmrestore "$first" 101 --force)" "*cannot read virtio0*--allow-damaged 1*" "a damaged backup fails a restore, which names the way out"
same "$(states)" "failed failed failed" "and records the damage"
log=$(run node1 qmrestore "$first" 101 --force --allow-damaged 1)
is "$log" "*virtio0: bytes * (1.0 MiB) are unreadable*restored VM 101*exit 0" "on request it is restored"
n qemu-io -f raw -c "write -q -z $(sed -n 's/.*virtio0: bytes \([0-9]*\) .*/\1/p' <<< "$log") 1M" "$disk" &&
    same_image node1 "$disk" raw "$(path_of node1 101 virtio0)" raw; ok "with zeros in just the range that the log names"

# advice KIND: the command of the verdict's finding
advice() { findings node1 "$1" command; }
follows() { soon 60 "?*" "$2" advice "$1" && is "$(run node1 sh -c "$(advice "$1")")" "$3" "  its command succeeds" && soon 60 "" "  and ends it" advice "$1"; }
kept=$(archives node1 vault 100 | head -n 1)
follows backup-damaged "a corrupt pack is a finding" "*removed the damaged backup '$first'*exit 0"
same "$(states) $(archives node1 vault 100 | head -n 1)" "ok ok $kept" "  the intact backup of that repository is kept"
stock "$repo" check --read-data > /dev/null; ok "  and restic finds no error"

# Only a backup between two intact ones needs the lost pack.
repo=$(repository $vault 100)
change() { n dd if=/dev/urandom of="$disk" bs=1M seek=40 count="$1" conv=notrunc status=none && n vzdump 100 --storage vault --quiet --prune-backups keep-all=1; }
change 8 && lost=$(newest node1 vault 100) && pack=$(n sh -c 'ls -S "$0"/data/*/* | head -n 1' "$repo") && change 9 && n rm "$pack"
is "$(run node1 pvesm compact vault)" "*backup '$lost' lacks data*pvesm verify vault --vmid 100 --remove-damaged 1*exit 1" \
    "a compaction names an incomplete backup, and the remedy"
soon 60 "*--remove-damaged 1" "it is a finding, although a newer backup is intact" advice backup-damaged
n pvesm prune-backups vault --keep-last 1 > /dev/null && n pvesm compact vault > /dev/null; ok "a retention deletes it, and the compaction succeeds"

n sh -c 'echo "$0" > /etc/pve/priv/restic/vault.json' "$(n cat /etc/pve/priv/restic/vault.json | jq -c '.verified = (now | floor) - 4 * 86400')"
follows backup-unverified "four days without a verification are a finding" "*exit 0"
same "$(advice backup-damaged)" "" "that verification also clears the record of the deleted backup"
