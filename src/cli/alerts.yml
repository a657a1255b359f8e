# Alerting rules for Prometheus. They use the metrics that nodes show at /metrics, and expect the job name "quorate". The annotation
# `action` is the first step for the operator.
groups:
  - name: quorate
    rules:
      - alert: QuorateNodeDown
        expr: up{job="quorate"} == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer. As long as a majority does, nothing else is lost."
          action: "Run `quorate status`. Start the node again, or replace it with `quorate node replace`."
      - alert: QuorateNoLeader
        expr: quorate_raft_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader: it takes no writes, and no reads but at level follower."
          action: "Start nodes until a majority answers. If that is impossible, see `quorate recover --help`."
      - alert: QuorateNoQuorum
        expr: quorate_raft_last_quorum_ack_age_seconds > 10
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} leads and has not heard from a majority for {{ $value }} s."
          action: "Start nodes until a majority answers. If that is impossible, see `quorate recover --help`."
      - alert: QuorateNoProgress
        expr: quorate_problems{cause=~"disk_hangs|apply_stalls|commit_stalls|replication_stalls|forwarding_fails"} == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} answers, but serves no writes: {{ $labels.cause }}."
          action: "Run `quorate status`, which describes the problem. Check the disk, the firewall and the MTU of that machine."
      - alert: QuorateZoneCritical
        expr: quorate_zone_critical == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The loss of zone {{ $labels.zone }} would stop writes."
          action: "Run `quorate status`. Repair the failed voters, or move voters to other zones."
      - alert: QuorateSettingsDiffer
        expr: quorate_alarms{kind="settings_differ"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The members of the cluster of {{ $labels.instance }} differ in a setting that should be equal."
          action: "Run `quorate status`, which names the setting and its values."
      - alert: QuorateLogLinesLost
        expr: increase(quorate_log_lines_lost_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The standard error of {{ $labels.instance }} does not accept all lines of its log."
          action: "Check the program or the disk that takes the log."
      - alert: QuoratePeerSilent
        expr: quorate_replication_last_ack_age_seconds > 30
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.peer }} has not answered its leader for {{ $value }} s: the cluster can lose one less."
          action: "Run `quorate status`. Start the node again, or replace it with `quorate node replace`."
      - alert: QuoratePeerLags
        expr: quorate_replication_lag_entries > 100000
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.peer }} lacks {{ $value }} entries of the log and does not catch up."
          action: "Check the disk and the network of that node."
      - alert: QuorateLeaderChanges
        expr: increase(quorate_raft_leader_changes_total[15m]) > 4
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} saw over 4 new leaders in 15 minutes: look at its disk, its network and its CPU."
          action: "Check network, CPU and disk of the nodes."
      - alert: QuoratePeerSlow
        expr: histogram_quantile(0.99, rate(quorate_peer_rtt_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One of a hundred heartbeats of {{ $labels.instance }} takes node {{ $labels.peer }} over {{ $value }} s to answer."
          action: "Check network, CPU and disk of the nodes."
      - alert: QuorateCommitsSlow
        expr: histogram_quantile(0.99, rate(quorate_write_stage_seconds_bucket{stage="commit"}[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One of a hundred log entries takes {{ $labels.instance }} over {{ $value }} s to commit and apply."
          action: "Check the disk."
      - alert: QuorateImbalance
        expr: quorate_ledger_imbalance > 0
        labels: { severity: critical }
        annotations:
          summary: "Debits and credits of {{ $value }} ledgers differ on {{ $labels.instance }}: its memory is wrong. Restart it, test its memory."
          action: "Test the memory of that machine."
      - alert: QuorateStatesDiffer
        expr: quorate_consistency_nodes{agreement="disputed"} > 0
        labels: { severity: critical }
        annotations:
          summary: "No majority has the same state, as {{ $labels.instance }} sees it: no writes are taken. Memory, or a bug."
          action: "Compare the nodes with GET /v1/cluster/consistency, and test the memory of those that differ."
      # A node that differs from a majority, or finds damage, ends at once and counts from 0 again. What it set aside stays.
      - alert: QuorateDamageFound
        expr: quorate_state_set_aside > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} had a wrong state and got another. Look at disk and memory, then delete its state.damaged-N."
          action: "Test disk and memory of that machine."
      - alert: QuorateDiskLow
        expr: quorate_disk_room{room="low"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} has little room. If no voter has more, only deletes are accepted."
          action: "Free some space, or enlarge the disk. Deleted keys free their space after a few minutes."
      - alert: QuorateDiskFull
        expr: quorate_disk_room{room="full"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} has no room: it takes nothing, until there is some."
          action: "Free some space, or enlarge the disk. The node then resumes by itself."
      - alert: QuorateDiskFillsUp
        expr: predict_linear(quorate_disk_free_bytes[6h], 24 * 3600) < 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "At this rate the disk of {{ $labels.instance }} is full within a day."
          action: "Enlarge the disk, move period files away, or keep fewer old changes (`quorate history set`)."
      - alert: QuorateCutLate
        expr: quorate_history_backlog_bytes > 4 * 2^30
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The journal of {{ $labels.instance }} has {{ $value }} bytes of old changes that should have left it."
          action: "Look for `cannot close` in the log of the node. After an upgrade, run `quorate upgrade finish`."
      - alert: QuorateWipeLate
        expr: quorate_wipe_late == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Erased personal values should have left the nodes and the backups of {{ $labels.instance }} by now."
          action: "Run `quorate wipe status`, which names the place."
      - alert: QuorateMemoryHigh
        expr: process_resident_memory_bytes > quorate_memory_budget_bytes or process_resident_memory_bytes > 0.9 * quorate_memory_limit_bytes
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value }} bytes, which is above its budget or near its limit."
          action: "Raise the memory limit, or lower the caches that are set. `quorate config show` prints the budget and its parts."
      - alert: QuorateSyncsSlow
        expr: histogram_quantile(0.99, rate(quorate_log_fsync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One of a hundred syncs of {{ $labels.instance }} takes over {{ $value }} s: writes wait for that disk."
          action: "Check the disk."
      - alert: QuorateDiskHangs
        # Without a `for`: at flush_abort, 10 s by default, the node ends.
        expr: quorate_log_oldest_unflushed_seconds > 2
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} has not taken a write for {{ $value }} s."
          action: "Check the disk. The node ends after flush_abort (10 seconds) without a completed write."
      - alert: QuorateSnapshotsFail
        expr: increase(quorate_snapshots_failed_total[1h]) > 2
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot make snapshots: its log grows."
          action: "Read the log of the node."
      - alert: QuorateBackupsFail
        expr: quorate_backup_failing == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use its backup target."
          action: "Run `quorate status`, which names the reason."
      - alert: QuorateBackupOld
        # A restarted node knows no age until it reaches its target. The last one counts until QuorateBackupsEnded fires.
        expr: last_over_time(quorate_backup_age_seconds[10m]) > 300
        labels: { severity: critical }
        annotations:
          summary: "A restore would lose the writes of {{ $value | humanizeDuration }}, as {{ $labels.instance }} sees it."
          action: "Run `quorate status` and `quorate backup list`. Meanwhile, `quorate backup save` makes a backup elsewhere."
      - alert: QuorateBackupsEnded
        expr: quorate_backup_failing == 1 unless quorate_backup_age_seconds
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} can neither make backups nor find any."
          action: "Run `quorate status`, which names the reason. If the backups were ended on purpose, run `quorate backup forget`."
      - alert: QuorateBackupMissing
        expr: quorate_backup_failing unless quorate_backup_age_seconds
        for: 1h
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} finds no complete backup in its target."
          action: "Run `quorate status`, and check that all nodes reach the same target."
      - alert: QuorateBackupGap
        expr: increase(quorate_backup_gaps_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has purged log entries before their upload, so some moments cannot be restored."
          action: "A full backup follows by itself. If this repeats, use a faster target, or raise backup_backlog_bytes_max."
      - alert: QuorateScrubLate
        expr: increase(quorate_scrub_rounds_total[7d]) == 0 and quorate_scrub_rounds_total offset 7d >= 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not read its files through for a week."
          action: "Read the log of the node."
      - alert: QuorateClocksDiffer
        expr: increase(quorate_clock_disputes_total[15m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from those of most voters."
          action: "Synchronise the clocks of all nodes."
      - alert: QuorateOverloaded
        expr: |
          sum by (instance) (rate(quorate_overload_rejections_total[5m]))
            > 0.05 * sum by (instance) (rate(quorate_http_requests_total[5m]))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses over 5 % of the requests, because there are more than it can do."
          action: "Reduce the load, or add CPU and faster disks."
      - alert: QuorateOutcomesUnknown
        expr: rate(quorate_proposals_total{outcome="unknown"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Clients of {{ $labels.instance }} do not learn in time what became of {{ $value }} writes a second."
          action: "Reduce the load, or add CPU and faster disks."
      - alert: QuorateIdempotencyKeysNearlyAll
        expr: quorate_idempotency_keys > 0.9 * 16777216
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} idempotency keys are held; beyond 16,777,216 writes with new ones are refused."
          action: "Use fewer keys. Each is held for at least 24 hours."
      - alert: QuorateCertificateExpires
        expr: quorate_certificate_valid_seconds < 14 * 24 * 3600
        labels: { severity: warning }
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. `quorate certs` creates a new one."
          action: "Create new certificates with `quorate certs`; etcd_tls_cert comes from its own authority. A node that restarts with an expired one cannot return."
      # Once it has expired, Prometheus may no longer reach the node.
      - alert: QuorateCertificateExpiresNow
        expr: quorate_certificate_valid_seconds < 2 * 24 * 3600
        labels: { severity: critical }
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. Then nobody can connect to the node."
          action: "Create new certificates with `quorate certs`; etcd_tls_cert comes from its own authority. A node that restarts with an expired one cannot return."
      # All nodes report the same tokens. The alert goes on after the end, because the programs then fail.
      - alert: QuorateTokenExpires
        expr: min by (job, token) (quorate_token_valid_seconds) < 7 * 24 * 3600
        labels: { severity: warning }
        annotations:
          summary: "The token {{ $labels.token }} is valid for {{ $value | humanizeDuration }}. Then its programs are refused."
          action: "Run `quorate token rotate` with `--valid-for` and `--overlap`, and replace the token file. Revoke a token that nobody uses."
