#!/bin/bash
# A fence reaches a real SMTP server and a webhook within 5 s, though the fenced node was the sender and another target
# hangs. What the dead sender left is delivered under the same ID. A real Prometheus scrapes the cluster meanwhile.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/notify-lib.sh"
command -v prometheus > /dev/null || lab_skip "there is no prometheus"

lab_up 3 --power-fencing
receiver_start
token=$(metrics_token node2)
on node2 cat /etc/pve/pve-root-ca.pem > "$receiver_dir/ca.pem"
cat > "$receiver_dir/prometheus.yml" << END
global: { scrape_interval: 2s, evaluation_interval: 2s }
rule_files: [$(cd "$(dirname "$0")/../.." && pwd)/packaging/prometheus/quorate.rules.yml]
scrape_configs:
  - job_name: quorate
    scheme: https
    tls_config: { ca_file: $receiver_dir/ca.pem }
    authorization: { credentials: "$token" }
    static_configs: [{ targets: ["10.77.0.3:8006"] }]
END
in_switch prometheus --config.file "$receiver_dir/prometheus.yml" --storage.tsdb.path "$receiver_dir/tsdb" \
    --web.listen-address $RECEIVER:9090 > "$receiver_dir/prometheus.log" 2>&1 &
helper_pids+=($!)
query() { (in_switch curl -sSf --noproxy '*' "http://$RECEIVER:9090/api/v1/query" --data-urlencode "query=$1") | jq -r '.data.result[].value[1]'; }

on node2 pvesh create $NOTIFY/endpoints/smtp --name mail --server $RECEIVER --mode insecure \
    --from-address cluster@example.org --mailto ops@example.org
for name in hook hang broken; do add_webhook node2 $name; done
on node2 pvesh create $NOTIFY/matchers --name all --target hang --target broken --target mail --target hook
ok "targets and a matcher are created"
touch "$receiver_dir/broken"

# A first event shows which node sends.
mkdir "$receiver_dir/short" && make_certificate "$receiver_dir/short" 20
lab exec node2 -- tee /etc/pve/nodes/node2/pveproxy-ssl.pem < "$receiver_dir/short/cert.pem" > /dev/null
within 60 has_received '.via == "hook" and .fields.type == "certificate"'; ok "a certificate that expires is reported"
is "$(findings node2 certificate cause command)" "custom pvenode cert set *" "the verdict does not advise renewing a custom one"
victim=$(sender)
vmid=100
alive=$(lab_nodes | grep -vx "$victim" | head -n 1)
guest_create_idle "$victim" $vmid && on "$victim" ha-manager add "vm:$vmid"
within 60 ha_has_started "$victim" "$vmid" && within 60 guest_runs_on "$vmid" "$victim"; ok "an HA VM runs on the sender, $victim"
within 30 history_has "$alive" '.targets[] | .name == "broken" and .state == "pending" and (.error | test("503"))'
ok "the history shows why a delivery is pending"

lab power off "$victim"
fenced='.title == "Successfully fenced node '\'$victim\''"'
within 60 has_received "$fenced and .via == \"hook\"" && within 60 has_received "$fenced and .via == \"smtp25\""
ok "the fence is delivered by mail and by webhook"
fence_time() { get "$alive" /cluster/ha/timeline 2> /dev/null | jq '.[0].fenced_s'; }
within 30 lab_says '[1-9]*' fence_time
fenced_s=$lab_said
delay_ms=$(($(received "$fenced and (.via == \"hook\" or .via == \"smtp25\")" 'group_by(.via) | map(.[0].at_ms) | max') - fenced_s * 1000))
[ "$delay_ms" -le 5000 ]; ok "within 5 s of the fence, although a target hangs ($delay_ms ms)"
same "$(received '.via == "hook" and .fields.type == "fencing"' '.[:2] | map([.title, .severity, .fields.hostname])')" \
    "[[\"Trying to fence node '$victim'\",\"error\",\"$victim\"],[\"Successfully fenced node '$victim'\",\"error\",\"$victim\"]]" \
    "both steps arrive in order"
is "$(received "$fenced and .via == \"smtp25\"" '.[0] | [.sender, .to[], .headers.From, .headers."Auto-Submitted", .message]')" \
    "?\"cluster@example.org\",\"ops@example.org\",\"Quorate <cluster@example.org>\",\"auto-generated\",*$alive: online*VM $vmid*" \
    "the mail lists the nodes and the VM"
same "$(received "$fenced" 'map(.id) | unique | length')" 1 "all targets get the same ID"

rm "$receiver_dir/broken"
# The time between two attempts has been doubling since the first event.
within 180 has_received '.via == "broken" and .status == 200 and .fields.type == "certificate"'; ok "the next sender delivers what the dead one left"
same "$(received '.via == "broken" and .fields.type == "certificate"' 'map(.id) | unique | length')" 1 "under the same ID"
within 60 has_received ".via == \"hook\" and .fields.type == \"ha-recovered\" and .fields.vmid == \"$vmid\" and .severity == \"warning\""
ok "the recovery is reported"
same "$(received '.via == "hook" and .fields.type == "certificate"' 'map(.id) | unique | length')" 1 "the new sender does not report a condition again"
within 30 history_has "$alive" "$fenced and (.targets | map({(.name): .state}) | add | .mail == \"sent\" and .hook == \"sent\" and .hang == \"pending\")"
ok "the history has the result for each target"
is "$(get "$alive" $NOTIFY/targets | jq -r '.[] | select(.name == "mail-to-root") | ."last-error"')" "no recipient has a mail address*" \
    "the built-in target shows why it cannot deliver"

[ "$victim" != node3 ] || { lab power on node3; within 90 lab_is_whole; }
soon 60 1 "Prometheus has scraped the fence" query "count(quorate_ha_last_fence_timestamp_seconds{id=\"node/$victim\"})"
soon 60 1 "and the recovered VM" query "pve_up{id=\"qemu/$vmid\"} * on (id) pve_ha_state{state=\"started\"}"
soon 60 1 "the shipped rules see the certificate" query 'count(ALERTS{alertname="QuorateCertificateExpires"})'
same "$(scrape "$alive" "$token" | promtool check metrics 2>&1 | grep -v '^pve_')" "" "promtool objects only to inherited names"
