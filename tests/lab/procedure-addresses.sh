#!/bin/bash
# Runs the commands of docs/guide/addresses.md as printed, while HA VMs write. LINKS: the working links of node3, 1 (default) or 2.
# With `short` after the build directory, the VMs are idle, and it ends before the failover.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/network-lib.sh"
network_unpack
lab_up 3 --profile steady
[ "${LINKS:-1}" = 2 ] || lab link down node3 1
network_install node3 ifupdown

step() { # NUMBER NODE
    local commands command
    mapfile -t commands < <(awk -v n="$1" '/```/ { fences++; next } fences == 2 * n - 1 { print substr($0, 4) }' \
        "$network_source/docs/guide/addresses.md")
    [ ${#commands[@]} -gt 0 ]; ok "the guide has step $1"
    for command in "${commands[@]}"; do
        case $command in
        "systemctl restart "*) unit "$2" restart "${command##* }" ;; # a lab host has no systemd
        *) on "$2" timeout 120 bash -c "$command" >&2 ;;
        esac
        ok "$2: $command" || exit
    done
}
has_written_past() { [ "$(guest_seq "$1")" -gt "$2" ]; }

if [ "${2:-}" = short ]; then
    writers=()
    for n in 1 3; do guest_create_idle node$n 10$n > /dev/null && on node$n ha-manager add vm:10$n; done
    within 120 ha_has_started node1 101 && within 120 ha_has_started node3 103; ok "two HA VMs run" || exit
else
    writers=(101 103)
    for n in 1 3; do guest_create node$n 10$n > /dev/null && on node$n ha-manager add vm:10$n; done
    guest_write 101 "written before" && guest_write 103 "written before"; ok "two HA VMs write" || exit
fi
processes=$(guest_processes 101; guest_processes 103)

for n in 1 2 3; do step $n node3; done
for node in $(lab_nodes); do step 4 "$node"; done
soon 120 "*Nodes:* 3*Quorate:*Yes*10.77.0.1*10.77.0.2*10.77.0.33*" "all nodes are members" on node3 pvecm status
step 5 node3

has_address node3 vmbr0 10.77.0.33/24 && ! has_address node3 vmbr0 10.77.0.3/24; ok "node3 has only the new address"
is "$(on node3 openssl x509 -in /etc/pve/local/pve-ssl.pem -noout -ext subjectAltName)" "*10.77.0.33*" "its certificate names it"
within 120 ha_has_started node3 103 && within 60 ha_says node1 'fencing armed'; ok "HA is armed"
same "$(guest_processes 101; guest_processes 103)" "$processes" "no VM was restarted"
for vmid in "${writers[@]}"; do within 60 has_written_past "$vmid" "$(guest_seq "$vmid")"; ok "VM $vmid still writes"; done
on node1 pvesh get /nodes/node3/status > /dev/null; ok "requests are forwarded to the new address"
on node1 qm migrate 101 node3 --online >&2 && within 60 guest_runs_on 101 node3; ok "a VM migrates to it"
[ "${2:-}" = short ] || lab power off node3
for vmid in "${writers[@]}"; do
    within 120 guest_runs_on "$vmid" node1 node2; ok "VM $vmid fails over"
    same "$(guest_read "$vmid")" "written before" "with its data"
done
same "$(lab history --overlaps)" "" "no VM ran twice"
