#!/bin/bash
# The storage type restic on Debian's rest-server (tools/rest-server), and on rclone's REST and S3 servers, on the node's loopback.
# RCLONE names another rclone: `serve s3` needs version 1.65.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "$0")/restic-lib.sh"
rclone=$(command -v "${RCLONE:-rclone}") || lab_skip "rclone is not installed"
rest_server=$("$(dirname "$0")/../../tools/rest-server" 2> /dev/null) || lab_skip "tools/rest-server cannot fetch restic-rest-server"
lab_up 1
secret='s3/cr+et:@1'

# serve NAME PORT OPTION...: serves /var/lib/vz/NAME
serve() {
    n sh -c 'mkdir -p "/var/lib/vz/$1/bucket"; setsid "$0" serve "$@" --config "" "/var/lib/vz/$1" > "/var/lib/vz/$1.log" 2>&1 &
        echo $! > "/run/$1.pid"' "$rclone" "$1" --addr "127.0.0.1:$2" "${@:3}" && within 60 n curl -so /dev/null "http://127.0.0.1:$2/"
}

# serve_rest: as the guide recommends it, for the users ada and bob
serve_rest() {
    n sh -c 'mkdir -p /var/lib/vz/rest; cd /var/lib/vz; hash=$(printf %s "$1" | openssl sha1 -binary | base64)
        printf "%s:{SHA}$hash\n" ada bob > users
        setsid "$0" --path rest --listen 127.0.0.1:8100 --htpasswd-file users --append-only --private-repos > rest.log 2>&1 &
        echo $! > /run/rest.pid' "$rest_server" "$secret" && within 60 n curl -so /dev/null http://127.0.0.1:8100/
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
rest=(--repository rest:http://127.0.0.1:8100/ada --password "$password" --username ada)
is "$(run node1 pvesm add restic rest "${rest[@]}")" "*connect*" "a server that is down is reported"
serve_rest
is "$(run node1 pvesm add restic rest "${rest[@]}" --server-secret wrong)" "*HTTP 401*" "so are wrong credentials"
add_at() { run node1 pvesm add restic other --repository "rest:http://127.0.0.1:8100/$1" "${rest[@]:2}" --server-secret "$secret"; }
is "$(add_at bob)" "*HTTP 401*" "and another user's directory"
is "$(add_at ada/site)" "*two levels*use rest:http://127.0.0.1:8100/ada*" "and a path that is too deep"
n pvesm add restic rest "${rest[@]}" --server-secret "$secret" --append-only 1; ok "an append-only storage is added" || exit
round_trip rest /var/lib/vz/rest/ada
n dd if=/dev/urandom of="$disk" bs=1M seek=10 count=1 conv=notrunc status=none
calls=$(n bash -c 'cd /var/lib/vz; strace -f -y -o calls -e trace=fsync,/^rename -p "$(cat /run/rest.pid)" 2> attached &
    until grep -qs attached attached; do kill -0 $! || exit; sleep 0.1; done; vzdump 100 --storage rest --quiet; kill $!; wait; cat calls')
for type in data index snapshots; do
    is "$(grep "/$type" <<< "$calls" | grep -o 'fsync\|rename' | head -n 3 | xargs)" "fsync rename fsync" "the server syncs a file of $type, and its directory"
done
is "$(run node1 vzdump 100 --storage rest --prune-backups keep-last=1)" "*not pruning*exit 0" "retention is left to the server"
last=$(newest node1 rest 100)
is "$(run node1 pvesm free "$last")" "*is append-only*" "nothing can be deleted"
is "$(run node1 pvesm compact rest)" "*is append-only*" "or compacted"
n pvesm set rest --append-only 0
is "$(run node1 pvesm free "$last")" "*HTTP 403*" "the server refuses it too"

n pvesm add restic view "${rest[@]}" --server-secret "$secret" --read-only 1; ok "it is added a second time, read-only"
changes() { n find /var/lib/vz/rest -newer /run/mark; }
n touch /run/mark
is "$(run node1 vzdump 100 --storage view)" "*storage 'view' is read-only*exit 1" "that takes no backup"
n qmrestore "view:${last#*:}" 101 --force > /dev/null && n pvesm verify view --vmid 100 > /dev/null; ok "but restores and verifies"
same "$(changes)" "" "without a write"

n qm start 100 > /dev/null && out=$(mktemp)
run node1 vzdump 100 --storage rest --compare 1 --bwlimit 1024 > "$out" &
backup=$!
within 60 grep -q '% (' "$out" && n sh -c 'kill -KILL $(cat /run/rest.pid)' && sleep 15 && serve_rest
wait "$backup"
is "$(cat "$out")" "*exit 0" "a backup outlasts a crash of the server"
dumps "$(repository /var/lib/vz/rest/ada 100)" virtio0 "$disk" raw; ok "and restic dumps it"
last=$(newest node1 rest 100) && : > "$out"

run node1 vzdump 100 --storage rest --compare 1 --bwlimit 512 > "$out" &
backup=$!
within 60 grep -q '% (' "$out" && n sh -c 'kill -STOP $(cat /run/rest.pid)'
same "$(monitor node1 100 'qemu-io -d virtio0/virtio-backend "write -q -P 8 0 4M"')" "" "the VM writes while the server hangs"
wait "$backup"
is "$(cat "$out")" "*the server does not respond*exit 1" "that backup fails"
is_released node1 100; ok "and releases the VM"
n sh -c 'kill -CONT $(cat /run/rest.pid)' && n qm stop 100 > /dev/null && rm "$out"
soon 120 "$last" "the earlier backups are still there" newest node1 rest 100

serve restic 8102 --append-only &&
    n pvesm add restic rclone --repository rest:http://127.0.0.1:8102/any/depth --password "$password" --append-only 1
ok "a storage on rclone's REST server is added" && round_trip rclone /var/lib/vz/restic/any/depth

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
