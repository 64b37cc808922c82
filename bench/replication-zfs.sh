#!/usr/bin/env bash
# An incremental replication of one zvol against `zfs snapshot` and `zfs send -i | zfs recv` over TLS between the same
# hosts (limit: 1.5 times), and its calls of `zfs` (limit: 10 on each side, none for the whole pool). On the test bed.
# Repeat: bench/replication-zfs.sh BUILD [ROUNDS [MIB]]     (default 3 rounds of 64 MiB)
# shellcheck disable=SC2016 # scripts for the hosts
. "$(dirname "$0")/../tests/host/lib.sh"
rounds=${2:-3} mib=${3:-64}
command -v debootstrap > /dev/null || lab_skip "the test bed needs: tools/deps hosts"
bed_up 2 --storage zfs

on node1 qm create 190 --memory 16 --virtio0 zfs:0.25 > /dev/null &&
    on node1 pvesr create-local-job 190-0 node2 --schedule yearly && within 900 job_has node1 190-0 '.last_sync > 0'
ok "a VM is replicated" || exit
on node1 sh -ec 'zfs create -s -V 256M tank/plain; zfs snapshot tank/plain@0; zfs send tank/plain@0 > /srv/plain
    head -c "$0"M /dev/urandom > /srv/data' "$mib"
on node1 cat /srv/plain | lab exec node2 -- zfs receive tank/plain
on node2 systemd-run --quiet --unit plain-receiver socat -b 262144 -t 900 \
    OPENSSL-LISTEN:7443,fork,reuseaddr,verify=0,cert=/etc/pve/local/pve-ssl.pem,key=/etc/pve/local/pve-ssl.key \
    'EXEC:zfs receive tank/plain'

change() { on node1 dd if=/srv/data of="/dev/zvol/tank/$1" bs=1M conv=fsync status=none && on node1 zpool sync; }
# In milliseconds of the host's clock.
timed() { on node1 bash -ec 'set -o pipefail; start=${EPOCHREALTIME/./}; eval "$0" >&2; echo $(((${EPOCHREALTIME/./} - start) / 1000))' "$1"; }

ours=0 plain=0
for round in $(seq "$rounds"); do
    change vm-190-disk-0 && a=$(timed 'pvesr run --id 190-0') && change plain &&
        b=$(timed "zfs snapshot tank/plain@$round
            zfs send -i @$((round - 1)) tank/plain@$round | socat -b 262144 -t 900 - OPENSSL:node2:7443,verify=0") &&
        on node2 zfs list "tank/plain@$round" > /dev/null
    ok "round $round: replication ${a:-} ms, plain ${b:-} ms" || exit
    ours=$((ours + a)) plain=$((plain + b))
done
[ $((ours * 2)) -le $((plain * 3)) ]; ok "replication takes $((100 * ours / plain)) % of the plain transfer's time"

for node in node1 node2; do zfs_trace "$node"; done
on node1 pvesr run --id 190-0
for node in node1 node2; do
    calls=$(zfs_calls "$node")
    [ "$(wc -l <<< "$calls")" -le 10 ]; lab_result $? "$node: $(wc -l <<< "$calls") calls of zfs"
    ! grep -E '(-d1|-r|^list).* tank$' <<< "$calls"; ok "$node: none lists the pool"
done
on node2 systemctl stop plain-receiver
