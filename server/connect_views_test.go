//go:build integration

package server

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the sink of a view leaves no stale or missing row without a problem. Method: real servers and a real PostgreSQL
// are killed, restored, repartitioned and given other code. The sink "out" copies the view "seats".

type benchRig struct {
	sinkRig
	url     string
	version int
	model   map[string]int
}

func (r *benchRig) start(c Config, version int) {
	r.finish()
	c.App, c.Brokers, r.version = benchApp(version), []string{"db=" + r.url}, version
	r.runningServer = startServer(r.t, c).waitReady()
	r.all, r.Operator = []*runningServer{r.runningServer}, connect.Operator{Door: r.gate, Config: &r.config.connections.Config}
	r.t.Cleanup(r.finish) // before the directories are removed
}

func (r *benchRig) set(key string, seats int) {
	r.model[key] = seats
	r.expect("POST", "/v1/entities/bench/"+key+"/set", fmt.Sprint(seats), http.StatusOK, "")
}

func (r *benchRig) awaitNoLag() {
	r.t.Helper()
	livetest.Eventually(r.t, "the sink has no lag", func() bool {
		_, answer := r.ask("GET", "/v1/sinks/out", "")
		return strings.Contains(answer, `"lag":0`)
	})
}

// wantTable compares the table with the model, as soon as the sink has no lag.
func (r *benchRig) wantTable(when string) {
	r.t.Helper()
	r.awaitNoLag()
	conn, err := pgx.Connect(r.t.Context(), r.url)
	r.must(err)
	defer conn.Close(r.t.Context())
	var got, want []string
	r.must(conn.QueryRow(r.t.Context(), `SELECT array_agg(concat_ws(' ', key, ord, value) ORDER BY key COLLATE "C", ord) FROM seats`).Scan(&got))
	for _, key := range slices.Sorted(maps.Keys(r.model)) {
		for n := range r.model[key] {
			want = append(want, fmt.Sprint(key, " ", n, r.version+r.model[key]))
		}
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("%s: got %d rows %.300s, want %d rows %.300s", when, len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

// startProcess starts a server that can be killed.
func (r *benchRig) startProcess(dir string) *child.Server {
	log := new(child.Log)
	process, err := child.Start(child.Config{Command: launcher.Self(), Environment: []string{childVariable + "=" + dir, sinkDatabaseVariable + "=" + r.url}, Log: log})
	r.must(err)
	r.t.Cleanup(process.Kill)
	if err := process.Wait(r.t.Context()); err != nil {
		r.t.Fatalf("%v\n%s", err, log)
	}
	r.runningServer = &runningServer{Server: &Server{}, t: r.t}
	r.address.Store(new(process.Address()))
	return process
}

// killBoth kills the server and the database in turn, while the sink copies and follows.
func (r *benchRig) killBoth(db *database.Server, dir string) {
	random, process := rand.New(rand.NewPCG(1, 0)), r.startProcess(dir)
	for n := range 8 { // more than a page in each partition
		r.set(fmt.Sprint(n), 400)
	}
	r.expect("PUT", "/v1/sinks/out", `{"from":"view/seats","to":"db/seats"}`, http.StatusOK, "")
	for round := range 6 {
		for range 3 * round {
			r.set(fmt.Sprint(random.IntN(12)), random.IntN(4)*50)
		}
		time.Sleep(time.Duration(random.IntN(150)) * time.Millisecond) // only moves the kill
		if round%3 == 2 {
			db.Kill()
			r.set("while-away", round)
			r.must(db.Start(r.t.Context()))
			r.wantTable(fmt.Sprint("after kill ", round))
		} else {
			process.Kill()
			process = r.startProcess(dir)
		}
	}
	process.Kill()
}

func TestViewInPostgreSQLOutlivesKillsRestoresAndRepartitions(t *testing.T) {
	fulltest.Slow(t, "kills a real server and a real database")
	t.Parallel()
	db, dir, restored := database.ForTest(t), t.TempDir(), t.TempDir()
	r := &benchRig{sinkRig: sinkRig{t: t}, url: db.URL(), version: 1, model: map[string]int{}}
	r.killBoth(db, dir)

	r.start(Config{DataDir: dir}, 2)
	livetest.Eventually(t, "the view is built", func() bool { status, _ := r.ask("GET", "/v1/views/seats/1", ""); return status == http.StatusOK })
	r.wantTable("after a rebuild")

	copied, model := r.backUp(false), maps.Clone(r.model)
	r.set("lost", 3)
	r.set("while-away", 0)
	r.wantTable("after the backup")
	r.restore(copied, restored)
	r.start(Config{DataDir: restored}, 2)
	r.wantHalted("the data is from a backup")
	r.model = model
	r.want("", r.ResumeSink(t.Context(), "out"))
	r.wantTable("after a restore")

	r.want("", r.PauseSink(t.Context(), "out"))
	r.set("while-away", 0) // the import drops this change with its feed
	r.finish()
	r.must((&Transfer{Cluster: r.url, DataDir: restored, Partitions: 3, Groups: 1}).Run(t.Context(), benchApp(2), io.Discard, io.Discard))
	r.start(Config{Cluster: r.url}, 2)
	r.want("", r.ResumeSink(t.Context(), "out"))
	r.wantTable("after a repartition")
}

func TestViewFlowsIntoOwnTopicUntilItIsRemoved(t *testing.T) {
	t.Parallel()
	r, ctx, dir := &benchRig{sinkRig: sinkRig{t: t}, url: "postgres://holdfast@127.0.0.1:1/none", model: map[string]int{}}, t.Context(), t.TempDir()
	r.start(Config{DataDir: dir, Partitions: 2}, 1)
	for want, rule := range map[string]connect.SinkRule{
		"there is no view":       {From: "view/other", To: "topic/t"},
		"want view/NAME":         {From: "view/a/b", To: "topic/t"},
		"has no options":         {From: "view/seats", To: "topic/t", Raw: true},
		"want DATABASE/TABLE":    {From: "view/seats", To: "other/t"},
		"want TABLE or SCHEMA":   {From: "view/seats", To: `db/t"; --`},
		"the positions of sinks": {From: "view/seats", To: "db/public.holdfast_sinks"},
		"only sinks from view":   {From: "topic/t", To: "db/t"},
	} {
		r.want(want, r.SetSink(ctx, "out", rule))
	}
	r.set("a", 1)
	r.want("", r.SetSink(ctx, "out", connect.SinkRule{From: "view/seats", To: "topic/t"}))
	r.want("seek it to oldest", r.SeekSink(ctx, "out", connect.Seek{To: "newest"}))
	r.awaitNoLag()
	r.set("a", 0)
	r.awaitNoLag()
	_, all := r.ask("GET", "/v1/topics/t/events", "")
	events := all
	for _, want := range []string{`{"group":"a","order":0,"kind":"bench","key":"a","value":2}`, `"holdfast.view.row"`, `"holdfast.view.complete"`, `"holdfast.view.deleted"`} {
		var found bool
		if _, events, found = strings.Cut(events, want); !found {
			t.Fatalf("got the events %s, want %s in its place", all, want)
		}
	}
	if _, metrics := r.ask("GET", "/metrics", ""); !strings.Contains(metrics, `holdfast_sink_lag_events{sink="out"} 0`) {
		t.Error("got no lag of the sink among the metrics")
	}
	r.start(Config{DataDir: dir}, 0)
	r.await("out", "lacks its view", func(s connect.Sink) bool { return s.Lag > 0 && strings.Contains(s.Problem, "there is no view") })
}
