package holdfasttest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: scopes keep their promises through all faults, in a queue, on workers and on a cluster. Method: strands take
// turns at an activity that always fails, until their timeouts. The laws of the world judge the tasks and permits.
func TestTimeoutsEndRetriesAndPromisesUnderAllFaults(t *testing.T) {
	line, try := holdfast.NewQueue("line"), holdfast.NewActivity[int, int]("try")
	job := holdfast.NewWorkflow[int, int]("job")
	closed := holdfast.NewProgress[string](job)
	proceed := holdfast.NewSignal[int](job, "proceed")
	app := holdfast.NewApp("jobs", line.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), try.InQueue(line, nil),
		try.Handle(func(context.Context, int) (int, error) { return 0, errors.New("the partner is down") }, holdfast.Pool("triers")),
		job.Handle(func(ctx *holdfast.WorkflowContext, strands int) (int, error) {
			scope, stop := ctx.WithCancel()
			approval := holdfast.NewPromise[bool](scope)
			timeouts := 0
			for n := range strands {
				holdfast.Go(scope, func(ctx *holdfast.WorkflowContext) (int, error) {
					ctx, stop := ctx.WithTimeout(time.Duration(n+1) * time.Second)
					defer stop()
					if _, err := try.Call(ctx, n); errors.Is(err, holdfast.ErrDeadline) {
						timeouts++
					}
					return 0, nil
				})
			}
			if _, err := holdfast.When(ctx, func() bool { return timeouts == strands }).Await(ctx); err != nil {
				return 0, err
			}
			stop()
			closed.Set(ctx, approval.Ref().ID)
			_, err := proceed.Receive(ctx).Await(ctx)
			return timeouts, err
		}))
	test := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			if _, err := job.Submit(c, "a", 3); err != nil {
				w.Fatalf("start the run: %v", err)
			}
			id := ""
			for id == "" {
				w.Sleep(c, 5*time.Second)
				progress, _ := closed.Get(c, "a") // it has no value until the stop
				id = progress.Value
			}
			if err := (holdfast.PromiseRef[bool]{ID: id}).Resolve(c, true); !errors.Is(err, holdfast.ErrConflict) {
				w.Fatalf("got %v for a late approval, want a conflict", err)
			}
			signalled := proceed.Submit(c, "a", 0)
			if got, err := job.Result(c, "a"); got != 3 || errors.Join(signalled, err) != nil {
				w.Fatalf("got %d timeouts and the errors %v and %v, want 3", got, signalled, err)
			}
		})
	}
	for _, nodes := range []int{1, 3} {
		options := []holdfasttest.Option{holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(4, 100))}
		if nodes > 1 {
			options = append(options, holdfasttest.Nodes(nodes))
		}
		holdfasttest.Run(t, app, test, options...)
	}
}
