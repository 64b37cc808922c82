#!/bin/bash
# A node loses a storage, and nothing else: guests whose policy says so are taken to one that has it.
. "$(dirname "$0")/lib.sh"

storage_is() { on node1 pvesm status --storage shared | grep -q "$1"; }

lab_up 3
on node1 pvesm set shared --is_mountpoint yes --nodes node1,node3
guest_create node1 100
guest_create_idle node1 101
on node1 ha-manager add 100 --storage-loss relocate
on node1 ha-manager add 101
within 60 guest_runs_on 100 node1; ok "a guest runs that is to leave a lost storage"
within 60 ha_has_started node1 101; ok "and one that is to stay"
within 120 guest_beats 100; before=$(guest_seq 100)

on node1 umount -l /mnt/shared
within 30 storage_is inactive; ok "the storage is lost on its node"
during 10 guest_runs_on 100 node1; ok "for a short while nothing is done"
is "$(on node1 ha-manager explain 100 | grep '^ *node2 ')" "*not set up*" "a node that is not to have the storage is no refuge"
within 120 guest_runs_on 100 node3; ok "then the first runs where the storage is ($took_ms ms)"
within 120 guest_beats 100; [ "$(guest_seq 100)" -ge "$before" ]; ok "with all it had written"
guest_runs_on 101 node1; ok "the second runs on where it was"
is "$(lab history --overlaps)" "" "nothing ever ran twice"
