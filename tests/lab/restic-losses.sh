#!/bin/bash
# A seeded mix of backups and of what a storage and its other users do: files are lost, emptied or truncated, the file system is
# unmounted, and stock restic forgets, prunes, repairs and unlocks, also during a backup.
# Every backup that succeeds must restore with stock restic, and no retention may delete the last intact one.
# With `rest`, the directory is behind rest-server, and the cluster's requests pass through failing-proxy.
#
#   SEED=1 STEPS=24 restic-losses.sh BUILD [rest]
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-tracking-lib.sh
. "$(dirname "$0")/restic-tracking-lib.sh"
server=${2:-}
[ -z "$server" ] || rest_server=$("$(dirname "$0")/../../tools/rest-server" 2> /dev/null) || lab_skip "tools/rest-server cannot fetch restic-rest-server"
lab_up 1
RANDOM=${SEED:-1}
echo "# SEED=${SEED:-1}, $(n restic version)"
disk=/mnt/shared/disk vault=/mnt/shared/vault rule=/run/refused
direct=${server:+rest:http://127.0.0.1:8100} proxied=${server:+rest:http://127.0.0.1:8101}

# `restic init` retries no request, so the catalog is created without the proxy.
serve() {
    lab exec node1 -- install /dev/stdin /var/lib/vz/failing-proxy < "$(dirname "$0")/failing-proxy" &&
        n sh -c 'cd /var/lib/vz; setsid "$0" --path "$1" --listen 127.0.0.1:8100 --no-auth > rest.log 2>&1 &
            setsid ./failing-proxy 8101 8100 "$2" "$3" > proxy.log 2>&1 &' "$rest_server" $vault "${SEED:-1}" $rule &&
        within 60 n curl -so /dev/null http://127.0.0.1:8100/ && within 60 n curl -so /dev/null http://127.0.0.1:8101/ &&
        stock "$direct/catalog" init --repository-version 2 > /dev/null
}

draw() { local words=("$@"); drawn=${words[RANDOM % $#]}; }
write() { io 100 scsi0 "write -q -P $((RANDOM % 255 + 1)) $((RANDOM % 7 * 1024 + RANDOM % 200 * 4))k 1200k"; }
snapshots() { archives node1 vault 100; }

# Unlike `dump`, `restore` reads only one copy of a blob, and `latest` reads every snapshot file.
restores() {
    n rm -rf $work/restored && stock "$(repository $vault 100)" restore latest --no-lock --target $work/restored > /dev/null &&
        n cmp $work/restored/scsi0/disk.raw $work/scsi0.raw
}

has_intact() {
    local backup
    for backup in $(snapshots | tac); do n qmrestore "$backup" --verify > /dev/null 2>&1 && return; done
    return 1
}

# draw_fault: into $fault, a shell command for the newest repository. Paths of one size are taken by their age.
draw_fault() {
    local repo restic file; repo=$(repository $vault 100)
    restic="RESTIC_PASSWORD='$password' timeout 20 restic --no-cache --quiet -r ${direct:-$vault}/${repo##*/}"
    draw "data/*" "data/*" index snapshots
    file="\$(ls -t $repo/$drawn/* | head -n $((RANDOM % 4 + 1)) | tail -n 1)"
    case $1 in
    lose) fault="rm $file" ;;
    empty) fault="truncate -s 0 $file" ;;
    truncate) fault="file=$file; truncate -s \$((\$(stat -c %s \$file) * $((RANDOM % 9 + 1)) / 10)) \$file" ;;
    forget) fault="$restic unlock --remove-all; $restic forget latest" ;;
    prune) fault="$restic unlock --remove-all; $restic forget --keep-last 1 --prune --max-unused 0" ;;
    rebuild) fault="rm $file; $restic unlock --remove-all; $restic rebuild-index" ;;
    unlock) fault="$restic unlock --remove-all" ;;
    outage) fault="umount -l $vault; sleep 0.$((RANDOM % 9 + 1)); mount --bind $disk $vault" ;;
    refusal)
        draw "POST .*/"{data,index,snapshots}/ "GET .*/"{data,index,snapshots}/ "DELETE .*/snapshots/"
        fault="echo '$drawn' > $rule" ;;
    esac
    fault="($fault) > /dev/null 2>&1; true"
    echo "#   ${fault//"$restic"/restic}"
}

must_back_up() {
    n rm -f $rule
    back_up 100 vault --prune-backups keep-last=3
    is "$log" "*Finished Backup*exit 0" "  the next backup succeeds" && { restores; ok "  and stock restic restores it"; }
}

before_backup() { draw_fault "$1" && n sh -c "$fault" && must_back_up; }

# The fault is over before the snapshot is written, or has removed the lock.
during_backup() {
    draw_fault "$1" && after_capture "$fault"
    back_up 100 vault --prune-backups keep-last=3
    n rm -f $rule
    if [[ $log == *'exit 0' ]]; then restores; ok "  the backup has succeeded, and stock restic restores it"; else must_back_up; fi
}

# No fault here deletes a snapshot or data that one needs.
beside_backup() {
    local other delay=$((RANDOM % 2)).$((RANDOM % 10))
    draw_fault "$1"
    n sh -c "sleep $delay; ${fault/forget --keep-last 1 --prune/prune}" & other=$!
    back_up 100 vault --prune-backups keep-last=3 --bwlimit 2048
    wait "$other"
    if [[ $log == *'exit 0' ]]; then restores; ok "  the backup has succeeded, and stock restic restores it"; else must_back_up; fi
}

before_retention() {
    draw_fault "$1" && n sh -c "$fault" || return
    if [ "$1" = refusal ] || has_intact; then
        n pvesm prune-backups vault --keep-last 1 > /dev/null 2>&1
        n rm -f $rule
        has_intact; ok "  the retention leaves an intact backup" || return
    fi
    must_back_up
}

before_verification() { draw_fault "$1" && n sh -c "$fault" && { n pvesm verify vault > /dev/null 2>&1; must_back_up; }; }

n sh -c 'mkdir "$0" "$1" && mount --bind "$0" "$1"' $disk $vault && { [ -z "$server" ] || serve; } && add_vault vault "$proxied" &&
    n qm create 100 --memory 32 "${guest_idle[@]}" --scsihw virtio-scsi-single --scsi0 shared:0.0087890625,format=raw > /dev/null &&
    n sh -c 'head -c 8M /dev/urandom | dd of="$0" conv=notrunc status=none' "$(image_of 100 scsi0)" && n qm start 100 > /dev/null
ok "a VM runs" && must_back_up || exit

deck=()
for ((step = 1; step <= ${STEPS:-24}; step++)); do
    [ ${#deck[@]} -gt 0 ] || deck=(before_backup:{lose,empty,truncate,forget,prune,rebuild} during_backup:{lose,empty,truncate,forget,prune,rebuild}
        beside_backup:{unlock,prune,outage}{,} before_retention:{lose,empty,rebuild} before_verification:{lose,truncate,rebuild}
        ${server:+during_backup:refusal during_backup:refusal before_retention:refusal before_verification:refusal})
    index=$((RANDOM % ${#deck[@]}))
    card=${deck[index]} deck=("${deck[@]:0:index}" "${deck[@]:index+1}")
    write && "${card%:*}" "${card#*:}"; ok "step $step: $card" || { echo "# ${log//$'\n'/$'\n# '}"; exit; }
done
same "$(repository $vault 100)" "$(n sh -c 'ls -d "$0"/*-vm-100-* | head -n 1' $vault)" "the VM has kept its repository"
[ -z "$server" ] || { failed=$(n grep -c ': [A-Z]* /' /var/lib/vz/proxy.log); ok "the proxy has failed $failed requests"; }
