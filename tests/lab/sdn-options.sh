#!/bin/bash
# A packet for each SDN option that needs no VLAN or VRF devices, with real BGP routers. tests/host/sdn.sh has the others.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/sdn-lib.sh
. "$(dirname "$0")/sdn-lib.sh"
# shellcheck source=tests/lab/sdn-options-lib.sh
. "$(dirname "$0")/sdn-options-lib.sh"
[ -x /usr/lib/frr/bgpd ] || lab_skip "FRR is not installed"
lab_up 2 --profile steady

options_prepare
check_simple_and_vxlan
is "$(sdn create /vnets/web/subnets --subnet 10.1.0.0/24 --gateway 10.1.0.1 --snat 1)" "*the nodes route no packets of vxlan zone 'east'*" \
    "an option that cannot carry a packet is refused"
check_bgp_controllers
check_removal
