#!/bin/bash
# `pvecm rotate-keys` with HA VMs, migrations and replication, interruptions and an offline node. The argument `members` runs the
# other half: a single node, two nodes with a witness, an undone join, and the removal of a node.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/key-rotation-lib.sh
. "$(dirname "$0")/key-rotation-lib.sh"

# signal_task_when NODE SIGNAL CONDITION: starts a rotation, and signals its task as soon as the shell condition holds on NODE
signal_task_when() {
    on "$1" timeout 200 bash -c 'tasks() { grep -hso "^UPID:[^ ]*:rotatekeys:" /var/log/pve/tasks/active; }
        earlier=$(echo none; tasks)
        pvecm rotate-keys > /run/rotation.log 2>&1 &
        until pid=$(tasks | grep -vF "$earlier" | cut -d : -f 3); [ -n "$pid" ]; do sleep 0.02; done
        echo $((16#$pid)) > /run/rotation.pid
        in_phase() { [[ $(< /etc/pve/priv/key-rotation.json) == *\""$1"\"* ]]; }
        until eval "$1" 2> /dev/null; do sleep 0.01; done
        kill "-$0" $((16#$pid))' "$2" "$3"
}
is_installed='[ -e /etc/corosync/authkey.next ] && cmp -s /etc/corosync/authkey /etc/corosync/authkey.next'
rotated="*replaced: *exit 0"

test_workload() {
    local ring pid loop session custom revision
    guest_create_idle node1 101 --virtio0 local:0.01,format=raw > /dev/null && on node1 qm start 101 &&
        on node1 pvesr create-local-job 101-0 node3 --sync 1 --sync-timeout 30 > /dev/null &&
        within 120 job_has node1 101-0 '."in-sync" == 1' && guest_create_idle node2 102 > /dev/null && on node2 qm start 102
    ok "a VM has a synchronous replica, and another one will migrate" || exit
    on node3 sh -c 'cd /etc/pve/local && openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -subj /CN=own \
        -keyout pveproxy-ssl.key -out pveproxy-ssl.pem 2> /dev/null'
    custom=$(on node3 cat /etc/pve/local/pveproxy-ssl.pem) token=$(on node1 pvecm token)
    ring=$(ring node1) pid=$(guest_pid 100) session=$(on node1 jq .session /etc/pve/ha/sync/101)
    save_keys node1
    on node2 sh -c 'until [ -e /run/rotated ]; do
        qm migrate 102 node3 --online && pvesh create /nodes/node3/qemu/102/migrate --target node2 --online 1 || exit
    done > /run/migrations.log 2>&1' &
    loop=$!
    is "$(run node1 pvecm rotate-keys)" "*node 'node3' keeps its custom certificate*exit 0" "the keys are rotated during migrations"
    on node2 touch /run/rotated
    wait $loop; ok "no migration has failed" || on node2 tail /run/migrations.log
    same "$(ring node1) $(guest_pid 100)" "$ring $pid" "the membership and the HA VM are unchanged"
    same "$(on node1 jq .session /etc/pve/ha/sync/101)" "$session" "the replication has kept its session"
    same "$(on node3 cat /etc/pve/local/pveproxy-ssl.pem)" "$custom" "the custom certificate stays"
    isnt "$(on node1 cat /etc/pve/priv/join-tokens.json)" "*hash*" "join tokens are void"
    assert_replaced node1
    revision=$(on node1 pvecm history pve-root-ca.pem --output-format json | jq 'map(.revision) | max')
    is "$(run node1 pvecm revert "$revision") $(old_keys_open node1)" "*pve-root-ca.pem* 401 401" "a revert does not bring the old keys back"
    soon 30 "authkey?corosync.conf" "no other Corosync key is left" on node2 sh -c 'cd /etc/corosync; ls -d authkey* corosync.conf'
    on node1 pvesr delete 101-0 --force 1 > /dev/null; on node1 qm stop 101; on node2 qm stop 102
}

test_killed() {
    local ring pid condition
    ring=$(ring node1) pid=$(guest_pid 100)
    save_keys node1
    for condition in '[ -e /etc/corosync/authkey.next ]' "$is_installed" 'grep -q "step 3" /run/rotation.log' 'in_phase revoke' 'in_phase finish'; do
        signal_task_when node1 KILL "$condition"; ok "the task is killed when $condition"
        same "$(findings node2 keys/unfinished command)" "pvecm rotate-keys" "the verdict reports it"
        [ "$condition" != "$is_installed" ] || soon 60 trust "the change of Corosync's key is completed without a command" phase node2
        on node2 pvesh get /nodes/node3/status > /dev/null; ok "the nodes accept each other"
    done
    is "$(run node2 pvecm rotate-keys)" "*continuing*older than this command$rotated" "another node completes it"
    same "$(findings node2 'keys/unfinished|keys/witness|keys/missed|keys/missed-here')" "" "the verdict is content"
    same "$(ring node1) $(guest_pid 100)" "$ring $pid" "the membership and the HA VM are unchanged"
    assert_replaced node1
}

test_power_cut() {
    local pid
    pid=$(guest_pid 100)
    signal_task_when node1 STOP "$is_installed" && lab power off node1; ok "the task's node loses power with the new key installed"
    soon 90 trust "the others complete the change of Corosync's key" phase node2
    lab power on node1
    within 120 lab_is_whole; ok "the node returns by itself"

    signal_task_when node2 STOP 'in_phase revoke'
    is "$(run node3 pvecm rotate-keys)" "*running on node 'node2'*exit [!0]*" "a second task is refused"
    on node2 sh -c 'kill -KILL "$(cat /run/rotation.pid)"'
    lab power off node1
    is "$(run node3 pvecm rotate-keys)" "*continuing$rotated" "the old CA is revoked while a node is off"
    lab power on node1
    within 120 lab_is_whole; ok "that node returns by itself"
    soon 60 "*uptime*" "with its new certificate" on node1 pvesh get /nodes/node2/status
    same "$(guest_pid 100)" "$pid" "the HA VM is unchanged"
}

test_offline() {
    local pid said command
    pid=$(guest_pid 100)
    lab power off node1
    within 60 on node2 sh -c 'sed "s/config_version: .*/config_version: 50/" /etc/pve/corosync.conf > /run/conf && cp /run/conf /etc/pve/corosync.conf'
    said=$(run node2 pvecm rotate-keys)
    is "$said" "*node 'node1' is offline*pvecm fetch-keys 10.77.0.2 --fingerprint*exit 0" "the keys are rotated without node1" || exit
    is "$(findings node3 keys/missed node=node1 run-on command)" "node1 pvecm fetch-keys *" "the verdict names the command"
    lab power on node1
    soon 120 "pvecm fetch-keys 10.77.0.2*" "so does the node itself" findings node1 keys/missed-here node=node1 command
    on node1 sh -c 'sed -i "s/config_version: .*/config_version: 50/" /etc/corosync/corosync.conf' && unit node1 stop corosync && unit node1 start corosync
    during 8 eval '! node_is_quorate node1'; ok "the old Corosync key is refused"
    read -ra command < <(grep -o 'pvecm fetch-keys.*' <<< "$said")
    on node1 sh -c 'sed -i "s/config_version: .*/config_version: 49/" /etc/corosync/corosync.conf'
    is "$(echo wrong | lab exec node1 -- "${command[@]}" 2>&1)" "*authentication failure*" "it gets no key without the password"
    is "$(run node1 pvecm fetch-keys --token "${token%#*}#0" 10.77.0.2)" "*exit [!0]*" "nor with an old token"
    is "$(lab password | lab exec node1 -- "${command[@]}" 2>&1)" "*has the cluster's keys" "the command from the message brings it back"
    within 60 lab_is_whole; ok "the cluster is whole"
    soon 60 "*uptime*" "its requests are accepted" on node1 pvesh get /nodes/node2/status
    soon 30 '""' "it is no longer listed as having missed the rotation" on node2 jq '.missed // ""' /etc/pve/priv/key-rotation.json
    same "$(guest_pid 100)" "$pid" "the HA VM is unchanged"
}

test_running_cluster() {
    lab_up 3
    guest_create_idle node3 100 > /dev/null && on node3 ha-manager add vm:100 && within 60 ha_has_started node3 100
    ok "an HA VM runs" || exit
    test_workload
    test_killed
    test_power_cut
    test_offline
    same "$(lab history --overlaps)" "" "no VM ran twice"
    isnt "$(on node3 cat /var/log/quorate/quorate-lrmd.log)" "*suspend*" "the HA VM was never suspended"
}

join() { on "$1" pvecm add --token "$(on node1 pvecm token)" --link0 "10.77.0.${1#node}" > /dev/null 2>&1; }
witness_status() { # with the identity in that file
    on node1 sh -c 'echo "{\"op\":\"status\"}" | timeout 20 openssl s_client -quiet -cert $0 -key $0 -connect 10.77.0.3:5407 2> /dev/null' "$1"
}

test_members() {
    local witnessd='quorate-witnessd --state /var/lib/quorate/witness' key
    lab_up 3 --no-cluster
    save_keys node1
    is "$(run node1 pvecm rotate-keys)" "*replaced: the CA*exit 0" "a node without a cluster rotates its keys"
    assert_replaced node1

    on node1 pvecm create pair --link0 10.77.0.1 > /dev/null 2>&1 && join node2 && lab_set_tolerance node1; ok "a cluster of two" || exit
    signal_task_when node1 STOP "$is_installed" && lab power off node1 && lab power on node1
    ok "one of two nodes loses power with the new key installed"
    within 120 eval 'node_is_quorate node1 && node_is_quorate node2'; ok "they find together without a command"

    token=$(on node3 sh -c "$witnessd setup 10.77.0.3")
    on node3 sh -c "setsid $witnessd > /var/log/quorate/witness.log 2>&1 &"
    within 30 lab_says '*LISTEN*' on node3 ss -Hltn 'sport = 5407' && within 60 on node1 pvecm qdevice setup "$token" &&
        on node1 cp /etc/pve/priv/witness.pem /run/witness.pem
    is "$(witness_status /run/witness.pem)" "*enrolled*" "a witness accepts the cluster's certificate"
    on node3 iptables-nft -A INPUT -p tcp --dport 5407 -j REJECT --reject-with tcp-reset
    is "$(run node1 pvecm rotate-keys)" "*witness is NOT replaced*" "a rotation warns of an unreachable witness"
    on node3 iptables-nft -F INPUT
    same "$(findings node2 keys/witness)" keys/witness "so does the verdict afterwards"
    is "$(run node2 pvecm rotate-keys)" "$rotated" "the rotation is completed"
    same "$(findings node2 keys/witness)" "" "which ends that warning"
    is "$(witness_status /run/witness.pem)" "*DENIED*" "the witness refuses the old certificate"
    lab power off node2
    soon 90 "*it has granted quorum to this half*" "and still decides" on node1 pvecm status
    is "$(run node1 pvecm rotate-keys)" "*'node2' is offline*exit 0" "the survivor rotates the keys again"
    lab power on node2 && within 120 node_has_booted node2
    soon 60 "*has the cluster's keys*exit 0" "the other node returns with a token" eval 'run node2 pvecm fetch-keys --token "$(on node1 pvecm token)"'
    within 60 on node1 pvecm qdevice remove

    on node1 sh -c 'mkdir -p /etc/pve/priv/storage; echo marker-of-a-secret > /etc/pve/priv/storage/nas.pw'
    on node3 bash -c 'pvecm add --token "$0" --link0 10.77.0.3 > /dev/null 2>&1 &
        until grep -qs "\"database\"" /var/lib/quorate/join.json && pgrep -x corosync > /dev/null && pgrep -x quorate-cfsd > /dev/null; do sleep 0.01; done
        kill -KILL $!' "$(on node1 pvecm token)"
    within 60 on node3 grep -qa marker-of-a-secret /var/lib/pve-cluster/history.log; ok "an interrupted join has received a secret"
    is "$(run node1 pvecm rotate-keys)" "*'node3' is joining*exit [!0]*" "no rotation begins meanwhile"
    key=$(corosync_key node1)
    is "$(run node3 pvecm add --abort)" "*the join is undone*exit 0" "the join is undone"
    isnt "$(corosync_key node1)" "$key" "which replaces the keys"
    same "$(on node3 sh -c 'grep -rla marker-of-a-secret /var/lib/pve-cluster /var/lib/quorate /run; ls /etc/corosync/authkey*' 2> /dev/null)" "" \
        "the host keeps neither the secret nor Corosync's key"

    join node3 && key=$(corosync_key node1) && save_keys node1 && unit node2 stop quorate-apid
    is "$(run node3 pvecm leave)" "*has left the cluster*exit 0" "a node leaves while another's API is down"
    is "$(findings node1 keys/ name)" "node3*" "the verdict reports its keys"
    unit node2 start quorate-apid
    soon 180 "401 401" "the cluster replaces them when it can" old_keys_open node1
    within 60 lab_says "done" phase node1
    isnt "$(corosync_key node1)" "$key" "including Corosync's"
    same "$(findings node1 keys/)" "" "which ends the finding"

    within 60 join node3 && key=$(corosync_key node1) && lab power off node3
    within 60 on node1 touch /etc/pve/without-node3 && on node1 python3 -c 'import re
text = re.sub(r"  node {[^}]*name: node3[^}]*}\n", "", open("/etc/pve/corosync.conf").read())
open("/etc/pve/corosync.conf.new", "w").write(re.sub(r"config_version: .*", "config_version: 90", text))' &&
        on node1 mv /etc/pve/corosync.conf.new /etc/pve/corosync.conf
    within 120 eval '[ "$(corosync_key node2)" != "$key" ] && [ "$(phase node2)" = done ]'; ok "an edit that removes a node replaces the keys"
    lab power on node3 && within 120 node_has_booted node3
    soon 60 "*is not a member*" "the deleted node gets no key" eval 'run node3 pvecm fetch-keys --token "$(on node1 pvecm token)"'
}

if [ "${2:-}" = members ]; then test_members; else test_running_cluster; fi
