package viewsink

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file lets the consumers of a topic keep the earlier rows of refused changes.

// CompleteExcept implements Target.
func (to events) CompleteExcept(ctx context.Context, spared []Row) error {
	if len(spared) == 0 {
		return to.Complete(ctx)
	}
	var keys []string
	for _, row := range spared {
		keys = append(keys, row.ID())
	}
	return to.publish(ctx, []topic.Event{to.event(typeComplete, "complete", 0, jsonOf(map[string][]string{"kept": keys}))})
}

// orderedEvents sends the deletions of moves only after the broker has taken their new rows. In one write, a broker
// may take the records behind one that it refuses.
type orderedEvents struct{ events }

// Write implements Target.
func (to orderedEvents) Write(ctx context.Context, b *Batch) (_ string, refusal error) {
	end := len(b.Rows)
	for _, deletions := range []bool{false, true} {
		part := *b
		part.Rows = slices.DeleteFunc(slices.Clone(b.Rows[:end]), func(r Row) bool { return (r.Move != "" && r.Value == nil) != deletions })
		_, err := to.events.Write(ctx, &part)
		if refused, ok := errors.AsType[*broker.RefusedError](err); ok {
			end = slices.IndexFunc(b.Rows, func(r Row) bool { return r.Key == part.Rows[refused.Index].Key })
			refusal = &broker.RefusedError{Index: end, Cause: refused.Cause}
		} else if err != nil {
			return "", err
		}
	}
	return b.Last, refusal
}
