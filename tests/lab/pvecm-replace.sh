#!/bin/bash
# A join harms no member and no VM, a replacement can be undone, leave has the checks of delnode, and no node wipes another's disk.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

run() { on "$@" 2>&1; echo "exit $?"; }
conf() { on node1 sed /config_version/d /etc/pve/corosync.conf; }
key() { caught_up node1 && on node1 cat /etc/pve/authkey.pub; }
join() { run node3 pvecm add --token "$token" --link0 10.77.0.3 --link1 10.77.1.3 "$@"; }
secret=$(printf %064d 7)
admit() { run node1 pvecm addnode node3 --link0 10.77.0.13 --link1 10.77.1.13 --join-secret "$secret" "$@"; }
wipe() { run node1 pvesh set /nodes/node1/disks/wipedisk --disk "$disk" "$@"; }
before=$(conf) old_key=$(key) token=$(on node1 pvecm token)

# --- a disk that two nodes see under different names ------------------------------------------------
same "$(on node1 pvesh get /nodes/node1/disks/list --output-format json)" "[]" "the machine's disks are hidden" || exit
disk=$(on node1 sh -c 'truncate -s 64M "$0" && losetup --find --show "$0"' /mnt/shared/lun.img)
there=$(on node3 losetup --find --show /mnt/shared/lun.img)
[[ $disk == /dev/loop* && $there == /dev/loop* ]]; ok "two loop devices of one file" || exit
on node3 qm create 110 --memory 32 --scsi0 "$there" > /dev/null
is "$(wipe --force 1)" "*node 'node3' also has*scsi0 of VM 110*exit [!0]*" "the disk of another node's VM is not wiped"
is "$(run node1 pvesh create /nodes/node1/disks/initgpt --disk "$disk")" "*VM 110*exit [!0]*" "nor partitioned"
on node3 qm destroy 110 > /dev/null
on node3 sh -c 'mkfs.ext4 -q -L "$1" "$0" && mkdir /run/lun && mount "$0" /run/lun' "$there" lunpool
is "$(wipe)" "*also has*it is mounted*exit [!0]*" "nor is one that is mounted there"
on node3 sh -c 'umount /run/lun && losetup -d "$0"' "$there"
is "$(wipe --dry-run 1) $(on node1 blkid -p -o value -s TYPE "$disk")" "*can be wiped*exit 0 ext4" "a dry run wipes nothing"
on node3 pvesm add zfspool lun --pool lunpool --nodes node3 --disable 1 && caught_up node1
is "$(wipe --force 1)" "*node 'node3' also has*holds storage 'lun'*exit [!0]*" "the disk of another node's storage is not wiped"

# --- a member that is, or may be, alive -------------------------------------------------------------
for option in --force --replace; do
    is "$(admit $option 1)" "*still a member of the running cluster*exit [!0]*" "$option does not expel a running member"
done
is "$(join --force 1)" "*member of a running cluster*exit [!0]*" "nor does a member join again"
is "$(run node1 pvecm addnode node9 --link0 10.77.0.9 --link1 10.77.1.9 --replace 1)" "*no node 'node9' to replace*" "only a member is replaced"
guest_create_idle node3 100 > /dev/null && on node3 qm start 100
is "$(run node3 pvecm leave --force 1)" "*VM 100 still runs*exit [!0]*" "a node with a running VM does not leave"
unit node3 stop corosync
soon 60 "*VM 100 may still run*" "a member that may run a VM is not replaced" admit --replace 1
is "$(join --force 1)" "*VM 100 still runs*would be killed*exit [!0]*" "a host that runs a VM does not join"
on node3 pkill -F /run/qemu-server/100.pid && within 30 on node1 qm recover 100 --node-is-off node3
is "$(admit --replace 1)" "*still responds at 10.77.0.3*" "a member whose Corosync is stopped is not replaced"
same "$(conf)" "$before" "none of this has changed the cluster"

# --- a dead member ----------------------------------------------------------------------------------
lab power off node3
is "$(wipe)" "*node 'node3', which cannot be asked*exit [!0]*" "the disk of an offline node's storage is not wiped"
is "$(wipe --force 1) $(on node1 blkid -p "$disk")" "*exit 0 " "unless that is forced"
on node1 losetup -d "$disk" && on node1 pvesm remove lun
is "$(run node2 pvecm leave --force 1)" "*would have no quorum*exit [!0]*" "a node that the quorum needs does not leave"
is "$(run node1 pvecm delnode node3 --force 1 --dry-run 1)" "*can be removed*exit 0" "delnode has a dry run"
is "$(admit --replace 1) $(conf)" "*exit 0 *10.77.0.13*" "a replacement with other addresses is admitted"
on node1 pvesh create /cluster/config/join-undo --node node3 --join-secret "$secret" > /dev/null
same "$(conf)" "$before" "its undo restores the entry"
token=$(on node1 pvecm token) # waits for the key rotation
isnt "$(key)" "$old_key" "and the keys that the new host has received are replaced"
lab power on node3 && within 120 node_has_booted node3 && within 60 on node3 pvecm fetch-keys --token "$token" && within 120 lab_is_whole
ok "the old host can still return"
old_key=$(key) token=$(on node1 pvecm token)

lab power off node3
system_disk=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes/node3/disk
state=(etc-corosync var-lib-pve-cluster var-lib-quorate)
save_host() { tar -C "$system_disk" -cf "$system_disk.$1.tar" "${state[@]}"; }
boot_host() { lab power off node3 && lab reinstall node3 && tar -C "$system_disk" -xf "$system_disk.$1.tar" && lab power on node3; }
save_host old
lab reinstall node3 && lab power on node3 && within 90 on node3 test -e /etc/pve/nodes/node3/pve-ssl.pem
is "$(join)" "*use --replace 1*exit [!0]*" "a reinstalled host needs --replace"
soon 30 "*can be replaced*exit 0" "which has a dry run" join --replace 1 --dry-run 1
same "$(on node3 ls /etc/corosync)$(key)" "$old_key" "that changes nothing"
is "$(join --replace 1)" "*successfully added*exit 0" "it takes the old place, with the same token"
same "$(conf)" "$before" "with the same entry"
isnt "$(key)" "$old_key" "and a new ticket key"

# --- the replaced host returns ----------------------------------------------------------------------
within 120 lab_is_whole && caught_up node3 && lab power off node3 && save_host new && boot_host old
within 120 node_has_booted node3 && during 15 eval '! node_is_quorate node3'; ok "the old host gets no quorum"
soon 90 keys/missed-here "the verdict says why" findings node3 keys node=node3
is "$(run node3 pvecm fetch-keys --token "$(on node1 pvecm token)")" "*nother host has replaced this one*exit [!0]*" "it cannot fetch the keys"
boot_host new && within 120 lab_is_whole && within 60 on node3 touch /etc/pve/from-successor; ok "its successor returns"

# --- leave ------------------------------------------------------------------------------------------
old_key=$(key)
is "$(run node3 pvecm leave)" "*still has guests*exit [!0]*" "a node with a stopped VM does not leave"
on node3 qm destroy 100 > /dev/null
on node3 sh -c 'printf "node-affinity: home\n\tresources vm:100\n\tnodes node3\n" > /etc/pve/ha/rules.cfg'
is "$(run node3 pvecm leave)" "*HA rule home names node 'node3'*exit [!0]*" "nor one that a rule names"
is "$(run node3 pvecm leave --force 1 --dry-run 1) $(conf)" "*left to change*can be removed*exit 0 $before" "leave has a dry run"
is "$(run node3 pvesh create /cluster/config/leave --force 1)" "*has left the cluster*" "it leaves through the API"
isnt "$(key)" "$old_key" "the ticket key changes"
isnt "$(conf; on node1 ls /etc/pve/nodes)" "*node3*" "its entry and directory are gone"
