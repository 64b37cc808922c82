#!/bin/bash
# ha-outage.sh BUILD CASE [STORAGE]: VMs that write survive outages, and no write of a stopped VM arrives late (S30, S53 to S56).
#   beside      a QEMU without CPU time is suspended, and the node's other traffic passes; so is a VM with a hook's helper
#   switchover  an outage interrupts a migration while the VM is paused for it
#   load        VMS (12; the lab has 3 LUNs for iscsi) VMs, OUTAGES (20) outages, LOOPS (32) busy loops; every second outage cuts the storage too
#   late        each way to stop a VM, with the storage link down for each of DOWN ("10 90") seconds
# STORAGE is nfs (the default), iscsi, rbd, or for `load` also shared.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
case=${2:?a case is required} store=${3:-nfs}
directory=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME
if [ "$store" = shared ]; then lab_up 3; else lab_up 3 --storage "$store"; fi

image=$directory/shared/counter.raw
as --32 -o "$image.o" "$(dirname "$0")/../host/bed/counter.s" && ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary -o "$image" "$image.o" &&
    truncate -s 1M "$image"
ok "the boot sector is built" || exit

alive() { lab history --json | jq -c '[.[] | select(.end_ms == null) | [.vmid, .node, .pid]] | sort'; }
are_suspended() { [ "$(lab history | grep -c ' suspended$')" = "$1" ]; }
cut_cluster() { lab partition node1 node2 node3 > /dev/null; }
cut_links() { local node; for node in $(lab_nodes); do lab link down "$node" 0; lab link down "$node" 1; done > /dev/null; }
heal() { lab heal > /dev/null; within 120 lab_is_whole; }
writes_of() { on "$1" pvesh get "/nodes/$1/qemu/$2/status/current" --output-format json | jq '.diskwrite // 0'; } # NODE VMID
has_written() { [ "$(writes_of "$1" "$2")" -gt "$3" ]; }
is_writing() { within 120 has_written "$1" "$2" "$(writes_of "$1" "$2")"; } # NODE VMID

create() { # NODE VMID [more options]
    local disk=$store:0,import-from=/mnt/shared/counter.raw,format=raw
    if [ "$store" = iscsi ]; then
        disk=iscsi:0.0.$(($2 - 100)).lun$(($2 - 100))
        within 30 dd if="$image" of="$directory/servers/iscsi/lun$(($2 - 100)).raw" conv=notrunc,nocreat status=none
    fi
    within 60 on "$1" qm create "$2" --memory 32 --vga none --tablet 0 --startup down=1 --boot order=virtio0 \
        --virtio0 "$disk,cache=none" "${@:3}"
}
protect() { on "$1" ha-manager add "vm:$2" "${@:3}" && within 120 ha_has_started "$1" "$2" && is_writing "$1" "$2"; }

case_beside() {
    local before pid
    on node1 pvesm set shared --content images,snippets
    mkdir -p "$directory/shared/snippets"
    # shellcheck disable=SC2016 # for the hook
    printf '#!/bin/sh\n[ "$2" != post-start ] || setsid sleep 3600 < /dev/null > /dev/null 2>&1 &\n' > "$directory/shared/snippets/hook"
    chmod +x "$directory/shared/snippets/hook"
    create node1 101 --hookscript shared:snippets/hook && protect node1 101 && create node1 102 && on node1 qm start 102 &&
        create node1 103 && protect node1 103 && on node1 qm suspend 103
    ok "two HA VMs and another VM are on node1" || exit
    before=$(alive)
    for pid in 101 103; do on node1 kill -STOP "$(on node1 cat /run/qemu-server/$pid.pid)"; done
    cut_cluster
    within 60 eval 'on node1 qm status 101 | grep -q ha-suspended'; ok "QEMU does not respond, and is suspended"
    on node1 pvesh get /nodes/node1/ha/self-fencing --output-format json | holds '[.suspended[].blocked] == [true, true]'
    ok "behind a block"
    is_writing node1 102; ok "the other VM reaches its storage"
    same "$(on node1 tc filter show dev vmbr0 egress)" "" "the node's own traffic is not filtered"
    for pid in 101 103; do on node1 kill -CONT "$(on node1 cat /run/qemu-server/$pid.pid)"; done
    heal; within 60 are_suspended 0 && is_writing node1 101; ok "healed: the VM writes again"
    same "$(alive)" "$before" "as the same process"
    same "$(on node1 qm status 103)" "status: paused" "the VM that its user had paused stays paused"
    # shellcheck disable=SC2016 # for the host
    soon 30 0 "QEMU has its usual priority again" on node1 sh -c 'ps -o ni= -p "$(cat /run/qemu-server/101.pid)" | tr -d " "'

    store=shared create node2 104 && protect node2 104
    soon 90 "*outage node2: a network outage kills VM 104 if*cannot be blocked*" "the status names a VM that cannot be blocked" \
        on node3 ha-manager status
    is "$(on node3 ha-manager explain vm:104)" "*a network outage kills this VM*" "and so does explain"
    isnt "$(on node3 ha-manager status)" "*kills VM 101*" "but no other VM"
}

monitor() { on node1 pvesh create /nodes/node1/qemu/101/monitor --command "$1"; }
migration_is() { monitor 'info migrate' | grep -q "tatus:.*$1"; }

case_switchover() {
    local before task
    create node1 101 && protect node1 101; ok "the VM writes" || exit
    before=$(alive)
    on node1 pvesh set /cluster/options --bwlimit migration=32 && on node1 ha-manager migrate vm:101 node2
    within 120 migration_is active && task=$(on node1 pgrep -f '[t]ask run UPID.*migrate') && on node1 kill -STOP "$task" &&
        monitor 'migrate_set_parameter max-bandwidth 100M' > /dev/null && within 60 migration_is pre-switchover
    ok "its migration is at the switchover" || exit
    cut_cluster; within 60 guest_is_suspended 101 node1; ok "it is suspended"
    on node1 kill -KILL "$task"
    heal; is_writing node1 101; ok "healed: it writes again"
    soon 60 "$before" "as the same process" alive
}

case_load() {
    local before vmid round loops=()
    [ "$store" != iscsi ] || VMS=3
    for vmid in $(seq 101 $((100 + ${VMS:-12}))); do create "node$((vmid % 3 + 1))" "$vmid" && protect "node$((vmid % 3 + 1))" "$vmid" || break; done
    ok "the VMs write" || exit
    before=$(alive)
    # Each loop has a session of its own, and exits with this script.
    # shellcheck disable=SC2016 # for the loop
    for _ in $(seq "${LOOPS:-32}"); do setsid sh -c 'while kill -0 "$0" 2> /dev/null; do :; done' $$ & loops+=($!); done
    for round in $(seq "${OUTAGES:-20}"); do
        if ((round % 2)); then cut_cluster; else cut_links; fi
        sleep 8; heal; within 120 are_suspended 0
        same "$(alive)" "$before" "outage $round: no VM is restarted"
        before=$(alive); sleep 5
    done
    [ ${#loops[@]} = 0 ] || kill "${loops[@]}"
    is_writing node3 101; ok "they write again"
}

# What the first boot of VMID has written last.
first_counter() {
    case $store in
    nfs) cat "$directory/servers/nfs/export/images/$1/vm-$1-disk-0.raw" ;;
    iscsi) head -c 1M "$directory/servers/iscsi/lun$(($1 - 100)).raw" ;;
    rbd) on node2 rbd -c /etc/pve/priv/ceph/rbd.conf export --no-progress "rbd/vm-$1-disk-0" - ;;
    esac | od -An -tu4 -j8192 -N4
}
counter_is() { [ "$(first_counter "$1")" = "$2" ]; }

# The storage is behind link 0, and Corosync continues on link 1.
case_late() {
    local seconds way vmid=101 counter node
    for seconds in ${DOWN:-10 90}; do
        for way in stop crash storage-loss self-fence; do
            create node1 $vmid && on node1 qm start $vmid && is_writing node1 $vmid; ok "$way: VM $vmid writes" || exit
            case $way in storage-loss | self-fence) protect node1 $vmid --storage-loss relocate ;; esac
            lab link down node1 0 > /dev/null; sleep "$seconds"
            case $way in
            stop) on node1 qm stop $vmid --timeout 1 ;;
            crash) on node1 kill -KILL "$(on node1 cat /run/qemu-server/$vmid.pid)" ;;
            self-fence) lab link down node1 1 > /dev/null ;;
            esac
            case $way in stop | crash)
                on node2 mv /etc/pve/nodes/node{1,2}/qemu-server/$vmid.conf && within 120 on node2 qm start $vmid ;;
            esac
            within 180 guest_runs_on $vmid node2 node3; ok "$way after $seconds s: it starts on another node"
            counter=$(first_counter $vmid)
            heal; during 60 counter_is $vmid "$counter"; ok "$way after $seconds s: no write of its first start arrives"
            on node2 ha-manager remove "vm:$vmid" 2> /dev/null
            node=$(guest_node $vmid); within 60 on "$node" qm stop $vmid && within 60 on "$node" qm destroy $vmid
        done
    done
}

"case_$case"
is "$(lab history --overlaps)" "" "no VM ever ran twice"
is "$(grep -c 'watchdog expired' "$directory/hardware.log")" 0 "no node was reset"
