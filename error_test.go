package holdfast_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var (
	errFirst  = holdfast.NewError("first", holdfast.Denied)
	errSecond = holdfast.NewError("second", holdfast.Unavailable)
	errThird  = holdfast.NewError("third", holdfast.NotFound)
)

// errorTree has each way to wrap an error.
func errorTree() error {
	return fmt.Errorf("top: %w", errors.Join(errors.New("plain"), errFirst.Withf("%w and %w", errSecond, fmt.Errorf("deep: %w", errThird))))
}

// checkTree returns an error unless err has the meaning of errorTree.
func checkTree(err error) error {
	var e *holdfast.Error
	if !errors.As(err, &e) || e.Code != errFirst.Code || e.Class != errFirst.Class {
		return fmt.Errorf("got %#v, want code and class of %v", err, errFirst)
	}
	if !errors.Is(err, errSecond) || !errors.Is(err, errThird) || errors.Is(err, holdfast.ErrFailed) {
		return fmt.Errorf("%q does not match exactly the three declared errors", err.Error())
	}
	return nil
}

func errorOf[T any](_ T, err error) error { return err }

// forest is an app whose handlers all return errorTree.
type forest struct {
	app   *holdfast.App
	doors map[string]func(c *holdfast.ClientContext) error
}

func newForest() forest {
	type wf = *holdfast.WorkflowContext
	type outside = *holdfast.ClientContext
	var (
		trees    = holdfast.NewEntity[int]("tree")
		update   = holdfast.NewUpdate[void, void](trees, "update")
		kept     = holdfast.NewUpdate[void, void](trees, "kept")
		passed   = holdfast.NewUpdate[void, void](trees, "passed")
		read     = holdfast.NewRead[void, void](trees, "read")
		event    = holdfast.NewEvent("felled", func(void) []holdfast.Ref { return []holdfast.Ref{trees.Ref("a"), trees.Ref("b")} })
		activity = holdfast.NewActivity[void, void]("activity")
		relay    = holdfast.NewActivity[void, void]("relay")
		reject   = holdfast.NewActivity[holdfast.PromiseRef[void], void]("reject")
		flow     = holdfast.NewWorkflow[string, void]("flow")
		query    = holdfast.NewQuery[void, void](flow, "query")
	)
	fails := func(context.Context) (void, error) { return void{}, errorTree() }
	ways := map[string]func(ctx wf) error{
		"itself":   func(wf) error { return errorTree() },
		"update":   func(ctx wf) error { return errorOf(update.Call(ctx, "a", void{})) },
		"read":     func(ctx wf) error { return errorOf(read.Call(ctx, "a", void{})) },
		"event":    func(ctx wf) error { return event.Raise(ctx, void{}) },
		"activity": func(ctx wf) error { return errorOf(activity.Call(ctx, void{})) },
		"relay":    func(ctx wf) error { return errorOf(relay.Call(ctx, void{})) },
		"local":    func(ctx wf) error { return errorOf(activity.Call(ctx, void{}, holdfast.Local())) },
		"step":     func(ctx wf) error { return errorOf(holdfast.Step(ctx, "step", fails)) },
		"child":    func(ctx wf) error { return errorOf(flow.Call(ctx, "", "itself")) },
		"compensation": func(ctx wf) error {
			ctx.OnFailure(func(wf) error { return errSecond })
			ctx.Cleanup(func(wf) error { return errThird })
			return errFirst
		},
		"cleanup": func(ctx wf) error {
			ctx.Cleanup(func(wf) error { return errors.Join(errSecond, errThird) })
			ctx.Cleanup(func(wf) error { return errFirst })
			return nil
		},
		"promise": func(ctx wf) error {
			p := holdfast.NewPromise[void](ctx)
			reject.Send(ctx, p.Ref())
			return errorOf(p.Await(ctx))
		},
	}
	f := forest{app: holdfast.NewApp("forest",
		update.Handle(holdfast.Plain(func(*holdfast.UpdateContext[int]) error { return errorTree() })),
		kept.Handle(holdfast.Plain(func(*holdfast.UpdateContext[int]) error { return holdfast.Keep(errorTree()) })),
		passed.Handle(func(ctx *holdfast.UpdateContext[int], v void) (void, error) { return update.Tail(ctx, "b", v) }),
		read.Handle(func(*holdfast.ReadContext[int], void) (void, error) { return void{}, errorTree() }),
		holdfast.On(trees, event, func(*holdfast.EventContext[int], void) error { return errorTree() }),
		activity.Handle(func(ctx context.Context, _ void) (void, error) { return fails(ctx) }),
		relay.Handle(func(ctx context.Context, v void) (void, error) { return update.Call(holdfast.ClientFrom(ctx), "a", v) }),
		reject.Handle(func(ctx context.Context, p holdfast.PromiseRef[void]) (void, error) {
			return void{}, p.Reject(holdfast.ClientFrom(ctx), errorTree())
		}),
		flow.Handle(func(ctx wf, way string) (void, error) {
			query.Answer(ctx, func(void) (void, error) { return void{}, errorTree() })
			err := ways[way](ctx)
			return void{}, errors.Join(err, ctx.Sleep(time.Millisecond)) // the error is in the journal
		}),
	)}
	f.doors = map[string]func(outside) error{
		"update": func(c outside) error { return errorOf(update.Call(c, "a", void{})) },
		"kept":   func(c outside) error { return errorOf(kept.Call(c, "a", void{})) },
		"tail":   func(c outside) error { return errorOf(passed.Call(c, "a", void{})) },
		"read":   func(c outside) error { return errorOf(read.Call(c, "a", void{})) },
		"event":  func(c outside) error { return event.Raise(c, void{}) },
		"stored answer": func(c outside) error {
			_, _ = update.Call(c, "a", void{}, holdfast.IdempotencyKey("k"))
			return errorOf(update.Call(c, "a", void{}, holdfast.IdempotencyKey("k")))
		},
		"invocation": func(c outside) error {
			submitted, err := update.Submit(c, "a", void{})
			if err != nil {
				return err
			}
			return errorOf(submitted.Await(c))
		},
		"status": func(c outside) error {
			_, _ = flow.Call(c, "itself", "itself")
			status, err := flow.Status(c, "itself")
			return errors.Join(err, status.Error)
		},
		"query": func(c outside) error {
			_, _ = flow.Call(c, "itself", "itself")
			return errorOf(query.Call(c, "itself", void{}))
		},
	}
	for way := range ways {
		f.doors["workflow: "+way] = func(c outside) error { return errorOf(flow.Call(c, way, way)) }
	}
	return f
}

func TestErrorTreeCrossesEveryBoundary(t *testing.T) {
	f := newForest()
	if err := checkTree(errorTree()); err != nil {
		t.Fatal(err)
	}
	serveOnBoth(t, f.app, func(t *testing.T, c *holdfast.ClientContext) {
		for name, door := range f.doors {
			if err := checkTree(door(c)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

func TestErrorTreeSurvivesCrashesAndLinks(t *testing.T) {
	f := newForest()
	for _, nodes := range []holdfasttest.Option{holdfasttest.Seeds(3), holdfasttest.Nodes(3)} {
		holdfasttest.Run(t, f.app, func(w *holdfasttest.World) {
			for _, name := range []string{"stored answer", "workflow: child", "workflow: event", "workflow: activity", "workflow: step"} {
				w.Do(func(c *holdfast.ClientContext) {
					if err := checkTree(f.doors[name](w.UntilAnswered(c))); err != nil {
						w.Fatalf("%s: %v", name, err)
					}
				})
			}
		}, holdfasttest.Seeds(3), nodes, holdfasttest.Faults(holdfasttest.Crash))
	}
}

func TestFurtherCodesAreBounded(t *testing.T) {
	var list []error
	for n := range 1000 {
		list = append(list, errFirst, holdfast.NewError(fmt.Sprint("code", n), holdfast.Denied))
	}
	o := attempt(func(context.Context, string) (int, error) { return 0, errors.Join(list...) }, msg.Task{})
	if also := o.Err.Also; len(also) != msg.AlsoMax || also[0] != "code0" || also[31] != "code31" {
		t.Errorf("got the further codes %q, want the first 32", also)
	}
}

func TestFinalErrorStaysFinal(t *testing.T) {
	final := holdfast.ErrFailed.Withf("for good")
	wrapping := holdfast.Intercept(func(ctx context.Context, _ holdfast.InvocationInfo, next func(context.Context) error) error {
		if err := next(ctx); err != nil {
			return fmt.Errorf("intercepted: %w", err)
		}
		return nil
	})
	things := holdfast.NewEntity[int]("thing")
	refuse := holdfast.NewUpdate[void, void](things, "refuse")
	just := func(err error) func(context.Context) error { return func(context.Context) error { return err } }
	for name, c := range map[string]struct {
		fail     func(context.Context) error
		attempts int32
	}{
		"its own":              {just(final), 1},
		"wrapped":              {just(fmt.Errorf("x: %w", final)), 1},
		"joined":               {just(errors.Join(errors.New("plain"), final, errSecond)), 1},
		"plain":                {just(errors.New("plain")), 3},
		"unavailable first":    {just(errors.Join(errSecond, final)), 3},
		"excluded by Never":    {just(errors.Join(errSecond, errThird)), 1},
		"from a client's call": {func(ctx context.Context) error { return errorOf(refuse.Call(holdfast.ClientFrom(ctx), "a", void{})) }, 1},
	} {
		for _, way := range []string{"activity", "intercepted", "local", "step"} {
			if name == "from a client's call" && (way == "local" || way == "step") {
				continue // these have no client
			}
			var attempts atomic.Int32
			code := func(ctx context.Context) (void, error) {
				attempts.Add(1)
				return void{}, c.fail(ctx)
			}
			activity, flow := holdfast.NewActivity[void, void]("activity"), holdfast.NewWorkflow[void, void]("flow")
			parts := holdfast.Parts{
				refuse.Handle(holdfast.Plain(func(*holdfast.UpdateContext[int]) error { return errors.New("no") })),
				activity.Handle(func(ctx context.Context, _ void) (void, error) { return code(ctx) }),
				flow.Handle(func(ctx *holdfast.WorkflowContext, v void) (void, error) {
					retry := holdfast.Retry{First: time.Microsecond, Attempts: 3, Never: []*holdfast.Error{errThird}}
					switch way {
					case "local":
						return activity.Call(ctx, v, retry, holdfast.Local())
					case "step":
						return holdfast.Step(ctx, "step", code, retry)
					}
					return activity.Call(ctx, v, retry)
				}),
			}
			if way == "intercepted" {
				parts = append(parts, wrapping)
			}
			var err error
			once(t, parts, func(_ *holdfasttest.World, c *holdfast.ClientContext) { _, err = flow.Call(c, "x", void{}) })
			if got := attempts.Load(); got != c.attempts || err == nil {
				t.Errorf("%s, %s: got %d attempts and error %v, want %d and an error", name, way, got, err, c.attempts)
			}
		}
	}
}

// once runs a client in one world without faults.
func once(t *testing.T, parts holdfast.Parts, client func(*holdfasttest.World, *holdfast.ClientContext)) {
	t.Helper()
	holdfasttest.Run(t, holdfast.NewApp("test", parts...), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) { client(w, c) })
	}, holdfasttest.Seeds(1), holdfasttest.InMemory())
}

func TestLateErrorKeepsItsCodeBesideTheTimeout(t *testing.T) {
	o := attempt(late(errSecond), msg.Task{Timeout: time.Millisecond})
	if o.Err.Code != msg.CodeDeadlineExceeded || !o.Err.Has(errSecond.Code) {
		t.Errorf("got %+v, want a timeout that wraps %v", o.Err, errSecond)
	}
}

func TestAlreadyExistsIsOneCaseOfConflict(t *testing.T) {
	flow := holdfast.NewWorkflow[int, int]("flow")
	app := holdfast.NewApp("test", flow.Handle(func(_ *holdfast.WorkflowContext, n int) (int, error) {
		if n == 0 {
			return 0, holdfast.ErrAlreadyExists // as in an old journal
		}
		return n, nil
	}))
	serveOnBoth(t, app, func(t *testing.T, c *holdfast.ClientContext) {
		if _, err := flow.Call(c, "a", 1); err != nil {
			t.Fatal(err)
		}
		for name, c := range map[string]struct {
			err    error
			exists bool
		}{
			"the same input": {errorOf(flow.Call(c, "a", 1, holdfast.OnConflict(holdfast.Reject))), true},
			"another input":  {errorOf(flow.Call(c, "a", 2)), false},
			"the old code":   {errorOf(flow.Call(c, "b", 0)), true},
		} {
			if !errors.Is(c.err, holdfast.ErrConflict) || errors.Is(c.err, holdfast.ErrAlreadyExists) != c.exists {
				t.Errorf("%s: got %v, want ErrConflict, and ErrAlreadyExists: %v", name, c.err, c.exists)
			}
		}
	})
}

func TestStepWithoutClientSaysWhatToDo(t *testing.T) {
	flow := holdfast.NewWorkflow[void, void]("flow")
	once(t, holdfast.Parts{flow.Handle(func(ctx *holdfast.WorkflowContext, _ void) (void, error) {
		return holdfast.Step(ctx, "look", func(ctx context.Context) (void, error) { return flow.Result(holdfast.ClientFrom(ctx), "y") })
	})}, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := flow.Call(c, "x", void{}); err == nil || !contains(err.Error(), "a Step or Local activity has no client") {
			t.Errorf("got %v, want the remedy", err)
		}
	})
}
