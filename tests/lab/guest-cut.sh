#!/bin/bash
# Commands that are killed, stopped or refused in the middle, and two administrators at once: neither lock nor volume,
# QEMU nor port stays for ever. The guests have no system: nothing here waits for one.
. "$(dirname "$0")/lib.sh"

refused() { ! said=$("$@" 2>&1); }
node() { on node1 "$@"; }
sh() { on node1 timeout 200 bash -c "$1"; }
state() { node qm status "$1" 2> /dev/null; }
is_state() { [ "$(state "$1")" = "status: $2" ]; }
volumes() { node pvesm list "$1" --vmid "$2" | tail -n +2; }
has_no() { ! node qm config "$1" | grep -q "^$2"; }
image_of() { node pvesm path "$(node qm config "$1" | sed -n "s/^$2: \\([^,]*\\).*/\\1/p")"; }
# cut SIGNAL TYPE CONDITION COMMAND: the command's task gets the signal as soon as the condition holds
cut() {
    sh "$4 > /dev/null 2>&1 & until task=\$(pgrep -o -f 'task [r]un.*$2'); do sleep 0.01; done
        until $3 > /dev/null 2>&1; do sleep 0.01; done; kill -$1 \$task; wait"
}

lab_up 1
node qm create 100 --memory 32 --virtio0 local:1,format=qcow2 --net0 virtio,bridge=vmbr0 "${guest_idle[@]}"
node qm start 100

# --- killed ---------------------------------------------------------------------------------------
cut KILL qmclone 'sleep 6' 'qm clone 100 101 --bwlimit 10240'
node qm suspend 100 --todisk 1;                     ok "a guest is suspended whose copy was killed"
has_left_nothing() { [ -z "$(volumes local "$1")$(volumes shared "$1")" ] && ! node qm config "$1"; }
within 60 has_left_nothing 101;                     ok "and of the copy nothing stays"
has_resumed() { is_state 100 running && has_no 100 lock; }
for try in {1..5}; do # on a busy machine the resume can finish before the signal is sent
    [ "$try" = 1 ] || node qm suspend 100 --todisk 1
    cut KILL qmresume '[ -s /run/qemu-server/100.pid ]' 'qm resume 100'
    has_resumed || break
done
within 30 is_state 100 stopped;                     ok "a resume that was killed leaves no QEMU"
node qm resume 100;                                 ok "and the memory for another one"
node qm suspend 100 --todisk 1
node qm unlock 100
node qm start 100;                                  ok "a suspended guest that was unlocked boots"
same "$(volumes local 100 | grep state)" ""         "and its saved memory is gone"
sh 'kill -9 $(cat /run/qemu-server/100.pid)'
within 20 sh '! ls /sys/class/net | grep -q ^tap100';  ok "a QEMU that was killed leaves no port"

# --- failed ---------------------------------------------------------------------------------------
node qm snapshot 100 morning
image=$(image_of 100 virtio0)
is_in_use() { grep -q ":$(node stat -c %i "$image") " /proc/locks; }
node qemu-io -f qcow2 -c 'sleep 600000' "$image" > /dev/null 2>&1 & user=$!
within 30 is_in_use
refused node qm delsnapshot 100 morning;            ok "a snapshot in use elsewhere is not removed"
# The LRM tries again too, and each of its attempts locks the VM until it has failed.
within 30 has_no 100 lock;                          ok "which does not lock the guest"
node pkill qemu-io; wait $user
# The LRM may come first.
is_removed() { node qm delsnapshot 100 morning; ! sh "qm listsnapshot 100; qemu-img snapshot -U -l $image" | grep -q morning; }
within 30 is_removed && has_no 100 lock;            ok "another try removes it"
node pvesm alloc local 100 vm-100-state-noon.raw 1M
node qm start 100
node qm snapshot 100 noon --vmstate 1;              ok "memory is saved where a killed command has left something"
node qm set 100 --delete unused0 > /dev/null 2>&1
node qm set 100 --scsi3 local:1; node qm stop 100; node qm set 100 --delete scsi3
refused node qm disk resize 100 unused0 +1G
is "$said" "*not attached*"                           "an unused disk does not grow"

# --- stopped, and side by side ----------------------------------------------------------------------
node qm create 102 --memory 32 --scsi0 local:0.0625,format=raw "${guest_idle[@]}"
sh "dd if=/dev/urandom of=$(image_of 102 scsi0) bs=1M count=64 conv=notrunc 2> /dev/null"
cut TERM qmclone '[ -e /etc/pve/qemu-server/103.conf ]' 'qm clone 102 103 --bwlimit 1024'
refused node qm config 103;                         ok "of a copy that was stopped nothing stays"
same "$(volumes local 103)" ""                      "no volume either"
cut KILL qmmove 'find /mnt/shared/images/102 -type f -printf "%k\n" | grep "^[1-9]..\+"' 'qm disk move 102 scsi0 shared --bwlimit 1024'
node qm start 102;                                  ok "a guest starts at once whose disk was on its way"
node qm stop 102
has_one_disk() { [ -z "$(volumes shared 102)" ] && [ "$(volumes local 102 | wc -l)" = 1 ]; }
within 60 has_one_disk;                             ok "nor of a move that was killed"
node qm create 109 --scsi0 local:0.01,format=raw
# The command is killed as it begins to delete the image, which the configuration no longer names.
sh "strace -f -o /dev/null -P $(image_of 109 scsi0) -e trace=unlink,unlinkat -e inject=unlink,unlinkat:signal=KILL \
    qm disk unlink 109 --idlist scsi0 --force 1" 2> /dev/null
has_no 109 scsi0;                                   ok "a command is killed between the configuration and the volume"
has_no_volume() { [ -z "$(volumes local 109)" ]; }
within 60 has_no_volume;                            ok "the node deletes that volume"
node qm set 109 --scsi0 local:0.01,format=raw && image=$(image_of 109 scsi0) && node rm "$image"
refused node qm set 109 --scsi1 local:0.01,format=raw --scsi2 local:0,import-from=/etc/missing && node test ! -e "$image"
ok "the volume of a failed command does not take the place of a missing disk"
node qm destroy 109
node qm create 106 --scsi0 local:0.01,format=raw
sh 'cd /var/lib/vz/images/106 && mv vm-106-disk-0.raw base-106-disk-0.raw' # as one leaves it that dies just then
node qm template 106;                               ok "a template that was half made is made to the end"
is "$(node qm config 106)" "*scsi0: local:106/base-106-disk-0.raw*" "with the disk that it had"
node qm destroy 106
node qm create 107 --scsi0 local:0.01,format=raw
node qm create 108 --scsi0 local:0.01,format=raw
# As one leaves them that dies between the disk and its configuration: given to another guest, and grown.
sh 'cd /var/lib/vz/images && mv 107/vm-107-disk-0.raw 108/vm-108-disk-1.raw && truncate -s 32M 108/vm-108-disk-0.raw
    mkdir -p /var/lib/quorate/making; echo "1 1 gift local:107/vm-107-disk-0.raw 108 vm-108-disk-1.raw" > /var/lib/quorate/making/107
    echo "1 1 larger" > /var/lib/quorate/making/108'
is_back() { [ -n "$(volumes local 107)" ] && [ "$(volumes local 108 | wc -l)" = 1 ]; }
within 30 is_back;                                  ok "a disk that was being given away is where it was"
has_grown() { [[ $(node qm config 108) == *size=32M* ]]; }
within 60 has_grown;                                ok "and one that grew has its size on record"
node qm disk move 107 scsi0 --target-vmid 108 --target-disk scsi1
is "$(node qm config 108)" "*scsi1: local:108/vm-108-disk-1.raw*" "it can be given away again"
node qm destroy 107; node qm destroy 108
sh 'qm clone 102 104 --bwlimit 4096 > /dev/null 2>&1 & until qm config 104 > /dev/null 2>&1; do sleep 0.05; done
    qm clone 102 105 && qm config 104 | grep "^lock: clone"; status=$?; wait; exit $status'; ok "several copies of one guest are made at once"

# --- two administrators -----------------------------------------------------------------------------
node qm start 102
sh 'qm shutdown 102 --timeout 100 --forceStop 1 > /dev/null 2>&1 &
    until pgrep -f "task [r]un.*qmshutdown" > /dev/null; do sleep 0.05; done; sleep 4; pkill -STOP -f "task [r]un.*qmshutdown"
    qm stop 102; qm start 102; pkill -CONT -f "task [r]un.*qmshutdown"; wait'
is "$(state 102)" "status: running"                 "a shutdown does not end what was started since"
node qm stop 102

# --- rebooted -------------------------------------------------------------------------------------
# No system in the guest answers the power button: its QEMU ends as if one had. What comes then waits for the node.
cut_reboot() { # COMMAND, between the death of the task and that of QEMU
    sh "qm reboot 102 --timeout 60 > /dev/null 2>&1 & until grep -qs effect.:.reboot /run/quorate/operations/102/*; do sleep 0.05; done
        sleep 0.5; pkill -KILL -f 'task [r]un.*qmreboot'; $1; kill \$(cat /run/qemu-server/102.pid)"
}
was_rebooted() { is_state 102 running && [ "$(node cat /run/qemu-server/102.pid)" != "$pid" ]; }
node qm start 102; pid=$(node cat /run/qemu-server/102.pid)
cut_reboot true
within 30 was_rebooted;                             ok "a guest whose reboot was killed is started again"
cut_reboot 'qm stop 102' 2> /dev/null; sleep 6
is "$(state 102)" "status: stopped"                 "but not if somebody has stopped it since"

node qm start 102 && sh 'kill -KILL $(cat /run/qemu-server/102.pid)'
soon 30 "" "a QEMU that was killed leaves no cgroup" node find /sys/fs/cgroup/quorate.slice -name 102

# --- gone -----------------------------------------------------------------------------------------
node pveum user add ada@pve
node pveum acl modify /vms/102 --users ada@pve --roles PVEVMAdmin
node ha-manager add vm:102 --state stopped
node ha-manager rules add node-affinity here --resources vm:102 --nodes node1
node qm set 102 --onboot 1
node pvesh create /nodes/node1/startall
is "$(node ha-manager config)" "*vm:102*stopped*"   "guests under HA are not started with the others"
node qm destroy 102 --purge 1;                      ok "destroy"
isnt "$(node pveum acl list)" "*/vms/102*"          "with the rights on it"
isnt "$(node cat /etc/pve/ha/rules.cfg)" "*vm:102*" "and its place in rules"
volume=$(node pvesm alloc local 999 vm-999-disk-0.raw 1M | sed "s/.*'\\(.*\\)'.*/\\1/")
isnt "$(node pvesh delete "/nodes/node1/storage/local/content/$volume" --delay 20 --output-format json 2>&1)" "*UPID*" \
    "who waits for a removal hears of its end"

node qm create 111 --memory 32 --virtio0 local:0.01,format=raw
folder=$(dirname "$(image_of 111 virtio0)")
node mount --bind -o ro "$folder" "$folder"
is "$(node qm destroy 111 2>&1)" "*remain*pvesm free*" "a destroy reports the disk that it cannot delete"
is "$(node pvesh get /nodes/node1/tasks --vmid 111 --typefilter qmdestroy --output-format json)" "*WARNINGS*" "and so does its result"
node umount "$folder" && node pvesm free local:111/vm-111-disk-0.raw; ok "it is deleted by hand"

# --- a lock that stays ----------------------------------------------------------------------------
# The rollback must last until it is killed. The sandbox of qemu-img runs only programs below /usr/lib.
sh 'd=/usr/lib/apt; mount -t tmpfs slow $d && cp /bin/sh /usr/bin/sleep /usr/bin/qemu-img $d &&
    printf "%s\n" "#!$d/sh" "[ \"\$1\" != snapshot ] || $d/sleep 5" "exec $d/qemu-img \"\$@\"" > /run/slow && chmod +x /run/slow'
node qm create 110 --memory 32 --virtio0 local:0.01,format=qcow2 && node qm snapshot 110 first
node mount --bind /run/slow /usr/bin/qemu-img
cut KILL qmrollback 'grep "^lock: rollback" /etc/pve/qemu-server/110.conf' 'qm rollback 110 first'
node umount --lazy /usr/bin/qemu-img /usr/lib/apt
soon 30 "worker ended without result" "the cluster's task list shows that a killed task has ended" sh \
    'pvesh get /cluster/tasks --output-format json | jq -r ".[] | select(.type == \"qmrollback\").status"'
soon 30 vm-locked/rollback "the verdict reports a rollback that was killed" findings node1 vm-locked vmid=110
notices() { node pvesh get /cluster/notifications/history --output-format json | jq -r '.[] | "\(.type) \(.title)"'; }
soon 90 "*vm-locked VM 110*is locked*" "it is notified" notices
node qm create 112 --memory 32 --net0 virtio,bridge=missing && ! node qm start 112 2> /dev/null && node qm destroy 112
node qm create 113 --memory 32 --virtio0 local:0.0625,format=raw
node qemu-io -f raw -c 'write -P 1 0 64M' "$(image_of 113 virtio0)" > /dev/null
sh 'qm clone 113 112 --bwlimit 1024 > /dev/null 2>&1 &'
soon 30 "*lock: clone*" "a clone locks its target, whose ID has had a failed task" node qm config 112
same "$(findings node1 vm-locked vmid=112)" "" "which is not reported while the clone runs"
node pkill -TERM -o -f 'task [r]un.*qmclone'
within 60 has_left_nothing 112;                     ok "the clone is cancelled"
node qm rollback 110 first;                         ok "the rollback is repeated"
soon 60 "*VM 110 is no longer locked*" "which ends the condition" notices

# --- with the node --------------------------------------------------------------------------------
node qm set 100 --onboot 1 --startup order=1,up=10
node qm set 104 --onboot 1 --startup order=2
lab power off node1; lab power on node1
within 60 is_state 100 running;                     ok "a guest starts with its node"
lab daemon restart node1 lrmd
within 60 is_state 104 running;                     ok "the next one too, though lrmd was restarted between them"
