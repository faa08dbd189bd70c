package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func editionParameter() object {
	to := queryParameter("to", object{"type": "integer", "minimum": 1, "maximum": int(msg.LastEdition)})
	return described(required(to), "The edition in which the run continues, if its journal replays there")
}

// parseEdition parses editionParameter into a request, if that sets an edition.
func parseEdition(values url.Values, request *msg.Request) *msg.Error {
	if request.Operation != msg.OperationSetEdition {
		return nil
	}
	number, err := strconv.ParseUint(values.Get("to"), 10, 31)
	if err != nil || number == 0 {
		return queryError("to", values.Get("to"), "want an edition from 1 to %d", int(msg.LastEdition))
	}
	request.Version = msg.Index(number)
	return nil
}

func setEditionRoute() route {
	return route{row: operations.SetEdition, summary: "Continue an open run in another edition",
		label: RouteControl, need: needOperate, takes: []object{editionParameter(), dryRunParameter, reasonHeader},
		gives: runAccepted, or: returns("The result of a dry run", "Bulk"), serve: timed(setEdition)}
}

func setEdition(ctx context.Context, c call) (any, *msg.Error) {
	request, badOption := c.bulkRequest(msg.SubjectRuns, msg.OperationSetEdition)
	dry, badDry := boolean(c.values, "dry_run")
	if err := cmp.Or(badOption, badDry, parseEdition(c.values, &request)); err != nil {
		return nil, err
	}
	request.Target = msg.Ref{Kind: c.path.text(0), Key: c.path.text(1)}
	if dry {
		request.Operation = msg.OperationTryEdition
	}
	if err := c.door.Do(ctx, &request).Err; err != nil {
		return nil, err
	}
	if dry {
		return written(c.answerWith(http.StatusOK, answer.Bulk{Matched: 1, DryRun: true, Failures: []answer.BulkFailure{}}, nil)), nil
	}
	return written(writeAnswer(c.w, c.route.gives.status, new(translate.Result))), nil
}
