package server

import (
	"cmp"
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/activity"
)

// collectTime is the timeout for the numbers of busy loops. After it, the metrics have
// their previous numbers.
const collectTime = time.Second

// nodeCollector collects metrics from the numbers of a node.
type nodeCollector struct {
	node       atomic.Pointer[watched] // nil before recovery has finished, and after shutdown
	checkpoint atomic.Int64            // time of the last published checkpoint, in nanoseconds since 1970
	recovered  atomic.Int64            // likewise, of the end of recovery
	now        func() time.Time        // the server's clock
	rows       []collectorRow
	activities []activityRow
	stores     *stores // of the server; they are set before node
	storeRows  []storeRow
	syncs      *prometheus.Desc
	full       *prometheus.Desc
	groupCPU   *prometheus.Desc
	kinds      []kindRow
}

// watched is a node with the function that reports whether its log is full.
type watched struct {
	running
	room func() error
}

type collectorRow struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(s *node.Stats) float64
}

// activityRow is a metric with a value for each activity. Some have further labels.
type activityRow struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(a *activity.ActivityStats, send func(value float64, labels ...string))
}

// notServed is the label of all activities that the program does not serve.
const notServed = "(not served)"

var _ prometheus.Collector = (*nodeCollector)(nil)

func newNodeCollector() *nodeCollector {
	c := &nodeCollector{
		now:    time.Now,
		stores: new(stores),
		syncs:  prometheus.NewDesc("holdfast_log_sync_duration_seconds", "Time to write and sync a frame.", nil, nil),
		full:   prometheus.NewDesc("holdfast_log_full", "1 while new work is refused because the disk is full, otherwise 0.", nil, nil),

		groupCPU: prometheus.NewDesc("holdfast_cluster_group_cpu_seconds", "CPU time that a log group of this node has used in the last second.", []string{"group"}, nil),
	}
	c.addTurns()
	c.addLog()
	c.addHeld()
	c.addStore()
	c.addExecutors()
	c.addActivities()
	c.addCluster()
	c.addOverload()
	c.addCrashPause()
	return c
}

func (c *nodeCollector) counter(name, help string, value func(s *node.Stats) float64) {
	c.rows = append(c.rows, collectorRow{prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue, value})
}

func (c *nodeCollector) gauge(name, help string, value func(s *node.Stats) float64) {
	c.rows = append(c.rows, collectorRow{prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, value})
}

// counterOf adds a counter with a constant label.
func (c *nodeCollector) counterOf(name, help, label, labelValue string, value func(s *node.Stats) float64) {
	desc := prometheus.NewDesc(name, help, nil, prometheus.Labels{label: labelValue})
	c.rows = append(c.rows, collectorRow{desc, prometheus.CounterValue, value})
}

func (c *nodeCollector) addTurns() {
	const turns, turnsHelp = "holdfast_turns_total", "Finished handler runs, by mode."
	c.counterOf(turns, turnsHelp, "mode", "update", func(s *node.Stats) float64 { return float64(s.Partitions.Turns) })
	c.counterOf(turns, turnsHelp, "mode", "read", func(s *node.Stats) float64 { return float64(s.Partitions.Reads) })
	const failures, failuresHelp = "holdfast_turn_failures_total", "Turns that failed. Reasons: outcome, the handler returned an error; panic; fault, the input was not processed; abandoned, the handler did not return."
	c.counterOf(failures, failuresHelp, "reason", "outcome", func(s *node.Stats) float64 { return float64(s.Partitions.Outcomes) })
	c.counterOf(failures, failuresHelp, "reason", "panic", func(s *node.Stats) float64 { return float64(s.Partitions.Panics) })
	c.counterOf(failures, failuresHelp, "reason", "fault", func(s *node.Stats) float64 { return float64(s.Partitions.Faults) })
	c.counterOf(failures, failuresHelp, "reason", "abandoned", func(s *node.Stats) float64 { return float64(s.Executors.Abandoned) })
	c.counter("holdfast_dead_letters_total", "Messages that became dead letters.", func(s *node.Stats) float64 { return float64(s.Partitions.DeadLettered) })
	c.counter("holdfast_unknown_outcomes_total", "Activities with AtMostOnce or one attempt that have ended with an unknown outcome.", func(s *node.Stats) float64 { return float64(s.Partitions.TasksUnknown) })
	c.counter("holdfast_erasures_total", "Entities and ids of workflows that were erased.", func(s *node.Stats) float64 { return float64(s.Partitions.Erasures) })
	c.counter("holdfast_unheard_failures_total", "Errors without a waiting caller that are no dead letters, and deleted dead letters.", func(s *node.Stats) float64 { return float64(s.Partitions.Unheard) })
}

func (c *nodeCollector) addLog() {
	c.counter("holdfast_log_records_total", "Records appended to the log.", func(s *node.Stats) float64 { return float64(s.Log.Records) })
	c.counter("holdfast_log_frames_total", "Frames written, each with one sync. Records divided by frames are the mean batch.",
		func(s *node.Stats) float64 { return float64(s.Log.Frames) })
	c.counter("holdfast_log_frame_bytes_total", "Bytes of the frames written.", func(s *node.Stats) float64 { return float64(s.Log.Bytes) })
	c.gauge("holdfast_log_durable_lag_records", "Records that are appended but not durable yet.",
		func(s *node.Stats) float64 { return float64(s.Log.Appended - min(s.Log.Durable, s.Log.Appended)) })
	c.counter("holdfast_checkpoints_total", "Publications of rows.", func(s *node.Stats) float64 { return float64(s.Loops.Checkpoints) })
	c.counter("holdfast_checkpoint_failures_total", "Failed publications of rows.", func(s *node.Stats) float64 { return float64(s.Loops.CheckpointFailures) })
	c.rows = append(c.rows, collectorRow{
		prometheus.NewDesc("holdfast_checkpoint_age_seconds", "Time since this process published its rows, or since it recovered.", nil, nil),
		prometheus.GaugeValue, func(*node.Stats) float64 {
			return time.Since(time.Unix(0, cmp.Or(c.checkpoint.Load(), c.recovered.Load()))).Seconds()
		},
	})
	c.gauge("holdfast_recovery_duration_seconds", "Duration of this process's recovery.", func(s *node.Stats) float64 { return s.Recovery.Took.Seconds() })
	c.gauge("holdfast_recovery_records", "Records that this process's recovery has read.", func(s *node.Stats) float64 { return float64(s.Recovery.Records) })
}

func (c *nodeCollector) addHeld() {
	c.gauge("holdfast_entities", "Entities, in memory or not.", func(s *node.Stats) float64 { return float64(s.Partitions.Entities) })
	c.gauge("holdfast_locked_keys", "Keys that workflows hold.", func(s *node.Stats) float64 { return float64(s.Partitions.Locked) })
	c.gauge("holdfast_lock_requests", "Pending requests for locks.", func(s *node.Stats) float64 { return float64(s.Partitions.LockRequests) })
	c.counter("holdfast_deadlocks_total", "Deadlocks that were resolved by a refused request or a deferred event.",
		func(s *node.Stats) float64 { return float64(s.Partitions.Deadlocks) })
	c.gauge("holdfast_prepared_entities", "Entities with an event that is neither committed nor aborted.", func(s *node.Stats) float64 { return float64(s.Partitions.Prepared) })
	c.gauge("holdfast_parked_entities", "Entities that process no inputs until they are resumed.", func(s *node.Stats) float64 { return float64(s.Partitions.Parked) })
	c.gauge("holdfast_unfit_runs", "Parked runs whose journals do not fit the code.", func(s *node.Stats) float64 { return float64(s.Partitions.Unfit) })
	c.gauge("holdfast_timers", "Pending reminders and delayed messages of entities and workflows in memory.", func(s *node.Stats) float64 { return float64(s.Partitions.Timers) })
	c.gauge("holdfast_queue_inputs", "Inputs that wait for their entity.", func(s *node.Stats) float64 { return float64(s.Partitions.Queued) })
	c.gauge("holdfast_deferred_inputs", "Inputs that machines have deferred.", func(s *node.Stats) float64 { return float64(s.Partitions.Aside) })
	c.gauge("holdfast_outbox_messages", "Messages between partitions without an acknowledgement.", func(s *node.Stats) float64 { return float64(s.Partitions.OutboxMessages) })
	c.gauge("holdfast_outbox_bytes", "Bytes of messages between partitions without an acknowledgement.", func(s *node.Stats) float64 { return float64(s.Partitions.OutboxBytes) })
	c.gauge("holdfast_held_replies", "Replies that wait for durability.", func(s *node.Stats) float64 { return float64(s.Loops.Held) })
	c.gauge("holdfast_inflight_requests", "Requests that wait for their answer.", func(s *node.Stats) float64 { return float64(s.Inflight) })
	c.gauge("holdfast_remembered_answers", "Answers that are kept for repeated requests.", func(s *node.Stats) float64 { return float64(s.Partitions.Answers) })
	c.gauge("holdfast_remembered_answers_bytes", "Bytes of the answers that are kept.", func(s *node.Stats) float64 { return float64(s.Partitions.AnswerBytes) })
	c.gauge("holdfast_remembered_horizon_seconds", "Age of the oldest answer that is kept. Older repeated requests are not recognised.", c.horizon)
}

func (c *nodeCollector) horizon(s *node.Stats) float64 {
	if s.Partitions.OldestAnswer == 0 {
		return 0
	}
	return c.now().Sub(s.Partitions.OldestAnswer.Std()).Seconds()
}

func (c *nodeCollector) addCluster() {
	groups := func(name, help string, counts func(c *answer.Cluster, g *answer.ClusterGroup) bool) {
		c.gauge(name, help, func(s *node.Stats) (count float64) {
			for i := range s.Cluster.Groups {
				if counts(&s.Cluster, &s.Cluster.Groups[i]) {
					count++
				}
			}
			return count
		})
	}
	groups("holdfast_cluster_owned_groups", "Log groups of this node.",
		func(c *answer.Cluster, g *answer.ClusterGroup) bool { return g.Owner == c.Node })
	groups("holdfast_cluster_unserved_groups", "Log groups for which requests to this node wait.",
		func(_ *answer.Cluster, g *answer.ClusterGroup) bool { return g.State != answer.StateServing })
	c.gauge("holdfast_cluster_nodes", "Nodes of the cluster; 0 for a single server.", func(s *node.Stats) float64 { return float64(len(s.Cluster.Nodes)) })
	c.gauge("holdfast_cluster_unfit_nodes", "Nodes that get no log groups because of their network or their bucket.", func(s *node.Stats) (count float64) {
		for _, n := range s.Cluster.Nodes {
			if n.Unfit != "" {
				count++
			}
		}
		return count
	})
	c.gauge("holdfast_cluster_planned_moves", "Log groups that have to move.", func(s *node.Stats) float64 { return float64(len(s.Cluster.Moves)) })
	c.gauge("holdfast_cluster_beat_age_seconds", "Time since the database has confirmed a beat of this node.",
		func(s *node.Stats) float64 { return float64(s.Cluster.BeatAgeMS) / 1e3 })
	c.gauge("holdfast_cluster_commits_lost", "1 for a day after a node has noticed that the database lacks acknowledged commits, as after a failover.",
		func(s *node.Stats) float64 {
			if s.Cluster.LostCommits.IsRecent(time.Now()) {
				return 1
			}
			return 0
		})
}

func (c *nodeCollector) addExecutors() {
	c.gauge("holdfast_executors", "Goroutines for handlers.", func(s *node.Stats) float64 { return float64(s.Executors.Executors) })
	c.gauge("holdfast_executor_queue_turns", "Turns that wait for an executor.", func(s *node.Stats) float64 { return float64(s.Executors.Queued) })
	c.gauge("holdfast_executors_written_off", "Executors whose handler does not return.", func(s *node.Stats) float64 { return float64(s.Executors.WrittenOff) })
	c.counter("holdfast_executors_replaced_total", "Executors that were replaced because their handler did not return in time.",
		func(s *node.Stats) float64 { return float64(s.Executors.Replaced) })
}

func (c *nodeCollector) addActivities() {
	c.gauge("holdfast_workflows", "Running workflows.", func(s *node.Stats) float64 { return float64(s.Partitions.Workflows) })
	c.gauge("holdfast_activities", "Activities without an outcome.", func(s *node.Stats) float64 { return float64(s.Partitions.Tasks) })
	c.gauge("holdfast_held_activities", "Activities that wait for the durability of their request.", func(s *node.Stats) float64 { return float64(s.Loops.HeldTasks) })
	gauge := func(name, help string, value func(a *activity.ActivityStats) int) {
		c.byActivity(name, help, prometheus.GaugeValue, nil, func(a *activity.ActivityStats, send func(float64, ...string)) { send(float64(value(a))) })
	}
	gauge("holdfast_activity_running_attempts", "Running attempts of activities.", func(a *activity.ActivityStats) int { return a.Running })
	gauge("holdfast_activity_queued_attempts", "Attempts of activities that wait because of a concurrency limit, or for the processors.", func(a *activity.ActivityStats) int { return a.Queued })
	gauge("holdfast_activity_left_behind_attempts", "Attempts of activities that have not returned although their context has ended.",
		func(a *activity.ActivityStats) int { return a.LeftBehind })
	c.byActivity("holdfast_activity_retries_total", "Attempts of activities after the first.", prometheus.CounterValue, nil,
		func(a *activity.ActivityStats, send func(float64, ...string)) { send(float64(a.Retried)) })
	c.byActivity("holdfast_activity_attempts_total", "Finished attempts of activities, by outcome.", prometheus.CounterValue, []string{"outcome"},
		func(a *activity.ActivityStats, send func(float64, ...string)) {
			send(float64(a.Succeeded), "succeeded")
			send(float64(a.Failed), "failed")
			send(float64(a.TimedOut), "timed_out")
			send(float64(a.NotServed), "not_served")
			send(float64(a.Interrupted), "interrupted")
		})
}

func (c *nodeCollector) byActivity(name, help string, kind prometheus.ValueType, labels []string, value func(*activity.ActivityStats, func(float64, ...string))) {
	desc := prometheus.NewDesc(name, help, append([]string{"activity"}, labels...), nil)
	c.activities = append(c.activities, activityRow{desc, kind, value})
}

// collectActivities sends the metrics of all activities. Those that are not served have
// values after the first request for one.
func (c *nodeCollector) collectActivities(s *activity.Stats, to chan<- prometheus.Metric) {
	for i := range s.Activities {
		a := &s.Activities[i]
		if *a == (activity.ActivityStats{}) {
			continue
		}
		name := cmp.Or(a.Name, notServed)
		for j := range c.activities {
			row := &c.activities[j]
			row.value(a, func(value float64, labels ...string) {
				to <- prometheus.MustNewConstMetric(row.desc, row.kind, value, append([]string{name}, labels...)...)
			})
		}
	}
}

// watch starts the collection from a node. room returns an error if its log is full.
func (c *nodeCollector) watch(n running, room func() error) {
	c.recovered.Store(time.Now().UnixNano())
	c.node.Store(&watched{n, room})
}

// unwatch ends the collection.
func (c *nodeCollector) unwatch() { c.node.Store(nil) }

// Describe implements prometheus.Collector.
func (c *nodeCollector) Describe(to chan<- *prometheus.Desc) {
	to <- c.syncs
	to <- c.full
	to <- c.groupCPU
	for i := range c.kinds {
		to <- c.kinds[i].desc
	}
	for i := range c.rows {
		to <- c.rows[i].desc
	}
	for i := range c.storeRows {
		to <- c.storeRows[i].desc
	}
	for i := range c.activities {
		to <- c.activities[i].desc
	}
}

// Collect implements prometheus.Collector.
func (c *nodeCollector) Collect(to chan<- prometheus.Metric) {
	n := c.node.Load()
	if n == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), collectTime)
	defer cancel()
	s := n.Stats(ctx)
	c.collectKinds(s.Gate, to)
	totals := s.Totals()
	for i := range c.rows {
		row, from := &c.rows[i], &s
		if row.kind == prometheus.CounterValue {
			from = &totals
		}
		to <- prometheus.MustNewConstMetric(row.desc, row.kind, row.value(from))
	}
	store := c.stores.describe(&s)
	for _, row := range c.storeRows {
		to <- prometheus.MustNewConstMetric(row.desc, row.kind, row.value(store))
	}
	c.collectActivities(&s.Activities, to)
	for i := range s.Cluster.Groups {
		if g := &s.Cluster.Groups[i]; g.Owner == s.Cluster.Node {
			to <- prometheus.MustNewConstMetric(c.groupCPU, prometheus.GaugeValue, float64(g.CPUMS)/1e3, strconv.Itoa(g.Group))
		}
	}
	buckets, count := syncBuckets(&totals)
	full := 0.0
	if n.room() != nil {
		full = 1
	}
	to <- prometheus.MustNewConstMetric(c.full, prometheus.GaugeValue, full)
	to <- prometheus.MustNewConstHistogram(c.syncs, count, totals.Log.SyncSeconds, buckets)
}

// syncBuckets returns the sync times of the log as cumulative buckets in seconds.
func syncBuckets(s *node.Stats) (buckets map[float64]uint64, count uint64) {
	buckets = make(map[float64]uint64, len(s.Log.SyncTimes))
	bound := 10 * time.Microsecond
	for i, n := range s.Log.SyncTimes {
		count += n
		if i < len(s.Log.SyncTimes)-1 { // the last has no bound
			buckets[bound.Seconds()] = count
		}
		bound *= 2
	}
	return buckets, count
}
