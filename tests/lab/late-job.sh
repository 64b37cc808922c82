#!/bin/bash
# A background job that hangs is a finding, and delays no other job.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1

late() { on node1 pvesh get /cluster/verdict --output-format json | jq -c '[.findings[] | select(.kind == "job-late")]'; }
is_late() { late | holds 'map([.node, .daemon, .name, .age >= 30]) == [["node1", "quorate-schedd", "backup-cleanup", true]]'; }
is_alerted() { on node1 grep -qs late/node1/quorate-schedd/backup-cleanup /etc/pve/priv/notify-conditions; }
has_ended() { [ "$(late)" = "[]" ] && ! is_alerted; }
sample() { on node1 grep '^pve-node' /etc/pve/.rrd; }
has_new_sample() { [ "$(sample)" != "$1" ]; }

same "$(late)" "[]" "no job is late"
# The read of a pipe without data hangs like that of a failed disk.
writer=$(on node1 sh -ec 'mkdir -p "$0"; mkfifo "$0/1"; exec 3> "$0/1"; rm "$0/1"
    setsid sleep 600 < /dev/null > /dev/null 2>&1 & echo $!' /var/lib/quorate/backup-tasks)
within 120 is_late; ok "a job that hangs in a read is a finding"
within 60 is_alerted; ok "which sends an alert"
within 60 has_new_sample "$(sample)"; ok "other jobs of that daemon continue"
read -r _ verb daemon < <(late | jq -r '.[0].command')
unit node1 "$verb" "$daemon" && within 60 has_ended; ok "its command ends the finding and the alert"
on node1 kill "$writer"
