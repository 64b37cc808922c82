#!/bin/bash
# What /etc/pve acknowledges is stored, in one cluster: after a power cut or an interrupted fsync, and when every node
# starts with the database of another installation. And corosync.conf as administrators edit it.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

lab_up 3 --profile steady

# --- a power cut --------------------------------------------------------------------------------
# A node sends the status of each of its VMs to one that joins: more messages than Corosync's socket holds.
# shellcheck disable=SC2016 # for the host
on node1 sh -c 'for vmid in $(seq 1000 1399); do : > /etc/pve/qemu-server/$vmid.conf; done'
lab daemon restart node1 schedd # it reports stopped VMs at its start, then once a minute
soon 90 400 "a node has the status of 400 VMs" on node1 grep -c ^pve-vm /etc/pve/.rrd
cfsd=$(daemon_pid node1 quorate-cfsd)
on node3 sh -c 'echo yes > /etc/pve/before; : > /var/log/quorate/quorate-cfsd.log'
lab power off node3
within 60 on node1 touch /etc/pve/meanwhile
lab power on node3
caught_up node3
log=$(on node3 cat /var/log/quorate/quorate-cfsd.log)
is "$log" "*caught up*" "a node catches up after a power cut"
isnt "$log" "*discarding*" "and reports no discarded changes, because it had none"
soon 60 400 "it gets the status of all VMs" on node3 grep -c ^pve-vm /etc/pve/.rrd
same "$(daemon_pid node1 quorate-cfsd)" "$cfsd" "and the daemon that sent them has not hung"
on node1 sh -c 'rm /etc/pve/qemu-server/1???.conf'

# --- a restart of the daemon --------------------------------------------------------------------
# The database does not say that its last update is committed. The firewall and SDN would undo it if it disappeared.
on node1 sh -c 'echo yes > /etc/pve/last'
lab partition node1 node2,node3
lab daemon restart node1 cfsd
within 30 on node1 test -e /etc/pve/before
same "$(on node1 cat /etc/pve/last)" yes "a restarted daemon without quorum still shows the last update"
lab heal
within 60 lab_is_whole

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
# write_interrupted TEXT COMMAND…: after the write, COMMAND keeps fsync waiting while signals interrupt it.
# Prints the result of fsync and of two later calls on the file.
write_interrupted() {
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
signal.setitimer(signal.ITIMER_REAL, 0)' "$1" &
    within 30 on node1 test -e /run/opened
    "${@:2}" > /dev/null
    wait
}
pause_others() {
    local second third
    second=$(daemon_pid node2 quorate-cfsd) third=$(daemon_pid node3 quorate-cfsd)
    on node2 kill -STOP "$second"
    on node3 kill -STOP "$third"
    on node1 touch /run/paused
    sleep 0.5
    on node2 kill -CONT "$second"
    on node3 kill -CONT "$third"
}
lose_majority() { lab power off node2; on node1 touch /run/paused; }

outcome=$(write_interrupted kept pause_others)
caught_up node2 node3
[ "$outcome" = "failed failed failed " ] || [ "$outcome$(on node2 cat /etc/pve/note)" = "ok ok ok kept" ]
ok "an interrupted fsync that is retried succeeds only if the data is stored ($outcome)"
lab power off node3
caught_up node1
on node1 sh -c 'echo yes > /etc/pve/newer && echo "memory: 32" > /etc/pve/qemu-server/990.conf'
same "$(write_interrupted lost lose_majority)" "failed failed failed " "after a failed fsync, no later call on the file succeeds"

# --- adoption -----------------------------------------------------------------------------------
# node1 has no database; node2 and node3 have one without Quorate's table, and that of node2 is newer.
lab power off node1
databases=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes
rm "$databases"/node1/disk/var-lib-pve-cluster/config.db*
for node in node2 node3; do
    python3 -c 'import sqlite3, sys; sqlite3.connect(sys.argv[1]).execute("DROP TABLE quorate")' \
        "$databases/$node/disk/var-lib-pve-cluster/config.db"
done
lab power on node1
lab power on node3
soon 60 "*Quorate: *Yes*adopted database*start quorate-cfsd on node2,*" "a node with an adopted database names the node it waits for" \
    on node3 pvecm status
! on node3 touch /etc/pve/alone 2> /dev/null; ok "and accepts no write, although Corosync has quorum"
lab power on node2
caught_up node3; ok "the nodes form a cluster"
same "$(on node3 cat /etc/pve/newer)" yes "from the newer database"
on node3 sh -c 'echo one > /etc/pve/note'
caught_up node1 node2
same "$(on node1 cat /etc/pve/note) $(on node2 cat /etc/pve/note)" "one one" "it is one cluster"
same "$(on node1 cat /etc/pve/priv/import/state)" adopted "which holds back the VMs that only the newer database has"
