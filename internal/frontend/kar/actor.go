package kar

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// The fields of an actor that only this package uses.
const (
	fieldQueue = "q"  // waiting invocations by place
	fieldSent  = "c:" // with the name of a request: Sent by call
)

// The names of an actor's timers.
const (
	timerReminder = "r:" // with the id of the reminder
	timerBusy     = "b:" // with a place in the queue
)

// actorTurn is the state of one turn of an actor or a service.
type actorTurn struct {
	t      *msg.Turn
	o      *msg.Outcome
	config *Config
	self   remote.Target
	root   Actor
	timers map[string]*msg.Reminder // changed timers by name; nil: cleared
	names  []string                 // of the changed timers, in the order of their first change
	state  overlay
}

// actorTurn runs a handler of an actor or of a service.
func (p *Program) actorTurn(t *msg.Turn, o *msg.Outcome) error {
	a := &actorTurn{t: t, o: o, config: &p.config, timers: map[string]*msg.Reminder{}, state: overlay{fields: t.State.Fields}}
	var err error
	if a.self, err = remote.ParseActor(t.Message.Target.Key); err != nil {
		return err
	}
	if err := codec.Decode("Actor", t.State.Root.Body, &a.root); err != nil {
		return err
	}
	if t.Message.Handler == HandlerQuery {
		return a.handleQuery()
	}
	if err := a.run(); err != nil {
		return err
	}
	a.finish()
	return nil
}

func (a *actorTurn) run() error {
	switch a.t.Message.Handler {
	case HandlerInvoke:
		return a.handleInvoke()
	case HandlerDone:
		return a.handleCompletion()
	case HandlerOperate:
		return a.handleOperate()
	case HandlerResult:
		return a.handleResult()
	case HandlerSettled:
		a.handleSettled(string(a.t.Message.Payload.Body))
	case HandlerEnded:
		return a.handleEnded()
	case HandlerChange:
		return a.handleChange()
	case HandlerReminder:
		return a.handleReminder()
	case HandlerTimeout:
		return a.handleTimeout()
	case HandlerEvent:
		return a.handleEvent()
	case HandlerDrain:
		return a.drain()
	case HandlerPurge:
		return a.purge()
	default:
		return errNoHandler(a.t)
	}
	return nil
}

// finish writes the changes of the turn into its outcome. It deletes an actor that is
// idle and has no state.
func (a *actorTurn) finish() {
	for _, name := range a.names {
		if r := a.timers[name]; r != nil {
			a.o.Remind = append(a.o.Remind, *r)
		} else {
			a.o.Forget = append(a.o.Forget, name)
		}
	}
	a.o.Changes = append(a.o.Changes, a.state.changes...)
	if a.root.IsIdle() && a.state.empty() {
		a.o.Delete = a.t.State.Exists
		a.o.Changes = nil
		return
	}
	a.o.Root = &msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, &a.root)}
}

// timer sets a timer, or clears it if r is nil.
func (a *actorTurn) timer(name string, r *msg.Reminder) {
	if _, known := a.timers[name]; !known {
		a.names = append(a.names, name)
	}
	if r != nil {
		r.Name = name
	}
	a.timers[name] = r
}

// waitingMax bounds the queue of an actor for invocations from outside. Those of other
// actors are never refused.
const waitingMax = 100_000

// handleInvoke accepts an invocation from outside or from another entity.
func (a *actorTurn) handleInvoke() error {
	if a.o.DeadLetter = givenUp(a.t.Message); a.o.DeadLetter != "" {
		return nil
	}
	var i remote.Invocation
	if err := codec.Decode("Invocation", a.t.Message.Payload.Body, &i); err != nil {
		return err
	}
	a.o.Exempt = i.Kind == remote.InvocationDelete
	if a.root.Waiting >= waitingMax && a.t.Message.Kind == msg.MessageCall {
		full := remote.Failed(429, "the queue of %s is full: %d invocations wait", i.Target, a.root.Waiting)
		a.o.Output = result(&full)
		return nil
	}
	if i.To.IsZero() && i.Kind == remote.InvocationCall {
		i.To, a.o.Later = callerOf(a.t), true
	} else {
		a.o.Output = result(&remote.Result{Status: 202})
	}
	switch {
	case !i.IsAwaited():
		i.BusyTimeout, i.StartWithin, i.StartBy = 0, 0, 0
	case i.StartWithin > 0 && i.StartBy == 0:
		i.StartBy = a.t.Now.Add(i.StartWithin)
	}
	a.accept(&i)
	return nil
}

// accept starts an invocation or puts it into the queue. Calls of the flow that holds the
// actor start at once.
func (a *actorTurn) accept(i *remote.Invocation) {
	if a.refuseLarge(i) {
		return
	}
	if a.root.Flow == "" && len(a.root.Active) == 0 || i.Kind == remote.InvocationCall && i.Flow == a.root.Flow {
		a.start(i)
		return
	}
	place := fmt.Sprintf("%016x", a.root.Next)
	a.root.Next++
	a.root.Waiting++
	i.Traceparent = a.t.Message.Traceparent
	a.state.put(fieldQueue, place, codec.Append(nil, i))
	if i.BusyTimeout > 0 {
		a.timer(timerBusy+place, &msg.Reminder{Handler: HandlerTimeout, Due: a.t.Now.Add(i.BusyTimeout)})
	}
}

// start makes an invocation active and asks for its first attempt.
func (a *actorTurn) start(i *remote.Invocation) {
	a.root.Flow = i.Flow
	active := Active{Request: i.Request, Kind: i.Kind, Sequence: i.Sequence, To: i.To}
	if !i.IsAwaited() {
		active.Path = msg.Shortened(i.Path, pathBytesMax)
	}
	a.root.Active = append(a.root.Active, active)
	i.To = remote.Address{}
	begin := remote.Assignment{Invocation: *i}
	if len(a.root.Active) == 1 {
		begin.State, begin.Whole = a.state.small(stateBytesMax)
	}
	a.o.Tasks = append(a.o.Tasks, msg.Task{Activity: Activity, Handler: HandlerDone, Retry: remote.AttemptsRetry, Input: payload(codec.Append(nil, &begin))})
}

// stateBytesMax bounds the state in an assignment. It saves the process a request, and is
// written to the log once more.
const stateBytesMax = 1 << 10

// end removes an active invocation and answers the requests that wait for its end.
func (a *actorTurn) end(n int) {
	a.state.clear(fieldSent + a.root.Active[n].Request)
	for i := range a.root.Active[n].Ending {
		respond(a.o, &a.root.Active[n].Ending[i], &remote.Result{Status: 200})
	}
	a.root.Active = slices.Delete(a.root.Active, n, n+1)
}

// startNext starts the first invocation of the queue if no flow holds the actor.
func (a *actorTurn) startNext() error {
	if len(a.root.Active) > 0 {
		return nil
	}
	a.root.Flow = ""
	place, value, ok := a.state.first(fieldQueue)
	if !ok {
		a.root.Waiting, a.root.Next = 0, 0
		return nil
	}
	i, err := a.unqueue(place, value)
	if err != nil {
		return err
	}
	a.start(i)
	return nil
}

// unqueue removes an invocation from the queue and returns it.
func (a *actorTurn) unqueue(place string, value []byte) (*remote.Invocation, error) {
	var i remote.Invocation
	if err := codec.Decode("Invocation", value, &i); err != nil {
		return nil, err
	}
	a.state.remove(fieldQueue, place)
	a.root.Waiting--
	if i.BusyTimeout > 0 {
		a.timer(timerBusy+place, nil)
	}
	return &i, nil
}

// handleTimeout ends an invocation that has waited too long in the queue. Older versions
// set the timer for all invocations: one without a caller stays in the queue.
func (a *actorTurn) handleTimeout() error {
	place := strings.TrimPrefix(a.t.Message.Reminder, timerBusy)
	value, ok := a.state.entry(fieldQueue, place)
	if !ok {
		return nil
	}
	var waits remote.Invocation
	if err := codec.Decode("Invocation", value, &waits); err != nil {
		return err
	}
	if !waits.IsAwaited() {
		waits.BusyTimeout = 0
		a.state.put(fieldQueue, place, codec.Append(nil, &waits))
		return nil
	}
	i, err := a.unqueue(place, value)
	if err != nil {
		return err
	}
	a.timers, a.names = map[string]*msg.Reminder{}, nil // the timer has fired: unqueue need not clear it
	failed := remote.Failed(500, "Possible deadlock: timed out waiting in instance queue for %v to run %s of %s", i.BusyTimeout, i.Path, i.Target)
	respond(a.o, &i.To, &failed)
	return nil
}

// handleCompletion applies the completion of an attempt.
func (a *actorTurn) handleCompletion() error {
	if failed := a.t.Message.Err; failed != nil { // the task itself failed, which this package never causes
		r := remote.Failed(500, "%v", failed)
		a.endAll(&r)
		return a.startNext()
	}
	var c done
	if err := codec.Decode("Completion", a.t.Message.Payload.Body, &c); err != nil {
		return err
	}
	n := a.root.Find(c.Request)
	if n < 0 {
		return nil // the invocation was purged
	}
	active := a.root.Active[n]
	for i := range c.Changes {
		a.apply(&c.Changes[i])
	}
	for i := range c.Sends {
		if _, err := a.send(&active, &c.Sends[i], false); err != nil {
			return err
		}
	}
	if active.Kind == remote.InvocationDelete && c.Result.Failure == "" {
		a.deleteState()
	}
	a.end(n)
	if c.Tail != nil {
		a.callTail(&active, c.Tail, c.Release)
		return a.startNext()
	}
	if a.t.Message.Target.Kind == KindService && active.Sequence > 0 {
		wrapValue(&c.Result)
	}
	respond(a.o, &active.To, &c.Result)
	if err := a.startNext(); err != nil || !active.To.IsZero() {
		return err
	}
	if why := problem(&c.Result); why != "" {
		return a.bury(active.Path, why, c.Failed)
	}
	return nil
}

// returnResult sends the result of an invocation that is deleted to its receiver. Without a
// receiver, it reports it to the log.
func (a *actorTurn) returnResult(to *remote.Address, path string, r *remote.Result) {
	if !to.IsZero() {
		respond(a.o, to, r)
		return
	}
	if why := problem(r); why != "" {
		a.o.Report(fmt.Sprintf("%s of %s: %s", path, a.self, why))
	}
}

// endAll ends all active invocations with a result.
func (a *actorTurn) endAll(r *remote.Result) {
	for len(a.root.Active) > 0 {
		a.returnResult(&a.root.Active[0].To, a.root.Active[0].Path, r)
		a.end(0)
	}
}

// wrapValue gives the result of a service the form of an actor's result: a service may end
// a chain of tail calls that began at an actor.
func wrapValue(r *remote.Result) {
	if r.Failure != "" || r.Status != 200 {
		return
	}
	value := r.Body
	if !topic.IsJSON(r.ContentType) || !json.Valid(value) {
		value, _ = json.Marshal(string(value)) // a string always has a JSON form
	}
	r.ContentType, r.Headers = ContentType, nil
	r.Body = fmt.Appendf(nil, `{"value":%s}`, value)

	// An escaped byte takes up to six, and the result has to fit into one value.
	if len(r.Body) > valueBytesMax {
		*r = remote.Failed(413, "the result is too large as a JSON string: %d bytes, want at most %d", len(r.Body), valueBytesMax)
	}
}

// callTail replaces an invocation by its tail call. A tail call to the same actor starts at
// once, unless release lets other flows enter before.
func (a *actorTurn) callTail(from *Active, to *remote.Invocation, release bool) {
	to.Request, to.Flow, to.Kind, to.Sequence, to.To = from.Request, a.root.Flow, from.Kind, from.Sequence+1, from.To
	if !to.Target.IsService() && to.Target == a.self && a.t.Message.Target.Kind == KindActor {
		if release {
			a.o.Sends = append(a.o.Sends, invoke(to))
			return
		}
		to.StartBy, to.StartWithin = 0, 0
		a.start(to)
		return
	}
	a.o.Sends = append(a.o.Sends, invoke(to))
}

// invoke returns the message that sends an invocation to the entity that runs it.
func invoke(i *remote.Invocation) msg.Outgoing {
	return msg.Outgoing{Target: instanceOf(i), Handler: HandlerInvoke, Payload: payload(codec.Append(nil, i))}
}

// handleOperate sends messages of an attempt that is in progress.
func (a *actorTurn) handleOperate() error {
	var r remote.Request
	if err := codec.Decode("Request", a.t.Message.Payload.Body, &r); err != nil {
		return err
	}
	n := a.root.Find(r.Name)
	if n < 0 || r.Invocation != nil && r.Invocation.Sequence != a.root.Active[n].Sequence { // a tail call has the same name
		stale := remote.Failed(409, "request %s is not active at %s: it has ended", r.Name, a.self)
		a.o.Output = result(&stale)
		return nil
	}
	var last *Sent
	for i := range r.Sends {
		sent, err := a.send(&a.root.Active[n], &r.Sends[i], i == len(r.Sends)-1)
		if err != nil {
			return err
		}
		last = sent
	}
	switch {
	case last == nil:
		a.o.Output = result(&remote.Result{Status: 202})
	case last.Pending:
		a.o.Later = true
	default:
		a.o.Output = result(&last.Result)
	}
	return nil
}

// send sends a message unless an earlier attempt has sent the same. It returns the stored
// record of the message, with the result if there is one.
func (a *actorTurn) send(by *Active, s *remote.Outgoing, awaited bool) (*Sent, error) {
	field, key := fieldSent+by.Request, s.Call.Key()
	sent := &Sent{Pending: s.Topic == "" && len(s.Changes) == 0 && s.Invocation.Kind == remote.InvocationCall}
	value, known := a.state.entry(field, key)
	switch {
	case known:
		sent = &Sent{}
		if err := codec.Decode("Sent", value, sent); err != nil {
			return nil, err
		}
	default:
		a.sendNew(by, s)
	}
	if sent.Pending && awaited {
		sent.Waiters = append(sent.Waiters, callerOf(a.t))
	}
	if !known && sent.Pending {
		by.Calls++
	}
	if sent.Pending || !known && a.state.size(field) < sentMax {
		a.state.put(field, key, codec.Append(nil, sent))
	}
	return sent, nil
}

// Bounds of the records that an actor stores for one request. Another attempt sends
// messages beyond them again.
const (
	sentMax      = 1000    // messages
	sentBytesMax = 1 << 20 // of results
)

// sendNew sends a message that no earlier attempt has sent.
func (a *actorTurn) sendNew(by *Active, s *remote.Outgoing) {
	switch i := &s.Invocation; {
	case s.Topic != "":
		e := topic.Event{Topic: s.Topic, ContentType: i.ContentType, Body: i.Body}
		connect.Bridge{Frontend: connect.KAR, Broker: a.config.Broker}.Publish(a.o, s.Topic, payload(codec.Append(nil, &e)))
	case len(s.Changes) > 0:
		for n := range s.Changes {
			a.apply(&s.Changes[n])
		}
	case i.Kind == remote.InvocationPromise:
		a.o.Sends = append(a.o.Sends, msg.Outgoing{Target: RefOf(i), Handler: HandlerBegin, Payload: payload(codec.Append(nil, i))})
	default:
		if i.Kind == remote.InvocationCall {
			i.To = remote.Address{Entity: a.t.Message.Target, Request: by.Request, Call: s.Call}
		}
		a.o.Sends = append(a.o.Sends, invoke(i))
	}
}

// handleResult stores the result of a call and returns it to the attempt.
func (a *actorTurn) handleResult() error {
	var t Told
	if err := codec.Decode("Told", a.t.Message.Payload.Body, &t); err != nil {
		return err
	}
	field, key := fieldSent+t.Request, t.Call.Key()
	n := a.root.Find(t.Request)
	value, known := a.state.entry(field, key)
	if n < 0 || !known {
		return nil // the invocation has ended
	}
	var sent Sent
	if err := codec.Decode("Sent", value, &sent); err != nil {
		return err
	}
	if !sent.Pending || t.isStale(sent.Waiters) {
		return nil
	}

	// Each attempt that has made the call is a waiter, and nothing here shows which one is still alive.
	sent.Waiters = answerWaiters(a.t, a.o, sent.Waiters, &t, callCopiesBytesMax)
	if len(sent.Waiters) > 0 {
		a.state.put(field, key, codec.Append(nil, &sent))
		return nil
	}

	by := &a.root.Active[n]
	done := codec.Append(nil, &Sent{Result: t.Result})
	if by.SentBytes += uint64(len(done)); by.SentBytes <= sentBytesMax && a.state.size(field) <= sentMax {
		a.state.put(field, key, done)
	} else {
		a.state.remove(field, key)
	}
	by.Calls--
	if by.Calls == 0 {
		for i := range by.Settling {
			respond(a.o, &by.Settling[i], &remote.Result{Status: 200})
		}
		by.Settling = nil
	}
	return nil
}

// handleSettled replies when all calls of a request have returned.
func (a *actorTurn) handleSettled(request string) {
	if n := a.root.Find(request); n >= 0 && a.root.Active[n].Calls > 0 {
		a.root.Active[n].Settling = append(a.root.Active[n].Settling, callerOf(a.t))
		a.o.Later = true
		return
	}
	a.o.Output = result(&remote.Result{Status: 200})
}

// handleEnded replies when an invocation is not active. Its completion is applied then.
func (a *actorTurn) handleEnded() error {
	var i remote.Invocation
	if err := codec.Decode("Invocation", a.t.Message.Payload.Body, &i); err != nil {
		return err
	}
	if n := a.root.Find(i.Request); n >= 0 && a.root.Active[n].Sequence == i.Sequence {
		a.root.Active[n].Ending = append(a.root.Active[n].Ending, callerOf(a.t))
		a.o.Later = true
		return nil
	}
	a.o.Output = result(&remote.Result{Status: 200})
	return nil
}

// drain deletes the queue and the subscriptions.
func (a *actorTurn) drain() error {
	count, gone := uint64(a.root.Waiting), remote.Failed(500, "drained while it waited for %s", a.self)
	for a.root.Waiting > 0 {
		place, value, ok := a.state.first(fieldQueue)
		if !ok {
			break
		}
		i, err := a.unqueue(place, value)
		if err != nil {
			return err
		}
		a.returnResult(&i.To, i.Path, &gone)
	}
	a.apply(&remote.Change{Kind: remote.ChangeClear, Field: FieldSubscriptions})
	a.o.Output = answer(remote.Answer{Count: count})
	return nil
}

// purge deletes the actor and returns errors to all callers.
func (a *actorTurn) purge() error {
	if err := a.drain(); err != nil {
		return err
	}
	gone := remote.Failed(500, "%s was purged", a.self)
	a.endAll(&gone)
	a.root = Actor{}
	a.deleteState()
	return nil
}

// deleteState removes the state, the reminders and the subscriptions.
func (a *actorTurn) deleteState() {
	a.apply(&remote.Change{Kind: remote.ChangeReset})
	a.apply(&remote.Change{Kind: remote.ChangeClear, Field: FieldReminders})
	a.apply(&remote.Change{Kind: remote.ChangeClear, Field: FieldSubscriptions})
}
