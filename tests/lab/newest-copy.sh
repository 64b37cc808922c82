#!/bin/bash
# Starts, runs and removals compare the positions of copies: a node that is restored from an image, a lost system disk,
# configurations that are moved by hand, edits by tools, and a failed start. The disks' content is what counts.
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
copies_lab_up 3
disk=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes/node1/disk
boot() { lab power on "$1" && within 90 node_has_booted "$1" && caught_up "$1"; }
edit() { on "$1" qemu-io -f raw -c "write -q -P $3 1M 64k" "$(paths_of "$1" "$2" disk | head -n 1)"; } # NODE VMID NUMBER

for vmid in 100 101 102 103; do
    vm_create node1 "$vmid" && on node1 qm start "$vmid" > /dev/null && vm_write node1 "$vmid" 11
    on node1 pvesr create-local-job "$vmid-0" node2 --schedule yearly && run_job node1 "$vmid-0"
done
before=$(on node1 cat /etc/pve/ha/branches/100)
run_job node1 100-0 && [ -n "$before" ] && [ "$(on node1 cat /etc/pve/ha/branches/100)" = "$before" ]
ok "an ordinary run does not change the history"

lab shutdown node1 && within 90 node_is_off node1 && cp -a "$disk" "$disk.image" && boot node1
for vmid in 100 101 102 103; do
    on node1 qm start "$vmid" > /dev/null && vm_write node1 "$vmid" 22 && run_job node1 "$vmid-0"
done
lab power off node1 && rm -rf "$disk" && mv "$disk.image" "$disk" && boot node1
soon 30 11 "node1 is restored from an old image" content_of node1 100 disk
is "$(on node1 qm start 100 2>&1)" "*node 'node2' has a newer copy*accept-copy*" "a start is refused"
is "$(on node1 qm disk resize 100 virtio0 +1M 2>&1)" "*newer copy*" "and so is a change of the disks"
soon 30 "*newer copy*" "the job stops" on node1 pvesr run 100-0
same "$(content_of node2 100 disk)" 22 "the replica is untouched"

vm_move 100 node1 node2 && within 30 on node2 qm start 100 && run_job node2 100-0
same "$(content_of node1 100 disk)/$(content_of node1 100 diverged)" 22/ "from the newer copy, the job overwrites the older one"
on node1 pvesr accept-copy 101 && on node1 qm start 101 > /dev/null && run_job node1 101-0
same "$(content_of node2 101 disk)/$(content_of node2 101 diverged)" 11/22 "after consent to the older copy, the newer one is set aside"
on node1 pvesm set shared --content images,backup && on node1 vzdump 101 --storage shared --compress 0 > /dev/null
archive=$(on node1 find /mnt/shared/dump -name '*.vma') && on node1 cp "$archive" "${archive/101/103}" && on node1 truncate -s -1000 "${archive/101/103}"
! on node1 qmrestore "${archive/101/103}" 103 --force 1 --storage "$storage" > /dev/null 2>&1
ok "a restore from a damaged archive fails"
is "$(on node1 qm start 103 2>&1)" "*newer copy*" "and does not make the old disks the newest"
on node1 qmrestore "$archive" 103 --force 1 --storage "$storage" > /dev/null && run_job node1 103-0
same "$(content_of node2 103 disk)/$(content_of node2 103 diverged)" 11/22 "a restore needs no consent, and the replaced disk's newer copy is set aside"
on node1 sed -i 's/^local: 102-0$/&\n\tremove_job full/' /etc/pve/replication.cfg
soon 60 22 "the removal of a job sets a newer replica aside" content_of node2 102 diverged

vm_write node2 100 33 && on node2 qm stop 100 > /dev/null && vm_move 100 node2 node1
is "$(on node1 qm start 100 2>&1)" "*node 'node2' has a newer copy*" "a VM that is moved by hand does not start from its replica"
vm_move 100 node1 node2 && on node2 qm start 100 > /dev/null && run_job node2 100-0
same "$(content_of node1 100 disk)" 33 "and continues when it is moved back"

within 60 jobs_rest node2 # the VM's return has requested a run too
edit node1 100 44 && run_job node2 100-0
same "$(content_of node1 100 disk)/$(content_of node1 100 diverged)" 33/44 "a replica that a tool has edited is set aside"

on node2 qm stop 100 > /dev/null && run_job node2 100-0
for node in node1 node2; do on "$node" rm -rf /var/lib/quorate/{replica/100,disks/100.json,replication/100-0.json}; done
on node2 qm start 100 > /dev/null && vm_write node2 100 55 && run_job node2 100-0
same "$(content_of node1 100 disk)/$(content_of node1 100 diverged)" 55/44 "volumes keep their positions without the system disk's records"

on node2 qm migrate 100 node3 --online --with-local-disks --force > /dev/null && vm_write node3 100 66 && run_job node3 100-0 &&
    since=$(now_s) && on node3 qm migrate 100 node1 --online --with-local-disks > /dev/null && within 60 job_copied_since node1 100-0 "$since"
ok "a job runs at once on a node to which its VM returns"
vm_write node1 100 77 && run_job node1 100-0
same "$(content_of node3 100 disk)/$(content_of node3 100 diverged)/$(content_of node1 100 diverged)" 77//44 "migrations leave no diverged data"

on node1 pvesr update 100-0 --sync 1 && within 60 job_in_sync node1 100-0 && on node1 qm stop 100 > /dev/null
before=$(on node1 cat /etc/pve/ha/sync/100)
on node1 qm set 100 --args -no-such-option > /dev/null && ! on node1 qm start 100 > /dev/null 2>&1 &&
    job_in_sync node1 100-0 && [ "$(on node1 cat /etc/pve/ha/sync/100)" = "$before" ]
ok "a failed start leaves the replica in sync"
within 30 on node1 pvesr run 100-0 --session 1
same "$? $(on node1 cat /etc/pve/ha/sync/100)" "0 $before" "also if the session that it requested begins late"
on node1 qm set 100 "${guest_idle[@]}" > /dev/null && edit node1 100 88
soon 40 88 "an edit of the stopped VM's disk reaches that replica" content_of node3 100 disk
on node1 qm start 100 > /dev/null && within 60 job_in_sync node1 100-0
if [ "$storage" = local ]; then
    on node1 qm monitor 101 'qemu-io -d virtio0/virtio-backend "write -q -f -P 5 2M 6M"' > /dev/null && run_job node1 101-0
    path=$(paths_of node2 101 disk) && on node1 pvesr update 101-0 --rate 1 && on node2 rm "$path"
    within 60 on node2 test -e "$path" && on node1 pkill -KILL -f 'pvesr run 101-0'
    ok "a deleted replica starts a run, which is then killed"
    on node1 pvesr update 101-0 --delete rate && run_job node1 101-0
    same "$(on node2 cksum "$path")" "$(on node1 cksum "$path")" "the next run sends all that is missing, not only the dirty blocks"
    on node1 pvesr update 101-0 --rate 1 && on node1 qm monitor 101 'qemu-io -d virtio0/virtio-backend "write -q -f -P 6 2M 6M"' > /dev/null
    run_job node1 101-0 > /dev/null &
    within 60 on node2 test -e "${path%/*}/.${path##*/}.in" && on node2 sh -c "printf B | dd of=$path bs=1M seek=1 conv=notrunc status=none"
    on node1 pvesr update 101-0 --delete rate && wait $! && run_job node1 101-0
    is "$(content_of node2 101 disk)/$(content_of node2 101 diverged)" "11/*66*" "an edit of the replica during a run is set aside too"
    on node3 rm "$(paths_of node3 100 disk)"
    soon 60 88 "a session notices a deleted replica" content_of node3 100 disk
    on node1 qm stop 101 > /dev/null
    path=$(paths_of node1 101 disk) && on node1 rm "$path" && on node1 truncate -s 10M "$path"
    is "$(on node1 qm start 101 --automatic 1 2>&1)" "*cannot use*unknown origin*accept-copy 101*" \
        "an empty volume does not pass for the VM's disk at an automatic start"
    ! on node1 pvesr run 101-0 > /dev/null 2>&1 && [ "$(content_of node2 101 disk)" = 11 ]
    ok "and is not replicated"
    on node1 rm "$path" && on node1 qm set 101 --virtio1 local:0.01,format=raw > /dev/null 2>&1
    ! on node1 pvesr run 101-0 > /dev/null 2>&1 && [ "$(content_of node2 101 disk)" = 11 ]
    ok "nor is a new disk that gets the name of the missing one"

    vm_create node1 106 && edit node1 106 11 && on node1 pvesr create-local-job 106-0 node2 --schedule yearly && run_job node1 106-0
    path=$(paths_of node1 106 disk) && edit node1 106 22 && on node1 qemu-img convert -O raw "$path" "$path.new" && on node1 mv "$path.new" "$path"
    is "$(on node1 qm start 106 2>&1 && run_job node1 106-0)" "*WARN*unknown origin*" "a requested start uses a compacted image, with a warning"
    same "$(content_of node2 106 disk)/$(content_of node2 106 diverged)" 22/11 "and its replica is kept as diverged data"

    vm_create node1 105 --virtio1 local:0.01 && edit node1 105 11 && on node1 pvesr create-local-job 105-0 node2 --schedule yearly && run_job node1 105-0
    on node1 rm /var/lib/vz/images/105/vm-105-disk-0.raw && on node1 qm set 105 --delete virtio0 > /dev/null && run_job node1 105-0
    within 90 on node1 pvesr delete 105-0 > /dev/null 2>&1 # refused until node1 has reported its disks again
    soon 60 11 "the removal of a job keeps the replica of a lost disk that was detached" content_of node2 105 diverged

    for place in 107:local 108:shared; do
        vmid=${place%:*}
        vm_create node1 "$vmid" && on node1 qm start "$vmid" > /dev/null && on node1 pvesr create-local-job "$vmid-0" node2 --schedule yearly &&
            run_job node1 "$vmid-0" && on node1 pvesr disable "$vmid-0" && on node1 qm suspend "$vmid" --todisk 1 --statestorage "${place#*:}" > /dev/null
        vm_move "$vmid" node1 node2 && on node2 pvesr accept-copy "$vmid"
        is "$(on node2 qm start "$vmid" 2>&1; on node2 qm status "$vmid")" "*older than the hibernation*running" \
            "a replica from before a hibernation to ${place#*:} storage boots without that memory"
    done

    # pvesr refuses to create this job, but an earlier release did not.
    on node1 pvesm add dir same --path /mnt/shared/same --content images > /dev/null && storage=same vm_create node1 104 &&
        on node1 sh -c 'printf "\nlocal: 104-0\n\ttarget node2\n\tschedule yearly\n" >> /etc/pve/replication.cfg' && caught_up node2 &&
        on node1 qm start 104 > /dev/null && vm_write node1 104 11
    soon 30 "*same directory*" "a labelled disk in a directory that both nodes see is not taken for a replica" on node1 pvesr run 104-0
    on node1 qm stop 104 > /dev/null && ! on node1 qm migrate 104 node3 --force > /dev/null 2>&1 && on node1 pvesr delete 104-0 > /dev/null &&
        within 60 on node1 sh -c '! grep -q 104-0 /etc/pve/replication.cfg' && [ "$(storage=same content_of node1 104 disk)" = 11 ]
    ok "it survives a migration, which fails, and the removal of the job"
elif [ "$storage" = zfs ]; then
    on node1 qm snapshot 101 old > /dev/null && vm_write node1 101 99 && run_job node1 101-0 && on node1 qm stop 101 > /dev/null
    within 20 on node1 zfs rollback -r tank/vm-101-disk-0@old && run_job node1 101-0
    is "$(content_of node2 101 diverged)" "*99*" "after zfs rollback on the source, the replica is set aside"

    vm_create node1 106 && edit node1 106 11 && on node1 pvesr create-local-job 106-0 node2 --schedule yearly && run_job node1 106-0
    edit node1 106 22 && on node1 sh -c 'zfs snapshot tank/vm-106-disk-0@copy && zfs send tank/vm-106-disk-0@copy > /run/stream' &&
        within 20 on node1 zfs destroy -r tank/vm-106-disk-0 && on node1 sh -c 'zfs receive tank/vm-106-disk-0 < /run/stream'
    is "$(on node1 qm start 106 2>&1 && run_job node1 106-0)" "*WARN*unknown origin*" "a requested start uses a received volume, with a warning"
    same "$(content_of node2 106 disk)/$(content_of node2 106 diverged)" 22/11 "and its replica is kept as diverged data"

    vm_create node1 107 && edit node1 107 11 && on node1 qm start 107 > /dev/null && on node1 zfs snapshot tank/vm-107-disk-0@old &&
        vm_write node1 107 22 && on node1 pvesr create-local-job 107-0 node2 --schedule yearly && run_job node1 107-0 && on node1 qm stop 107 > /dev/null
    on node1 sh -c 'zfs send -p tank/vm-107-disk-0@old > /run/stream' && within 20 on node1 zfs destroy -r tank/vm-107-disk-0 &&
        on node1 sh -c 'zfs receive tank/vm-107-disk-0 < /run/stream'
    is "$(on node1 qm start 107 --automatic 1 2>&1)" "*cannot use*unknown origin*" "old data that was received with the present label is noticed"
    on node1 qm start 107 > /dev/null 2>&1; run_job node1 107-0
    same "$(content_of node2 107 disk)/$(content_of node2 107 diverged)" 11/22 "after a requested start, its replica is kept"
    on node1 sh -c 'zfs destroy tank/vm-106-disk-0@copy; zfs destroy tank/vm-107-disk-0@old' # or the lab counts them as left behind
fi
