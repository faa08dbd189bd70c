package pool

import (
	"github.com/holdfast-io/holdfast/internal/frontend/remote/place"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file answers the requests that need the table of a log group's owner. A process that only calls
// may not reach that owner, so its node relays them (docs/design/kar.md#one-node-is-enough-for-a-process-that-only-calls).

// relaysFor reports whether a Hello begins a session in which this node stands for the whole cluster. A
// connection through another address gives way to one that the session has, or each would keep replacing the other.
func (p *Pool) relaysFor(h *remote.Hello) bool {
	if !p.inCluster() || !h.OnlyCalls {
		return false
	}
	known := p.table.Find(h.Session)
	if known == nil || sessionOf(known).conn.Load() == nil {
		return true
	}
	return h.Address == p.view.Self || h.Address == known.Hello.Address
}

// AnswerAsOwner answers a request with the result of a function, which may wait. If the request has a token,
// the function runs at the owner of its log group. Kind tells that node which frontend to ask.
func (s *Session) AnswerAsOwner(kind string, r *remote.Request, answer func(*remote.Request) *remote.Answer) {
	if r.Token != 0 && s.inCluster && s.onlyCalls {
		s.Forward(r, s.pool.requestOfOwner(kind, r), false)
		return
	}
	go func() {
		if a, owned := s.pool.asOwner(r, answer); owned { // otherwise the process repeats the request at the next owner
			s.Answer(r, a)
		}
	}()
}

// requestOfOwner returns a request that the owner of the log group of r.Token gives to AnswerRelayed.
func (p *Pool) requestOfOwner(kind string, r *remote.Request) *msg.Request {
	p.mu.Lock()
	first := msg.Partition(remote.GroupOf(r.Token, p.groupCount())) // a log group has the number of its first partition
	p.mu.Unlock()
	return &msg.Request{
		Operation: msg.OperationFrontend,
		Target:    msg.Ref{Kind: kind, Key: r.Target.App},
		Survey:    &msg.Survey{Partition: first},
		Payload:   msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, r)},
	}
}

// AnswerRelayed answers a request that AnswerAsOwner has relayed. It does not wait.
func (p *Pool) AnswerRelayed(q *msg.Request, w msg.Waiter, answer func(*remote.Request) *remote.Answer) {
	r := new(remote.Request)
	if err := codec.Decode("Request", q.Payload.Body, r); err != nil {
		w.Answer(msg.Reply{Err: msg.Invalid("%v", err)})
		return
	}
	go func() {
		a, owned := p.asOwner(r, answer)
		if !owned { // the relaying node repeats the request
			w.Answer(msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the log group has moved")})
			return
		}
		w.Answer(msg.Reply{Payload: msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, bounded(a))}})
	}()
}

// asOwner calls answer, and reports whether this server has owned the request's log group all the while.
func (p *Pool) asOwner(r *remote.Request, answer func(*remote.Request) *remote.Answer) (_ *remote.Answer, owned bool) {
	group := func() *place.Group {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.table.GroupOf(r.Token)
	}
	before := group()
	a := answer(r)
	return a, r.Token == 0 || (before != nil && before == group())
}
