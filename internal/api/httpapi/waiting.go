package httpapi

import (
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var waitingFilters = []string{"kind", "key", "for", "find", "since", "until"}

func waitingRoutes() []route {
	item := pathParameter("item", object{"type": "string", "pattern": `^[1-9][0-9]{0,17}(\.[1-9][0-9]{0,8})?$`})
	return []route{
		list(operations.ListWaiting, "kind", "List accepted messages and activities that have not taken effect, the oldest first", "WaitingPage",
			listWaiting, waitingFilters, pageFilters),
		{row: operations.EndItem, label: RouteOperator,
			summary: "End a waiting message or an activity; it becomes a dead letter, or its caller gets an error",
			need:    needOperate, takes: []object{item}, gives: done, serve: endItem},
	}
}

// listWaiting, unlike other lists, begins with the oldest.
func listWaiting(c call, q msg.Survey) (any, *msg.Error) {
	q.Descending = q.Descending && c.values.Has("order")
	return c.survey.Waiting(c.r.Context(), q)
}

func endItem(c call) (any, *msg.Error) {
	shared, _ := c.bulkRequest(msg.SubjectWaiting, msg.OperationEnd) // only parameters can be wrong
	return nil, c.survey.EndItem(c.r.Context(), msg.Ref{Kind: c.path.text(0), Key: c.path.text(1)}, c.path.text(2), shared.Marks)
}

// obstacleWords returns the words of the parameter for, with their obstacles. A partition does not know which
// attempts wait for a worker.
func obstacleWords() map[string]uint32 {
	words := map[string]uint32{}
	for o := msg.ObstacleRuns; o <= msg.ObstacleHeld; o++ {
		if o != msg.ObstacleWorker {
			words[o.String()] = 1 << o
		}
	}
	return words
}
