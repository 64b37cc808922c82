#!/bin/bash
# A guest on a node's own disk, copied to another node every few seconds: it moves there alive, and when
# its node loses power it goes on from the copy; the node that comes back gets copies, and keeps what it alone had.
# With `short` after the build directory, it ends after the first failover and failback.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/sizes-lib.sh"
lab_up 3 --storage large

copied_since() { job_copied_since "$1" 100-0 "$2"; } # NODE SECOND

on node1 qm create 100 --name db --memory 128 --cpu Nehalem --serial0 socket --virtio0 local:1,cache=none,iothread=1 \
    --virtio1 local:1 --virtio2 large:4096 --net0 virtio,bridge=vmbr0 --args "$(guest_boot 100)" > /dev/null
write_sparse_data node1 "$(disk_path node1 100 virtio2)" 4096
events=/tmp/lab-$LAB_NAME.events
on node3 pvesh get /cluster/events --types replication > "$events" 2>&1 &
on node1 pvesr create-local-job 100-0 node2 --schedule '*:*:0/5'
ok "a job copies the guest to node2 every 5 s"
on node1 ha-manager add vm:100
within 60 guest_runs_on 100 node1
ok "it runs under HA on node1"
within 120 guest_beats 100 # a loaded machine boots slowly
guest_write 100 "paid 17 EUR"
ok "it has written something"
within 60 copied_since node1 "$(($(now_s) + 1))"
ok "which is copied"
within 60 grep -q '"id":"100-0".*"state":"ok"' "$events"
ok "whoever listens on any node is told"
rm -f "$events"
soon 60 "*100-0*local/node2*OK*" "between two runs pvesr says that all is well" on node1 pvesr status
soon 60 "*100-0*node2*100-0*node2*100-0: start replication job*" "also on another node" \
    on node3 sh -c 'pvesr status --all && pvesr status --guest 100 && pvesr log 100-0'
isnt "$(on node3 pvesr status)" "*100-0*" "whose plain status has only its own jobs"
soon 60 "*replicated to node2*s old*" "the manager knows how old the copy is" on node1 ha-manager explain vm:100
on node1 pvesr create-local-job 100-1 node3 --disable 1 && on node1 pvesr delete 100-1 > /dev/null &&
    within 60 on node1 sh -c '! grep -q 100-1 /etc/pve/replication.cfg'
ok "a job that has never run can be removed"

lab power off node1
within 60 guest_runs_on 100 node2
ok "after a power cut it runs on node2, which has the copy"
within 120 guest_beats 100
is "$(guest_read 100)" "paid 17 EUR" "with its data"
same "$(lab history --overlaps 100)" "" "it never ran twice"

lab power on node1
within 90 copied_since node2 "$(now_s)"
ok "node1 is back: copies go the other way"
is "$(on node1 pvesr diverged list)" "*diverged-100-*" "what node1 alone had is kept"

on node2 ha-manager migrate vm:100 node1 > /dev/null
within 120 ha_has_started node1 100 && guest_runs_on 100 node1
ok "it moves back alive, with what has changed since"
is "$(guest_read 100)" "paid 17 EUR" "with its data"
same "$(lab history --overlaps 100)" "" "it never ran twice"
has_sparse_data node1 "$(disk_path node1 100 virtio2)" 4096; ok "its disk of 4 TiB has returned with its data"
[ "${2:-}" != short ] || exit 0

# A disk that goes to another storage while the guest runs is copied on.
on node1 pvesm add dir second --path /var/lib/vz/second --content images > /dev/null
on node1 qm disk move 100 virtio1 second --delete 1 > /dev/null
ok "a disk moves to another storage while the guest runs"
within 60 copied_since node1 "$(now_s)"
ok "and is copied from there"
is "$(on node2 pvesm list second)" "*vm-100-disk*" "to the same storage on the other node"
isnt "$(on node2 pvesm list local)" "*vm-100-disk-1*" "where nothing of it stays in its old place"
on node2 sh -c 'rm /var/lib/vz/second/images/100/vm-100-disk*'
within 60 copied_since node1 "$(now_s)"
ok "a copy that somebody has deleted does not end the job"
is "$(on node2 pvesm list second)" "*vm-100-disk*" "it comes anew"

# The copy is older than the guest may lose: its owner is asked first.
on node1 ha-manager set vm:100 --max-loss 5
on node1 pvesr disable 100-0
within 60 jobs_rest node1
guest_write 100 "paid 18 EUR"
sleep 8
within 60 job_has node1 100-0 '.lag > 0'
ok "the status says how much is in no copy"
lab power off node1
within 60 ha_says node2 'vm:100.*recovery-held'
ok "with a copy that is too old the guest waits"
guest_is_nowhere 100
ok "and does not run"
is "$(on node2 ha-manager explain vm:100)" "*accept-loss*" "the manager says what to do"
on node2 ha-manager accept-loss vm:100
within 60 guest_runs_on 100 node2
ok "when the loss is accepted, it runs from the copy"
within 120 guest_beats 100
is "$(guest_read 100)" "paid 17 EUR" "as it was then"

lab power on node1
within 90 lab_is_whole
on node2 pvesr enable 100-0
within 60 copied_since node2 "$(now_s)"
ok "copies go on"

# What is due, by hand. The scheduler is held still, so that the runs are ours.
lab daemon stop node2 schedd
within 60 jobs_rest node2
copies() { on node2 pvesr run && copied_since node2 "$1"; }
within 60 copies "$(now_s)"
ok "pvesr run copies what is due"

# Of a run that fails, root gets a mail without any setup. Whichever node sends it has this sendmail first in its PATH.
on node1 mount -t tmpfs -o size=64k tmpfs /var/lib/vz/images
for node in $(lab_nodes); do
    on "$node" sh -c 'mount -t tmpfs tmpfs /usr/local/sbin && cd /usr/local/sbin &&
        printf "#!/bin/sh\n{ echo \"\$*\"; cat; } >> /mnt/shared/mail.txt\n" > sendmail && chmod +x sendmail'
done
on node2 pvesh set /cluster/options --email_from lab@example.org
within 60 on node2 sh -c '! pvesr run --mail'
within 30 on node1 umount /var/lib/vz/images
lab daemon start node2 schedd
soon 60 "*-- root?From: Quorate <lab@example.org>*Subject: Replication Job: '100-0' failed*count: 1*" "a failure is told by mail" \
    on node2 cat /mnt/shared/mail.txt
same "$(lab history --overlaps 100)" "" "it never ran twice"

# Not under HA and not running when its node is lost, it is fetched by hand.
on node2 ha-manager remove vm:100
on node2 qm stop 100 > /dev/null
within 60 copied_since node2 "$(now_s)"
lab power off node2
within 60 on node1 sh -c 'qm recover 100 --node-is-off node2 2> /run/recover'
ok "of a guest that did not run on a lost node recover says so"
on node1 sh -c "$(on node1 sed -n 's/.*to run it here: //p' /run/recover)" > /dev/null
within 30 guest_runs_on 100 node1
ok "and what to do, which starts it from its copy"
within 120 guest_beats 100
is "$(guest_read 100)" "paid 17 EUR" "with its data"
has_sparse_data node1 "$(disk_path node1 100 virtio2)" 4096; ok "its disk of 4 TiB has its data, and is still thin"
