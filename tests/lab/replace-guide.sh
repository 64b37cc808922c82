#!/bin/bash
# Runs the commands of docs/guide/replace.md as printed, with the lab's addresses and disks, while two HA VMs write.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --storage zfs --profile steady

guide=$(dirname "$0")/../../docs/guide/replace.md
ran=0 disk='' disks=()
step() { # HEADING NUMBER: the commands of that step
    local node command output
    while read -r node command; do
        ran=$((ran + 1))
        output=$(printf 'yes\n%s\n' "$(lab password)" | lab exec "$node" -- sh -c "$command" 2>&1)
        ok "$node $command" || { echo "# ${output//$'\n'/$'\n# '}"; exit 1; }
    done < <(awk -v heading="## $1" -v number="$2." '/^## / { section = $0 } /^[0-9]\. / { step = $1 }
                 section == heading && step == number && /# on node[0-9]$/ { print $NF, $0 }' "$guide" |
             sed "s/ *# on node.$//; s/192\.0\.2\./10.77.0./g; s/198\.51\.100\./10.77.1./g; s,/dev/sdb,$disk,")
}
reinstall() { lab reinstall node3 && lab power on node3 && within 120 on node3 test -e /etc/pve/nodes/node3/pve-ssl.pem; }
own_mounts() { # NODE
    on "$1" sh -c 'mount -o remount,rw /etc && mkdir -p /etc/systemd/system /mnt/pve && mount -t tmpfs units /etc/systemd/system && mount -t tmpfs mounts /mnt/pve'
}
new_disk() {
    disk=$(on node1 sh -c 'truncate -s 512M "$0" && losetup --find --show --partscan "$0"' "/var/lib/vz/disk${#disks[@]}.img")
    [[ $disk == /dev/loop* ]] || exit 2
    disks+=("$disk")
}
create_data() { own_mounts "$1" && new_disk && on "$1" pvesh create "/nodes/$1/disks/directory" --name data --device "$disk" "${@:2}" > /dev/null; }
fill() { # NODE VOLUME: 32 MiB that do not compress
    on "$1" sh -c 'dd if=/dev/urandom of="$(pvesm path "$0")" bs=1M seek=16 count=32 conv=notrunc,fsync status=none' "$2"
}
in_sync() { job_has "$1" "$2-0" '."in-sync" == 1'; }
runs_on() { within 180 ha_has_started "$2" "$1" && within 60 guest_runs_on "$1" "$2" && within 180 guest_beats "$1"; }
received_mib() { on node3 awk '/eth[01]:/ { bytes += $2 } END { print int(bytes / 2^20) }' /proc/net/dev; }

# VM 100 stays on node1 and replicates to node3. VM 101 begins on node3. VM 102 has no HA.
create_data node1 --add_storage 1 && create_data node3 --add_storage 1 && caught_up node1
guest_create node1 100 --virtio0 zfs:0.0625 > /dev/null && fill node1 zfs:vm-100-disk-0 &&
    guest_create node3 101 --virtio0 data:0.0625,format=raw > /dev/null && fill node3 data:101/vm-101-disk-0.raw &&
    guest_create_idle node3 102 > /dev/null && on node3 qm start 102 &&
    on node1 sh -ec 'pvesr create-local-job 100-0 node3; ha-manager add vm:100' > /dev/null 2>&1 &&
    on node3 sh -ec 'pvesr create-local-job 101-0 node1 --sync 1 --sync-timeout 30; ha-manager add vm:101 --failback 0
        ha-manager rules add node-affinity home --resources vm:101 --nodes node3:2,node1:1' > /dev/null 2>&1 &&
    runs_on 100 node1 && runs_on 101 node3 && within 120 job_copied_since node1 100-0 0 && within 120 in_sync node3 101
ok "two replicated HA VMs write" || exit
boot=$(guest_boot_id 100)

# --- a failed system disk ---------------------------------------------------------------------------
unit=$(on node3 cat /etc/systemd/system/mnt-pve-data.mount)
guest_write 101 "before the system disk"
lab power off node3 && runs_on 101 node1
step "A failed system disk" 1
reinstall && own_mounts node3 &&
    on node3 sh -c 'mkdir /mnt/pve/data && mount "$0" /mnt/pve/data && echo "$1" > /etc/systemd/system/mnt-pve-data.mount' "${disk}p1" "$unit"
step "A failed system disk" 4
within 120 on node1 pvesr run 100-0 && within 180 in_sync node1 101; ok "both jobs go on"
mib=$(received_mib)
[ "$mib" -lt 24 ]; ok "without a full transfer: $mib MiB for two disks with 32 MiB each"
on node1 ha-manager set vm:101 --failback 1 && runs_on 101 node3; ok "the rule brings its VM back"
same "$(guest_read 101)" "before the system disk" "with its data"

# --- a failed data disk -----------------------------------------------------------------------------
on node1 ha-manager set vm:101 --failback 0
within 120 in_sync node3 101 && guest_write 101 "before the data disk"
on node3 sh -c 'mountpoint -q "$0" && xfs_io -x -c shutdown "$0"' /mnt/pve/data; ok "the file system fails"
step "A failed data disk" 1
runs_on 101 node1; ok "the VM runs from its replica" || exit
same "$(guest_read 101)" "before the data disk" "with its data"
new_disk
step "A failed data disk" 2
within 180 in_sync node1 101; ok "the job refills the new disk"

# --- a replaced node --------------------------------------------------------------------------------
on node1 ha-manager set vm:101 --failback 1 && runs_on 101 node3
second_boot=$(guest_boot_id 101)
step "A replaced node" 1
lab shutdown node3 && within 120 node_is_off node3
reinstall && create_data node3 && within 30 on node3 zfs destroy -r tank/vm-100-disk-0 &&
    on node3 sh -ec 'ip address del 10.77.0.3/24 dev vmbr0; ip address add 10.77.0.13/24 dev vmbr0
        ip address del 10.77.1.3/24 dev eth1; ip address add 10.77.1.13/24 dev eth1'
ok "the new host has empty storages and other addresses"
for node in $(lab_nodes); do on "$node" sh -c 'hosts=$(sed "s/^10.77.0.3 /10.77.0.13 /" /etc/hosts); echo "$hosts" > /etc/hosts'; done
step "A replaced node" 3
runs_on 101 node3 && within 120 on node1 pvesr run 100-0; ok "the rule and the jobs go on"
same "$(guest_boot_id 100) $(guest_boot_id 101)" "$boot $second_boot" "no VM was restarted for it"
same "$(lab history --overlaps)" "" "no VM ran twice"
same "$ran" "$(grep -c '# on node[0-9]$' "$guide")" "every command of the page has run"
on node1 losetup -d "${disks[@]}"
