package engine

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// rig holds a few partitions that a test drives by hand. It carries out their effects in
// order and at once, except for handlers that the test holds. Every record is durable at
// once.
type rig struct {
	t           *testing.T
	config      Config
	now         msg.Time
	partitions  []*Partition
	log         []logged
	queue       []parcel
	program     map[string]func(*msg.Turn) *msg.Outcome // by handler
	holding     map[string]bool                         // handlers and keys whose runs do not end
	runs        []running                               // of held handlers and keys
	turns       []*msg.Turn                             // all that have run
	awaited     []msg.Index                             // for each of those turns, the record that must be durable before it
	tasks       []taskAttempt                           // attempts of activities that go on
	interrupted []*msg.TaskRun                          // attempts that were interrupted
	failing     []msg.Failing                           // reports to operators
	reports     []msg.Reply                             // to operators
	invocations uint64
	crashAfter  int // records from now on; 0: no crash
	durableMax  int // records; no batch is written after more, so a test may cut the log there
	out         Output
	disks       []*disk // by partition; nil: see withoutRows
	eager       bool    // see settle
	unverified  bool    // partitions are not verified after each step, which takes too long in a test
}

// caller records the replies to one request.
type caller struct {
	replies []msg.Reply
	indexes []msg.Index
}

// Answer implements msg.Waiter.
func (a *caller) Answer(msg.Reply) {}

// newRig returns partitions with small rows, which leave memory at every chance.
func newRig(t *testing.T, partitions int, limits Limits, kinds ...msg.Kind) *rig {
	r := &rig{t: t, now: startTime, durableMax: math.MaxInt, program: map[string]func(*msg.Turn) *msg.Outcome{}, holding: map[string]bool{},
		config: Config{Partitions: partitions, Kinds: kinds, Limits: limits, Rows: Rows{RowBytes: 64, PageRows: 3}}}
	for range partitions {
		r.disks = append(r.disks, new(disk))
	}
	r.restart(nil)
	return r
}

// withoutRows gives a new rig partitions that keep all state in memory, like those of a conversion.
func (r *rig) withoutRows() *rig {
	r.config.Rows, r.disks = Rows{}, nil
	r.restart(nil)
	return r
}

// restart builds the partitions again from the log, as after a crash.
func (r *rig) restart(interrupted []msg.Fingerprint) {
	r.t.Helper()
	r.queue, r.runs, r.tasks = nil, nil, nil
	r.partitions = make([]*Partition, r.config.Partitions)
	for n := range r.partitions {
		r.partitions[n] = r.rebuild(msg.Partition(n))
	}
	for _, p := range r.partitions {
		r.out.Reset()
		p.Recover(r.now, 1, interrupted, &r.out)
		r.dispatch(p)
	}
	r.drain()
}

func (r *rig) rebuild(n msg.Partition) *Partition {
	r.t.Helper()
	c := r.config
	c.Partition = n
	p := r.open(c)
	r.replay(p)
	return p
}

func (r *rig) replay(p *Partition) {
	r.t.Helper()
	if err := replayLog(p, r.log); err != nil {
		r.t.Fatal(err)
	}
}

// converted writes a partition without rows as rows, and returns one that is built from those. The first one is of no
// use afterwards.
func converted(t *testing.T, p *Partition, sizes Rows) *Partition {
	t.Helper()
	c, store := p.config, new(rows.Memory)
	sizes.Source, sizes.Budget = nil, nil
	if err := p.WriteRows(sizes, store.Write); err != nil {
		t.Fatal(err)
	}

	c.Rows = sizes
	c.Rows.Source = store
	opened := New(c)
	if err := opened.Open(); err != nil {
		t.Fatal(err)
	}
	endReplay(opened)
	return opened
}

// step gives a command to a partition and carries out all of its effects.
func (r *rig) step(to msg.Partition, c msg.Command) {
	r.t.Helper()
	r.stepOnly(to, c)
	r.drain()
}

func (r *rig) stepOnly(to msg.Partition, c msg.Command) {
	r.t.Helper()
	c.Now = r.now
	r.out.Reset()
	r.partitions[to].Step(&c, &r.out)
	if r.dispatch(r.partitions[to]); r.eager {
		r.settle(to, c.Kind)
	}
}

func (r *rig) dispatch(p *Partition) {
	r.t.Helper()
	for _, record := range r.out.Records {
		r.log = append(r.log, logged{record.Partition, record.Index, msg.AppendRecord(nil, record)})
		if r.crashAfter--; r.crashAfter == 0 {
			r.sendReplies()
			r.restart(nil) // the effects and all later records are lost
			return
		}
	}
	if r.disks != nil {
		r.disks[p.config.Partition].take(&r.out)
	}
	for n := range r.out.Effects {
		switch e := &r.out.Effects[n]; e.Kind {
		case msg.EffectDeliver:
			r.queue = append(r.queue, parcel{e.Message.ID.Destination, msg.Command{Kind: msg.CommandDeliver, Message: e.Message}})
		case msg.EffectAck:
			r.queue = append(r.queue, parcel{e.Ack.Source, msg.Command{Kind: msg.CommandAck, Ack: e.Ack}})
		case msg.EffectProbe:
			r.queue = append(r.queue, parcel{e.Probe.To, msg.Command{Kind: msg.CommandProbe, Probe: e.Probe}})
		case msg.EffectReply:
			e.Waiter.(*caller).record(e)
		case msg.EffectRun:
			r.runs = append(r.runs, running{partition: p.config.Partition, turn: e.Turn})
			r.turns, r.awaited = append(r.turns, e.Turn), append(r.awaited, e.Index)
		case msg.EffectPerform:
			r.tasks = append(r.tasks, taskAttempt{p.config.Partition, e.Index, e.Task})
		case msg.EffectReport:
			r.reports, r.failing = append(r.reports, e.Reply), append(r.failing, e.Reply.Failing...)
		case msg.EffectInterrupt:
			r.interrupted = append(r.interrupted, e.Task)
		}
	}
}

// sendReplies sends the replies of the last step before a crash: the caller of a rig does
// not repeat its request.
func (r *rig) sendReplies() {
	for n := range r.out.Effects {
		if e := &r.out.Effects[n]; e.Kind == msg.EffectReply {
			e.Waiter.(*caller).record(e)
		}
	}
}

func (a *caller) record(e *msg.Effect) {
	a.replies, a.indexes = append(a.replies, e.Reply), append(a.indexes, e.Index)
}

// drain carries out parcels and runs until only held ones are left.
func (r *rig) drain() {
	r.t.Helper()
	for busy := true; busy; {
		busy = false
		for len(r.queue) > 0 {
			next := r.queue[0]
			r.queue = r.queue[1:]
			r.stepOnly(next.to, next.command)
			busy = true
		}
		for n := 0; n < len(r.runs); n++ {
			run := r.runs[n]
			if r.holding[run.turn.Message.Handler] || r.holding[run.turn.Message.Target.Key] {
				continue
			}
			r.runs = append(r.runs[:n], r.runs[n+1:]...)
			r.finish(run)
			busy = true
			break
		}
		for n, p := range r.partitions {
			r.serve(p)
			if due := p.NextDue(); due > 0 && due <= r.now {
				r.stepOnly(msg.Partition(n), msg.Command{Kind: msg.CommandTick})
				busy = true
			}
		}
	}
	for _, p := range r.partitions {
		if !r.unverified {
			p.verify()
		}
	}
}

// finish ends a run with the outcome of its handler.
func (r *rig) finish(run running) {
	r.t.Helper()
	handler := r.program[run.turn.Message.Handler]
	if handler == nil {
		r.t.Fatalf("no handler %q", run.turn.Message.Handler)
	}
	o := handler(run.turn)
	o.Run = run.turn.Run
	r.stepOnly(run.partition, run.turn.Ended(o))
}

// finishHeld ends the held runs of a handler or key, and holds no more of them.
func (r *rig) finishHeld(name string) {
	r.t.Helper()
	delete(r.holding, name)
	r.drain()
}

// advance lets time pass, in small steps.
func (r *rig) advance(d time.Duration) {
	r.t.Helper()
	for end := r.now + msg.Time(d); r.now < end; {
		r.now = min(end, r.now+msg.Time(max(d/50, 1)))
		r.drain()
	}
}

func (r *rig) place(ref msg.Ref) msg.Partition { return r.partitions[0].partitionOf(ref, "") }

// request makes a request. Its reply may come later.
func (r *rig) request(q msg.Request) *caller {
	r.t.Helper()
	a := &caller{}
	to := r.place(q.Target)
	switch q.Operation {
	case msg.OperationResult, msg.OperationRedeliver, msg.OperationDiscard:
		to = q.Invocation.Partition()
	default:
		if q.Invocation.IsZero() {
			r.invocations++
			q.Invocation = msg.NewInvocationID(to, 1<<16, r.invocations)
		}
	}
	r.step(to, msg.Command{Kind: msg.CommandRequest, Request: &q, Waiter: a})
	return a
}

// call makes a request and returns its reply, which must come at once.
func (r *rig) call(q msg.Request) msg.Reply {
	r.t.Helper()
	return r.request(q).reply(r.t)
}

// mustCall calls a handler of a thing without input, and fails the test if it gets an error.
func (r *rig) mustCall(key, handler string) {
	r.t.Helper()
	want(r.t, r.call(msg.Request{Target: ref(key), Handler: handler}), "")
}

// reply returns the only reply.
func (a *caller) reply(t *testing.T) msg.Reply {
	t.Helper()
	if len(a.replies) != 1 {
		t.Fatalf("got %d replies, want 1: %+v", len(a.replies), a.replies)
	}
	return a.replies[0]
}

func (a *caller) isWaiting() bool { return len(a.replies) == 0 }

// crashAfterEachRecord runs a test once for each record that it writes, and crashes after that
// record. The test must give the same result each time. Only the long form tries all records: the
// default run takes 1, 2, 4, 7, 11, 17 and so on.
func crashAfterEachRecord(t *testing.T, newRig func(*testing.T) *rig, test func(t *testing.T, r *rig)) {
	t.Helper()
	for crash, crashed := 1, true; crashed && !t.Failed(); crash += fulltest.Count(1+crash/2, 1) {
		t.Run(fmt.Sprint("crash after record ", crash), func(t *testing.T) {
			r := newRig(t)
			r.crashAfter = crash
			test(t, r)
			r.sameAfterReplay()
			crashed = r.crashAfter <= 0
		})
	}
}

// want fails the test unless a reply has an error with a code, or no error if the code is
// empty.
func want(t *testing.T, r msg.Reply, code string) {
	t.Helper()
	switch {
	case code == "" && r.Err != nil:
		t.Fatalf("got error %v, want none", r.Err)
	case code != "" && (r.Err == nil || r.Err.Code != code):
		t.Fatalf("got error %v and %q, want code %s", r.Err, r.Payload.Body, code)
	}
}

// wantResult fails the test unless a reply has a result and no error.
func wantResult(t *testing.T, r msg.Reply, result string) {
	t.Helper()
	want(t, r, "")
	if got := string(r.Payload.Body); got != result {
		t.Fatalf("got result %q, want %q", got, result)
	}
}

// sameAfterReplay compares every partition with one that is built from its log, with one that is built from its rows
// and the later records, and with one that is converted from its log.
func (r *rig) sameAfterReplay() {
	r.t.Helper()
	for n, p := range r.partitions {
		state := p.Dump()
		same := func(source string, other *Partition) {
			r.t.Helper()
			if text := difference(other.Dump(), state); text != "" {
				r.t.Fatalf("partition %d from %s: %s", n, source, text)
			}
		}
		whole := r.replayed(p.config)
		same("its log", whole)
		same("its rows", r.reopened(p.config))
		same("a conversion", converted(r.t, whole, p.config.Rows))
	}
}

func session(id byte, number uint64) msg.Identity {
	return msg.Identity{Session: msg.SessionID{id}, SessionNumber: number}
}

func body(text string) msg.Payload { return msg.Payload{Body: []byte(text)} }

func ref(key string) msg.Ref { return msg.Ref{Kind: "thing", Key: key} }

// thing returns the kind of most tests, with handlers. The handler "get" is a read.
func thing(handlers ...string) msg.Kind {
	k := msg.Kind{Name: "thing", StateVersion: 1}
	for _, name := range handlers {
		mode := msg.ModeUpdate
		if name == "get" {
			mode = msg.ModeRead
		}
		k.Handlers = append(k.Handlers, msg.Handler{Name: name, Mode: mode})
	}
	return k
}

// add is a handler that counts. Its output is the new count.
func add(t *msg.Turn) *msg.Outcome {
	n := 0
	fmt.Sscan(string(t.State.Root.Body), &n)
	text := fmt.Sprint(n + 1)
	root := body(text)
	return &msg.Outcome{Output: body(text), Root: &root, Version: 1}
}

// get is a read that returns the root.
func get(t *msg.Turn) *msg.Outcome { return &msg.Outcome{Output: t.State.Root} }

// panicking is a handler that panics.
func panicking(*msg.Turn) *msg.Outcome {
	return &msg.Outcome{Panicked: true, Err: msg.Errorf(msg.CodePanic, "oh")}
}

// tailTo returns a handler that ends with a tail call.
func tailTo(key, handler string) func(*msg.Turn) *msg.Outcome {
	return func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Tail: &msg.Outgoing{Target: ref(key), Handler: handler}}
	}
}

// sendTo returns a handler that counts and sends its input to keys.
func sendTo(handler string, keys ...string) func(*msg.Turn) *msg.Outcome {
	return func(t *msg.Turn) *msg.Outcome {
		o := add(t)
		for _, key := range keys {
			o.Sends = append(o.Sends, msg.Outgoing{Target: ref(key), Handler: handler, Payload: t.Message.Payload})
		}
		return o
	}
}

// keysOn returns keys of things that one partition owns.
func (r *rig) keysOn(p msg.Partition, count int) (keys []string) {
	for n := 0; len(keys) < count; n++ {
		if key := fmt.Sprint("key", n); r.place(ref(key)) == p {
			keys = append(keys, key)
		}
	}
	return keys
}

// instance returns an instance in memory or a copy of its row, or nil.
func (r *rig) instance(ref msg.Ref) *instance { return r.partitions[r.place(ref)].peekInstance(ref) }

func (r *rig) root(key string) string {
	i := r.instance(ref(key))
	if i == nil || !i.exists {
		return ""
	}
	return string(i.root.Body)
}

// wantRoot fails the test unless a thing has a root. An empty root means that it does not exist.
func (r *rig) wantRoot(key, root string) {
	r.t.Helper()
	if got := r.root(key); got != root {
		r.t.Errorf("%s: got root %q, want %q", ref(key), got, root)
	}
}

// callers counts the requests in flight, the invocations with waiters, and the repeats.
func callers(p *Partition) int {
	flights, waiting, attached := p.answers.Callers()
	return flights + waiting + attached
}
