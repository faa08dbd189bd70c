//go:build integration

package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

// These tests pass values that JSON would change through each place that stores or sends one.
// Package loss has the tests of the values themselves.

type approval struct {
	time.Time
	By string
}

// billStatus has no UnmarshalJSON.
type billStatus int

func (s billStatus) MarshalJSON() ([]byte, error) { return json.Marshal([]string{"open", "paid"}[s]) }

type memo struct {
	Text   string
	secret string
}

type dossier struct {
	Count    int
	Approved approval
	Status   *billStatus
	Meta     map[string]any
	Title    string
	Rate     float64
	Stamps   holdfast.Map[string, approval]
	Trail    holdfast.List[any]
}

const longID = int64(616581622363398142)

var secretMemo = memo{"a", "s"}

func wantLoss(t *testing.T, err error, field string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), field) {
		t.Errorf("got %v, want an error that names %s", err, field)
	}
}

// asClient runs a client of an app in one simulated world.
func asClient(t *testing.T, app *holdfast.App, client func(c *holdfast.ClientContext)) {
	t.Helper()
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) { client(w.UntilAnswered(c)) })
	}, holdfasttest.Seeds(1))
}

func TestATurnThatWouldLoseDataFailsAndItsEntityStaysUsable(t *testing.T) {
	type turn = *holdfast.UpdateContext[dossier]
	dossiers := holdfast.NewEntity[dossier]("dossier")
	change, note := holdfast.NewUpdate[string, int](dossiers, "change"), holdfast.NewUpdate[memo, memo](dossiers, "note")
	mail := holdfast.NewActivity[memo, void]("mail")
	noted := holdfast.NewEvent("noted", func(memo) []holdfast.Ref { return []holdfast.Ref{dossiers.Ref("a")} })
	changes := map[string]func(ctx turn){
		"field Approved.By ":           func(ctx turn) { ctx.State.Approved.By = "ann" },
		"field Status ":                func(ctx turn) { ctx.State.Status = new(billStatus) },
		`field Meta["id"] `:            func(ctx turn) { ctx.State.Meta = map[string]any{"id": longID} },
		"field Title ":                 func(ctx turn) { ctx.State.Title = "ü"[:1] },
		"field Rate: ":                 func(ctx turn) { ctx.State.Rate = math.NaN() },
		`"k" of map Stamps: field By `: func(ctx turn) { ctx.State.Stamps.Put("k", approval{By: "ann"}) },
		"list Trail: the value ":       func(ctx turn) { ctx.State.Trail.Append(longID) },
		"input of dossier/note":        func(ctx turn) { note.Send(ctx, "b", secretMemo) },
		"input of activity mail":       func(ctx turn) { mail.Send(ctx, secretMemo) },
		"event noted":                  func(ctx turn) { noted.Send(ctx, secretMemo) },
		"field secret ":                func(ctx turn) { note.To("b").Send(ctx, secretMemo) },
		`reminder "r": encode`:         func(ctx turn) { note.Remind(ctx, "r", holdfast.After(time.Hour), secretMemo) },
		"its name is not UTF-8":        func(ctx turn) { note.Remind(ctx, "\xff", holdfast.After(time.Hour), memo{}) },
		"field Stamps: put entry \"new\" ": func(ctx turn) {
			ctx.State.Stamps = holdfast.Map[string, approval]{}
			ctx.State.Stamps.Put("new", approval{By: "ann"})
		},
		"": func(ctx turn) { ctx.State.Meta, ctx.State.Approved.Time = map[string]any{"n": 1}, ctx.Now() },
	}
	app := holdfast.NewApp("a",
		change.Handle(func(ctx turn, name string) (int, error) {
			ctx.State.Count++
			changes[name](ctx)
			return ctx.State.Count, nil
		}),
		note.Handle(func(turn, memo) (memo, error) { return secretMemo, nil }))
	for want := range changes {
		if input, _ := json.Marshal(want); want != "" {
			undone(t, run(t, app, turnOn("dossier", "change", string(input), ``)), msg.CodeFailed, want)
		}
	}
	asClient(t, app, func(c *holdfast.ClientContext) {
		_, err := change.Call(c, "a", "field Status ")
		wantLoss(t, err, "field Status ")
		if count, err := change.Call(c, "a", ""); count != 1 || err != nil {
			t.Errorf("the next update: got %d, %v, want 1", count, err)
		}
		_, err = note.Call(c, "a", memo{})
		wantLoss(t, err, "encode the output, a scenarios.memo: field secret ")
		_, called := note.Call(c, "a", secretMemo)
		_, submitted := note.Submit(c, "a", secretMemo)
		for _, err := range []error{called, submitted, noted.Raise(c, secretMemo), holdfast.PromiseRef[memo]{ID: "p"}.Resolve(c, secretMemo)} {
			if wantLoss(t, err, "field secret "); !errors.Is(err, holdfast.ErrInvalidArgument) {
				t.Errorf("got %v, want ErrInvalidArgument", err)
			}
		}
	})
}

func TestTypesThatCanLoseDataAreWarningsAndNoMistakes(t *testing.T) {
	dossiers := holdfast.NewEntity[dossier]("dossier")
	daily := holdfast.NewWorkflow[memo, billStatus]("daily")
	app := holdfast.NewApp("a", dossiers.Options(holdfast.EntityOptions[dossier]{}),
		daily.Handle(func(*holdfast.WorkflowContext, memo) (billStatus, error) { return 0, nil }).Schedule("s", holdfast.Every(time.Hour), secretMemo))
	wants(t, app)
	want := []string{"state scenarios.dossier.Approved.By: ", "dossier.Status: ", "dossier.Stamps[].By: ", "input scenarios.memo.secret: ", `schedule "s" starts no run`}
	if got := app.Warnings(); !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("got %q, want %q", got, want)
	}
	o := run(t, app, &msg.Turn{Now: 1e18, Message: &msg.Message{Target: msg.Ref{Kind: program.ScheduleKind, Key: "daily/s"}, Handler: program.ScheduleRun}})
	if o.Err == nil || !strings.Contains(o.Err.Message, "field secret ") || len(o.Sends) > 0 {
		t.Errorf("a start by the schedule: got error %v and %d messages", o.Err, len(o.Sends))
	}
	tick := &msg.Turn{Now: 1e18, Message: &msg.Message{Target: msg.Ref{Kind: program.ScheduleKind, Key: "daily/s"}, Handler: "tick", NotBefore: 1e18}}
	tick.State.Root = *run(t, app, tick).Root
	if o = run(t, app, tick); o.Err != nil || len(o.Sends) != 1 || o.Sends[0].Handler != program.ScheduleRun {
		t.Errorf("a time of the schedule: got error %v and messages %+v, want that start, which becomes a dead letter", o.Err, o.Sends)
	}
}

func TestAResultKeepsItsJSONAndAGoCallerIsToldIfItCannotReadIt(t *testing.T) {
	shown := holdfast.NewEntity[account]("shown")
	show := holdfast.NewUpdate[any, map[string]any](shown, "show")
	app := holdfast.NewApp("a", show.Handle(func(*holdfast.UpdateContext[account], any) (map[string]any, error) {
		return map[string]any{"id": longID, "status": billStatus(1)}, nil
	}))
	if o := run(t, app, turnOn("shown", "show", `1`, ``)); string(o.Output.Body) != `{"id":616581622363398142,"status":"paid"}` {
		t.Errorf("got %s, %v", o.Output.Body, o.Err)
	}
	asClient(t, app, func(c *holdfast.ClientContext) {
		_, err := show.Call(c, "a", 1)
		wantLoss(t, err, `field ["id"] `)
		sent, err := show.Submit(c, "a", 1)
		if err == nil {
			_, err = sent.Await(c)
		}
		wantLoss(t, err, `field ["id"] `)
	})
	request := &msg.Request{Operation: msg.OperationCall, Target: msg.Ref{Kind: "shown", Key: "a"}, Handler: "show", Payload: msg.Payload{Body: []byte(`{"id":616581622363398142}`)}}
	if refusal := app.Program().Describe().Refuse(request); refusal == nil || !strings.Contains(refusal.Message, `field ["id"] `) {
		t.Errorf("an input that would be rounded: got %v", refusal)
	}
}

// deafCodec cannot read what it writes.
type deafCodec struct{}

func (deafCodec) ContentType() string         { return "application/deaf" }
func (deafCodec) Marshal(any) ([]byte, error) { return []byte("a"), nil }
func (deafCodec) Unmarshal([]byte, any) error { return errors.New("unreadable") }

func TestAStateThatItsCodecCannotReadIsNotStored(t *testing.T) {
	deaf := holdfast.NewEntity[account]("deaf", holdfast.WithCodec(deafCodec{}))
	app := holdfast.NewApp("a", holdfast.NewUpdate[void, void](deaf, "touch").Handle(update))
	undone(t, run(t, app, turnOn("deaf", "touch", ``, ``)), msg.CodeFailed, "its codec cannot read what it has written")
}

// memoFlow is a workflow that passes a value to each kind of step, and then waits for a signal.
// It reports the errors of the steps.
func memoFlow(value memo, report func([]error)) holdfast.Parts {
	flow, child := holdfast.NewWorkflow[void, memo]("flow"), holdfast.NewWorkflow[memo, void]("child")
	proceed := holdfast.NewSignal[void](flow, "proceed")
	desks := holdfast.NewEntity[account]("desk")
	note, mail := holdfast.NewUpdate[memo, void](desks, "note"), holdfast.NewActivity[memo, void]("mail")
	noted := holdfast.NewEvent("noted", func(memo) []holdfast.Ref { return []holdfast.Ref{desks.Ref("a")} })
	return holdfast.Parts{
		mail.Handle(func(context.Context, memo) (void, error) { return holdfast.None, nil }),
		child.Handle(func(*holdfast.WorkflowContext, memo) (void, error) { return holdfast.None, nil }),
		flow.Handle(func(ctx *holdfast.WorkflowContext, _ void) (memo, error) {
			_, mailed := mail.Call(ctx, value)
			_, cleaned := mail.Call(ctx, memo{Text: value.Text}) // the same JSON
			_, called := note.Call(ctx, "a", value)
			_, started := child.Start(ctx, "c", value).Await(ctx)
			report([]error{cleaned, mailed, called, started, noted.Raise(ctx, value)})
			ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error {
				_, err := proceed.Receive(ctx).Await(ctx)
				return err
			})
			return value, nil
		}),
	}
}

func TestAWorkflowRefusesTheSameValuesInEveryExecution(t *testing.T) {
	parts := memoFlow(secretMemo, func(errs []error) {
		if errs[0] != nil {
			t.Errorf("a value without a loss: got %v", errs[0])
		}
		for _, err := range errs[1:] {
			wantLoss(t, err, "field secret ")
		}
	})
	hotAndCold(t, parts, func(t *testing.T, e *workflowtest.Engine) *workflowtest.Instance {
		i := e.Start("flow", "a", ``)
		e.Run()
		e.Signal(i, "proceed", ``)
		e.Run()
		if i.Header.Err == nil || !strings.Contains(i.Header.Err.Message, "encode the output, a scenarios.memo: field secret ") {
			t.Errorf("got %v, want the error of its result", i)
		}
		return i
	})
}

// A release that accepted every value wrote the journal of the value without its lost part.
func TestARunGoesOnWithTheValuesThatItsJournalHasAccepted(t *testing.T) {
	none := func(errs []error) {
		if err := errors.Join(errs...); err != nil {
			t.Error(err)
		}
	}
	e := twin(t, false, memoFlow(memo{Text: "a"}, none))
	i := e.Start("flow", "a", ``)
	e.Run()
	e.Program = holdfast.NewApp("test", memoFlow(secretMemo, none)).Program()
	e.Signal(i, "proceed", ``)
	e.Run()
	completed(t, i, `{"Text":"a"}`)
}

func TestValuesOfStepsFailWithAFinalError(t *testing.T) {
	fetch := holdfast.NewActivity[void, memo]("fetch")
	show := holdfast.NewUpdate[void, any](holdfast.NewEntity[account]("shown"), "show")
	loop := holdfast.NewLoop[memo]("loop")
	attempts := 0
	parts := holdfast.Parts{
		fetch.Handle(func(ctx context.Context, _ void) (memo, error) {
			attempts++
			wantLoss(t, holdfast.Heartbeat(ctx, secretMemo), "field secret ")
			return secretMemo, nil
		}),
		loop.Handle(func(ctx *holdfast.WorkflowContext, state *memo) (bool, error) {
			_, err := fetch.Call(ctx, holdfast.None)
			wantLoss(t, err, "field secret ")
			_, err = holdfast.Step(ctx, "id", func(context.Context) (any, error) { return longID, nil })
			wantLoss(t, err, "616581622363398142")
			_, err = show.Start(ctx, "a", holdfast.None).Await(ctx)
			wantLoss(t, err, "616581622363398142")
			*state = secretMemo
			return false, nil
		}),
	}
	hotAndCold(t, parts, func(t *testing.T, e *workflowtest.Engine) *workflowtest.Instance {
		attempts = 0
		e.Entity = func(*msg.Outgoing) (msg.Payload, *msg.Error) {
			return msg.Payload{Body: []byte("616581622363398142")}, nil
		}
		i := e.Start("loop", "a", `{}`)
		e.Run()
		if attempts != 1 || i.Header.Err == nil || !strings.Contains(i.Header.Err.Message, "field secret ") {
			t.Errorf("got %v after %d attempts, want the error of its state after one", i, attempts)
		}
		return i
	})
}
