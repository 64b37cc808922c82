#!/bin/bash
# All hosts lose power at once, and their page caches with it, while each writes to /etc/pve: every acknowledged write is there.
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage ''
acknowledged=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/acknowledged

all_have_written() { for node in $(lab_nodes); do [ "$(wc -l < "$acknowledged-$node")" -ge 20 ] || return; done; }

for round in 1 2; do
    # dd, unlike a shell's redirection, reports a failed close().
    for node in $(lab_nodes); do
        # shellcheck disable=SC2016 # for the host
        on "$node" sh -c 'mkdir -p "$0"; for i in $(seq 5000); do
            echo "$0/$1-$i" | dd of="$0/$1-$i" status=none && echo "$0/$1-$i"; done' "/etc/pve/round$round" "$node" \
            > "$acknowledged-$node" 2> /dev/null &
    done
    within 600 all_have_written;                ok "round $round: every node writes"
    on node1 sh -c "echo cached > /srv/unsynced-$round"
    lab power off node1 node2 node3
    wait
    rejoin node1 node2 node3;                   ok "round $round: the cluster is back after the power cut" || exit
    [ "$round" != 1 ] || isnt "$(on node1 cat "/srv/unsynced-$round" 2>&1)" cached "a file that was only in the page cache is lost"
    expected=$(cat "$acknowledged"-node?)
    for node in $(lab_nodes); do
        same "$(lab exec "$node" -- xargs cat <<< "$expected" 2>&1)" "$expected" \
            "round $round: $node has all $(wc -l <<< "$expected") acknowledged writes"
    done
done
