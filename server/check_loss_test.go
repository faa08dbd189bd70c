//go:build integration

package server

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
	"github.com/holdfast-io/holdfast/internal/node/check"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a check fails for each stored value that would lose a field, and for no other; a server parks runs with such an
// input. Method: one app is deployed with two types for all of its values.

type (
	feeInCents   struct{ Cents int }
	feeAsAmount  struct{ Amount int }
	payer[F any] struct {
		Last F
		Open holdfast.Map[string, F]
		Paid holdfast.List[F]
	}
)

// manyFees is the number of zero values before one that is not. They fill more than a page.
const manyFees = inventory.PageBytes / 100

// feeApp keeps a value of type F in each place.
func feeApp[F any](version int, opts ...holdfast.HandleOption) *holdfast.App {
	var drops holdfast.HandleOption
	if len(opts) > 0 {
		drops = holdfast.Drops("Last.Cents", "Open.Cents", "Paid.Cents")
	}
	payers, line := holdfast.NewEntity[payer[F]]("payer", drops), holdfast.NewQueue("line")
	keep, fail := holdfast.NewUpdate[F, F](payers, "keep", opts...), holdfast.NewUpdate[F, F](payers, "fail", opts...)
	bill, queued := holdfast.NewWorkflow[F, F]("bill", opts...), holdfast.NewWorkflow[F, F]("queued", opts...)
	paid, charge := holdfast.NewSignal[F](bill, "paid"), holdfast.NewActivity[F, F]("charge", opts...)
	options := holdfast.EntityOptions[payer[F]]{Version: version}
	if version > 0 {
		options.Migrate = func(int, []byte) (p payer[F], _ error) {
			p.Open.Clear()
			p.Paid.Clear()
			return p, nil
		}
	}
	return holdfast.NewApp("fees", payers.Options(options),
		charge.Handle(func(_ context.Context, f F) (F, error) { return f, nil }),
		fail.Handle(func(*holdfast.UpdateContext[payer[F]], F) (F, error) { panic("a dead letter") }),
		keep.Handle(func(ctx *holdfast.UpdateContext[payer[F]], f F) (zero F, _ error) {
			for n := range manyFees {
				ctx.State.Open.Put(fmt.Sprint(n), zero)
				ctx.State.Paid.Append(zero)
				keep.Remind(ctx, fmt.Sprint(n), holdfast.After(time.Hour), zero)
			}
			ctx.State.Last = f
			ctx.State.Open.Put("last", f)
			ctx.State.Paid.Append(f)
			keep.Remind(ctx, "last", holdfast.After(time.Hour), f)
			charge.Send(ctx, f, holdfast.After(time.Hour))
			paid.Send(ctx, "early", f)
			return zero, nil
		}),
		line.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), queued.InQueue(line, nil),
		queued.Handle(func(ctx *holdfast.WorkflowContext, _ F) (F, error) {
			_, _ = holdfast.Step(ctx, "look up", func(context.Context) (f F, err error) {
				err = json.Unmarshal([]byte(`{"Cents":1}`), &f)
				return f, err
			})
			return holdfast.NewPromise[F](ctx).Await(ctx)
		}),
		bill.Handle(func(ctx *holdfast.WorkflowContext, f F) (F, error) {
			_, _ = charge.Call(ctx, f)
			return holdfast.NewPromise[F](ctx).Await(ctx)
		}))
}

// does sends requests, each as "METHOD path body", that must succeed.
func (r *runningServer) does(requests ...string) {
	r.t.Helper()
	for _, request := range requests {
		parts := strings.SplitN(request+" ", " ", 3)
		if status, text := r.ask(parts[0], "/v1/"+parts[1], strings.TrimSpace(parts[2])); status >= 300 {
			r.t.Fatalf("%s: %d %s", request, status, text)
		}
	}
}

func (r *runningServer) answerWith(path, part string) (text string) {
	r.t.Helper()
	livetest.Eventually(r.t.(*testing.T), path+" has "+part, func() bool {
		_, text = r.ask("GET", "/v1/"+path, "")
		return strings.Contains(text, part)
	})
	return text
}

// wantFindings wants the findings that begin with "id: problem", and no others.
func wantFindings(t *testing.T, found []finding, want ...string) {
	t.Helper()
	for _, prefix := range want {
		before := len(found)
		if found = slices.DeleteFunc(found, func(f finding) bool { return strings.HasPrefix(f.ID+": "+f.Problem, prefix) }); len(found) == before {
			t.Errorf("no finding begins with %q", prefix)
		}
	}
	for _, f := range found {
		if !strings.HasPrefix(f.Problem, "a sent message") { // its outbox has a copy until it is acknowledged
			t.Errorf("unexpected finding %s: %s", f.ID, f.Problem)
		}
	}
}

func TestCheckFindsALostFieldInEachPlace(t *testing.T) {
	t.Parallel()
	c := Config{DataDir: t.TempDir(), App: feeApp[feeInCents](0), Partitions: 2}
	s := startServer(t, c).waitReady()
	const fee = ` {"cents":777,"never":"known"}`
	s.does("POST entities/payer/ann/keep"+fee, "POST entities/payer/bob/keep/send?delay=1h"+fee, "POST entities/payer/cy/fail/send"+fee,
		"POST workflows/bill/later?delay=1h"+fee, `POST workflows/bill/zero?delay=1h {"Cents":0,"never":1}`, "POST workflows/queued/first {}",
		"POST workflows/bill/begun"+fee, "POST workflows/bill/begun/signals/paid"+fee)
	s.answerWith("workflows/queued/first", `"promises"`)
	s.does("POST workflows/queued/second" + fee)
	if err := holdfast.NewWorkflow[feeInCents, feeInCents]("bill").PutSchedule(s.Client().With(t.Context()), "daily", holdfast.Every(24*time.Hour), feeInCents{1}); err != nil {
		t.Fatal(err)
	}
	s.answerWith("workflows/bill/begun", `"promises"`)
	s.answerWith("workflows/bill/begun/history", `"paid"`)
	s.answerWith("workflows/queued/second", `"queued":`)
	s.answerWith("dead-letters", `"cy"`)
	s.answerWith("waiting", `"early"`)
	inJournalsAndStates := []string{"ann: field payer/Last.Cents", "ann: field payer/Open.Cents", "ann: field payer/Paid.Cents",
		"begun: the input of the run", "begun: signal paid", "begun: the result of activity charge", "first: the result of a local step"}
	test := func(arguments ...string) {
		t.Helper()
		wantFindings(t, checked(t, feeApp[feeInCents](0), 0, arguments...))
		wantFindings(t, checked(t, feeApp[feeAsAmount](0, holdfast.Drops("Cents")), 0, arguments...))
		checked(t, feeApp[struct{ Cents string }](0), 1, arguments...)
		found := checked(t, feeApp[feeAsAmount](0), 1, arguments...)
		if slices.ContainsFunc(found, func(f finding) bool { return f.Warning || f.Acceptable || !strings.HasSuffix(f.Field, "ents") }) {
			t.Errorf("want only problems with Cents: %+v", found)
		}
		wantFindings(t, found, append(inJournalsAndStates, "ann: a reminder", "ann: a pending input for activity charge", "bob: a waiting message", "cy: dead letter",
			"early: a waiting message for bill paid", "later: the input of the run", "second: the input of the run", "daily: the input of the schedule")...)
	}
	test("--server", s.Addr())

	endAll(t, s)
	test("--data", c.DataDir)
	s = startServer(t, c).waitReady() // the values are in rows
	test("--server", s.Addr())
	endAll(t, s)
}

func TestCheckFailsARollbackBelowAStoredVersion(t *testing.T) {
	t.Parallel()
	s := startServer(t, Config{DataDir: t.TempDir(), App: feeApp[feeInCents](2), Partitions: 1}).waitReady()
	defer endAll(t, s)
	s.does(`POST entities/payer/ann/keep {}`)
	checked(t, feeApp[feeAsAmount](3), 0, "--server", s.Addr())
	var out bytes.Buffer
	if code := CheckWorkflows(t.Context(), feeApp[feeInCents](0), []string{"--server", s.Addr()}, &out, &out); code != 1 ||
		!strings.HasPrefix(out.String(), "payer/ann: the state (version 2) cannot be read by code of version 0") || !strings.HasSuffix(out.String(), ", 1 problem\n") {
		t.Errorf("got exit code %d and %s", code, &out)
	}
	for _, query := range []string{"partition=1", "partition=x", "after=!", "after=CGM"} {
		s.expect("GET", inventory.Path+"?"+query, "", 400, "")
	}
}

func TestRunWhoseInputHasLostAFieldIsParkedUntilItIsDropped(t *testing.T) {
	t.Parallel()
	c := Config{DataDir: t.TempDir(), App: feeApp[feeInCents](0), Partitions: 2}
	s := startServer(t, c).waitReady()
	const fee, lenient, lost = ` {"Cents":777}`, ` {"Amount":5,"never":1}`, "has lost a field"
	s.does("POST workflows/bill/later?delay=1h"+fee, "POST workflows/queued/later?delay=1h"+fee, "POST workflows/bill/begun"+fee, "POST workflows/bill/lenient"+lenient)
	s.answerWith("workflows/bill/begun", `"promises"`)
	s.does(`POST workflows/bill/lenient/terminate`)
	deploy := func(app *holdfast.App) {
		endAll(t, s)
		c.App = app
		s = startServer(t, c).waitReady()
	}
	deploy(feeApp[feeAsAmount](0))
	s.does("POST workflows/bill/later"+fee, "POST workflows/queued/later"+fee) // a repeat ends the delay
	s.expect("POST", "/v1/workflows/bill/stale-caller", fee, 400, "")
	for _, run := range []string{"bill/later", "queued/later", "bill/begun"} {
		if text := s.answerWith("workflows/"+run, lost); strings.Contains(text, "accept") {
			t.Errorf("%s suggests accept: %s", run, text)
		}
		s.expect("POST", "/v1/workflows/"+run+"/accept", "", 409, "")
	}
	s.shows("/v1/workflows/bill/later/history", `"entries":[]`)
	s.does(`POST workflows/bill/both {"Cents":7,"Amount":7}`)
	s.answerWith("workflows/bill/both", `"promises"`)
	s.does("POST workflows/bill/begun/restart?force=true")
	s.answerWith("workflows/bill/begun", lost)
	wantFindings(t, checked(t, c.App, 1, "--server", s.Addr()), "later: the input", "begun: the input", "both: the input of the run may")
	s.does(`POST workflows/bill/begun/restart?force=true {"Amount":0}`)
	s.answerWith("workflows/bill/begun", `"promises"`)

	deploy(feeApp[feeAsAmount](0, holdfast.Drops("Cents")))
	s.answerWith("workflows/bill/later", `"promises"`)
	s.answerWith("workflows/queued/later", `"promises"`)

	deploy(feeApp[feeInCents](0)) // the type did not have Amount when this input came
	s.does("POST workflows/bill/lenient/restart?force=true")
	s.answerWith("workflows/bill/lenient", `"promises"`)
	endAll(t, s)
}

func TestDataOfAnotherAppIsRefusedUnlessItWasRenamed(t *testing.T) {
	t.Parallel()
	dir, first, second := t.TempDir(), holdfast.NewApp("saas", tallyApp()), holdfast.NewApp("shop", tallyApp())
	for n, step := range []struct {
		config  Config
		refused bool
	}{
		{Config{WithoutApp: true}, false}, {Config{App: first}, false}, {Config{App: second}, true}, {Config{App: second, RenamedFrom: "third"}, true},
		{Config{WithoutApp: true}, false}, {Config{App: second, RenamedFrom: "saas"}, false}, {Config{App: second}, false}, {Config{App: first}, false},
	} {
		step.config.DataDir, step.config.Partitions = dir, 1
		s := startServer(t, step.config)
		if !step.refused {
			endAll(t, s.waitReady())
			continue
		}
		if err := s.wait(); !errors.Is(err, ErrIncompatible) || !strings.Contains(err.Error(), "--renamed-from saas") {
			t.Fatalf("start %d: got %v, want a refusal with its remedy", n, err)
		}
		checked(t, second, 1, "--data", dir)
		checked(t, second, 0, "--data", dir, "--renamed-from", "saas")
	}
}

func TestWrongAppOnDataOfAReleaseDoesNotLockOutTheRightOne(t *testing.T) {
	t.Parallel()
	c := Config{DataDir: unpack(t, readGolden(t, "testdata/releases/2a95a3a/directory.txt")), App: tallyApp(), Retention: ages, ShutdownTimeout: time.Second}
	if err := startServer(t, c).wait(); !errors.Is(err, ErrIncompatible) {
		t.Errorf("got %v, want ErrIncompatible", err)
	}
	c.App = depotApp()
	_ = startServer(t, c).waitReady().end() // an activity may still run
}

// deploy replaces a server by one with another app.
func (r *runningServer) deploy(t *testing.T, app *holdfast.App) *runningServer {
	t.Helper()
	endAll(t, r)
	return startServer(t, Config{DataDir: r.config.DataDir, App: app}).waitReady()
}

func TestRollbackOfAnAddedFieldParksNoRunThatIsUnderWay(t *testing.T) {
	t.Parallel()
	s := startServer(t, Config{DataDir: t.TempDir(), App: feeApp[feeInCents](0), Partitions: 1}).waitReady().deploy(t, feeApp[struct{ Cents, Note int }](0))
	s.does(`POST workflows/queued/a {"Note":1}`)
	s.answerWith("workflows/queued/a", `"promises"`)
	s = s.deploy(t, feeApp[feeInCents](0))
	defer endAll(t, s)
	if unfit := s.checkedOverview().Unfit; unfit != 0 {
		t.Errorf("got %d unfit runs, want none", unfit)
	}
}

// quoteApp has runs that fail after they have got a value of type F.
func quoteApp[F any](price F, opts ...holdfast.HandleOption) *holdfast.App {
	order, quote := holdfast.NewWorkflow[bool, F]("order", opts...), holdfast.NewActivity[bool, F]("quote")
	paid := holdfast.NewSignal[F](order, "paid")
	return holdfast.NewApp("quotes", quote.Handle(func(context.Context, bool) (F, error) { return price, nil }),
		order.Handle(func(ctx *holdfast.WorkflowContext, quoted bool) (f F, _ error) {
			if quoted {
				f, _ = quote.Call(ctx, true)
			} else {
				f, _ = paid.Receive(ctx).Await(ctx)
				_ = ctx.Sleep(time.Millisecond)
			}
			_ = ctx.Sleep(time.Millisecond)
			return f, errors.New("declined")
		}))
}

func TestRestartParksARunWhoseKeptValueHasARenamedField(t *testing.T) {
	t.Parallel()
	s := startServer(t, Config{DataDir: t.TempDir(), App: quoteApp(feeInCents{777}), Partitions: 1}).waitReady()
	both := func(part string) {
		s.answerWith("workflows/order/result", part)
		s.answerWith("workflows/order/signal", part)
	}
	s.does("POST workflows/order/result true", "POST workflows/order/signal false", `POST workflows/order/signal/signals/paid {"Cents":777}`)
	both(`"status":"failed"`)
	s = s.deploy(t, quoteApp(feeAsAmount{777}))
	s.does("POST workflows/order/result/restart?force=true&from=2", "POST workflows/order/signal/restart?force=true&from=2")
	both("has lost a field")
	s = s.deploy(t, quoteApp(feeAsAmount{777}, holdfast.Drops("Cents")))
	both(`"status":"failed"`)
	endAll(t, s)
}

func TestCheckFindsRoundedNumbersAndCutArrays(t *testing.T) {
	t.Parallel()
	s := startServer(t, Config{DataDir: t.TempDir(), App: feeApp[struct{ N [3]int64 }](0), Partitions: 1}).waitReady()
	defer endAll(t, s)
	s.does(`POST entities/payer/ann/keep {"N":[123456789,2,3]}`, `POST workflows/bill/later?delay=1h {"n":[123456789,2,3]}`, `POST workflows/bill/small?delay=1h {"N":[1,2,0]}`)
	s.answerWith("waiting", `"early"`)
	wantFindings(t, checked(t, feeApp[struct{ N []float64 }](0), 0, "--server", s.Addr()))
	for _, app := range []*holdfast.App{feeApp[struct{ N [2]int64 }](0), feeApp[struct{ N [3]float32 }](0)} {
		found := slices.DeleteFunc(checked(t, app, 1, "--server", s.Addr()), func(f finding) bool { return f.Warning })
		wantFindings(t, found, "ann: the state would lose digits", "later: the input of the run would lose digits", "ann: a ", "early: a waiting")
	}
}

func TestCheckFindsTheSameThroughEachReplica(t *testing.T) {
	fulltest.Slow(t, "waits for an election in real time")
	t.Parallel()
	configs := replicaConfigs(t)
	for i := range configs {
		configs[i].App = feeApp[feeInCents](0)
	}
	servers := startAll(t, configs[:])
	defer endAll(t, servers...)
	for _, id := range []string{"a", "b", "c", "d"} {
		livetest.Eventually(t, "the start", func() bool {
			status, _ := servers[0].ask("POST", "/v1/workflows/bill/"+id+"?delay=1h", `{"Cents":777}`)
			return status < 300
		})
	}
	for _, s := range servers {
		livetest.Eventually(t, "a check that no election interrupts finds all runs", func() bool {
			var out bytes.Buffer
			code := CheckWorkflows(t.Context(), feeApp[feeAsAmount](0), []string{"--server", s.Addr()}, &out, &out)
			return code == 1 && strings.HasSuffix(out.String(), "4 runs checked, 4 problems\n")
		})
	}
}

type finding = check.Finding

// checkedPartition returns the findings in a partition.
func checkedPartition(t *testing.T, app *holdfast.App, p *engine.Partition) (found []finding) {
	t.Helper()
	code := app.Program().(*service.Program)
	defer code.Close()
	c := check.New(check.Config{Program: code, App: code, Report: func(f finding) { found = append(found, f) }})
	if err := c.Partition(t.Context(), func(from inventory.Cursor) (*inventory.Page, error) { return p.Inventory(from)() }); err != nil {
		t.Fatal(err)
	}
	return found
}

func TestCheckFindsALostFieldInAnOutbox(t *testing.T) {
	p := engine.New(engine.Config{Partitions: 2})
	if err := p.Apply(&msg.Record{Index: 1, Outbox: []*msg.Message{{ID: msg.MessageID{Destination: 1, Number: 1}, Kind: msg.MessageSend,
		Target: msg.Ref{Kind: "payer", Key: "ann"}, Handler: "keep", Payload: msg.Payload{Body: []byte(`{"Cents":777}`)}}}}); err != nil {
		t.Fatal(err)
	}
	wantFindings(t, checkedPartition(t, feeApp[feeAsAmount](0), p), "ann: a sent message for payer keep would lose a field")
}

func TestCheckFailsOnAFullFieldLog(t *testing.T) {
	p := engine.New(engine.Config{Partitions: 1})
	p.SetFieldLog(msg.NewFieldLog(msg.NewFieldLog(nil).Changes([]msg.SlotFields{{Slot: "a", Paths: []string{strings.Repeat("x", 1<<20)}}}, 0)))
	if found := checkedPartition(t, tallyApp(), p); len(found) != 1 || found[0].Warning || !strings.Contains(found[0].Problem, "is full") {
		t.Errorf("got %+v, want one problem", found)
	}
}

func TestInventoryIsAudited(t *testing.T) {
	if _, need := new(httpapi.Handler).Parse(httptest.NewRequest("GET", inventory.Path, nil)); !need.Audited {
		t.Error("a read of all data is not audited")
	}
}
