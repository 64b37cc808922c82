#!/bin/bash
# Clients that people have, unchanged, against a running node: what they rely on holds. curl is the client of
# the other tests of the API; Ansible, which takes its time, has api-ansible.sh.
. "$(dirname "$0")/lib.sh"
clients=$(cd "$(dirname "$0")/../api" && pwd)
/usr/bin/python3 -c 'import proxmoxer' 2> /dev/null || lab_skip "python3-proxmoxer is missing: tools/deps"
[ -n "$(type -p fence_pve)" ] || lab_skip "fence-agents is missing: tools/deps"
lab_up 1 --profile steady
within 60 on node1 curl -ksf https://127.0.0.1:8006/api2/json/access/domains

# tap NAME COMMAND…: a client's own tests, which print TAP, as one of ours
tap() {
    local name=$1 out status; shift
    out=$(on node1 "$@" 2>&1)
    status=$?
    echo "$out" | sed 's/^/# /'
    [ $status = 0 ] && [ "$(grep -c '^ok' <<< "$out")" -gt 10 ] && ! grep -qE '^not ok|Traceback' <<< "$out"
    ok "$name"
}
tap "python3-proxmoxer" /usr/bin/python3 -B "$clients/with_proxmoxer.py" 127.0.0.1:8006 "$(lab password)" node1

# Packages of npm lie in the build folder; without a network this is left out, and says so.
packages=$(cd "$QUORATE_BUILD" && pwd)/api-clients
mkdir -p "$packages" && cp "$clients"/package*.json "$packages"
if (cd "$packages" && timeout 120 npm ci --ignore-scripts --prefer-offline --no-audit --no-fund) > "$packages/log" 2>&1; then
    tap "proxmox-api of npm" node "$clients/with_npm.mjs" "$packages" 127.0.0.1 8006 "$(lab password)" node1
else
    lab_result 0 "proxmox-api of npm # SKIP cannot install proxmox-api from npm"
fi

# The fence agent of existing clusters, which switches a guest off as if it were a host.
on node1 qm create 200 --name host --memory 64 "${guest_idle[@]}"
fence() {
    on node1 fence_pve -a 127.0.0.1 -l root@pam -p "$(lab password)" --ssl-insecure --shell-timeout 60 --power-timeout 120 "$@" 2>&1
}
is "$(fence --pve-node node1 -n 200 -o status)" "*OFF*" "fence_pve: off"
is "$(fence --pve-node node1 -n 200 -o on)" "*Powered ON*" "fence_pve: switched on"
soon 30 "*running*" "and so it is" on node1 qm status 200
is "$(fence --pve-node-auto -n 200 -o off)" "*Powered OFF*" "fence_pve: finds one, and switches it off"
is "$(on node1 qm status 200)" "*stopped*" "and so it is"
