#!/bin/bash
# A master whose database has failed releases its lease. With the profile classic, the lease would take 120 s to expire.
. "$(dirname "$0")/lib.sh"

lab_up 3 --profile classic --system-disk 128
has_other_master() { on node1 ha-manager status | grep '^master .*active' | grep -vq '^master node2 '; }

guest_create_idle node1 100 > /dev/null && with_master node2 on node1 ha-manager add vm:100 --state stopped
ok "node2 is the master"

# Its CRM notices the fault only after the database has failed.
lab daemon stop node2 crmd
lab disk read-only node2
on node1 sh -c 'echo x > /etc/pve/note'
soon 20 "*cannot write its database*" "its database fails" on node2 pvecm status
lab daemon start node2 crmd
within 60 has_other_master;                        ok "another node is the master long before the lease expires ($took_ms ms)"
