#!/bin/bash
# A running guest moves to another node and notices nothing; what is refused says why; cancelled, it stays.
. "$(dirname "$0")/lib.sh"
# Beside other labs this only shows that a cancel waits for nothing; bench/cancel.sh holds it to its limit.
slack=5

image=/var/lib/vz/images/100/vm-100-cloudinit.raw
has_no() { ! on "$1" sh -c "ls /run/quorate/migrate-$2 2> /dev/null || pgrep -f '[g]uest=guest$2'" | grep -q .; }

. "$(dirname "$0")/sizes-lib.sh"
lab_up 3 --profile steady --storage large
guest_create node1 100
on node1 qm set 100 --ide2 local:cloudinit --ciuser ada
# shellcheck disable=SC2016 # for the hook
on node1 sh -c 'mkdir -p /mnt/shared/snippets; echo "$1" > /mnt/shared/snippets/hook; chmod +x /mnt/shared/snippets/hook' \
    sh '#!/bin/sh
echo "$2 on $(hostname) from $PVE_MIGRATED_FROM" >> /mnt/shared/hook.log
[ ! -e /mnt/shared/slow ] || { echo $$ > /run/hook.pid; exec sleep 60; }
[ ! -e /mnt/shared/refuse ]'
on node1 qm set 100 --hookscript shared:snippets/hook
on node1 qm start 100 > /dev/null; ok "a guest runs"
within 120 guest_beats 100;        ok "and works"
guest_write 100 "paid 17 EUR";     ok "and has written something"
boot=$(guest_boot_id 100)

is "$(on node1 qm migrate 100 node2 2>&1)" "*can't migrate running VM without --online*" "without --online it is refused"
is "$(on node1 qm migrate 100 node1 --online 2>&1)" "*target*local*"                     "to where it is, too"

log=$(on node1 qm migrate 100 node2 --online 2>&1); ok "it moves live"
echo "$log" | sed 's/^/# /'
is "$log" "*live migration on tcp:10.77.0.2:* (TLS)*parallel connections*" "encrypted, over parallel connections"
is "$log" "*migration status: completed*migration finished successfully*" "and the log says so"
guest_runs_on 100 node2;                              ok "it runs on node2, and nowhere else"
within 60 guest_beats 100;                            ok "and works"
same "$(guest_boot_id 100)" "$boot"                   "it has not been started again"
is "$(guest_read 100)" "paid 17 EUR"                  "what it had written is there"
isnt "$(on node2 qm config 100)" "*lock*"             "no lock is left"
has_no node1 100;                                     ok "nothing of it is left on node1"
soon 60 "pre-start on node2 from node1*post-start on node2 from node1" "its hook script has run where it came" \
    on node1 tail -n 2 /mnt/shared/hook.log
on node1 touch /mnt/shared/refuse
is "$(on node2 qm migrate 100 node3 --online 2>&1)" "*hookscript error for 100 on pre-start*" "which can refuse it"
on node1 rm /mnt/shared/refuse
guest_runs_on 100 node2;                              ok "then the guest stays"
is "$(on node2 grep -ac 'user: "ada"' $image)" "1"    "its cloud-init image was made where it is"
! on node1 test -e $image;                            ok "and removed from where it was"

# A QEMU that has come by a migration got its state encrypted; to a file it goes as it is.
on node2 qm suspend 100 --todisk 1 > /dev/null 2>&1;  ok "it is suspended to disk"
on node2 qm start 100 > /dev/null 2>&1;               ok "and resumed"
same "$(guest_boot_id 100)" "$boot" "where it was"

# A QEMU that has come by a migration says "completed" of that: it must not pass for the next one.
is "$(on node2 qm migrate 100 node1 --online --migration_network 192.0.2.0/24 2>&1)" "*no address in network*" \
    "one whose target cannot take it fails, and says why"
guest_runs_on 100 node2;                              ok "the guest stays"
same "$(guest_boot_id 100)" "$boot"                   "and has not noticed"
isnt "$(on node2 qm config 100)" "*lock*"             "no lock is left"

# Back, cancelled on the way: slow enough to be caught. Measured where it happens, each look from outside takes
# as long as the whole; on a busy machine again, until it was quick.
quickest_ms=10000 clean_ms=10000
for try in {1..10}; do
    [ "$quickest_ms" -gt $((100 * slack)) ] || [ "$clean_ms" -gt $((150 * slack)) ] || break
    on node2 sh -c ': > /run/migrate.log; qm migrate 100 node1 --online --bwlimit 2000 > /run/migrate.log 2>&1 &'
    within 40 on node2 grep -q 'migration active' /run/migrate.log; ok "a slow one is under way"
    if [ "$try" = 1 ]; then
        is "$(on node2 cat /run/migrate.log)" "*VM-state, * MiB/s, remaining *iB, expected downtime * ms*, time left *" "and tells how it goes"
        is "$(on node2 qm config 100)" "*lock: migrate*" "and the guest locked"
    fi
    on node1 bash -c 'while [ -e /sys/class/net/tap100i0 ] || [ -e /run/quorate/migrate-100 ]; do sleep 0.002; done
        echo "${EPOCHREALTIME/./}"' > "/tmp/lab-$LAB_NAME.clean" &
    # shellcheck disable=SC2016 # for the host
    took_ms=$(on node2 bash -c 'log=$(ls -t /var/log/pve/tasks/*/*qmigrate* | head -n 1)
        task=$(pgrep -f "[t]ask run UPID.*qmigrate"); began=${EPOCHREALTIME/./}; kill "$task"
        until [[ $(< "$log") == *"finished with problems"* ]]; do sleep 0.002; done
        echo $(((${EPOCHREALTIME/./} - began) / 1000)) "$began"')
    began=${took_ms#* } took_ms=${took_ms% *}
    [ "$took_ms" -ge "$quickest_ms" ] || quickest_ms=$took_ms
    wait $!
    there_ms=$((($(cat "/tmp/lab-$LAB_NAME.clean") - began) / 1000))
    [ "$there_ms" -ge "$clean_ms" ] || clean_ms=$there_ms
    within 60 on node2 grep -q 'received interrupt' /run/migrate.log; ok "cancelled, it says so ($took_ms ms)"
done
[ "$quickest_ms" -le $((100 * slack)) ]; ok "and is over within $((100 * slack)) ms ($quickest_ms ms)"
guest_runs_on 100 node2;                   ok "the guest stays"
within 60 guest_beats 100;                 ok "and works"
within 60 has_no node1 100;                ok "the target is clean"
[ "$clean_ms" -le $((150 * slack)) ];                   ok "within $((150 * slack)) ms ($clean_ms ms)"
isnt "$(on node2 qm config 100)" "*lock*"  "the lock is gone"

# The same at other times: before the target has been asked for anything, and while its hook script runs, or its
# QEMU starts.
given_up() { # WHAT WHEN: words of bash on node2 that wait for that moment
    local quickest_ms=10000 took_ms there_ms began
    for _ in {1..10}; do
        [ "$quickest_ms" -gt $((100 * slack)) ] || break
        on node1 rm -f /mnt/shared/starts /mnt/shared/over /run/hook.pid
        # shellcheck disable=SC2016 # for the hosts, whose clock is one
        on node1 bash -c 'until [ -e /mnt/shared/over ]; do
                if [ -e /sys/class/net/tap100i0 ] || { [ -s /run/hook.pid ] && read -r pid < /run/hook.pid && [ -e /proc/$pid ]; }; then
                    : > /mnt/shared/starts; last=${EPOCHREALTIME/./}
                fi
                sleep 0.001
            done; echo "${last:-0}"' > "/tmp/lab-$LAB_NAME.clean" &
        # shellcheck disable=SC2016
        took_ms=$(on node2 bash -c ': > /run/migrate.log; qm migrate 100 node1 --online --bwlimit 2000 > /run/migrate.log 2>&1 &
            eval "$1"; task=$(pgrep -f "[t]ask run UPID.*qmigrate"); log=$(ls -t /var/log/pve/tasks/*/*qmigrate* | head -n 1)
            began=${EPOCHREALTIME/./}; kill "$task"
            until [[ $(< "$log") == *"TASK ERROR"* ]]; do sleep 0.001; done
            echo $(((${EPOCHREALTIME/./} - began) / 1000)) "$began"; wait; sleep 0.2; : > /mnt/shared/over' sh "$2")
        wait $!
        began=${took_ms#* } took_ms=${took_ms% *}
        there_ms=$((($(cat "/tmp/lab-$LAB_NAME.clean") - began) / 1000))
        [ "$there_ms" -le "$took_ms" ] || took_ms=$there_ms
        [ "$took_ms" -ge "$quickest_ms" ] || quickest_ms=$took_ms
        on node2 grep -q 'received interrupt' /run/migrate.log || { quickest_ms=20000; break; }
    done
    [ "$quickest_ms" -le $((100 * slack)) ]; ok "given up $1, it is over and the target clean within $((100 * slack)) ms ($quickest_ms ms)"
}
given_up "at once" 'until grep -q "starting migration" /run/migrate.log; do sleep 0.001; done; sleep 0.01'
given_up "while QEMU starts there" 'until [ -e /mnt/shared/starts ]; do sleep 0.001; done'
on node1 touch /mnt/shared/slow
given_up "while its hook script runs there" 'until [ -e /mnt/shared/starts ]; do sleep 0.001; done'
on node1 rm /mnt/shared/slow
guest_runs_on 100 node2; ok "and the guest stays"

on node2 qm migrate 100 node1 --online > /dev/null 2>&1; ok "and it can go back at once"
same "$(guest_boot_id 100)" "$boot"                      "it has never been started again"

# A stopped guest: only its configuration moves.
on node1 qm stop 100 > /dev/null
on node1 qm migrate 100 node3 > /dev/null 2>&1; ok "stopped, it moves too"
caught_up node3
is "$(on node3 qm list)" "*100*"                "and is on node3"

is "$(lab history --overlaps 100)" "" "it never ran twice"

# Snapshots go along inside the images of a guest that does not run, and its memory of then beside them.
on node1 qm create 101 --name guest101 --memory 128 --cpu Nehalem --serial0 socket --virtio0 local:1,format=qcow2 \
    --net0 virtio,bridge=vmbr0,rate=100 --args "$(guest_boot 101)" > /dev/null
on node1 qm start 101 > /dev/null
guest_write 101 "one"; ok "a guest runs on a disk of its node's own"
is "$(on node1 nft list tables)" "*quorate_tap101i0*" "and its card has a limit"

# Given up while its disk is copied, the other node has nothing of it any more before this one has tidied up.
quickest_ms=10000
for _ in {1..10}; do
    [ "$quickest_ms" -gt $((200 * slack)) ] || break
    on node1 sh -c ': > /run/migrate.log; qm migrate 101 node2 --online --with-local-disks --bwlimit 100 > /run/migrate.log 2>&1 &'
    within 40 on node2 sh -c 'ls /var/lib/vz/images/101/*'
    # shellcheck disable=SC2016 # for the hosts, whose clock is one
    on node2 bash -c 'while [ -n "$(compgen -G "/var/lib/vz/images/101/*")" ]; do sleep 0.002; done
        echo "${EPOCHREALTIME/./}"' > "/tmp/lab-$LAB_NAME.clean" &
    sleep 1
    # shellcheck disable=SC2016
    began=$(on node1 bash -c 'task=$(pgrep -f "[t]ask run UPID.*qmigrate"); echo "${EPOCHREALTIME/./}"; kill "$task"')
    wait $!
    took_ms=$((($(cat "/tmp/lab-$LAB_NAME.clean") - began) / 1000))
    [ "$took_ms" -ge "$quickest_ms" ] || quickest_ms=$took_ms
    within 60 on node1 grep -q 'received interrupt' /run/migrate.log
done
rm -f "/tmp/lab-$LAB_NAME.clean"
[ "$quickest_ms" -le $((200 * slack)) ]; ok "given up while its disk is copied, it leaves the target clean within $((200 * slack)) ms ($quickest_ms ms)"
boot=$(guest_boot_id 101)
on node1 qm snapshot 101 first --vmstate 1 > /dev/null; ok "and has a snapshot with its memory"
guest_write 101 "two"
is "$(on node1 qm migrate 101 node2 --online --with-local-disks 2>&1)" "*not possible if non-replicated snapshot exists*" \
    "while it runs it stays"
on node1 qm stop 101 > /dev/null
isnt "$(on node1 nft list tables)" "*quorate_tap101i0*" "of which nothing is left when it is stopped"
image=/var/lib/vz/images/101/vm-101-disk-0.qcow2
on node1 qemu-img snapshot -c mine "$image" # which no configuration names
on node1 qm migrate 101 node2 --with-local-disks 2>&1 | sed 's/^/# /'
caught_up node2
is "$(on node2 qm listsnapshot 101)" "*first*"                      "stopped, it moves with its snapshot"
is "$(on node2 qemu-img snapshot -l "$image")" "*first*mine*"       "and with one that only the image knows"
is "$(on node2 qemu-img check "$image" 2>&1)" "*No errors*"         "whose image is whole"
on node2 qemu-img snapshot -d mine "$image"
! on node1 sh -c 'find /var/lib/vz/images/101 -type f 2> /dev/null' | grep -q .; ok "nothing of it stays behind"
on node2 qm start 101 > /dev/null
is "$(guest_read 101)" "two"                                        "it has there what it had"
on node2 qm stop 101 > /dev/null
on node2 qm rollback 101 first > /dev/null;                         ok "and goes back to the snapshot"
is "$(guest_read 101)" "one"                                        "with its disk"
same "$(guest_boot_id 101)" "$boot"                                 "and its memory of then"
on node2 qm stop 101 > /dev/null

# The task that holds the VM's lock gives it its first local disk while the migration waits.
on node1 qm create 110 --memory 32 "${guest_idle[@]}" > /dev/null
on node1 timeout 120 bash -ec 'mkdir -p /var/lock/qemu-server; exec 9> /var/lock/qemu-server/lock-110.conf
    flock 9
    pvesm alloc local 110 vm-110-disk-0.raw 1M > /dev/null
    echo data | dd of=/var/lib/vz/images/110/vm-110-disk-0.raw conv=notrunc status=none
    qm migrate 110 node2 --with-local-disks > /run/migrate.log 2>&1 9>&- &
    until grep -q "trying to acquire lock" /run/migrate.log; do sleep 0.1; done
    echo "scsi0: local:110/vm-110-disk-0.raw,size=1M" >> /etc/pve/qemu-server/110.conf
    flock -u 9
    wait $!'
same "$? $(on node2 head -c 4 /var/lib/vz/images/110/vm-110-disk-0.raw)" "0 data" "a disk that is added while the migration waits for the lock is copied"
! on node1 test -e /var/lib/vz/images/110/vm-110-disk-0.raw; ok "and is removed from the source"
caught_up node2; on node2 qm destroy 110 > /dev/null

# The look before knows what the move would be refused for.
look() { on node1 qm migrate 103 node2 --dry-run 1 "$@" 2>&1; }
on node1 qm create 103 --memory 32 --cpuunits 200 --scsi0 large:4096 --scsi1 local:0.01 "${guest_idle[@]}" > /dev/null
write_sparse_data node1 "$(disk_path node1 103 scsi0)" 4096
on node1 qm set 103 --delete scsi1 --lock backup
is "$(look)" "*node2: no: VM is locked (backup)*" "the look before knows of a lock"
on node1 qm unlock 103
bridge_on() { on "$1" sh -c "ip link add wide type bridge && ip link set wide mtu $2"; } # set apart, or it goes with the last port
bridge_on node1 9000; bridge_on node3 9000
on node1 qm set 103 --net0 virtio,bridge=wide --net1 virtio,bridge=wide > /dev/null
is "$(look)" "*node2: warning: *cannot start there: net0: bridge 'wide'*net1: bridge 'wide'*node2: can go*" \
    "a stopped VM can migrate to a node without its bridge, with a warning"
same "$(on node1 pvesh get /nodes/node1/qemu/103/migrate --output-format json | jq -c '[.local_disks[].is_unused]')" "[0,1]" \
    "and which disk is unused"
on node1 qm start 103 > /dev/null
is "$(look)" "*node2: no: net0: bridge 'wide'*node2: no: net1: bridge 'wide'*" "of every card whose bridge is missing"
bridge_on node2 1400
is "$(look)" "*node2: no: net0: an MTU of 9000 is more than the 1400 of bridge 'wide'*node3: can go*" "and a bridge too narrow for what the guest was told"
on node2 ip link set wide mtu 9000
is "$(look --migration_network 10.77.1.2/32)" "*node2: can go*node3: no: *no address in network 10.77.1.2/32*" "and who is not in the network"
on node1 pvesr create-local-job 103-0 node3 --disable 1
is "$(look --targetstorage shared)" "*node2: no: *not a replication target*node3: no: job 103-0 already replicates*" "and what a replication job forbids"
is "$(on node1 qm migrate 103 node2 --online 2>&1)" "*Cannot live-migrate replicated VM to node 'node2'*" "as the move does"
log=$(on node1 qm migrate 103 node2 --online --force 2>&1); ok "unless it is forced"
is "$log" "*found local disk '*-0.raw' (attached)*(unused)*drive-scsi0: transferred*(100.00%)*, ready*volume '*' is '*' on the target*all 'mirror' jobs are ready*" \
    "the log tells of its disks"
within 60 on node2 sh -c 'grep -rq "cpuunits have no effect" /var/log/pve/tasks ||
    find /sys/fs/cgroup -path "*/103/cpu.weight" -exec cat {} + | grep -qx 200'
ok "it has its share of the processors there, or is told that this machine gives none"
on node2 pvesr delete 103-0 --force > /dev/null
on node2 qm suspend 103
on node2 qm migrate 103 node1 --online > /dev/null && on node1 qm migrate 103 node2 --online > /dev/null
ok "a paused guest moves, and moves again"
same "$(on node2 qm status 103)" "status: paused"  "it stays paused"
on node2 qm resume 103
same "$(on node2 qm status 103)" "status: running" "until it is resumed"
on node2 qm stop 103 > /dev/null
has_sparse_data node2 "$(disk_path node2 103 scsi0)" 4096; ok "its disk of 4 TiB has its data, and is still thin"
on node2 qm create 104 --scsi0 local:103/vm-103-disk-0.raw > /dev/null
log=$(on node2 qm migrate 104 node1 2>&1)
is "$log" "*can't migrate local disk*not owned by VM 104*" "a local disk of another guest is not left behind"
is "$log" "*can't migrate VM - check log*ERROR: migration aborted (duration *): can't*" "which ends the log"

# Under HA the manager moves it, and qm waits for that. This guest has no system: nothing waits for one.
on node1 qm create 102 --memory 32 --scsi0 shared:0.01,format=qcow2 --net0 virtio,bridge=vmbr0 "${guest_idle[@]}" > /dev/null
on node1 ha-manager add vm:102 --state stopped
within 60 ha_says node1 'vm:102 (node1, stopped)'
is "$(on node1 qm migrate 102 node2 2>&1)" "*VM 102 is on node 'node2'" "a stopped guest under HA moves, and qm says so"
on node1 ha-manager set vm:102 --state started
within 60 ha_has_started node2 102
is "$(on node2 qm migrate 102 node3 --migration_network 10.77.1.0/24 2>&1)" "*VM 102 is on node 'node3'" "so does a running one"
on node2 grep -rq 'live migration on tcp:10.77.1.3' /var/log/pve/tasks; ok "in the way that was asked for"

# All that speaks against a node is said, of every node, by qm and by the API.
look() { on node3 qm migrate 102 node1 --dry-run 2>&1; }
on node3 ha-manager crm-command node-maintenance enable node1
soon 60 "*node1: no: node 'node1' is in maintenance*node2: can go there*" "the look before knows of maintenance" look
on node3 ha-manager crm-command disarm-ha freeze
soon 60 "*node1: no: HA is disarmed*node1: no: *maintenance*node2: no: HA is disarmed*" "and of a manager that is disarmed" look
on node3 pvesh get /nodes/node3/qemu/102/migrate --output-format json |
    holds '.allowed_nodes == [] and (.not_allowed_nodes | map_values(.reasons | length)) == {node1: 2, node2: 1}'
ok "the API has the same reasons"
