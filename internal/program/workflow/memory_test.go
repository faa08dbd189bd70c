package workflow_test

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// TestOutcomeIsUsedAgainOnceItIsRecorded runs two turns. The second one names the first as
// the last one with a record, or it does not. Under the tag invariants, the old outcome
// contains a fault in place of new steps, so that a late reader fails.
func TestOutcomeIsUsedAgainOnceItIsRecorded(t *testing.T) {
	for _, recorded := range []bool{true, false} {
		s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			return get(x, activity(x, "first")) + get(x, activity(x, "second")), nil
		})
		e := s.engine()
		first := e.Next(e.Start("w", "1", ""))
		old := s.Turn(context.Background(), first)
		next := *first
		next.Run++
		next.State.Fields = &length{1}
		next.Deliveries = []msg.Delivery{{Kind: msg.DeliveryOutcome, Step: 1, Payload: text("FIRST")}}
		if next.Previous = first.Run; !recorded {
			next.Previous = first.Run + 7
		}
		o := s.Turn(context.Background(), &next)
		switch {
		case !recorded:
			if o == old || old.Run != first.Run || len(old.Steps) != 1 {
				t.Errorf("got %+v, want the outcome without a record unchanged", old)
			}
		case invariant.Enabled:
			if o == old || old.Run != 0 || old.Fault == "" {
				t.Errorf("got %+v, want a fault in the recorded outcome", old)
			}
		case o != old || o.Run != next.Run || len(o.Steps) != 1 || len(o.Tasks) != 1:
			t.Errorf("got %+v, want the new outcome in the memory of the recorded one", o)
		}
	}
}
