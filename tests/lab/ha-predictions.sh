#!/bin/bash
# Draws VM configurations and histories from a seed, asks what-if or the dry run of a migration, then migrates, cuts
# the power and empties a node, and compares each prediction with its outcome. One VM is one case.
#
#   ha-predictions.sh BUILD [SEED [CASES]]
. "$(dirname "$0")/lib.sh"

seed=${2:-1} cases=${3:-7}
state=$seed
# draw WORD…: sets $drawn. A generator of our own: $RANDOM differs between versions of Bash.
draw() {
    state=$(((state * 1103515245 + 12345) % 2147483648))
    shift $((state / 65536 % $#))
    drawn=$1
}

declare -A mode story reach job replicated action
vmids=$(seq 100 $((99 + cases)))

# Each step is a line for node1's shell, and narrows down ${reach[VM]}: the nodes that can recover the VM, known
# without asking the product.
step() { script+="$* || echo 'FAILED: $vm: $1 $2'"$'\n'; }
only() { reach[$vm]=$(tr -cd "$1" <<< "${reach[$vm]}"); }
on_local() { replicated[$vm]=1; }

add_feature() {
    story[$vm]+=" $1"
    case $1 in
    efi-local) step qm set "$vm" --bios ovmf --efidisk0 local:1,efitype=4m; on_local ;;
    efi-shared) step qm set "$vm" --bios ovmf --efidisk0 shared:1,efitype=4m ;;
    tpm-local) step qm set "$vm" --tpmstate0 local:1,version=v2.0; on_local ;;
    iso-node1) step qm set "$vm" --ide2 local:iso/node1.iso,media=cdrom ;;
    iso-everywhere) step qm set "$vm" --ide2 local:iso/all.iso,media=cdrom ;;
    iso-shared) step qm set "$vm" --ide2 shared:iso/all.iso,media=cdrom ;;
    foreign-local | foreign-shared)
        step pvesm alloc "${1#*-}" "9$vm" "vm-9$vm-disk-0.raw" 1M
        step qm set "$vm" --virtio1 "${1#*-}:9$vm/vm-9$vm-disk-0.raw"
        [ "$1" = foreign-shared ] || only 0
        ;;
    path-local)
        step truncate -s 1M "/var/lib/vz/$vm.raw"
        step qm set "$vm" --virtio2 "/var/lib/vz/$vm.raw,replicate=0"; only 0
        ;;
    path-shared)
        step truncate -s 1M "/mnt/shared/$vm.raw"
        step qm set "$vm" --virtio2 "/mnt/shared/$vm.raw,replicate=0,shared=1"
        ;;
    backing-local)
        step qemu-img create -q -f raw "/var/lib/vz/base-$vm.raw" 1M
        step mkdir -p "/mnt/shared/images/$vm"
        step qemu-img create -q -f qcow2 -F raw -b "/var/lib/vz/base-$vm.raw" "/mnt/shared/images/$vm/vm-$vm-thin.qcow2"
        step qm set "$vm" --virtio2 "shared:$vm/vm-$vm-thin.qcow2"; only 0
        ;;
    args-local)
        step truncate -s 1K "/var/lib/vz/$vm.ign"
        step qm set "$vm" --args "'-boot reboot-timeout=-1 -fw_cfg name=opt/ign,file=/var/lib/vz/$vm.ign'"; only 0
        ;;
    hook-node2) step qm set "$vm" --hookscript local:snippets/hook; only 2 ;;
    hook-shared) step qm set "$vm" --hookscript shared:snippets/hook ;;
    bridge-node3) step qm set "$vm" --net1 virtio,bridge=vmbr1; only 3 ;;
    cloudinit-local) step qm set "$vm" --ide0 local:cloudinit ;;
    cloudinit-snippet) step qm set "$vm" --ide0 shared:cloudinit --cicustom user=local:snippets/user; only 2 ;;
    storage-node3) step qm set "$vm" --virtio3 pair:0.001; only 3 ;;
    storage-not-shared) step qm set "$vm" --virtio4 claimed:0.001; only 0 ;;
    unreplicated) step qm set "$vm" --virtio5 local:0.001,replicate=0; only 0 ;;
    unused-local) step qm set "$vm" --virtio6 local:0.001; step qm set "$vm" --delete virtio6 ;;
    esac
}

# Two features of one group would set the same key.
features=(
    'efi-local efi-shared' 'tpm-local' 'iso-node1 iso-everywhere iso-shared' 'foreign-local foreign-shared'
    'path-local path-shared backing-local' 'hook-node2 hook-shared args-local' 'bridge-node3' 'cloudinit-local cloudinit-snippet'
    'storage-node3' 'storage-not-shared unreplicated' 'unused-local'
)

draw_configuration() {
    local first
    draw cut cut cut cut live stopped ha-live ha-stopped; mode[$vm]=$drawn
    draw shared shared local btrfs; story[$vm]="${mode[$vm]}: $drawn" reach[$vm]=23
    step qm create "$vm" --memory 32 --startup down=1 --virtio0 "$drawn:0.001" --net0 virtio,bridge=vmbr0 \
        --args "'${guest_idle[1]}'"
    [ "$drawn" = shared ] || on_local
    draw "${features[@]}"; first=$drawn
    # shellcheck disable=SC2086 # a list of words
    { draw $first; add_feature "$drawn"; }
    draw "${features[@]}" '' '' '' '' '' '' '' ''
    # shellcheck disable=SC2086
    [ -z "$drawn" ] || [ "$drawn" = "$first" ] || { draw $drawn; add_feature "$drawn"; }
    draw 2 2 3 3 0
    if [ -n "${replicated[$vm]:-}" ]; then
        only "$drawn"; story[$vm]+=" job-$drawn"
        [ "$drawn" = 0 ] || { job[$vm]=1; step pvesr create-local-job "$vm-0" "node$drawn" --schedule "$far"; }
    fi
}

# What happens to a VM after its first replication run.
draw_history() {
    draw none none add-disk add-disk-job-disabled add-unused resize snapshot pending-hook
    story[$vm]+=" then $drawn"
    case $drawn in
    add-disk) step qm set "$vm" --virtio7 local:0.001; [ -n "${job[$vm]:-}" ] || only 0 ;;
    add-disk-job-disabled | add-unused)
        [ -z "${job[$vm]:-}" ] || step pvesr disable "$vm-0"
        step qm set "$vm" --virtio7 local:0.001
        # A guest without a system does not release a disk, so its removal stays pending.
        if [ "$drawn" = add-unused ]; then script+="qm set $vm --delete virtio7"$'\n'; else only 0; fi
        ;;
    resize) step qm resize "$vm" virtio0 +1M ;;
    snapshot) script+="qm snapshot $vm one"$'\n' ;; # not every storage can
    pending-hook) step qm set "$vm" --hotplug 0; step qm set "$vm" --net2 virtio,bridge=vmbr1; only 3 ;;
    esac
}

run_steps() { # NAME
    same "$(on node1 sh -c "$script" 2>&1 | grep -B 1 '^FAILED')" "" "$1"
    script=
}
vms_of() { local vm; for vm in $vmids; do [[ " $* " != *" ${mode[$vm]} "* ]] || echo "$vm"; done; }
ha_json() { on "$1" ha-manager "${@:2}" --output-format json; }
replicas_are_current() {
    on node1 pvesh get /nodes/node1/replication --output-format json |
        holds 'all(.[]; .last_sync > 0 and .pid == null and (.disable == 1 or .next_sync > now))'
}
# No service is on its way, and every one that is to run does, or is in recovery or error.
is_settled() {
    local status
    status=$(on node3 ha-manager status) && ! grep '^service' <<< "$status" | grep -qvE '(started|stopped|recovery|error)\)' &&
        ! grep -qE "^service .*\($1, started" <<< "$status"
}
node_of() { on node3 sh -c "ls /etc/pve/nodes/*/qemu-server/$1.conf" | cut -d / -f 5; }
in_service() { on node3 ha-manager status | sed -n "s/^service vm:$1 (\(.*\), started)/\1/p"; }

lab_up 3 --profile steady --storage btrfs
far=$(date -d '+12 hours' +%H):00
for node in node1 node2 node3; do
    on $node sh -c 'cd /var/lib/vz && mkdir -p template/iso snippets claimed && truncate -s 1M template/iso/all.iso'
done
for node in node1 node2; do
    on $node sh -c 'cd /var/lib/vz/snippets && echo "#!/bin/sh" > hook && chmod +x hook && echo "#cloud-config" > user'
done
for node in node1 node3; do on $node ip link add vmbr1 up type bridge; done
on node1 sh -c 'cd /mnt/shared && mkdir -p template/iso snippets pair && cp /var/lib/vz/snippets/hook snippets &&
    truncate -s 1M template/iso/all.iso /var/lib/vz/template/iso/node1.iso &&
    pvesm add dir pair --path /mnt/shared/pair --shared 1 --nodes node1,node3 --content images &&
    pvesm add dir claimed --path /var/lib/vz/claimed --shared 1 --content images'
ok "the nodes differ in bridges, snippets, ISO images and storages"

script=
for vm in $vmids; do draw_configuration; done
for vm in $(vms_of cut ha-live); do step ha-manager add "$vm"; done
for vm in $(vms_of ha-stopped); do step ha-manager add "$vm" --state stopped; done
for vm in $(vms_of live); do step qm start "$vm"; done
run_steps "seed $seed: $cases VMs are created"
# shellcheck disable=SC2046 # a list of numbers
within 300 ha_has_started node1 $(vms_of cut ha-live) && within 300 replicas_are_current
ok "they run, and are replicated"
for vm in $vmids; do draw_history; done
run_steps "they are changed"
within 300 during 4 replicas_are_current; ok "the runs that follow have ended"

for vm in $(vms_of live stopped ha-live ha-stopped); do
    draw node2 node3
    prediction=$(on node1 qm migrate "$vm" "$drawn" --online --with-local-disks --dry-run 2>&1 | grep "^$drawn: ")
    log=$(on node1 qm migrate "$vm" "$drawn" --online --with-local-disks 2>&1)
    expected=node1
    [[ $prediction != *"can go there"* ]] || expected=$drawn
    [ -n "$prediction" ] && caught_up node3 && [ "$(node_of "$vm")" = "$expected" ] &&
        { [[ ${mode[$vm]} == *stopped ]] || guest_runs_on "$vm" "$expected"; }
    ok "case $vm (${story[$vm]}): as the dry run for $drawn says, it is on $expected" ||
        printf '%s\n' "$prediction" "$log" | sed 's/^/# /'
    # Out of the way of the power cut.
    [[ ${mode[$vm]} != ha-* ]] || on node1 ha-manager remove "$vm"
    on "$(node_of "$vm")" qm stop "$vm" > /dev/null
done

caught_up node2
prediction=$(ha_json node2 what-if --fail node1)
unplaced=$(ha_json node2 safety | jq -r '.one.losses[] | select(.nodes == ["node1"]) | .unplaced[].sid')
lab power off node1 > /dev/null
within 300 during 3 is_settled node1; ok "HA has dealt with the loss of node1"
for vm in $(vms_of cut); do
    expected=$(jq -r "[.moves[] | select(.sid == \"vm:$vm\")][-1].to // empty" <<< "$prediction")
    if [ -n "$expected" ]; then
        action[$vm]=recovered
        [[ ${reach[$vm]} == *"${expected#node}"* && $unplaced != *"vm:$vm"* ]] && guest_runs_on "$vm" "$expected"
    else
        [[ -z ${reach[$vm]} && $unplaced == *"vm:$vm"* ]] && guest_is_nowhere "$vm"
    fi
    ok "case $vm (${story[$vm]}): as what-if and admission say, it runs on ${expected:-no node}" ||
        on node2 ha-manager explain "$vm" | sed 's/^/# /'
done

prediction=$(ha_json node3 what-if --maintenance node2)
on node3 ha-manager crm-command node-maintenance enable node2
for vm in "${!action[@]}"; do
    expected=$(jq -r "[.moves[] | select(.sid == \"vm:$vm\")][-1].to // empty" <<< "$prediction")
    [ -n "$expected" ] || continue
    within 120 lab_says "$expected" in_service "$vm" && guest_runs_on "$vm" "$expected"
    ok "VM $vm (${story[$vm]}): as what-if says, maintenance moves it to $expected" ||
        on node3 ha-manager explain "$vm" | sed 's/^/# /'
done
within 60 ha_says node3 'lrm node2 (maintenance'
for sid in $(jq -r '.staying[].sid' <<< "$prediction"); do
    guest_runs_on "${sid#vm:}" node2; ok "VM ${sid#vm:} (${story[${sid#vm:}]}): as what-if says, it stays on node2"
done
is "$(lab history --overlaps)" "" "nothing ever ran twice"
