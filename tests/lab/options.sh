#!/bin/bash
# Options that no other test sets: each must have its effect.
. "$(dirname "$0")/lib.sh"
lab_up 2

node() { on node1 "$@"; }
config() { node qm config "$1"; }
bulk() { node pvesh create "/cluster/bulk-action/guest/$1" --vms 100 --vms 101 "${@:2}" > /dev/null; }
states() { node pvesh get /cluster/resources --type vm --output-format json | jq -r '[.[] | select(.vmid < 102).status] | join(" ")'; }

# --- new VMs
node pvesh set /cluster/options --mac_prefix 02:AB:CD
guest_create_idle node1 100 --vmstatestorage local --virtio0 shared:0.01,format=qcow2 > /dev/null
guest_create_idle node2 101 > /dev/null
is "$(config 100)" "*virtio=02:AB:CD:*" "mac_prefix: of a new NIC"
node qm clone 100 102 > /dev/null
is "$(config 102)" "*virtio=02:AB:CD:*" "and of a clone's"
node qm create 103 --memory 32 --virtio0 local:0.01 --ha-managed 1 --replicate-to node2 --replicate-schedule '*/7' \
    "${guest_idle[@]}" > /dev/null
is "$(node ha-manager config)" "*vm:103*" "ha-managed"
is "$(node cat /etc/pve/replication.cfg)" "*103-0*" "replicate-to"
is "$(node pvesr list)" "*103-0*node2*\*/7*" "replicate-schedule"

# --- saved memory
bulk start --max-workers 1
soon 30 "running running" "a bulk start with one worker" states
node qm snapshot 100 first --vmstate 1 > /dev/null
is "$(node qm config 100 --snapshot first)" "*vmstate: local:*" "vmstatestorage: of a snapshot"
node qm suspend 100 --todisk 1 > /dev/null
is "$(config 100)" "*vmstate: local:*" "and of a hibernation"
node qm resume 100 > /dev/null && node qm delsnapshot 100 first
bulk suspend --to-disk 1 --statestorage shared
is "$(config 100) $(on node2 qm config 101)" "*vmstate: shared:*vmstate: shared:*" "statestorage overrides it"
bulk start
soon 30 "running running" "a bulk start resumes them" states

# --- shutdown; these guests ignore the power button
bulk shutdown --timeout 1 --force-stop 0 2> /dev/null
guest_runs_on 100 node1 && guest_runs_on 101 node2; ok "force-stop 0 leaves them running"
node pvesh create /nodes/node1/stopall --timeout 1 --force-stop 0 --vms 100 > /dev/null 2>&1
guest_runs_on 100 node1; ok "as it does for a node"
node sh -c 'qm shutdown 100 --timeout 600 > /dev/null 2>&1 &'
within 30 node pgrep -f 'task [r]un.*qmshutdown'
node timeout 60 qm stop 100 --overrule-shutdown 1 > /dev/null; ok "overrule-shutdown"
bulk shutdown --timeout 1 --force-stop 1
soon 30 "stopped stopped" "force-stop 1 stops them" states

# --- digests
node qm set 100 --virtio1 shared:0.01 > /dev/null
reassign() { node qm disk move 100 virtio1 --target-vmid 102 --target-disk virtio1 --target-digest "$1" > /dev/null 2>&1; }
! reassign 0000000000000000000000000000000000000000; ok "a wrong target-digest is refused"
reassign "$(node pvesh get /nodes/node1/qemu/102/config --output-format json | jq -r .digest)"; ok "the right one is not"

# --- storages
node pvesm add dir bare --path /mnt/shared/bare --content images,iso,backup --create-subdirs 0 && node pvesm status > /dev/null
same "$(node find /mnt/shared/bare -mindepth 1 ! -name '.quorate-*')" "" "create-subdirs 0"
node pvesm add dir vault --path /mnt/shared/vault --content backup --content-dirs backup=kept --max-protected-backups 1
node vzdump 100 --storage vault --protected 1 > /dev/null 2>&1; ok "a protected backup"
is "$(node ls /mnt/shared/vault/kept)" "*vzdump-qemu-100-*.vma*" "content-dirs"
is "$(node vzdump 100 --storage vault --protected 1 2>&1)" "*ERROR*protected*" "max-protected-backups"
node qmrestore "$(node pvesm list vault | awk '/vzdump/ { print $1 }')" 104 --unique 1 > /dev/null; ok "it restores"
is "$(config 104)" "*virtio=02:AB:CD:*" "with a MAC address of that prefix"

# --- backup jobs
node pvesh create /cluster/backup --id weekly --vmid 100 --storage vault --dow sat,sun --starttime 03:30
is "$(node pvesh get /cluster/backup/weekly --output-format json | jq -r .schedule)" "sat,sun 0*3:30" "dow and starttime"
