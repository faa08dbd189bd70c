package translate

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/courier"
)

// This file names the data that erased instances have given to other applications, or are about to (docs/adr/0230).

// leaveRemote names the runs for which erased deputies have stood, and the stored requests of some instances. It
// follows leaveSent, because a request moves from an inbox to a ferry, and from there to the dead letters.
func (e *Eraser) leaveRemote(ctx context.Context, list []*erased) {
	kinds := e.Door.Describe().Kinds
	if !slices.ContainsFunc(kinds, func(k msg.Kind) bool { return k.Remote != nil }) {
		return
	}

	e.leaveForgottenDeputies(kinds, list)

	senders := map[msg.Ref]bool{}
	for _, x := range list {
		if *x.err != nil {
			continue
		}
		senders[x.Ref] = true
		if k := kindNamed(kinds, x.Ref.Kind); k != nil && k.IsDeputy() {
			e.leave(answer.Left{Type: answer.LeftRemote, Kind: msg.WorkflowOfDeputy(k.Name), Key: x.Ref.Key,
				Remedy: fmt.Sprintf("application %s has this run, and continues it while it is open: erase it there", k.Remote.Name)})
		}
	}

	for n := range kinds {
		to := kinds[n].Remote
		if to == nil || kinds[n].IsDeputy() || len(senders) == 0 {
			continue
		}
		if e.leaveRequests(ctx, to, senders) != nil || e.leaveFailedRequests(ctx, to, senders) != nil {
			e.leave(leftAnywhere(answer.LeftWaiting, fmt.Sprintf("the search for requests to application %s has not ended: "+
				"erase again, or look with holdfast waiting --kind %s", to.Name, to.FerryKind())))
		}
	}
}

// leaveForgottenDeputies names each remote workflow if a run of the family was gone before this attempt. Its journal
// had the only names of its children, and the answer that listed them may have been lost.
func (e *Eraser) leaveForgottenDeputies(kinds []msg.Kind, list []*erased) {
	hidesChildren := func(x *erased) bool {
		k := kindNamed(kinds, x.Ref.Kind)
		isDeputy := k != nil && k.IsDeputy() // It has no children here, and is listed by its id.
		return (x.removed || x.isGone) && !isDeputy
	}
	isIncomplete := e.ended || slices.ContainsFunc(list, hidesChildren)
	if !e.Children || !isIncomplete {
		return
	}

	for n := range kinds {
		if k := &kinds[n]; k.IsDeputy() {
			e.leave(answer.Left{Type: answer.LeftRemote, Kind: msg.WorkflowOfDeputy(k.Name), Key: "*",
				Remedy: fmt.Sprintf("a run was already gone, and the ids of its children with it: if one ran in application %s, erase it there", k.Remote.Name)})
		}
	}
}

// leaveRequests names the ferries that have requests of some senders.
func (e *Eraser) leaveRequests(ctx context.Context, to *msg.Remote, senders map[msg.Ref]bool) *msg.Error {
	const remedy = "a request from the erased %s to %s waits for application %s, and will be delivered: erase it there afterwards, " +
		"or end it with holdfast waiting end, which reaches the requests of this key one by one, and discard its dead letter if it gets one"

	note := func(f *msg.Findings) *msg.Error {
		for _, row := range f.Rows {
			left := answer.Left{Type: answer.LeftWaiting, Kind: row.Ref.Kind, Key: row.Ref.Key}
			if row.State == nil {
				left.Remedy = "the requests of this key to application " + to.Name + " are too large for a search: erase again when they are answered"
				e.leave(left)
				continue
			}
			courier.EachRequest(row.State.Fields, func(r courier.Request) {
				if senders[r.Sender] {
					left.Remedy = fmt.Sprintf(remedy, r.Sender, r.Target, to.Name)
					e.leave(left)
				}
			})
		}
		return nil
	}

	for _, q := range courier.SurveysOfFerries(to, msg.DepthAll) {
		if err := eachSlice(ctx, e.Door, q, note); err != nil {
			return err
		}
	}
	return nil
}

// leaveFailedRequests names the dead letters of some senders' requests. A ferry has made them, so leaveSent misses them.
func (e *Eraser) leaveFailedRequests(ctx context.Context, to *msg.Remote, senders map[msg.Ref]bool) *msg.Error {
	q := msg.Survey{Subject: msg.SubjectDeadLetters, Depth: msg.DepthAll, Kind: to.FerryKind()}
	return eachSlice(ctx, e.Door, q, func(f *msg.Findings) *msg.Error {
		for _, row := range f.Rows {
			letter := row.DeadLetter
			if r, ok := courier.ReadRequest(letter.Message.Payload.Body); ok && senders[r.Sender] && letter.Message.Sender == row.Ref {
				e.leave(answer.Left{Type: answer.LeftDeadLetter, Kind: row.Ref.Kind, Key: row.Ref.Key, Remedy: fmt.Sprintf(
					"a message from the erased %s to %s has failed in application %s: discard it with holdfast dead-letters discard %s", r.Sender, r.Target, to.Name, letter.ID)})
			}
		}
		return nil
	})
}
