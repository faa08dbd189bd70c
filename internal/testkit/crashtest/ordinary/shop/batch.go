package shop

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// Now and then a batch starts many activities that compute, and so competes with the other traffic for the processors.

var (
	batch   = holdfast.NewWorkflow[int, []uint32]("batch")
	compute = holdfast.NewActivity[string, uint32]("compute")
)

const (
	batchPeriod = 7 * time.Second
	batchPieces = 30      // at the full rate
	hashRounds  = 100_000 // some tens of milliseconds
)

func batchParts(p *process) []holdfast.Part {
	return []holdfast.Part{
		batch.Handle(func(ctx *holdfast.WorkflowContext, count int) ([]uint32, error) {
			var pieces []*holdfast.Future[uint32]
			for i := range count {
				pieces = append(pieces, compute.Start(ctx, fmt.Sprint(i, " of ", ctx.ID())))
			}
			return holdfast.All(ctx, pieces...)
		}).Retain(p.retention),
		// The limit keeps each piece short, and leaves a stop with attempts that have not begun.
		compute.Handle(p.compute, p.options(holdfast.Concurrency(2))...),
	}
}

func (p *process) compute(ctx context.Context, key string) (uint32, error) {
	if err := p.call(ctx, "compute", key, 0); err != nil {
		return 0, err
	}
	return digest(), nil
}

func digest() uint32 {
	var sum [sha256.Size]byte
	for range hashRounds {
		sum = sha256.Sum256(sum[:])
	}
	return binary.BigEndian.Uint32(sum[:])
}

func batchTraffic(d *Day) {
	want := slices.Repeat([]uint32{digest()}, max(1, int(batchPieces*d.Rate)))
	d.every(batchPeriod, func(number int) {
		began := time.Now()
		id := fmt.Sprint("batch-", number)
		if !start(d, batch, id, len(want)) {
			return
		}
		got, ok := finish(d, batch, id, began, nil)
		if !ok {
			return
		}
		d.Tally.Measure("run: batch", began)
		if !slices.Equal(got, want) {
			d.Tally.Add(tally.WrongBooks, began, "%s: got %v, want %v", id, got, want)
		}
	})
}
