#!/bin/bash
# A VM that writes faster than the link is throttled, and its allowed downtime rises up to the limit that is set.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

lab_up 2 --profile steady
guest_create node1 100 --args "$(guest_boot 100 dirty=6,400)" > /dev/null
on node1 qm start 100 > /dev/null
within 240 guest_beats 100; ok "a VM runs, and writes much"
boot=$(guest_boot_id 100)
on node1 tc qdisc add dev eth1 root tbf rate 24mbit burst 64k latency 20ms
migrate() { log=$(on node1 qm migrate 100 node2 --online --migration_network 10.77.1.0/24 "$@" 2>&1); }

is "$(on node1 pvesh set /cluster/options --migration_max_downtime 0 2>&1)" "*migration_max_downtime*" "a limit of 0 is refused"
on node1 pvesh set /cluster/options --migration_max_downtime 0.3
migrate
is "$log" "*parallel connections*VM slowed by*does not converge*--max-downtime*" "it is throttled, and the migration fails"
same "$(grep -o 'allowing [0-9]* ms' <<< "$log" | xargs)" "allowing 200 ms allowing 300 ms" "the downtime has risen to the datacenter's limit"
within 30 guest_runs_on 100 node1 && within 60 guest_beats 100; ok "the VM stays"

migrate --max-downtime 30; ok "with a higher limit it migrates" || echo "# ${log//$'\n'/$'\n'# }"
is "$log" "*allowing 200 ms*allowing 400 ms*" "after the downtime has risen in steps"
guest_runs_on 100 node2 && within 60 guest_beats 100; ok "it works on the target"
same "$(guest_boot_id 100)" "$boot" "without a restart"
