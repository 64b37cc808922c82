#!/bin/bash
# pvecm import of a Proxmox VE database: the report, the way back, the hold and the confirmation. import.sh has the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1 --no-cluster

old=/mnt/shared/old
import() { on node1 pvecm import "$@" 2>&1; }
has_no_vms() { on node1 cat /etc/pve/.vmlist | holds '.ids | length == 0'; }

lab exec node1 -- python3 - $old "${guest_idle[@]}" < "$(dirname "$0")/old-cluster.py"
ok "the database of an old cluster" || exit
report=$(import $old/config.db --dry-run)
is "$(sed -n '/^Stops working:/,/^$/p' <<< "$report")" "*container 200: Quorate does not run*" "a dry run reports what stops working"
has_no_vms; ok "and imports nothing"
on node1 sh -ec 'mkdir -p $0/nodes/node1/qemu-server $0/ha; cd $0
    printf "dir: shared\n\tpath /mnt/shared\n\tshared 1\n\ndir: far\n\tpath /mnt/shared\n\tnodes node2\n\n" > storage.cfg
    printf "rbd: ceph\n\tmonhost 127.0.0.1\n" >> storage.cfg
    printf "vm: 100\n\nvm: 102\n\nvm: 104\n" > ha/resources.cfg
    for vm in 100:shared:100/a.raw 101:shared:101/a.raw 102:ceph:vm-102-disk-0 103:far:103/a.raw; do
        echo "virtio0: ${vm#*:},cache=writeback" > nodes/node1/qemu-server/${vm%%:*}.conf
    done
    echo "scsi1: /mnt/shared/lun.raw,shared=1,cache=writeback" > nodes/node1/qemu-server/104.conf
    echo "net0: virtio=02:00:00:00:01:05,bridge=vmbr0,trunks=5" > nodes/node1/qemu-server/105.conf' /tmp/cached
report=$(import /tmp/cached --dry-run)
same "$(sed -n 's/: cache=writeback.*uses cache=none$//p' <<< "$report" | xargs)" "VM 100: virtio0 VM 104: scsi1" \
    "the report names the disks whose cache mode HA changes"
is "$report" "*VM 105: net0 has trunks, so bridge 'vmbr0' must be VLAN-aware*" "and what it cannot check of a bridge"
is "$report" "*VM 103: virtio0: storage 'far' is not available on node 'node1'*Changes:*" "and what the check of a start refuses"
on node1 sh -ec 'mkdir -p $0/nodes/node1/qemu-server; cd $0/nodes/node1/qemu-server
    echo "args: -netdev tap,id=own" > 106.conf; echo "args: -cpu host" > 107.conf' /tmp/args
is "$(import /tmp/args)|$(on node1 sh -c 'grep -l "^confine: 0" /etc/pve/qemu-server/*')" "*VM 106 *confine: 0*|/etc/pve/qemu-server/106.conf" \
    "an import exempts and lists the VM whose args need root"
import --abort > /dev/null
is "$(import $old/config.db)" "*Imported * files*" "an import"
import --abort > /dev/null && has_no_vms; ok "is undone by --abort"

is "$(import $old/config.db)" "*Imported * files*" "a second import"
for file in user.cfg storage.cfg replication.cfg nodes/node1/qemu-server/100.conf; do
    on node1 cmp $old/pve/$file /etc/pve/$file; ok "has $file"
done
soon 30 '*"ticket":*' "a user logs in with the old password" \
    on node1 curl -sk --noproxy '*' https://127.0.0.1:8006/api2/json/access/ticket -d username=ann@pve -d password=lab-only-word
is "$(on node1 ha-manager crm-command arm-ha 2>&1)" "*cannot arm HA: the import is not confirmed*" "HA is held"
during 2 guest_is_nowhere 100; ok "and so is the VM with onboot"
import --confirm > /dev/null; ok "the confirmation"
within 60 guest_runs_on 100 node1; ok "starts that VM"
is "$(import --abort)" "*already confirmed*" "a confirmed import stays"
