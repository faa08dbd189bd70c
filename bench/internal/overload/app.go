package overload

import (
	"context"
	"crypto/sha256"
	"errors"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/bench/internal/order"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// The kinds of bulk work. Those after the first two are names of activities.
const (
	workOrder    = "order"
	workStep     = "step"
	workCompute  = "compute"
	workDownload = "download"
	workLate     = "late"
	workRemote   = "remote"
	workSilent   = "silent"
	workFail     = "fail"
	workReport   = "report"
)

const (
	pricingTime  = time.Millisecond
	computeTime  = 25 * time.Millisecond
	downloadTime = 100 * time.Millisecond
	lateTime     = 2 * time.Second
	silentTime   = 30 * time.Second
	paymentSleep = 100 * time.Millisecond
	paymentWait  = 400 * time.Millisecond

	pool = "computers"
)

// job is the input of a run of bulk work.
type job struct {
	Work  string
	Each  int // activities
	At    time.Time
	Order *order.Order
}

type void = holdfast.Void

var (
	orders = holdfast.NewEntity[order.Order]("order")
	place  = holdfast.NewUpdate[order.Order, void](orders, "place")
	touch  = holdfast.NewUpdate[void, int64](orders, "touch")
	status = holdfast.NewRead[void, string](orders, "status")
	prices = holdfast.NewEntity[int64]("price")
	price  = holdfast.NewUpdate[void, int64](prices, "compute")

	advance  = holdfast.NewActivity[order.Order, order.Order]("advance")
	charge   = holdfast.NewActivity[void, void]("charge")
	checkout = holdfast.NewWorkflow[order.Order, order.Order]("checkout")
	payment  = holdfast.NewWorkflow[void, void]("payment")
	jobs     = holdfast.NewWorkflow[job, void]("job")

	chores = map[string]holdfast.Activity[void, void]{
		workCompute:  holdfast.NewActivity[void, void](workCompute),
		workDownload: holdfast.NewActivity[void, void](workDownload),
		workLate:     holdfast.NewActivity[void, void](workLate),
		workRemote:   holdfast.NewActivity[void, void](workRemote),
		workSilent:   holdfast.NewActivity[void, void](workSilent),
		workFail:     holdfast.NewActivity[void, void](workFail),
		workReport:   holdfast.NewActivity[void, void](workReport),
	}
)

// shop is the measured application.
type shop struct {
	hashTime time.Duration
	partner  string       // URL
	done     atomic.Int64 // runs of bulk work
}

// hashTime returns the median time of the unit of computation.
func hashTime() time.Duration {
	all := make(samples, 1000)
	for n := range all {
		began := time.Now()
		hash()
		all[n].took = time.Since(began)
	}
	return max(all.quantile(0.5), time.Microsecond)
}

func hash() {
	var sum [sha256.Size]byte
	for range 200 {
		sum = sha256.Sum256(sum[:])
	}
}

// compute does a fixed amount of work. A loop until some time would do less of it on a busy server.
func (s *shop) compute(howLong time.Duration) {
	for range int(howLong / s.hashTime) {
		hash()
	}
}

// chore returns an activity that waits, and then computes.
func (s *shop) chore(wait, compute time.Duration) func(context.Context, void) (void, error) {
	return func(ctx context.Context, none void) (void, error) {
		if wait > 0 && !retry.Sleep(ctx, wait) {
			return none, ctx.Err()
		}
		s.compute(compute)
		return none, nil
	}
}

func (s *shop) app() *holdfast.App {
	return holdfast.NewApp("overload", append(s.besideParts(),
		place.Handle(func(ctx *holdfast.UpdateContext[order.Order], o order.Order) (void, error) {
			ctx.State = o
			return holdfast.None, nil
		}),
		touch.Handle(func(ctx *holdfast.UpdateContext[order.Order], _ void) (int64, error) {
			return ctx.State.Touch(ctx.Now()), nil
		}),
		status.Handle(func(ctx *holdfast.ReadContext[order.Order], _ void) (string, error) { return ctx.State.Status, nil }),
		price.Handle(func(ctx *holdfast.UpdateContext[int64], _ void) (int64, error) {
			s.compute(pricingTime)
			ctx.State++
			return ctx.State, nil
		}),
		advance.Handle(func(_ context.Context, o order.Order) (order.Order, error) { return o.Advance(), nil }),
		charge.Handle(s.chore(paymentWait, 0)),
		chores[workCompute].Handle(s.chore(0, computeTime)),
		chores[workDownload].Handle(s.chore(downloadTime, computeTime)),
		chores[workLate].Handle(s.chore(lateTime, computeTime)),
		chores[workRemote].Handle(s.chore(0, computeTime), holdfast.Pool(pool)),
		chores[workSilent].Handle(s.chore(silentTime, 0)),
		chores[workFail].Handle(func(_ context.Context, none void) (void, error) { return none, errors.New("the partner is down") }),
		checkout.Handle(ship), payment.Handle(pay), jobs.Handle(s.runJob))...)
}

func ship(ctx *holdfast.WorkflowContext, o order.Order) (_ order.Order, err error) {
	for stage := 0; stage < order.Stages && err == nil; stage++ {
		o, err = advance.Call(ctx, o)
	}
	return o, err
}

func pay(ctx *holdfast.WorkflowContext, none void) (void, error) {
	if err := ctx.Sleep(paymentSleep); err != nil {
		return none, err
	}
	return charge.Call(ctx, none)
}

func (s *shop) runJob(ctx *holdfast.WorkflowContext, j job) (none void, err error) {
	if !j.At.IsZero() {
		if err := ctx.Sleep(j.At.Sub(ctx.Now())); err != nil {
			return none, err
		}
	}
	switch j.Work {
	case workOrder:
		_, err = ship(ctx, *j.Order)
	case workStep:
		_, err = holdfast.Step(ctx, workStep, func(ctx context.Context) (void, error) { return s.chore(0, computeTime)(ctx, none) })
	default:
		err = fanOut(ctx, chores[j.Work], j.Each)
	}
	if err == nil {
		s.done.Add(1)
	}
	return none, err
}

func fanOut(ctx *holdfast.WorkflowContext, a holdfast.Activity[void, void], count int, options ...holdfast.ActivityOption) error {
	futures := make([]*holdfast.Future[void], count)
	for n := range futures {
		futures[n] = a.Start(ctx, holdfast.None, options...)
	}
	_, err := holdfast.All(ctx, futures...)
	return err
}
