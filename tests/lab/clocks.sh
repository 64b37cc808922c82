#!/bin/bash
# Wrong clocks on the master, on a node with VMs and on a replica's target, with a failover meanwhile.
# shellcheck disable=SC2016,SC2317 # commands for the hosts; functions for `within`
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 5 --clocks --profile steady
year=$((365 * 86400))

get() { on "$1" pvesh get "${@:2}" --output-format json; }
offset_is() { # ASKED NODE SECONDS
    get "$1" /cluster/status | holds ".[] | select(.name == \"$2\") | (.[\"clock-offset-ms\"] / 1000 - ($3) | fabs) < 1"
}

same "$(on node1 sh -c 'ps -L -o rtprio=,comm= -C quorate-cfsd | grep -c "^ *99 pool"')" 0 "no pool thread of cfsd has priority 99"

# A ticket that is dated by the time of day: ticket_status FROM TO AGE
ticket_status() {
    on "$1" bash -c 'plain=$(printf "PVENODE:%s:%08X" "$1" $((EPOCHSECONDS - $3)))
        signature=$(printf %s "$plain:GET /version $2" | openssl dgst -sha256 -sign /etc/pve/priv/authkey.key | base64 -w 0)
        curl -sk -o /dev/null -w "%{http_code}" --cert /etc/pve/local/pve-ssl.pem --key /etc/pve/local/pve-ssl.key \
            -H "Authorization: PVENODE=$plain::$signature" "https://10.77.0.${2#node}:8006/api2/json/version"' bash "$@"
}

on node1 pvesm set shared --content images,backup
guest_create_idle node1 100
on node1 qm start 100
on node1 qm create 101 --memory 32 --virtio0 local:0.01,format=raw --startup down=1
on node1 pvesr create-local-job 101-0 node2
on node1 ha-manager add vm:101
within 90 ha_has_started node1 101
ok "a replicated HA VM runs on node1"

master=$(lab_master)
[[ $master != node[12] ]] || master=node3 # then it gets a wrong clock as one of those
lab clock node1 -7200
lab clock node2 $((20 * year)) # beyond the end of its certificates
within 20 offset_is node4 node1 -7200 && within 20 offset_is node4 node2 $((20 * year))
ok "the offsets are measured"
lab clock "$master" $((-2 * year)) # before their start
within 20 offset_is node1 "$master" $((-2 * year))
ok "a node with a wrong clock measures the others against cluster time"
soon 20 "*node1: the clock is 7[12]??.? s behind cluster time*" "pvecm status names the clock" on node5 pvecm status

sender=node4 # with a right clock
[ "$master" != node4 ] || sender=node5
on "$sender" sh -c 'pvesm add restic vault --repository /mnt/shared/vault --password secret-enough && qm create 190 && vzdump 190 --storage vault' > /dev/null 2>&1
is "$(on node1 pvesm compact vault 2>&1)" "*clock is 7* s behind cluster time*" "a node with a wrong clock does not compact backups"
on "$sender" pvesm compact vault > /dev/null; ok "another node does"
on "$sender" qm destroy 190 > /dev/null && on "$sender" pvesm remove vault
same "$(for age in 0 100 -100; do ticket_status "$sender" node2 "$age"; echo; done | xargs)" "200 401 401" \
    "a ticket without a boot is accepted only at its time"
[ "$(on "$master" pvesh get /nodes/node2/time --output-format json | jq .time)" -gt $((EPOCHSECONDS + 19 * year)) ]
ok "calls between nodes work, and a node's time is that of its own clock"
on node1 qm migrate 100 node2 --online --bwlimit 100000 > /dev/null && on node2 qm migrate 100 node1 --online > /dev/null
ok "so does a migration, over one connection or several"
lab clock node2 "$year"
on node1 qm migrate 100 node2 --online > /dev/null
ok "a VM migrates between them"

before_s=$(now_s)
on node1 pvesr schedule-now 101-0
within 90 job_copied_since node1 101-0 $((before_s - 1))
ok "replication runs, and is dated by cluster time"

archives() { on node4 pvesm list shared --content backup | grep -o 'vzdump-[^ ]*'; }
on node4 pvesh create /cluster/backup --id daily --schedule "$(on "$master" date -d "@$((EPOCHSECONDS + 15))" +%T)" --vmid 101 --storage shared
soon 90 "vzdump-qemu-101-$(date +%Y_%m_%d)-*" "a daily job runs at its time, and names its archive by cluster time" archives
has_one_archive() { [ "$(archives | wc -l)" = 1 ]; }
during 15 has_one_archive
ok "it runs once"

lab power off node1
within 60 guest_runs_on 101 node2
ok "the VM is recovered from its replica, whose age is right"
same "$(lab history --overlaps)" "" "no VM ran twice"

lab clock node2 0
lab clock "$master" 0
has_no_remark() { ! on node4 pvecm status | grep -q "^ *$master: the clock\|node2: the clock"; }
within 20 has_no_remark
ok "the condition ends when the clocks are set"

# When all clocks jump, cluster time follows, and the graphs keep their samples.
count_samples() { get node4 /nodes/node4/rrddata --timeframe hour | jq 'map(select(.maxcpu)) | length'; }
has_samples() { [ "$(count_samples)" -ge "$1" ]; }
within 240 has_samples 1
for node in node2 node3 node4 node5; do lab clock "$node" -86400; done
within 20 offset_is node4 node4 0 && has_samples 1
ok "the graphs survive a jump of all clocks"
on node2 pvesh get /nodes/node4/version > /dev/null
ok "so do calls between nodes"

# restic and the file system keep the true time, as on a backup server whose clock is a day behind.
for node in node2 node3 node4 node5; do lab clock "$node" 86400; done
within 20 offset_is node4 node4 0 &&
    on node2 sh -c 'pvesm add restic slow --repository /mnt/shared/slow --password secret-enough && qm create 191 --virtio0 local:0.004 &&
        dd if=/dev/urandom of="$(pvesm path local:191/vm-191-disk-0.raw)" bs=1M count=2 conv=notrunc && vzdump 191 --storage slow' > /dev/null 2>&1
on node4 sh -c 'RESTIC_PASSWORD=secret-enough exec restic --no-cache -r /mnt/shared/slow/*-vm-191-* check --read-data --limit-download 8 > /run/check.log' 2> /dev/null &
# restic leaves its lock behind if it is interrupted just after it has made it.
within 60 on node4 grep -q 'load indexes' /run/check.log
is "$(on node2 vzdump 191 --storage slow --lockwait 0 2>&1)" "*locked for a check or a prune*" "a backup respects the lock of a server with a slow clock"
on node4 pkill -INT -x restic; wait $!
on node2 vzdump 191 --storage slow --quiet; ok "and runs afterwards"
