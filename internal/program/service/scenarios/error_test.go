//go:build integration

package scenarios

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
		return fmt.Errorf("got %#v, want code and class of %w", err, errFirst) //nolint:errorlint // the fields of err are shown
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

var (
	trees        = holdfast.NewEntity[int]("tree")
	treeUpdate   = holdfast.NewUpdate[void, void](trees, "update")
	treeKept     = holdfast.NewUpdate[void, void](trees, "kept")
	treePassed   = holdfast.NewUpdate[void, void](trees, "passed")
	treeRead     = holdfast.NewRead[void, void](trees, "read")
	treeEvent    = holdfast.NewEvent("felled", func(void) []holdfast.Ref { return []holdfast.Ref{trees.Ref("a"), trees.Ref("b")} })
	treeActivity = holdfast.NewActivity[void, void]("activity")
	treeRelay    = holdfast.NewActivity[void, void]("relay")
	treeReject   = holdfast.NewActivity[holdfast.PromiseRef[void], void]("reject")
	treeFlow     = holdfast.NewWorkflow[string, void]("flow")
	treeQuery    = holdfast.NewQuery[void, void](treeFlow, "query")
)

func failWithTree(context.Context) (void, error) { return void{}, errorTree() }

// treeWays are the ways in which a workflow gets errorTree.
var treeWays = map[string]func(ctx *holdfast.WorkflowContext) error{
	"itself":   func(*holdfast.WorkflowContext) error { return errorTree() },
	"update":   func(ctx *holdfast.WorkflowContext) error { return errorOf(treeUpdate.Call(ctx, "a", void{})) },
	"read":     func(ctx *holdfast.WorkflowContext) error { return errorOf(treeRead.Call(ctx, "a", void{})) },
	"event":    func(ctx *holdfast.WorkflowContext) error { return treeEvent.Raise(ctx, void{}) },
	"activity": func(ctx *holdfast.WorkflowContext) error { return errorOf(treeActivity.Call(ctx, void{})) },
	"relay":    func(ctx *holdfast.WorkflowContext) error { return errorOf(treeRelay.Call(ctx, void{})) },
	"local": func(ctx *holdfast.WorkflowContext) error {
		return errorOf(treeActivity.Call(ctx, void{}, holdfast.Local()))
	},
	"step":  func(ctx *holdfast.WorkflowContext) error { return errorOf(holdfast.Step(ctx, "step", failWithTree)) },
	"child": func(ctx *holdfast.WorkflowContext) error { return errorOf(treeFlow.Call(ctx, "", "itself")) },
	"compensation": func(ctx *holdfast.WorkflowContext) error {
		ctx.OnFailure(func(*holdfast.WorkflowContext) error { return errSecond })
		ctx.Cleanup(func(*holdfast.WorkflowContext) error { return errThird })
		return errFirst
	},
	"cleanup": func(ctx *holdfast.WorkflowContext) error {
		ctx.Cleanup(func(*holdfast.WorkflowContext) error { return errors.Join(errSecond, errThird) })
		return errFirst
	},
	"promise": func(ctx *holdfast.WorkflowContext) error {
		p := holdfast.NewPromise[void](ctx)
		treeReject.Send(ctx, p.Ref())
		return errorOf(p.Await(ctx))
	},
}

func newForest() forest {
	f := forest{app: holdfast.NewApp("forest",
		treeUpdate.Handle(holdfast.Plain(func(*holdfast.UpdateContext[int]) error { return errorTree() })),
		treeKept.Handle(holdfast.Plain(func(*holdfast.UpdateContext[int]) error { return holdfast.Keep(errorTree()) })),
		treePassed.Handle(func(ctx *holdfast.UpdateContext[int], v void) (void, error) { return treeUpdate.Tail(ctx, "b", v) }),
		treeRead.Handle(func(*holdfast.ReadContext[int], void) (void, error) { return void{}, errorTree() }),
		holdfast.On(trees, treeEvent, func(*holdfast.EventContext[int], void) error { return errorTree() }),
		treeActivity.Handle(func(ctx context.Context, _ void) (void, error) { return failWithTree(ctx) }),
		treeRelay.Handle(func(ctx context.Context, v void) (void, error) {
			return treeUpdate.Call(holdfast.ClientFrom(ctx), "a", v)
		}),
		treeReject.Handle(func(ctx context.Context, p holdfast.PromiseRef[void]) (void, error) {
			return void{}, p.Reject(holdfast.ClientFrom(ctx), errorTree())
		}),
		treeFlow.Handle(func(ctx *holdfast.WorkflowContext, way string) (void, error) {
			treeQuery.Answer(ctx, func(void) (void, error) { return void{}, errorTree() })
			err := treeWays[way](ctx)
			return void{}, errors.Join(err, ctx.Sleep(time.Millisecond)) // the error is in the journal
		}),
	)}
	f.doors = map[string]func(*holdfast.ClientContext) error{
		"update": func(c *holdfast.ClientContext) error { return errorOf(treeUpdate.Call(c, "a", void{})) },
		"kept":   func(c *holdfast.ClientContext) error { return errorOf(treeKept.Call(c, "a", void{})) },
		"tail":   func(c *holdfast.ClientContext) error { return errorOf(treePassed.Call(c, "a", void{})) },
		"read":   func(c *holdfast.ClientContext) error { return errorOf(treeRead.Call(c, "a", void{})) },
		"event":  func(c *holdfast.ClientContext) error { return treeEvent.Raise(c, void{}) },
		"stored answer": func(c *holdfast.ClientContext) error {
			_, _ = treeUpdate.Call(c, "a", void{}, holdfast.IdempotencyKey("k"))
			return errorOf(treeUpdate.Call(c, "a", void{}, holdfast.IdempotencyKey("k")))
		},
		"invocation": func(c *holdfast.ClientContext) error {
			submitted, err := treeUpdate.Submit(c, "a", void{})
			if err != nil {
				return err
			}
			return errorOf(submitted.Await(c))
		},
		"status": func(c *holdfast.ClientContext) error {
			_, _ = treeFlow.Call(c, "itself", "itself")
			status, err := treeFlow.Status(c, "itself")
			return errors.Join(err, status.Error)
		},
		"query": func(c *holdfast.ClientContext) error {
			_, _ = treeFlow.Call(c, "itself", "itself")
			return errorOf(treeQuery.Call(c, "itself", void{}))
		},
	}
	for way := range treeWays {
		f.doors["workflow: "+way] = func(c *holdfast.ClientContext) error { return errorOf(treeFlow.Call(c, way, way)) }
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
			return 0, holdfast.ErrAlreadyExists //nolint:staticcheck // as in an old journal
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
			if !errors.Is(c.err, holdfast.ErrConflict) || errors.Is(c.err, holdfast.ErrAlreadyExists) != c.exists { //nolint:staticcheck // old programs use it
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
