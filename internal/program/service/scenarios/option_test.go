//go:build integration

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// These tests try each option at each place that accepts it. In each cell the option has its
// effect, or the request is refused, or the option does no harm and is ignored.

// cells makes names unique.
var cells atomic.Int64

// A hit is one run of the code that a request was for.
type hit struct {
	at     time.Time
	header string
}

// targets is an app with a target of each kind, which note their hits.
type targets struct {
	parts    holdfast.Parts
	hits     []hit
	outlived bool // a workflow has slept to its end
	now      func() time.Time
	update   holdfast.Update[string, int, void, void]
	read     holdfast.Read[string, int, void, void]
	event    holdfast.Event[void]
	activity holdfast.Activity[void, void]
	flow     holdfast.Workflow[int, void]
	starts   int   // the input of flow
	err      error // of Event.Submit
	listener holdfast.Workflow[void, void]
	signal   holdfast.Signal[void]
}

func newTargets() *targets {
	n := fmt.Sprint(cells.Add(1))
	things := holdfast.NewEntity[int]("thing" + n)
	x := &targets{
		update: holdfast.NewUpdate[void, void](things, "update"), read: holdfast.NewRead[void, void](things, "read"),
		event:    holdfast.NewEvent("event"+n, func(void) []holdfast.Ref { return []holdfast.Ref{things.Ref("a")} }),
		activity: holdfast.NewActivity[void, void]("activity" + n),
		flow:     holdfast.NewWorkflow[int, void]("flow" + n), listener: holdfast.NewWorkflow[void, void]("listener" + n),
	}
	x.signal = holdfast.NewSignal[void](x.listener, "signal")
	note := func(header string) (void, error) {
		x.hits = append(x.hits, hit{x.now(), header})
		return void{}, nil
	}
	step := func(ctx *holdfast.WorkflowContext) error {
		return errorOf(holdfast.Step(ctx, "note", func(context.Context) (void, error) { return note("") }))
	}
	x.parts = holdfast.Parts{
		x.update.Handle(func(ctx *holdfast.UpdateContext[int], _ void) (void, error) { return note(ctx.Header("h")) }),
		x.read.Handle(func(ctx *holdfast.ReadContext[int], _ void) (void, error) { return note(ctx.Header("h")) }),
		holdfast.On(things, x.event, func(ctx *holdfast.EventContext[int], _ void) error { return errorOf(note(ctx.Header("h"))) }),
		x.activity.Handle(func(context.Context, void) (void, error) { return void{}, nil }, holdfast.Within(time.Minute)),
		holdfast.Intercept(func(ctx context.Context, info holdfast.InvocationInfo, next func(context.Context) error) error {
			if info.Handler == "activity"+n {
				_, _ = note(info.Header["h"])
			}
			return next(ctx)
		}),
		x.flow.Handle(func(ctx *holdfast.WorkflowContext, _ int) (void, error) {
			err := errors.Join(step(ctx), ctx.Sleep(time.Minute))
			x.outlived = err == nil
			return void{}, err
		}),
		x.listener.Handle(func(ctx *holdfast.WorkflowContext, _ void) (void, error) {
			for {
				if err := errors.Join(errorOf(x.signal.Receive(ctx).Await(ctx)), step(ctx)); err != nil {
					return void{}, err
				}
			}
		}),
	}
	return x
}

// A place makes a request with options. Exactly one of its functions is set.
type place struct {
	call   func(*targets, holdfast.Caller, ...holdfast.CallOption)
	start  func(*targets, *holdfast.WorkflowContext, ...holdfast.CallOption)
	send   func(*targets, holdfast.Sender, ...holdfast.SendOption)
	submit func(*targets, *holdfast.ClientContext, ...holdfast.SendOption)
}

type (
	callOption = holdfast.CallOption
	sendOption = holdfast.SendOption
)

var places = map[string]place{
	"Update.Call":   {call: func(x *targets, c holdfast.Caller, o ...callOption) { _, _ = x.update.Call(c, "a", void{}, o...) }},
	"Read.Call":     {call: func(x *targets, c holdfast.Caller, o ...callOption) { _, _ = x.read.Call(c, "a", void{}, o...) }},
	"Read.Peek":     {call: func(x *targets, c holdfast.Caller, o ...callOption) { _, _ = x.read.Peek(c, "a", void{}, o...) }},
	"Event.Raise":   {call: func(x *targets, c holdfast.Caller, o ...callOption) { _ = x.event.Raise(c, void{}, o...) }},
	"Workflow.Call": {call: func(x *targets, c holdfast.Caller, o ...callOption) { _, _ = x.flow.Call(c, "a", x.starts, o...) }},

	"Update.Start":   {start: func(x *targets, c *holdfast.WorkflowContext, o ...callOption) { x.update.Start(c, "a", void{}, o...) }},
	"Workflow.Start": {start: func(x *targets, c *holdfast.WorkflowContext, o ...callOption) { x.flow.Start(c, "a", x.starts, o...) }},

	"Update.Send":   {send: func(x *targets, s holdfast.Sender, o ...sendOption) { x.update.Send(s, "a", void{}, o...) }},
	"Event.Send":    {send: func(x *targets, s holdfast.Sender, o ...sendOption) { x.event.Send(s, void{}, o...) }},
	"Workflow.Send": {send: func(x *targets, s holdfast.Sender, o ...sendOption) { x.flow.Send(s, "a", x.starts, o...) }},
	"Signal.Send":   {send: func(x *targets, s holdfast.Sender, o ...sendOption) { x.signal.Send(s, "a", void{}, o...) }},
	"Activity.Send": {send: func(x *targets, s holdfast.Sender, o ...sendOption) { x.activity.Send(s, void{}, o...) }},

	"Update.Submit": {submit: func(x *targets, c *holdfast.ClientContext, o ...sendOption) {
		_, _ = x.update.Submit(c, "a", void{}, o...)
	}},
	"Event.Submit": {submit: func(x *targets, c *holdfast.ClientContext, o ...sendOption) { x.err = x.event.Submit(c, void{}, o...) }},
	"Workflow.Submit": {submit: func(x *targets, c *holdfast.ClientContext, o ...sendOption) {
		_, _ = x.flow.Submit(c, "a", x.starts, o...)
	}},
	"Signal.Submit": {submit: func(x *targets, c *holdfast.ClientContext, o ...sendOption) {
		_ = x.signal.Submit(c, "a", void{}, o...)
	}},
}

// only returns the options if all have the type that a place accepts.
func only[T any](options []any) (list []T, ok bool) {
	for _, o := range options {
		typed, ok := o.(T)
		if !ok {
			return nil, false
		}
		list = append(list, typed)
	}
	return list, true
}

// from returns the request of the place in a context, or nil if that would not compile.
func (p place) from(x *targets, ctx any, options []any) func() {
	calls, forCall := only[callOption](options)
	sends, forSend := only[sendOption](options)
	if c, ok := ctx.(holdfast.Caller); ok && forCall && p.call != nil {
		return func() { p.call(x, c, calls...) }
	}
	if c, ok := ctx.(*holdfast.WorkflowContext); ok && forCall && p.start != nil {
		return func() { p.start(x, c, calls...) }
	}
	if s, ok := ctx.(holdfast.Sender); ok && forSend && p.send != nil {
		return func() { p.send(x, s, sends...) }
	}
	if c, ok := ctx.(*holdfast.ClientContext); ok && forSend && p.submit != nil {
		return func() { p.submit(x, c, sends...) }
	}
	return nil
}

// worldBegins is the first time of every simulated world.
var worldBegins = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// requestOptions lists the options of requests. Each request is made twice.
var requestOptions = []struct {
	name    string
	option  any
	effect  func(x *targets, place string) bool
	ignored func(place, from string) bool
}{
	{"IdempotencyKey", holdfast.IdempotencyKey("k"),
		func(x *targets, place string) bool { return len(x.hits) == 1 },
		func(place, from string) bool {
			return from != "client" && is(place, "Workflow")
		}},
	{"Header", holdfast.Header("H", "v"),
		func(x *targets, _ string) bool { return len(x.hits) > 0 && x.hits[0].header == "v" },
		func(place, _ string) bool { return is(place, "Workflow") || is(place, "Signal") }},
	{"Deadline", holdfast.Deadline(time.Unix(1, 0)),
		func(x *targets, _ string) bool { return len(x.hits) == 0 },
		func(string, string) bool { return false }},
	{"After", holdfast.After(time.Hour), delayed, func(string, string) bool { return false }},
	{"At", holdfast.At(worldBegins.Add(time.Hour)), delayed, func(string, string) bool { return false }},
	{"OnConflict", holdfast.OnConflict(holdfast.Replace),
		func(x *targets, place string) bool { return is(place, "Workflow") && len(x.hits) == 2 },
		func(place, _ string) bool { return !is(place, "Workflow") }},
	{"OnParentClose", holdfast.OnParentClose(holdfast.AbandonChild),
		func(x *targets, place string) bool { return x.outlived },
		func(place, from string) bool { return !is(place, "Workflow") || from == "client" }},
}

func is(place, kind string) bool { return strings.HasPrefix(place, kind+".") }

// isMistake reports whether an option would promise too much at a place. Package endings has the tests of those.
func isMistake(option, place, from string) bool {
	if option == "IdempotencyKey" {
		return from != "client" && (is(place, "Event") || is(place, "Activity"))
	}
	return option == "Deadline" && is(place, "Signal")
}

func delayed(x *targets, _ string) bool {
	return len(x.hits) > 0 && x.hits[0].at.Sub(worldBegins) >= time.Hour
}

// twice makes the request of a place two times, ten seconds apart, and waits for all effects.
func (x *targets) twice(t *testing.T, p place, from string, options []any) {
	actors := holdfast.NewEntity[int]("actor")
	update, flow := holdfast.NewUpdate[void, void](actors, "act"), holdfast.NewWorkflow[void, void]("act")
	once(t, append(x.parts,
		update.Handle(holdfast.Plain(func(ctx *holdfast.UpdateContext[int]) error {
			p.from(x, ctx, options)()
			return nil
		})),
		flow.Handle(func(ctx *holdfast.WorkflowContext, _ void) (void, error) {
			p.from(x, ctx, options)()
			return void{}, ctx.Sleep(time.Second)
		}),
	), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		x.now = w.Now
		_, err := x.listener.Submit(c, "a", void{})
		for x.starts = range 2 {
			switch from {
			case "client":
				p.from(x, c, options)()
			case "entity":
				err = errors.Join(err, errorOf(update.Call(c, "a", void{})))
			case "workflow":
				err = errors.Join(err, errorOf(flow.Call(c, "", void{})))
			}
			w.Sleep(c, 10*time.Second)
		}
		w.Sleep(c, 2*time.Hour)
		if err = errors.Join(err, x.listener.Terminate(c, "a")); err != nil {
			t.Error(err)
		}
	})
}

func TestEachOptionOfARequestWorksOrIsIgnored(t *testing.T) {
	contexts := map[string]any{"client": new(holdfast.ClientContext), "entity": new(holdfast.UpdateContext[int]), "workflow": new(holdfast.WorkflowContext)}
	for _, o := range requestOptions {
		for name, p := range places {
			for from, ctx := range contexts {
				options := []any{o.option}
				if o.name == "IdempotencyKey" && is(name, "Workflow") {
					options = append(options, holdfast.OnConflict(holdfast.Replace)) // or the id would join the two
				}
				if p.from(nil, ctx, options) == nil || isMistake(o.name, name, from) {
					continue
				}
				t.Run(o.name+" of "+name+" from "+from, func(t *testing.T) {
					x := newTargets()
					x.twice(t, p, from, options)
					switch {
					case o.ignored(name, from):
						if len(x.hits) == 0 {
							t.Error("got no hits, want the request to work without the option")
						}
					case o.name == "IdempotencyKey" && is(name, "Read"): // there is no effect to repeat
					case name == "Event.Submit" && (o.name == "After" || o.name == "At"):
						if !errors.Is(x.err, holdfast.ErrInvalidArgument) || len(x.hits) > 0 {
							t.Errorf("got the hits %v and error %v, want a refusal", x.hits, x.err)
						}
					case !o.effect(x, name):
						t.Errorf("got the hits %v, want the effect", x.hits)
					}
				})
			}
		}
	}
}

// ways are the places of the options of activities, without those that the engine serves.
var ways = []string{"Step", "Local at the call", "Local at the binding"}

// inTurn runs code within the turn of a workflow. It returns the error.
func inTurn(t *testing.T, way string, code func(context.Context) error, options ...holdfast.ActivityOption) (err error) {
	name := fmt.Sprint("activity", cells.Add(1))
	activity, flow := holdfast.NewActivity[void, void](name), holdfast.NewWorkflow[void, void]("flow")
	var atBinding, atCall []holdfast.ActivityOption
	if atCall = append(options, holdfast.Local()); way == "Local at the binding" {
		atBinding, atCall = atCall, nil
	}
	e := twin(t, false,
		activity.Handle(func(ctx context.Context, v void) (void, error) { return v, code(ctx) }, atBinding...),
		flow.Handle(func(ctx *holdfast.WorkflowContext, v void) (void, error) {
			if way == "Step" {
				_, err = holdfast.Step(ctx, name, func(ctx context.Context) (void, error) { return v, code(ctx) }, options...)
			} else {
				_, err = activity.Call(ctx, v, atCall...)
			}
			return v, nil
		}))
	e.Start("flow", "x", "null")
	e.Run()
	return err
}

func TestEachOptionOfAnActivityWorksWithinATurn(t *testing.T) {
	type options = []holdfast.ActivityOption
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	fail := func(context.Context) error { return errSecond }
	for name, c := range map[string]struct {
		options options
		code    func(context.Context) error
		took    time.Duration
		err     error
	}{
		"none":               {nil, hang, 10 * time.Second, holdfast.ErrDeadline},
		"Timeout":            {options{holdfast.Timeout(time.Second)}, hang, time.Second, holdfast.ErrDeadline},
		"Within":             {options{holdfast.Within(20 * time.Second)}, hang, 20 * time.Second, holdfast.ErrDeadline},
		"Within and Timeout": {options{holdfast.Within(time.Hour), holdfast.Timeout(time.Second)}, hang, time.Second, holdfast.ErrDeadline},
		"a long Within":      {options{holdfast.Within(time.Hour)}, hang, 30 * time.Second, holdfast.ErrDeadline},
		"Within and Retry": {options{holdfast.Within(200 * time.Millisecond), holdfast.Retry{First: 20 * time.Millisecond}},
			fail, (20 + 40 + 80) * time.Millisecond, errSecond},
		"Retry":             {options{holdfast.Retry{First: time.Second, Max: 2 * time.Second, Factor: 3, Attempts: 4}}, fail, 5 * time.Second, errSecond},
		"the longest pause": {options{holdfast.Retry{First: 1<<63 - 1}}, fail, 0, errSecond},
		"HeartbeatTimeout": {options{holdfast.HeartbeatTimeout(2 * time.Second)}, func(ctx context.Context) error {
			time.Sleep(time.Second)
			return errors.Join(holdfast.Heartbeat(ctx, 1), hang(ctx))
		}, 3 * time.Second, holdfast.ErrDeadline},
		"HeartbeatDetail": {options{holdfast.Retry{First: time.Second, Factor: 1}}, func(ctx context.Context) error {
			if done, _ := holdfast.HeartbeatDetail[int](ctx); done < 2 {
				return errors.Join(holdfast.Heartbeat(ctx, done+1), errSecond)
			}
			return nil
		}, 2 * time.Second, nil},
		"Concurrency": {options{holdfast.Concurrency(1)}, fail, 0, errSecond},
	} {
		for _, way := range ways {
			t.Run(name+", "+way, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					began := time.Now()
					err := inTurn(t, way, c.code, c.options...)
					if took := time.Since(began); took != c.took || !errors.Is(err, c.err) {
						t.Errorf("got %v after %v, want %v after %v", err, took, c.err, c.took)
					}
				})
			})
		}
	}
}

func TestLocalActivityHasConcurrencyAndInterceptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var intercepted atomic.Int32
		activity, flow := holdfast.NewActivity[void, void]("slow"), holdfast.NewWorkflow[void, void]("flow")
		parts := holdfast.Parts{
			activity.Handle(func(_ context.Context, v void) (void, error) {
				time.Sleep(time.Second)
				return v, nil
			}, holdfast.Local(), holdfast.Concurrency(2)),
			flow.Handle(func(ctx *holdfast.WorkflowContext, v void) (void, error) { return activity.Call(ctx, v) }),
			holdfast.Intercept(func(ctx context.Context, info holdfast.InvocationInfo, next func(context.Context) error) error {
				if info.Handler == "slow" && info.Attempt == 1 && info.ID == holdfast.AttemptFrom(ctx).ID {
					intercepted.Add(1)
				}
				return next(ctx)
			}),
		}
		began := time.Now()
		var runs sync.WaitGroup
		for range 6 {
			e := twin(t, false, parts)
			e.Start("flow", "x", "null")
			runs.Go(e.Run)
		}
		if runs.Wait(); time.Since(began) != 3*time.Second || intercepted.Load() != 6 {
			t.Errorf("got %d intercepted attempts in %v, want 6 in 3s", intercepted.Load(), time.Since(began))
		}
	})
}

// TestEachOptionOfAnActivityReachesItsTask looks at tasks; the tests of packages engine and activity
// show what their fields do.
func TestEachOptionOfAnActivityReachesItsTask(t *testing.T) {
	options := []holdfast.ActivityOption{holdfast.Timeout(1), holdfast.HeartbeatTimeout(2), holdfast.Within(time.Hour), holdfast.Retry{Attempts: 4}}
	for _, way := range []string{"at the call", "at the binding", "sent by a workflow", "sent by an entity", "Local and sent"} {
		activity := holdfast.NewActivity[void, void](fmt.Sprint("activity", cells.Add(1)))
		atBinding, atCall := options, []holdfast.ActivityOption(nil)
		switch way {
		case "at the call":
			atBinding, atCall = []holdfast.ActivityOption{holdfast.Timeout(9)}, options
		case "Local and sent":
			atBinding = append(atBinding, holdfast.Local())
		}
		flow := holdfast.NewWorkflow[void, void]("flow")
		p := holdfast.NewApp("test",
			activity.Handle(func(_ context.Context, v void) (void, error) { return v, nil }, atBinding...),
			holdfast.NewUpdate[void, void](wfAccounts, "send").Handle(holdfast.Plain(func(ctx *holdfast.UpdateContext[account]) error {
				activity.Send(ctx, void{})
				return nil
			})),
			flow.Handle(func(ctx *holdfast.WorkflowContext, v void) (void, error) {
				if strings.HasPrefix(way, "at") {
					return activity.Call(ctx, v, atCall...)
				}
				activity.Send(ctx, v)
				return v, nil
			})).Program()
		turn := turnOf("send", "null", "{}")
		if way != "sent by an entity" {
			turn = firstTurn("flow")
		}
		o := p.Turn(t.Context(), turn)
		if len(o.Tasks) != 1 {
			t.Fatalf("%s: got %+v, want one task", way, o)
		}
		if k := o.Tasks[0]; k.Timeout != 1 || k.Heartbeat != 2 || k.Deadline != turn.Now.Add(time.Hour) || k.Retry.Attempts != 4 {
			t.Errorf("%s: got %+v, want each option", way, k)
		}
	}
}
