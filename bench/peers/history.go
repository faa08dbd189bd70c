//go:build linux

package main

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	historyMax     = 100_000_000 // days of work
	historyCallers = 64
	historyStep    = 2_000 // runs between two lines of progress, which each system ends within patience
)

// fillHistory lets a system finish a number of runs of order-workflow5, which it keeps for its default retention.
func fillHistory(ctx context.Context, to *connection, runs int) error {
	l := newLoad("history", historyCallers) // its IDs differ from those of the measurements
	l.workload = "order-workflow5"
	if err := l.placeOrders(ctx, to.orders); err != nil {
		return err
	}
	for done := 0; done < runs; done += historyStep {
		count, began := min(historyStep, runs-done), time.Now()
		if err := l.runCount(ctx, to, count); err != nil {
			return err
		}
		progress("  history %9d runs: %8s a second", done+count, number(float64(count)/time.Since(began).Seconds()))
	}
	return nil
}

// runCount lets the callers make a number of requests together.
func (l *load) runCount(ctx context.Context, to *connection, count int) error {
	var begun atomic.Int64
	return l.each(ctx, patience, func(ctx context.Context, c *caller) error {
		for begun.Add(1) <= int64(count) {
			if err := l.call(ctx, to, c); err != nil {
				return err
			}
		}
		return nil
	})
}
