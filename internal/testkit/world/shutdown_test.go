//go:build integration

package world_test

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Goal: a graceful stop costs nothing. Method: a kiosk is deployed again and again, while it wires and books payments,
// follows a stream, and has activities that wait for a run and behind its lock. No activity has a second attempt.

var (
	cashbooks  = holdfast.NewEntity[int]("cashbook")
	bookCash   = holdfast.NewUpdate[holdfast.Void, int](cashbooks, "book")
	kioskChore = holdfast.NewActivity[string, int]("chore")
	kioskWire  = holdfast.NewActivity[string, int]("wire")
	kioskJob   = holdfast.NewWorkflow[string, int]("job")
)

// kioskOpen is the time for which the kiosk works and is deployed.
const kioskOpen = 3 * time.Minute

type kiosk struct {
	world    *world.World
	wireTime time.Duration
	position int    // of the last heartbeat of the stream
	resumed  int    // attempts that have found a position
	broken   string // the first violation that an activity has seen
}

func (k *kiosk) wire(ctx context.Context, id string) (int, error) {
	if err := world.Sleep(ctx, k.wireTime); err != nil {
		return 0, err
	}
	return bookCash.Call(holdfast.ClientFrom(ctx), id, holdfast.None)
}

func (k *kiosk) chore(ctx context.Context, what string) (int, error) {
	switch what {
	case "behind":
		return bookCash.Call(holdfast.ClientFrom(ctx), "locked", holdfast.None)
	case "await":
		return kioskJob.Call(holdfast.ClientFrom(ctx), "nap", "nap")
	}
	return 1, k.follow(ctx)
}

func (k *kiosk) follow(ctx context.Context) error {
	position, found := holdfast.HeartbeatDetail[int](ctx)
	if found {
		k.resumed++
	}
	if position != k.position {
		k.broken = cmp.Or(k.broken, fmt.Sprintf("the stream resumes at %d, want %d", position, k.position))
	}
	for k.world.Clock() < kioskOpen {
		if err := world.Sleep(ctx, time.Second/2); err != nil {
			return err
		}
		k.position++
		if err := holdfast.Heartbeat(ctx, k.position); err != nil {
			return err
		}
	}
	return nil
}

// failsFast shows an attempt that counts as failed, and lets an interrupted one run again.
var failsFast = holdfast.Retry{Never: []*holdfast.Error{holdfast.ErrFailed, holdfast.ErrDeadline, holdfast.ErrUnavailable, holdfast.ErrCancelled}}

// job returns 1 if its work has happened once.
func (k *kiosk) job(ctx *holdfast.WorkflowContext, what string) (int, error) {
	switch what {
	case "wire":
		return kioskWire.Call(ctx, ctx.ID())
	case "nap", "lock":
		return 1, ctx.Sleep(kioskOpen)
	}
	return kioskChore.Call(ctx, what, failsFast)
}

func (k *kiosk) program(int) program.Program {
	locks := func(what string) []holdfast.Ref {
		if what != "lock" {
			return nil
		}
		return []holdfast.Ref{cashbooks.Ref("locked")}
	}
	return holdfast.NewApp("kiosk", kioskJob.Handle(k.job).Locks(locks), kioskChore.Handle(k.chore), kioskWire.Handle(k.wire, holdfast.AtMostOnce()),
		bookCash.Handle(func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) (int, error) {
			ctx.State++
			return ctx.State, nil
		})).Program()
}

func (k *kiosk) order(c *world.Client, id, what string) {
	if got, err := kioskJob.Call(holdfast.NewClient(c.Conn()).With(c.Within(time.Hour)), id, what); got != 1 || err != nil {
		k.world.Fail("job %s: got %d, %v, want 1", id, got, err)
	}
}

// deploy stops one machine after the other, once the stream is long. No stop may take all of its time.
func (k *kiosk) deploy(c *world.Client, machines int) {
	w := k.world
	c.Sleep(30 * time.Second)
	for n := 0; w.Clock() < kioskOpen; n++ {
		c.Sleep(time.Duration(c.Random.Int64N(int64(10 * time.Second))))
		began := w.Clock()
		w.Stop(n % machines)
		awaitSettled(w, c)
		if took := w.Clock() - began; machines == 1 && took > k.wireTime+5*time.Second {
			w.Fail("a stop and a start took %v, beside payments of %v", took, k.wireTime)
		}
	}
}

func awaitSettled(w *world.World, c *world.Client) {
	for more := true; more; more = !w.Settled() {
		c.Sleep(100 * time.Millisecond)
	}
}

func (k *kiosk) run(seed uint64, nodes int) world.Result {
	w := world.New(world.Config{Seed: seed, Program: k.program(0), NewProgram: k.program, Nodes: nodes})
	k.world = w
	for n, what := range []string{"lock", "behind", "await", "follow"} {
		w.Go(what, func(c *world.Client) {
			awaitSettled(w, c)
			c.Sleep(time.Duration(n) * time.Second)
			k.order(c, what, what)
		})
		w.Go(fmt.Sprint("payer ", n), func(c *world.Client) {
			awaitSettled(w, c)
			for i := 0; w.Clock() < kioskOpen; i++ {
				c.Sleep(time.Duration(c.Random.Int64N(int64(3 * time.Second))))
				k.order(c, fmt.Sprint("payment-", n, "-", i), "wire")
			}
		})
	}
	w.Go("operator", func(c *world.Client) { k.deploy(c, max(nodes, 1)) })
	r := w.Run()
	r.Violation = cmp.Or(k.broken, r.Violation)
	return r
}

func TestGracefulStopLosesNoOutcomeRetryOrHeartbeat(t *testing.T) {
	for name, c := range map[string]struct {
		nodes    int
		wireTime time.Duration
	}{
		"alone":                      {0, 1200 * time.Millisecond},
		"alone with a slow bank":     {0, 20 * time.Second},
		"the last node of a cluster": {1, 10 * time.Second},
		"three nodes":                {3, 1200 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			var days ordeal = func(seed uint64, _ bool) world.Result {
				k := &kiosk{wireTime: c.wireTime}
				r := k.run(seed, c.nodes)
				wantSome(t, "resumptions of the stream", k.resumed)
				return r
			}
			days.passAtLeast(t, 1)
		})
	}
}
