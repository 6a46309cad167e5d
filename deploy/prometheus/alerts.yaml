# Each runbook_url is a path in the repository. Replace `deploy/runbook.md` with the address of your copy.
groups:
  - name: kimberlite
    rules:
      - alert: KimberliteNoPrimary
        # vector(0) covers the case in which all nodes are down and the sum is empty.
        expr: (sum(kimberlite_replica_is_primary * on (instance) kimberlite_replica_status{status="normal"}) or vector(0)) < 1
        for: 10s
        labels: { severity: page }
        annotations:
          summary: "No primary: writes and linearizable reads wait"
          runbook_url: deploy/runbook.md#no-primary
      - alert: KimberliteNoMajority
        # An isolated primary keeps its role, so KimberliteNoPrimary stays silent. A node of protocol version 1 does not
        # report quorum contact; use its clock offset instead, which is absent without a majority.
        expr: absent((kimberlite_replica_has_quorum or on (instance) (0 * kimberlite_clock_offset_seconds + 1)) == 1)
        for: 10s
        labels: { severity: page }
        annotations:
          summary: "No replica is in contact with a quorum: writes wait"
          runbook_url: deploy/runbook.md#no-primary
      - alert: KimberliteCannotCommit
        # The second part leaves out a deposed primary while a node of protocol version 1 leads a later view.
        expr: >-
          max(kimberlite_cluster_can_commit and on (instance) kimberlite_replica_is_primary == 1) == 0
          unless on () (topk(1, kimberlite_replica_view and on (instance) kimberlite_replica_is_primary == 1)
            unless on (instance) kimberlite_cluster_can_commit)
        for: 15s
        labels: { severity: page }
        annotations:
          summary: "The primary cannot commit writes; `kimberlite status` shows the cause"
          runbook_url: deploy/runbook.md#writes-are-refused
      - alert: KimberliteNoRedundancy
        expr: kimberlite_cluster_can_lose == 0 and kimberlite_cluster_can_commit == 1 and kimberlite_cluster_voters > 2
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "One more failure can stop writes; `kimberlite status` shows which replica or link is missing"
          runbook_url: deploy/runbook.md#lost-node
      - alert: KimberliteOutOfSync
        expr: kimberlite_replica_has_quorum * kimberlite_replica_caught_up == 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is isolated or is not catching up; see its /readyz"
          runbook_url: deploy/runbook.md#a-replica-is-behind
      - alert: KimberliteWarning
        expr: kimberlite_warning{code!~"archiver?-.+|certificate-expiring|public-certificate-.+|.+-reload-failed|provider-keys-.+|timers-retrying|timers-failed|old-copy|log-conflict|protocol-held|cluster-replaced"} == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}; `kimberlite status` names the fix"
          runbook_url: deploy/runbook.md#warnings
      - alert: KimberliteOldCopy
        expr: kimberlite_warning{code="old-copy"} == 1
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has started from an old copy of its data directory"
          runbook_url: deploy/runbook.md#old-copy
      - alert: KimberliteLogConflict
        expr: kimberlite_warning{code="log-conflict"} == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} and a peer have conflicting logs, so acknowledged writes may be missing"
          runbook_url: deploy/runbook.md#conflicting-logs
      - alert: KimberliteCertificateExpiring
        # A node warns for the last 30 days, or for the last quarter of a shorter lifetime.
        expr: kimberlite_warning{code="certificate-expiring"} == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "The certificate or CA of {{ $labels.instance }} is due for renewal"
          runbook_url: deploy/runbook.md#certificate-expiry
      - alert: KimberliteCertificateExpiryImminent
        # Requiring the warning spares short-lived certificates that are renewed on time.
        expr: >-
          kimberlite_tls_certificate_expiry_timestamp_seconds - time() < 3 * 86400
          and on (instance) kimberlite_warning{code="certificate-expiring"} == 1
        labels: { severity: page }
        annotations:
          summary: "The certificate or CA of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook_url: deploy/runbook.md#certificate-expiry
      - alert: KimberlitePublicRenewalFailing
        # With a host down, a few attempts may fail by chance.
        expr: count(kimberlite_warning{code="public-certificate-failing"} == 1)
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The public certificate cannot be renewed; `kimberlite status` gives the CA's reason"
          runbook_url: deploy/runbook.md#the-public-certificate
      - alert: KimberlitePublicCertificateUrgent
        # A node warns of the expiry for the last sixth of the lifetime, however short that is.
        expr: count by (code) (kimberlite_warning{code=~"public-certificate-(missing|expiring)"} == 1)
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "A node reports {{ $labels.code }}; `kimberlite status` gives the CA's reason"
          runbook_url: deploy/runbook.md#the-public-certificate
      - alert: KimberliteReloadFailed
        expr: kimberlite_warning{code=~".+-reload-failed"} == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }} and may not start again"
          runbook_url: deploy/runbook.md#failed-reload
      - alert: KimberliteFunctionFailing
        # A rejection is the function's own answer, and does not count.
        expr: sum by (function) (increase(kimberlite_function_runs_total{outcome="failed"}[5m])) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The function {{ $labels.function }} keeps failing; the nodes log the source line"
          runbook_url: deploy/runbook.md#a-function-fails
      - alert: KimberliteFunctionsDiffer
        # Fires unless the most common module runs on every node that is up.
        expr: max(count by (hash) (kimberlite_functions_module)) < count(kimberlite_replica_up)
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The nodes run different modules of functions, or one has none"
          runbook_url: deploy/runbook.md#a-function-fails
      - alert: KimberliteTimersRetrying
        # Every node reports the same timers. A rollout ends the retries sooner than this.
        expr: max(kimberlite_timers_retrying) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} timers wait for a mutation that is missing or failing, and give up after 24 hours"
          runbook_url: deploy/runbook.md#timers-are-retried
      - alert: KimberliteTimersFailed
        expr: max(kimberlite_timers_failed) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} timers have failed, and can be retried for a week"
          runbook_url: deploy/runbook.md#timers-have-failed
      - alert: KimberliteActionsFailed
        expr: max(kimberlite_actions_failed) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} started actions have failed, and are removed after 30 days"
          runbook_url: deploy/runbook.md#started-actions-fail-or-wait
      - alert: KimberliteActionsOverdue
        expr: max(kimberlite_actions_overdue_seconds) > 300
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "A started action has been due for {{ $value | humanizeDuration }} without an attempt"
          runbook_url: deploy/runbook.md#started-actions-fail-or-wait
      - alert: KimberliteProviderKeysStale
        expr: kimberlite_warning{code="provider-keys-stale"} == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot fetch the identity provider's keys, and uses the previous ones"
          runbook_url: deploy/runbook.md#the-identity-provider-is-unreachable
      - alert: KimberliteProviderKeysExpiring
        expr: >-
          kimberlite_provider_keys_expiry_timestamp_seconds - time() < 2 * 3600
          and on (instance) kimberlite_warning{code="provider-keys-stale"} == 1
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} stops admitting the identity provider's tokens in {{ $value | humanizeDuration }}"
          runbook_url: deploy/runbook.md#the-identity-provider-is-unreachable
      - alert: KimberliteProviderKeysMissing
        expr: kimberlite_warning{code="provider-keys-missing"} == 1
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has no keys of the identity provider, so its tokens cannot log in"
          runbook_url: deploy/runbook.md#the-identity-provider-is-unreachable
      - alert: KimberliteHeapHigh
        expr: kimberlite_heap_live_bytes / kimberlite_heap_limit_bytes > 0.55
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Data takes over 55% of the heap of {{ $labels.instance }}; growth stops at 65%"
          runbook_url: deploy/runbook.md#out-of-memory
      - alert: KimberliteNodeDown
        expr: up{job="kimberlite"} == 0 or kimberlite_replica_up == 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is down: the cluster tolerates one failure fewer"
          runbook_url: deploy/runbook.md#lost-node
      - alert: KimberliteQuarantined
        expr: kimberlite_replica_status{status="quarantined"} == 1
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} disagrees with the majority about the state"
          runbook_url: deploy/runbook.md#a-node-is-quarantined
      - alert: KimberliteNotNormal
        expr: kimberlite_replica_up == 1 unless on (instance) kimberlite_replica_status{status="normal"} == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has not been in normal status for a minute"
          runbook_url: deploy/runbook.md#a-replica-is-behind
      - alert: KimberliteBehind
        expr: scalar(max(kimberlite_replica_commit_op)) - kimberlite_replica_commit_op > 1000
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} ops behind and is not catching up"
          runbook_url: deploy/runbook.md#a-replica-is-behind
      - alert: KimberlitePeerRefused
        expr: increase(kimberlite_peer_refusals_total{reason!~"replaced|stopping"}[5m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: a peer connection was refused ({{ $labels.reason }}); see the node's log"
          runbook_url: deploy/runbook.md#peers-cannot-connect
      - alert: KimberlitePeerApart
        expr: kimberlite_peer_connected == 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has no connection to replica {{ $labels.peer }}"
          runbook_url: deploy/runbook.md#peers-cannot-connect
      - alert: KimberliteClockOff
        expr: abs(kimberlite_clock_offset_seconds) > 0.25
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value }} s off"
          runbook_url: deploy/runbook.md#clocks
      - alert: KimberliteClockAlone
        # A node reports no offset once its clock differs from the majority by a second or more.
        expr: kimberlite_replica_up == 1 unless on (instance) kimberlite_clock_offset_seconds
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "The clock of {{ $labels.instance }} does not agree with a majority"
          runbook_url: deploy/runbook.md#clocks
      - alert: KimberliteClockJumped
        # A restart of a majority would adopt the jump, and log time cannot go back.
        expr: kimberlite_clock_jump_seconds >= 60
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is ignoring a clock jump of {{ $value }} s"
          runbook_url: deploy/runbook.md#clocks
      - alert: KimberliteClockStepped
        expr: kimberlite_clock_jump_seconds > 0 < 60
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is ignoring a clock step of {{ $value }} s"
          runbook_url: deploy/runbook.md#clocks
      - alert: KimberliteLogTimeAhead
        expr: kimberlite_log_time_ahead_seconds > 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "Log time is {{ $value }} s ahead of the clock of {{ $labels.instance }}"
          runbook_url: deploy/runbook.md#clocks
      - alert: KimberliteDiskFillsUp
        expr: predict_linear(kimberlite_disk_spare_bytes[6h], 3 * 86400) < 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is projected to have no disk space for new data within three days"
          runbook_url: deploy/runbook.md#full-disk
      - alert: KimberliteDiskNearlyFull
        expr: kimberlite_disk_spare_bytes == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has only its reserve of disk space left; growth stops when no majority has more"
          runbook_url: deploy/runbook.md#full-disk
      - alert: KimberliteCacheMisses
        expr: rate(kimberlite_segment_read_seconds_total[5m]) > 0.25
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} spends {{ $value | humanizePercentage }} of its time reading data that is not cached"
          runbook_url: deploy/runbook.md#cache-misses
      - alert: KimberliteDamage
        expr: kimberlite_damage_found_total - kimberlite_damage_repaired_total > 0
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has damage on its disk that is not being repaired"
          runbook_url: deploy/runbook.md#damage-on-a-disk
      - alert: KimberliteDiskFull
        expr: kimberlite_disk_full == 1
        for: 10s
        labels: { severity: page }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full: free space so that it can accept writes"
          runbook_url: deploy/runbook.md#full-disk
      - alert: KimberliteDiskLow
        expr: kimberlite_disk_low == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has too little disk space for its next log file and checkpoint"
          runbook_url: deploy/runbook.md#full-disk
      - alert: KimberliteEventLoopLag
        expr: nodejs_eventloop_lag_p99_seconds{job="kimberlite"} > 0.2
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is short of CPU: heartbeats will be late"
          runbook_url: deploy/runbook.md#slow-requests
      - alert: KimberliteBudgetHigh
        expr: max(kimberlite_state_bytes / kimberlite_state_budget_bytes) > 0.8 <= 0.95
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The state takes {{ $value | humanizePercentage }} of its budget"
          runbook_url: deploy/runbook.md#the-budget-is-filling
      - alert: KimberliteBudgetNearlyFull
        expr: max(kimberlite_state_bytes / kimberlite_state_budget_bytes) > 0.95
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "The state takes {{ $value | humanizePercentage }} of its budget: writes that add data will be rejected"
          runbook_url: deploy/runbook.md#the-budget-is-filling
      - alert: KimberliteBudgetFillsUp
        # The second part ignores the first import into an empty cluster.
        expr: >-
          max(predict_linear(kimberlite_state_bytes[6h], 86400) / kimberlite_state_budget_bytes) > 1
          and max(kimberlite_state_bytes / kimberlite_state_budget_bytes) > 0.5
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "The state is projected to reach its budget within a day"
          runbook_url: deploy/runbook.md#the-budget-is-filling
      - alert: KimberliteMemoryHigh
        expr: process_resident_memory_bytes{job="kimberlite"} / kimberlite_memory_limit_bytes > 0.9
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the memory of its container or machine"
          runbook_url: deploy/runbook.md#out-of-memory
      - alert: KimberliteRequestsSlow
        expr: histogram_quantile(0.99, rate(kimberlite_request_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "1% of {{ $labels.kind }}s on {{ $labels.instance }} take over {{ $value | humanizeDuration }}"
          runbook_url: deploy/runbook.md#slow-requests
      - alert: KimberliteRequestsQueued
        expr: avg_over_time(kimberlite_requests_waiting[2m]) > 1000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize }} {{ $labels.kind }}s are waiting on {{ $labels.instance }}"
          runbook_url: deploy/runbook.md#slow-requests
      - alert: KimberliteDiskSlow
        expr: histogram_quantile(0.99, rate(kimberlite_disk_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "1% of log writes on {{ $labels.instance }} take over {{ $value | humanizeDuration }}"
          runbook_url: deploy/runbook.md#slow-disk
      - alert: KimberliteDiskStalled
        # A write that never completes does not show in the histogram.
        expr: min_over_time(kimberlite_disk_writes_pending[2m]) > 0 and rate(kimberlite_disk_writes_total[2m]) == 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "The disk of {{ $labels.instance }} has stopped completing writes"
          runbook_url: deploy/runbook.md#slow-disk
      - alert: KimberlitePeerSlow
        expr: avg_over_time(kimberlite_peer_round_trip_seconds[2m]) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "A round trip from {{ $labels.instance }} to replica {{ $labels.peer }} takes {{ $value | humanizeDuration }}"
          runbook_url: deploy/runbook.md#slow-network
      - alert: KimberlitePeerQueueHigh
        # Half of the default `peerQueueBytes`.
        expr: avg_over_time(kimberlite_peer_queue_bytes[2m]) > 12 * 2^20
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize1024 }}B wait on {{ $labels.instance }} for replica {{ $labels.peer }}"
          runbook_url: deploy/runbook.md#slow-network
      - alert: KimberliteClientQueueHigh
        # Half of the default `clientQueueBytesTotal`.
        expr: avg_over_time(kimberlite_client_queue_bytes[2m]) > 128 * 2^20
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize1024 }}B wait on {{ $labels.instance }} for clients to read them"
          runbook_url: deploy/runbook.md#slow-network
      - alert: KimberliteFrequentFailovers
        expr: changes(max(kimberlite_replica_view)[15m:30s]) >= 4
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The view changed {{ $value }} times in 15 minutes"
          runbook_url: deploy/runbook.md#frequent-failovers
      - alert: KimberliteTenantMoveStuck
        # A released tenant is unavailable until its new cluster activates it.
        expr: max(kimberlite_tenant_move_seconds{phase="released"} and on (instance) kimberlite_replica_caught_up == 1) > 10
        labels: { severity: page }
        annotations:
          summary: "A tenant's move stopped at its switch {{ $value | humanizeDuration }} ago, and no cluster may be serving it"
          runbook_url: deploy/runbook.md#a-move-is-stuck
      - alert: KimberliteTenantMoveSlow
        expr: max(kimberlite_tenant_move_seconds{phase!="released"} and on (instance) kimberlite_replica_caught_up == 1) by (phase) > 7200
        labels: { severity: ticket }
        annotations:
          summary: "A tenant has been {{ $labels.phase }} for {{ $value | humanizeDuration }}"
          runbook_url: deploy/runbook.md#a-move-is-stuck
      - alert: KimberliteNoBackup
        expr: >-
          max(kimberlite_backup_taken) == 0
          unless max(max_over_time(kimberlite_backup_last_success_timestamp_seconds[7d]))
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "No backup of this cluster has been reported"
          runbook_url: deploy/runbook.md#backups-are-late
      - alert: KimberliteBackupOld
        # Assumes a daily backup, or an archiver with `--base-every` of at most the default day, and allows it two hours.
        # A replaced node does not know the time, so the rule looks back a week.
        expr: time() - max(max_over_time(kimberlite_backup_last_success_timestamp_seconds[7d])) > 26 * 3600
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The last backup succeeded {{ $value | humanizeDuration }} ago"
          runbook_url: deploy/runbook.md#backups-are-late
      - alert: KimberliteArchiveBehind
        expr: >-
          time() - max(max_over_time(kimberlite_archive_last_success_timestamp_seconds[7d])) > 300
          unless max(kimberlite_archive_retired) == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The log archive was last up to date {{ $value | humanizeDuration }} ago"
          runbook_url: deploy/runbook.md#backups-are-late
      - alert: KimberliteArchiverStopped
        expr: max(kimberlite_warning{code="archiver-stopped"}) == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "An archiver has stopped; `kimberlite status` names its archive"
          runbook_url: deploy/runbook.md#backups-are-late
      - alert: KimberliteArchiveGapAhead
        expr: max(kimberlite_warning{code="archive-hold-filling"}) == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "A node has used half of the space in which it holds the log for an archiver"
          runbook_url: deploy/runbook.md#backups-are-late
      - alert: KimberliteArchiverTokenExpiring
        expr: max(kimberlite_warning{code="archiver-token-expiring"}) == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "An archiver's token is due for renewal"
          runbook_url: deploy/runbook.md#backups-are-late
      - alert: KimberliteArchiverDegraded
        expr: max(kimberlite_warning{code=~"archiver-problem|archiver-alone|archiver-unsent"}) == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "An archiver cannot do all of its work, has no standby, or keeps unsent ops; `kimberlite status` says why"
          runbook_url: deploy/runbook.md#backups-are-late
      - alert: KimberliteClusterReplaced
        expr: max(kimberlite_warning{code="cluster-replaced"}) == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "The nodes of a cluster that a restore has replaced are running"
          runbook_url: deploy/runbook.md#a-replaced-cluster-is-running
      - alert: KimberliteArchiveDamaged
        expr: max(kimberlite_warning{code="archive-damaged"}) == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "A verification has found damage in the log archive"
          runbook_url: deploy/runbook.md#backups-are-late
      - alert: KimberliteArchiveUnverified
        expr: max(kimberlite_warning{code="archive-unverified"}) == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The verification of the log archive is overdue"
          runbook_url: deploy/runbook.md#backups-are-late
      - alert: KimberliteArchiveGap
        expr: sum(increase(kimberlite_archive_gaps_total[1h])) > 0
        labels: { severity: ticket }
        annotations:
          summary: "The log archive has a gap: positions inside it cannot be restored"
          runbook_url: deploy/runbook.md#the-archive-has-a-gap
