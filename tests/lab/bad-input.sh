#!/bin/bash
# What an administrator can get wrong: each time an error that says what to do, and nothing changed.
# And what a machine can get wrong: a full disk, a damaged database, a damaged corosync.conf.
. "$(dirname "$0")/lib.sh"
lab_up 3 --no-cluster

# Everything that a refused command could have changed, without what the daemons write whenever they like.
everything() {
    on "$1" sh -c 'ls -A /etc/corosync; ls -A /var/lib/quorate | grep -vxE "rrd|notify|decisions|decision-record"
        ls -R /mnt/shared /var/lib/vz
        cd /etc/pve && find . -type f ! -name ".*" ! -name lrm_status ! -name manager_status ! -path "./priv/notify-*" \
            ! -path "./priv/claims/*" ! -name storage-media \
            -exec sha256sum {} +' | sort
}
# refused NODE PATTERN COMMAND…: fails with that, and all is as it was
refused() {
    local node=$1 pattern=$2 before after status text; shift 2
    before=$(everything "$node")
    text=$(on "$node" "$@" 2>&1); status=$?
    after=$(everything "$node")
    # shellcheck disable=SC2053 # a pattern
    [ $status != 0 ] && [ $status != 125 ] && [[ $text == $pattern ]] && [ "$after" = "$before" ]
    lab_result $? "$*" && return
    diff <(echo "$before") <(echo "$after") | sed -n 's/^[<>]/#   changed: &/p'
    echo "#   status $status: ${text//$'\n'/$'\n#   '}"; echo "#   expected: $pattern"
}
# at_rest NODE…: what others have written has come, and daemons have made their files of it. `refused` would take
# either for a change.
is_unchanged() { local before; before=$(everything "$1"); sleep 1; [ "$(everything "$1")" = "$before" ]; }
at_rest() { local node; for node; do caught_up "$node" && within 60 is_unchanged "$node"; done; }

on node3 sh -c '! test -e /etc/pve/user.cfg && pvesm add dir first --path /var/lib/vz/first && pvesm remove first' > /dev/null
ok "a storage can be removed before there are users"
lab daemon stop node3 apid
on node3 sh -c 'rm -rf /etc/pve/nodes; qm create 100 && qm destroy 100' > /dev/null; ok "a guest can be made before quorate-apid has run"
lab daemon kill node3 apid # the next one makes its certificate at once
within 60 on node3 test -e /etc/pve/nodes/node3/pve-ssl.pem

# --- alone ---------------------------------------------------------------------------------------
at_rest node1 node2
refused node1 "*letters, digits and inner hyphens*" pvecm create 'bad name' --link0 10.77.0.1
refused node1 "*may only be 15 characters long*" pvecm create aaaaaaaaaaaaaaaa --link0 10.77.0.1
refused node1 "*cannot use IP '10.77.0.9', not found on local node!*" pvecm create lab --link0 10.77.0.9
refused node1 "*cannot use IP 'no.such.invalid', not found on local node!*" pvecm create lab --link0 no.such.invalid
refused node1 "*cannot use IP '127.0.0.1', not found on local node!*" pvecm create lab --link0 127.0.0.1
refused node1 "*link0 has the same address '10.77.0.1'*" pvecm create lab --link0 10.77.0.1 --link1 10.77.0.1
refused node1 "*priority must be 0..255*" pvecm create lab --link0 10.77.0.1,priority=999
refused node1 "*minimum value of 1*" pvecm create lab --link0 10.77.0.1 --nodeid 0
refused node1 "*is this node part of a cluster?*" pvecm expected 1
refused node1 "*does not exist*" pvecm delnode node2
on node1 pvecm create lab --link0 10.77.0.1 --link1 10.77.1.1 > /dev/null 2>&1
ok "a cluster is formed"
at_rest node1
refused node1 "*already exists*" pvecm create lab --link0 10.77.0.1

# --- joining -------------------------------------------------------------------------------------
token=$(on node1 pvecm token)
print=$(cut -d'#' -f2 <<< "$token")
join() { refused node2 "$1" pvecm add "${@:2}" --link0 10.77.0.2 --link1 10.77.1.2; }
join "*expected HOST#FINGERPRINT#SECRET*" 10.77.0.1 --token nonsense
join "*unknown, used or expired*" 10.77.0.1 --token "10.77.0.1#$print#$(printf %064d 1)"
join "*no.such.invalid*" no.such.invalid --token "$token"
join "*fingerprint*" 10.77.0.1 --fingerprint xx
refused node2 "*cannot use IP '10.77.0.3', not found on local node!*" pvecm add 10.77.0.1 --token "$token" --link0 10.77.0.3 --link1 10.77.1.2
refused node2 "*same address*" pvecm add 10.77.0.1 --token "$token" --link0 10.77.0.2 --link1 10.77.0.2
refused node2 "*nodeid*" pvecm add 10.77.0.1 --token "$token" --link0 10.77.0.2 --link1 10.77.1.2 --nodeid 1
on node2 qm create 100 > /dev/null
join "*this host already contains virtual guests*" 10.77.0.1 --token "$token"
on node2 qm destroy 100 > /dev/null
for node in node2 node3; do
    on $node pvecm add --token "$(on node1 pvecm token)" --link0 "10.77.0.${node#node}" --link1 "10.77.1.${node#node}" > /dev/null 2>&1
    ok "$node joins"
done
at_rest node2
refused node2 "*'/etc/corosync/corosync.conf' already exists*Check if node may join a cluster failed!" pvecm add 10.77.0.1 --token "$token" --link0 10.77.0.2
within 60 lab_is_whole; ok "the cluster is whole"
on node1 pvesm add dir shared --path /mnt/shared --shared 1 --content images > /dev/null
at_rest node1 node2

# --- guests and storages -------------------------------------------------------------------------
refused node1 "*vmid: type check ('integer') failed*" qm create abc
refused node1 "*minimum value of 100*" qm create 99
refused node1 "*maximum value of 999999999*" qm create 4294967296
refused node1 "*memory:*minimum value of 16*" qm create 100 --memory -5
refused node1 "*memory:*maximum value of 4194304*" qm create 100 --memory 99999999999
refused node1 "*cores:*minimum*" qm create 100 --cores 0
refused node1 "*name:*" qm create 100 --name bad_name
refused node1 "*there is no CPU model 'nosuch'*" qm create 100 --cpu nosuch
refused node1 "*unknown option '--bogus'*" qm create 100 --bogus 1
refused node1 "*scsi0: storage 'nostore' does not exist*" qm create 100 --scsi0 nostore:1
refused node1 "*scsi1: storage 'nostore' does not exist*" qm create 100 --scsi0 shared:1 --scsi1 nostore:1
refused node1 "*scsi0: invalid size of*must be more than 0*" qm create 100 --scsi0 shared:99999999999
refused node1 "*unable to parse directory volume name*" qm create 100 --scsi0 shared:../../etc/passwd
refused node1 "*device 'scsi99' does not exist*" qm create 100 --boot order=scsi99
refused node1 "*4242.conf' does not exist*" qm start 4242
refused node1 "*unknown command 'bogus'*" qm bogus
on node2 qm create 100 --name there > /dev/null
caught_up node1
refused node1 "*VM 100 already exists on node 'node2'" qm create 100
refused node1 "*VM 100 is on node 'node2'" qm start 100
refused node1 "*its size is a number of GiB, as in shared:32*" qm create 101 --scsi0 shared:1T
refused node1 "*import-from needs an absolute path*" qm create 101 --scsi0 shared:0,import-from=debian.qcow2
refused node1 "VM 4242 does not exist" qm recover 4242 --node-is-off node3
refused node1 "*balloon value too large*" qm create 101 --memory 512 --balloon 1024
refused node1 "*vcpus must be between 1 and*" qm create 101 --cores 2 --vcpus 3
refused node1 "*args:*" qm create 101 --args "-name 'no end"
refused node1 "*needs a fixed address*" qm create 101 --ipconfig0 ip=dhcp,gw=10.0.0.1
refused node2 "*cannot set and delete 'cores' at the same time*" qm set 100 --cores 2 --delete cores
refused node2 "*hookscript: 'local:snippets/none' does not exist*" qm set 100 --hookscript local:snippets/none
refused node2 "*revert: unknown option 'bogus'*" qm set 100 --revert bogus
refused node2 "400 too many arguments: 'maybe'*" qm set 100 --onboot maybe
refused node2 "*usb0:*VENDOR:PRODUCT*" qm set 100 --usb0 stick
refused node2 "*ssd:*only of: ide sata scsi*" qm set 100 --virtio0 shared:1,ssd=1
on node2 qm set 100 --scsi0 shared:1 --efidisk0 shared:1 --protection 1 --cores 4096 > /dev/null
refused node2 "can't remove drive 'efidisk0' - protection mode enabled" qm set 100 --delete efidisk0
refused node2 "*'+1' is a size in bytes; did you mean +1G*" qm disk resize 100 scsi0 +1
is "$(on node2 qm status 100 --verbose)" "*cpus: $(getconf _NPROCESSORS_ONLN)"$'\n*' "a guest is told to have no more CPUs than its node"
on node2 qm set 100 --protection 0 > /dev/null
on node2 qm set 100 --delete cores,scsi0,efidisk0 --force 1 > /dev/null
refused node2 "*storage 'nosuch' does not exist*" qm clone 100 101 --storage nosuch --full 1
refused node2 "*snapshot 'nosuch' does not exist*" qm clone 100 101 --snapname nosuch
on node1 sh -c 'printf "cores: two\nmemory: 64\n" > /etc/pve/qemu-server/105.conf'
is "$(on node1 qm config 105 2>&1)" "WARN: *105.conf: line 1: cores:*got 'two'*memory: 64" "a line that nobody can read is told"
on node1 sh -c 'mkdir -p /var/lib/vz/snippets && cd /var/lib/vz/snippets && printf "#!/bin/sh\r\n" > hook && chmod +x hook'
refused node1 "*dos2unix /var/lib/vz/snippets/hook*" qm set 105 --hookscript local:snippets/hook
on node1 qm destroy 105 > /dev/null
refused node1 "*4242.conf' does not exist*" pvesh create /nodes/node1/qemu/4242/vncproxy
refused node1 "*there is no realm 'nowhere'*" pveum user add ada@nowhere
refused node1 "*no such user ('ada@pve')*" pveum user tfa unlock ada@pve
refused node1 "*no such user ('ada@pve')*" pveum user permissions ada@pve
refused node1 "no such user ('ada@pve')" pveum passwd ada@pve
refused node1 "*'lower' must be below 'upper'*" pvesh set /cluster/options --next-id lower=500,upper=100
on node1 sh -c 'printf "user:jörg@pve:1:0:Jörg:::::\r\nuser:ann@pve:1:2030-12-31:::::\r\n" > /etc/pve/user.cfg'
is "$(on node1 pveum user list 2>&1)" "WARN: user.cfg: line *user:ann@pve*jörg@pve*" "a line of Windows makes a user, a wrong one is told"
on node1 sh -c 'printf "user:j\366rg@pve:1:0:J\366rg:::::\r\n" > /etc/pve/user.cfg'
refused node1 "*user.cfg is not UTF-8 in line 1*iconv*" pveum user list
on node1 rm /etc/pve/user.cfg
on node1 pvesh create /pools --poolid lab > /dev/null
refused node1 "*there is no VM 4242*" pvesh set /pools --poolid lab --vms 4242
refused node1 "*storage 'nosuch' does not exist*" pvesh set /pools --poolid lab --storage nosuch
refused node1 "*valid storage ID*" pvesm add dir 9x --path /mnt
refused node1 "storage ID 'local' already defined" pvesm add dir local --path /mnt
refused node1 "*keep-all cannot be combined with other options*" pvesm add dir xx --path /mnt --prune-backups keep-all=1,keep-last=3
refused node1 "*delete: no such option 'bogus'*" pvesm set shared --delete bogus
refused node1 "*cannot set and delete 'content' at the same time*" pvesm set shared --content images --delete content
refused node1 "storage ID 'shared' already defined" pvesm add dir shared --path /mnt
refused node1 "*'..' is not allowed*" pvesm add dir xx --path /mnt/a/../../etc
refused node1 "*cannot hold volumes*" pvesm add dir xx --path /etc/pve
refused node1 "*Absolute path of the directory: /srv*" pvesm add dir xx --path relative
refused node1 "*images, iso,*" pvesm add dir xx --path /mnt --content image
refused node1 "*unknown storage type 'dri'; expected one of dir,*" pvesm add dri xx --path /mnt
refused node1 "*is not a directory*" pvesm add dir xx --path /etc/passwd
refused node1 "*not mounted*" pvesm add dir xx --path /mnt --is_mountpoint yes
refused node1 "storage 'nosuch' does not exist" pvesm alloc nosuch 100 '' 1G
refused node1 "*not a valid volume size*" pvesm alloc shared 100 vm-100-disk-0.raw 999999999999G
refused node1 "unable to parse directory volume name*" pvesm free shared:../../etc/passwd
refused node1 "*create it first*" ha-manager add vm:4242
refused node1 "*no such cluster node 'node9'*" ha-manager rules add node-affinity xx --resources vm:100 --nodes node9

# completes LINE FOUND: what bash is told; behind '@' a new word begins for it
completes() { same "$(on node1 env "COMP_LINE=$1" "COMP_POINT=${#1}" quorate complete)" "$2" "completed: '$1'"; }
on node2 qm set 100 --scsi0 shared:1,format=qcow2 > /dev/null; on node2 qm snapshot 100 before > /dev/null
caught_up node1
completes "ha-manager explain " 100
completes "pvecm delnode node3" node3
completes "pveum user modify root@p" pam
completes "pveum acl modify / --roles PVEA" $'PVEAdmin\nPVEAuditor'
completes "ha-manager rules remove " ""
same "$(on node2 env "COMP_LINE=qm rollback 100 " COMP_POINT=16 quorate complete)" before "and snapshots"
is "$(on node1 pvesm remove shared 2>&1)" "*VM 100 will not be able to start again*" "removing a storage in use warns of its VMs"
on node1 pvesm add dir shared --path /mnt/shared --shared 1 --content images > /dev/null
caught_up node2
on node2 qm delsnapshot 100 before > /dev/null; on node2 qm set 100 --delete scsi0 > /dev/null
caught_up node1

is "$(on node1 script -qc 'quorate-witnessd --state /tmp/nosuch' /run/typescript)" "quorate-witnessd: cannot start: '/tmp/nosuch' holds no key yet*" \
    "a daemon that cannot start says so to who started it by hand"

# --- /etc/pve ------------------------------------------------------------------------------------
put() { refused node1 "$1" bash -c "$2"; } # PATTERN COMMAND
put "*File name too long*" 'echo x > /etc/pve/$(printf %0300d 1)'
put "*File exists*" 'echo x > /etc/pve/nodes/node1/qemu-server/100.conf'
put "*Permission denied*" 'rm /etc/pve/corosync.conf'
put "*Invalid argument*" 'cd /etc/pve && sed "s/config_version.*//" corosync.conf > /run/bad; cp /run/bad corosync.conf; s=$?; rm /run/bad; exit $s'
on node1 sh -c 'head -c 1100000 /dev/zero > /etc/pve/too-big' 2> /dev/null
is "$?" 1 "a file of more than 1 MiB is refused"
on node1 rm -f /etc/pve/too-big

# A new corosync.conf takes the place of the old one only if the cluster can work with it.
edit() { # PATTERN-IN-LOG SED-EXPRESSION…
    local what=$1 log=/var/log/quorate/quorate-cfsd.log said text; shift
    said=$(on node1 sh -c "wc -l < $log")
    on node1 sh -c 'version=$(sed -n "s/ *config_version: //p" /etc/pve/corosync.conf)
        sed -e "s/config_version: .*/config_version: $((version + 1))/" "$@" /etc/pve/corosync.conf > /etc/pve/corosync.conf.new' sh "$@"
    refused node1 "*cannot move*" mv /etc/pve/corosync.conf.new /etc/pve/corosync.conf
    text=$(on node1 tail -n "+$((said + 1))" $log)
    on node1 rm /etc/pve/corosync.conf.new
    is "$text" "*$what*" "the log says why: $what"
}
# One that is good may also be written in place, and what was longer leaves nothing behind.
for more in '# a line more' ''; do
    on node1 bash -c 'new=$(awk '\''/config_version:/ { $2 += 1 } !/^#/'\'' /etc/pve/corosync.conf; echo "$1")
        echo "$new" > /etc/pve/corosync.conf; diff <(echo "$new") /etc/pve/corosync.conf' sh "$more"
    ok "corosync.conf is written in place: '$more'"
done
on node1 ha-manager add vm:100 --state stopped > /dev/null
within 60 ha_says node1 'vm:100 (node2, stopped)'
at_rest node1
refused node1 "'vm:100' is not held*ha-manager explain vm:100" ha-manager accept-loss vm:100
edit "is not higher than" -e 's/config_version: .*/config_version: 1/'
edit "line 1" -e '1s/.*/{{{/'
edit "this node, 'node1', is not listed" -e 's/name: node1/name: other/'
edit "is used by nodes" -e 's/10.77.0.2/10.77.0.3/'
edit "have the same nodeid" -e 's/nodeid: 2/nodeid: 3/'
edit "cluster_name cannot change" -e 's/cluster_name: lab/cluster_name: x/'
edit "HA would stop*QDevice" -e 's/provider: .*/&\n  device {\n    model: net\n  }/'
on node1 ha-manager remove vm:100 > /dev/null

# --- a damaged database --------------------------------------------------------------------------
database=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes/node3/disk/var-lib-pve-cluster
on node1 sh -c 'mkdir /etc/pve/data; for i in $(seq 100); do seq $i 500 > /etc/pve/data/$i; done'
sum() { on "$1" sh -c 'cd /etc/pve/data && sha256sum $(ls) | sha256sum'; }
content=$(sum node1)
caught_up node3
counts() { on node3 sh -c 'mountpoint -q /etc/pve && echo $$ > /etc/pve/counts' && on node3 pvecm status | grep -q 'Quorate: *Yes'; }
logged() { on "$1" grep -q "$2" /var/log/quorate/quorate-cfsd.log; }
# without_cfsd COMMAND…: that of node3 is killed, and its supervisor held still until the command is done
without_cfsd() {
    local supervisor
    supervisor=$(lab status --json | jq '.nodes[2].pid')
    kill -STOP "$supervisor"
    within 60 on node3 sh -c 'pkill -KILL -x quorate-cfsd; ! ps -L -o stat= -C quorate-cfsd | grep -qv ^Z'
    "$@"
    kill -CONT "$supervisor"
}
in_database() { on node3 sh -c ': > /var/log/quorate/quorate-cfsd.log'; (cd "$database" && eval "$1") > /dev/null 2>&1; }
damage() { # WHAT SHELL-COMMANDS: in the folder of the database
    without_cfsd in_database "$2"
    within 60 counts; ok "database $1: the node counts again ($took_ms ms)"
    is "$(sum node3) $(sum node1)" "$content $content" "and has what the cluster has"
}
# Content moves from the log into the file when cfsd ends in order.
lab daemon restart node3 cfsd; within 60 counts
# spoil LENGTH: overwrites part of what a file of the tree holds
spoil() { python3 -c '
import sys
d = open("config.db", "r+b"); at = d.read().index(b"\n317\n318\n") + 1
d.seek(at); old = d.read(int(sys.argv[1])); d.seek(at); d.write(bytes(b ^ 0x55 for b in old))' "$1"; }
damage "with noise in its middle" 'spoil 20000'
logged node3 'the database is damaged.*kept as'; ok "it says where the damaged one is kept"
lab daemon restart node3 cfsd; within 60 counts
damage "with one changed byte in a file" 'spoil 1'
logged node3 'does not contain what this node wrote'; ok "it was noticed"
lab daemon restart node3 cfsd; within 60 counts
damage "cut off" 'truncate -s $(($(stat -c %s config.db) / 2)) config.db'
damage "empty" ': > config.db; rm -f config.db-wal'
damage "of another kind" 'cp /etc/passwd config.db; rm -f config.db-wal'
damage "removed" 'rm config.db*'
is "$(on node3 sh -c 'ls /var/lib/pve-cluster/backup/*damaged.db | wc -l')" "5" "the damaged ones are kept"

# --- a damaged corosync.conf ---------------------------------------------------------------------
on node3 sh -c 'head -c 300 /dev/urandom > /etc/corosync/corosync.conf'
lab daemon kill node3 corosync
within 60 counts; ok "a damaged corosync.conf is mended from the tree ($took_ms ms)"
within 60 on node3 cmp /etc/pve/corosync.conf /etc/corosync/corosync.conf; ok "it is the cluster's"

# --- a full disk ---------------------------------------------------------------------------------
without_cfsd on node3 sh -c 'cp -a /var/lib/pve-cluster /run/db && mount -t tmpfs -o size=8m,mode=750 tmpfs /var/lib/pve-cluster &&
    rm -rf /run/db/backup && cp -a /run/db/. /var/lib/pve-cluster/ && rm -rf /run/db'
within 60 counts; ok "a node with a small disk"
on node3 sh -c 'dd if=/dev/zero of=/var/lib/pve-cluster/filler bs=4k' 2> /dev/null
on node3 sh -c 'echo x > /etc/pve/full && rm /etc/pve/full'; ok "its disk is full: it still takes changes"
on node1 sh -c 'for i in $(seq 12); do head -c 600000 /dev/urandom | base64 > /etc/pve/big$i || exit 1; done'
ok "more is written than its reserve holds"
start=$(now_ms)
on node1 sh -c 'mkdir /etc/pve/more; for i in $(seq 40); do seq $i 2000 > /etc/pve/more/$i || exit 1; done'
lab_result $? "its disk is full: the others write on ($((($(now_ms) - start) / 40)) ms a file)"
within 60 logged node3 'cannot write the database.*free twice'; ok "it says so"
is "$(on node3 sh -c 'echo x > /etc/pve/full' 2>&1)" "*Permission denied*" "and takes no changes"
is "$(on node3 pvecm status 2>&1)" "*cannot write its database*" "pvecm status says why"
lab daemon kill node3 cfsd; sleep 2
on node1 sh -c 'rm /etc/pve/big*'
on node3 rm -f /var/lib/pve-cluster/filler
within 60 counts; ok "with room again it counts again, although killed meanwhile ($took_ms ms)"
more() { on "$1" sh -c 'cd /etc/pve/more && sha256sum $(ls) | sha256sum'; }
is "$(more node3)" "$(more node1)" "with the same content"
