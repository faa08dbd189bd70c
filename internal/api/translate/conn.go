package translate

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/base/byname"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Door processes requests.
type Door interface {
	// Do admits a request and returns its reply, or an error when ctx is done; see
	// ingress.Ingress.Do. The Door may change the request, and keep it if the reply has an error.
	// Otherwise the caller may use its memory again.
	Do(ctx context.Context, r *msg.Request) msg.Reply
	// Describe returns the description of the program.
	Describe() program.Description
}

// ConnConfig configures a connection within the process. Only Door is required.
type ConnConfig struct {
	Door     Door
	DoInto   func(context.Context, *msg.Request, *msg.Reply)  // Door.Do without copies of the reply
	Sessions *client.Sessions                                 // for all requests; default sessionPools new pools
	Now      func() time.Time                                 // default time.Now
	Sleep    func(ctx context.Context, d time.Duration) bool  // reports false if ctx ended first; default retry.Sleep
	Jitter   func(below time.Duration) (random time.Duration) // default rand.N

	// WithTimeout ends a wait for starts by the clock of Now; default context.WithTimeout.
	WithTimeout func(context.Context, time.Duration) (context.Context, context.CancelFunc)
}

// NewConn returns a connection to a Door in the same process. It has the same operations,
// answers and retries as a connection over HTTP; see [client.HTTP].
func NewConn(d Door) client.Conn { return NewConnWith(ConnConfig{Door: d}) }

// NewConnWith returns a connection with the given configuration.
func NewConnWith(c ConnConfig) client.Conn {
	var sessions [sessionPools]*client.Sessions
	for n := range sessions {
		if sessions[n] = c.Sessions; c.Sessions == nil {
			sessions[n] = client.NewSessions()
		}
	}
	affinities := map[string]string{}
	for _, k := range c.Door.Describe().Kinds {
		if k.Affinity != "" {
			affinities[k.Name] = k.Affinity
		}
	}
	if c.DoInto == nil {
		c.DoInto = func(ctx context.Context, r *msg.Request, reply *msg.Reply) { *reply = c.Door.Do(ctx, r) }
	}
	if c.WithTimeout == nil {
		c.WithTimeout = context.WithTimeout
	}
	to := &conn{
		door: c.Door, doInto: c.DoInto, sessions: sessions, affinities: affinities, changes: ingress.Changes(c.Door.Describe()),
		names: declaredNames(c.Door.Describe()), withTimeout: c.WithTimeout,
		retry: retry.Policy{Now: c.Now, Sleep: c.Sleep, Jitter: c.Jitter}.WithDefaults(),
	}
	to.views = views.New(to.ask)
	return to
}

// sessionPools is the default number of partitions. A partition remembers an answer for each
// session that it has seen, so a session is used for one partition only. With another number
// of partitions, it reaches several, or a partition has several pools.
const sessionPools = 64

// conn is safe for concurrent use.
type conn struct {
	door       Door
	doInto     func(context.Context, *msg.Request, *msg.Reply)
	sessions   [sessionPools]*client.Sessions
	affinities map[string]string // by kind
	names      byname.Table[string]
	changes    func(*msg.Request) bool
	retry      retry.Policy
	views      *views.Views
	pager      RunPager

	withTimeout timeouts
}

var _ client.Conn = (*conn)(nil)

// Invoke implements client.Conn.
func (c *conn) Invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	c.detach(&r)
	if !r.Deadline.IsZero() { // the caller has it from the machine's clock, and the rest keeps its length, as over HTTP
		r.Deadline = r.Deadline.Add(ClockOffset(c.door)).Round(0)
	}
	if carryOut := procedureOf(r.Operation); carryOut != nil {
		return c.invokeProcedure(ctx, carryOut, r)
	}
	switch o := r.Operation; {
	case o == client.Find, o == client.Count:
		return c.invokeSearch(ctx, r)
	case o != client.Call && feedHandlers[o] != "":
		return c.invokeFeed(ctx, r)
	case o == client.Ask, o == client.AskAgain:
		return c.invokeAsk(ctx, r)
	case o == client.Erase:
		return c.invokeErase(ctx, &Parsed{Request: r})
	case o == client.EraseRuns:
		return c.invokeEraseRuns(ctx, r)
	case o == client.FindRuns:
		return c.invokeFindRuns(ctx, r)
	case ListsByStatus(&r):
		return c.invokeListByStatus(ctx, r)
	case o == client.SQL:
		return client.Reply{}, clientError(msg.Invalid("SQL needs the HTTP interface: connect with client.HTTP"), false)
	case r.Crossing != nil:
		return c.invokeCrossing(ctx, &r)
	}

	t := newTrip()
	defer t.free()
	if err := Translate(&t.request, &r, c.retry.Now); err != nil {
		return client.Reply{}, clientError(err, false)
	}
	t.request.Traceparent = traceOf(ctx)
	var unknown bool
	if r.Wait && isStart(&t.request) {
		t.reply, unknown = c.startAndWait(ctx, &t.request)
	} else {
		unknown = c.sendTrip(ctx, t)
	}
	if t.reply.Err == nil && (t.request.Operation == msg.OperationCall || t.request.Operation == msg.OperationPeek) {
		answered := outputOf(&t.reply)
		answered.Body = cloneBody(answered.Body) // the engine shares it, and the caller may write to it
		return answered, nil
	}
	return c.convertReply(ctx, &r, &t.request, &t.reply, unknown)
}

// startAndWait starts a workflow and waits until its run has ended.
func (c *conn) startAndWait(ctx context.Context, start *msg.Request) (reply msg.Reply, unknown bool) {
	var lastIsUnsent bool // the error may then be that of an earlier request
	send := func(ctx context.Context, r *msg.Request) (reply msg.Reply) {
		reply, unknown = c.send(ctx, r)
		lastIsUnsent = ingress.IsUnsent(reply.Err)
		return reply
	}
	c.retry.Repeat(ctx, func() retry.Result {
		if reply = startAndWait(ctx, ctx, c.door, send, start, true); isOverloaded(reply.Err) {
			return resultOf(reply.Err, start.Deadline)
		}
		return retry.Result{} // send repeats after other errors
	})
	c.noteExpiry(&reply, start.Deadline)
	if reply.Err == nil && reply.Workflow == nil {
		reply.Err = NeverBegun(start.Target)
	}
	return reply, unknown || lastIsUnsent && mayHaveBegun(reply.Err)
}

// send sends a request until it has a final reply. A request that may change something
// has an idempotency key or gets a session. send reports whether the result of such a
// request is unknown.
func (c *conn) send(ctx context.Context, request *msg.Request) (reply msg.Reply, unknown bool) {
	t := newTrip()
	defer t.free()
	t.request = *request
	unknown = c.sendTrip(ctx, t)
	return t.reply, unknown
}

// sendTrip is send for the request and the reply of a trip.
func (c *conn) sendTrip(ctx context.Context, t *trip) (unknown bool) {
	request := &t.request
	if !c.changes(request) {
		c.repeat(ctx, t)
		return false
	}
	if request.Identity.IdempotencyKey != "" {
		request.Lasting = retry.IsLasting(ctx, request.Identity.IdempotencyKey)
		return !c.repeat(ctx, t)
	}
	session := c.takeSession(request)
	known := c.repeat(ctx, t)
	endSession(session, known)
	return !known
}

// takeSession makes a session the identity of a request.
func (c *conn) takeSession(r *msg.Request) *client.Session {
	session := c.sessions[msg.PartitionOf(r.Target, c.affinities[r.Target.Kind], sessionPools)].Take()
	r.Identity.Session, r.Identity.SessionNumber = msg.SessionID(session.ID), session.Number
	return session
}

// endSession frees a session for the next request, if the result of its last one is known.
func endSession(session *client.Session, known bool) {
	if known {
		session.Done()
	} else {
		session.Drop()
	}
}

// ask is send for a request that is safe to repeat without a session.
func (c *conn) ask(ctx context.Context, request *msg.Request) msg.Reply {
	t := newTrip()
	defer t.free()
	t.request = *request
	c.repeat(ctx, t)
	return t.reply
}

// repeat sends a request until it has a final reply. It reports whether the result of the
// request is known.
func (c *conn) repeat(ctx context.Context, t *trip) (known bool) {
	var offset time.Duration // of the clock that the times of the request refer to
	hasTimes := t.request.HasTimes()
	if hasTimes {
		offset = ClockOffset(c.door)
	}
	known = c.retry.Repeat(ctx, func() retry.Result {
		if hasTimes {
			offset = c.followClock(&t.request, offset)
		}
		if t.request.Operation == msg.OperationRestart {
			t.reply = Restart(ctx, c.door, &t.request)
		} else {
			c.doInto(ctx, t.beginAttempt(), &t.reply)
			t.endAttempt()
		}
		if t.reply.Err == nil {
			return retry.Result{}
		}
		MarkFinal(c.door, &t.request, &t.reply)
		return resultOf(failure(t.request.Operation, &t.reply), t.request.Deadline)
	})
	c.noteExpiry(&t.reply, t.request.Deadline)
	return known
}

// followClock converts the times of a request if the offset of the Door's clock has changed, and returns the new one.
// The clock of a replica jumps when it takes over data from the future, which is just when requests are retried.
func (c *conn) followClock(r *msg.Request, last time.Duration) time.Duration {
	offset := ClockOffset(c.door)
	if offset != last {
		now := msg.TimeOf(c.retry.Now())
		r.ChangeClock(now.Add(last-offset), now)
	}
	return offset
}

// noteExpiry replaces the refusal of a busy server, if the deadline of the request has passed since.
func (c *conn) noteExpiry(reply *msg.Reply, deadline msg.Time) {
	if reply.Status == msg.StatusUnknown && isOverloaded(reply.Err) && c.retry.HasExpired(resultOf(reply.Err, deadline)) {
		reply.Err = msg.Errorf(msg.CodeDeadlineExceeded, "the deadline passed while the server was too busy").With(msg.CodeOverloaded)
	}
}

// resultOf classifies the error of an attempt.
func resultOf(failed *msg.Error, deadline msg.Time) retry.Result {
	switch {
	case failed == nil:
		return retry.Result{}
	case ingress.IsUnsent(failed):
		return retry.Result{Refused: true}
	case failed == msg.ErrHeld:
		return retry.Result{Unknown: true}
	case failed.Advice.PauseSeconds > 0 && !failed.Retryable(): // The identity is free, so an earlier attempt may still take effect.
		return retry.Result{Refused: true}
	case isOverloaded(failed):
		result := retry.Result{Retryable: failed.Retryable(), Pause: msg.OverloadPause}
		if deadline != 0 {
			result.Deadline = deadline.Std()
		}
		return result
	}
	return retry.Result{Retryable: failed.Retryable(), Unknown: failed.Unknown(), Left: failed.Has(msg.CodeServerLeft)}
}

// failure returns the error of a request. The error in the reply to some operations may be
// that of an invocation instead.
func failure(operation msg.Operation, reply *msg.Reply) *msg.Error {
	if operation.HasAnswer() && reply.Status != msg.StatusUnknown {
		return nil
	}
	return reply.Err
}

// clientError converts an error for the caller.
func clientError(e *msg.Error, unknown bool) *client.Error {
	return &client.Error{
		Code: e.Code, Class: uint8(e.Class), Message: e.Message, Detail: e.Detail, Also: e.EncodedAlso(),
		Retryable: e.Retryable(), Unknown: unknown, Final: e.Advice.Final,
		RetryAfter: time.Duration(e.Advice.PauseSeconds) * time.Second, InTransit: e.Advice.Refusal,
	}
}

// convertReply converts a reply for the caller, other than the output of a call.
// If ctx is done, the error wraps its error.
func (c *conn) convertReply(ctx context.Context, r *client.Request, request *msg.Request, reply *msg.Reply, unknown bool) (client.Reply, error) {
	answered, err := render(ctx, c.door, r, request, reply, false)
	if err == nil {
		if request.Operation == msg.OperationRaise {
			answered.Body = cloneBody(answered.Body) // the engine shares it, and the caller may write to it
		}
		return answered, nil
	}
	failed := clientError(err, unknown)
	if (err == ingress.ErrStopped || err == msg.ErrHeld) && (request.Operation == msg.OperationWatch || r.Operation == client.NextProgress || r.Operation == client.ReadFeed) {
		failed.Retryable = false // a watcher would wait for a restart that never comes
	}
	if ctx.Err() != nil && err.Unknown() {
		return client.Reply{}, fmt.Errorf("wait for the reply of %s: %w; last attempt: %w", request.Target, ctx.Err(), failed)
	}
	return client.Reply{}, failed
}

// NeverExisted returns the error of an Inspect request for an entity that does not exist.
func NeverExisted(target msg.Ref) *msg.Error {
	return msg.Absent(target)
}

// NoInvocation returns the error of a Result request for an unknown invocation.
func NoInvocation(id msg.InvocationID) *msg.Error {
	return msg.NotFound("unknown invocation %s: the id is wrong, or the retention time of its result has passed", id)
}
