package translate

import (
	"cmp"
	"context"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Parsed is a request that has come over the network: a client.Request, and the parts
// that have no place in one.
type Parsed struct {
	client.Request
	Session       msg.SessionID
	SessionNumber uint64
	Traceparent   string
	Caller        string        // the name of the client, if it has logged in
	Holder        msg.Holder    // of ReleaseLock; zero means all holders
	WaitMax       time.Duration // for an end or a change; after it the answer shows the current state
	Journal       bool          // a history includes the entries in their stored form
	Lasting       bool          // see msg.Request
	Remote        bool          // another application sends it
	Start         string        // of Cancel: the idempotency key of the start that must own the run; it needs Remote
	Place         string        // of Start: its place among the starts of its sender; it needs Remote
	Lossless      bool          // see msg.Request; it needs Remote
	Restarted     bool          // of Start: a restart has started the child over; it needs Remote
	AgeSeconds    uint32        // see crossing.Marks; it needs Remote
	UntilEnd      bool          // likewise

	// The preconditions of an operator's request. 0 means none.
	PresentRun     msg.Index
	PresentVersion msg.Index // see msg.Request.Version

	ExactFor func(kind, handler string) bool // selects inputs that are exact without Exact; may be nil
}

// IsExact reports whether the request refuses unknown fields in the input of a handler.
func (p *Parsed) IsExact(kind, handler string) bool {
	return p.Exact || (p.ExactFor != nil && p.ExactFor(kind, handler))
}

// Result is the answer to a Parsed request, with the facts that decide its status. The
// caller must not modify the body; see Answer.
type Result struct {
	Body        []byte
	ContentType string // empty if the request has no result
	Found       bool   // the target exists
	Ended       bool   // the target is a run that has ended
	Version     uint64 // of a watched target
}

// Exchange translates a request, sends it to the Door, and renders the reply. It does not
// repeat a request that has failed.
func Exchange(ctx context.Context, d Door, p *Parsed, now func() time.Time) (Result, *msg.Error) {
	if carryOut := procedureOf(p.Operation); carryOut != nil {
		own := *p // otherwise the request of every caller would move to the heap
		answered, err := carryOut(ctx, d, sendingTo(d), &own, now)
		return Result{Body: answered.Body, ContentType: answered.ContentType}, err
	}

	request, err := p.translate(now)
	if err != nil {
		return Result{}, err
	}
	asked := *request // the Door owns the original
	var reply msg.Reply
	switch {
	case p.waits():
		reply = doAndWait(ctx, d, request, p.WaitMax, now)
	case request.Operation == msg.OperationRestart:
		reply = Restart(ctx, d, request)
	default:
		reply = do(ctx, d, request)
	}
	if reply.Err != nil {
		MarkFinal(d, &asked, &reply)
	}
	answered, err := render(ctx, d, &p.Request, &asked, &reply, p.Journal)
	result := Result{
		Body: answered.Body, ContentType: answered.ContentType,
		Found: reply.Found, Ended: hasEnded(&reply), Version: uint64(reply.Version),
	}
	if err == nil && p.awaitsEnd(d, &asked) {
		return awaitEnd(ctx, d, p, now, reply.Invocation, result)
	}
	return result, err
}

// Steps is Exchange for a History request whose answer is a page of steps: the last ones
// before a step, where 0 stands for the end.
func Steps(ctx context.Context, d Door, p *Parsed, now func() time.Time, before uint64) (*stepPage, *msg.Error) {
	request, err := p.translate(now)
	if err != nil {
		return nil, err
	}
	target := request.Target
	reply := do(ctx, d, request)
	if reply.Err != nil {
		return nil, reply.Err
	}
	return stepsOf(withHistory(ctx, target), d, target, &reply, before, cmp.Or(p.Limit, ListLimitDefault), before == 0)
}

// CallHidden is Exchange for a call of a hidden kind. The input and the output are in the
// encoding of its handler.
func CallHidden(ctx context.Context, d Door, p *Parsed, now func() time.Time, input msg.Payload) ([]byte, *msg.Error) {
	request, err := p.translate(now)
	if err != nil {
		return nil, err
	}
	request.Hidden, request.Payload = true, input
	asked := *request // the Door owns the original
	reply := do(ctx, d, request)
	if reply.Err != nil {
		MarkFinal(d, &asked, &reply)
	}
	return reply.Payload.Body, reply.Err
}

func (p *Parsed) translate(now func() time.Time) (*msg.Request, *msg.Error) {
	request := new(msg.Request)
	if err := Translate(request, &p.Request, now); err != nil {
		return nil, err
	}
	request.Identity.Session = p.Session
	request.Identity.SessionNumber = p.SessionNumber
	request.Traceparent = p.Traceparent
	request.Lasting = p.Lasting
	request.Exact = p.IsExact(request.Target.Kind, request.Handler)
	request.Holder.Run = cmp.Or(request.Holder.Run, p.PresentRun)
	request.Version = cmp.Or(request.Version, p.PresentVersion)
	if p.Operation == ReleaseLock {
		request.Holder = p.Holder
	}
	SetCaller(request, p.Caller)
	if p.Remote {
		return request, p.setRemote(request)
	}
	return request, nil
}

// waits reports whether the deadline of a request ends only its wait for an end or a change.
func (p *Parsed) waits() bool {
	switch p.Operation {
	case client.Describe, client.Result, client.Next, client.NextOfRun, client.NextProgress:
		return true
	}
	return p.Operation == client.Start && p.Wait
}

// do gives a request to the Door and waits for the reply until the request's deadline.
func do(ctx context.Context, d Door, request *msg.Request) msg.Reply {
	if request.Deadline == 0 {
		return d.Do(ctx, request)
	}
	ctx, cancel := context.WithDeadline(ctx, request.Deadline.Std().Add(-ClockOffset(d)))
	defer cancel()
	return d.Do(ctx, request)
}

// doAndWait waits for the end of a run or invocation, or for a change, but not longer than
// wait and the request's deadline. Then the reply shows the current state.
func doAndWait(ctx context.Context, d Door, request *msg.Request, wait time.Duration, now func() time.Time) msg.Reply {
	asked := wait
	if request.Deadline != 0 {
		wait = min(wait, request.Deadline.Std().Sub(now()))
	}
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	send := func(ctx context.Context, r *msg.Request) msg.Reply {
		copied := *r
		return do(ctx, d, &copied)
	}
	if isStart(request) {
		return startAndWait(ctx, waiting, d, send, request, wait < asked)
	}
	request.Deadline, request.Wait = 0, false // after the deadline, the reply still shows the current state
	if waiting.Err() != nil {
		return do(ctx, d, request)
	}
	return await(ctx, waiting, send, request)
}
