#!/bin/bash
# Change tracking for incremental backups, case by case. restic-seeded.sh mixes the cases.
#
#   restic-tracking.sh BUILD [running|suspect|migration|stopped|large|devices]
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-tracking-lib.sh
. "$(dirname "$0")/restic-tracking-lib.sh"
lab_up 2
add_vault vault || exit

create() { # VMID STORAGE [OPTION...]
    n qm create "$1" --memory 32 "${guest_idle[@]}" --scsihw virtio-scsi-single --scsi0 "$2:0.03125,format=raw,discard=on,iothread=1" \
        --scsi1 "$2:0.03125,format=qcow2,discard=on" "${@:3}" > /dev/null && n qm start "$1" > /dev/null &&
        io "$1" scsi0 'write -q -P 1 0 8M' && io "$1" scsi1 'write -q -P 2 0 8M' && back_up "$1" vault
    is "$log" "*scsi0: reading all data, because there is no previous backup*exit 0" "VM $1 has a first backup"
}
both="scsi0: incremental*scsi1: incremental"
scratch_kib() { n sh -c 'for fd in /proc/$(cat /run/qemu-server/$0.pid)/fd/*; do
    case $(readlink $fd) in *.scratch*) stat -L -c "%b %i" $fd; esac; done' "$1" | sort -uk 2 | awk '{ sum += $1 } END { print int(sum / 2) }'; }

running() {
    create 100 shared || return
    io 100 scsi0 'write -q -P 0 1280k 64k' 'write -q -P 3 1028k 4k' 'discard -q 4M 2M' && io 100 scsi1 'write -q -z 2M 64k' 'write -q -P 4 31M 1M'
    after_capture "$(io_script 100 scsi0 'write -q -P 5 1M 64k' 'write -q -P 5 1280k 4k' 'write -q -P 5 7M 64k'; io_script 100 scsi1 'discard -q 31M 1M')"
    backs_up 100 vault "scsi0: incremental*scsi0: read @(1.0 MiB|960.0 KiB)*scsi1: incremental*scsi1: read 1.9 MiB" "writes, zeros and discards are tracked"
    backs_up 100 vault "scsi0: read 2.0 MiB*scsi1: read 0 B" "so are those during a backup"
    backs_up 100 vault "scsi0: read 0 B*scsi1: read 0 B" "an unchanged VM is not read"
    same "$(bitmaps 100 | wc -l)" 2 "each disk has one bitmap"

    io 100 scsi0 'write -q -P 6 0 2M'
    local output backup; output=$(mktemp)
    run node1 vzdump 100 --storage vault --bwlimit 16 > "$output" & backup=$!
    within 60 grep -q 'scsi0: incremental' "$output" && io 100 scsi1 'write -q -P 7 1M 6M' 'discard -q 7M 1M'
    [ "$(scratch_kib 100)" -lt 2048 ]; ok "unchanged ranges of the second disk are released before the first is read"
    n qemu-io -r -U -f qcow2 -c 'read -q -P 0 7M 1M' "$(image_of 100 scsi1)"; ok "a discard reaches the disk meanwhile"
    n kill -KILL "$(worker_pid node1)" "$(helper_pid node1)"; wait "$backup"; rm -f "$output"
    within 60 is_released node1 100 && same "$(bitmaps 100 | wc -l)" 2 "a killed backup leaves only the parent's bitmaps"
    after_capture 'exit 1'; back_up 100 vault
    is "$log" "*exit 1" "a hook fails the next one"
    backs_up 100 vault "scsi0: read 2.0 MiB*scsi1: incremental*scsi1: read 6.0 MiB" "the third is incremental from the same parent"

    add_vault second.site && back_up 100 second.site && io 100 scsi0 'write -q -P 8 10M 1M' && back_up 100 vault &&
        io 100 scsi0 'write -q -P 8 12M 1M'
    backs_up 100 second.site "scsi0: incremental*scsi0: read 2.0 MiB" "each storage has its own bitmaps"
    n pvesm remove second.site
    has_bitmaps() { [ "$(bitmaps 100 | wc -l)" = "$1" ]; }
    within 90 has_bitmaps 2; ok "those of a removed storage are removed"
    n pvesm free "$(newest node1 vault 100)" > /dev/null
    backs_up 100 vault "scsi0: comparing*belongs to another backup" "a deleted parent means a comparison"
    has_bitmaps 2; ok "and its bitmaps are removed"

    n qm disk resize 100 scsi0 +4M > /dev/null && n qm set 100 --scsi2 shared:0.01 --scsi3 shared:0.01,shared=1 > /dev/null
    backs_up 100 vault "scsi0: comparing*size has changed*scsi1: incremental*scsi2: reading all data" "a resize and a new disk affect only those"
    n qm disk move 100 scsi1 local --delete 1 > /dev/null
    backs_up 100 vault "scsi0: incremental*scsi1: comparing*scsi3: comparing*shared=1" "moved and shared disks are compared"
    io 100 scsi1 'write -q -P 10 20M 1M'
    backs_up 100 vault "scsi1: incremental*scsi1: read 1.0 MiB*scsi2: incremental" "a moved one only once"

    # Without a guest, QEMU unplugs only the disks of a shared controller.
    n qm stop 100 > /dev/null && n qm set 100 --scsihw virtio-scsi-pci > /dev/null && n qm start 100 > /dev/null
    local volume; volume=$(volume_of node1 100 scsi2)
    n qm set 100 --delete scsi2 > /dev/null && n qemu-io -f raw -c 'write -q -P 9 0 4k' "$(n pvesm path "$volume")" &&
        n qm set 100 --scsi2 "$volume" > /dev/null
    backs_up 100 vault "scsi1: incremental*scsi2: comparing" "a disk that was unplugged is compared"
}

suspects() { content vault | jq -r --argjson vmid 101 'map(select(.vmid == $vmid)) | sort_by(.ctime) | map(.suspect // 0) | join("")'; }
suspect() {
    create 101 shared || return
    local repo; repo=$(repository /mnt/shared/vault 101)
    back_up 101 vault
    backs_up 101 vault "scsi0: comparing*option compare*scsi0: read 8.0 MiB" "--compare reads all data" --compare 1
    isnt "$log" "*WARN*" "and finds nothing"
    n dd if=/dev/urandom of="$(image_of 101 scsi0)" bs=4k seek=300 count=1 conv=notrunc,fsync status=none
    back_up 101 vault && io 101 scsi0 'write -q -P 3 9M 1M' && back_up 101 vault --compare 1
    is "$log" "*WARN: *lacked: 1 chunk of scsi0*suspect*" "it finds a write that bypassed QEMU"
    is_intact 101 vault; ok "and stores it"
    same "$(suspects)" 00010 "the backup in between is suspect"
    within 60 n sh -c 'grep -rq "VM 101 may lack changes" /var/lib/quorate/notify /etc/pve/priv/notif* /var/log/quorate'; ok "that is notified"
    n pvesm free "$(newest node1 vault 101)" > /dev/null
    same "$(suspects)" 0001 "it stays so without the later one"

    back_up 101 vault && n pvesm set vault --append-only 1 &&
        n dd if=/dev/urandom of="$(image_of 101 scsi0)" bs=4k seek=900 count=1 conv=notrunc,fsync status=none && back_up 101 vault
    local compared; compared=$(stock "$repo" snapshots latest --json | jq -r 'max_by(.time).tags[] | select(startswith("compared="))')
    stock "$repo" tag latest --remove "$compared" --add "compared=$((${compared#*=} - 30 * 86400))" > /dev/null
    backs_up 101 vault "scsi0: comparing*30 days*WARN: *lacked" "a backup compares after 30 days"
    backs_up 101 vault "$both" "and the next one does not"
    is "$(suspects)" "*100" "an append-only storage shows its suspect backups too"
    n pvesm set vault --append-only 0
}

migration() {
    create 102 shared --bios ovmf --efidisk0 shared:1,efitype=4m,format=raw --tpmstate0 shared:1,version=v2.0 && n qm suspend 102 > /dev/null || return
    io 102 scsi0 'write -q -P 3 10M 1M' && migrate 102 node2 --online 1 && io 102 scsi0 'write -q -P 4 12M 1M'
    is "$log" "*handed over 3 dirty bitmaps*" "a live migration hands the bitmaps over"
    same "$(bitmaps 102 | wc -l)" 3 "the target has no others"
    backs_up 102 vault "efidisk0: incremental*scsi0: read 2.0 MiB*scsi1: read 0 B*tpmstate0: comparing" "the next backup is incremental"

    create 103 local || return
    n pvesr create-local-job 103-0 node2 --schedule 'sat 03:00' && within 120 n pvesr run 103-0
    io 103 scsi0 'write -q -P 3 10M 1M' && back_up 103 vault && io 103 scsi0 'write -q -P 3 11M 1M' && within 60 n pvesr run 103-0
    is "$(n cat /var/log/pve/replicate/103-0)" "*increment*" "replication keeps its own bitmaps"
    migrate 103 node2 --online 1 && io 103 scsi0 'write -q -P 4 12M 1M' && within 120 migrate 103 node1 --online 1
    backs_up 103 vault "scsi0: incremental*scsi0: read 2.0 MiB*scsi1: incremental" "so is one after two migrations with local disks"

    on node2 sh -c 'rm -rf /run/quorate/handover && touch /run/quorate/handover' && io 103 scsi0 'write -q -P 5 14M 1M' &&
        within 120 migrate 103 node2 --online 1
    is "$log" "*cannot hand over*finished successfully*" "a failed handover does not affect the migration"
    on node2 rm /run/quorate/handover
    backs_up 103 vault "scsi0: comparing*scsi1: comparing" "and means a comparison"
    io 103 scsi0 'write -q -P 6 16M 1M' && at 103 qm stop 103 > /dev/null && within 120 migrate 103 node1 && at 103 qm start 103 > /dev/null
    backs_up 103 vault "scsi0: incremental*scsi0: read 1.0 MiB*scsi1: incremental" "an offline migration to the replica stays incremental"
}

stopped() {
    create 104 shared || return
    io 104 scsi0 'write -q -P 3 10M 1M' && n qm stop 104 > /dev/null && n qm start 104 > /dev/null && io 104 scsi0 'write -q -P 3 12M 1M'
    backs_up 104 vault "scsi0: read 2.0 MiB*scsi1: read 0 B" "a stop and a start keep the bitmaps"
    io 104 scsi1 'write -q -P 4 10M 1M' && n qm suspend 104 --todisk 1 > /dev/null && n qm resume 104 > /dev/null
    backs_up 104 vault "scsi0: read 0 B*scsi1: read 1.0 MiB" "so does hibernation"
    io 104 scsi0 'write -q -P 5 14M 1M' && io 104 scsi1 'discard -q 0 1M' && n qm stop 104 > /dev/null && migrate 104 node2
    backs_up 104 vault "scsi0: incremental*scsi0: read 1.0 MiB*scsi1: incremental" "and an offline migration, for a backup of the stopped VM"
    migrate 104 node1 && n qm start 104 > /dev/null && io 104 scsi0 'write -q -P 6 16M 1M'
    backs_up 104 vault "scsi0: read 1.0 MiB*scsi1: read 0 B" "the next start tracks from that backup"

    n qm stop 104 > /dev/null && n sh -c 'touch -r "$0" /tmp/time && dd if=/dev/urandom of="$0" bs=4k count=1 conv=notrunc status=none &&
        touch -r /tmp/time "$0"' "$(image_of 104 scsi0)" && n qm start 104 > /dev/null
    backs_up 104 vault "scsi0: comparing*scsi1: incremental" "an image that dd has edited is compared, whatever its modification time"
    n qm stop 104 > /dev/null && n sh -c 'qemu-img rebase -u -F raw -b "$0" /var/lib/quorate/changes/104/b-scsi0-* &&
        truncate -s 100k /var/lib/quorate/changes/104/b-scsi1-*' $work/scsi0.raw
    backs_up 104 vault "scsi0: comparing*scsi1: comparing" "so is one whose saved bitmap names another file, or is damaged"
    local one other; one=$(volume_of node1 104 scsi0) other=$(volume_of node1 104 scsi1)
    n qm stop 104 > /dev/null && n qm set 104 --delete scsi0,scsi1 > /dev/null && n qm set 104 --scsi0 "$other" --scsi1 "$one" > /dev/null
    backs_up 104 vault "scsi0: comparing*scsi1: comparing" "disks that have swapped their places are compared"
    n qmrestore "$(archives node1 vault 104 | head -n 1)" 104 --force > /dev/null && n qm start 104 > /dev/null
    backs_up 104 vault "scsi0: comparing*scsi1: comparing" "and restored ones"

    create 105 local || return
    io 105 scsi0 'write -q -P 3 10M 1M' && n qm stop 105 > /dev/null && migrate 105 node2 && at 105 qm start 105 > /dev/null
    backs_up 105 vault "scsi0: incremental*scsi0: read 1.0 MiB*scsi1: incremental" "an offline migration of local files stays incremental"
    at 105 qm stop 105 > /dev/null && at 105 qemu-io -f qcow2 -c 'write -q -P 9 0 4k' "$(image_of 105 scsi1)" && migrate 105 node1
    backs_up 105 vault "scsi0: incremental*scsi1: comparing" "except for an image that was edited before"
    n qm destroy 105 > /dev/null
    within 90 n sh -c '[ -z "$(ls -A /var/lib/quorate/changes/105)" ]'; ok "the saved bitmaps of a destroyed VM are removed"
}

# From 256 GiB on, the helper searches the bitmap over a connection of its own. A dump of so much takes too long.
large() {
    local node
    for node in node1 node2; do on "$node" sh -c 'mkdir /var/lib/vz/large && mount -t tmpfs -o size=2t tmpfs /var/lib/vz/large'; done
    n pvesm add dir large --path /var/lib/vz/large --content images && caught_up node2
    n qm create 107 --memory 32 "${guest_idle[@]}" --scsihw virtio-scsi-single --scsi0 large:300,format=qcow2,discard=on,iothread=1 > /dev/null &&
        n qm start 107 > /dev/null && io 107 scsi0 'write -q -P 1 0 2M' 'write -q -P 2 200G 2M' && n vzdump 107 --storage vault --quiet &&
        io 107 scsi0 'write -q -P 3 5G 1M' 'discard -q 200G 1G' 'write -q -P 4 307199M 1M' && migrate 107 node2 --online 1
    ok "a VM with a large disk is backed up, and migrates" || return
    is "$(run node2 vzdump 107 --storage vault)" "*scsi0: incremental*scsi0: read 2.0 MiB of 300.0 GiB*exit 0" "its next backup is incremental"
    on node2 qmrestore "$(newest node1 vault 107)" 108 > /dev/null && caught_up node1 &&
        same_image node2 "$(image_of 107 scsi0)" qcow2 "$(image_of 108 scsi0)" qcow2
    ok "and restores the same disk"
}

# The lab has no zvols. A loop device takes the place of one, and a script that of the four commands of ZFS.
devices() {
    local loop zvol=/dev/zvol/scripted/vm-106-disk-0
    loop=$(n sh -c 'truncate -s 32M /var/lib/vz/zvol.img && losetup --find --show /var/lib/vz/zvol.img') || return
    n sh -c 'mkdir -p "${1%/*}" /var/lib/vz/zfs && ln -sf "$0" "$1"' "$loop" $zvol
    lab exec node1 -- install /dev/stdin /var/lib/vz/zfs/zfs << 'EOF'
#!/bin/bash
snapshot=/var/lib/vz/zfs/$(grep -o '@[^ ]*' <<< "$*") device=/dev/zvol/scripted/vm-106-disk-0
case $* in
"snapshot scripted/vm-106-disk-0@"*) cp $device "$snapshot" ;;
"destroy -d scripted/vm-106-disk-0@"*) rm "$snapshot" ;;
*,written@*) [ -e "$snapshot" ] && echo 1 && echo 32 && cmp -l $device "$snapshot" | wc -l ;;
*,guid*) echo 1 && echo 32 && stat -c %Y "$snapshot" ;;
*) [ "$*" = "sync scripted" ] ;;
esac
EOF
    n ln -s zfs /var/lib/vz/zfs/zpool
    on() { lab exec "$1" -- sh -c 'PATH=/var/lib/vz/zfs:$PATH exec "$@"' sh "${@:2}" < /dev/null; }
    snapshots() { n sh -c 'ls /var/lib/vz/zfs | grep -c @'; }

    create 106 local --scsi2 $zvol
    io 106 scsi2 'write -q -P 3 10M 1M' && n qm stop 106 > /dev/null
    same "$(snapshots)" 1 "a stop takes a snapshot of a zvol"
    backs_up 106 vault "scsi2: incremental*scsi2: read 1.0 MiB" "which keeps the backup of the stopped VM incremental"
    n qm start 106 > /dev/null && io 106 scsi2 'write -q -P 4 12M 1M'
    same "$(snapshots)" 0 "the start removes it"
    backs_up 106 vault "scsi2: incremental*scsi2: read 1.0 MiB" "and tracks from that backup"
    n qm stop 106 > /dev/null && n dd if=/dev/urandom of=$zvol bs=4k count=1 status=none && n qm start 106 > /dev/null
    backs_up 106 vault "scsi1: incremental*scsi2: comparing" "a zvol that was written meanwhile is compared"
    n qm stop 106 > /dev/null && n qm set 106 --scsi2 "$loop" > /dev/null && back_up 106 vault
    backs_up 106 vault "scsi2: comparing*does not show writes" "and so is any other device of a stopped VM"
    n losetup -d "$loop"
    n sh -c 'rm "$0" && rmdir --ignore-fail-on-non-empty "${0%/*}" /dev/zvol' $zvol # the hosts share /dev with the machine
}

for part in ${2:-running suspect migration stopped large devices}; do "$part"; done
