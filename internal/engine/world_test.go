package engine

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// world simulates a log group: partitions that take one command at a time, a log that is
// durable up to some record, parcels between partitions that are delayed, reordered and
// duplicated, runs that end in any order or are abandoned, clients that repeat requests,
// rows that leave memory and are loaded again, and crashes.
// One seed gives one history.
//
// The world checks the partitions after each step (check), and its program checks the turns
// (execute). The method finish checks the final state.
type world struct {
	options worldOptions
	random  *rand.Rand
	planner planner
	now     msg.Time

	partitions []*Partition
	log        []logged
	durable    int         // records of the log that are durable
	indexes    []msg.Index // by partition: the last durable record

	network []parcel
	runs    []running
	held    []heldReply
	stores  []store
	calls   map[msg.Ref][]msg.InvocationID // see checkOrder
	passed  map[msg.InvocationID]bool
	tasks   []taskAttempt
	tokens  map[string]string // inputs of activities, by token
	cut     map[string]bool   // workflows that have lost a lock to an operator

	clients     []*client
	exchanges   []*exchange
	invocations uint64
	stamps      map[string]msg.Index // the newest counts and versions in replies, by name
	states      map[string]string    // by entity and version: what it was
	out         Output
	trace       hash.Hash
	violation   string
	stats       worldStats
}

// worldOptions configures a world.
type worldOptions struct {
	seed       uint64
	partitions int
	steps      int
	keys       int // of accounts
	fan        int // sends of a plan
	clients    int
	crashes    int           // per 10,000 steps
	slow       string        // key of an entity whose turns take long
	wide       int           // sends of some plans
	pace       time.Duration // most that the time moves at once
	faults     int           // percent of the turns
	defers     int           // percent of the plans that wait for others
	operator   bool          // an operator resumes, skips and redelivers
	forgetful  bool          // clients repeat no request whose answer may be forgotten
	limits     Limits
	mutation   mutation
}

// mutation is a planted bug, which the world has to find.
type mutation struct {
	planted      bool // there is one: the world does not verify partitions or compare replays
	replayed     bool // it compares replays nevertheless
	releaseEarly bool // replies leave before their record is durable
	performEarly bool // activities begin before the record that requests them is durable
	readEarly    bool // a read is answered directly before the state that it read is durable
	publishEarly bool // a batch is published before the log is durable at its end

	before  func(w *world, p *Partition, c *msg.Command) // is called before each step
	after   func(w *world, p *Partition)                 // is called after each step
	rebuilt func(p *Partition)                           // is called before each recovery
}

type worldStats struct {
	crashes, replays, answered, repeated, refused, late, duplicates                int
	accepts, attempts, acks, resumed, skipped, redelivered, pruned, blocked, early int
	performed, interrupted, workflows                                              int
	direct, indirect                                                               int // reads
	publications, loads, evictions                                                 int
	deferred, bounced                                                              int
	granted, prepared, aborted, cut                                                int
}

// logged is a record in the log.
type logged struct {
	partition msg.Partition
	index     msg.Index
	bytes     []byte
}

// replayLog applies the records of a log that a partition has not seen, and ends the replay.
func replayLog(p *Partition, log []logged) error {
	for _, l := range log {
		if l.partition != p.config.Partition || l.index <= p.Index() {
			continue
		}
		r, err := msg.DecodeRecord(l.bytes)
		if err != nil {
			return fmt.Errorf("decode record %d: %w", l.index, err)
		}
		if err := p.Apply(r); err != nil {
			return fmt.Errorf("apply: %w", err)
		}
	}
	endReplay(p)
	return nil
}

// endReplay settles the outboxes of a partition that is compared and not started.
func endReplay(p *Partition) {
	for n := range p.channels.Outboxes {
		p.channels.Outboxes[n].EndReplay()
	}
}

// parcel is a message or an acknowledgement on its way.
type parcel struct {
	to      msg.Partition
	command msg.Command
}

// running is a run of a handler.
type running struct {
	partition msg.Partition
	turn      *msg.Turn
	digest    string // of the snapshot when the run began
	abandoned bool
}

// taskAttempt is an attempt of an activity that a partition has requested.
type taskAttempt struct {
	partition msg.Partition
	index     msg.Index
	run       *msg.TaskRun
}

// heldReply is a reply that waits until its record is durable.
type heldReply struct {
	partition msg.Partition
	index     msg.Index
	waiter    *waiter
	reply     msg.Reply
}

const startTime = msg.Time(1_700_000_000 * time.Second)

func newWorld(o worldOptions) *world {
	w := &world{
		options: o, random: rand.New(rand.NewPCG(o.seed, 1)), now: startTime,
		partitions: make([]*Partition, o.partitions), indexes: make([]msg.Index, o.partitions),
		stamps: map[string]msg.Index{}, states: map[string]string{}, trace: sha256.New(),
		stores: make([]store, o.partitions), tokens: map[string]string{}, cut: map[string]bool{},
		calls: map[msg.Ref][]msg.InvocationID{}, passed: map[msg.InvocationID]bool{},
	}
	w.planner.w = w
	for n := range w.partitions {
		w.partitions[n] = w.reopen(msg.Partition(n), true)
		w.recover(msg.Partition(n), nil)
	}
	for n := range o.clients {
		w.clients = append(w.clients, newClient(w, n))
	}
	return w
}

func (w *world) config(p msg.Partition) Config {
	return Config{Partition: p, Partitions: w.options.partitions, Kinds: kinds, Events: transfers, Limits: w.options.limits}
}

func (w *world) chance(percent int) bool { return w.random.IntN(100) < percent }

func (w *world) duration(limit time.Duration) time.Duration {
	return time.Duration(w.random.Int64N(int64(limit)))
}

// failed is the panic that stops a world.
type failed struct{ text string }

func (w *world) violate(format string, args ...any) {
	panic(failed{fmt.Sprintf(format, args...)})
}

// run runs the steps of the world, lets all work end, and returns the first violation, or an
// empty string.
func (w *world) run() (violation string) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failed:
			violation = r.text
		default:
			violation = fmt.Sprintf("%v\n%s", r, debug.Stack())
		}
	}()
	for range w.options.steps {
		w.turn()
	}
	w.quiet()
	w.finish()
	return ""
}

// turn does one random thing.
func (w *world) turn() {
	if w.random.IntN(10_000) < w.options.crashes {
		w.crash()
		return
	}
	w.serve()
	switch n := w.random.IntN(1000); {
	case n < 280:
		w.clients[w.random.IntN(len(w.clients))].act()
	case n < 580:
		w.deliver()
	case n < 800:
		w.execute()
	case n < 830:
		w.perform()
	case n < 880:
		w.sync()
	case n < 950:
		w.now += msg.Time(w.duration(w.options.pace))
		w.tick()
	case n < 990:
		w.save()
	case n < 998:
		w.operate()
	default:
		w.replay()
	}
}

// step gives a command to a partition and dispatches the result.
func (w *world) step(to msg.Partition, c msg.Command) {
	c.Now = w.now - msg.Time(w.duration(time.Millisecond)) // clocks of loops differ
	p := w.partitions[to]
	w.noteCall(&c)
	if f := w.options.mutation.before; f != nil {
		f(w, p, &c)
	}
	w.out.Reset()
	if turn := shortRead(p, &c); turn != nil {
		w.out.run(turn)
	} else {
		p.Step(&c, &w.out)
	}
	w.dispatch(p)
	if f := w.options.mutation.after; f != nil {
		f(w, p)
	}
	w.check(p)
}

// shortRead gives half of the calls and peeks to Partition.Read first, as a node does.
func shortRead(p *Partition, c *msg.Command) *msg.Turn {
	if c.Kind != msg.CommandRequest || c.Request.Invocation[15]%2 == 0 ||
		c.Request.Operation != msg.OperationCall && c.Request.Operation != msg.OperationPeek {
		return nil
	}
	return p.Read(c)
}

// dispatch appends the records of a step to the log, and then carries out its effects.
func (w *world) dispatch(p *Partition) {
	w.takeRows(p)
	for _, r := range w.out.Records {
		bytes := msg.AppendRecord(nil, r)
		w.trace.Write(bytes)
		w.log = append(w.log, logged{p.config.Partition, r.Index, bytes})
		w.count(r)
	}
	for n := range w.out.Effects {
		w.effect(p, &w.out.Effects[n])
	}
}

func (w *world) count(r *msg.Record) {
	if r.Pruned > 0 {
		w.stats.pruned++
	}
	if len(r.Locks) > 0 && !r.Locks[0].Released {
		w.stats.granted++
	}
	if r.Prepared != nil {
		w.stats.prepared++
	}
	if !msg.Fingerprint(r.Decided).IsZero() && len(r.Changes) == 0 {
		w.stats.aborted++
	}
	switch r.Kind {
	case msg.RecordAccept:
		w.stats.accepts++
	case msg.RecordAttempt:
		w.stats.attempts++
	case msg.RecordAck:
		w.stats.acks++
	}
}

func (w *world) effect(p *Partition, e *msg.Effect) {
	switch e.Kind {
	case msg.EffectRun:
		w.checkOrder(e.Turn.Message)
		e.Turn.Direct = e.Turn.Direct && (e.Turn.Seen <= w.indexes[p.config.Partition] || w.options.mutation.readEarly)
		w.runs = append(w.runs, running{p.config.Partition, e.Turn, digest(&e.Turn.State), false})
	case msg.EffectDeliver:
		w.send(e.Message.ID.Destination, msg.Command{Kind: msg.CommandDeliver, Message: e.Message})
	case msg.EffectAck:
		w.send(e.Ack.Source, msg.Command{Kind: msg.CommandAck, Ack: e.Ack})
	case msg.EffectPerform:
		w.tasks = append(w.tasks, taskAttempt{p.config.Partition, e.Index, e.Task})
	case msg.EffectInterrupt:
		w.interrupt(e.Task)
	case msg.EffectReply:
		if e.Index > p.Index() {
			w.violate("a reply depends on record %d of partition %d, which ends at %d", e.Index, p.config.Partition, p.Index())
		}
		h := heldReply{p.config.Partition, e.Index, e.Waiter.(*waiter), e.Reply}
		if e.Index <= w.indexes[h.partition] || w.options.mutation.releaseEarly {
			h.waiter.answer(&h)
			return
		}
		w.held = append(w.held, h)
	}
}

// send sends a parcel, sometimes twice.
func (w *world) send(to msg.Partition, c msg.Command) {
	w.network = append(w.network, parcel{to, c})
	if w.chance(5) {
		w.stats.duplicates++
		w.network = append(w.network, parcel{to, c})
	}
}

// deliver delivers a parcel: mostly the oldest, sometimes a random one.
func (w *world) deliver() {
	if len(w.network) == 0 {
		return
	}
	n := 0
	if w.chance(30) {
		n = w.random.IntN(len(w.network))
	}
	next := w.network[n]
	w.network = append(w.network[:n], w.network[n+1:]...)
	w.step(next.to, next.command)
}

// execute ends a run: the run returns, has a fault, or is abandoned and returns later.
func (w *world) execute() {
	if len(w.runs) == 0 {
		return
	}
	n := w.random.IntN(len(w.runs))
	r := w.runs[n]
	if r.turn.Message.Target.Key == w.options.slow && !w.chance(2) {
		return
	}
	if w.chance(2) && !r.abandoned {
		w.runs[n].abandoned = true
		w.step(r.partition, r.turn.GivenUp())
		return
	}
	w.runs = append(w.runs[:n], w.runs[n+1:]...)
	if now := digest(&r.turn.State); now != r.digest {
		w.violate("run %d of %s: its snapshot was\n%s\nwhen it began, and is now\n%s", r.turn.Run, r.turn.Message.Target, r.digest, now)
	}
	o := execute(r.turn, w.violate)
	if w.chance(w.options.faults) {
		o = &msg.Outcome{Run: r.turn.Run, Fault: "cannot decode the state"}
	}
	if r.abandoned {
		w.stats.late++
	}
	if r.turn.Waiter != nil {
		w.answerRead(&r, o)
		return
	}
	if o.Defer {
		w.stats.deferred++
	}
	if o.DeadLetter != "" {
		w.stats.bounced++
	}
	before, target := len(w.log), r.turn.Message.Target // the step may free the turn
	w.step(r.partition, r.turn.Returned(o))
	if r.abandoned && len(w.log) != before {
		w.violate("the late outcome of run %d of %s wrote %d records", o.Run, target, len(w.log)-before)
	}
}

// perform ends an attempt of an activity, which succeeds, fails or has a fault, or sends a
// heartbeat.
func (w *world) perform() {
	if len(w.tasks) == 0 {
		return
	}
	n := w.random.IntN(len(w.tasks))
	a := w.tasks[n]
	if a.index > w.indexes[a.partition] && !w.options.mutation.performEarly {
		return
	}
	w.stats.performed++
	token, input := a.run.Token(), string(a.run.Task.Input.Body)
	if known, ok := w.tokens[token]; ok && known != input {
		w.violate("activity %s of %s has one token for the inputs %q and %q", a.run.Task.Activity, a.run.Target, known, input)
	}
	w.tokens[token] = input
	o := &msg.TaskOutcome{Target: a.run.Target, Name: a.run.Task.Name(), Attempt: a.run.Task.Attempt}
	switch {
	case w.chance(5):
		o.Output = msg.Payload{Body: []byte("still here")}
		w.step(a.partition, msg.Command{Kind: msg.CommandHeartbeat, Task: o})
		return
	case w.chance(20):
		o.Err, o.Retryable = &msg.Error{Code: "busy", Class: msg.ClassUnavailable, Message: "later"}, true
	case w.chance(10):
		o.Fault = "it is not served"
	}
	w.tasks = append(w.tasks[:n], w.tasks[n+1:]...)
	w.step(a.partition, msg.Command{Kind: msg.CommandTask, Task: o})
}

func (w *world) interrupt(run *msg.TaskRun) {
	w.stats.interrupted++
	for n, a := range w.tasks {
		if a.run.Token() == run.Token() && w.chance(50) { // otherwise it has a late outcome
			w.tasks = append(w.tasks[:n], w.tasks[n+1:]...)
			return
		}
	}
}

// answerRead answers the caller of a read that has returned, as an executor does.
func (w *world) answerRead(r *running, o *msg.Outcome) {
	switch {
	case r.abandoned: // its caller has an answer
	case r.turn.Direct && o.Fault == "" && !o.Panicked:
		w.stats.direct++
		if durable := w.indexes[r.partition]; r.turn.Seen > durable {
			w.violate("the answer of a read depends on record %d of partition %d, which is durable up to %d", r.turn.Seen, r.partition, durable)
		}
		h := heldReply{r.partition, r.turn.Seen, r.turn.Waiter.(*waiter), r.turn.Answer(o)}
		h.waiter.answer(&h)
	default:
		w.stats.indirect++
		w.step(r.partition, r.turn.Ended(o))
	}
}

// sync makes more of the log durable, and sends the replies that waited for it.
func (w *world) sync() {
	before := w.durable
	if n := len(w.log) - w.durable; n > 0 {
		w.durable += 1 + w.random.IntN(n)
	}
	for _, l := range w.log[before:w.durable] {
		w.indexes[l.partition] = l.index
	}
	w.sendHeld()
}

func (w *world) sendHeld() {
	waiting := w.held[:0]
	for _, h := range w.held {
		if h.index <= w.indexes[h.partition] {
			h.waiter.answer(&h)
		} else {
			waiting = append(waiting, h)
		}
	}
	w.held = waiting
}

// tick gives a tick to each partition that has a due timer.
func (w *world) tick() {
	for n, p := range w.partitions {
		if due := p.NextDue(); due > 0 && due <= w.now {
			w.step(msg.Partition(n), msg.Command{Kind: msg.CommandTick})
		}
	}
}

// save requests a batch for a publication.
func (w *world) save() { w.partitions[w.random.IntN(len(w.partitions))].RequestBatch(false) }

// rebuild returns a partition without rows that is built from the log.
func (w *world) rebuild(n msg.Partition) *Partition {
	p := New(w.config(n))
	if err := replayLog(p, w.log); err != nil {
		w.violate("%v", err)
	}
	return p
}

// replay compares each partition with one that is built from the log, and with those that
// are built from the kept rows.
func (w *world) replay() {
	if w.options.mutation.planted && !w.options.mutation.replayed {
		return
	}
	for n, p := range w.partitions {
		want := p.Dump()
		w.sameState("replay from nothing", w.rebuild(msg.Partition(n)).Dump(), want)
		for _, published := range w.stores[n].published {
			w.stats.replays++
			w.sameState(fmt.Sprintf("replay of partition %d from its rows", n), w.open(msg.Partition(n), published).Dump(), want)
		}
	}
}

func (w *world) sameState(what, got, want string) {
	if text := difference(got, want); text != "" {
		w.violate("%s: %s", what, text)
	}
}

// crash loses all volatile state, and a random part of the log that is not durable.
func (w *world) crash() {
	w.stats.crashes++
	keep := w.durable + w.random.IntN(len(w.log)-w.durable+1)
	w.log = w.log[:keep]
	w.durable = keep
	clear(w.indexes)
	for _, l := range w.log {
		w.indexes[l.partition] = l.index
	}
	interrupted := make([][]msg.Fingerprint, len(w.partitions))
	for _, r := range w.runs {
		if !r.abandoned && w.chance(50) {
			interrupted[r.partition] = append(interrupted[r.partition], r.turn.Fingerprint())
		}
	}
	w.network, w.runs, w.held, w.tasks = nil, nil, nil, nil
	w.now += msg.Time(w.duration(2 * time.Second))
	for n, p := range w.partitions {
		w.stats.evictions += int(p.Stats().Evictions)
		w.partitions[n] = w.reopen(msg.Partition(n), w.chance(20))
		if f := w.options.mutation.rebuilt; f != nil {
			f(w.partitions[n])
		}
	}
	for n := range w.partitions {
		w.recover(msg.Partition(n), interrupted[n])
	}
	for _, c := range w.clients {
		c.disconnect()
	}
	w.checkAll()
}

func (w *world) recover(n msg.Partition, interrupted []msg.Fingerprint) {
	p := w.partitions[n]
	w.out.Reset()
	p.Recover(w.now, 1, interrupted, &w.out)
	w.dispatch(p)
}

// quiet runs the world without crashes, faults and new requests until all work has ended.
func (w *world) quiet() {
	w.options.faults = 0
	for range 200_000 {
		busy := len(w.network)+len(w.runs) > 0
		w.deliver()
		w.execute()
		w.perform()
		w.serve()
		if !busy {
			if w.sync(); w.durable < len(w.log) {
				continue
			}
			if w.operateAll(); w.settled() {
				return
			}
			w.now += msg.Time(w.duration(50 * time.Millisecond))
		}
		if w.chance(20) || !busy {
			w.tick()
		}
	}
	w.violate("work does not end: %d parcels, %d runs, %d activities", len(w.network), len(w.runs), len(w.tasks))
}

// settled reports whether all requests have answers and only periodic reminders are left.
// Clients repeat requests that need it.
func (w *world) settled() bool {
	done := true
	for _, c := range w.clients {
		done = c.conclude() && done
	}
	for _, p := range w.partitions {
		if !done || p.IsLoading() || p.stats.Workflows+p.stats.Tasks+p.inboxes.bytes+p.queues.waiting > 0 {
			return false // without reading all rows
		}
	}
	for _, p := range w.partitions {
		p.allInstances(func(i *instance) bool {
			if i.live != nil && !i.live.idle() {
				done = false
			}
			if i.owned == nil {
				return true
			}
			if i.owned.inbox.Len()+i.owned.tasks.Len() > 0 || i.workflow() != nil && !i.workflow().Status.Ended() {
				done = false
			}
			for r := range i.owned.reminders.All() {
				done = done && r.Schedule != (msg.Schedule{})
			}
			return true
		})
		for d := range p.channels.Outboxes {
			done = done && p.channels.Outboxes[d].Messages.Len() == 0
		}
	}
	return done && len(w.network)+len(w.runs)+len(w.held) == 0
}

// operate lets an operator resume a parked entity, redeliver a dead letter or release a lock.
func (w *world) operate() {
	if w.options.operator {
		p := w.partitions[w.random.IntN(len(w.partitions))]
		w.operateOn(p)
		w.takeLock(p)
	}
}

func (w *world) operateAll() {
	for _, p := range w.partitions {
		w.operateOn(p)
		w.move(p)
	}
}

// move runs a turn at an entity that has deferred inputs, so that it takes some of them.
func (w *world) move(p *Partition) {
	var target msg.Ref
	p.instances.order.Scan(func(i *instance) bool {
		if i.live != nil && len(i.live.aside) > 0 {
			target = i.ref
		}
		return target.Kind == ""
	})
	if target.Kind != "" {
		w.invocations++
		id := msg.NewInvocationID(p.config.Partition, 1<<16, w.invocations)
		w.operation(p, &msg.Request{Target: target, Handler: "do", Payload: encode(&plan{Token: w.planner.next()}), Invocation: id})
	}
}

func (w *world) operateOn(p *Partition) {
	request := msg.Request{Operation: msg.OperationResume}
	if _, i, ok := p.parked.Min(); ok {
		request.Target = i.ref
		if w.stats.resumed++; w.options.faults > 0 && w.chance(30) {
			w.stats.skipped++
			request.Operation = msg.OperationSkip
		}
		w.operation(p, &request)
	}
	if d := firstLetter(p); d != nil && w.options.operator {
		if isRefused(d) {
			w.operation(p, &msg.Request{Operation: msg.OperationDiscard, Invocation: d.ID})
			return
		}
		w.stats.redelivered++
		w.operation(p, &msg.Request{Operation: msg.OperationRedeliver, Invocation: d.ID})
	}
}

// takeLock releases a lock of a workflow, sometimes.
func (w *world) takeLock(p *Partition) {
	list := p.locks.Locks("", 1)
	if len(list) == 0 || !w.chance(30) {
		return
	}
	h := list[0].Holders[w.random.IntN(len(list[0].Holders))].Holder
	w.cut[h.Workflow.Key] = true
	w.stats.cut++
	w.operation(p, &msg.Request{Operation: msg.OperationRelease, Target: list[0].Ref, Holder: h})
}

func (w *world) operation(p *Partition, r *msg.Request) {
	if p.IsLoading() {
		return // an earlier operation may wait for its rows, and this one would repeat it
	}
	w.step(p.config.Partition, msg.Command{Kind: msg.CommandRequest, Request: r, Waiter: &waiter{operator: w}})
}
