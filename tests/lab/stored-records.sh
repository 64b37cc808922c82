#!/bin/bash
# Stored data that is damaged, from a newer release, or from an earlier cluster. The node ends up in a new cluster.
# shellcheck disable=SC2016 # the host expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1

state=/var/lib/quorate database=/var/lib/pve-cluster/config.db
put() { on node1 sh -c 'mkdir -p "${1%/*}" && printf %s "$2" > "$1"' sh "$@"; } # PATH TEXT
cluster() { on node1 sh -c 'sha256sum /etc/corosync/authkey /etc/corosync/corosync.conf /etc/pve/corosync.conf /etc/pve/qemu-server/*' 2>&1; }

guest_create_idle node1 100 > /dev/null && on node1 qm start 100 && caught_up node1
ok "a VM runs" || exit
before=$(cluster) qemu=$(on node1 cat /run/qemu-server/100.pid)

# --- records of a join or leave that 0.3.0 has left before this cluster was created
old_record() { # STEP MEMBERS: with the files that a forced join keeps. The earlier cluster had the same corosync.conf.
    put $state/join.json '{"step":"'"$1"'","host":"127.0.0.1","fingerprint":"00","node":"node1","secret":"old",'"$2"'}'
    put /var/lib/pve-cluster/before-join/config.db earlier
    put /etc/corosync/authkey.before-join earlier
    on node1 cp /etc/corosync/corosync.conf /etc/corosync/corosync.conf.before-join
}
forced='"had-key":true,"had-conf":true,"had-corosync":true'
for record in "files $forced" "database $forced,\"may-replace\":true" 'request "leaves":true'; do
    old_record "${record% *}" "${record#* }"
    same "$(findings node1 obsolete-membership-record command)" "rm $state/join.json" "the verdict reports an obsolete record: $record"
    same "$(findings node1 interrupted-membership-change)" "" "and advises neither an undo nor a leave"
    is "$(on node1 pvecm add --abort 2>&1)" "*its configuration stays*" "an abort only ends the record"
    same "$(cluster)" "$before" "the cluster is unchanged"
done
old_record database "$forced" && unit node1 stop quorate-cfsd
is "$(on node1 pvecm add --abort 2>&1)" "*its configuration stays*" "also if quorate-cfsd was stopped"
caught_up node1
same "$(cluster)" "$before" "the cluster is unchanged"

# --- damaged and newer records
newer='{"format-version":99}'
put $state/join.json '{"st' && put $state/twins/100.json "$newer"
is "$(findings node1 'damaged-record|newer-record' node=node1 kind name remedy)" "damaged-record *join.json *newer-record *twins/100.json *Install*" \
    "the verdict tells damaged from newer"
is "$(on node1 pvecm add --abort 2>&1)" "*join.json' is damaged*Remove the file*" "a damaged record is not taken for missing"
put $state/join.json "$newer"
is "$(on node1 pvecm add --abort 2>&1)" "*format version 99*" "a newer record is refused"
same "$(on node1 cat $state/join.json)" "$newer" "and stays"
put /etc/pve/priv/cluster-shutdown.json '{"st'
is "$(findings node1 damaged-record/ name=priv/cluster-shutdown.json remedy)" "Remove the file*" "the verdict also checks the records in /etc/pve"
on node1 rm $state/join.json $state/twins/100.json /etc/pve/priv/cluster-shutdown.json
put $state/presence.json "$newer" && put /etc/pve/replication.cfg '# with this file, quorate-cfsd records the members'
during 3 on node1 grep -qF "$newer" $state/presence.json; ok "a newer record of the members stays"
is "$(findings node1 newer-record node=node1 name)" "*presence.json" "and is reported"
on node1 rm $state/presence.json /etc/pve/replication.cfg

# --- a newer database
set_format() { # NUMBER: prints the one before
    on node1 python3 -c 'import sqlite3, sys
db = sqlite3.connect(sys.argv[1])
print(db.execute("PRAGMA user_version").fetchone()[0])
db.execute("PRAGMA user_version = " + sys.argv[2])
db.close()' $database "$1"
}
files() { on node1 sh -c 'find /var/lib/pve-cluster -type f | sort | xargs sha256sum'; }
unit node1 stop quorate-cfsd
format=$(set_format 99) stored=$(files)
unit node1 start quorate-cfsd
soon 30 "*quorate-cfsd has stopped*format version 99*Install the newer release*" "commands name a newer database" \
    on node1 sh -c 'pvecm doctor 2>&1'
is "$(on node1 pvecm add 127.0.0.1 --force 1 2>&1 < /dev/null)" "*format version 99*" "a join does not set it aside"
same "$(files)" "$stored" "which is unchanged"
[ "$format" -ge 5 ]; ok "the database had the cluster version in its header"
set_format "$format" > /dev/null && unit node1 start quorate-cfsd && caught_up node1
same "$(cluster) $(on node1 cat /run/qemu-server/100.pid)" "$before $qemu" "with a release that reads it, the cluster and its VM are back"
unit node1 stop quorate-cfsd && set_format $((format | 1 << 30)) > /dev/null && unit node1 start quorate-cfsd && caught_up node1
same "$(cluster)" "$before" "a damaged number in the header is not taken for a newer release"

# --- a later cluster with the same name
name=$(on node1 sed -n 's/^ *cluster_name: //p' /etc/pve/corosync.conf)
on node1 qm stop 100 && on node1 qm destroy 100 > /dev/null
id=$(on node1 head -n 1 $state/cluster-id)
# An orderly stop of quorate-schedd records and writes the statistics. It publishes the first sample a second after its start.
write_statistics() {
    on node1 grep -q '^pve-node-9.0/node1:' /etc/pve/.rrd &&
        unit node1 stop quorate-schedd && unit node1 start quorate-schedd && on node1 test -s "$own_statistics"
}
earlier_statistics() { on node1 grep -rlx earlier $state/rrd | wc -l; }
own_statistics=$state/rrd/pve-node-9.0/node1
within 60 write_statistics && on node1 ln $own_statistics $state/own-statistics
put $state/rrd/pve-node-9.0/node2 earlier && put $state/rrd/pve-storage-9.0/node2/local earlier && write_statistics
same "$(earlier_statistics)" 2 "statistics are kept within one cluster"
unit node1 stop quorate-schedd && put $state/rrd/pve-vm-9.0/100 earlier && on node1 rm -r /run/quorate/stats
on node1 pvecm leave --force 1 > /dev/null && on node1 pvecm create "$name" > /dev/null && caught_up node1
ok "the node leaves, and creates a cluster with the same name"
on node1 qm create 100 --memory 32 --lock backup
unit node1 start quorate-schedd
has_no_earlier_statistics() { write_statistics && [ "$(earlier_statistics)" = 0 ]; }
within 60 has_no_earlier_statistics; ok "a VM, a node and a storage inherit no statistics from the earlier cluster"
on node1 test $own_statistics -ef $state/own-statistics && on node1 rm $state/own-statistics; ok "the host keeps its own"
# The LRM must not see the note before it is old.
put $state/old-note "1 1 boot" && on node1 sh -ec 'cd "$0"; touch -d yesterday old-note; mkdir -p backup; mv old-note backup/100' $state
put $state/cluster-shutdown.json '{"cluster-id":"'"$id"'","boot":"earlier","vms":[{"vmid":100}]}'
is "$(on node1 pvesh get /cluster/shutdown --output-format json)" '*"state":"none"*' "the earlier cluster's shutdown starts no VM"
lab daemon restart node1 lrmd
within 60 on node1 test ! -e $state/backup/100
is "$(on node1 qm config 100)" "*lock: backup*" "the earlier cluster's backup does not unlock a VM"
on node1 qm unlock 100 && on node1 qm destroy 100 > /dev/null
