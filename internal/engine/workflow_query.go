package engine

import (
	"math"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets the last turn of a pass answer the queries that group.putsOff has kept waiting. Afterwards the
// journal of the pass is gone, so they cannot get turns of their own.

// waitingQueries returns the queries that no undelivered input precedes, or nil.
func (g *group) waitingQueries() *msg.WaitingQueries {
	var list msg.WaitingQueries
	queue := &g.i.live.queue
	for n := range min(queue.Len(), groupMax) {
		in := *queue.At(n)
		if in.mode() != msg.ModeQuery {
			break
		}
		list = append(list, msg.WaitingQuery{Message: *in.message, Order: in.order, PassedBy: int(in.passedBy) + g.signalsAfter(in)})
	}
	if list == nil || g.i.carries() {
		return nil
	}
	return new(list)
}

// signalsAfter counts the signals of the turn that have passed a query.
func (g *group) signalsAfter(query *input) (count int) {
	for _, in := range g.inputs {
		if in.mode() == msg.ModeSignal && in.order > query.order {
			count++
		}
	}
	return count
}

// settleQueries replies to the queries that the turn has answered. It follows the turn's record, for which the replies wait.
func (g *group) settleQueries(ended bool) {
	queue := &g.i.live.queue
	place := 0
	for _, q := range *g.turn.Queries {
		if place == queue.Len() || (*queue.At(place)).order != q.Order { // it was refused during the turn
			continue
		}
		in := *queue.At(place)
		switch {
		case q.Answer != nil:
			g.p.endRun(g.p.queues.remove(g.i, place), q.Answer)
			continue
		case ended: // the next pass gets only some of those signals
			in.passedBy = 0
		default:
			in.passedBy = uint8(min(q.PassedBy, math.MaxUint8))
		}
		place++
	}
}
