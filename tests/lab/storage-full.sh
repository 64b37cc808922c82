#!/bin/bash
# A storage that fills up under a running guest: it stands still, loses nothing, and goes on when there is room.
. "$(dirname "$0")/lib.sh"

status_is() { [ "$(on node1 qm status 100)" = "status: $1" ]; }
listed_as() { [ "$(on node1 pvesh get /cluster/resources --type vm --output-format json | jq -r '.[0] | .qmpstatus // .status')" = "$1" ]; }
refused() { ! said=$("$@" 2>&1); }

lab_up 1
on node1 sh -c 'mkdir /run/small && mount -t tmpfs -o size=200m small /run/small'
on node1 pvesm add dir small --path /run/small --content images; ok "a small storage"
refused on node1 qm create 100 --virtio0 small:4
is "$said" "*no space*"                            "a disk that it could never hold is refused"
on node1 qm create 100 --memory 128 --cpu Nehalem --serial0 socket --virtio0 small:0.15,cache=none \
    --net0 virtio,bridge=vmbr0 --args "$(guest_boot 100 wr=5)"
refused on node1 qm disk resize 100 virtio0 +1000G
is "$said" "*could never be filled*"               "nor does a slip of the finger make one"
on node1 qm start 100
within 120 guest_beats 100;                        ok "a guest writes there"
boot=$(guest_boot_id 100)
on node1 sh -c 'head -c 400M /dev/zero > /run/small/filler' 2> /dev/null
within 60 status_is io-error;                      ok "the storage is full: it stands still"
within 60 listed_as io-error;                      ok "and the cluster's list says so"
soon 30 '*vm-paused*VM 100*'                          "it is notified" on node1 sh -c \
    'pvesh get /cluster/notifications/history --output-format json | jq -r ".[] | [.type // .fields.type, .title] | @text"'
soon 30 vm-paused/io-error                            "the verdict reports it" findings node1 vm-paused vmid=100
printf 'dir: small\n\tpath /run/small\n\tcontent images\n' | lab exec node1 -- "$(realpath "$QUORATE_BUILD")/quorate-schedd" probe write |
    holds '.active and .avail == 0';               ok "a probe that writes does not take it for lost"
on node1 rm /run/small/filler
within 130 status_is running;                      ok "it goes on when there is room ($took_ms ms)"
within 60 listed_as running;                       ok "in the list, too"
within 60 guest_beats 100;                         ok "and works"
same "$(guest_boot_id 100)" "$boot"                "as if nothing had been"
