#!/bin/bash
# pvecm backup and its job, then the commands of docs/guide/config-backup.md from the loss of all system disks to running HA VMs.
. "$(dirname "$0")/lib.sh"
page=$(cd "$(dirname "$0")/../.." && pwd)/docs/guide/config-backup.md
lab_up 2 --profile steady
dir=/mnt/shared/config

n() { on node1 "$@" 2>&1; }
quietly() { local said; said=$("$@" 2>&1) || { echo "# ${said//$'\n'/$'\n# '}"; return 1; }; }
guide() { # TEXT: the guide's first command that contains it
    local line
    line=$(sed -n 's/ *# on node1$//p' "$page" | grep -m1 -F -e "$1") && quietly n sh -c "${line//\/srv/\/mnt\/shared}"
}
as_ada() { n curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -w ' %{http_code}' "https://127.0.0.1:8006/api2/json$1" "${@:2}"; }
archives() { n find $dir -name 'pvecm-backup-*.tar' -printf '%f\n'; }
run_job() { quietly n pvesh set /cluster/backup/config --schedule "$(n date -d '+8 seconds' +%T)" "$@"; }
write() { on "$1" qm monitor "$2" "qemu-io -d virtio0/virtio-backend \"write -f -q -P $3 1M 4k\"" > /dev/null; } # NODE VMID BYTE
byte() { on "$1" od -An -tu1 -j 1048576 -N 1 "/var/lib/vz/images/$2/vm-$2-disk-0.raw" | tr -d ' '; }
replicate() { within 90 on "$1" pvesr run "$2" > /dev/null; }

n mkdir $dir
n pveum user add ada@pve; n pveum acl modify / --users ada@pve --roles Administrator
token=$(n pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
quietly guest_create_idle node2 100
quietly on node2 qm create 104 --virtio0 local:0.01,format=raw --ide2 local:cloudinit
for vmid in 101 102 103; do
    quietly n qm create $vmid --memory 32 --virtio0 local:0.01,format=raw --startup down=1 "${guest_idle[@]}"
    quietly n pvesr create-local-job $vmid-0 node2
done
for vmid in 100 101 102; do quietly n ha-manager add vm:$vmid; done
within 90 ha_has_started node1 101 && within 60 ha_has_started node1 102 && replicate node1 101-0 && replicate node1 102-0
ok "replicated HA VMs run"

# --- the job
same "$(findings node1 no-config-backup)" no-config-backup "the verdict misses a job"
guide --config-dir; ok "a job for the configuration"
same "$(findings node1 'no-config-backup|config-backup|config-file|config-reference')" "" "the verdict is content with it and all files"
is "$(as_ada /cluster/backup/config -X PUT -d config-dir=/tmp)" "* 403" "an administrator who is not root cannot redirect it"
is "$(as_ada /cluster/backup/config -X PUT -d delete=config-dir)" "* 403" "nor remove the option"
is "$(as_ada /cluster/backup -d schedule=daily -d config-dir=$dir)" "* 403" "nor create such a job"
is "$(as_ada /nodes/node2/host-files) $(as_ada /nodes/node1/config-backup -d id=config)" "* 403 * 403" "nor call its methods"
is "$(n pvesh set /cluster/backup/config --config-dir /mnt/pve/nas/x)" "*could redirect*" "a storage's mount is refused"
quietly n pvesh create /nodes/node2/config-backup --id config; ok "it runs on request"
first=$(archives)
is_replaced() { [[ $(archives) == *.tar && $(archives) != *"$first"* ]]; }
run_job --prune-backups keep-last=1 && within 60 is_replaced; ok "a scheduled run writes an archive, and prunes the older one"
quietly n pvesm add dir peek --path /mnt/shared --content snippets --content-dirs snippets=config; n touch $dir/plain
same "$(n pvesh get /nodes/node1/storage/peek/content --output-format json | jq -r '.[].volid')" peek:snippets/plain "a storage on that directory does not list it"
n pvesm remove peek
snippets_in() { as_ada /storage -d storage=peek -d type=dir -d content=snippets -d "path=$1" -d "content-dirs=snippets=$2"; }
is "$(snippets_in /mnt/shared config)" "*only root* 403" "only root can define such a storage"
is "$(snippets_in //etc pve/priv)" "*only root* 403" "or one on the cluster's keys"
is "$(snippets_in /mnt/shared other)" "* 200" "another directory is allowed"
is "$(as_ada /storage/peek -X PUT -d content-dirs=snippets=config)" "*only root* 403" "but cannot be redirected"
n pvesm remove peek
run_job --config-dir /nowhere
soon 60 "*cannot back up the configuration*/nowhere*" "a failure is reported" findings node1 config-backup reason
quietly n pvesh set /cluster/backup/config --node node2
is "$(n pvesh create /cluster/backup/config/run 2>&1; echo "exit $?")" "*node 'node2'*/nowhere*exit [1-9]*" "also to a user who runs the job now from another node"
n pvesh set /cluster/backup/config --config-dir $dir --delete node

# --- the command
on node2 sh -c 'echo "# of node2" >> /etc/network/interfaces'; n sh -c 'echo "# of node1" >> /etc/network/interfaces'
n sh -c 'cd /etc/pve; echo > a; touch /run/busy; while [ -e /run/busy ]; do mv a priv/b; mv priv/b a; done' &
within 10 n test -e /run/busy
same "$(n sh -c 'for i in 1 2 3 4 5; do pvecm backup /run/x.tar > /dev/null && tar -tf /run/x.tar | grep -cE "pve/(a|priv/b)$"; done' | xargs)" \
    "1 1 1 1 1" "a file that keeps moving is in each archive once"
n rm /run/busy; wait $!
on node2 qm set 100 --lock backup > /dev/null; caught_up node1
guide "pvecm backup"; ok "pvecm backup"
same "$(n stat -c '%a %U' $dir/cluster.tar)" "600 root" "only root can read it"
is "$(n tar -xOf $dir/cluster.tar hosts/node2/etc/network/interfaces)" "*# of node2" "it has the other node's network"
is "$(n pvecm backup /etc/pve/x.tar)" "*outside /etc/pve*" "it is not written into /etc/pve"
is "$(n sh -c "head -c 20480 $dir/cluster.tar > /run/x.tar; pvecm import /run/x.tar --dry-run")" "*cannot import*" "a truncated archive is refused"
is "$(n sh -c "sed 's/memory: 32/memory: 64/' $dir/cluster.tar > /run/x.tar; pvecm import /run/x.tar --dry-run")" "*wrong checksum*" "and a damaged one"

# --- the cluster goes on, then loses its system disks
quietly n qm migrate 102 node2 --online --with-local-disks 1; ok "a VM migrates after the backup"
quietly on node2 qm disk move 104 virtio0 shared --format raw; ok "a disk moves, and its old image stays"
quietly n pvesm alloc local 101 vm-101-disk-7.raw 1M
pid=$(guest_pid 101)
has_restarted() { guest_runs_on 101 node1 && [ "$(guest_pid 101)" != "$pid" ] && n qm monitor 101 "info status" | grep -q running; }
quietly n qm stop 101 && within 60 guest_is_nowhere 101 && quietly n qm start 101 && within 60 has_restarted; ok "and another one restarts"
write node1 101 11; write node2 102 22
for node in node1 node2; do lab power off $node; done
for node in node1 node2; do
    disk=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes/$node/disk
    find "$disk"/{var-lib-pve-cluster,var-lib-quorate,etc-corosync} -mindepth 1 -delete
    lab power on $node
done
for node in node1 node2; do within 90 on $node test -e /etc/pve/nodes/$node/pve-ssl.pem; done
same "$(n ls /etc/pve/nodes)" node1 "the nodes are new"
n sed -i '/of node1/d' /etc/network/interfaces
guide "tar -xOf" && n grep -q "of node1" /etc/network/interfaces; ok "the network is restored"
isnt "$(n pvecm import $dir/cluster.tar --dry-run)" "*instance ID*" "cloud-init's instance ID is not said to change"
guide "pvecm import" && guide "pvecm create"; ok "the archive is imported"
soon 30 "*imported VM 102*accept-copy*" "a replicated VM does not start before its copies are compared" n qm start 102
is "$(n pvecm import --confirm)" "*'node2' is not online*VM 102*--force*" "a node that has not joined holds the import"
quietly n pvesr accept-copy 103 && quietly n qm start 103 && quietly n qm stop 103; ok "a VM starts with consent"
quietly on node2 pvecm add --token "$(on node1 pvecm token)" --link0 10.77.0.2; ok "the other node joins"
guest_is_nowhere 100 && guest_is_nowhere 101; ok "no VM starts before the confirmation"
n pvesm set local --is_mountpoint /nowhere; on node2 mv /var/lib/vz/images{,.away}; caught_up node2
is "$(n pvecm import --confirm)" "*cannot read the disks of VM 101*--force*" "a copy that cannot be read holds the import"
n pvesm set local --delete is_mountpoint; caught_up node2
soon 30 "*VM 102 on node 'node2' are missing*--force*" "so does a directory that is not mounted" n pvecm import --confirm
on node2 mv -T /var/lib/vz/images{.away,}
moved=shared:104/vm-104-disk-0.raw
soon 30 "*VM 101*disk-7*VM 104 on node 'node2' owns '$moved'*--force*" "and so do disks that the archive lacks" n pvecm import --confirm
quietly on node2 qm set 104 --virtio0 $moved && quietly n qm disk rescan; ok "they are attached, or listed as unused"
n pvesm set shared --is_mountpoint /nowhere; caught_up node2
is "$(n pvecm import --confirm)" "*newer disks on storage 'shared'*--force*" "a storage that cannot be listed holds the import"
n pvesm set shared --delete is_mountpoint; caught_up node2
n sh -c 'mkdir -p /etc/pve/nodes/gone/qemu-server; echo "memory: 32" > /etc/pve/nodes/gone/qemu-server/105.conf'
within 30 n pvesm alloc shared 105 vm-105-disk-0.raw 1M
said=$(n pvecm import --confirm)
is "$said" "*VM 105 on node 'gone' owns 'shared:105/*--force*" "shared storage is searched for the VMs of an offline node"
is "$said" "*storage 'local': node 'gone' is not online*" "its local storage is reported"
n rm -r /etc/pve/nodes/gone
# HA would avoid a node that still reports a storage as lost.
storages_are_available() { n pvesh get /cluster/resources --type storage --output-format json | holds 'all(.status == "available")'; }
within 60 during 2 storages_are_available && within 30 guide --confirm; ok "the import is confirmed"
within 90 guest_runs_on 100 node2; ok "the HA VM on shared storage runs"
within 30 guest_runs_on 101 node1; ok "the replicated one runs"
within 30 guest_runs_on 102 node2; ok "and the one that had migrated"
same "$(byte node1 101) $(byte node2 102)" "11 22" "with the writes from after the backup"
replicate node1 101-0 && replicate node2 102-0
same "$(byte node2 101) $(byte node1 102)" "11 22" "replication continues"
is "$(as_ada /version)" "* 200" "API tokens work"
is "$(n pvesh delete /cluster/backup/config)" "*backed up the cluster's configuration*" "deleting the job gives a warning"
