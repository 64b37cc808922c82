#!/bin/bash
# The LRM and watchdogd of a node change between release 0.3.0, which checks feeds every 250 ms, and this one, in both orders.
# The lease is short only while both are new, and the VM keeps running. OLD_BUILD is a build directory of that release.
. "$(dirname "$0")/lib.sh"
[ -x "${OLD_BUILD:-}/quorate" ] || lab_skip "OLD_BUILD is not set"

# Both programs are scripts that select the release by a file on the node's disk.
new=$(realpath "$QUORATE_BUILD") old=$(realpath "$OLD_BUILD") programs=$(realpath "$QUORATE_BUILD")/two-releases-times
rm -rf "$programs" && mkdir "$programs" && cp -a "$new"/{quorate-lab,lab-data} "$programs"
for name in lrmd watchdogd; do
    printf '#!/bin/bash\n[ -e /var/lib/quorate/new-%s ] && exec %q "$@"\nexec %q "$@"\n' \
        $name "$new/quorate-$name" "$old/quorate-$name" > "$programs/quorate-$name"
    chmod +x "$programs/quorate-$name"
done
for program in "$new"/*; do
    if [ -f "$program" ] && [ -x "$program" ] && [ ! -e "$programs/${program##*/}" ]; then ln -s "$program" "$programs"; fi
done
QUORATE_LAB=$programs/quorate-lab
lab_up 3 --profile steady

times_are() { on node1 pvesh get /cluster/ha/times --output-format json | holds ".nodes[0] | .tolerance == 5 and .reset == $1 and .lease == $2"; }
# After a kill, the next LRM continues the lease generation. A restart would take a new one.
upgrade() { on node1 touch "/var/lib/quorate/new-$1" && lab daemon kill node1 "$1"; }
downgrade() { on node1 rm "/var/lib/quorate/new-$1" && lab daemon kill node1 "$1"; }

guest_create_idle node1 100 > /dev/null && on node1 ha-manager add vm:100 && within 60 ha_has_started node1 100
ok "an HA VM runs"
pid=$(guest_pid 100)
within 30 times_are 7 9;                                              ok "with the old times"
upgrade lrmd && within 60 times_are 7 9 && during 12 times_are 7 9;   ok "a new LRM keeps them beside an old watchdogd"
upgrade watchdogd && within 60 times_are 6.8 8.4;                     ok "and shortens them beside a new one"
downgrade lrmd && within 60 times_are 7 9;                            ok "an old LRM restores them"
upgrade lrmd && within 60 times_are 6.8 8.4;                          ok "a new LRM shortens them again"
downgrade watchdogd && within 60 times_are 7 9;                       ok "and restores them for an old watchdogd"
same "$(guest_pid 100)" "$pid"                                        "the VM has run throughout"
same "$(on node1 grep -c 'going on with lease' /var/log/quorate/quorate-lrmd.log)" 3 "each LRM has continued the generation"
same "$(on node1 grep -c 'lost_agent_lock' /var/log/quorate/quorate-lrmd.log)" 0 "and no lease was lost"
