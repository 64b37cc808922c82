#!/bin/bash
# What /etc/pve acknowledges is stored, in one cluster: after an interrupted fsync, and when every node
# starts with the database of another installation. And corosync.conf as administrators edit it.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

lab_up 3 --profile steady

# --- corosync.conf ------------------------------------------------------------------------------
conf=/etc/pve/corosync.conf
version=$(on node1 sed -n 's/^ *config_version: //p' $conf)
next="s/config_version: .*/config_version: $((version + 1))/"
on node1 sh -c "sed -e '$next' -e 's/10.77.0.3\$/10.77.0.13/' $conf > /run/moved.conf"
is "$(on node1 pvecm config check /run/moved.conf 2>&1)" "*needs a restart*link 0 of node 'node3'*systemctl restart corosync*" \
    "the check says that a new link address needs a restart"
before=$(on node1 cat $conf)
! on node1 sed -i.bak 's/^totem {/totem/' $conf 2> /dev/null; ok "sed -i.bak cannot put a broken file in place"
same "$(on node1 cat $conf)" "$before" "and the present one stays"
on node1 sed -i.bak "$next" $conf; ok "sed -i.bak changes corosync.conf"
same "$(on node1 cat $conf.bak)" "$before" "the backup is the old file"
is "$(on node1 cat $conf)" "*config_version: $((version + 1))*" "the file is the new one"
! on node1 mv $conf $conf.bak 2> /dev/null; ok "mv does not take it away"
for node in $(lab_nodes); do
    within 30 on "$node" grep -q "config_version: $((version + 1))" /etc/corosync/corosync.conf
done

# --- fsync --------------------------------------------------------------------------------------
# The other nodes' cfsd is paused for SECONDS, so that fsync waits; signals keep interrupting it.
# Prints the result of fsync and of two later calls on the file.
write_interrupted() { # TEXT SECONDS
    local pids=("$(daemon_pid node2 quorate-cfsd)" "$(daemon_pid node3 quorate-cfsd)")
    on node1 rm -f /run/opened /run/paused
    on node1 python3 -c '
import os, signal, sys, time
file = os.open("/etc/pve/note", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
os.write(file, sys.argv[1].encode())
open("/run/opened", "w").close()
while not os.path.exists("/run/paused"):
    time.sleep(0.02)
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
for call in os.fsync, os.fsync, os.close:
    try:
        call(file)
        print("ok", end=" ")
    except OSError:
        print("failed", end=" ")
signal.setitimer(signal.ITIMER_REAL, 0)
os.remove("/run/opened")' "$1" &
    within 30 on node1 test -e /run/opened
    on node2 kill -STOP "${pids[0]}"
    on node3 kill -STOP "${pids[1]}"
    on node1 touch /run/paused
    within "$2" on node1 test ! -e /run/opened > /dev/null
    on node2 kill -CONT "${pids[0]}"
    on node3 kill -CONT "${pids[1]}"
    wait
}
outcome=$(write_interrupted kept 1)
caught_up node2
[ "$outcome" = "failed failed failed " ] || [ "$outcome$(on node2 cat /etc/pve/note)" = "ok ok ok kept" ]
ok "an interrupted fsync that is retried succeeds only if the data is stored ($outcome)"
same "$(write_interrupted open 40)" "failed failed failed " "after a failed fsync, no later call on the file succeeds"
caught_up node1 node2 node3

# --- adoption -----------------------------------------------------------------------------------
on node1 sh -c 'echo old > /etc/pve/note'
caught_up node2 node3
daemons stop cfsd node3
on node1 sh -c 'echo new > /etc/pve/note'
caught_up node2
daemons stop cfsd node1 node2
for node in $(lab_nodes); do
    on "$node" python3 -c 'import sqlite3; sqlite3.connect("/var/lib/pve-cluster/config.db").execute("DROP TABLE quorate")'
done
daemons start cfsd node3
soon 30 "*adopted database*node1, node2*" "one node with an adopted database names those it waits for" on node3 pvecm status
! on node3 touch /etc/pve/alone 2> /dev/null; ok "and accepts no write, although Corosync has quorum"
daemons start cfsd node2
caught_up node3; ok "two of three form the cluster"
same "$(on node3 cat /etc/pve/note)" new "from the newer database"
daemons start cfsd node1
on node3 sh -c 'echo one > /etc/pve/note'
caught_up node1
same "$(on node1 cat /etc/pve/note)" one "the third node joins the same cluster"
