# Prometheus alert rules for a Polder cluster, scraped as job "polder". docs/operations/monitoring.md says what to do about each.
groups:
  - name: polder
    rules:
      - alert: PolderMemberDown
        expr: up{job="polder"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      - alert: PolderMetricsAbsent
        expr: absent(up{job="polder"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus knows no member of the job polder, so no other alert can fire"
      - alert: PolderNoLeader
        expr: etcd_server_has_leader{job="polder"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader: it serves no writes and no linearizable reads"
      - alert: PolderCorrupt
        expr: polder_corrupt_alarms{job="polder"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows of {{ $value }} CORRUPT alarms: a store is damaged, or the members' hashes differ"
      - alert: PolderLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total{job="polder"}[15m]) > 4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value }} leader changes in 15 minutes"
      - alert: PolderMemberBehind
        expr: >
          scalar(max(etcd_server_proposals_committed_total{job="polder"}))
          - etcd_server_proposals_applied_total{job="polder"} > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} entries behind"
      - alert: PolderProposalsFail
        expr: rate(etcd_server_proposals_failed_total{job="polder"}[5m]) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} proposals a second fail at {{ $labels.instance }}"
      - alert: PolderSlowRequests
        expr: >
          histogram_quantile(0.99, sum by (instance, kind, le)
          (rate(polder_request_seconds_bucket{job="polder"}[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "the slowest hundredth of {{ $labels.kind }}s takes {{ $value }} s at {{ $labels.instance }}"
      - alert: PolderSlowLogDisk
        expr: >
          histogram_quantile(0.99, sum by (instance, le)
          (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="polder"}[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "syncing the log takes {{ $value }} s (p99) at {{ $labels.instance }}"
      - alert: PolderSlowStoreDisk
        expr: >
          histogram_quantile(0.99, sum by (instance, le)
          (rate(etcd_disk_backend_commit_duration_seconds_bucket{job="polder"}[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "a commit of the store takes {{ $value }} s (p99) at {{ $labels.instance }}"
      - alert: PolderQuotaNear
        expr: (polder_data_bytes{job="polder"} + polder_registers_log_bytes{job="polder"}) / etcd_server_quota_backend_bytes{job="polder"} > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "the data of {{ $labels.instance }} takes {{ $value | humanizePercentage }} of its quota"
      - alert: PolderNoSpace
        expr: polder_no_space{job="polder"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is out of space and rejects writes"
      - alert: PolderRegistersFailed
        expr: polder_registers_failed{job="polder"} == 1
        labels: { severity: critical }
        annotations:
          summary: "the registers of {{ $labels.instance }} have failed; its store goes on"
      - alert: PolderRegistersNearlyFull
        expr: polder_registers_full_ratio{job="polder"} >= 0.8 and polder_registers_records{job="polder"} > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "the registers of {{ $labels.instance }} are {{ $value | humanizePercentage }} full, and reject values at 100%"
      - alert: PolderRegistersAway
        expr: polder_registers_peers_away{job="polder"} > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not heard {{ $value }} members' registers for an hour"
      - alert: PolderWrongClock
        expr: polder_registers_clock_wrong{job="polder"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "the clock of {{ $labels.instance }} is wrong, so its registers reject requests"
      - alert: PolderSlowPeers
        expr: >
          histogram_quantile(0.99, sum by (instance, To, le)
          (rate(etcd_network_peer_round_trip_time_seconds_bucket{job="polder"}[5m]))) > 0.15
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} to peer {{ $labels.To }} takes {{ $value }} s (p99)"
      - alert: PolderPeerCutOff
        expr: etcd_network_active_peers{job="polder"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no connection with peer {{ $labels.Remote }}"
      - alert: PolderLinkBroken
        expr: max_over_time(polder_peer_relays{job="polder"}[2m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reaches peer {{ $labels.To }} only through other members"
      - alert: PolderMemberSlow
        expr: avg_over_time(polder_member_slow{job="polder"}[2m]) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is far slower than another member: see polder status"
      - alert: PolderEventLoopBusy
        expr: rate(polder_event_loop_busy_seconds_total{job="polder"}[5m]) > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no time left: elections may follow"
      - alert: PolderClientLimit
        expr: >
          polder_client_connections{job="polder"} / polder_client_connections_max{job="polder"} > 0.8
          or etcd_debugging_mvcc_watcher_total{job="polder"} / polder_watches_max{job="polder"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the client connections or watches that it allows"
      - alert: PolderCertificateExpires
        expr: polder_certificate_expires_seconds{job="polder"} - time() < 21 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "the certificate of {{ $labels.instance }} for {{ $labels.port }} expires in {{ $value | humanizeDuration }}"
      - alert: PolderFilesRunOut
        expr: process_open_fds{job="polder"} / process_max_fds{job="polder"} > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the files it may open"
