package survey

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// ResumeOn is Act, or with dry DryRun, for invocations that resume on a deployment.
func (r *Reader) ResumeOn(ctx context.Context, q Targets, shared msg.Request, resume translate.Resumer, deployment string, dry bool) (*answer.Bulk, *msg.Error) {
	done := answer.Bulk{}
	if !dry {
		done.Done = 1
		defer r.census.stale.Store(true)
		defer r.partialCensus.stale.Store(true)
	}
	result, err := r.eachRow(ctx, q, func(row *msg.Row) (answer.Bulk, *msg.Error) {
		now, err := r.reread(ctx, row)
		if err != nil {
			return answer.Bulk{}, err
		}
		request := shared
		request.Target = row.Ref
		request.Holder.Run = now.Workflow.Run
		return done, resume(ctx, request, deployment, dry)
	})
	if err == nil && dry {
		result.DryRun = true
		result.AsOf = timeOf(min(q.Until, msg.TimeOf(r.config.Now())))
	}
	return result, err
}
