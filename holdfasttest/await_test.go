//go:build integration

package holdfasttest_test

// Goal: under all faults, another application gets the outcome of its own start, and never causes a second run. Method:
// activities repeat single attempts through their connection, as holdfast.Remote does, while the ids get later runs.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var (
	freightCounts = holdfast.NewEntity[int]("freight-count")
	countFreight  = holdfast.NewUpdate[holdfast.Void, int](freightCounts, "count")
	freight       = holdfast.NewWorkflow[time.Duration, int]("freight")
	crossOnce     = holdfast.NewActivity[client.Request, []byte]("cross")
	forwarder     = holdfast.NewWorkflow[holdfast.Void, string]("forwarder")
)

// carryFreight returns the number of its run among those of its id.
func carryFreight(ctx *holdfast.WorkflowContext, takes time.Duration) (int, error) {
	number, err := countFreight.Call(ctx, ctx.ID(), holdfast.None)
	if err != nil {
		return 0, err
	}
	return number, ctx.Sleep(takes)
}

// cross fails with a plain error, and so is repeated, unless the request has its answer.
func cross(ctx context.Context, r client.Request) ([]byte, error) {
	reply, err := client.FromContext(ctx).Invoke(ctx, r)
	if e, ok := errors.AsType[*client.Error](err); ok && !e.InTransit {
		return nil, holdfast.ErrFailed.Withf("%v", e)
	}
	return reply.Body, err
}

// forward starts two runs of one id, cancels the second, and then repeats the first start.
func forward(ctx *holdfast.WorkflowContext, _ holdfast.Void) (outcomes string, err error) {
	send := func(r client.Request, start string) (body []byte) {
		r.Kind, r.Key = "freight", ctx.ID()
		r.Crossing = new(crossing.Marks)
		if r.Operation == client.Cancel {
			r.Crossing.Start = start
		}
		body, failure := crossOnce.Call(ctx, r)
		err = errors.Join(err, failure)
		return body
	}
	start := func(key string, takes time.Duration) {
		send(client.Request{Operation: client.Start, IdempotencyKey: key, OnConflict: "renew", Body: fmt.Append(nil, int64(takes))}, "")
	}
	await := func(key string) {
		question, _ := json.Marshal(crossing.Question{Starts: []crossing.Start{{ID: ctx.ID(), Key: key}}})
		var report crossing.Report
		for len(report.Starts) == 0 && err == nil {
			body := send(client.Request{Operation: crossing.Await, Body: question, Wait: true}, "")
			err = errors.Join(err, json.Unmarshal(body, &report))
		}
		for _, end := range report.Starts {
			outcomes += fmt.Sprintf("%s:%s%s,%v ", key, end.Status, end.Result, end.Own)
		}
	}

	start("first", time.Minute)
	await("first")

	start("second", 1000*time.Hour)
	send(client.Request{Operation: client.Cancel, IdempotencyKey: "cancel first"}, "first")
	send(client.Request{Operation: client.Cancel, IdempotencyKey: "cancel second"}, "second")
	await("second")

	start("first", time.Minute)
	await("first")
	await("second")
	return outcomes, err
}

func TestStartOfAnotherApplicationHasOneRunAndOneOutcome(t *testing.T) {
	app := holdfast.NewApp("freight",
		countFreight.Handle(holdfast.NoInput(func(ctx *holdfast.UpdateContext[int]) (int, error) {
			ctx.State++
			return ctx.State, nil
		})),
		freight.Handle(carryFreight), crossOnce.Handle(cross), forwarder.Handle(forward))
	test := func(w *holdfasttest.World) {
		for _, id := range []string{"a", "b", "c"} {
			w.Do(func(c *holdfast.ClientContext) {
				const want = "first:completed1,true second:failed,true first:completed1,false second:failed,true "
				if got, err := forwarder.Call(w.UntilAnswered(c), id, holdfast.None); got != want {
					w.Fatalf("%s: got %q, %v, want %q", id, got, err, want)
				}
			})
		}
	}

	seeds := holdfasttest.Seeds(fulltest.Count(5, 50))
	holdfasttest.Run(t, app, test, holdfasttest.AllFaults(), seeds)
	holdfasttest.Run(t, app, test, holdfasttest.AllFaults(), holdfasttest.Nodes(3), seeds)
}
