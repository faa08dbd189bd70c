package survey

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// DryRun is Act without effects: it sends only reads, so no node can take it for the action. It counts the rows
// of any action. It also reports the runs that would refuse it, and the steps that a restart would repeat.
func (r *Reader) DryRun(ctx context.Context, q Targets, shared msg.Request) (result *answer.Bulk, err *msg.Error) {
	q.WithDoubts = shared.Operation == msg.OperationErase
	q.selectsRefused = shared.Operation == msg.OperationRestart // the action may have further options, such as force
	predict := func(row *msg.Row) (answer.Bulk, *msg.Error) {
		switch shared.Operation {
		case msg.OperationPause, msg.OperationResume, msg.OperationAccept, msg.OperationCancel, msg.OperationTerminate:
			if q.Subject == msg.SubjectRuns {
				return answer.Bulk{}, r.refusal(ctx, row, shared.Operation)
			}
		case msg.OperationSetEdition:
			return answer.Bulk{}, r.actOn(ctx, row, q, msg.Request{Operation: msg.OperationTryEdition, Version: shared.Version})
		case msg.OperationRetryStep:
			if tasks, err := r.pausing(ctx, row, q.Cause); len(tasks) == 0 {
				return answer.Bulk{Skipped: 1}, err
			}
		}
		return answer.Bulk{}, nil
	}

	switch shared.Operation {
	case msg.OperationRestart:
		result, err = r.childrenFirst(ctx, q, &shared, func(row *msg.Row, children []msg.Ref) (answer.Bulk, *msg.Error) {
			return translate.DryRestart(ctx, r.config.Door, row.Ref, &shared, children)
		})
	case msg.OperationErase:
		var rows []msg.Row
		if rows, result, err = r.selectRows(ctx, q); err == nil && q.Selects {
			result.Selection = selectionOf(each(rows, func(row *msg.Row) *msg.Place { return &row.Place }))
		}
	default:
		result, err = r.eachRow(ctx, q, predict)
	}
	if err == nil {
		result.DryRun = true
		result.AsOf = timeOf(min(q.Until, msg.TimeOf(r.config.Now())))
	}
	return result, err
}

// refusal predicts the error of an operation that needs an open run. It follows runningWorkflow of package engine.
func (r *Reader) refusal(ctx context.Context, row *msg.Row, operation msg.Operation) *msg.Error {
	now, err := r.reread(ctx, row)
	if err != nil {
		return err
	}

	w := now.Workflow
	cancels := operation == msg.OperationCancel
	terminates := operation == msg.OperationTerminate
	switch {
	case cancels && (w.Status == msg.WorkflowCancelled || !w.NextCaller.IsZero()):
	case terminates && w.Status == msg.WorkflowTerminated:
	case operation == msg.OperationResume && now.Parked != nil:
	case w.HandedOver() && (w.Status.Ended() || (!cancels && !terminates)):
		return msg.Errorf(msg.CodeConflict, "%s has ended with a tail call: ask %s instead", row.Ref, w.Next)
	case w.Status.Ended():
		return msg.Errorf(msg.CodeConflict, "%s has ended; it is %s", row.Ref, w.Status)
	}
	return nil
}
