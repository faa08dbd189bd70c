//go:build integration

package model

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/history"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the program whose workflows, activities and ledgers interpret the statements of a case.

// freeKey is the ledger of requests from activities. No run locks it.
const freeKey = "free"

// meetingID names the only meeting of a case.
const meetingID = "m"

var errGivenUp = holdfast.NewError(history.GivenUp, holdfast.Denied)

// task is the input of every handler: the line of its statement.
type task struct {
	Line    int
	Padding string `json:",omitempty"`
}

func taskOf(n *script.Node) task { return task{Line: n.Line} }

// ledger has the positions in the history of the effects that have committed.
type ledger struct{ Effects []int }

// flow is a workflow with its signal and its query.
type flow struct {
	holdfast.Workflow[task, int]
	signal holdfast.Signal[task]
	stage  holdfast.Query[holdfast.Void, int]
}

func newFlow(name string) flow {
	w := holdfast.NewWorkflow[task, int](name)
	return flow{w, holdfast.NewSignal[task](w, "signal"), holdfast.NewQuery[holdfast.Void, int](w, "stage")}
}

var (
	ledgers    = holdfast.NewEntity[ledger]("ledger")
	write      = holdfast.NewUpdate[task, int](ledgers, "write")
	readLedger = holdfast.NewRead[holdfast.Void, int](ledgers, "read")
	work       = holdfast.NewActivity[task, int]("work")

	// A meeting is the tail call of a ledger, and waits for a greeting.
	meeting  = holdfast.NewWorkflow[holdfast.Void, int]("meeting")
	greeting = holdfast.NewSignal[holdfast.Void](meeting, "greeting")

	plainFlow  = newFlow("plain")
	lockedFlow = newFlow("locked")
	farFlow    = newFlow("far") // of the second application
)

func (s *workflowSite) flowOf(run *script.Node) flow {
	if s.isFar(run) {
		return farFlow
	}
	if run.Has("locks") || run.Has("shares") || run.Has("requires") {
		return lockedFlow
	}
	return plainFlow
}

// workflowApp is the program of one server.
type workflowApp struct {
	*workflowSite
	level int // the number of deployments so far
	event holdfast.Event[task]
	dead  atomic.Bool // its process has ended, so its activities have no more effects
}

func (a *workflowApp) keys(arg string) func(task) []holdfast.Ref {
	return func(in task) (refs []holdfast.Ref) {
		for _, key := range a.lines[in.Line].List(arg) {
			refs = append(refs, ledgers.Ref(key))
		}
		return refs
	}
}

// app returns the application of one side of the case. Each side has its own activities.
func (a *workflowApp) app(of *site) *holdfast.App {
	a.event = holdfast.NewEvent("event", a.keys("keys"))
	parts := holdfast.Parts{work.Handle(a.work, holdfast.Retry{First: time.Second})}
	if of == a.site {
		parts = append(parts, of.remote(a.remoteKinds(of, farFlow)...), plainFlow.Handle(a.run).PanicFails(),
			lockedFlow.Handle(a.run).PanicFails().Locks(a.keys("locks")).Shares(a.keys("shares")).Requires(a.keys("requires")))
	} else {
		parts = append(parts, of.remote(a.remoteKinds(of, plainFlow)...), farFlow.Handle(a.run).PanicFails())
	}
	if of == a.ledgerSide() {
		parts = append(parts, a.ledgerParts())
	}
	return holdfast.NewApp("model", parts)
}

// remoteKinds returns the kinds that a side lacks: the workflow of the other side, and perhaps the ledgers.
func (a *workflowApp) remoteKinds(of *site, other flow) []holdfast.RemoteKind {
	if of == a.ledgerSide() {
		return []holdfast.RemoteKind{other.Workflow}
	}
	return []holdfast.RemoteKind{other.Workflow, ledgers}
}

func (a *workflowApp) ledgerParts() holdfast.Parts {
	return holdfast.Parts{
		write.Handle(a.write),
		readLedger.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[ledger]) (int, error) { return len(ctx.State.Effects), nil })),
		holdfast.On(ledgers, a.event, func(ctx *holdfast.EventContext[ledger], in task) error {
			return a.enter(&ctx.State, ctx.Key(), a.lines[in.Line])
		}),
		meeting.Handle(meet),
	}
}

func (a *workflowApp) refuses(n *script.Node) bool { return n.Has("refuse") && !a.mended.Load() }

func (a *workflowApp) enter(l *ledger, key string, n *script.Node) error {
	if a.refuses(n) {
		return errRefused
	}
	l.Effects = append(l.Effects, a.record(history.Record{Kind: history.Effect, Node: n, Value: key}))
	return nil
}

func (a *workflowApp) write(ctx *holdfast.UpdateContext[ledger], in task) (int, error) {
	n := a.lines[in.Line]
	if err := a.enter(&ctx.State, ctx.Key(), n); err != nil {
		return 0, err
	}
	if n.Contains("meet") {
		return meeting.Tail(ctx, meetingID, holdfast.None)
	}
	if len(n.Body) > 0 {
		return write.Tail(ctx, n.Body[0].Word("key"), taskOf(n.Body[0]))
	}
	return len(ctx.State.Effects), nil
}

func meet(ctx flowContext, _ holdfast.Void) (int, error) {
	_, err := holdfast.Select(ctx, greeting.Receive(ctx), ctx.Timer(history.Patience))
	return 0, err
}

func (a *workflowApp) work(ctx context.Context, in task) (int, error) {
	n, id := a.lines[in.Line], holdfast.AttemptFrom(ctx).ID
	note := func(kind history.Kind) {
		if !a.dead.Load() {
			a.record(history.Record{Kind: kind, Node: n, Value: id})
		}
	}
	note(history.Attempted)
	refuses := a.refuses(n)
	if !refuses {
		if err := a.count(ctx, n); err != nil {
			return 0, err
		}
	}
	if n.Has("early") && !refuses {
		note(history.Effect)
	}
	if n.Has("deaf") {
		time.Sleep(n.Time("takes"))
	} else if n.Has("takes") {
		select {
		case <-time.After(n.Time("takes")):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	if refuses {
		return 0, errRefused
	}
	note(history.Effect)
	return n.Line, nil
}

// count makes the requests of an activity, from its last heartbeat on. A flaky one fails once, halfway.
func (a *workflowApp) count(ctx context.Context, n *script.Node) error {
	done, _ := holdfast.HeartbeatDetail[int](ctx)
	for c := holdfast.ClientFrom(ctx); ; done++ {
		if n.Has("flaky") && done == len(n.Body)/2 && a.isFirstFailure(n) {
			return errors.New("the partner is down")
		}
		if done == len(n.Body) {
			return nil
		}
		if _, err := write.Call(c, freeKey, taskOf(n.Body[done])); err != nil {
			return err
		}
		if err := holdfast.Heartbeat(ctx, done+1); err != nil {
			return err
		}
	}
}

// execution is one execution of a workflow function.
type execution struct {
	*workflowApp
	number  int
	stage   int       // the line of the latest statement
	started []started // and not awaited yet
	guarded bool      // a strand is in a guard

	stops map[*script.Node]func() // of the innermost scope around each statement
}

type started struct {
	node   *script.Node
	future *holdfast.Future[int]
}

type flowContext = *holdfast.WorkflowContext

func (a *workflowApp) run(ctx flowContext, in task) (result int, err error) {
	n := a.lines[in.Line]
	x := &execution{workflowApp: a, number: int(a.executions.Add(1)), stops: map[*script.Node]func(){}}
	x.flowOf(n).stage.Answer(ctx, func(holdfast.Void) (int, error) { return x.stage, nil })
	x.note(ctx, history.Entered, n, "", nil)
	err = x.block(ctx, n)
	if last := len(n.Body) - 1; err == nil && last >= 0 && n.Body[last].Op == "handover" {
		next := n.Body[last]
		if result, err = x.flowOf(next).Tail(ctx, next.Word("run"), taskOf(next)); !errors.Is(err, holdfast.ErrCancelled) {
			x.note(ctx, history.Returned, n, "", holdfast.NewError(history.Tailed, holdfast.Failed))
			return result, err
		}
	}
	x.note(ctx, history.Returned, n, "", err)
	if codeOf(err) == holdfast.ErrPanic.Code && errors.Is(err, errGivenUp) {
		panic("the script panics")
	}
	return n.Line, err
}

func (x *execution) note(ctx flowContext, kind history.Kind, n *script.Node, value any, err error) {
	if !x.dead.Load() {
		x.record(history.Record{Kind: kind, Node: n, Value: fmt.Sprint(value), Error: codeOf(err), Execution: x.number, Now: ctx.Now().Sub(x.began)})
	}
}

// block runs the statements in the body of a node, up to the first error that is not tolerated.
func (x *execution) block(ctx flowContext, n *script.Node) (failure error) {
	for _, s := range n.Body {
		x.stage = s.Line
		err := x.statement(x.labelled(ctx, s), s)
		if err != nil {
			failure = errors.Join(failure, err)
		}
		if err != nil && !s.Has("tolerate") {
			break
		}
	}
	return failure
}

func (x *execution) statement(ctx flowContext, s *script.Node) error {
	switch s.Op {
	case "id", "rand", "now", "patch":
		return x.draw(ctx, s)
	case "fail":
		if s.Has("panic") {
			return errors.Join(holdfast.ErrPanic, errGivenUp)
		}
		return errGivenUp
	case "handover":
		return nil
	case "poll":
		x.poll(ctx, s)
		return nil
	case "await":
		if len(x.started) == 0 {
			return nil
		}
		oldest := x.started[0]
		x.started = x.started[1:]
		value, err := oldest.future.Await(ctx)
		x.note(ctx, history.Ended, oldest.node, value, err)
		return err
	case "join", "signal":
		if x.named(s.Word("to")) == nil {
			return nil
		}
	}
	if s.Has("async") {
		future := x.begin(ctx, s)
		if s.Op == "activity" {
			future.Ready(ctx) // The run may end before this activity begins, and the code shows that it means that.
		}
		x.started = append(x.started, started{s, future})
		return nil
	}
	x.note(ctx, history.Began, s, "", nil)
	value, err := x.step(ctx, s)
	x.note(ctx, history.Ended, s, value, err)
	return err
}

// draw runs a statement that needs no step of its own, if the present code has it.
func (x *execution) draw(ctx flowContext, s *script.Node) error {
	removed := s.Has("removed") && x.level >= s.Int("removed")
	switch {
	case x.level < s.Int("added"):
	case removed:
		return x.block(ctx, s)
	case s.Op == "id":
		x.note(ctx, history.Drew, s, ctx.NewID(), nil)
	case s.Op == "rand":
		x.note(ctx, history.Drew, s, ctx.Rand().Uint64(), nil)
	case s.Op == "now":
		x.note(ctx, history.Drew, s, ctx.Now().Sub(x.began), nil)
	default:
		patched := ctx.Patch(s.Word("name"))
		x.note(ctx, history.Drew, s, patched, nil)
		if patched {
			return x.block(ctx, s)
		}
	}
	return nil
}

func activityInput(s *script.Node) (in task, options []holdfast.ActivityOption) {
	in = taskOf(s)
	if s.Has("huge") {
		in.Padding = strings.Repeat("x", 9<<20)
	}
	if s.Has("local") {
		options = append(options, holdfast.Local())
	}
	if s.Has("timeout") {
		options = append(options, holdfast.Timeout(300*time.Millisecond), holdfast.Retry{First: time.Second, Attempts: 2})
	}
	return in, options
}

func closePolicy(child *script.Node) holdfast.CallOption {
	switch {
	case child.Has("abandon"):
		return holdfast.OnParentClose(holdfast.AbandonChild)
	case child.Has("wait"):
		return holdfast.OnParentClose(holdfast.WaitForChild)
	}
	return holdfast.OnParentClose(holdfast.CancelChild)
}

// begin starts a step without waiting for it.
func (x *execution) begin(ctx flowContext, s *script.Node) *holdfast.Future[int] {
	x.note(ctx, history.Began, s, "", nil)
	switch s.Op {
	case "call":
		return write.Start(ctx, s.Word("key"), taskOf(s))
	case "activity":
		in, options := activityInput(s)
		return work.Start(ctx, in, options...)
	case "child":
		return x.flowOf(s).Start(ctx, s.Word("run"), taskOf(s), closePolicy(s))
	}
	return x.strand(ctx, s)
}

func (x *execution) strand(ctx flowContext, s *script.Node) *holdfast.Future[int] {
	return holdfast.Go(ctx, func(ctx flowContext) (int, error) { return 0, x.block(ctx, s) })
}

// step does a statement, and waits for its outcome if it has one.
func (x *execution) step(ctx flowContext, s *script.Node) (int, error) {
	switch s.Op {
	case "call":
		return write.Call(ctx, s.Word("key"), taskOf(s))
	case "read":
		return readLedger.Call(ctx, s.Word("key"), holdfast.None)
	case "raise":
		return 0, x.event.Raise(ctx, taskOf(s))
	case "activity":
		in, options := activityInput(s)
		return work.Call(ctx, in, options...)
	case "step":
		return holdfast.Step(ctx, "step", func(context.Context) (int, error) {
			if x.dead.Load() { // a real process would have ended with the crash
				return 0, nil
			}
			if x.refuses(s) {
				return 0, errRefused
			}
			return x.record(history.Record{Kind: history.Effect, Node: s}), nil
		})
	case "child":
		return x.flowOf(s).Call(ctx, s.Word("run"), taskOf(s), closePolicy(s))
	case "join":
		run := x.named(s.Word("to"))
		return x.flowOf(run).Call(ctx, s.Word("to"), taskOf(run))
	case "go":
		return x.strand(ctx, s).Await(ctx)
	case "all", "any", "select":
		return x.group(ctx, s)
	case "sleep":
		if s.Has("absolute") {
			return 0, ctx.Until(ctx.Now().Add(s.Time("for")))
		}
		return 0, ctx.Sleep(s.Time("for"))
	case "receive":
		return withTimeout(ctx, s, x.flowOf(x.named(ctx.ID())).signal.Receive(ctx))
	case "promise":
		if s.Has("twin") {
			x.newPromise(ctx)
		}
		promise := x.newPromise(ctx)
		x.promises.Store(ctx.ID(), promise.Ref())
		return withTimeout(ctx, s, &promise.Future)
	case "scope", "shield", "guard", "stop":
		return 0, x.scoped(ctx, s)
	case "finish":
		return 0, ctx.Finish()
	}
	x.withoutWait(ctx, s)
	return 0, nil
}

func (x *execution) withoutWait(ctx flowContext, s *script.Node) {
	atEnd := func(ctx flowContext) error {
		x.note(ctx, history.Entered, s, "", nil)
		return x.block(ctx, s)
	}
	switch s.Op {
	case "send":
		write.Send(ctx, s.Word("key"), taskOf(s), sendOptions(s, ctx.Now())...)
	case "announce":
		x.event.Send(ctx, taskOf(s))
	case "post":
		work.Send(ctx, taskOf(s))
	case "spawn":
		x.flowOf(s).Send(ctx, s.Word("run"), taskOf(s))
	case "signal":
		x.flowOf(x.named(s.Word("to"))).signal.Send(ctx, s.Word("to"), taskOf(s))
	case "greet":
		greeting.Send(ctx, meetingID, holdfast.None)
	case "undo":
		ctx.OnFailure(atEnd)
	case "cleanup":
		ctx.Cleanup(atEnd)
	default:
		panic("unknown statement " + s.Op)
	}
}

// withTimeout returns the line of the node that has completed a future, or 0 after the statement's time.
func withTimeout(ctx flowContext, s *script.Node, future *holdfast.Future[task]) (int, error) {
	timer := ctx.Timer(s.Time("for"))
	if first, err := holdfast.Select(ctx, future, timer); err != nil || first == timer {
		return 0, err
	}
	got, err := future.Await(ctx)
	return got.Line, err
}

func (x *execution) group(ctx flowContext, s *script.Node) (int, error) {
	var futures []*holdfast.Future[int]
	var awaitables []holdfast.Awaitable
	for _, member := range s.Body {
		futures = append(futures, x.begin(ctx, member))
		awaitables = append(awaitables, futures[len(futures)-1])
	}
	switch {
	case len(futures) == 0:
		return 0, nil
	case s.Op == "any":
		return holdfast.Any(ctx, futures...)
	case s.Op == "select":
		first, err := holdfast.Select(ctx, awaitables...)
		return slices.Index(awaitables, first), err
	}
	results, err := holdfast.All(ctx, futures...)
	for i, result := range results {
		x.note(ctx, history.Ended, s.Body[i], result, nil)
	}
	return 0, err
}
