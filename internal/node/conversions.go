package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// failedConversionPause is the time for which a node leaves a log group with its owner after it has failed to convert
// it. Each attempt stops the group for seconds.
const failedConversionPause = 5 * time.Minute

// conversions lets the log groups of a node take turns at converting, because each conversion may use the whole budget.
// It is safe for concurrent use.
type conversions struct {
	turn     chan struct{} // has an element while a log group has the turn
	unserved atomic.Int32  // the log groups that wait for the turn while no node serves them
	failures sync.Map      // from the number of a log group to its last failedConversion
}

type failedConversion struct {
	at  time.Time
	err error
}

func newConversions() *conversions { return &conversions{turn: make(chan struct{}, 1)} }

func (c *conversions) noteFailure(group uint16, err error) {
	c.failures.Store(group, failedConversion{time.Now(), err})
}

// recentFailure returns the error of a conversion that has failed within failedConversionPause, or nil.
func (c *conversions) recentFailure(group uint16) error {
	found, _ := c.failures.Load(group)
	failure, ok := found.(failedConversion)
	if !ok || time.Since(failure.at) > failedConversionPause {
		return nil
	}
	return fmt.Errorf("its owner keeps it for up to %v after a failed conversion: %w", failedConversionPause, failure.err)
}

// conversionTurn is the claim of one log group to the turn. It belongs to one goroutine.
type conversionTurn struct {
	of     *conversions
	isHeld bool
}

// errUnservedFirst ends a take that would delay a log group which no node serves. It is no fault of the node.
var errUnservedFirst = fmt.Errorf("%w: a log group that no node serves is converted first", host.ErrFenced)

// takeServed waits for the turn of a log group that its owner still serves. It gives way to those that none serves.
func (t *conversionTurn) takeServed(ctx context.Context) error {
	if err := t.take(ctx); err != nil {
		return err
	}
	if t.of.unserved.Load() > 0 {
		t.release()
		return errUnservedFirst
	}
	return nil
}

// takeUnserved waits for the turn of a log group whose log this node has acquired.
func (t *conversionTurn) takeUnserved(ctx context.Context) error {
	t.of.unserved.Add(1)
	defer t.of.unserved.Add(-1)
	return t.take(ctx)
}

// take waits for the turn, unless the log group has it.
func (t *conversionTurn) take(ctx context.Context) error {
	if t.isHeld {
		return nil
	}
	select {
	case t.of.turn <- struct{}{}:
		t.isHeld = true
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *conversionTurn) release() {
	if t.isHeld {
		t.isHeld = false
		<-t.of.turn
	}
}
