#!/bin/bash
# An orderly shutdown of a replication target sends no notification, unless the node stays off.
# Without the argument `short`, the node first comes back from one, and then has a power cut, which is reported.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/notify-lib.sh
. "$(dirname "$0")/notify-lib.sh"
lab_up 3
booted_s=$SECONDS
receiver_start

in_sync() { job_has node1 100-0 '."in-sync" == 1'; }
alerts() { received '.fields.state != "end"' 'map(.fields.type) | unique | join(" ")' | jq -r .; }
forget_alerts() { : > "$receiver_dir/received"; }
power_on() { lab power on node3 && within 120 node_has_booted node3 && booted_s=$SECONDS && within 120 in_sync; }
# A node that is down is found after 20 to 25 s, and the event is sent 5 s later.
shut_down() { lab shutdown node3 && within 120 node_is_off node3 && within 60 job_has node1 101-0 '.fail_count > 0' && sleep 35; }

guest_create_idle node1 100 --virtio0 local:0.001 --start 1 > /dev/null && guest_create_idle node1 101 --virtio0 local:0.001 > /dev/null &&
    on node1 pvesr create-local-job 100-0 node3 --sync 1 > /dev/null &&
    on node1 pvesr create-local-job 101-0 node3 --schedule '*:*:0/5' > /dev/null && within 120 in_sync
ok "two VMs are replicated to node3" || exit
add_webhook node1 hook && on node1 pvesh create $NOTIFY/matchers --name all --target hook --match-severity warning,error
ok "a webhook gets all warnings and errors" || exit
await_first_minute

if [ "${2:-}" != short ]; then
    shut_down && power_on && await_first_minute 75; ok "node3 is shut down, and comes back"
    same "$(alerts)" "" "nothing is sent"
    lab power off node3
    soon 60 "*node-down*replication*" "a power cut is reported" alerts
    power_on && await_first_minute; ok "node3 comes back again"
    forget_alerts
fi

shut_down; ok "node3 is shut down, and its jobs fail"
same "$(alerts)" "" "nothing is sent"
# shellcheck disable=SC2016 # for the host
on node1 sh -ec 'status=$(jq -c ".timestamp -= 600" "$0"); echo "$status" > "$0"' /etc/pve/nodes/node3/lrm_status
soon 60 "*node-down*replication*" "ten minutes later, the node and its jobs are reported" alerts
