package kar_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/place"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: each invocation takes effect once, also when the server and applications crash.
// Method: one goroutine runs partitions of the engine, the table that places attempts, and simulated
// attempts step by step; a seed decides the order. Attempts are lost at any step, alone or with their
// process. The server crashes at any step and loses the records that are not durable; processes and
// their completions survive this or not. At times there is no application until the next timeout. At the end each actor must
// have counted its invocations, and must have the changes from outside of attempts that were
// acknowledged.

var _ = fulltest.Spacious()

var seeds = flag.Int("seeds", 0, "number of simulated worlds; 0: the default")

// parcel is a message between partitions.
type parcel struct {
	to msg.Partition
	c  msg.Command
}

// bug is a planted bug, which the worlds must find.
type bug string

const (
	none          bug = ""
	forgetsSent   bug = "the actor does not store the calls of an invocation"
	unsettled     bug = "an attempt starts before the calls of the last one have returned"
	writesAtOnce  bug = "an attempt writes state before its completion"
	asksAnew      bug = "a repeated request has another identity"
	losesSends    bug = "a completion loses a message"
	letsAllIn     bug = "an invocation enters an actor that another flow holds"
	forgetsWaiter bug = "the result of a call does not reach the next attempt"
	endsEarly     bug = "the request for the end of an invocation returns too early"
	forgetsEnding bug = "the request for the end of an invocation never returns"
	givesUpTells  bug = "an invocation without a caller times out in the queue"
	takesEarly    bug = "a process forgets a completion that is not durable"
	attachesWrite bug = "a change from before an attempt is lost with the attempt"
)

// world is a simulation of a server with its applications and callers.
type world struct {
	random    *rand.Rand
	bug       bug
	faults    bool
	now       msg.Time
	program   *kar.Program
	parts     []*engine.Partition
	table     *place.Table
	sessions  [2]string // of the processes
	log       [][]byte
	durable   int                   // number of durable records
	recovered [partitions]msg.Index // the last records before the restart
	parcels   []parcel
	runs      []run
	held      []heldEffect
	done      map[string]*attempt // attempts in progress and ended ones, by token and number
	callers   []*caller
	requests  uint64
	ending    int               // requests that wait for the end of an invocation
	away      bool              // there is no application
	taken     map[string]bool   // completions that processes may forget, by token and number
	saved     map[string]string // acknowledged changes from outside of attempts: key and actor
	crashes   int
	deaths    int
}

type run struct {
	p    msg.Partition
	turn *msg.Turn
}

// heldEffect waits until a number of records is durable.
type heldEffect struct {
	records int
	p       msg.Partition
	effect  msg.Effect
}

// waiter handles a reply. A crash of the server drops it.
type waiter func(msg.Reply)

func (w waiter) Answer(r msg.Reply) { w(r) }

const partitions = 3

func newWorld(seed uint64, planted bug) *world {
	w := &world{bug: planted, random: rand.New(rand.NewPCG(seed, 1)), faults: true, now: msg.TimeOf(time.Unix(1_700_000_000, 0)),
		program: kar.New(kar.Config{}), done: map[string]*attempt{}, saved: map[string]string{}, taken: map[string]bool{}}
	w.restart()
	return w
}

// failure is the panic value of a failed check.
type failure string

func (w *world) fail(format string, arguments ...any) {
	panic(failure(fmt.Sprintf(format, arguments...)))
}

// restart recovers the partitions from the durable records and a random part of the others.
func (w *world) restart() {
	w.log = w.log[:w.durable+w.random.IntN(len(w.log)-w.durable+1)]
	w.durable = len(w.log)
	w.parcels, w.runs, w.held, w.ending = nil, nil, nil, 0
	w.parts, w.recovered = nil, [partitions]msg.Index{}
	for n := range partitions {
		p := engine.New(engine.Config{Partition: msg.Partition(n), Partitions: partitions, Kinds: w.program.Describe().Kinds})
		for _, b := range w.log {
			r, err := msg.DecodeRecord(b)
			if err != nil {
				w.fail("%v", err)
			}
			if int(r.Partition) == n {
				w.recovered[n] = r.Index
				if err := p.Apply(r); err != nil {
					w.fail("%v", err)
				}
			}
		}
		w.parts = append(w.parts, p)
	}
	for n, p := range w.parts {
		var out engine.Output
		p.Recover(w.now, 1, nil, &out)
		w.handleOutput(msg.Partition(n), &out)
	}
	for _, a := range w.attempts() { // the new server has not assigned it yet
		a.wanted, a.waits = false, false
	}
	w.table = place.New(w.now, place.Config{Lease: time.Second, AttemptsMax: 1 << 30, Seed: w.random.Uint64()})
	w.table.Open()
	for n, session := range w.sessions {
		if session == "" || w.faults && w.random.IntN(2) == 0 {
			w.replaceProcess(n)
		} else {
			w.join(session)
		}
	}
	for _, c := range w.callers {
		c.waits = false
	}
}

// replaceProcess ends a process with its attempts, and starts another one.
func (w *world) replaceProcess(n int) {
	maps.DeleteFunc(w.done, func(_ string, a *attempt) bool { return a.session == w.sessions[n] })
	if p := w.table.Find(w.sessions[n]); p != nil {
		w.table.Goodbye(p)
	}
	w.sessions[n] = fmt.Sprint("process", w.random.Uint64())
	w.join(w.sessions[n])
}

// join connects a process, which reports its attempts and their actors.
func (w *world) join(session string) {
	var r remote.Report
	for _, a := range w.attempts() {
		if a.session == session {
			r.Live = append(r.Live, remote.Attempt{Token: a.given.Token, Attempt: a.given.Attempt})
			r.Actors = append(r.Actors, a.given.Invocation.Target)
		}
	}
	w.table.Report(w.table.Connect(&remote.Hello{Session: session, App: "a", Types: []string{"C"}}), &r)
}

func (w *world) attempts() (list []*attempt) {
	for _, a := range w.done {
		list = append(list, a)
	}
	slices.SortFunc(list, func(a, b *attempt) int { return a.order - b.order })
	return list
}

func (w *world) step(p msg.Partition, c msg.Command) {
	c.Now = w.now
	var out engine.Output
	w.parts[p].Step(&c, &out)
	w.handleOutput(p, &out)
}

func (w *world) handleOutput(p msg.Partition, out *engine.Output) {
	for _, r := range out.Records {
		w.log = append(w.log, msg.AppendRecord(nil, r))
	}
	for _, e := range out.Effects {
		switch e.Kind {
		case msg.EffectDeliver:
			w.parcels = append(w.parcels, parcel{e.Message.ID.Destination, msg.Command{Kind: msg.CommandDeliver, Message: e.Message}})
		case msg.EffectAck:
			w.parcels = append(w.parcels, parcel{e.Ack.Source, msg.Command{Kind: msg.CommandAck, Ack: e.Ack}})
		case msg.EffectRun:
			w.runs = append(w.runs, run{p, e.Turn})
		case msg.EffectReply, msg.EffectPerform:
			w.held = append(w.held, heldEffect{len(w.log), p, e})
		}
	}
}

// sync makes all records durable and releases the effects that wait for them.
func (w *world) sync() {
	w.durable = len(w.log)
	held := w.held
	w.held = nil
	for _, h := range held {
		if h.effect.Kind == msg.EffectReply {
			h.effect.Waiter.Answer(h.effect.Reply)
			continue
		}
		w.perform(h.p, h.effect.Task)
	}
}

// request sends a request to its partition.
func (w *world) request(q *msg.Request, answered func(msg.Reply)) {
	w.requests++
	p := msg.PartitionOf(q.Target, "", partitions)
	q.Invocation = msg.NewInvocationID(p, w.random.Uint64(), w.requests)
	w.step(p, msg.Command{Kind: msg.CommandRequest, Request: q, Waiter: waiter(answered)})
}

// attempt is an attempt at a process.
type attempt struct {
	w       *world
	name    string
	order   int
	session string // of its process
	p       msg.Partition
	task    msg.TaskRun
	given   remote.Assignment
	wanted  bool // the server waits for the completion
	waits   bool // for an answer
	at      int  // step of the method
	n       int  // value of the counter
	read    bool // n is valid
	changes []remote.Change
	late    bool            // deactivateActor has run
	others  []remote.Change // of deactivateActor, with the planted bug attachesWrite
	sends   []remote.Outgoing
	said    map[string]uint32 // number of equal sends
	number  uint64            // of the last request
	pending *remote.Request   // without an answer
	end     *remote.Completion
}

func (a *attempt) ended() bool { return a.end != nil }

// perform gives an attempt to the table.
func (w *world) perform(p msg.Partition, t *msg.TaskRun) {
	a := &attempt{w: w, name: fmt.Sprint(t.Token(), t.Task.Attempt), order: int(w.requests), p: p, task: *t, said: map[string]uint32{}}
	w.requests++
	if w.taken[a.name] {
		w.fail("attempt %s is assigned again, but its process may have forgotten the completion", a.name)
	}
	if err := codec.Decode("Assignment", t.Task.Input.Body, &a.given); err != nil {
		w.fail("%v", err)
	}
	fingerprint := t.Fingerprint()
	a.given.Token, a.given.Attempt = binary.BigEndian.Uint64(fingerprint[:]), t.Task.Attempt
	w.table.Submit(&place.Attempt{Assignment: a.given, Owner: a, Fingerprint: fingerprint, Inherited: t.Task.Run <= w.recovered[p]})
}

// performEffects performs the effects of the table. The frames of a process arrive at once.
func (w *world) performEffects() {
	for effects := w.table.Effects(); len(effects) > 0; effects = w.table.Effects() {
		for _, e := range slices.Clone(effects) {
			if e.Attempt != nil {
				e.Attempt.Owner.(*attempt).performEffect(e)
			}
		}
	}
}

func (a *attempt) performEffect(e place.Effect) {
	w := a.w
	switch c := e.Attempt.Completion; {
	case e.Kind == place.EffectSettle && w.bug == unsettled:
		w.table.Settled(e.Attempt)
	case e.Kind == place.EffectSettle:
		w.request(&msg.Request{Operation: msg.OperationCall, Target: a.task.Target, Handler: kar.HandlerSettled,
			Payload: msg.Payload{Body: []byte(a.given.Invocation.Request)}}, func(msg.Reply) { w.table.Settled(e.Attempt) })
	case e.Kind == place.EffectAssign && w.done[a.name] != nil: // it is adopted
		w.done[a.name].wanted = true
	case e.Kind == place.EffectAssign:
		maps.DeleteFunc(w.done, func(_ string, old *attempt) bool { return old.given.Token == a.given.Token }) // superseded
		a.session, a.wanted, w.done[a.name] = e.Process.Hello.Session, true, a
		a.checkNoCalls()
	case c.Lost != "":
		w.step(a.p, msg.Command{Kind: msg.CommandTask, Task: &msg.TaskOutcome{Target: a.task.Target, Name: a.task.Task.Name(),
			Attempt: a.task.Task.Attempt, Err: msg.Errorf(msg.CodeUnavailable, "the attempt is lost"), Retryable: true}})
	default:
		w.taken[a.name] = w.bug == takesEarly
		w.step(a.p, msg.Command{Kind: msg.CommandTask, Task: &msg.TaskOutcome{Target: a.task.Target, Name: a.task.Task.Name(),
			Attempt: a.task.Task.Attempt, Output: msg.Payload{Body: codec.Append(nil, c)},
			Waiter: waiter(func(msg.Reply) { w.taken[a.name] = true; delete(w.done, a.name) })}})
	}
}

// send gives a completion to the table.
func (a *attempt) send(c remote.Completion) {
	a.wanted, c.Token, c.Attempt = false, a.given.Token, a.given.Attempt
	if a.w.table.Complete(a.w.table.Find(a.session), &c) == nil {
		a.w.fail("the completion of attempt %s is refused", a.name)
	}
}

// checkSettled checks that all calls of earlier attempts have returned.
func (a *attempt) checkNoCalls() {
	var root kar.Actor
	s := a.w.parts[a.p].State(a.task.Target)
	if err := codec.Decode("Actor", s.Root.Body, &root); err != nil {
		a.w.fail("%v", err)
	}
	if n := root.Find(a.given.Invocation.Request); n >= 0 && root.Active[n].Calls > 0 {
		a.w.fail("attempt %d of %s starts before a call of an earlier one has returned", a.task.Task.Attempt, a.given.Invocation.Path)
	}
}

// advance runs one step of the attempt, or loses it.
func (a *attempt) advance() {
	w := a.w
	switch {
	case a.ended():
		a.send(*a.end)
	case w.faults && w.random.IntN(24) == 0:
		w.deaths++
		w.replaceProcess(slices.Index(w.sessions[:], a.session))
	case w.faults && w.random.IntN(24) == 0:
		w.deaths++
		delete(w.done, a.name)
		a.send(remote.Completion{Lost: "the application broke off the request"})
	case a.pending != nil:
		a.operate()
	case a.at == 0 && !a.late && w.random.IntN(4) == 0:
		a.deactivateActor()
	default:
		a.method()
	}
}

// deactivateActor changes the state from outside of the attempt, as an application does that
// deactivates its instance of the actor. The attempt waits for it.
func (a *attempt) deactivateActor() {
	w, key := a.w, fmt.Sprint("saved", a.order)
	changes := []remote.Change{{Kind: remote.ChangePut, Field: remote.FieldState, Key: key, Value: []byte("1")}}
	a.late = true
	if w.bug == attachesWrite {
		a.others, w.saved[key] = changes, a.given.Invocation.Target.ID
		return
	}
	a.waits = true
	w.request(&msg.Request{Operation: msg.OperationCall, Target: a.task.Target, Handler: kar.HandlerChange,
		Payload: msg.Payload{Body: codec.Append(nil, &remote.Request{Changes: changes})}}, func(r msg.Reply) {
		if a.waits = false; r.Err == nil {
			w.saved[key] = a.given.Invocation.Target.ID
		}
	})
}

// increment adds one to the counter of the actor.
func (a *attempt) increment() {
	if !a.read {
		s := a.w.parts[a.p].State(a.task.Target)
		if s.Fields != nil {
			value, _ := s.Fields.Entry(remote.FieldState, "n")
			a.n, _ = strconv.Atoi(string(value))
		}
		a.read = true
	}
	a.n++
	if a.w.bug == writesAtOnce {
		a.w.request(&msg.Request{Operation: msg.OperationCall, Target: a.task.Target, Handler: kar.HandlerChange, Payload: msg.Payload{
			Body: codec.Append(nil, &remote.Request{Changes: []remote.Change{{Kind: remote.ChangePut, Field: remote.FieldState, Key: "n", Value: []byte(strconv.Itoa(a.n))}}})}}, func(msg.Reply) {})
		return
	}
	a.changes = []remote.Change{{Kind: remote.ChangePut, Field: remote.FieldState, Key: "n", Value: []byte(strconv.Itoa(a.n))}}
}

func (a *attempt) complete(tail *remote.Invocation) {
	a.end = &remote.Completion{Request: a.given.Invocation.Request, Result: remote.Result{Status: 200, Body: []byte(strconv.Itoa(a.n))},
		Tail: tail, Changes: slices.Concat(a.others, a.changes), Sends: a.sends}
	a.awaitEnd()
}

// awaitEnd requests the end of the invocation and checks the answer.
func (a *attempt) awaitEnd() {
	w := a.w
	w.ending++
	w.request(&msg.Request{Operation: msg.OperationCall, Target: a.task.Target, Handler: kar.HandlerEnded,
		Payload: msg.Payload{Body: codec.Append(nil, &a.given.Invocation)}}, func(msg.Reply) {
		w.ending--
		var root kar.Actor
		s := w.parts[a.p].State(a.task.Target)
		if err := codec.Decode("Actor", s.Root.Body, &root); err != nil {
			w.fail("%v", err)
		}
		i := &a.given.Invocation
		if n := root.Find(i.Request); n >= 0 && root.Active[n].Sequence == i.Sequence {
			w.fail("the request for the end of %s returned while it was active", i.Path)
		}
	})
}

// identify returns a message with its names, which are the same in all attempts.
func (a *attempt) identify(kind remote.InvocationKind, id, path string) remote.Outgoing {
	i := &a.given.Invocation
	o := remote.Outgoing{Invocation: invocation(kind, id, path)}
	o.Call.Hash = msg.FingerprintOf(fmt.Sprint(kind), id, path)
	a.said[fmt.Sprint(kind, id, path)]++
	o.Call.Occurrence = a.said[fmt.Sprint(kind, id, path)]
	o.Invocation.Request = fmt.Sprintf("req-%x", msg.FingerprintOf(i.Request, fmt.Sprint(i.Sequence), o.Call.Key()))
	o.Invocation.Flow = i.Flow
	if kind != remote.InvocationCall {
		o.Invocation.Flow = "flow-" + o.Invocation.Request
	}
	return o
}

func invocation(kind remote.InvocationKind, id, path string) remote.Invocation {
	i := remote.Invocation{Kind: kind, Target: remote.Target{App: "a", Type: "C", ID: id}, Path: path}
	if kind == remote.InvocationTell { // the timeouts must have no effect
		i.BusyTimeout, i.StartWithin = time.Second, time.Second
	}
	return i
}

func (a *attempt) call(id, path string) {
	sends := append(a.sends, a.identify(remote.InvocationCall, id, path))
	a.sends = nil
	a.number++
	a.pending = &remote.Request{Kind: remote.RequestOperate, Name: a.given.Invocation.Request, Sends: sends, Number: a.number}
}

// operate makes the pending request, and again after a restart of the server.
func (a *attempt) operate() {
	a.waits = true
	a.w.request(&msg.Request{Operation: msg.OperationCall, Target: a.task.Target, Handler: kar.HandlerOperate,
		Payload:  msg.Payload{Body: codec.Append(nil, a.pending)},
		Identity: msg.Identity{Session: msg.SessionID(msg.FingerprintOf(a.name, fmt.Sprint(a.order))), SessionNumber: a.number}},
		func(r msg.Reply) {
			a.waits = false
			var result remote.Result
			switch err := codec.Decode("Result", r.Payload.Body, &result); {
			case r.Err != nil || err != nil || result.Status != 200:
				a.w.fail("%s: got %+v, %v and %v for a call, want status 200", a.given.Invocation.Path, result, r.Err, err)
			}
			a.pending = nil
		})
}

// method runs the next step of the application's method.
func (a *attempt) method() {
	i := &a.given.Invocation
	a.at++
	switch kind, other, _ := cutPath(i.Path); kind {
	case "add":
		a.increment()
		a.complete(nil)
	case "through":
		switch a.at {
		case 1:
			a.sends = append(a.sends, a.identify(remote.InvocationTell, "sink", "/add"))
		case 2:
			a.call(other, "/add")
		case 3:
			a.sends = append(a.sends, a.identify(remote.InvocationTell, "sink", "/add"), a.identify(remote.InvocationPromise, "sink", "/add"))
			a.increment()
		default:
			a.complete(nil)
		}
	case "twice":
		if a.at == 1 {
			a.call(i.Target.ID, "/add")
			return
		}
		a.increment()
		a.complete(nil)
	case "chain":
		a.increment()
		next := invocation(remote.InvocationCall, other, "/last")
		a.complete(&next)
		a.end.Release = i.Request[len(i.Request)-1]%2 == 0
	case "last":
		a.increment()
		next := invocation(remote.InvocationCall, "sink", "/add")
		a.complete(&next)
	}
}

// cutPath splits a path such as "/through/c1".
func cutPath(path string) (kind, other string, ok bool) {
	for n := 1; n < len(path); n++ {
		if path[n] == '/' {
			return path[1:n], path[n+1:], true
		}
	}
	return path[1:], "", false
}

// caller makes one invocation after the other, and repeats them after a restart.
type caller struct {
	name    string
	current *remote.Invocation
	number  uint64
	waits   bool
	left    int
}

func (w *world) invoke(c *caller) {
	c.waits = true
	if w.bug == asksAnew {
		c.number++
	}
	w.request(&msg.Request{Operation: msg.OperationCall, Target: kar.RefOf(c.current), Handler: kar.HandlerInvoke,
		Payload:  msg.Payload{Body: codec.Append(nil, c.current)},
		Identity: msg.Identity{Session: msg.SessionID(msg.FingerprintOf(c.name)), SessionNumber: c.number}},
		func(r msg.Reply) {
			c.waits = false
			var result remote.Result
			if err := codec.Decode("Result", r.Payload.Body, &result); r.Err != nil || err != nil || result.Status != 200 {
				w.fail("%s: got %+v, %v and %v, want status 200", c.current.Path, result, r.Err, err)
			}
			c.current = nil
		})
}

const actors = 4

// chooseInvocation chooses the next invocation of a caller, and adds its effects to want.
func (w *world) chooseInvocation(c *caller, want map[string]int) {
	n := w.random.IntN(actors)
	id, other := fmt.Sprint("c", n), fmt.Sprint("c", n+w.random.IntN(actors-n))
	path := []string{"/add", "/through/" + other, "/twice", "/chain/" + other}[w.random.IntN(4)]
	switch kind, _, _ := cutPath(path); kind {
	case "add":
		want[id]++
	case "through":
		want[id]++
		want[other]++
		want["sink"] += 3
	case "twice":
		want[id] += 2
	case "chain":
		want[id]++
		want[other]++
		want["sink"]++
	}
	c.left--
	c.number++
	i := invocation(remote.InvocationCall, id, path)
	i.Request, i.Flow = fmt.Sprint("req-", c.name, c.number), fmt.Sprint("flow-", c.name, c.number)
	c.current = &i
}

// takeStep makes one random step. It returns false if there is none.
func (w *world) takeStep(want map[string]int) bool {
	w.performEffects()
	var could []func()
	add := func(weight int, f func()) {
		for range weight {
			could = append(could, f)
		}
	}
	if len(w.parcels) > 0 {
		add(6, func() {
			next := w.parcels[0]
			w.parcels = w.parcels[1:]
			w.step(next.to, next.c)
		})
	}
	if len(w.runs) > 0 {
		add(6, func() {
			n := w.random.IntN(len(w.runs))
			r := w.runs[n]
			w.runs = slices.Delete(w.runs, n, n+1)
			w.step(r.p, r.turn.Ended(w.outcome(r.turn)))
		})
	}
	if len(w.held) > 0 {
		add(3, w.sync)
	}
	for _, a := range w.attempts() {
		if a.wanted && !a.waits && !w.away {
			add(2, a.advance)
		}
	}
	for _, c := range w.callers {
		switch {
		case c.current == nil && c.left > 0:
			add(1, func() { w.chooseInvocation(c, want) })
		case c.current != nil && !c.waits:
			add(2, func() { w.invoke(c) })
		}
	}
	if w.faults && len(could) > 0 && w.random.IntN(150) == 0 {
		w.crashes++
		w.restart()
		return true
	}
	if w.faults && w.random.IntN(300) == 0 {
		w.away = true
	}
	if len(could) == 0 {
		wasAway := w.away
		passed := w.advanceClock()
		w.away = w.away && passed
		return passed || wasAway
	}
	could[w.random.IntN(len(could))]()
	return true
}

// outcome runs a turn, with the planted bug.
func (w *world) outcome(t *msg.Turn) *msg.Outcome {
	if w.bug == letsAllIn && t.Message.Handler == kar.HandlerInvoke {
		var root kar.Actor
		var i remote.Invocation
		if codec.Decode("Actor", t.State.Root.Body, &root) == nil && codec.Decode("Invocation", t.Message.Payload.Body, &i) == nil && root.Flow != "" {
			root.Flow = i.Flow
			turn := *t
			turn.State.Root.Body = codec.Append(nil, &root)
			t = &turn
		}
	}
	if w.bug == givesUpTells && t.Message.Handler == kar.HandlerInvoke {
		var i remote.Invocation
		if codec.Decode("Invocation", t.Message.Payload.Body, &i) == nil && i.Kind == remote.InvocationTell {
			i.Kind, i.To = remote.InvocationPromise, remote.Address{Entity: msg.Ref{Kind: kar.KindPromise, Key: "missing"}}
			turn, m := *t, *t.Message
			m.Payload.Body = codec.Append(nil, &i)
			turn.Message, t = &m, &turn
		}
	}
	o := w.program.Turn(context.Background(), t)
	switch {
	case w.bug == forgetsSent:
		o.Changes = slices.DeleteFunc(o.Changes, func(c msg.Change) bool { return c.Kind == msg.ChangePut && strings.HasPrefix(c.Field, "c:") })
	case w.bug == losesSends && t.Message.Handler == kar.HandlerDone && len(o.Sends) > 1:
		o.Sends = o.Sends[1:]
	case w.bug == endsEarly && t.Message.Handler == kar.HandlerEnded:
		o = &msg.Outcome{Run: t.Run, Output: msg.Payload{Body: codec.Append(nil, &remote.Result{Status: 200})}}
	case w.bug == forgetsEnding && t.Message.Handler == kar.HandlerDone:
		o.Replies = slices.DeleteFunc(o.Replies, func(r msg.LateReply) bool {
			var result remote.Result
			return codec.Decode("Result", r.Payload.Body, &result) == nil && len(result.Body) == 0
		})
	case w.bug == forgetsWaiter && t.Message.Handler == kar.HandlerResult:
		o.Replies = nil
	}
	return o
}

// advanceClock advances the clock to the next timer. It returns false if there is none.
func (w *world) advanceClock() bool {
	first, at := msg.Time(0), -1
	for n, p := range w.parts {
		if due := p.NextDue(); due > 0 && (first == 0 || due < first) {
			first, at = due, n
		}
	}
	if due := w.table.Next(); due > 0 && (at < 0 || due < first) {
		w.now = max(w.now, due)
		w.table.Tick(w.now)
		return true
	}
	if at < 0 || first > w.now+msg.Time(time.Minute) {
		return false
	}
	w.now = max(w.now, first)
	w.table.Tick(w.now)
	w.step(msg.Partition(at), msg.Command{Kind: msg.CommandTick})
	return true
}

// count returns the counter of an actor, and checks that the actor is idle.
func (w *world) count(id string) int {
	i := invocation(remote.InvocationCall, id, "/add")
	ref := kar.RefOf(&i)
	s := w.parts[msg.PartitionOf(ref, "", partitions)].State(ref)
	if s.Fields == nil {
		return 0
	}
	value, _ := s.Fields.Entry(remote.FieldState, "n")
	n, _ := strconv.Atoi(string(value))
	var root kar.Actor
	if err := codec.Decode("Actor", s.Root.Body, &root); err != nil || !root.IsIdle() || root.Flow != "" {
		w.fail("%s is not idle: %+v, %v", id, root, err)
	}
	for _, name := range s.Fields.Names() {
		if name != remote.FieldState {
			w.fail("idle actor %s has entries of field %s", id, name)
		}
	}
	return n
}

// runWorld runs a world to its end. It returns the failed check, if there is one.
func runWorld(seed uint64, planted bug) (w *world, wrong string) {
	defer func() {
		if p := recover(); p != nil {
			f, ok := p.(failure)
			if !ok {
				panic(p)
			}
			wrong = string(f)
		}
	}()
	w = newWorld(seed, planted)
	want := map[string]int{}
	for n := range 4 {
		w.callers = append(w.callers, &caller{name: fmt.Sprint("k", n), left: 8})
	}
	for steps := 0; w.takeStep(want); steps++ {
		if steps == 6000 {
			w.faults = false
		}
		if steps > 60000 {
			w.fail("the world still changes after %d steps", steps)
		}
	}
	for _, c := range w.callers {
		if c.current != nil || c.left > 0 {
			w.fail("caller %s has no result of %s", c.name, c.current.Path)
		}
	}
	if w.ending > 0 {
		w.fail("%d requests for the end of an invocation have no answer", w.ending)
	}
	for _, id := range slices.Sorted(maps.Keys(want)) {
		if got := w.count(id); got != want[id] {
			w.fail("%s: got %d, want %d", id, got, want[id])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(w.saved)) {
		i := invocation(remote.InvocationCall, w.saved[key], "/add")
		s := w.parts[msg.PartitionOf(kar.RefOf(&i), "", partitions)].State(kar.RefOf(&i))
		if _, found := s.Fields.Entry(remote.FieldState, key); !found {
			w.fail("%s has lost the acknowledged entry %s", w.saved[key], key)
		}
	}
	return w, ""
}

func TestWorlds(t *testing.T) {
	crashes, deaths := 0, 0
	count := cmp.Or(*seeds, fulltest.Count(10, 150))
	for seed := range uint64(count) {
		w, wrong := runWorld(seed, none)
		if wrong != "" {
			t.Fatalf("seed %d: %s; go test ./internal/frontend/kar -run Worlds -seeds=%d ends with it", seed, wrong, seed+1)
		}
		crashes, deaths = crashes+w.crashes, deaths+w.deaths
	}
	t.Logf("%d worlds, %d crashes of the server, %d deaths of attempts", count, crashes, deaths)
	if crashes == 0 || deaths == 0 {
		t.Error("got no crash or no lost attempt, want both")
	}
}

func TestPlantedBugsAreFound(t *testing.T) {
	for _, planted := range []bug{forgetsSent, unsettled, writesAtOnce, asksAnew, losesSends, letsAllIn, forgetsWaiter, endsEarly, forgetsEnding, givesUpTells, attachesWrite, takesEarly} {
		found := ""
		for seed := uint64(0); seed < 200 && found == ""; seed++ {
			_, found = runWorld(seed, planted)
		}
		if found == "" {
			t.Errorf("%s: no world has found this bug", planted)
		}
		t.Logf("%s: %s", planted, found)
	}
}

func TestWorldIsDeterministic(t *testing.T) {
	for seed := range uint64(fulltest.Count(1, 5)) {
		first, _ := runWorld(seed, none)
		second, _ := runWorld(seed, none)
		if !reflect.DeepEqual(first.log, second.log) {
			t.Errorf("seed %d: two runs wrote different logs", seed)
		}
	}
}
