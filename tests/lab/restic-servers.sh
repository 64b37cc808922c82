#!/bin/bash
# The storage type restic on rclone's append-only REST server and on its S3 server, on the node's loopback.
# RCLONE names another rclone: `serve s3` needs version 1.65.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "$0")/restic-lib.sh"
rclone=$(command -v "${RCLONE:-rclone}") || lab_skip "rclone is not installed"
lab_up 1
secret='s3/cr+et:@1'

# serve NAME PORT OPTION...: serves /var/lib/vz/NAME
serve() {
    n sh -c 'mkdir -p "/var/lib/vz/$1/bucket"; setsid "$0" serve "$@" --config "" "/var/lib/vz/$1" > "/var/lib/vz/$1.log" 2>&1 &
        echo $! > "/run/$1.pid"' "$rclone" "$1" --addr "127.0.0.1:$2" "${@:3}" && within 60 n curl -so /dev/null "http://127.0.0.1:$2/"
}

# round_trip STORAGE DIRECTORY: two backups, a restore and a verification
round_trip() {
    n vzdump 100 --storage "$1" --quiet && n dd if=/dev/urandom of="$disk" bs=1M seek=9 count=1 conv=notrunc status=none &&
        n rm -r /var/lib/quorate/restic-trees
    is "$(run node1 vzdump 100 --storage "$1" --notes-template second)" "*uploaded 1.0 MiB*exit 0" "$1: the second backup uploads the change"
    dumps "$(repository "$2" 100)" virtio0 "$disk" raw; ok "$1: restic dumps it from the server's directory"
    n qmrestore "$(newest node1 "$1" 100)" 101 --force > /dev/null && same_image node1 "$disk" raw "$(path_of node1 101 virtio0)" raw
    ok "$1: it is restored"
    is "$(run node1 pvesm verify "$1")" "*all of its data*exit 0" "$1: and verified"
}

guest_create_idle node1 100 --virtio0 shared:0.05,format=raw > /dev/null && disk=$(path_of node1 100 virtio0) &&
    n dd if=/dev/urandom of="$disk" bs=1M count=4 conv=notrunc status=none

# --- REST -------------------------------------------------------------------------------------------
rest=(--repository rest:http://127.0.0.1:8100/site --password "$password" --username ada)
is "$(run node1 pvesm add restic rest "${rest[@]}")" "*connect*" "a server that is down is reported"
serve restic 8100 --append-only --user ada --pass "$secret"
is "$(run node1 pvesm add restic rest "${rest[@]}" --server-secret wrong)" "*HTTP 401*" "so are wrong credentials"
n pvesm add restic rest "${rest[@]}" --server-secret "$secret" --append-only 1; ok "an append-only storage is added" || exit
round_trip rest /var/lib/vz/restic/site
is "$(run node1 vzdump 100 --storage rest --prune-backups keep-last=1)" "*not pruning*exit 0" "retention is left to the server"
last=$(newest node1 rest 100)
is "$(run node1 pvesm free "$last")" "*is append-only*" "nothing can be deleted"
is "$(run node1 pvesm compact rest)" "*is append-only*" "or compacted"
n pvesm set rest --append-only 0
is "$(run node1 pvesm free "$last")" "*HTTP 403*" "the server refuses it too"

n pvesm add restic view "${rest[@]}" --server-secret "$secret" --read-only 1; ok "it is added a second time, read-only"
changes() { n find /var/lib/vz/restic -newer /run/mark; }
n touch /run/mark
is "$(run node1 vzdump 100 --storage view)" "*storage 'view' is read-only*exit 1" "that takes no backup"
n qmrestore "view:${last#*:}" 101 --force > /dev/null && n pvesm verify view --vmid 100 > /dev/null; ok "but restores and verifies"
same "$(changes)" "" "without a write"

n qm start 100 > /dev/null && out=$(mktemp)
run node1 vzdump 100 --storage rest --compare 1 --bwlimit 512 > "$out" &
backup=$!
within 60 grep -q '% (' "$out" && n sh -c 'kill -STOP $(cat /run/restic.pid)'
same "$(monitor node1 100 'qemu-io -d virtio0/virtio-backend "write -q -P 8 0 4M"')" "" "the VM writes while the server hangs"
wait "$backup"
is "$(cat "$out")" "*the server does not respond*exit 1" "that backup fails"
is_released node1 100; ok "and releases the VM"
n sh -c 'kill -CONT $(cat /run/restic.pid)' && n qm stop 100 > /dev/null && rm "$out"
soon 120 "$last" "the earlier backups are still there" newest node1 rest 100

# --- S3 ---------------------------------------------------------------------------------------------
if ! "$rclone" serve --help | grep -q '^ *s3 '; then
    lab_result 0 "S3 # SKIP optional: this rclone has no S3 server"
    exit
fi
s3=(--repository s3:http://127.0.0.1:8101/bucket/site --password "$password" --username key)
serve s3 8101 --auth-key "key,$secret"
is "$(run node1 pvesm add restic s3 "${s3[@]}" --server-secret wrong)" "*HTTP 403*" "S3 refuses a wrong key"
n pvesm add restic s3 "${s3[@]}" --server-secret "$secret"; ok "an S3 storage is added" || exit
round_trip s3 /var/lib/vz/s3/bucket/site
n pvesm prune-backups s3 --keep-last 1 > /dev/null 2>&1 && n pvesm compact s3 > /dev/null && content s3 | holds 'map(.notes) == ["second"]'
ok "s3: retention and compaction leave the newest backup"
