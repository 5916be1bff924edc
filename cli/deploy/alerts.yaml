# Prometheus alert rules for one cluster. Add this file to `rule_files`, and scrape every peer (`up --monitor`).
# Put the address of your copy of the manual before each `runbook_url`.
# With several clusters, add the label that tells them apart to each `by`.
groups:
  - name: grapevine
    rules:
      - alert: GrapevinePeerDown
        expr: min by (peer, name) (grapevine_peer_up) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Peer {{ $labels.name }} is down.'
          runbook_url: docs/operate/troubleshooting.md#a-peer-is-down
      # The other rules need a peer that reports. These two fire when one peer, or all, have stopped doing so.
      - alert: GrapevinePeerSilent
        expr: max by (id) (max_over_time(grapevine_info[1h])) unless max by (id) (grapevine_info)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Peer {{ $labels.id }} no longer reports metrics.'
          runbook_url: docs/operate/troubleshooting.md#a-peer-is-down
      - alert: GrapevineClusterSilent
        expr: absent(grapevine_info)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'No peer reports metrics.'
          runbook_url: docs/operate/troubleshooting.md#a-peer-is-down
      - alert: GrapevineUnderReplicated
        expr: max by (kind) (grapevine_under_replicated) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} objects of the kind {{ $labels.kind }} lack replicas.'
          runbook_url: docs/operate/troubleshooting.md#a-peer-is-down
      - alert: GrapevineNoMajority
        expr: >-
          min by (log) (grapevine_log_offline_partitions) > 0
          or min by (queue) (grapevine_queue_offline) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.log }}{{ $labels.queue }} has no leader.'
          runbook_url: docs/operate/troubleshooting.md#nomajority
      - alert: GrapevineDiskBlocksPublishers
        expr: max by (peer, name) (grapevine_peer_blocked{reason="disk"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Peer {{ $labels.name }} blocks publishers for lack of disk space.'
          runbook_url: docs/operate/troubleshooting.md#the-disk-fills-up
      - alert: GrapevineDiskLow
        expr: grapevine_disk_free_bytes < 4 * grapevine_disk_watermark_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left.'
          runbook_url: docs/operate/troubleshooting.md#the-disk-fills-up
      - alert: GrapevineDiskFillsSoon
        expr: predict_linear(grapevine_disk_free_bytes[1h], 6 * 3600) < grapevine_disk_watermark_bytes
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: 'The disk of {{ $labels.instance }} will reach its watermark within six hours.'
          runbook_url: docs/operate/troubleshooting.md#the-disk-fills-up
      - alert: GrapevineMemoryBlocksPublishers
        expr: max by (peer, name) (grapevine_peer_blocked{reason="memory"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Peer {{ $labels.name }} blocks publishers for lack of memory.'
          runbook_url: docs/operate/troubleshooting.md#a-resource-runs-out
      - alert: GrapevineResourceRunsOut
        expr: grapevine_resource_used / grapevine_resource_limit >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its {{ $labels.resource }}.'
          runbook_url: docs/operate/troubleshooting.md#a-resource-runs-out
      - alert: GrapevineQuotaRunsOut
        expr: max by (kind, name, limit) (grapevine_quota_used / grapevine_quota_limit) >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The {{ $labels.kind }} {{ $labels.name }} uses {{ $value | humanizePercentage }} of {{ $labels.limit }}.'
          runbook_url: docs/operate/troubleshooting.md#a-quota-runs-out
      - alert: GrapevineCertificateExpires
        expr: grapevine_expiry_timestamp_seconds{kind="certificate"} - time() < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The certificate {{ $labels.name }} expires within 14 days.'
          runbook_url: docs/operate/troubleshooting.md#a-certificate-or-an-invite-expires
      - alert: GrapevineInviteExpires
        expr: grapevine_expiry_timestamp_seconds{kind="invite"} - time() < 3600
        for: 1m
        labels: { severity: info }
        annotations:
          summary: 'An invite of {{ $labels.instance }} expires within an hour.'
          runbook_url: docs/operate/troubleshooting.md#a-certificate-or-an-invite-expires
      - alert: GrapevineQueueWithoutConsumer
        expr: >-
          max by (queue) (grapevine_queue_oldest_age_seconds) > 300
          and max by (queue) (grapevine_queue_consumers) == 0
          unless max by (queue) (grapevine_queue_holds_dead_letters)
          unless max by (queue) (grapevine_queue_linked)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Queue {{ $labels.queue }} has a backlog and no consumer.'
          runbook_url: docs/operate/troubleshooting.md#a-backlog-has-no-consumer
      - alert: GrapevineQueueStuck
        expr: >-
          max by (queue) (grapevine_queue_oldest_age_seconds) > 300
          and max by (queue) (grapevine_queue_consumers) > 0
          unless max by (queue) (grapevine_queue_linked)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The oldest message of queue {{ $labels.queue }} has waited for {{ $value | humanizeDuration }}.'
          runbook_url: docs/operate/troubleshooting.md#consumers-are-stuck-or-too-slow
      - alert: GrapevineGroupLags
        expr: >-
          max by (topic, group) (grapevine_group_oldest_age_seconds) > 300
          or max by (log, group) (grapevine_log_group_oldest_age_seconds) > 300
          or max by (topic, subscription) (grapevine_subscription_oldest_age_seconds) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.group }}{{ $labels.subscription }} is {{ $value | humanizeDuration }} behind on {{ $labels.topic }}{{ $labels.log }}.'
          runbook_url: docs/operate/troubleshooting.md#consumers-are-stuck-or-too-slow
      - alert: GrapevineQueueNearlyFull
        expr: max by (queue) (grapevine_queue_records{state="ready"}) / max by (queue) (grapevine_queue_max_length) >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Queue {{ $labels.queue }} is {{ $value | humanizePercentage }} full.'
          runbook_url: docs/operate/troubleshooting.md#a-queue-is-nearly-full
      - alert: GrapevineDeadLetters
        expr: max by (queue) (grapevine_queue_dead_letters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Queue {{ $labels.queue }} has {{ $value }} dead letters.'
          runbook_url: docs/operate/troubleshooting.md#a-queue-has-dead-letters
      - alert: GrapevineSessionAbandoned
        expr: max by (vhost, session) (grapevine_session_oldest_age_seconds) > 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Messages have waited for session {{ $labels.session }} for more than a day.'
          runbook_url: docs/operate/troubleshooting.md#a-session-is-abandoned
      # An offline site raises no alert. For a site that must stay online, add a rule on grapevine_link_state.
      - alert: GrapevineLinkStuck
        expr: >-
          max by (link) (grapevine_link_stuck) == 1
          or max by (link) (grapevine_link_missed_records > 0
          unless grapevine_link_missed_records == grapevine_link_missed_records offset 30m)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Link {{ $labels.link }} is stuck, or has missed records.'
          runbook_url: docs/operate/troubleshooting.md#a-link-is-stuck
      - alert: GrapevineSevereEvent
        expr: increase(grapevine_events_total{type=~"damage-lost|fork|identity-shared|storage-failed"}[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has reported {{ $labels.type }}.'
          runbook_url: docs/operate/troubleshooting.md#a-peer-reports-an-event
      - alert: GrapevineWarningEvent
        expr: increase(grapevine_events_total{type=~"damage-found|file-refused|limit-reached|task-failed|topic-full"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has reported {{ $labels.type }}.'
          runbook_url: docs/operate/troubleshooting.md#a-peer-reports-an-event
