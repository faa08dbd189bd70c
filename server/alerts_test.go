//go:build integration

package server

// These tests run the alerts and the dashboard of deploy/monitoring in Prometheus's own promtool.
// The input is the scrape of three healthy replicas. A case changes the values of some series, and
// can name only series that the scrape has, with all their labels.

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// courses has a value for each minute of some series, in the notation of promtool: 1+2x3 is 1 3 5 7,
// and _x3 are three missing samples. A series is that of the leader; with the prefix "all ", that of each
// replica. The name * stands for every series.
type courses map[string]string

const (
	poolDemand  = `holdfast_pool_demand{pool="packers"}`
	poolWaiting = `holdfast_pool_waiting_attempts{pool="packers"}`
	poolWorkers = `holdfast_pool_workers{pool="packers"}`
	packsFailed = `holdfast_activity_attempts_total{activity="pack",outcome="failed"}`
	packsDone   = `holdfast_activity_attempts_total{activity="pack",outcome="succeeded"}`
	sourceLag   = `holdfast_source_lag_records{source="sales"}`

	oldestRemote      = `holdfast_remote_oldest_request_seconds{application="payments"}`
	bucketUnreachable = `holdfast_files_state{state="unreachable"}`
)

// alertCases last 40 minutes.
var alertCases = []struct {
	name    string
	courses courses
	fires   string // the only alert that ever fires; empty: none
}{
	{"all is well", nil, ""},
	{"one replica is gone", courses{"*": "0 stale"}, ""},
	{"all are gone", courses{"all *": "0 stale"}, "HoldfastDown"},
	{"none ever recovers", courses{"all holdfast_entities": "_"}, "HoldfastDown"},
	{"all restart", courses{"all holdfast_entities": "5x9 stale _ 5x30"}, ""},
	{"restored data is forgotten", courses{"all holdfast_held": "1x40"}, "HoldfastHeld"},
	{"restored data is checked, and activated", courses{"all holdfast_held": "1x5 0x35"}, ""},
	{"the disk is full", courses{"holdfast_log_full": "0x9 1x30"}, "HoldfastLogFull"},
	{"memory is short", courses{"holdfast_memory_short": "0x9 1x30"}, "HoldfastMemoryShort"},
	{"activities wait after crashes", courses{`holdfast_crash_pause_attempts`: "0x9 4x30"}, "HoldfastCrashPause"},
	{"calls keep being shed", courses{`holdfast_overload_shed_calls_total{kind="order"}`: "0x9 100+100x30"}, "HoldfastOverloaded"},
	{"a rush passes", courses{`holdfast_overload_shed_calls_total{kind="order"}`: "0x9 900x30"}, ""},
	{"memory fills", courses{"holdfast_memory_used_bytes": "40+1x40", "holdfast_memory_limit_bytes": "100x40"}, "HoldfastMemoryFills"},
	{"memory has a peak", courses{"holdfast_memory_used_bytes": "40x9 55x5 40x25", "holdfast_memory_limit_bytes": "100x40"}, ""},
	{"memory has no limit", courses{"holdfast_memory_limit_bytes": "0x40"}, ""},
	{"a file is damaged", courses{"holdfast_store_damaged": "0x9 1x30"}, "HoldfastStoreDamaged"},
	{"a node loses the bucket", courses{bucketUnreachable: "0x9 1x30"}, "HoldfastBucketUnreachable"},
	{"the bucket restarts", courses{"all " + bucketUnreachable: "0x9 1 0x29"}, ""},
	{"another database has the claim", courses{`all holdfast_files_state{state="foreign"}`: "0x9 1x30"}, "HoldfastBucketForeign"},
	{"an object is lost", courses{"holdfast_files_lost_objects": "0x9 1x30"}, "HoldfastBucketLostObjects"},
	{"another node has its copy", courses{"holdfast_files_lost_objects": "0x9 1 0x29", "holdfast_files_repaired_objects_total": "0x9 1x30"}, "HoldfastBucketRepaired"},
	{"the keys may not delete", courses{"all holdfast_files_overdue_seconds": "3000+60x40"}, "HoldfastBucketDeletionOverdue"},
	{"a cluster catches up after a long stop", courses{"all holdfast_files_overdue_seconds": "90000x5 0x35"}, ""},
	{"nodes get the bucket one by one", courses{`holdfast_files_state{state="waiting"}`: "1x40"}, ""},
	{"writes of rows keep waiting", courses{"holdfast_store_write_wait_seconds_total": "0x9 50+50x30"}, "HoldfastStoreBehind"},
	{"a store works off a burst", courses{"holdfast_store_stalled_commands": "0x9 500x5 0x25"}, ""},
	{"requests keep failing", courses{`holdfast_request_errors_total{code="unavailable"}`: "_x9 1+1x30"}, "HoldfastUnavailable"},
	{"requests fail in one failover", courses{`holdfast_request_errors_total{code="unavailable"}`: "1x9 400 900x30"}, ""},
	{"a group has no node", courses{"holdfast_cluster_unserved_groups": "0x9 1x30"}, "HoldfastGroupsUnserved"},
	{"a group moves", courses{"holdfast_cluster_unserved_groups": "0x9 1 0x30"}, ""},
	{"a node is cut off", courses{"all holdfast_cluster_unfit_nodes": "0x9 1x30"}, "HoldfastNodeUnfit"},
	{"a switch restarts", courses{"all holdfast_cluster_unfit_nodes": "0x9 1x2 0x28"}, ""},
	{"the database is gone", courses{"holdfast_cluster_beat_age_seconds": "0x9 30+60x30"}, "HoldfastDatabaseSilent"},
	{"the database fails over", courses{"holdfast_cluster_beat_age_seconds": "0x9 30 0x30"}, ""},
	{"a failover loses commits", courses{"all holdfast_cluster_commits_lost": "0x9 1x30"}, "HoldfastCommitsLost"},
	{"no replica leads", courses{"all holdfast_replica_leader": "1x9 0x30"}, "HoldfastNoLeader"},
	{"one replica is cut off", courses{"holdfast_replica_leader": "1x9 0x30"}, "HoldfastReplicaCutOff"},
	{"one replica misses an election", courses{"holdfast_replica_leader": "1x9 0 1x30"}, ""},
	{"a replica is unfit", courses{"holdfast_replica_unfit": "0x9 1x30"}, "HoldfastReplicaUnfit"},
	{"an entity is parked", courses{"holdfast_parked_entities": "0x9 1x30"}, "HoldfastParked"},
	{"a run does not fit", courses{"holdfast_unfit_runs": "0x9 1x30"}, "HoldfastUnfitRuns"},
	{"a pool has no worker", courses{poolDemand: "0x9 3x30", poolWaiting: "0x9 3x30"}, "HoldfastPoolUnserved"},
	{"a pool has no worker, and attempts wait for its places", courses{poolDemand: "0x40", poolWaiting: "0x9 3x30"}, "HoldfastPoolUnserved"},
	{"a pool scales up from zero", courses{poolDemand: "0x9 3x30", poolWaiting: "0x9 3x30", poolWorkers: "0x12 1x27"}, ""},
	{"a pool runs in the server", courses{poolDemand: "0x9 9x30", poolWaiting: "0x9 3x30"}, ""},
	{"a partner is down", courses{packsFailed: "0x9 200+200x30", packsDone: "0+50x9 450x30"}, "HoldfastActivityFails"},
	{"a partner restarts", courses{packsFailed: "0x9 600x30", packsDone: "0x10 200x29"}, ""},
	{"some cards are declined", courses{packsFailed: "0+10x40", packsDone: "0+50x40"}, ""},
	{"another application is down", courses{"all " + oldestRemote: "0x9 30+60x30"}, "HoldfastRemoteUnanswered"},
	{"another application restarts", courses{"all " + oldestRemote: "0x9 30+60x3 0x27"}, ""},
	{"a ticket grows old", courses{`holdfast_queue_oldest_seconds{queue="carrier"}`: "3000+60x40"}, "HoldfastQueueBehind"},
	{"a queue is long, but moves", courses{`holdfast_queue_oldest_seconds{queue="carrier"}`: "600x40"}, ""},
	{"a source has a problem", courses{`holdfast_source_problem{source="sales"}`: "0x9 1x30"}, "HoldfastConnectionProblem"},
	{"a subscription has stopped", courses{`holdfast_subscription_problem{topic="paid",subscription="sum"}`: "0x9 1x30"}, "HoldfastTriggerStopped"},
	{"a schedule is held", courses{`holdfast_schedule_problem{schedule="nightly"}`: "0x9 1x30"}, "HoldfastTriggerStopped"},
	{"a sink has a problem", courses{`holdfast_sink_problem{sink="paid"}`: "0x9 1x30"}, "HoldfastConnectionProblem"},
	{"a broker restarts", courses{`all holdfast_source_problem{source="sales"}`: "0x9 1x2 0x28"}, ""},
	{"a source falls behind", courses{"all " + sourceLag: "0x9 100+100x30"}, "HoldfastConnectionBehind"},
	{"a sink stands still", courses{`all holdfast_sink_lag_events{sink="paid"}`: "0x9 7x30"}, "HoldfastConnectionBehind"},
	{"a source works off a burst", courses{"all " + sourceLag: "0x9 9000-100x30"}, ""},
	{"a record is given up", courses{`holdfast_source_dead_letters{source="sales"}`: "0x9 1x30"}, "HoldfastSourceDeadLetters"},
	{"an endpoint is switched off", courses{`holdfast_feed_endpoints_switched_off_total{feed="events"}`: "0x9 1x30"}, "HoldfastEndpointGivenUp"},
	{"an endpoint misses entries", courses{`holdfast_feed_missed_entries_total{feed="events"}`: "0x9 5x30"}, "HoldfastEndpointGivenUp"},
	{"one message is given up", courses{"holdfast_dead_letters_total": "0x9 1x30"}, "HoldfastDeadLetters"},
	{"a restart forgets old dead letters", courses{"holdfast_dead_letters_total": "7x9 0x30"}, ""},
	{"checkpoints keep failing", courses{"holdfast_checkpoint_failures_total": "0x9 1+1x30"}, "HoldfastCheckpointsFail"},
	{"one checkpoint fails", courses{"holdfast_checkpoint_failures_total": "0x9 1x30"}, ""},
	{"a handler hangs", courses{"holdfast_executors_written_off": "0x9 1x30"}, "HoldfastHandlersHang"},
	{"an activity hangs", courses{`holdfast_activity_left_behind_attempts{activity="pack"}`: "0x9 3x30"}, "HoldfastHandlersHang"},
	{"an activity returns late", courses{`holdfast_activity_left_behind_attempts{activity="pack"}`: "0x9 3x5 0x25"}, ""},
	{"the clock was set back by two hours", courses{"holdfast_clock_ahead_seconds": "7200-30x40"}, "HoldfastClockAhead"},
	{"leaders differ by a second", courses{"holdfast_clock_ahead_seconds": "1x40"}, ""},
	{"a daily backup is missed", courses{`holdfast_backup_behind_seconds{target="nightly"}`: "89000+60x40"}, "HoldfastBackupBehind"},
	{"a daily backup is made", courses{`holdfast_backup_behind_seconds{target="nightly"}`: "86000+60x9 0+60x30"}, ""},
}

func monitoringFile(t *testing.T, name string) (path, text string) {
	t.Helper()
	path, err := filepath.Abs("../deploy/monitoring/" + name)
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return path, string(content)
}

func TestEachAlertHasACaseAndARowInTheGuide(t *testing.T) {
	_, rules := monitoringFile(t, "alerts.yaml")
	_, guide := monitoringFile(t, "../../docs/guide/how-to/observing.md")
	fired := map[string]bool{}
	for _, c := range alertCases {
		fired[c.fires] = true
	}
	alerts := regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(rules, -1)
	if len(alerts) != len(fired)-1 {
		t.Errorf("got %d alerts, and cases for %d", len(alerts), len(fired)-1)
	}
	for _, alert := range alerts {
		if !fired[alert[1]] {
			t.Errorf("%s fires in none of alertCases", alert[1])
		}
		if !strings.Contains(guide, "| `"+alert[1]+"` |") {
			t.Errorf("observing.md has no row for %s", alert[1])
		}
	}
}

func TestAlertsAndDashboardWorkInPrometheus(t *testing.T) {
	fulltest.Slow(t, "starts three replicas and promtool")
	t.Parallel()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed; Debian has it in the package prometheus")
	}
	scrapes := scrapeHealthyReplicas(t)
	for _, scrape := range scrapes { // only a cluster has these; the tests of package s3 check them there
		for state, value := range map[string]string{"waiting": "0", "active": "1", "unreachable": "0", "foreign": "0"} {
			scrape[`holdfast_files_state{state="`+state+`"}`] = value
		}
		for _, name := range []string{"lost_objects", "repaired_objects_total", "overdue_seconds"} {
			scrape["holdfast_files_"+name] = "0"
		}
	}
	// A healthy server lacks these; the tests of package books check them.
	scrapes[0][`holdfast_subscription_problem{topic="paid",subscription="sum"}`] = "0"
	scrapes[0][`holdfast_schedule_problem{schedule="nightly"}`] = "0"
	path, rules := monitoringFile(t, "alerts.yaml")
	var groups []any
	for _, c := range alertCases {
		want := []any{}
		if c.fires != "" {
			want = append(want, map[string]any{"labels": `{alertname="` + c.fires + `"}`, "value": 1})
		}
		groups = append(groups, map[string]any{"name": c.name, "interval": "1m", "input_series": inputSeries(t, scrapes, rules, c.courses),
			"promql_expr_test": []any{promQuery(`group by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h])) # `+c.name, want...)}})
	}
	file, err := json.Marshal(map[string]any{"rule_files": []string{path}, "tests": append(groups, dashboardCase(t, scrapes))})
	path = filepath.Join(t.TempDir(), "test.json")
	if err != nil || os.WriteFile(path, file, 0o600) != nil {
		t.Fatalf("%s was not written: %v", path, err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

func promQuery(expression string, samples ...any) any {
	return map[string]any{"expr": expression, "eval_time": "39m", "exp_samples": samples}
}

// dashboardCase wants a result from each query, with the labels of its legend.
func dashboardCase(t *testing.T, scrapes []map[string]string) any {
	t.Helper()
	_, text := monitoringFile(t, "dashboard.json")
	var dashboard struct {
		Panels []struct {
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	if err := json.Unmarshal([]byte(text), &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("the dashboard has no panels: %v", err)
	}
	variables := strings.NewReplacer("$job", "holdfast", "$__rate_interval", "4m", "$__range", "30m")
	var queries []any
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			expression := variables.Replace(target.Expr)
			for _, label := range regexp.MustCompile(`{{(\w+)}}`).FindAllStringSubmatch(target.LegendFormat, -1) {
				expression = fmt.Sprintf("(%s) unless on (%s) vector(1)", expression, label[1])
			}
			queries = append(queries, promQuery("group("+expression+")", map[string]any{"value": 1}))
			if target.LegendFormat == "checkpoint" { // a replica that does not lead makes none
				queries = append(queries, promQuery(expression, map[string]any{"value": 7}))
			}
		}
	}
	input := inputSeries(t, scrapes, text, courses{"all holdfast_checkpoint_age_seconds": "0+60x40", "holdfast_checkpoint_age_seconds": "7x40"})
	return map[string]any{"name": "dashboard", "interval": "1m", "input_series": input, "promql_expr_test": queries}
}

// inputSeries returns the series of the metrics that a file uses, with the labels that Prometheus adds.
func inputSeries(t *testing.T, scrapes []map[string]string, file string, changed courses) (input []any) {
	t.Helper()
	for series := range changed {
		if series = strings.TrimPrefix(series, "all "); series != "*" && scrapes[0][series] == "" {
			t.Errorf("a case has the series %s, which no server exports", series)
		}
	}
	used := regexp.MustCompile(`(holdfast|process)_\w+`).FindAllString(file, -1)
	for instance, scrape := range scrapes {
		for _, series := range slices.Sorted(maps.Keys(scrape)) {
			name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
			if !slices.Contains(used, name) || strings.Contains(labels, "operation=") && !strings.Contains(labels, `"call"`) {
				continue // promtool is slow with many series
			}
			values := scrape[series] + "x40"
			for _, key := range []string{"all *", "all " + series, "*", series} {
				if course, ok := changed[key]; ok && (instance == 0 || strings.HasPrefix(key, "all ")) {
					values = course
				}
			}
			input = append(input, map[string]any{"series": fmt.Sprintf(`%s{job="holdfast",instance="%d",%s}`, name, instance, labels), "values": values})
		}
	}
	return input
}

// scrapeHealthyReplicas returns the value of each series of three replicas, the leader first. The
// leader has activities, a queue, a pool, a source, a sink and a backup, and has refused a request long ago.
func scrapeHealthyReplicas(t *testing.T) (scrapes []map[string]string) {
	t.Helper()
	pack := holdfast.NewActivity[int, int]("pack").Handle(func(_ context.Context, n int) (int, error) { return n, nil })
	label := holdfast.NewActivity[int, int]("label")
	order := holdfast.NewWorkflow[int, int]("order").Handle(func(_ *holdfast.WorkflowContext, n int) (int, error) { return n, nil })
	parts := holdfast.Parts{pack, order, label.InQueue(holdfast.NewQueue("carrier"), nil), holdfast.NewFeed[int]("events").Options(holdfast.FeedOptions{}),
		label.Handle(func(_ context.Context, n int) (int, error) { return n, nil }, holdfast.Pool("packers")),
		holdfast.Remote("payments", holdfast.Dial("http://"+livetest.FreeAddress(t)), holdfast.NewEntity[int]("account"))}
	memory, rules := new(brokertest.Memory), filepath.Join(t.TempDir(), "connect.json")
	memory.Append("sales", broker.Record{Value: []byte("1")})
	if err := os.WriteFile(rules, []byte(`{"brokers": {"main": "memory://127.0.0.1:1"},
		"sources": {"sales": {"from": "main/sales", "to": "topic/sales", "start": "newest"}},
		"sinks": {"paid": {"from": "topic/paid", "to": "main/sales"}}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	var replicas []*runningServer
	for _, c := range replicaConfigs(t) {
		c.App, c.Connect = holdfast.NewApp("shop", parts), rules
		c.Drivers = map[string]broker.Driver{"memory": func(broker.Config) (broker.Conn, error) { return memory, nil }}
		replicas = append(replicas, startServer(t, c))
	}
	livetest.Eventually(t, "a replica leads during a scrape", func() bool {
		scrapes = scrapeOneTerm(replicas)
		return scrapes != nil && !slices.ContainsFunc(scrapes, func(s map[string]string) bool {
			return s[sourceLag] != "0" || s[`holdfast_sink_problem{sink="paid"}`] != "0"
		})
	})
	endAll(t, replicas...)
	return scrapes
}

// scrapeOneTerm returns nil unless one replica leads all the time.
func scrapeOneTerm(replicas []*runningServer) (scrapes []map[string]string) {
	for i, r := range replicas {
		if r.waitAddress().metrics.backups.feed.Load() != nil {
			replicas[0], replicas[i] = r, replicas[0]
		}
	}
	backups, replica := replicas[0].metrics.backups.feed.Load(), replicas[0].backend.(*replicaBackend).node.Load()
	if backups == nil || replica == nil {
		return nil
	}
	term := replica.term.Load()
	replicas[0].metrics.errors.add(msg.CodeUnavailable)
	status, _ := backups.Register(feed.Report{Target: "nightly"}) // these fail only outside of a term
	_, _ = backups.Register(feed.Report{Target: "nightly", Timeline: status.Timeline, Until: status.Time})
	for _, r := range replicas {
		_, text := r.ask("GET", "/metrics", "")
		scrape := map[string]string{}
		for _, sample := range regexp.MustCompile(`(?m)^(\w.*) (\S+)$`).FindAllStringSubmatch(text, -1) {
			scrape[sample[1]] = sample[2]
		}
		scrapes = append(scrapes, scrape)
	}
	if term == nil || term != replica.term.Load() || backups != replicas[0].metrics.backups.feed.Load() ||
		slices.ContainsFunc(scrapes, func(s map[string]string) bool { return s["holdfast_entities"] == "" }) {
		return nil
	}
	return scrapes
}
