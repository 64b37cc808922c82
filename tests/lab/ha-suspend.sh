#!/bin/bash
# ha-suspend.sh BUILD [CASE…]: a node that loses its HA lease suspends its VMs, and later resumes or kills them
# (S53 to S59). Cases: outage and alone (the default); drained, lengths, storage, unblocked, daemons, heals, many, busy
# and tpm.
#
# The lab's storage `shared` cannot be blocked, so a VM on it is killed unless QEMU drains it in 500 ms. The default
# cases run beside other tests, and therefore use NFS, where a late drain leads to a block. The others need a quiet machine.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
cases=("${@:2}"); [ $# -gt 1 ] || cases=(outage alone)
store=shared; [ $# -gt 1 ] || store=nfs
expected_resets=0
lab_up 3 --storage nfs

alive() { lab history --json | jq -c '[.[] | select(.end_ms == null) | [.vmid, .node, .pid]] | sort'; }
suspended_count() { lab history | grep -c ' suspended$'; }
are_suspended() { [ "$(suspended_count)" = "$1" ]; }
is_gone() { lab history --json "$1" | holds "all(.[]; .node != \"$2\" or .end_ms != null)"; } # VMID NODE
qemu_runs() { [ "$(on "$1" qm status "$2")" = "status: running" ]; }
# vm_block NODE query|detach: the BPF program on the parent of the gates. Source: bpf(2)
vm_block() {
    on "$1" python3 -S -c '
import ctypes, os, platform, struct, sys
gates = os.open("/sys/fs/cgroup/quorate.slice", os.O_RDONLY)
command, fields = (16, (gates, 1, 0)) if sys.argv[1] == "query" else (9, (gates, 0, 1))
attributes = ctypes.create_string_buffer(struct.pack("3I", *fields), 128)
failed = ctypes.CDLL(None).syscall({"x86_64": 321, "aarch64": 280}[platform.machine()], command, attributes, 128)
sys.exit(failed != 0 or (command == 16 and struct.unpack_from("I", attributes, 24)[0] == 0))' "$2"
}
is_blocked() { vm_block "$1" query; }
resets() { grep -c 'watchdog expired' "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/hardware.log"; }
cut_all() { lab partition node1 node2 node3 > /dev/null; }
heal() { lab heal > /dev/null; }
add() { on "$1" ha-manager add "vm:$2" && within 90 ha_has_started "$1" "$2" && within 60 qemu_runs "$1" "$2"; }
all_resume() { # PROCESSES-BEFORE WHAT
    within 60 node_is_quorate node1
    within 60 are_suspended 0; ok "$2: no VM is suspended $took_ms ms after quorum"
    resumed_ms=$took_ms
    same "$(alive)" "$1" "$2: the same QEMU processes"
    within 60 lab_is_whole
}
self_fence_events() { # NODE. reset-due only warns that a suspension is slow.
    on node1 pvesh get "/nodes/$1/ha/self-fencing" --output-format json | jq -r '[.events[].event] - ["reset-due"] | join(" ")'
}

create_vms() {
    guest_create node1 101 --virtio0 "$store:0.1,cache=none" \
        && guest_create_idle node2 102 --virtio0 "$store:0.01,cache=none" --bios ovmf --efidisk0 "$store:1,efitype=4m" --memory 128 \
        && guest_create_idle node3 103 --virtio0 local:0.01 && guest_create_idle node3 104 --virtio0 "$store:0.01,cache=none"
    for vmid in 101 102 103; do on node1 ha-manager add "vm:$vmid"; done
    add node3 104 && within 90 ha_has_started node1 101 && within 90 ha_has_started node2 102 && within 90 ha_has_started node3 103 \
        && within 300 guest_beats 101
    ok "HA VMs run: a booted one, one with UEFI, one on local storage"
    boot=$(guest_boot_id 101)
}
[ "${cases[*]}" = many ] || create_vms

case_outage() {
    local before; on node3 qm suspend 104; before=$(alive)
    cut_all
    within 60 are_suspended 4; ok "all nodes cut: every VM is suspended ($took_ms ms)"
    soon 30 "*status: ha-suspended*suspended since*resumes when*" "qm status says so" on node1 qm status 101
    is "$(on node1 qm list | grep ' 101 ')" "* suspended *" "and so does qm list"
    soon 30 "*suspended node2: VM 102 is suspended since*" "and ha-manager status" on node2 ha-manager status
    soon 30 "!(*on request*)" "which does not blame a user" on node2 ha-manager status
    same "$(findings node2 vm-suspended vmid=102 node)" node2 "the verdict names the VM"
    is "$(on node1 ip -br link show tap101i0)" "*DOWN*" "its network port is down"
    isnt "$(on node1 qm resume 101 2>&1)" "" "qm resume is refused"
    sleep 6
    heal
    all_resume "$before" "healed"
    same "$(guest_boot_id 101)" "$boot" "the guest responds, and has not booted again"
    soon 30 "status: paused" "a VM that its user had paused stays paused" on node3 qm status 104
    on node3 qm resume 104
    soon 30 "*suspending service-suspended suspension-done service-resumed" "the node has a record of it" self_fence_events node2
}

case_alone() {
    local node; node=$(guest_node 102)
    lab partition "$node" "$(lab_nodes | grep -vx "$node" | paste -sd,)" > /dev/null
    within 60 guest_is_suspended 102 "$node"; ok "one node cut: its VM is suspended"
    # shellcheck disable=SC2046
    within 90 guest_runs_on 102 $(lab_nodes | grep -vx "$node"); ok "and runs on another node"
    heal
    within 60 is_gone 102 "$node"; ok "healed: the suspended process is killed ($took_ms ms)"
    soon 30 "*self-fence $node*vm:102*recovered*" "the node says why" on "$node" ha-manager status
    within 30 lab_is_whole
}

case_drained() { case_outage; case_alone; }

case_lengths() {
    local before seconds nfs_boot
    guest_create node2 105 --virtio0 nfs:0.1,cache=none && add node2 105 && guest_write 105 before; ok "a VM runs on NFS"
    on node3 pvesr create-local-job 103-0 node1 && within 120 job_copied_since node3 103-0 0; ok "the local disk is replicated"
    nfs_boot=$(guest_boot_id 105); before=$(alive)
    for seconds in 3 6 15 30 120; do
        cut_all; sleep "$seconds"; heal; sleep 1
        all_resume "$before" "cut for $seconds s"
        [ "$resumed_ms" -le 2000 ]; ok "cut for $seconds s: that is within 2 s"
        guest_write 101 "after $seconds" && guest_write 105 "after $seconds"; ok "cut for $seconds s: the guests write"
        sleep 3
    done
    same "$(guest_boot_id 101) $(guest_boot_id 105)" "$boot $nfs_boot" "the guests have not booted again"
}

# The NFS server stands still, so that a write of the guest cannot be drained.
case_storage() {
    local before nfs_boot
    guest_create node1 105 --virtio0 nfs:0.1,cache=none && add node1 105 && within 300 guest_beats 105 && guest_write 105 before
    ok "a VM runs on NFS"
    nfs_boot=$(guest_boot_id 105); before=$(alive)
    lab server stop nfs; sleep 1; cut_all
    within 20 is_blocked node1; ok "storage and network lost: the node blocks the VM's traffic"
    lab server cont nfs
    lab daemon kill node1 lrmd; sleep 12
    is_blocked node1; ok "the block outlives quorate-lrmd"
    heal
    all_resume "$before" "healed"
    ! is_blocked node1; ok "the block is lifted"
    guest_write 105 after; ok "the guest writes again"
    same "$(guest_boot_id 105)" "$nfs_boot" "it has not booted again"

    lab server stop nfs; sleep 1; lab partition node1 node2,node3 > /dev/null
    within 20 is_blocked node1; lab server cont nfs
    within 60 guest_runs_on 105 node2 node3; ok "one node cut: the VM is recovered while its old writes are blocked"
    heal
    within 30 is_gone 105 node1; ok "healed: the suspended process is killed"
    within 10 eval '! is_blocked node1'; ok "and only then the block is lifted"
    same "$(guest_read 105)" after "its disk has what was acknowledged"
}

# With this tolerance the block's own deadline is 34 s away.
case_unblocked() {
    guest_create node1 105 --virtio0 nfs:0.1,cache=none && add node1 105 && guest_write 105 before; ok "a VM runs on NFS"
    on node1 pvesh set /cluster/options --ha tolerance=30; within 30 ha_says node1 'times node1: tolerance 30 s'
    lab server stop nfs; sleep 1; cut_all
    within 60 is_blocked node1 && within 10 eval 'on node1 qm status 105 | grep -q ha-suspended'; ok "the node blocks the VM's traffic"
    vm_block node1 detach
    expected_resets=1
    within 4 eval '[ "$(resets)" = 1 ]'; ok "the filter is removed by hand: the node is reset within 4 s ($took_ms ms)"
    lab server cont nfs; heal
    within 90 lab_is_whole
    soon 30 "*self-fence node1*was reset*block*missing*" "and reports why after the boot" on node1 ha-manager status
    within 120 guest_runs_on 105 node1 node2 node3
}

case_daemons() {
    local before daemon said; before=$(alive)
    for daemon in lrmd watchdogd cfsd; do
        cut_all
        within 20 are_suspended "$(jq length <<< "$before")"; sleep 1
        daemons kill "$daemon" node1 node2 node3; sleep 4
        heal
        all_resume "$before" "$daemon killed while suspended"
        sleep 3
    done
    cut_all; within 20 are_suspended "$(jq length <<< "$before")"; sleep 1
    said=$(on node3 qm stop 103 2>&1); ok "qm stop works without quorum"
    is "$said" "*it starts VM 103 again*" "and warns that HA has not taken the request"
    within 5 is_gone 103 node3; ok "and kills the suspended VM"
    heal; within 60 lab_is_whole; within 60 guest_runs_on 103 node3
}

# The heal comes before, during and after the recovery.
case_heals() {
    local ms node
    for ms in $(seq 7000 250 10000); do
        node=$(guest_node 102)
        lab partition "$node" "$(lab_nodes | grep -vx "$node" | paste -sd,)" > /dev/null
        sleep "$((ms / 1000)).$(printf %03d $((ms % 1000)))"; heal
        within 60 lab_is_whole && within 30 are_suspended 0 && within 60 guest_runs_on 102 node1 node2 node3 \
            && within 60 ha_has_started "$(guest_node 102)" 102
        lab_result $? "healed after $ms ms: the VM from $node runs on $(guest_node 102)"
        sleep 3
    done
}

# A TPM state in qcow2 adds qemu-storage-daemon and a FUSE mount to the VM.
case_tpm() {
    local before
    guest_create_idle node2 106 --bios ovmf --efidisk0 shared:1,efitype=4m --memory 128 \
        --tpmstate0 shared:1,version=v2.0,format=qcow2 && add node2 106
    ok "a VM runs with its TPM state in qcow2"
    sleep 2; before=$(alive)
    cut_all
    within 20 are_suspended "$(jq length <<< "$before")"; ok "all nodes cut: every VM is suspended"
    sleep 4
    ! is_blocked node2; ok "the TPM state is drained, so nothing is blocked"
    heal
    all_resume "$before" "healed"
}

qemus_are_idle() { [ "$(on "$1" ps -eL -o stat= | grep -c '^R')" -le 10 ]; }

# VMS (50) idle VMs, OUTAGES (10) outages.
case_many() {
    local before vmid said round count=${VMS:-50}; local last=$((199 + count))
    for vmid in $(seq 200 "$last"); do guest_create_idle node1 "$vmid" --virtio0 shared:0.01,cache=none && on node1 ha-manager add "vm:$vmid"; done
    # shellcheck disable=SC2046
    within 300 ha_has_started node1 $(seq 200 "$last") && within 120 qemu_runs node1 "$last"; ok "$count HA VMs run on node1"
    for round in $(seq "${OUTAGES:-10}"); do
        within 120 during 3 qemus_are_idle node1; before=$(alive)
        cut_all; sleep 8
        said=$(on node1 grep 'VMs suspended:' /var/log/quorate/quorate-lrmd.log | sed -n "${round}p")
        [[ $said =~ " VMs suspended: $count,".*" "([0-9]+)" ms" ]] && [ "${BASH_REMATCH[1]}" -le 750 ]; ok "they are suspended within 750 ms: $said"
        on node1 grep -m 1 'killed by self-fencing' /var/log/quorate/quorate-lrmd.log | sed 's/^/# /'
        heal
        all_resume "$before" "$count VMs"
    done
}

# Starts by HA have a higher CPU weight. Four of them compute in their hooks while the running VMs must drain.
case_busy() {
    local before vmid
    for vmid in 105 106 107 108; do guest_create_idle node1 "$vmid" --virtio0 shared:0.01,cache=none && add node1 "$vmid"; done
    on node1 pvesm set shared --content images,snippets
    lab exec node1 -- sh -c 'mkdir -p /mnt/shared/snippets; cat > $0; chmod +x $0' /mnt/shared/snippets/busy << 'HOOK'
#!/bin/sh
[ "$2" = pre-start ] && [ ! -e /mnt/shared/enough ] || exit 0
for _ in $(seq "$(nproc)"); do sha256sum /dev/zero & done
wait
HOOK
    before=$(alive)
    for vmid in 111 112 113 114; do
        guest_create_idle node1 "$vmid" --hookscript shared:snippets/busy && on node1 ha-manager add "vm:$vmid"
    done
    soon 60 $((4 * $(nproc))) "four starts keep every CPU busy" on node1 pgrep -cx sha256sum
    cut_all; sleep 8
    same "$(alive)" "$before" "all nodes cut: no running VM is killed"
    on node1 touch /mnt/shared/enough
    heal
    within 60 are_suspended 0 && within 90 ha_has_started node1 111 112 113 114; ok "healed: they resume, and the others start"
}

for name in "${cases[@]}"; do "case_$name"; done
is "$(lab history --overlaps)" "" "no VM ever ran twice"
is "$(resets)" "$expected_resets" "no unexpected reset"
