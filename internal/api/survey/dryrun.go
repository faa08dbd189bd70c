package survey

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// DryRun is Act without effects: it sends only reads, so no node can take it for the action. It counts the rows
// of any action. Of a restart, it also reports the refusals and the repeated steps.
func (r *Reader) DryRun(ctx context.Context, q msg.Survey, shared msg.Request) (*answer.Bulk, *msg.Error) {
	result, err := r.eachRow(ctx, q, func(row *msg.Row) (answer.Bulk, *msg.Error) {
		switch shared.Operation {
		case msg.OperationRestart:
			return translate.DryRestart(ctx, r.config.Door, row.Ref, &shared)
		case msg.OperationRetryStep:
			if tasks, err := r.pausing(ctx, row, q.Cause); len(tasks) == 0 {
				return answer.Bulk{Skipped: 1}, err
			}
		}
		return answer.Bulk{}, nil
	})
	if err == nil {
		result.DryRun, result.AsOf = true, timeOf(min(q.Until, msg.TimeOf(r.config.Now())))
	}
	return result, err
}
