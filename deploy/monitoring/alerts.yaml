# Alerting rules for Prometheus, which must scrape at least once a minute. See docs/guide/how-to/observing.md.
# Each alert has a case in server/alerts_test.go.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastDown
        # A server exports the first metric from its start, and the second when it has recovered.
        expr: >-
          max by (job) (max_over_time(holdfast_request_duration_seconds_count{operation="call"}[1d]))
          unless max by (job) (holdfast_entities)
        for: 3m
        labels: {severity: page}
        annotations:
          summary: No server of the job runs, or none has recovered. Read the end of its log.
      - alert: HoldfastHeld
        # The wait leaves time for the checks before an activation.
        expr: max by (job) (holdfast_held) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: Restored data is held, so nothing runs. To take over, stop the original server, and run holdfast activate.
      - alert: HoldfastCrashPause
        expr: holdfast_crash_pause_attempts > 0
        for: 0m
        labels: {severity: page}
        annotations:
          summary: Activities wait after several crashes in a row. Run holdfast overview, and terminate the run that causes them.
      - alert: HoldfastLogFull
        expr: holdfast_log_full > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: New work is refused. Make room on the disk.
      - alert: HoldfastMemoryShort
        expr: holdfast_memory_short > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: New work is refused. Delete data, or raise --memory or --memory-bytes, whichever the log names.
      - alert: HoldfastOverloaded
        expr: rate(holdfast_overload_shed_calls_total[3m]) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Calls of this kind are refused because the processors are busy. Run holdfast overview to see which work waits.
      - alert: HoldfastStoreDamaged
        expr: holdfast_store_damaged > 0
        for: 0m
        labels: {severity: page}
        annotations:
          summary: A file of the stored state is damaged or unreadable. The log names it. Restore a backup, or replace the replica.
      - alert: HoldfastUnavailable
        expr: sum by (job) (rate(holdfast_request_errors_total{code="unavailable"}[3m])) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Requests fail. Read /readyz and the log of each node.
      - alert: HoldfastGroupsUnserved
        expr: holdfast_cluster_unserved_groups > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: A part of the data has no node. Check the database and the nodes.
      - alert: HoldfastNodeUnfit
        # The wait is longer than the trial of a repaired link.
        expr: max by (job) (holdfast_cluster_unfit_nodes) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: A node runs, but the others do its work. holdfast cluster status says what it does not reach.
      - alert: HoldfastDatabaseSilent
        expr: holdfast_cluster_beat_age_seconds > 10
        for: 2m
        labels: {severity: page}
        annotations:
          summary: A node does not reach its database. Read /readyz and the log of the node.
      - alert: HoldfastCommitsLost
        expr: max by (job) (holdfast_cluster_commits_lost) > 0
        for: 0m
        labels: {severity: page}
        annotations:
          summary: A copy has replaced the database, and lacks acknowledged commits. holdfast cluster status says since when. Repeat erasures, and check sinks.
      - alert: HoldfastBucketUnreachable
        expr: holdfast_files_state{state="unreachable"} > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: A node does not reach the bucket, so reads outside its cache fail unless other nodes take over. holdfast cluster files has the error.
      - alert: HoldfastBucketForeign
        expr: max by (job) (holdfast_files_state{state="foreign"}) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Another database has the claim to the bucket. If this one is to keep the files, run holdfast cluster files claim.
      - alert: HoldfastBucketLostObjects
        expr: max by (job) (holdfast_files_lost_objects) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: The bucket has lost objects of the state, and no node has uploaded a copy. holdfast cluster files check lists them.
      - alert: HoldfastBucketRepaired
        expr: sum by (job) (increase(holdfast_files_repaired_objects_total[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: Nodes have replaced objects that the bucket had lost. Check its lifecycle rules, and who may delete in it.
      - alert: HoldfastBucketDeletionOverdue
        expr: max by (job) (holdfast_files_overdue_seconds) > 3600
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Old objects, which may have erased data, stay in the bucket beyond --files-keep. Check that the keys may delete.
      - alert: HoldfastNoLeader
        expr: max by (job) (holdfast_replica_leader) == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: No replica leads, so none serves. Start the missing replicas.
      - alert: HoldfastReplicaUnfit
        expr: holdfast_replica_unfit > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: A replica has a full disk, a damaged file or a missing key. holdfast replicas says which.
      - alert: HoldfastReplicaCutOff
        expr: holdfast_replica_leader == 0 and on (job) max by (job) (holdfast_replica_leader) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The others serve, but this replica does not hear their leader. Run holdfast replicas, and check the network.
      - alert: HoldfastParked
        expr: holdfast_parked_entities > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Entities or workflows have stopped. Open Stuck in the console.
      - alert: HoldfastUnfitRuns
        expr: holdfast_unfit_runs > 0
        for: 0m
        labels: {severity: page}
        annotations:
          summary: Open runs do not fit the deployed code. Deploy the earlier code, or accept their differences.
      - alert: HoldfastPoolUnserved
        # A pool that runs in the server has no workers either, but then not all of its demand waits.
        # Attempts that wait for a place are no demand.
        expr: >-
          (sum by (job, pool) (holdfast_pool_waiting_attempts) > 0) >= sum by (job, pool) (holdfast_pool_demand)
          and max by (job, pool) (holdfast_pool_workers) == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Attempts wait in a pool that has no worker. Start one, or read the log of those that run.
      - alert: HoldfastActivityFails
        # More than five attempts, and nine of ten. One alert covers all runs and nodes.
        expr: >-
          sum by (job, activity) (increase(holdfast_activity_attempts_total{outcome=~"failed|timed_out"}[10m])) > 5
          and sum by (job, activity) (increase(holdfast_activity_attempts_total{outcome=~"failed|timed_out"}[10m]))
          > 0.9 * sum by (job, activity) (increase(holdfast_activity_attempts_total[10m]))
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Nearly all attempts of an activity fail. The console has the cause, and Try all now for afterwards.
      - alert: HoldfastRemoteUnanswered
        expr: max by (job, application) (holdfast_remote_oldest_request_seconds) > 300
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Another application has not answered a request for five minutes. Run holdfast overview for the cause.
      - alert: HoldfastConnectionProblem
        expr: max by (job, source, sink) (holdfast_source_problem or holdfast_sink_problem) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: A source or a sink has a problem. Open Sources in the console.
      - alert: HoldfastTriggerStopped
        expr: max by (job, topic, subscription, schedule) (holdfast_subscription_problem or holdfast_schedule_problem) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: A subscription or a schedule has a problem, so its work waits. Open Stuck in the console.
      - alert: HoldfastConnectionBehind
        # The wait is longer than the offset, so a burst that is being worked off does not count.
        expr: >-
          max by (job, source, sink) (holdfast_source_lag_records or holdfast_sink_lag_events) > 0
          and max by (job, source, sink) (holdfast_source_lag_records or holdfast_sink_lag_events)
          >= max by (job, source, sink) (holdfast_source_lag_records offset 10m or holdfast_sink_lag_events offset 10m)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: The lag of a source or a sink does not shrink. Open Sources in the console.
      - alert: HoldfastSourceDeadLetters
        expr: max by (job, source) (holdfast_source_dead_letters) > 0
        for: 0m
        labels: {severity: ticket}
        annotations:
          summary: Records of a source have had no effect. Open Sources in the console.
      - alert: HoldfastEndpointGivenUp
        expr: >-
          sum by (job, feed) (increase(holdfast_feed_endpoints_switched_off_total[1h])) > 0
          or sum by (job, feed) (increase(holdfast_feed_missed_entries_total[1h])) > 0
        for: 0m
        labels: {severity: ticket}
        annotations:
          summary: An endpoint was switched off, or has missed entries. Open Feeds in the console.
      - alert: HoldfastQueueBehind
        expr: max by (job, queue) (holdfast_queue_oldest_seconds) > 3600
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A ticket has waited for an hour. Open Queues in the console.
      - alert: HoldfastDeadLetters
        expr: increase(holdfast_dead_letters_total[15m]) > 0
        for: 0m
        labels: {severity: ticket}
        annotations:
          summary: Messages were given up. Open Stuck in the console.
      - alert: HoldfastMemoryFills
        expr: holdfast_memory_used_bytes / (holdfast_memory_limit_bytes > 0) > 0.5
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Half of the memory is in use, and new work is refused at 60%. Raise the limit.
      - alert: HoldfastStoreBehind
        expr: rate(holdfast_store_write_wait_seconds_total[5m]) > 0.5 or holdfast_store_stalled_commands > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: State changes faster than it is written, so requests wait. Use a faster disk, or raise --memory.
      - alert: HoldfastCheckpointsFail
        expr: increase(holdfast_checkpoint_failures_total[15m]) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: The log grows until the disk is full. Read the log of the server.
      - alert: HoldfastHandlersHang
        expr: holdfast_executors_written_off > 0 or holdfast_activity_left_behind_attempts > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: A handler or an activity does not return. The log names it.
      - alert: HoldfastClockAhead
        expr: holdfast_clock_ahead_seconds > 5
        labels: {severity: page}
        annotations:
          summary: The server's clock is ahead of the wall clock, so timers take twice as long. If it is days ahead, consider a restore now.
      - alert: HoldfastBackupBehind
        expr: holdfast_backup_behind_seconds > 90000
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A backup is older than 25 hours. For a follower, lower the limit to a minute.
