package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Sizes of the workloads of workflows and machines.
const (
	greetings  = 5    // activities of a workflow, one after the other
	fanOut     = 1000 // activities of a workflow, all at once
	rallyHits  = 100  // messages of a rally
	sleepTime  = 24 * time.Hour
	sleepers   = 100_000
	fanOutMany = 16 // callers, each with fanOut activities in progress
)

// ball is the message that two machines send to each other.
type ball struct {
	Rally, Left int64
	To, From    string
}

// pair names two counters.
type pair struct{ One, Other string }

func (p pair) tallies() []holdfast.Ref {
	return []holdfast.Ref{tallies.Ref(p.One), tallies.Ref(p.Other)}
}

var (
	greet      = holdfast.NewActivity[int64, int64]("greet")
	greetLocal = holdfast.NewActivity[int64, int64]("greet-local")
	hello      = holdfast.NewWorkflow[int64, int64]("hello")
	helloLocal = holdfast.NewWorkflow[int64, int64]("hello-local")
	helloSteps = holdfast.NewWorkflow[int64, int64]("hello-steps")
	greetFar   = holdfast.NewActivity[int64, int64]("greet-far")
	helloFar   = holdfast.NewWorkflow[int64, int64]("hello-far")
	spread     = holdfast.NewWorkflow[int64, int64]("spread")
	rest       = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("rest")

	addBoth = holdfast.NewWorkflow[pair, holdfast.Void]("add-both")
	counted = holdfast.NewEvent("counted", pair.tallies)

	players = holdfast.NewMachine[tally]("player")
	playing = players.State("playing")
	hit     = holdfast.NewMessage[ball](players, "hit")
)

// rallies has the rallies that have not ended.
type rallies struct {
	last    atomic.Int64
	waiting sync.Map // by number: channels that are closed at the last hit
}

// workflowParts returns the workflows, activities and machines of the application.
func (a *application) workflowParts() holdfast.Parts {
	return holdfast.Parts{
		greet.Handle(answerGreeting),
		greetLocal.Handle(answerGreeting, holdfast.Local()),
		hello.Handle(func(ctx *holdfast.WorkflowContext, n int64) (int64, error) { return greetInTurn(ctx, greet, n) }),
		helloLocal.Handle(func(ctx *holdfast.WorkflowContext, n int64) (int64, error) { return greetInTurn(ctx, greetLocal, n) }),
		helloSteps.Handle(greetInSteps),
		greetFar.Handle(answerGreeting, holdfast.Pool(greeters)),
		helloFar.Handle(func(ctx *holdfast.WorkflowContext, n int64) (int64, error) { return greetInTurn(ctx, greetFar, n) }),
		spread.Handle(greetAtOnce),
		rest.Handle(sleepLong),
		addBoth.Handle(addUnderLocks).Locks(pair.tallies),
		holdfast.On(tallies, counted, func(ctx *holdfast.EventContext[tally], _ pair) error { ctx.State.N++; return nil }),
		players.Handle(playing.When(hit.Do(a.hit))),
	}
}

func sleepLong(ctx *holdfast.WorkflowContext, _ holdfast.Void) (none holdfast.Void, err error) {
	return none, ctx.Sleep(sleepTime)
}

func answerGreeting(_ context.Context, n int64) (int64, error) { return n + 1, nil }

func greetInTurn(ctx *holdfast.WorkflowContext, by holdfast.Activity[int64, int64], n int64) (sum int64, err error) {
	for range greetings {
		if n, err = by.Call(ctx, n); err != nil {
			return 0, err
		}
	}
	return n, nil
}

func greetInSteps(ctx *holdfast.WorkflowContext, n int64) (sum int64, err error) {
	for range greetings {
		if n, err = holdfast.Step(ctx, "greet", func(ctx context.Context) (int64, error) { return answerGreeting(ctx, n) }); err != nil {
			return 0, err
		}
	}
	return n, nil
}

func greetAtOnce(ctx *holdfast.WorkflowContext, n int64) (sum int64, err error) {
	futures := make([]*holdfast.Future[int64], fanOut)
	for i := range futures {
		futures[i] = greet.Start(ctx, n)
	}
	answers, err := holdfast.All(ctx, futures...)
	for _, answer := range answers {
		sum += answer
	}
	return sum, err
}

func addUnderLocks(ctx *holdfast.WorkflowContext, p pair) (none holdfast.Void, err error) {
	_, err = holdfast.All(ctx, add.Start(ctx, p.One, 1), add.Start(ctx, p.Other, 1))
	return none, err
}

// hit sends the ball back. At the last hit it closes the channel of the rally, which is gone
// when a step runs again.
func (a *application) hit(m *holdfast.MachineContext[tally], b ball) error {
	m.Data.N++
	if b.Left--; b.Left > 0 {
		b.To, b.From = b.From, b.To
		hit.Send(m, b.To, b)
		return nil
	}
	if ended, waiting := a.rallies.waiting.LoadAndDelete(b.Rally); waiting {
		close(ended.(chan struct{})) //holdfast:allow closing does not wait, and only the benchmark reads the channel
	}
	return nil
}

// newWorkflowCaller returns a caller that runs a workflow, each time with a new id, and checks
// its result.
func newWorkflowCaller(w holdfast.Workflow[int64, int64], want func(n int64) int64) func(context.Context, *environment, *rand.Rand) operation {
	return func(ctx context.Context, e *environment, random *rand.Rand) operation {
		c := e.typed.With(ctx)
		return func() error {
			n := random.Int64N(1000)
			got, err := w.Call(c, "", n)
			if err == nil && got != want(n) {
				err = fmt.Errorf("%s(%d) returned %d, want %d", w.Ref("").Kind, n, got, want(n))
			}
			return err
		}
	}
}

// newPairCaller returns a caller that calls do with two random counters.
func newPairCaller(do func(c *holdfast.ClientContext, p pair) error) func(context.Context, *environment, *rand.Rand) operation {
	return func(ctx context.Context, e *environment, random *rand.Rand) operation {
		c := e.typed.With(ctx)
		key := func() string { return e.keys[random.IntN(len(e.keys))] }
		return func() error { return do(c, pair{key(), key()}) }
	}
}

func lockPair(c *holdfast.ClientContext, p pair) error {
	_, err := addBoth.Call(c, "", p)
	return err
}

func raisePair(c *holdfast.ClientContext, p pair) error { return counted.Raise(c, p) }

func greetedInTurn(n int64) int64 { return n + greetings }

func greetedAtOnce(n int64) int64 { return fanOut * (n + 1) }

// newRallyCaller returns a caller that starts a rally between two machines and waits for the
// last hit.
func newRallyCaller(ctx context.Context, e *environment, random *rand.Rand) operation {
	c := e.typed.With(ctx)
	number := strconv.FormatUint(random.Uint64(), 36)
	one, other := "ann-"+number, "bob-"+number
	return func() error {
		b := ball{Rally: e.app.rallies.last.Add(1), Left: rallyHits, To: one, From: other}
		ended := make(chan struct{})
		e.app.rallies.waiting.Store(b.Rally, ended)
		if err := hit.Submit(c, one, b); err != nil {
			e.app.rallies.waiting.Delete(b.Rally)
			return err
		}
		select {
		case <-ended:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
