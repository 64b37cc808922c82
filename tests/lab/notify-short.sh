#!/bin/bash
# The crash of a VM reaches a real SMTP server and a webhook, and shows in the metrics. notify.sh has the failover of the sender.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/notify-lib.sh
. "$(dirname "$0")/notify-lib.sh"
lab_up 3
receiver_start

on node2 pvesh create $NOTIFY/endpoints/smtp --name mail --server $RECEIVER --mode insecure \
    --from-address cluster@example.org --mailto ops@example.org && add_webhook node2 hook &&
    on node2 pvesh create $NOTIFY/matchers --name crashes --match-field exact:type=vm-crashed --target mail --target hook
ok "two targets and a matcher are created" || exit
token=$(metrics_token node2)
caught_up node1 node3
# A node notifies one crash of a VM in a minute, so no earlier script of the lab may use this ID.
guest_create_idle node1 190 > /dev/null && on node1 qm start 190; ok "a VM runs" || exit

soon 60 '*pve_up{id="qemu/190"} 1*' "another node's metrics show that" scrape node3 "$token"
same "$(scrape node3 "$token" | promtool check metrics 2>&1 | grep -v '^pve_')" "" "promtool objects only to inherited names"
is "$(scrape node3 "${token%=*}=wrong" 2>&1)" "*401*" "they need a valid token"

# The LRM scans for new VMs once a second, so it usually sees neither of these two processes. Only the second one crashes.
crashes=$(on node1 grep -c 'QEMU of VM 190 ended unexpectedly' /var/log/quorate/quorate-lrmd.log)
on node1 sh -ec 'qm stop 190; qm start 190; qm stop 190; qm start 190; pkill -KILL -F /run/qemu-server/190.pid'
within 120 has_received '.via == "hook" and .fields.type == "vm-crashed" and .fields.vmid == "190"'; ok "its crash is posted to the webhook"
within 60 has_received '.via == "smtp25" and .to == ["ops@example.org"] and (.title | test("190"))'; ok "and mailed"
same "$(received true 'map(.id) | unique | length')" 1 "the matcher lets no other event through"
within 60 history_has node3 '.type == "vm-crashed" and ([.targets[] | select(.state == "sent") | .name] | sort) == ["hook", "mail"]'
ok "the history has the result for each target"
on node1 pvesh set $NOTIFY/endpoints/smtp/mail --mailto other@example.org && on node1 pvesh set $NOTIFY/endpoints/webhook/hook --comment ours
same "$(findings node1 notification/changed name)" mail "a success does not count for another recipient, but outlasts a comment"
same "$(on node1 grep -c 'QEMU of VM 190 ended unexpectedly' /var/log/quorate/quorate-lrmd.log)" "$((crashes + 1))" "a stop is no crash"
soon 60 '*pve_up{id="qemu/190"} 0*' "the metrics follow" scrape node3 "$token"
