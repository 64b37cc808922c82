#!/bin/bash
# Statistics over time: kept in memory, written by an orderly stop, there again after it.
. "$(dirname "$0")/lib.sh"
lab_up 1
on node1 qm create 100 --name off --memory 64

rows() { on node1 pvesh get "$1" --timeframe hour --output-format json | jq "[.[] | select(.$2 > 0)] | length"; }
has_rows() { [ "$(rows "$1" "$2")" -ge "$3" ]; }
within 240 has_rows /nodes/node1/rrddata memtotal 1
ok "a value a minute of the node"
within 120 has_rows /nodes/node1/qemu/100/rrddata maxmem 1
ok "of a guest, also while it is off"
has_rows /nodes/node1/storage/local/rrddata total 1
ok "and of a storage"
on node1 test ! -e /var/lib/quorate/rrd
ok "nothing was written to the disk for that"

before=$(rows /nodes/node1/rrddata memtotal)
lab daemon restart node1 schedd
written() { on node1 test -s /var/lib/quorate/rrd/pve-node-9.0/node1; }
within 20 written
ok "an orderly stop writes it"
has_rows /nodes/node1/rrddata memtotal "$before"
ok "and nothing is lost by that"
has_rows "/nodes/node1/rrddata" memtotal "$((before + 1))" || within 150 has_rows /nodes/node1/rrddata memtotal "$((before + 1))"
ok "it goes on behind it"

on node1 qm create 101 --memory 64 && within 180 has_rows /nodes/node1/qemu/101/rrddata maxmem 1 && on node1 qm set 101 --name kept > /dev/null &&
    on node1 sh -c 'qm destroy 100 && qm create 100 --memory 32' > /dev/null
has_no_old_rows() { on node1 pvesh get /nodes/node1/qemu/100/rrddata --timeframe hour --output-format json | jq -e 'all(.maxmem < 40e6)' > /dev/null; }
within 90 has_no_old_rows; ok "a new VM does not inherit the statistics of one that had its ID a moment ago"
has_rows /nodes/node1/qemu/101/rrddata maxmem 1; ok "a changed VM keeps its own"
