package bench

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strconv"

	"github.com/holdfast-io/holdfast"
)

const (
	workloadRequest = "request"

	// passRequests is the number of requests after which a run begins a new journal.
	passRequests = 100
)

var (
	summing  = holdfast.NewLoop[int64]("sum")
	addToRun = holdfast.NewRequest[int64, int64](summing, "add")
)

// serveSums does for its callers what the update of a counter does.
func serveSums(ctx *holdfast.WorkflowContext, sum *int64) (done bool, err error) {
	for range passRequests {
		asked, err := addToRun.Receive(ctx).Await(ctx)
		if err != nil {
			return true, err
		}
		*sum += asked.In
		asked.Reply(ctx, *sum, nil)
	}
	return false, nil
}

// runRequests compares updates of entities with requests to as many runs.
func runRequests(ctx context.Context, b *bench, callers int) (err error) {
	directory, err := makeDirectory(b.options.Data)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, removeDirectory(directory)) }()
	a := new(application)
	a.app = holdfast.NewApp("bench", add.Handle(a.add), get.Handle(holdfast.NoInput(a.get)), summing.Handle(serveSums))
	e := b.newEnvironment(a, cmp.Or(b.options.Keys, keysDefault), callers)
	if err := e.startIn(ctx, directory, warnings(b.stderr)); err != nil {
		return err
	}
	return errors.Join(b.compareRequests(ctx, e, callers), e.close())
}

func (b *bench) compareRequests(ctx context.Context, e *environment, callers int) error {
	c, keys := e.typed.With(ctx), len(e.keys)
	start := func(i int) error {
		_, err := addToRun.CallWith(c, strconv.Itoa(i), 1, summing.OrStart(0))
		return err
	}
	if err := cmp.Or(new(workload).fill(ctx, e), fill(ctx, keys, start)); err != nil {
		return err
	}
	updates := newOperations(callers, func(r *rand.Rand) operation { return newUpdateCaller(ctx, e, r) })
	requests := newOperations(callers, func(r *rand.Rand) operation {
		return func() error {
			_, err := addToRun.Call(c, strconv.Itoa(r.IntN(keys)), 1)
			return err
		}
	})
	return b.compareFeeds(ctx, workloadRequest, feedCase{"update", keys, 1, updates}, feedCase{"request", keys, 1, requests})
}
