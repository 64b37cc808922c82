# Prometheus alert rules for a Quorate cluster. Copy this file to the Prometheus server and list it in `rule_files`.
#
# Every node serves the metrics of the whole cluster. The rules drop the `instance` label, so scraping all nodes
# raises each alert once. Give each cluster its own `job`, or another label of its own.
groups:
  - name: quorate
    rules:
      - alert: QuorateNoQuorum
        expr: max without (instance) (pve_up{id=~"cluster/.+"}) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No scraped node of {{ $labels.id }} has quorum"

      - alert: QuorateQuorumAtRisk
        expr: >-
          max without (instance) (quorate_quorum_votes - quorate_quorum_needed_votes) == 0
          and max without (instance) (quorate_quorum_votes) < max without (instance) (quorate_quorum_expected_votes)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.id }} loses quorum if one more node fails"

      - alert: QuorateNodeOffline
        expr: >-
          max without (instance) (pve_up{id=~"node/.+"} and on (job, instance) (pve_up{id=~"cluster/.+"} == 1)) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.id }} is not part of the quorate partition"

      - alert: QuorateNoRedundancy
        expr: max without (instance) (quorate_ha_tolerated_node_failures) < 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "HA cannot absorb the loss of one node of {{ $labels.id }}"

      - alert: QuorateRecoveryHeld
        expr: max without (instance) (quorate_ha_recovery_held) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "HA cannot recover {{ $labels.id }}"

      - alert: QuorateReplicaTooOld
        expr: >-
          min without (instance, node) (quorate_replica_age_seconds)
          > max without (instance) (quorate_replica_max_loss_seconds)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The newest replica of {{ $labels.id }} is older than its max-loss"

      # For daily backups: one run was missed.
      - alert: QuorateBackupTooOld
        expr: >-
          time() - max without (instance) (quorate_backup_last_success_timestamp_seconds) > 26 * 3600
          unless max without (instance) (pve_not_backed_up_info)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The last successful backup of {{ $labels.id }} is more than 26 hours old"

      - alert: QuorateBackupNeverSucceeded
        expr: >-
          max without (instance, name, node, tags, template, type) (pve_guest_info)
          unless max without (instance) (quorate_backup_last_success_timestamp_seconds)
          unless max without (instance) (pve_not_backed_up_info)
        for: 26h
        labels: { severity: warning }
        annotations:
          summary: "A backup job selects {{ $labels.id }}, but none has succeeded"

      - alert: QuorateNoBackupJob
        expr: max without (instance) (pve_not_backed_up_total) > 0
        for: 24h
        labels: { severity: info }
        annotations:
          summary: "VMs of {{ $labels.id }} that no backup job selects: {{ $value }}"

      - alert: QuorateCertificateExpires
        expr: min without (instance) (quorate_certificate_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.filename }} of {{ $labels.id }} expires within 30 days"

      - alert: QuorateCertificateExpiresSoon
        expr: min without (instance) (quorate_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.filename }} of {{ $labels.id }} expires within 7 days"

      - alert: QuorateNotificationsStuck
        expr: max without (instance) (quorate_notifications_pending) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Notification target {{ $labels.target }} has had undelivered events for 30 minutes"
