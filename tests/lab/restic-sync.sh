#!/bin/bash
# pvesm sync, the job options that follow a backup, and the configuration's archives in the catalog.
# RCLONE names another rclone: `serve s3` needs version 1.65.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "$0")/restic-lib.sh"
rclone=$(command -v "${RCLONE:-rclone}") || lab_skip "rclone is not installed"
lab_up 1
vault=/var/lib/vz/vault copy=/var/lib/vz/copy
scramble() { n dd if=/dev/urandom of="$disk" bs=1M seek="$1" count="$2" conv=notrunc status=none; } # MIB COUNT
set_volume() { n pvesh set "/nodes/node1/storage/${1%%:*}/content/$1" "${@:2}"; }
job() { n pvesh get "/cluster/backup/$1" --output-format json | jq -r '."last-result"'; }
run_shortly() { n sh -c 'pvesh set "/cluster/backup/$0" --schedule "$(date -d "+10 seconds" "+%F %T")"' "$1"; }
restores() { n qmrestore "$1" 101 --force > /dev/null && same_image node1 "$disk" raw "$(path_of node1 101 virtio0)" raw; }

# serve NAME PROTOCOL PORT OPTION...: serves /var/lib/vz/NAME
serve() {
    n sh -c 'name=$1; shift; mkdir -p "/var/lib/vz/$name/bucket"
        setsid "$0" serve "$@" --config "" "/var/lib/vz/$name" > "/var/lib/vz/$name.log" 2>&1 &' \
        "$rclone" "$1" "$2" --addr "127.0.0.1:$3" "${@:4}" && within 60 n curl -so /dev/null "http://127.0.0.1:$3/"
}

n pvesm add restic vault --repository $vault --password "$password" && n pvesm add restic copy --repository $copy --password other &&
    guest_create_idle node1 100 --virtio0 shared:0.05,format=raw > /dev/null && disk=$(path_of node1 100 virtio0) &&
    scramble 0 4 && n vzdump 100 --storage vault --quiet --notes-template first && first=$(newest node1 vault 100) &&
    scramble 0 4 && n vzdump 100 --storage vault --quiet
ok "a VM has two backups" || exit

# --- sync -------------------------------------------------------------------------------------------
is "$(run node1 pvesm sync vault vault)" "*copied to itself*" "a storage is not its own target"
is "$(run node1 pvesm sync vault local)" "*'local' is not of the type restic*" "nor is one of another type"
is "$(run node1 pvesm sync vault copy --vmid 999)" "*no backup of VM 999*exit 1" "an unknown VM is reported"
out=$(mktemp)
run node1 pvesm sync vault copy --bwlimit 512 > "$out" &
sync=$!
within 120 grep -q 'copied backup 1 of 2' "$out" && n sh -c 'kill $(pgrep -n -f "^quorate task run UPID:.*:sync:")'
wait "$sync"
is "$(cat "$out")" "*packs copied*interrupted*exit 1" "a sync shows its progress, and can be stopped"
rm "$out"
same "$(backups node1 copy)" "$(backups node1 vault | tail -n 1)" "the newest backup was copied first"
same "$(n sh -c 'find "$0" "$1" -path "*/locks/*"' $vault $copy)" "" "no lock is left"
is "$(run node1 pvesm sync vault copy)" "*copying 1 of 2 backups*exit 0" "the next sync copies the rest"
restores "$(newest node1 copy 100)"; ok "a copy is restored"

set_volume "$first" --notes changed --protected 1 && n pvesm sync vault copy > /dev/null
same "$(backups node1 copy)" "$(backups node1 vault)" "changed notes and protection follow"
set_volume "$first" --protected 0 && n pvesm set copy --prune-backups keep-last=1
is "$(run node1 pvesm sync vault copy)" "*removing backup 'copy:${first#*:}'*exit 0" "the target's retention applies"
is "$(run node1 pvesm sync vault copy)" "*nothing to copy*exit 0" "and what it has removed is not copied again"

damage "$(repository $copy 100)" && ! n pvesm verify copy --vmid 100 > /dev/null 2>&1 && n pvesm sync vault copy > /dev/null &&
    restores "$(newest node1 copy 100)"
ok "a damaged copy is replaced"
n sh -c 'rm "$(ls -S "$0"/data/*/* | head -n 1)"' "$(repository $copy 100)"
is "$(run node1 pvesm sync vault copy)" "*lack data; beginning a new repository*exit 0" "so is one that has lost a pack, without a verification"
restores "$(newest node1 copy 100)"; ok "and the new copy is restored"

# --- an append-only server with TLS -----------------------------------------------------------------
n openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=server -addext subjectAltName=IP:127.0.0.1 \
    -keyout /run/server.key -out /run/server.crt 2> /dev/null
serve rest restic 8100 --append-only --user ada --pass 's3:c/ret' --cert /run/server.crt --key /run/server.key
rest=(--repository rest:https://127.0.0.1:8100/site --password third --username ada --server-secret 's3:c/ret' --append-only 1)
is "$(run node1 pvesm add restic rest "${rest[@]}")" "*certificate*exit [!0]*" "an unknown certificate is refused"
n mount --bind /run/server.crt /etc/ssl/certs/ca-certificates.crt && n pvesm add restic rest "${rest[@]}"; ok "a trusted one works"
n pvesm sync vault rest > /dev/null && set_volume "$first" --notes third --protected 1 && n pvesm sync vault rest > /dev/null
same "$(backups node1 rest)" "$(backups node1 vault)" "an append-only target gets backups, notes and protection"
set_volume "$first" --protected 0 && n pvesm sync vault rest > /dev/null
is "$(backups node1 rest | head -n 1)" "* third 1" "but loses no protection"
restores "$(newest node1 rest 100)"; ok "its copy is restored"

# --- permissions ------------------------------------------------------------------------------------
n sh -c 'pveum user add ada@pve && pveum acl modify /storage/vault --users ada@pve --roles PVEDatastoreAdmin &&
    pveum acl modify /vms/100 --users ada@pve --roles PVEVMUser'
token=$(n pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
as_ada() { n curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -w ' %{http_code}' "https://127.0.0.1:8006/api2/json$1" "${@:2}"; }
is "$(as_ada /nodes/node1/storage/vault/sync -d target=copy)" "*/storage/copy* 403" "a sync needs privileges on its target"
is "$(as_ada /nodes/node1/vzdump -d vmid=100 -d storage=vault -d sync-to=copy)" "*/storage/copy* 403" "and so does sync-to"
is "$(as_ada /nodes/node1/vzdump -d vmid=100 -d storage=vault -d rehearse=1)" "*VM.Allocate* 403" "a rehearsal needs those for a new VM"

# --- the configuration ------------------------------------------------------------------------------
n pvecm backup --storage vault > /dev/null && n pvecm fetch-backup vault /run/back.tar > /dev/null
is "$(n tar -xOf /run/back.tar etc/pve/user.cfg) $(n stat -c %a /run/back.tar)" "*ada@pve* 600" "the configuration is saved and fetched"
is "$(stock $vault/catalog dump --tag config latest /pvecm-backup.tar | tar -t)" "*etc/pve/user.cfg*" "stock restic reads it"
same "$(backups node1 vault | wc -l)" 2 "it is not a volume"
n pveum acl modify /storage/copy --users ada@pve --roles PVEDatastoreAdmin
upid=$(as_ada /nodes/node1/storage/vault/sync -d target=copy | sed 's/ 200$//' | jq -r .data)
soon 120 '*"exitstatus":"OK"*' "a user syncs" n pvesh get "/nodes/node1/tasks/$upid/status" --output-format json
is "$(run node1 pvecm fetch-backup copy /run/back.tar)" "*no archive*" "without the cluster's keys"
n pvesm sync vault copy > /dev/null && n pvecm fetch-backup copy /run/back.tar > /dev/null; ok "which root's sync copies"
n sh -c 'pveum pool add shop; pveum acl modify /pool/shop --users ada@pve --roles PVEVMAdmin
    pveum acl modify /storage/local --users ada@pve --roles PVEDatastoreUser
    qm create 150 --name earlier; vzdump 150 --storage local; qm destroy 150; sleep 1; qm create 150 --name later --pool shop; vzdump 150 --storage local' > /dev/null
is "$(for backup in $(n pvesm list local --vmid 150 | grep -o '^local:[^ ]*'); do as_ada "/nodes/node1/vzdump/extractconfig?volume=$backup"; done)" \
    "*earlier VM* 403*later* 200" "a pool's user reads no backup of an earlier VM with that ID"
n sh -c 'pveum acl modify /vms/150 --users ada@pve --roles PVEVMAdmin; pveum pool modify shop --vms 150 --delete 1'
is "$(for backup in $(n pvesm list local --vmid 150 | grep -o '^local:[^ ]*'); do as_ada "/nodes/node1/vzdump/extractconfig?volume=$backup"; done)" \
    "*earlier VM* 403*later* 200" "nor with a role on the ID"
last_backup() { n pvesh get /cluster/backup-info/last-backups --output-format json | jq -c '.[] | select(.vmid == 150)'; }
is "$(last_backup)" '*"age"*' "a VM counts as backed up"
for backup in $(n pvesm list local --vmid 150 | grep -o '^local:[^ ]*'); do n pvesm free "$backup" > /dev/null; done
isnt "$(last_backup)" '*"age"*' "until its backups are deleted"
n sh -c 'qm destroy 150; pveum acl modify / --users ada@pve --roles PVEAuditor; pvesh set /cluster/options --http_proxy http://u:hush@127.0.0.1:9' > /dev/null
is "$(as_ada /cluster/options)" '*"http://[*][*][*]@127.0.0.1:9"*' "an auditor does not see the password of the proxy"
n pvesh set /cluster/options --delete http_proxy
n pveum acl modify / --users ada@pve --roles Administrator
is "$(as_ada /cluster/backup -d schedule=daily -d config-storage=vault)" "*only root* 403" "only root lets a job save them"
as_ada /storage -d storage=adas -d type=restic -d repository=rest:https://127.0.0.1:8100/adas -d password=known -d username=ada -d server-secret=s3:c/ret > /dev/null
is "$(run node1 pvesm sync vault adas) $(run node1 pvecm fetch-backup adas /run/back.tar)" "*not copied*has not approved*no archive*" \
    "root's sync gives no keys to another user's storage"
n pvesm remove adas

# --- jobs -------------------------------------------------------------------------------------------
is "$(run node1 pvesh create /cluster/backup --schedule daily --vmid 100 --storage local --verify 1)" "*not of the type restic*" \
    "the options need a restic storage"
n pvesh create /cluster/backup --id good --schedule 2099-1-1 --vmid 100 --storage vault --verify 1 --sync-to rest --config-storage vault &&
    run_shortly good
soon 180 OK "a job verifies and syncs" job good
is "$(as_ada /cluster/backup/good -X PUT -d delete=sync-to)" "*only root* 403" "only root ends the sync of the configuration"
same "$(backups node1 rest | tail -n 1)" "$(backups node1 vault | tail -n 1)" "its backup is on the target"
content vault | holds 'all(.verification.state == "ok")'; ok "and is verified"
within 120 n pvecm fetch-backup rest /run/back.tar; ok "so is the configuration on the target"

n pvesm remove vault && n pvesm add restic vault --repository /var/lib/vz/foreign --password known
is "$(run node1 pvesh create /nodes/node1/config-backup --id good)" "*has not approved*" "another repository with that ID gets no keys"
n pvesm remove vault && n pvesm add restic vault --repository $vault --password "$password"
n mv $copy $copy.gone && n pvesh create /cluster/backup --id bad --schedule 2099-1-1 --vmid 100 --storage vault --sync-to copy && run_shortly bad
soon 180 "*VM 100: the backup is stored, but its sync failed*" "a failed sync is the job's result" job bad
soon 60 '*"job-id":"bad"*backup failed*' "and is notified" n pvesh get /cluster/notifications/history --output-format json
n pvesm compact vault > /dev/null && n pvecm fetch-backup vault /run/back.tar > /dev/null; ok "a compaction keeps the configuration"

# --- packs that cannot be read ----------------------------------------------------------------------
n sh -c 'cp -a "$0" "$0.hung" && for pack in "$0".hung/*-vm-*/data/*/*; do rm "$pack" && mkfifo "$pack"; done' $vault &&
    n pvesm add restic hung --repository $vault.hung --password "$password"
is "$(as_ada "/nodes/node1/vzdump/extractconfig?volume=$(newest node1 hung 100)")" "*cannot read*hung/*/data/*" \
    "an API request does not wait for a pack that would block"

# --- two S3 accounts --------------------------------------------------------------------------------
if ! "$rclone" serve --help | grep -q '^ *s3 '; then
    lab_result 0 "S3 # SKIP optional: this rclone has no S3 server"
    exit
fi
for account in 1 2; do
    serve "s3-$account" s3 "810$account" --auth-key "key$account,secret$account" &&
        n pvesm add restic "s3-$account" --repository "s3:http://127.0.0.1:810$account/bucket/site" --password "word$account" \
            --username "key$account" --server-secret "secret$account"
done
is "$(run node1 pvesm sync rest s3-1 --vmid 100)" "*copied 3 backups*exit 0" "backups are copied from REST to S3"
is "$(run node1 pvesm sync s3-1 s3-2)" "*copied 3 backups*exit 0" "and to another account"
is "$(run node1 pvesm sync s3-2 vault)" "*nothing to copy*exit 0" "where they keep their identity"
restores "$(newest node1 s3-2 100)"; ok "and their data"
