#!/bin/bash
# A node that joins interrupts the quorum briefly. Requests wait for that, such as the starts after a blackout.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3
out=$(mktemp)

on node1 qm create 100 --memory 32 > /dev/null
lab power off node3
within 60 on node1 qm set 100 --description ready > /dev/null; ok "two nodes have quorum"
sleep 5
on node1 sh -c 'while [ ! -e /run/joined ]; do qm unlock 100; done' 2> "$out" &
requests=$!
lab power on node3 && lab disk slow node3 150 && lab delay node3 100
within 120 lab_is_whole; ok "the third joins, with a slow disk and link"
on node1 touch /run/joined && wait $requests
same "$(cat "$out")" "" "no request has failed meanwhile"
rm -f "$out"
