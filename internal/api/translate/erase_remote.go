package translate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/courier"
)

// This file names the data that erased instances have given to other applications, or are about to
// (docs/design/calls-between-applications.md#the-calling-side).

// remoteSearch has its own list, so that no other leftover displaces the id of a remote run.
type remoteSearch struct {
	e      *Eraser
	left   []answer.Left
	isFull bool // an entry did not fit
}

// applications returns the other applications that the program calls.
func (e *Eraser) applications() (list []*msg.Remote) {
	kinds := e.Door.Describe().Kinds
	for n := range kinds {
		if k := &kinds[n]; k.Remote != nil && !k.IsRemoteChild() {
			list = append(list, k.Remote)
		}
	}
	return list
}

// leaveRemote names the runs for which erased remote children have stood, the stored requests of some instances, and the
// runs whose children are unknown. It follows leaveSent, because a request moves from an inbox to a remote outbox, and from
// there to the dead letters.
func (e *Eraser) leaveRemote(ctx context.Context, list []*erased) {
	// An instance whose erasure has failed after its stop counts too. It may have been removed, and then no attribute selects it again.
	list = slices.DeleteFunc(slices.Clone(list), func(x *erased) bool { return *x.err != nil && !e.stopped[x.Ref] && !x.isRecalled })
	if len(e.callees) == 0 || len(list) == 0 {
		return
	}

	s := &remoteSearch{e: e}
	kinds := e.Door.Describe().Kinds
	senders := map[msg.Ref]bool{}
	var forgetful []msg.Ref
	for _, x := range list {
		senders[x.Ref] = true
		if k := kindNamed(kinds, x.Ref.Kind); k != nil && k.IsRemoteChild() {
			s.leaveRun(x, k.Remote)
		} else if mayBeWorkflow(kinds, x.Ref.Kind) && e.missesChildren(x) {
			forgetful = append(forgetful, x.Ref)
		}
	}

	var names []string
	for _, to := range e.callees {
		names = append(names, to.Name)
		if s.leaveRequests(ctx, to, senders) != nil || s.leaveFailedRequests(ctx, to, senders) != nil {
			s.leave(answer.Left{Type: answer.LeftWaiting, Kind: to.RemoteOutboxKind(), Key: "*", Remedy: fmt.Sprintf("the search for requests "+
				"to application %s has not ended: erase the ids again, or look with holdfast waiting --kind %s", to.Name, to.RemoteOutboxKind())})
		}
	}

	search := fmt.Sprintf("look for the customer's data with holdfast workflows --find, both in application %s and here, "+
		"where copies of its runs stay, and for requests to it with holdfast waiting and holdfast dead-letters", strings.Join(names, " or "))
	for _, run := range forgetful {
		s.leave(leftAnywhere(answer.LeftRemote, fmt.Sprintf("%s has no complete history here, so any children are unknown: "+
			"unless the id is wrong or an earlier erasure has listed them, %s", run, search)))
	}
	if s.isFull {
		s.left = append(s.left, leftAnywhere(answer.LeftRemote, "the list is full, and more is left: "+search))
	}
	e.Left = append(e.Left, s.left...)
}

// leaveRun names the run for which a remote child has stood. The id may be another customer's, and an erasure cannot be
// undone, so the remedy claims no more than is known.
func (s *remoteSearch) leaveRun(remoteChild *erased, in *msg.Remote) {
	if s.e.wasRefused(remoteChild) && remoteChild.relation != msg.RelationStarted { // An earlier round of Tail may have started it.
		return
	}

	left := answer.Left{Type: answer.LeftRemote, Kind: msg.WorkflowOfRemoteChild(remoteChild.Ref.Kind), Key: remoteChild.Ref.Key}
	switch remoteChild.relation {
	case msg.RelationStarted:
		left.Remedy = fmt.Sprintf("application %s has this run: erase it there", in.Name)
	case msg.RelationJoined:
		left.Type = answer.LeftSpared
		left.Remedy = fmt.Sprintf("this run of application %s was only joined, so it may belong to someone else; if not, erase it there", in.Name)
	default:
		left.Remedy = fmt.Sprintf("application %s may have this run, and continues it while it is open: "+
			"check there that it is the customer's, and then erase it", in.Name)
	}
	s.leave(left)
}

// missesChildren reports whether a run may have had children that the erasure should follow, and cannot name.
func (e *Eraser) missesChildren(x *erased) bool {
	if !e.Children {
		return false
	}

	// A repeat with the same identity reads no journal. Without a family, it has only the result of the attempt that did.
	if (x.removed || e.ended) && !x.isRecalled {
		return e.Result.Children > 0 || !e.Result.Found
	}
	return x.lacksJournal
}

// leave notes a leftover once, or that it does not fit.
func (s *remoteSearch) leave(l answer.Left) {
	if s.isFull || slices.Contains(s.left, l) {
		return
	}
	s.isFull = len(s.left) == msg.DoubtsMax
	if !s.isFull {
		s.left = append(s.left, l)
	}
}

// leaveRequests names the remote outboxes that have requests of some senders.
func (s *remoteSearch) leaveRequests(ctx context.Context, to *msg.Remote, senders map[msg.Ref]bool) *msg.Error {
	const remedy = "a request from the erased %s to %s waits for application %s, and may still be delivered: erase it there afterwards, " +
		"or end it with holdfast waiting end, which reaches the requests of this key one by one, and discard its dead letter if it gets one"

	note := func(f *msg.Findings) *msg.Error {
		for _, row := range f.Rows {
			left := answer.Left{Type: answer.LeftWaiting, Kind: row.Ref.Kind, Key: row.Ref.Key}
			if row.State == nil {
				left.Remedy = "the requests of this key to application " + to.Name + " are too large for a search: erase again when they are answered"
				s.leave(left)
				continue
			}
			courier.EachRequest(row.State.Fields, func(r courier.Request) {
				if senders[r.Sender] {
					left.Remedy = fmt.Sprintf(remedy, r.Sender, r.Target, to.Name)
					s.leave(left)
				}
			})
		}
		return nil
	}

	for _, q := range courier.SurveysOfRemoteOutboxes(to, msg.DepthAll) {
		if err := eachSlice(ctx, s.e.Door, q, note); err != nil {
			return err
		}
	}
	return nil
}

// leaveFailedRequests names the dead letters of some senders' requests. A remote outbox has made them, so leaveSent misses them.
func (s *remoteSearch) leaveFailedRequests(ctx context.Context, to *msg.Remote, senders map[msg.Ref]bool) *msg.Error {
	q := msg.Survey{Subject: msg.SubjectDeadLetters, Depth: msg.DepthAll, Kind: to.RemoteOutboxKind()}
	return eachSlice(ctx, s.e.Door, q, func(f *msg.Findings) *msg.Error {
		for _, row := range f.Rows {
			letter := row.DeadLetter
			if r, ok := courier.ReadRequest(letter.Message.Payload.Body); ok && senders[r.Sender] && letter.Message.Sender == row.Ref {
				s.leave(answer.Left{Type: answer.LeftDeadLetter, Kind: row.Ref.Kind, Key: row.Ref.Key, Remedy: fmt.Sprintf(
					"a message from the erased %s to %s has failed in application %s: discard it with holdfast dead-letters discard %s", r.Sender, r.Target, to.Name, letter.ID)})
			}
		}
		return nil
	})
}
