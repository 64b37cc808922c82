#!/bin/bash
# simulate against the kernel, on generated zones, SNAT and rules: packets between vnets, VMs, nodes and the outside.
# sdn-packets.sh BUILD [ROUNDS]: each round has its own networks and rules, and 200 packets.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/firewall-lib.sh
. "$(dirname "$0")/firewall-lib.sh"
# shellcheck source=tests/lab/sdn-lib.sh
. "$(dirname "$0")/sdn-lib.sh"
firewall_lab_up 2 --profile steady
lab exec node1 -- tee /mnt/shared/sdn-packets.py < "$(dirname "$0")/sdn-packets.py" > /dev/null

write node1 firewall/cluster.fw '[OPTIONS]' 'enable: 0'
firewall_vm node1 100 && firewall_vm node1 101 && on node1 sh -c 'qm start 100 && qm start 101' > /dev/null
for seed in $(seq "${2:-10}"); do
    said=$(on node1 python3 -B /mnt/shared/sdn-packets.py compare "$seed" 200 2>&1)
    is "$said" "200 packets: *" "simulate agrees with the kernel, seed $seed (${said##*: })"
done
