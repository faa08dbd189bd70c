//go:build integration

package protobuf

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	pb "github.com/holdfast-io/holdfast/internal/testkit/pipelinepb"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a real server speaks protobuf's JSON to operators, and its open runs outlast deployments.

type live struct {
	*server.Server
	t      *testing.T
	client *holdfast.ClientContext
	log    livetest.Buffer
	stop   func() error
}

func serve(t *testing.T, app *holdfast.App, dir string) *live {
	l := &live{t: t}
	l.Server = must(server.New(server.Config{App: app, DataDir: dir, Partitions: 1, Listen: "127.0.0.1:0", Logger: slog.New(slog.NewTextHandler(&l.log, nil))}))
	l.stop = livetest.Serve(t, l.Server)
	l.client = l.Client().With(t.Context())
	return l
}

func (l *live) request(method, path, body, want string) {
	l.t.Helper()
	response := httptest.NewRecorder()
	livetest.Direct(l.Handler()).ServeHTTP(response, httptest.NewRequest(method, "http://"+l.Addr()+path, strings.NewReader(body)))
	if !strings.Contains(response.Body.String(), want) {
		l.t.Errorf("%s %s %s: got %s, want %s in it", method, path, body, response.Body, want)
	}
}

func (l *live) command(line, want string) {
	l.t.Helper()
	var out bytes.Buffer
	cli.Run(l.t.Context(), cli.Process{Arguments: append(strings.Fields(line), "--server", l.Addr()), Getenv: func(string) string { return "" }, Stdout: &out, Stderr: &out})
	if !strings.Contains(out.String(), want) {
		l.t.Errorf("%s: got %s, want %s in it", line, &out, want)
	}
}

func TestOperatorsSeeTheFieldsOfAnEncryptedAppWithAWorker(t *testing.T) {
	keys := must(holdfast.EncryptingCodec([]byte("first " + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, 32)))))
	app := sumApp(holdfast.WithCodec(Codec()), holdfast.WithCodec(keys))
	l := serve(t, app, t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	worked := make(chan error)
	go func() {
		worked <- server.Work(ctx, server.WorkConfig{App: app, Pool: "adders", Server: l.Addr(), Logger: slog.New(slog.DiscardHandler)})
	}()
	defer func() {
		cancel()
		<-worked
	}()
	l.request("POST", "/v1/workflows/sum/s", `{"values":[{"intValue":"7"}]}`, `"running"`)
	l.request("POST", "/v1/workflows/sum/s/signals/more", `{"intValue":20}`, "")
	if got, err := sum.Call(l.client, "s", &pb.Row{Values: []*pb.Cell{cell(7)}}); got.GetIntValue() != 127 {
		t.Fatalf("the same start from Go: got %v and %v, want 127", got, err)
	}
	l.request("POST", "/v1/workflows/sum/s", `{"values":[{"intValue":"8"}]}`, "values[0].int_value")
	l.request("GET", "/v1/workflows/sum/s", "", `"result":{"int_value":"127"}`)
	l.request("GET", "/ui/workflows/sum/s", "", "int_value")
	l.request("POST", "/v1/workflows/sum/bad", `{"values":[{"intValue":"x"}]}`, "values[0].intValue")
	l.request("POST", "/v1/entities/total/s/raise", `{"intValue":"1"}`, `{"int_value":"128"}`)
	l.command(`workflow start sum s {"values":[{"intValue":"7"}]} --wait`, `"127"`)
	l.command(`workflow start sum bad {"values":[{"intValu":"7"}]}`, `no field "values[0].intValu"`)
	if strings.Contains(l.log.String(), "dropped") {
		t.Errorf("got a warning without a surplus field: %s", &l.log)
	}
}

func TestDroppedFieldIsReportedOnceForEachHandler(t *testing.T) {
	pass := func(_ *holdfast.WorkflowContext, row *pb.Row) (*pb.Row, error) { return row, nil }
	l := serve(t, holdfast.NewApp("drops", holdfast.WithCodec(Codec()), holdfast.NewWorkflow[*pb.Row, *pb.Row]("shared").Handle(pass),
		holdfast.NewWorkflow[*pb.Row, *pb.Row]("own", holdfast.WithCodec(new(binary))).Handle(pass)), t.TempDir())
	for _, id := range []string{"a", "b"} {
		l.request("POST", "/v1/workflows/own?wait=1m", `{"values":[{"intValue":"7"}]}`, "base64")
		must(holdfast.NewWorkflow[object, *pb.Row]("shared").Call(l.client, id, object{"surplus": 1}))
	}
	for _, field := range []string{"values.intValue", "surplus"} {
		if got := strings.Count(l.log.String(), field); got != 1 {
			t.Errorf("got %d warnings of %s, want one: %s", got, field, &l.log)
		}
	}
}

// relay is a server whose workflow passes its input on, and waits for a signal.
type relay[T any] struct {
	*live
	workflow holdfast.Workflow[T, T]
	proceed  holdfast.Signal[holdfast.Void]
	waits    holdfast.Progress[bool]
}

// serveRelay deploys a relay, which passes its input through a function.
func serveRelay[T any](t *testing.T, dir string, change func(T) T, parts ...holdfast.Part) *relay[T] {
	uninstall()
	r := &relay[T]{workflow: holdfast.NewWorkflow[T, T]("relay")}
	r.proceed = holdfast.NewSignal[holdfast.Void](r.workflow, "proceed")
	r.waits = holdfast.NewProgress[bool](r.workflow)
	copied := holdfast.NewActivity[T, T]("copy")
	feed := holdfast.NewFeed[T]("copies")
	r.live = serve(t, holdfast.NewApp("relay", holdfast.Parts(parts), copied.Handle(echo), feed.Options(holdfast.FeedOptions{}),
		r.workflow.Handle(func(ctx *holdfast.WorkflowContext, in T) (T, error) {
			out, uncopied := copied.Call(ctx, change(in))
			out, unmade := holdfast.Step(ctx, "keep", func(context.Context) (T, error) { return out, nil })
			holdfast.NewTopic[T]("copies").Publish(ctx, "", out)
			feed.Append(ctx, "all", out)
			r.waits.Set(ctx, true)
			_, err := r.proceed.Receive(ctx).Await(ctx)
			return out, errors.Join(uncopied, unmade, err)
		})), dir)
	return r
}

func same[T any](v T) T { return v }

func (r *relay[T]) stopWhenItWaits() {
	livetest.Eventually(r.t, "the run waits", func() bool { return must(r.waits.Get(r.client, "r")).Value })
	r.stop()
}

// finish returns the result of the run, or the reason why it is parked.
func (r *relay[T]) finish() (result T, parked string) {
	defer r.stop()
	r.proceed.Submit(r.client, "r", holdfast.None)
	livetest.Eventually(r.t, "the run ends or is parked", func() bool {
		status := must(r.workflow.Status(r.client, "r"))
		parked = status.Parked
		return parked != "" || status.Status != "running"
	})
	if parked == "" {
		result = must(r.workflow.Result(r.client, "r"))
	}
	return result, parked
}

func TestSwitchingTheCodecOnParksOnlyARunWithAnotherValue(t *testing.T) {
	recount := func(job *pb.Job) *pb.Job {
		job.RowCount++
		return job
	}
	for _, job := range []*pb.Job{jobWith(1), jobWith(200)} {
		for field, change := range map[string]func(*pb.Job) *pb.Job{"": same[*pb.Job], "row_count": recount} {
			dir := t.TempDir()
			before := serveRelay[*pb.Job](t, dir, same)
			must(before.workflow.Submit(before.client, "r", job, holdfast.IdempotencyKey("k")))
			before.stopWhenItWaits()
			after := serveRelay(t, dir, change, holdfast.WithCodec(Codec()))
			must(after.workflow.Submit(after.client, "r", job, holdfast.IdempotencyKey("k")))
			if got, parked := after.finish(); proto.Equal(got, job) != (field == "") || !strings.Contains(parked, field) {
				t.Errorf("%d tables, changed field %q: got %v, parked for %q", len(job.Tables), field, got, parked)
			}
		}
	}
}

func TestAddedFieldParksNoRunAndARenamedOneDoes(t *testing.T) {
	coded := holdfast.WithCodec(Codec())
	begin := func() string {
		dir := t.TempDir()
		before := serveRelay[*pb.Cell](t, dir, same, coded)
		before.request("POST", "/v1/workflows/relay/r", `{"intValue":"7"}`, "running")
		before.stopWhenItWaits()
		return dir
	}
	if got, parked := serveRelay[*pb.WiderCell](t, begin(), same, coded).finish(); got.GetIntValue() != 7 {
		t.Errorf("with a new field: got %v, parked for %q, want 7", got, parked)
	}
	if got, parked := serveRelay[*pb.RenamedCell](t, begin(), same, coded).finish(); !strings.Contains(parked, "does not read the stored int_value") {
		t.Errorf("with a renamed field: got %v, parked for %q, want the lost field", got, parked)
	}
}

// serveCells deploys an entity that merges each input into its state.
func serveCells[S any](t *testing.T, dir string) *live {
	uninstall()
	merge := holdfast.NewUpdate[*S, *S](holdfast.NewEntity[S]("cell"), "merge")
	return serve(t, holdfast.NewApp("cells", holdfast.WithCodec(Codec()), merge.Handle(func(ctx *holdfast.UpdateContext[S], in *S) (*S, error) {
		proto.Merge(any(&ctx.State).(proto.Message), any(in).(proto.Message))
		return &ctx.State, nil
	})), dir)
}

func TestStateKeepsANewerFieldThroughARollback(t *testing.T) {
	const path = "/v1/entities/cell/c/merge"
	dir := t.TempDir()
	l := serveCells[pb.WiderCell](t, dir)
	l.request("POST", path, `{"floatValue":1,"note":"new"}`, "new")
	l.stop()
	l = serveCells[pb.Cell](t, dir)
	l.request("POST", path, `{"intValue":2}`, `{"int_value":"2"}`)
	l.stop()
	serveCells[pb.WiderCell](t, dir).request("POST", path, `{}`, `{"int_value":"2","note":"new"}`)
}

func TestReplayComparesALargeInputThatJSONCannotShow(t *testing.T) {
	copied := holdfast.NewActivity[*pb.Job, *pb.Job]("copy", holdfast.WithCodec(new(binary)))
	deploy := func(dir string, hidden byte) *relay[int] {
		r := &relay[int]{workflow: holdfast.NewWorkflow[int, int]("relay")}
		r.proceed = holdfast.NewSignal[holdfast.Void](r.workflow, "proceed")
		r.waits = holdfast.NewProgress[bool](r.workflow)
		r.live = serve(t, holdfast.NewApp("relay", copied.Handle(echo), r.workflow.Handle(func(ctx *holdfast.WorkflowContext, tables int) (int, error) {
			job := jobWith(tables)
			job.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, hidden}) // field 127
			job, uncopied := copied.Call(ctx, job)
			r.waits.Set(ctx, true)
			_, err := r.proceed.Receive(ctx).Await(ctx)
			return len(job.GetTables()), errors.Join(uncopied, err)
		})), dir)
		return r
	}
	for hidden, want := range map[byte]int{1: 200, 2: 0} {
		dir := t.TempDir()
		before := deploy(dir, 1)
		must(before.workflow.Submit(before.client, "r", 200))
		before.stopWhenItWaits()
		if got, parked := deploy(dir, hidden).finish(); got != want || (parked != "") != (want == 0) {
			t.Errorf("with the hidden value %d: got %d tables, want %d; parked for %q", hidden, got, want, parked)
		}
	}
}
