metrics:
  insi_build_info:
    type: gauge
    unit: none
    labels:
      version: any
      runtime: any
      node: any
  insi_service_requests_total:
    type: counter
    unit: requests
    labels:
      protocol:
        - http
        - redis
      result:
        - ok
        - failed
  insi_service_latency_seconds:
    type: histogram
    unit: seconds
    labels:
      protocol:
        - http
        - redis
  insi_http_requests_total:
    type: counter
    unit: requests
    labels:
      route: any
      status:
        - 2xx
        - 4xx
        - 5xx
  insi_http_request_duration_seconds:
    type: histogram
    unit: seconds
    labels:
      route: any
  insi_http_requests_in_flight:
    type: gauge
    unit: requests
  insi_redis_commands_total:
    type: counter
    unit: count
    labels:
      command: any
      result: any
  insi_redis_command_duration_seconds:
    type: histogram
    unit: seconds
    labels:
      result:
        - ok
        - error
      waited: any
  insi_redis_server_errors_total:
    type: counter
    unit: count
  insi_redis_blocked_clients:
    type: gauge
    unit: count
  insi_http_connections:
    type: gauge
    unit: count
    labels:
      listener: any
  insi_event_loop_busy_seconds_total:
    type: counter
    unit: seconds
  insi_logging_dropped_lines_total:
    type: counter
    unit: count
  insi_client_memory_bytes:
    type: gauge
    unit: bytes
    labels:
      kind: any
  insi_client_memory_limit_bytes:
    type: gauge
    unit: bytes
    labels:
      kind: any
  insi_tls_certificate_not_after_timestamp_seconds:
    type: gauge
    unit: seconds
  insi_tls_certificate_refused:
    type: gauge
    unit: none
  insi_service_accounts_refused:
    type: gauge
    unit: none
  insi_rate_limited_total:
    type: counter
    unit: requests
    labels:
      limiter:
        - address
        - key
      class:
        - values
        - data
        - cache
        - events
        - system
  insi_rate_token_requests_total:
    type: counter
    unit: requests
    labels:
      result:
        - answered
        - refused
        - lost
  insi_raft_role:
    type: gauge
    unit: none
    labels:
      role: any
  insi_raft_is_leader:
    type: gauge
    unit: none
  insi_raft_has_leader:
    type: gauge
    unit: none
  insi_raft_term:
    type: gauge
    unit: none
  insi_raft_commit_index:
    type: gauge
    unit: none
  insi_raft_applied_index:
    type: gauge
    unit: none
  insi_raft_last_index:
    type: gauge
    unit: none
  insi_raft_membership_index:
    type: gauge
    unit: none
  insi_raft_quarantined:
    type: gauge
    unit: none
  insi_raft_bootstrap_refused:
    type: gauge
    unit: none
  insi_raft_restoring:
    type: gauge
    unit: none
  insi_raft_members:
    type: gauge
    unit: count
    labels:
      role: any
  insi_raft_quorum_margin:
    type: gauge
    unit: count
  insi_raft_peer_lag_entries:
    type: gauge
    unit: entries
    labels:
      peer: any
  insi_raft_peer_active:
    type: gauge
    unit: none
    labels:
      peer: any
  insi_raft_peer_storing:
    type: gauge
    unit: none
    labels:
      peer: any
  insi_raft_role_changes_total:
    type: counter
    unit: count
  insi_raft_leader_changes_total:
    type: counter
    unit: count
  insi_raft_elections_total:
    type: counter
    unit: count
  insi_write_phase_duration_seconds:
    type: histogram
    unit: seconds
    labels:
      phase:
        - queue
        - append
        - fsync
        - replicate
        - apply
  insi_proposals_total:
    type: counter
    unit: requests
    labels:
      outcome:
        - applied
        - overloaded
        - no_leader
        - outcome_unknown
        - stopping
        - quarantined
        - upgrade_pending
  insi_proposals_pending:
    type: gauge
    unit: requests
  insi_proposal_batch_entries:
    type: histogram
    unit: entries
  insi_proposal_batch_bytes_total:
    type: counter
    unit: bytes
  insi_forwarded_proposals_total:
    type: counter
    unit: requests
  insi_read_rounds_total:
    type: counter
    unit: count
    labels:
      result:
        - confirmed
        - failed
  insi_read_round_reads_total:
    type: counter
    unit: requests
  insi_read_round_duration_seconds:
    type: histogram
    unit: seconds
  insi_reads_pending:
    type: gauge
    unit: requests
  insi_snapshots_total:
    type: counter
    unit: count
    labels:
      direction:
        - sent
        - installed
      result:
        - ok
        - failed
  insi_snapshot_bytes_total:
    type: counter
    unit: bytes
    labels:
      direction:
        - sent
        - installed
  insi_snapshot_progress_bytes:
    type: gauge
    unit: bytes
    labels:
      peer: any
  insi_copy_lacks_room:
    type: gauge
    unit: none
  insi_snapshot_duration_seconds:
    type: histogram
    unit: seconds
    labels:
      direction:
        - sent
        - installed
  insi_peer_bytes_total:
    type: counter
    unit: bytes
    labels:
      direction: any
  insi_peer_messages_total:
    type: counter
    unit: count
    labels:
      direction: any
  insi_peer_rtt_seconds:
    type: gauge
    unit: seconds
    labels:
      peer: any
  insi_peer_usual_rtt_seconds:
    type: gauge
    unit: seconds
    labels:
      peer: any
  insi_peer_slow:
    type: gauge
    unit: none
    labels:
      peer: any
      cause: any
  insi_peer_clock_skew_seconds:
    type: gauge
    unit: seconds
    labels:
      peer: any
  insi_peer_dials_failed_total:
    type: counter
    unit: count
  insi_peer_refused_total:
    type: counter
    unit: count
    labels:
      reason: any
  insi_peer_messages_dropped_total:
    type: counter
    unit: count
    labels:
      reason:
        - overloaded
  insi_log_fsync_duration_seconds:
    type: histogram
    unit: seconds
  insi_log_cut_entries_total:
    type: counter
    unit: entries
  insi_log_entries:
    type: gauge
    unit: entries
  insi_log_size_bytes:
    type: gauge
    unit: bytes
  insi_state_apply_duration_seconds:
    type: histogram
    unit: seconds
  insi_state_applied_entries_total:
    type: counter
    unit: entries
  insi_state_tables:
    type: gauge
    unit: count
  insi_state_tables_bytes:
    type: gauge
    unit: bytes
  insi_state_compaction_seconds_total:
    type: counter
    unit: seconds
  insi_state_compaction_bytes_total:
    type: counter
    unit: bytes
    labels:
      direction: any
  insi_state_fetched_records_total:
    type: counter
    unit: count
  insi_declarations_refused:
    type: gauge
    unit: count
  insi_state_lost_values:
    type: gauge
    unit: count
  insi_blobs_missing:
    type: gauge
    unit: count
  insi_scrub_bytes_total:
    type: counter
    unit: bytes
    labels:
      part: any
  insi_backup_protected:
    type: gauge
    unit: none
  insi_backup_restorable_timestamp_seconds:
    type: gauge
    unit: seconds
  insi_log_archive_gap_timestamp_seconds:
    type: gauge
    unit: seconds
  insi_log_archived_timestamp_seconds:
    type: gauge
    unit: seconds
  insi_scrub_completed_timestamp_seconds:
    type: gauge
    unit: seconds
  insi_disk_stalled_seconds:
    type: gauge
    unit: seconds
  insi_disk_short:
    type: gauge
    unit: none
  insi_disk_writes_rejected:
    type: gauge
    unit: none
  insi_disk_free_bytes:
    type: gauge
    unit: bytes
  insi_disk_size_bytes:
    type: gauge
    unit: bytes
  insi_event_subscribers:
    type: gauge
    unit: count
  insi_event_applied_total:
    type: counter
    unit: count
  insi_event_frames_sent_total:
    type: counter
    unit: count
  insi_event_subscribers_dropped_total:
    type: counter
    unit: count
  insi_live_views:
    type: gauge
    unit: count
  insi_watchers:
    type: gauge
    unit: count
  insi_key_reads_total:
    type: counter
    unit: requests
    labels:
      space: any
      result: any
  insi_cache_leader_waiting:
    type: gauge
    unit: none
  insi_cache_size_bytes:
    type: gauge
    unit: bytes
  insi_cache_limit_bytes:
    type: gauge
    unit: bytes
  insi_cache_evicts:
    type: gauge
    unit: none
  insi_cache_copies_out_of_sync:
    type: gauge
    unit: count
  insi_cache_copy_declined:
    type: gauge
    unit: none
  insi_cache_emptied_timestamp_seconds:
    type: gauge
    unit: seconds
  insi_cache_entries:
    type: gauge
    unit: entries
  insi_cache_evictions:
    type: gauge
    unit: entries
  insi_entities:
    type: gauge
    unit: count
    labels:
      status: any
  insi_entities_disk_bytes:
    type: gauge
    unit: bytes
  insi_entities_memory_bytes:
    type: gauge
    unit: bytes
  insi_entities_events:
    type: gauge
    unit: count
  insi_entities_subscribers:
    type: gauge
    unit: count
  insi_entity_quota_usage_ratio_max:
    type: gauge
    unit: ratio
    labels:
      resource: any
  insi_refusals_total:
    type: counter
    unit: requests
    labels:
      tenant: any
      reason: any
  insi_near_quota_usage_ratio:
    type: gauge
    unit: ratio
    labels:
      tenant: any
      resource: any
  insi_entities_near_quota:
    type: gauge
    unit: count
    labels:
      resource: any
  insi_reconciler_build_info:
    type: gauge
    unit: none
    labels:
      version: any
      runtime: any
  insi_reconciler_passes_total:
    type: counter
    unit: count
    labels:
      result:
        - frozen
        - blind
        - foreign
        - waiting
        - acting
        - refused
        - idle
        - failed
  insi_reconciler_pass_duration_seconds:
    type: gauge
    unit: seconds
  insi_reconciler_actions_total:
    type: counter
    unit: count
    labels:
      action:
        - add
        - promote
        - transfer
        - remove
      result:
        - done
        - nothing
        - failed
  insi_reconciler_refusals_total:
    type: counter
    unit: count
    labels:
      guard:
        - quorum
        - no_target
        - first_sight
        - files
  insi_reconciler_writes_total:
    type: counter
    unit: count
    labels:
      object:
        - configmap
        - event
        - secret
        - pod
        - claim
        - statefulset
  insi_reconciler_api_requests_total:
    type: counter
    unit: count
    labels:
      verb: any
      code: any
  insi_reconciler_api_errors_total:
    type: counter
    unit: count
    labels:
      verb: any
      code: any
  insi_reconciler_denied:
    type: gauge
    unit: none
    labels:
      request: any
  insi_reconciler_is_lease_holder:
    type: gauge
    unit: none
  insi_reconciler_last_success_timestamp_seconds:
    type: gauge
    unit: seconds
  insi_reconciler_backup_last_success_timestamp_seconds:
    type: gauge
    unit: seconds
  insi_reconciler_service_accounts_stale:
    type: gauge
    unit: none
  insi_reconciler_shared_machine:
    type: gauge
    unit: none
  insi_reconciler_rollout_stopped:
    type: gauge
    unit: none
    labels:
      failure: any
  insi_reconciler_waiting_nodes:
    type: gauge
    unit: count
  insi_reconciler_voters:
    type: gauge
    unit: count
  insi_reconciler_voters_wanted:
    type: gauge
    unit: count
/metrics/entities:
  insi_entity_info:
    type: gauge
    unit: none
    labels:
      entity: any
      name: any
  insi_entity_disk_bytes:
    type: gauge
    unit: bytes
    labels:
      entity: any
  insi_entity_memory_bytes:
    type: gauge
    unit: bytes
    labels:
      entity: any
  insi_entity_events:
    type: gauge
    unit: count
    labels:
      entity: any
  insi_entity_subscribers:
    type: gauge
    unit: count
    labels:
      entity: any
  insi_entity_requests_total:
    type: counter
    unit: requests
    labels:
      entity: any
  insi_entity_latency_seconds:
    type: histogram
    unit: seconds
    labels:
      entity: any
  insi_entity_own_latency_seconds_total:
    type: counter
    unit: seconds
    labels:
      entity: any
  insi_entity_work:
    type: gauge
    unit: none
    labels:
      entity: any
  insi_entity_waiting_requests:
    type: gauge
    unit: requests
    labels:
      entity: any
  insi_entity_rate_limited_total:
    type: counter
    unit: requests
    labels:
      entity: any
  insi_entity_cache_reads_total:
    type: counter
    unit: requests
    labels:
      entity: any
      result: any
  insi_entity_cache_evictions_total:
    type: counter
    unit: entries
    labels:
      entity: any
  insi_entity_collection_members:
    type: gauge
    unit: count
    labels:
      entity: any
      db: any
      key: any
      type: any
  insi_entity_quota_usage_ratio:
    type: gauge
    unit: ratio
    labels:
      entity: any
      resource: any
recording rules:
  - insi:http_requests:rate5m
  - insi:request_errors:ratio_rate5m
  - insi:request_errors:ratio_rate30m
  - insi:request_errors:ratio_rate1h
  - insi:request_errors:ratio_rate6h
  - insi:request_latency_seconds:p99_5m
  - insi:redis_errors:ratio_rate5m
  - insi:redis_errors:ratio_rate30m
  - insi:redis_errors:ratio_rate1h
  - insi:redis_errors:ratio_rate6h
  - insi:redis_latency_seconds:p99_5m
  - insi:outage
  - insi:raft_commit_latency_seconds:p99_5m
  - insi:log_fsync_seconds:p99_5m
  - insi:unseen
  - insi:request_availability:ratio
  - insi:redis_availability:ratio
  - insi:http_requests_total:rate5m
  - insi:http_request_duration_seconds_bucket:rate5m
  - insi:redis_commands_total:rate5m
  - insi:redis_command_duration_seconds_count:rate5m
  - insi:redis_command_duration_seconds_bucket:rate5m
  - insi:service_latency_seconds_bucket:rate5m
  - insi:write_phase_duration_seconds_bucket:rate5m
  - insi:log_fsync_duration_seconds_bucket:rate5m
  - insi:proposals_total:rate5m
alerts:
  InsiNoLeader: critical
  InsiScaledBelowQuorum: critical
  InsiNotFounded: warning
  InsiTwoLeaders: critical
  InsiSplitBrainSuspected: critical
  InsiLeaderChanges: warning
  InsiQuorumMarginZero: critical
  InsiLearnerStuck: warning
  InsiFollowerLag: warning
  InsiApplyLag: warning
  InsiMetricsAbsent: critical
  InsiNodeDown: warning
  InsiMemberMissing: warning
  InsiNodeIsolated: warning
  InsiRestartLoop: warning
  InsiNodeQuarantined: critical
  InsiValuesLost: critical
  InsiBootstrapRefused: critical
  InsiEventLoopSlow: warning
  InsiPeerSlow: warning
  InsiCertExpiresSoon: warning
  InsiCertExpiresToday: critical
  InsiCertRefused: warning
  InsiServiceAccountsStale: warning
  InsiClockSkew: warning
  InsiCacheNoLeader: critical
  InsiCacheEmptied: warning
  InsiCacheDoesNotFit: warning
  InsiDeclarationRefused: warning
  InsiVersionSkew: warning
  InsiOverloaded: warning
  InsiErrorBudgetFast: critical
  InsiErrorBudgetSlow: warning
  InsiLatencyHigh: warning
  InsiReplicationSlow: warning
  InsiRateLimited: warning
  InsiQuotaReached: critical
  InsiTenantRefused: warning
  InsiQuotaNear: warning
  InsiDiskLow: warning
  InsiDiskFull: critical
  InsiWritesRejected: critical
  InsiDiskFillsUp: warning
  InsiFsyncSlow: warning
  InsiDiskStalled: critical
  InsiSnapshotsFail: warning
  InsiBlobsMissing: warning
  InsiNotProtected: warning
  InsiLogArchiveBehind: warning
  InsiLogArchiveGap: warning
  InsiReconcilerStalled: warning
  InsiReconcilerAbsent: warning
  InsiReconcilerApiErrors: warning
  InsiReconcilerRunaway: warning
  InsiStopBlocked: critical
  InsiRolloutStopped: warning
  InsiSharedMachine: warning
  InsiVoterCountMismatch: warning
  InsiBackupTooOld: warning
