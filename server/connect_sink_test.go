//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: operators steer sinks, and data that was set back skips nothing. Method: real servers, backups and
// restores, with a broker in memory. The sink "out" of --connect writes the topic "paid" exactly once.

var (
	paidTopic = holdfast.NewTopic[string]("paid")
	payFlow   = holdfast.NewWorkflow[string, holdfast.Void]("pay")
	outRule   = connect.SinkRule{From: "topic/paid", To: "main/out", ExactlyOnce: true}
)

type sinkRig struct {
	t *testing.T
	*runningServer
	connect.Operator
	memory brokertest.Memory
	hangs  atomic.Bool // the next write sends to hang, and then receives from it
	hang   chan struct{}
	steps  atomic.Int32 // of the broker
	all    []*runningServer
	file   string
}

func newSinkRig(t *testing.T) *sinkRig {
	t.Parallel()
	r := &sinkRig{t: t, hang: make(chan struct{}), file: filepath.Join(t.TempDir(), "connect.json")}
	r.memory.Fail = func(ctx context.Context, step string) error {
		if r.steps.Add(1); step == "write" && r.hangs.Swap(false) {
			r.hang <- struct{}{}
			<-r.hang
		}
		return ctx.Err()
	}
	_, err := r.memory.CreateTopic(t.Context(), "out", 1, 1)
	r.must(err)
	r.must(os.WriteFile(r.file, []byte(`{"sinks":{"out":{"from":"topic/paid","to":"main/out","exactly_once":true}}}`), 0o600))
	return r
}

// plainBroker is like NATS.
type plainBroker struct{ broker.Conn }

func (plainBroker) Traits() broker.Traits { return broker.Traits{HeaderPrefix: "ce-"} }

func (r *sinkRig) start(configs ...Config) {
	for _, c := range configs {
		r.runningServer = startServer(r.t, r.complete(c)).waitReady()
		r.all = append(r.all, r.runningServer)
	}
	r.t.Cleanup(r.finish) // before the directories are removed
	r.activate()
	r.Operator = connect.Operator{Door: r.gate, Config: &r.config.connections.Config}
	r.await("out", "exists", func(connect.Sink) bool { return true })
}

func (r *sinkRig) complete(c Config) Config {
	c.App = holdfast.NewApp("shop", payFlow.Handle(func(ctx *holdfast.WorkflowContext, value string) (holdfast.Void, error) {
		paidTopic.Publish(ctx, ctx.ID(), value)
		return holdfast.None, ctx.Finish()
	}))
	c.Connect, c.Brokers, c.Partitions = r.file, []string{"main=kafka://127.0.0.1:1", "plain=nats://127.0.0.1:1"}, 2
	c.Drivers = map[string]broker.Driver{
		"kafka": func(broker.Config) (broker.Conn, error) { return &r.memory, nil },
		"nats":  func(broker.Config) (broker.Conn, error) { return plainBroker{&r.memory}, nil },
	}
	return c
}

func (r *sinkRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// want checks that a request has failed with a text, or has succeeded for "".
func (r *sinkRig) want(text string, err *msg.Error) {
	r.t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		r.t.Fatalf("got error %v, want %q", err, text)
	}
}

func (r *sinkRig) await(name, what string, holds func(connect.Sink) bool) (s connect.Sink) {
	r.t.Helper()
	livetest.Eventually(r.t, "sink "+name+" "+what, func() bool {
		var err *msg.Error
		s, err = r.Sink(r.t.Context(), name)
		return err == nil && holds(s)
	})
	return s
}

func (r *sinkRig) publish(values ...string) {
	r.t.Helper()
	for _, value := range values {
		r.must(paidTopic.Submit(r.Client().With(r.t.Context()), "", value))
	}
}

// wantWritten waits until the sink has no lag, and compares the values at the broker.
func (r *sinkRig) wantWritten(want string) connect.Sink {
	r.t.Helper()
	s, got := r.await("out", "has no lag", func(s connect.Sink) bool { return s.Lag == 0 }), ""
	for _, record := range r.memory.Records("out") {
		got += strings.Trim(string(record.Value), `"`)
	}
	if got != want {
		r.t.Fatalf("the broker has %q, want %q", got, want)
	}
	return s
}

func (r *sinkRig) finish() {
	for _, s := range r.all {
		r.must(s.end())
	}
	r.all = nil
}

func TestOperatorsSteerSinks(t *testing.T) {
	r, ctx, dir := newSinkRig(t), t.Context(), t.TempDir()
	r.start(Config{DataDir: dir})
	r.publish("a")
	first := r.wantWritten("a")
	r.want("", r.PauseSink(ctx, "out"))
	r.publish("b", "c")
	r.finish()
	r.start(Config{DataDir: dir})
	r.want("", r.SetSink(ctx, "out", outRule))
	if s, _ := r.Sink(ctx, "out"); s != (connect.Sink{Name: "out", SinkRule: outRule, Paused: true, Lag: 2, Next: 1, Incarnation: first.Incarnation}) {
		t.Fatalf("got %+v, want the pause, the position and the incarnation of %+v", s, first)
	}
	r.want("has not written 2 events", r.DeleteSink(ctx, "out", false))
	r.expect("DELETE", "/v1/topics/paid", "", http.StatusConflict, "")
	r.expect("DELETE", "/v1/topics/paid/subscriptions/sink=out", "", http.StatusConflict, "")
	r.want("", r.ResumeSink(ctx, "out"))
	r.wantWritten("abc")
	r.want("", r.SeekSink(ctx, "out", connect.Seek{To: "1"}))
	if r.wantWritten("abcbc").Incarnation == first.Incarnation {
		t.Error("a seek has kept the incarnation")
	}

	_, err := r.memory.DeleteTopic(ctx, "out")
	r.must(err)
	r.publish("d")
	r.await("out", "shows its problem", func(s connect.Sink) bool { return s.Lag == 1 && strings.Contains(s.Problem, "no such topic") })
	r.want("", r.SeekSink(ctx, "out", connect.Seek{To: "newest"}))
	r.wantWritten("")
	r.expect("DELETE", "/v1/topics/paid", "", http.StatusNoContent, "")
	r.want("", r.DeleteSink(ctx, "out", false))
	r.expect("GET", "/v1/topics/paid", "", http.StatusNotFound, "")
	if list, err := r.Sinks(ctx); err != nil || len(list) > 0 {
		t.Errorf("got %v and error %v, want no sinks", list, err)
	}
}

func TestBadRequestsForSinksAreRefused(t *testing.T) {
	r, ctx := newSinkRig(t), t.Context()
	r.start(Config{DataDir: t.TempDir()})
	for want, rule := range map[string]connect.SinkRule{
		"want topic/NAME":        {From: "paid", To: "main/out"},
		"events/APP/":            {From: "events/shop", To: "main/out"},
		"want BROKER/TOPIC":      {From: "topic/paid", To: "main"},
		"has no broker":          {From: "topic/paid", To: "other/out"},
		"no such topic":          {From: "topic/paid", To: "main/missing"},
		"want oldest or newest":  {From: "topic/paid", To: "main/out", Start: "now"},
		"has no transactions":    {From: "topic/paid", To: "plain/out", ExactlyOnce: true},
		"position in topic/paid": {From: "events/shop/cart", To: "main/out"},
	} {
		r.want(want, r.SetSink(ctx, "out", rule))
	}
	r.want("invalid name", r.SetSink(ctx, "a/b", outRule))
	r.want("want 0 to 0", r.SeekSink(ctx, "out", connect.Seek{To: "1"}))
	r.want("want oldest, newest", r.SeekSink(ctx, "out", connect.Seek{To: "nearest"}))
	r.want("no sink", r.PauseSink(ctx, "other"))
	r.want("no sink", r.DeleteSink(ctx, "other", true))
}

func TestSinksWriteTheBindingsOfTheirBrokers(t *testing.T) {
	r, ctx := newSinkRig(t), t.Context()
	r.start(Config{DataDir: t.TempDir()})
	r.publish("early")
	rules := map[string]connect.SinkRule{"nats": {To: "plain/nats"}, "raw": {To: "main/raw", Raw: true}, "kafka": {To: "main/kafka"}}
	for name, rule := range rules {
		_, err := r.memory.CreateTopic(ctx, name, 1, 1)
		r.must(err)
		rule.From, rule.Start = "topic/paid", connect.Newest
		r.want("", r.SetSink(ctx, name, rule))
	}
	overHTTP := holdfast.Dial("http://" + r.Addr()).With(ctx)
	for range 2 {
		r.must(paidTopic.WithType("paid in").Submit(overHTTP, "jö/%41", "v", holdfast.IdempotencyKey("k")))
	}
	const kafka = `jö/%41 "v" [{ce_id ID} {ce_source /client} {ce_specversion 1.0} {ce_subject jö/%41} {ce_type paid in} {content-type application/json}]`
	for name, want := range map[string]string{"raw": ` "v" []`, "kafka": kafka,
		"nats": strings.NewReplacer("ce_", "ce-", " jö/%", " j%C3%B6/%25", "paid in", "paid%20in").Replace(kafka)} {
		r.await(name, "has no lag", func(s connect.Sink) bool { return s.Next == 2 && s.Lag == 0 })
		list := r.memory.Records(name)
		if len(list) == 1 && len(list[0].Headers) > 0 && len(list[0].Headers[0].Value) == 32 {
			list[0].Headers[0].Value = "ID"
		}
		if len(list) != 1 || fmt.Sprintf("%s %s %s", list[0].Key, list[0].Value, list[0].Headers) != want {
			t.Errorf("%s: got %+v, want one record %s", name, list, want)
		}
	}
}

// newBackup returns a backup of the server to a directory.
func (r *runningServer) newBackup(dir string, follow bool) *backup.Backup {
	return backup.New(backup.Config{To: backup.Location{Name: dir}, Follow: follow, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		request, _ := http.NewRequestWithContext(ctx, method, "http://"+r.Addr()+path, nil)
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return nil, err
		}
		if response.StatusCode/100 != 2 {
			return nil, errors.Join(errors.New(response.Status), response.Body.Close())
		}
		return response.Body, nil
	}})
}

// backUp copies the data of the server. A follower ends when it has caught up.
func (r *sinkRig) backUp(follow bool) string {
	dir := r.t.TempDir()
	b := r.newBackup(dir, follow)
	ctx, stop := context.WithCancel(r.t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- b.Run(ctx) }()
	if follow {
		livetest.Eventually(r.t, "the follower has caught up", func() bool { return !b.Progress().Until.IsZero() })
		stop()
	}
	r.must(<-ended)
	return dir
}

// loseEvents returns a backup whose sink has written "a", and has a task for "b". The broker has "abc".
func (r *sinkRig) loseEvents(follow bool) string {
	r.start(Config{DataDir: r.t.TempDir()})
	r.publish("a")
	r.wantWritten("a")
	r.hangs.Store(true)
	r.publish("b")
	<-r.hang
	copied := r.backUp(follow)
	r.hang <- struct{}{}
	r.publish("c")
	r.wantWritten("abc")
	r.finish()
	r.steps.Store(0)
	return copied
}

func (r *sinkRig) restore(from, dir string) {
	_, err := (&backup.Restore{From: backup.Location{Name: from}, Dir: dir, Activate: true}).Run(r.t.Context())
	r.must(err)
}

func (r *sinkRig) wantHalted(cause string) {
	r.t.Helper()
	r.await("out", "is paused, because "+cause, func(s connect.Sink) bool { return s.Paused && strings.Contains(s.Problem, cause) })
}

// restoreReplicas returns replicas that have served restored data. They then lack the file that says so, like a
// replica that has got the data from its leader.
func (r *sinkRig) restoreReplicas(from string) (configs []Config) {
	var addresses []string
	for range 3 {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		r.must(err)
		port, err := l.File() // keeps the port between two starts
		r.must(errors.Join(err, l.Close()))
		r.t.Cleanup(func() { _ = port.Close() })
		c := Config{DataDir: r.t.TempDir(), Advertise: l.Addr().String(), Heartbeat: 50 * time.Millisecond,
			ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return net.FileListener(port) }}
		r.restore(from, filepath.Join(c.DataDir, "copy"))
		configs, addresses = append(configs, c), append(addresses, c.Advertise)
	}
	for n := range configs {
		configs[n].Replicas = strings.Join(addresses, ",")
	}
	r.start(configs...)
	r.finish()
	for _, c := range configs {
		r.must(os.Remove(filepath.Join(c.DataDir, "copy", "RESTORED")))
	}
	return configs
}

func TestRestoredSinksWaitForAnOperator(t *testing.T) {
	for name, prepare := range map[string]func(r *sinkRig, dir string) []Config{
		"a restore": func(r *sinkRig, dir string) []Config {
			r.restore(r.loseEvents(false), dir)
			return []Config{{DataDir: dir}}
		},
		"a follower": func(r *sinkRig, _ string) []Config { return []Config{{DataDir: r.loseEvents(true)}} },
		"replicas": func(r *sinkRig, _ string) []Config {
			fulltest.Slow(r.t, "waits for elections")
			return r.restoreReplicas(r.loseEvents(false))
		},
		"a cluster": func(r *sinkRig, dir string) []Config {
			fulltest.Slow(r.t, "starts a real database")
			url := database.ForTest(r.t).URL()
			r.restore(r.loseEvents(false), dir)
			r.must((&Transfer{Cluster: url, DataDir: dir}).Run(r.t.Context(), nil, io.Discard, io.Discard))
			return []Config{{Cluster: url}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSinkRig(t)
			c := prepare(r, t.TempDir())
			for _, value := range []string{"x", "y"} { // "x" has the number of "c"
				r.start(c...)
				r.publish(value)
				r.wantHalted("the data is from a backup")
				r.finish()
			}
			if got := r.steps.Load(); got != 0 {
				t.Fatalf("got %d steps at the broker, want none", got)
			}
			r.start(c...)
			r.want("", r.ResumeSink(t.Context(), "out"))
			r.wantWritten("abcbxy")
			r.finish()
			r.start(c...)
			r.publish("z")
			r.wantWritten("abcbxyz")
			r.finish()
		})
	}
}

func TestNewSinkOfTheFileWaitsOnlyAtTheFirstStartAfterARestore(t *testing.T) {
	r, dir := newSinkRig(t), t.TempDir()
	r.restore(r.loseEvents(false), dir)
	sinks := `"log":{"from":"events/shop/cart","to":"main/out"},"log2":{"from":"events/shop/cart","to":"main/out"},"out":{"from":"topic/paid","to":"main/out"}`
	for _, name := range []string{"first", "later"} {
		r.must(os.WriteFile(r.file, fmt.Appendf(nil, `{"sinks":{%s,%q:{"from":"topic/paid","to":"main/out"}}}`, sinks, name), 0o600))
		r.start(Config{DataDir: dir})
		if s, err := r.Sink(t.Context(), name); err != nil || s.Paused != (name == "first") {
			t.Errorf("got %+v and %v, want a pause only of the first", s, err)
		}
		_, err := r.Sink(t.Context(), "log2") // it would lack the older events of its log
		r.want("there is no sink", err)
		r.finish()
	}
}

func TestSinkNoticesACopiedDirectoryByItsMark(t *testing.T) {
	r, dir, copied := newSinkRig(t), t.TempDir(), t.TempDir()
	r.start(Config{DataDir: dir})
	r.finish()
	r.must(os.CopyFS(copied, os.DirFS(dir)))
	for _, turn := range [][2]string{{dir, "a"}, {copied, "x"}} {
		r.start(Config{DataDir: turn[0]})
		_, err := payFlow.Call(r.Client().With(t.Context()), "run", turn[1])
		if r.must(err); turn[0] == copied {
			r.wantHalted("its data was set back")
			r.want("", r.ResumeSink(t.Context(), "out"))
		}
		r.await("out", "has no lag", func(s connect.Sink) bool { return s.Next == 1 })
		r.finish()
	}
	var ids []string
	for _, record := range r.memory.Records("out") {
		e, _, err := topic.EventOf(&record, "")
		if ids = append(ids, e.Attribute("id")); err != nil || e.Attribute("source") != "/shop/pay" || string(record.Key) != "run" || e.Attribute("time") == "" {
			t.Errorf("got %+v and error %v, want an event of the run", record, err)
		}
	}
	if len(slices.Compact(ids)) != 2 {
		t.Errorf("got the ids %q, want two, although the runs have the same place in the log", ids)
	}
}
