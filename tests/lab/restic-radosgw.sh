#!/bin/bash
# The storage type restic on Ceph's S3 gateway, on the node's loopback. `tools/deps backup-servers` installs it.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "$0")/restic-lib.sh"
for program in radosgw ceph-mon ceph-osd rclone; do
    command -v $program > /dev/null || lab_skip "optional: $program is not installed"
done
lab_up 1
ceph=/var/lib/vz/ceph secret='s3/cr+et:@1'
admin() { n timeout 120 radosgw-admin -c $ceph/ceph.conf "$@" > /dev/null; }

n sh -ec 'mkdir -p "$0/mon" "$0/osd"; cd "$0"; export CEPH_CONF=$0/ceph.conf; id=$(cat /proc/sys/kernel/random/uuid)
    echo "127.0.0.1 s3.test backups.s3.test" >> /etc/hosts
    printf "%s\n" "[global]" "fsid = $id" "mon host = v2:127.0.0.1:3300" "public addr = 127.0.0.1" "ms bind msgr1 = false" \
        "auth cluster required = none" "auth service required = none" "auth client required = none" "ms mon client mode = crc" \
        "run dir = $0" "log file = $0/\$name.log" "mon cluster log file = $0/cluster.log" "mon data = $0/mon" "mon data avail crit = 1" \
        "osd data = $0/osd" "osd objectstore = memstore" "osd class load list = *" "osd op num shards = 1" "osd crush chooseleaf type = 0" \
        "osd pool default size = 1" "osd pool default pg num = 1" "osd pool default pgp num = 1" "paxos propose interval = 0.1" \
        "rgw data = $0" "rgw frontends = beast endpoint=127.0.0.1:8100" "rgw dns name = s3.test" "rgw thread pool size = 16" > ceph.conf
    monmaptool --create --fsid "$id" --addv a "[v2:127.0.0.1:3300]" monmap
    ceph-mon --mkfs -i a --monmap monmap; ceph-mon -i a
    ceph osd new "$id"; ceph-osd -i 0 --mkfs --osd-uuid "$id"; ceph-osd -i 0
    timeout 120 radosgw -n client.gateway' $ceph > /dev/null 2>&1 &&
    within 180 n curl -so /dev/null http://127.0.0.1:8100/ && admin user create --uid ada --display-name Ada --access-key key --secret-key "$secret"
ok "the gateway runs" || exit

guest_create_idle node1 100 --virtio0 shared:0.05,format=raw > /dev/null && disk=$(path_of node1 100 virtio0)
change() { n dd if=/dev/urandom of="$disk" bs=1M seek="$1" count=4 conv=notrunc status=none; } # AT_MIB
add() { run node1 pvesm add restic "$1" --repository "s3:http://s3.test:8100/backups/$1" --password "$password" "${@:2}"; }
requests() { n sh -c 'grep -a " beast: " "$0"/client.gateway.log | tail -n "+$1"' $ceph "$1"; } # FIRST

is "$(add path --username other --server-secret "$secret")" "*InvalidAccessKeyId*" "a wrong access key is named"
is "$(add path --username key --server-secret wrong)" "*SignatureDoesNotMatch*" "so is a wrong secret"

for lookup in path dns; do
    first=$(($(requests 1 | wc -l) + 1))
    is "$(add $lookup --username key --server-secret "$secret" --bucket-lookup $lookup)" "*exit 0" "$lookup: the storage is added" || exit
    change 0 && n vzdump 100 --storage $lookup --quiet && change 8 && n rm -rf /var/lib/quorate/restic-trees
    is "$(run node1 vzdump 100 --storage $lookup --notes-template second)" "*uploaded 4.0 MiB*exit 0" "$lookup: the second backup uploads the change"
    n qmrestore "$(newest node1 $lookup 100)" 101 --force > /dev/null && same_image node1 "$disk" raw "$(path_of node1 101 virtio0)" raw
    ok "$lookup: it is restored"
    is "$(run node1 pvesm verify $lookup)" "*all of its data*exit 0" "$lookup: and verified"
    n pvesm prune-backups $lookup --keep-last 1 > /dev/null 2>&1 && n pvesm compact $lookup > /dev/null && content $lookup | holds 'map(.notes) == ["second"]'
    ok "$lookup: retention and compaction leave the newest backup"
done
is "$(requests "$first")" '*"PUT /dns/*' "with virtual hosts, a path begins below the bucket"
same "$(requests "$first" | grep ' /backups' | grep -Ev '/backups/path/|prefix=path')" "" "in all requests of that storage, also those of restic"

# A page has 1,000 objects, and these are sorted before each ID.
client() {
    n env AWS_CA_BUNDLE= rclone --config "" --s3-provider Ceph --s3-endpoint http://s3.test:8100 --s3-access-key-id key --s3-secret-access-key "$secret" "$@"
}
n sh -c 'mkdir /run/filler && cd /run/filler && seq -f ./-%g 1000 | xargs touch' &&
    client copy --transfers 8 /run/filler ":s3:backups/path/$(client lsf :s3:backups/path | grep -e -vm-100-)snapshots" &&
    content path | holds 'map(.notes) == ["second"]'
ok "a backup on the second page of a listing is found"
is "$(requests "$first")" "*continuation-token*" "by its token"

admin quota set --quota-scope bucket --bucket backups --max-size 1M && admin quota enable --quota-scope bucket --bucket backups && change 16
soon 60 "*the server is full*QuotaExceeded*exit 1" "an exceeded quota is named" run node1 vzdump 100 --storage path
