#!/bin/bash
# Records the responses of the latest release. Then upgrades that cluster node by node while VMs run, and cuts a node's
# power under a master of either release. New options are refused until the last node has raised the cluster version.
# shellcheck source=tests/compat/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/confinement-lib.sh
. "$here/../lab/confinement-lib.sh"

tolerance_s=$lab_tolerance_s
OLD_BUILD=$RELEASE/build lab_use_two_releases
lab_tolerance_s=$tolerance_s
lab_up 3

populate; ok "the release takes the commands and requests" || exit
responses read && on node1 cat /mnt/shared/responses.json > "$RECORDS/expected.new" && mv "$RECORDS"/expected.{new,json}
ok "its responses are recorded" || exit

upgrade() {
    local daemon
    on "$1" touch /var/lib/quorate/upgraded && unit "$1" stop quorate-lrmd && unit "$1" stop quorate-crmd || return
    for daemon in cfsd watchdogd netd apid proxyd schedd; do unit "$1" stop "quorate-$daemon" && unit "$1" start "quorate-$daemon" || return; done
    caught_up "$1" && unit "$1" start quorate-crmd && unit "$1" start quorate-lrmd && within 120 on node1 pvesh get "/nodes/$1/status" &&
        [ "$(on "$1" readlink "/proc/$(daemon_pid "$1" quorate-cfsd)/exe")" -ef "$QUORATE_BUILD/quorate-cfsd" ]
}
processes() { local vmid; for vmid; do guest_processes "$vmid"; done; }
runs_on() { within 180 ha_has_started "$1" "$2" && within 60 guest_runs_on "$2" "$1"; } # NODE VMID
configuration() { on "$1" sh -c 'cd /etc/pve && cat user.cfg storage.cfg datacenter.cfg ha/resources.cfg ha/rules.cfg firewall/*.fw nodes/*/qemu-server/50?.conf'; }
# A file of this size may be sent as a difference, and those of the HA manager are.
agree_on_writes() {
    local node
    for node in $(lab_nodes); do
        caught_up "$node" && on "$node" sh -c 'test -e /etc/pve/notes || seq 9000 > /etc/pve/notes; hostname >> /etc/pve/notes' || return
    done
    caught_up node1 node2 node3 && [ "$(for node in $(lab_nodes); do on "$node" sha256sum /etc/pve/notes; done | sort -u | wc -l)" = 1 ]
}
make_master() {
    local node others
    mapfile -t others < <(lab_nodes | grep -vx "$1")
    for node in "${others[@]}"; do unit "$node" stop quorate-crmd || return; done
    within 120 ha_says "$1" "^master $1 " || return
    for node in "${others[@]}"; do unit "$node" start quorate-crmd || return; done
}
# A node of the release would follow the opposite of this rule.
new_option() { on "$1" ha-manager rules add node-affinity avoid --resources vm:500 --nodes node3 --affinity negative 2>&1; }
cluster_version() { on "$1" pvesh get /cluster/status --output-format json | jq '.[0]."cluster-version"'; }
api() { on "$1" curl -ks --noproxy '*' -m 60 "https://127.0.0.1:8006/api2/json$2" "${@:3}"; } # NODE PATH
login() { api "$1" /access/ticket -d username=root@pam --data-urlencode "password=$(lab password)" | jq -r .data.ticket; }
ticket_status() { api "$1" /version -b "PVEAuthCookie=$2" -o /dev/null -w '%{http_code}'; }
restart_cfsd() { unit "$1" stop quorate-cfsd && unit "$1" start quorate-cfsd; }
disk_mark() { on "$1" od -An -tu1 -j 1048576 -N 1 /mnt/shared/images/100/vm-100-disk-0.raw | tr -d ' '; }

# fails_over MASTER FROM TO TEXT: VM 100 runs on FROM, and may run only there and on TO.
fails_over() {
    local before cut_s mark=$((++marks))
    on "$1" ha-manager rules set node-affinity pair --nodes "$2,$3" && make_master "$1" && runs_on "$2" 100 &&
        on "$2" qm monitor 100 "qemu-io -d virtio0/virtio-backend \"write -q -f -P $mark 1M 64k\"" > /dev/null
    ok "$4: the cluster is ready" || exit
    before=$(processes 500) cut_s=$SECONDS
    lab power off "$2" > /dev/null && runs_on "$3" 100; ok "its VM is recovered on $3 after $((SECONDS - cut_s)) s" || exit
    same "$(disk_mark "$3") $(processes 500)" "$mark $before" "with its last write, and the other HA VM has kept running"
    lab power on "$2" > /dev/null && within 180 node_has_booted "$2" && agree_on_writes; ok "$2 returns, and all nodes agree on writes" || exit
}

# VM 500 stays on node1, and VM 101 is not an HA resource.
on node2 qm create 100 --memory 32 --virtio0 shared:0.01,format=raw,cache=none "${guest_idle[@]}" > /dev/null &&
    on node2 sh -ec 'ha-manager add vm:100; ha-manager rules add node-affinity pair --resources vm:100 --nodes node2,node3 --strict 1' &&
    guest_create_idle node2 101 > /dev/null && on node2 qm start 101 && runs_on node2 100 && runs_on node1 500
ok "three VMs run on the release" || exit

# The args of VMs 120 and 122 need root, and so does the backing file of VM 123. VM 121 can be confined.
root_args="${guest_idle[1]} -netdev tap,id=own,script=/bin/true,downscript=no"
tpm=(--memory 32 --tpmstate0 'shared:1,version=v2.0,format=raw')
on node1 pvesh set /cluster/options --confine 1 && on node1 sh -c 'umask 077; echo hush > /mnt/shared/ignition' &&
    on node1 qm create 120 "${tpm[@]}" --args "$root_args" --start 1 > /dev/null &&
    on node1 qm create 121 "${tpm[@]}" --args "${guest_idle[1]} -fw_cfg name=opt/a,file=/mnt/shared/ignition" --start 1 > /dev/null &&
    on node2 qm create 122 --memory 32 --args "$root_args" --confine 1 &&
    on node2 sh -ec 'cd /var/lib/vz; mkdir -p images/123; truncate -s 1M private.raw; chmod 600 private.raw
        qemu-img create -q -f qcow2 -F raw -b "$PWD/private.raw" images/123/vm-123-disk-0.qcow2' &&
    on node2 qm create 123 --memory 32 --virtio0 local:123/vm-123-disk-0.qcow2 "${guest_idle[@]}" > /dev/null
ok "VMs with args and a TPM run on the release" || exit
with_tpm=$(processes 120 121)
restarts() { on "$1" sh -ec 'qm stop "$0"; qm start "$0"' "$2" 2>&1; } # NODE VMID
exempt_vms() { on node1 sh -c 'grep -l "^confine: 0" /etc/pve/nodes/*/qemu-server/*.conf' | grep -oE '[0-9]{3}' | sort | xargs; }

on node2 sh -c "printf '#Büro\nmemory: 32\n' | iconv -f UTF-8 -t UTF-16 > /etc/pve/qemu-server/130.conf"
# VM 110 has a hook script on a share, which root has edited since it was set. A lab cannot mount NFS.
hook=/var/lib/vz/share/snippets/hook.sh
on node1 sh -ec 'cd /var/lib/vz; mkdir -p export/snippets share; printf "#!/bin/sh\n" > export/snippets/hook.sh
    rclone mount --daemon --config /dev/null --file-perms 0755 --vfs-cache-mode writes --cache-dir "$PWD/cache" "$PWD/export" "$PWD/share"
    pvesm add dir share --path "$PWD/share" --content snippets --nodes node1' > /dev/null 2>&1 &&
    guest_create_idle node1 110 --hookscript share:snippets/hook.sh > /dev/null &&
    on node1 sh -c 'echo "echo \$2 >> /run/hook.log" >> "$0"' $hook && on node1 qm start 110 > /dev/null
ok "a VM runs with a hook script on a share" || exit
hooked=$(processes 110)
before=$(processes 100 101 500) stored=$(configuration node2)

# The procedure of docs/guide/upgrade.md for the first node. The others are upgraded with HA armed.
on node1 ha-manager crm-command disarm-ha freeze && within 120 ha_says node1 'fencing disarmed' && upgrade node2 &&
    on node1 ha-manager crm-command arm-ha && within 120 ha_says node1 'fencing armed' && runs_on node2 100 && agree_on_writes
ok "node2 is upgraded" || exit
same "$(processes 100 101 500)" "$before" "no VM was restarted"
is "$(on node2 pvecm status)" "*Cluster version:  5*6 waits for: node1 (release 0.5.0), node3 (release 0.5.0)*" "pvecm status names the older nodes"
is "$(new_option node2)" "*needs cluster version 6*node1 (release 0.5.0), node3 (release 0.5.0)*" "a new option is refused with their names"
same "$(configuration node2)" "$stored" "the configuration is unchanged"
on node2 sh -ec 'qm start 122; qm start 123; qm stop 122; qm stop 123' > /dev/null; ok "the new node starts VMs that need root"
is "$(on node2 qm config 130)" "*memory: 32*" "a file in UTF-16 is still read"
ticket=$(login node1)
same "$(ticket_status node2 "$ticket") $(ticket_status node1 "$(login node2)")" "200 200" "the releases accept each other's tickets"
on node2 qm migrate 101 node1 --online > /dev/null && guest_runs_on 101 node1; ok "a VM migrates live to an old node"
within 120 on node1 pvesr run 503-0; ok "an old node replicates to a new one"

replica=/var/lib/vz/images/102/vm-102-disk-0.raw
on node2 qm create 102 --virtio0 local:0.01,format=raw > /dev/null && on node2 pvesr create-local-job 102-0 node1 --schedule yearly &&
    within 120 job_copied_since node2 102-0 0 &&
    on node1 sh -ec "touch -r $replica /run/mtime; printf ! | dd of=$replica conv=notrunc,fsync status=none; touch -r /run/mtime $replica"
on node2 sh -c 'pvesr verify 102-0; pvesr run 102-0' > /dev/null 2>&1
is_repaired() { [ "$(on node1 cksum $replica) $(on node1 sh -c "head -c 1 ${replica%/*}/*diverged*")" = "$(on node2 cksum $replica) !" ]; }
within 120 is_repaired; ok "a new node repairs its replica on an old one, which keeps a copy"

marks=0
fails_over node1 node2 node3 "an old master, and a new node fails"
fails_over node2 node3 node2 "a new master, and an old node fails"

before=$(processes 100 101 500)
upgrade node1 && runs_on node1 500; ok "node1 is upgraded" || exit
is "$(cluster_version node1) $(new_option node1)" "5 *First upgrade node3 (release 0.5.0)*" "the last node holds the version back"
upgrade node3 && agree_on_writes; ok "node3 is upgraded" || exit
same "$(for node in $(lab_nodes); do cluster_version "$node"; done | xargs)" "6 6 6" "the cluster version has risen"
soon 90 "120 122 123" "the VMs that need root get confine: 0" exempt_vms
within 90 on node1 sh -c '! grep -q confine /etc/pve/datacenter.cfg'; ok "the cluster's option is removed"
is "$(on node1 pvesh get /cluster/log --output-format json)" "*VM 120 *confine: 0*" "the cluster's log lists them"
same "$(processes 120 121)" "$with_tpm" "the VMs with a TPM have kept running"
soon 30 confinement/pending "the other one is a finding" findings node2 confinement vmid=121
on node1 qm migrate 121 node3 --online > /dev/null; is "$(confinement node3 121)" "@(full|partial the kernel has no Landlock*)" "until it migrates"
said=$(restarts node1 120 && restarts node3 121 && restarts node2 122 && restarts node2 123); ok "each of them starts again"
isnt "$said" "*new TPM*" "with its TPM"
on node3 qm stop 121 && on node2 sh -ec 'qm stop 122; qm stop 123'
soon 60 '#Büro*' "that file is converted" on node2 cat /etc/pve/qemu-server/130.conf
new_option node1; is "$(configuration node1)" "*affinity negative*" "the new option is stored"
same "$(ticket_status node3 "$ticket")" 200 "a ticket of the release still works"
api node3 /access/ticket -X DELETE -b "PVEAuthCookie=$ticket" > /dev/null; same "$(ticket_status node3 "$ticket")" 401 "until it logs out"
is "$(on node1 pvesh create /cluster/config/nodes/node9 --apiversion 1 --version 0.5.0 --link0 10.77.0.9 2>&1)" \
    "*node 'node9' runs release 0.5.0*Upgrade it*" "a node of the release can no longer join"
same "$(processes 100 101 500)" "$before" "no VM was restarted"
same "$(processes 110)" "$hooked" "nor the one with a hook script"
within 120 on node1 test ! -e /etc/pve/priv/conversion && on node1 sh -c 'qm stop 110 && rm /run/hook.log && qm start 110' > /dev/null
is "$(on node1 cat /run/hook.log)" "pre-start*" "it starts again with that script"
on node1 sh -c 'echo "# changed" >> "$0"; qm stop 110' $hook > /dev/null 2>&1
is "$(on node1 qm start 110 2>&1)" "*pvesm approve share:snippets/hook.sh*" "but not after a later change"
on node1 qm migrate 101 node3 --online > /dev/null && guest_runs_on 101 node3; ok "a VM that the release has started migrates live"
within 120 on node1 pvesr run 503-0; ok "the job replicates between new nodes"
isnt "$(on node1 pvesr log 503-0)" "*full sync*" "without a full transfer"
fails_over node2 node2 node3 "all are upgraded, and the master fails"

before=$(processes 100 500)
on node2 rm /var/lib/quorate/upgraded && restart_cfsd node2 > /dev/null 2>&1
soon 60 "*has format version 6*Install the newer release*" "a downgraded node does not start, and prints the remedy" on node2 pvecm status
within 60 on node1 touch /etc/pve/by-node1; ok "the other nodes can write"
on node2 touch /var/lib/quorate/upgraded && restart_cfsd node2 && agree_on_writes; ok "it returns when it is upgraded again"
same "$(cluster_version node2) $(processes 100 500)" "6 $before" "the version has stayed, and no VM was restarted"
same "$(lab history --overlaps)" "" "no VM ran twice"
