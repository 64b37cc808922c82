#!/bin/bash
# After a failover the old node gets a replica without a command, although the VM's disk fills 70 % of its storage. The space and
# the traffic for that are at most 1.5 times the changes, plus 16 MiB. Sanoid takes and prunes snapshots on both nodes.
#
# PARTS selects:
#   failovers   FAILOVERS (default 10) power cuts back and forth, with a thin zvol. Only this part needs a third node.
#   encrypted   a thick, encrypted zvol; also a hold, a rollback, a restore, and the removal of the replica and the sets
#   twins       the zvol of a synchronous job
#   lvmthin     a thin logical volume
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
parts=${PARTS:-failovers encrypted twins lvmthin}
sanoid=$("$(dirname "$0")/mkimage" "${DEBIAN_RELEASE:-12}" sanoid) || exit 2
if [[ $parts == *failovers* ]]; then bed_up 3 --storage zfs; else bed_up 2 --storage zfs; fi

MIB=$((1 << 20))
quiet() { local said; said=$(on "$@" 2>&1) || { echo "# ${*:2}: ${said//$'\n'/$'\n'# }"; return 1; }; }
on_both() { quiet node1 sh -ec "$1" & quiet node2 sh -ec "$1" && wait $!; }
write() { on "$1" qm monitor "$id" "qemu-io -d virtio0/virtio-backend \"write -q -f -P $2 ${3}M 1M\"" > /dev/null; } # NODE NUMBER MIB
byte_at() { on "$1" dd "if=$2" iflag=direct bs=4k "skip=$(($3 * 256))" count=1 status=none | od -An -tu1 -N1 | tr -d ' '; } # NODE PATH MIB
sum() { on "$1" cksum "$disk"; }
sets() { on "$1" pvesr diverged list --output-format json | jq -r "map(select(.vmid == $id)) | sort_by(.time) | .[] | ${2:-.name}"; }
last_kept() { on "$1" sh -c 'lvchange -ay -K "vg/${0#*:}" 2> /dev/null; pvesm path "$0"' "$(sets "$1" '.volumes[0].kept' | tail -n 1)"; }
space() { # NODE FILTER: of the bytes that are used and in total. The product's status of a storage may be some seconds old.
    # shellcheck disable=SC2016 # for the host
    on "$1" sh -c 'if [ "$0" = thin ]; then lvs --noheadings --nosuffix --units b -o data_percent,lv_size vg/data | awk "{ print int(\$1 * \$2 / 100), \$2 }"
        else zpool sync tank; zfs get -Hp -o value used,quota "tank/$0"; fi' "$storage" | jq -s "{used: .[0], total: .[1]} | $2"
}
status() { on "$1" pvesh get "/nodes/$1/replication/$id-0/status" --output-format json | jq -r "$2"; }
is_protected() { job_has "$1" "$id-0" ".state == \"ok\" and .last_sync > $2"; } # NODE SINCE
is_full() { [ "$(space "$1" '.used * 100 / .total | floor')" -ge 70 ]; } # NODE
node_time() { on "$1" date +%s; }
run_job() { within 600 on "$1" pvesr run "$id-0"; }
rotate() { [ "$storage" = thin ] || on_both 'sanoid --cron --force-update'; }

add_zfs() { # STORAGE SPARSE QUOTA [options of zfs create]
    storage=$1 disk=/dev/zvol/tank/$1/vm-$id-disk-0
    on_both "zfs create -o quota=$3 -o compression=off ${*:4} tank/$1
        printf '[tank/$1]\nuse_template = minutes\nrecursive = yes\nprocess_children_only = yes\n' >> /etc/sanoid/sanoid.conf; sync" &&
        quiet node1 pvesm add zfspool "$1" --pool "tank/$1" --sparse "$2" --nodes node1,node2
}

create() { # MIB [options of the job]: a running VM on node1 with that much data, and its replica on node2
    within 600 quiet node1 pvesm alloc "$storage" "$id" "vm-$id-disk-0" "$1M" &&
        quiet node1 qm create "$id" --memory 16 --vga none --balloon 0 --tablet 0 --startup down=1 \
            --virtio0 "$storage:vm-$id-disk-0,cache=none" "${guest_idle[@]}" &&
        quiet node1 dd if=/dev/urandom "of=$disk" bs=1M "count=$1" oflag=direct && quiet node1 qm start "$id" &&
        quiet node1 pvesr create-local-job "$id-0" node2 --schedule yearly "${@:2}" && within 1200 is_protected node1 0
    ok "$storage: the VM has a replica" || return
    echo "# its storage is $(space node1 '.used * 100 / .total | floor') % full"
}

# recovers FROM TO NUMBER USED SINCE: FROM had written NUMBER at that MiB, and TO has written 1 MiB. USED is FROM's space before.
recovers() {
    local limit=$((2 * MIB * 3 / 2 + 16 * MIB)) grown sent
    within 1800 is_protected "$2" "$5"
    ok "$storage, failover $3: the VM is protected again" || { on "$2" pvesr log "$id-0" | sed 's/^/# /'; return 1; }
    grown=$(($(space "$1" .used) - $4)) sent=$(status "$2" .sent)
    [ "$grown" -le $limit ] && [ "$sent" -le $limit ]; ok "for $((grown / 1024)) KiB of space and $((sent / 1024)) KiB of traffic"
    same "$(byte_at "$1" "$(last_kept "$1")" "$3") $(byte_at "$1" "$disk" 0)" "$3 $((100 + $3))" \
        "the set has the old node's write, and the replica the new node's"
}

# takes_over FROM TO NUMBER: a failover without a power cut, which takes minutes less
takes_over() {
    local used since
    rotate && quiet "$1" pvesr disable "$id-0" && within 600 jobs_rest "$1"
    used=$(space "$1" .used)
    write "$1" "$3" "$3" && quiet "$1" qm stop "$id" && rotate &&
        quiet "$2" mv "/etc/pve/nodes/$1/qemu-server/$id.conf" "/etc/pve/nodes/$2/qemu-server/" &&
        within 300 on "$2" pvesr accept-copy "$id" && quiet "$2" qm start "$id" && write "$2" $((100 + $3)) 0
    since=$(node_time "$2")
    quiet "$2" pvesr enable "$id-0" && recovers "$1" "$2" "$3" "$used" $((since - 1))
}

# restores_smaller NODE OTHER: the stopped VM on NODE grows, and then returns to its oldest set there
restores_smaller() {
    local used
    quiet "$1" qm resize "$id" virtio0 +4M && run_job "$1" && used=$(space "$2" .used) &&
        quiet "$1" pvesr diverged restore "$(sets "$1" | head -n 1)" && run_job "$1"
    same "$? $(sum "$2")" "0 $(sum "$1")" "$storage: a set from before a resize is restored, and replicated"
    [ $(($(space "$2" .used) - used)) -le $((16 * MIB)) ]; ok "for the space of the changes"
}

part_failovers() {
    local from=node1 to=node2 used since n
    id=100
    add_zfs full 1 128M && create 90 || return
    within 120 is_full node2; ok "the target's storage is as full"
    quiet node1 ha-manager add "vm:$id" --max-loss unlimited
    for ((n = 1; n <= ${FAILOVERS:-10}; n++)); do
        within 900 ha_has_started "$from" "$id" && rotate && run_job "$from" && rotate
        used=$(space "$from" .used) since=$(node_time "$to")
        write "$from" "$n" "$n" && lab power off "$from" && within 1800 guest_runs_on "$id" "$to" && within 900 ha_has_started "$to" "$id" &&
            write "$to" $((100 + n)) 0 && quiet "$to" sanoid --cron --force-update && rejoin "$from"
        recovers "$from" "$to" "$n" "$used" "$since" || return
        read -r from to <<< "$to $from"
    done
    same "$(sum node1)" "$(sum node2)" "the replica equals the VM's disk"
    is "$(on "$from" zfs list -H -t snapshot -o name) $(on "$to" zfs list -H -t snapshot -o name)" "*disk-0@autosnap*disk-0@autosnap*" \
        "sanoid has taken snapshots"
    same "$(lab history --overlaps)" "" "the VM never ran twice"
    quiet "$from" ha-manager remove "vm:$id" && within 600 quiet "$from" qm stop "$id" && restores_smaller "$from" "$to"
}

part_encrypted() {
    local early first name
    id=101
    on_both 'echo a-passphrase > /etc/pool.key'
    add_zfs safe 0 72M -o encryption=on -o keyformat=passphrase -o pbkdf2iters=100000 -o keylocation=file:///etc/pool.key &&
        create 24 || return
    early=$(sum node1)
    quiet node1 qm snapshot "$id" early && write node1 9 9 && run_job node1 && takes_over node1 node2 1 || return
    first=$(sets node1)
    is "$(on node1 zfs get -H -o value encryption,refreservation "tank/safe/vm-$id-disk-0" "tank/safe/vm-$id-${first/-$id/}-0" | xargs)" \
        "aes* [1-9]* aes* none" "both volumes are encrypted, and the reservation has moved to the replica"
    on node2 sh -c 'zfs snapshot "$0" && zfs hold tool "$0"' "tank/safe/vm-$id-disk-0@held"
    takes_over node2 node1 2 || return
    quiet node2 pvesr diverged discard "$(sets node2)"
    same "$? $(sets node2)" "0 " "another tool's hold does not keep a set from being discarded"
    on_both "zfs list -H -r -t snapshot -o name tank/safe | grep disk-0@autosnap | xargs -r -n 1 zfs destroy -d"
    quiet node1 qm rollback "$id" early && run_job node1
    same "$? $(sum node1) $(sum node2)" "0 $early $early" "the VM rolls back to a snapshot from before the set"
    quiet node1 pvesr diverged restore "$first" && run_job node1
    same "$? $(byte_at node1 "$disk" 1) $(sum node2)" "0 1 $(sum node1)" "the set is restored, and replicated"
    is "$(on node1 zfs get -H -o value refreservation "tank/safe/vm-$id-disk-0") $(on node1 zfs list -H -t snapshot -o name)" \
        "[1-9]*vm-$id-disk-0@early*" "with its reservation and the VM's snapshot"
    quiet node1 pvesr delete "$id-0" && within 600 on node2 test ! -e "$disk" && within 300 quiet node1 qm destroy "$id"
    ok "the sets keep neither the replica nor the VM from being removed"
    for node in node1 node2; do for name in $(sets $node); do quiet $node pvesr diverged discard "$name"; done; done
    same "$(on node1 zfs list -H -t all -o name | grep -c -- "-$id-")" 0 "nothing is left when they are discarded"
}

part_twins() {
    id=102
    add_zfs mirror 1 48M && create 32 --sync 1 && within 1200 job_has node1 "$id-0" '."in-sync" == 1' &&
        write node1 9 9 && quiet node1 qm snapshot "$id" twin && takes_over node1 node2 1 || return
    within 1200 job_has node2 "$id-0" '."in-sync" == 1'; ok "the synchronous job gets in sync"
    same "$(sum node1) $(on node1 zfs list -H -o name "tank/mirror/vm-$id-disk-0@twin" | wc -l)" "$(sum node2) 1" "with the VM's snapshot"
    quiet node2 qm stop "$id"
}

part_lvmthin() {
    id=103 storage=thin disk=/dev/vg/vm-103-disk-0
    on_both 'vgcreate vg /dev/vdc; lvcreate -L 48M -T vg/data' &&
        quiet node1 pvesm add lvmthin thin --vgname vg --thinpool data --nodes node1,node2 && create 32 &&
        takes_over node1 node2 1 && takes_over node2 node1 2 || return
    quiet node2 pvesr diverged discard "$(sets node2)"
    same "$? $(sum node2)" "0 $(sum node1)" "the replica outlives the set"
    quiet node1 qm stop "$id" && restores_smaller node1 node2
}

for node in node1 node2; do lab exec $node -- tar -x -m --keep-directory-symlink -C / < "$sanoid"; done
on_both 'mkdir -p /etc/sanoid /var/cache/sanoid /run/sanoid; ln -sf /usr/share/sanoid/sanoid.defaults.conf /etc/sanoid/
    printf "%s\n" "[template_minutes]" "frequent_period = 1" "frequently = 1" "hourly = 0" "daily = 0" "monthly = 0" \
        "yearly = 0" "autosnap = yes" "autoprune = yes" > /etc/sanoid/sanoid.conf; sanoid --version; sync'
ok "sanoid runs on both nodes" || exit
for part in $parts; do "part_$part"; done
