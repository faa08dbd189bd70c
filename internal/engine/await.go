package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file tells other applications how their starts have ended. It writes nothing. See docs/adr/0231.

// await replies with the ends of the starts that are not pending. If all are pending, a request with Wait gets an empty
// reply when one of them may have ended. Its sender then asks again, so that the rows for that end are loaded first.
func (q request) await() {
	var reply msg.Reply
	var seen msg.Index
	var pending []msg.Starter
	bytes := 0
	for _, named := range q.Starts {
		run := msg.Ref{Kind: q.Target.Kind, Key: named.ID}
		start := identityOfStart(run, named.Key)
		end, index, hasEnded := q.p.endOfStart(run, start)
		if !hasEnded {
			pending = append(pending, starterOfStart(start.ID))
			continue
		}

		end.ID, end.Key = named.ID, named.Key
		reply.AddEnd(end)
		seen = max(seen, index)
		bytes += end.Size()
		if bytes >= msg.EndsBytesMax {
			break
		}
	}

	if reply.HasEnds() || !q.Wait {
		q.reply(seen, reply)
		return
	}
	if err := q.p.awaited.Add(q.waiter, pending); err != nil {
		q.refuse(err)
	}
}

// endOfStart returns the outcome of a start without its name, and the index of the record that it depends on.
func (p *Partition) endOfStart(run msg.Ref, start answers.Identity) (end msg.StartEnd, index msg.Index, hasEnded bool) {
	known := p.answers.Find(start)
	if known != nil && known.Pending() {
		return end, 0, false
	}
	if known != nil {
		end = msg.StartEnd{Known: true, Output: known.Payload, Err: known.Err}
		index = known.Index
	}

	i := p.findInstance(run)
	if i != nil {
		end.Own = i.isOwnedBy(start)
		index = max(index, i.index)
		if w := i.workflow(); known != nil && known.OldChild && w != nil {
			end.OldSentAt = w.FarSentAt
		}
	}
	if known != nil {
		return end, index, true
	}

	// The answer has expired, or never existed.
	own := i.latestRunOf(start)
	switch {
	case own == nil:
		return msg.StartEnd{}, p.index, true
	case !own.Status.Ended():
		return end, 0, false
	}
	end.Known = true
	end.Output, end.Err = own.Output, own.Err
	if i.kind.isWorkflow() && hasNoResult(own, i.kind.handlers[msg.HandlerRun]) {
		end.Err = handedOverTo(run, own.Next)
	}
	return end, index, true
}

// wakeAwaits replies to the requests that wait for a start which a record may have ended.
func (p *Partition) wakeAwaits(r *msg.Record) {
	wake := func(start msg.Starter) {
		for _, w := range p.awaited.Take(start) {
			p.out.reply(w, r.Index, msg.Reply{})
		}
	}

	for n := range r.Answers {
		if a := &r.Answers[n]; a.Status != msg.StatusPending && !a.Idempotency.IsZero() {
			wake(starterOfStart(a.Idempotency))
		}
	}
	if r.Workflow != nil && r.Workflow.Status.Ended() {
		wake(r.Workflow.Starter)
	}
}
