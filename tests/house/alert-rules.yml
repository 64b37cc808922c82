# promtool test rules tests/house/alert-rules.yml. The instances a and b are two scraped nodes of one cluster.
rule_files: [../../packaging/prometheus/quorate.rules.yml]
evaluation_interval: 1m
tests:
  - name: b is cut off, then a loses quorum too
    interval: 1m
    input_series:
      - series: 'pve_up{id="cluster/lab",instance="a"}'
        values: 1x9 0x5
      - series: 'pve_up{id="cluster/lab",instance="b"}'
        values: 1 0x14
      - series: 'pve_up{id="node/b",instance="a"}'
        values: 1 0x14
      - series: 'pve_up{id="node/b",instance="b"}'
        values: 1x15
      - series: 'pve_up{id="node/a",instance="a"}'
        values: 1x15
      - series: 'pve_up{id="node/a",instance="b"}'
        values: 1 0x14
      - series: 'quorate_quorum_votes{id="cluster/lab",instance="a"}'
        values: 3 2x8 1x5
      - series: 'quorate_quorum_needed_votes{id="cluster/lab",instance="a"}'
        values: 2x15
      - series: 'quorate_quorum_expected_votes{id="cluster/lab",instance="a"}'
        values: 3x15
    alert_rule_test:
      - { eval_time: 8m, alertname: QuorateNoQuorum, exp_alerts: [] }
      - { eval_time: 3m, alertname: QuorateQuorumAtRisk, exp_alerts: [] }
      - eval_time: 8m
        alertname: QuorateNodeOffline
        exp_alerts:
          - exp_labels: { id: node/b, severity: warning }
            exp_annotations: { summary: "node/b is not part of the quorate partition" }
      - eval_time: 8m
        alertname: QuorateQuorumAtRisk
        exp_alerts:
          - exp_labels: { id: cluster/lab, severity: warning }
            exp_annotations: { summary: "cluster/lab loses quorum if one more node fails" }
      - eval_time: 12m
        alertname: QuorateNoQuorum
        exp_alerts:
          - exp_labels: { id: cluster/lab, severity: critical }
            exp_annotations: { summary: "No scraped node of cluster/lab has quorum" }

  - name: N+1 is lost, and a recovery waits
    interval: 1m
    input_series:
      - series: 'quorate_ha_tolerated_node_failures{id="cluster/lab",instance="a"}'
        values: 1 1 0x10
      - series: 'quorate_ha_tolerated_node_failures{id="cluster/lab",instance="b"}'
        values: 1 1 0x10
      - series: 'quorate_ha_recovery_held{id="qemu/100",instance="a"}'
        values: 0x5 1x5
    alert_rule_test:
      - { eval_time: 5m, alertname: QuorateNoRedundancy, exp_alerts: [] }
      - { eval_time: 5m, alertname: QuorateRecoveryHeld, exp_alerts: [] }
      - eval_time: 8m
        alertname: QuorateNoRedundancy
        exp_alerts:
          - exp_labels: { id: cluster/lab, severity: warning }
            exp_annotations: { summary: "HA cannot absorb the loss of one node of cluster/lab" }
      - eval_time: 8m
        alertname: QuorateRecoveryHeld
        exp_alerts:
          - exp_labels: { id: qemu/100, severity: critical }
            exp_annotations: { summary: "HA cannot recover qemu/100" }

  - name: only the newest replica counts
    interval: 1m
    input_series:
      - series: 'quorate_replica_age_seconds{id="qemu/100",node="b",instance="a"}'
        values: 1000+60x10
      - series: 'quorate_replica_age_seconds{id="qemu/100",node="c",instance="a"}'
        values: 0+60x10
      - series: 'quorate_replica_max_loss_seconds{id="qemu/100",instance="a"}'
        values: 180x10
    alert_rule_test:
      - { eval_time: 3m, alertname: QuorateReplicaTooOld, exp_alerts: [] }
      - eval_time: 6m
        alertname: QuorateReplicaTooOld
        exp_alerts:
          - exp_labels: { id: qemu/100, severity: warning }
            exp_annotations: { summary: "The newest replica of qemu/100 is older than its max-loss" }

  - name: backups of 100 stop, 101 never has one, 102 has no job
    interval: 5m
    input_series:
      - series: 'pve_guest_info{id="qemu/100",name="vm",node="a",instance="a"}'
        values: 1x330
      - series: 'pve_guest_info{id="qemu/101",name="vm",node="a",instance="a"}'
        values: 1x330
      - series: 'pve_guest_info{id="qemu/102",name="vm",node="a",instance="a"}'
        values: 1x330
      - series: 'quorate_backup_last_success_timestamp_seconds{id="qemu/100",instance="a"}'
        values: 1x330
      - series: 'quorate_backup_last_success_timestamp_seconds{id="qemu/102",instance="a"}'
        values: 1x330
      - series: 'pve_not_backed_up_info{id="qemu/102",instance="a"}'
        values: 1x330
      - series: 'pve_not_backed_up_total{id="cluster/lab",instance="a"}'
        values: 1x330
    alert_rule_test:
      - { eval_time: 23h, alertname: QuorateBackupTooOld, exp_alerts: [] }
      - { eval_time: 23h, alertname: QuorateBackupNeverSucceeded, exp_alerts: [] }
      - { eval_time: 23h, alertname: QuorateNoBackupJob, exp_alerts: [] }
      - eval_time: 27h
        alertname: QuorateBackupTooOld
        exp_alerts:
          - exp_labels: { id: qemu/100, severity: warning }
            exp_annotations: { summary: "The last successful backup of qemu/100 is more than 26 hours old" }
      - eval_time: 27h
        alertname: QuorateBackupNeverSucceeded
        exp_alerts:
          - exp_labels: { id: qemu/101, severity: warning }
            exp_annotations: { summary: "A backup job selects qemu/101, but none has succeeded" }
      - eval_time: 27h
        alertname: QuorateNoBackupJob
        exp_alerts:
          - exp_labels: { id: cluster/lab, severity: info }
            exp_annotations: { summary: "VMs of cluster/lab that no backup job selects: 1" }

  - name: a certificate has 30 days and 5 minutes left, then is replaced by one with 6 days
    interval: 1m
    input_series:
      - series: 'quorate_certificate_expiry_timestamp_seconds{id="node/a",filename="pve-ssl.pem",instance="a"}'
        values: 2592300x9 518400x5
    alert_rule_test:
      - { eval_time: 4m, alertname: QuorateCertificateExpires, exp_alerts: [] }
      - { eval_time: 7m, alertname: QuorateCertificateExpiresSoon, exp_alerts: [] }
      - eval_time: 7m
        alertname: QuorateCertificateExpires
        exp_alerts:
          - exp_labels: { id: node/a, filename: pve-ssl.pem, severity: warning }
            exp_annotations: { summary: "pve-ssl.pem of node/a expires within 30 days" }
      - eval_time: 12m
        alertname: QuorateCertificateExpiresSoon
        exp_alerts:
          - exp_labels: { id: node/a, filename: pve-ssl.pem, severity: critical }
            exp_annotations: { summary: "pve-ssl.pem of node/a expires within 7 days" }

  - name: a target does not accept its events
    interval: 1m
    input_series:
      - series: 'quorate_notifications_pending{id="cluster/lab",target="ops",instance="a"}'
        values: 0 2x40
    alert_rule_test:
      - { eval_time: 20m, alertname: QuorateNotificationsStuck, exp_alerts: [] }
      - eval_time: 35m
        alertname: QuorateNotificationsStuck
        exp_alerts:
          - exp_labels: { id: cluster/lab, target: ops, severity: warning }
            exp_annotations: { summary: "Notification target ops has had undelivered events for 30 minutes" }
