package repartition

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// rig runs partitions one command at a time, in an order that a seed decides.
type rig struct {
	*testing.T
	random     *rand.Rand
	affinity   string // of the kind "note"
	now        msg.Time
	partitions []*engine.Partition
	commands   []command
	requests   uint64
	handled    map[msg.InvocationID]string // inputs of the handler "add"
	ttl        time.Duration               // of the kind "note"

	// The durable state is stored and then log. The running partitions write their batches to a copy.
	stored, live *rows.Memory
	log          [][]byte
	hasWholeLog  bool // stored is empty
}

type command struct {
	to msg.Partition
	msg.Command
}

// caller keeps the reply to a request.
type caller struct{ reply *msg.Reply }

func (c *caller) Answer(r msg.Reply) { c.reply = &r }

func account(key string) msg.Ref   { return msg.Ref{Kind: "account", Key: key} }
func note(key string) msg.Ref      { return msg.Ref{Kind: "note", Key: key} }
func flow(key string) msg.Ref      { return msg.Ref{Kind: "flow", Key: key} }
func body(text string) msg.Payload { return msg.Payload{Body: []byte(text)} }

func (r *rig) kinds() []msg.Kind {
	var handlers []msg.Handler
	for _, name := range []string{"add", "answer", "fan", "forward", "keep", "reject"} {
		handlers = append(handlers, msg.Handler{Name: name, Mode: msg.ModeUpdate})
	}
	return []msg.Kind{
		{Name: "account", Affinity: "customer", Handlers: handlers},
		{Name: "flow", Form: msg.FormWorkflow, Handlers: []msg.Handler{{Name: msg.HandlerRun, Mode: msg.ModeWorkflow}}},
		{Name: "note", Affinity: r.affinity, IdleTTL: r.ttl, Handlers: handlers},
	}
}

func newRig(t *testing.T, seed uint64, partitions int) *rig {
	r := &rig{T: t, random: rand.New(rand.NewPCG(seed, 1)), now: msg.Time(1_700_000_000 * time.Second), handled: map[msg.InvocationID]string{}}
	r.stored = new(rows.Memory)
	r.hasWholeLog = true
	r.start(partitions)

	var out engine.Output
	rules, _ := r.partitions[0].CheckKinds(r.kinds())
	r.partitions[0].AddKinds(r.now, rules, &out)
	r.dispatch(0, &out)
	return r
}

// start starts partitions on the durable state, as a new process does.
func (r *rig) start(partitions int, interrupted ...msg.Fingerprint) {
	events := []msg.Event{{Name: "paid", Subscribers: []msg.Subscriber{{Kind: "account"}, {Kind: "note"}}}}
	r.live = r.stored.Copy()
	r.commands = nil
	r.partitions = r.apply(r.openRows(r.live, partitions, engine.Config{Kinds: r.kinds(), Events: events}), r.log)
	for n, p := range r.partitions {
		var out engine.Output
		p.Recover(r.now, 1, interrupted, &out)
		r.dispatch(msg.Partition(n), &out)
	}
}

// tryMove ends the process at once, places the entities anew, and starts another. The first move of a rig begins
// without rows, like one of old data.
func (r *rig) tryMove(partitions int) error {
	if !r.hasWholeLog {
		return r.moveFrom(r.recoverRows(r.stored), partitions)
	}
	r.compareSources(partitions)
	return r.moveFrom(r.fold(r.log, nil), partitions)
}

// moveFrom is tryMove for given partitions.
func (r *rig) moveFrom(old []*engine.Partition, partitions int) error {
	target := new(rows.Memory)
	if err := r.moveRows(old, partitions, target); err != nil {
		return err
	}
	r.stored = target
	r.log = nil
	r.hasWholeLog = false
	r.start(partitions)
	return nil
}

func (r *rig) move(partitions int) {
	r.Helper()
	if err := r.tryMove(partitions); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) place(ref msg.Ref) msg.Partition { return r.partitions[0].Tables().Locks.Place(ref, "") }

// request gives a request to the partition of its target.
func (r *rig) request(q msg.Request) *caller {
	to, c := r.place(q.Target), new(caller)
	if r.requests++; q.Invocation.IsZero() {
		q.Invocation = msg.NewInvocationID(to, 1<<16, r.requests)
	}
	r.step(command{to, msg.Command{Kind: msg.CommandRequest, Request: &q, Waiter: c}})
	return c
}

func (r *rig) step(c command) {
	var out engine.Output
	c.Now = r.now
	r.partitions[c.to].Step(&c.Command, &out)
	r.dispatch(c.to, &out)
}

// dispatch carries out effects. It drops probes, so that a deadlock between runs stays.
func (r *rig) dispatch(at msg.Partition, out *engine.Output) {
	for _, record := range out.Records {
		r.log = append(r.log, msg.AppendRecord(nil, record))
	}
	for _, e := range out.Effects {
		switch e.Kind {
		case msg.EffectDeliver:
			r.commands = append(r.commands, command{e.Message.ID.Destination, msg.Command{Kind: msg.CommandDeliver, Message: e.Message}})
		case msg.EffectAck:
			r.commands = append(r.commands, command{e.Ack.Source, msg.Command{Kind: msg.CommandAck, Ack: e.Ack}})
		case msg.EffectReply:
			e.Waiter.Answer(e.Reply)
		case msg.EffectRun:
			o := r.turn(e.Turn)
			o.Run = e.Turn.Run
			r.commands = append(r.commands, command{at, e.Turn.Ended(o)})
		case msg.EffectPerform:
			done := &msg.TaskOutcome{Target: e.Task.Target, Name: e.Task.Task.Name(), Attempt: e.Task.Task.Attempt}
			r.commands = append(r.commands, command{at, msg.Command{Kind: msg.CommandTask, Task: done}})
		}
	}
	r.serveRows(at, out)
}

// serveRows does the reads and writes of a step at once, and lets the commands that have waited for them continue.
func (r *rig) serveRows(at msg.Partition, out *engine.Output) {
	p := r.partitions[at]
	for _, l := range out.Loads {
		l.Run()
		p.Loaded(l)
	}
	if out.Batch != nil {
		r.must(out.Batch.Write(r.live, r.live.Write))
		p.Written()
	}
	if p.IsLoading() {
		r.step(command{at, msg.Command{Kind: msg.CommandTick}})
	}
}

// work performs a number of commands and ticks.
func (r *rig) work(steps int) {
	for range steps {
		if len(r.commands) > 0 && r.random.IntN(30) > 0 {
			n := r.random.IntN(len(r.commands))
			c := r.commands[n]
			r.commands = slices.Delete(r.commands, n, n+1)
			r.step(c)
			continue
		}
		r.now += msg.Time(500 * time.Millisecond)
		for n, p := range r.partitions {
			if due := p.NextDue(); due > 0 && due <= r.now {
				r.step(command{msg.Partition(n), msg.Command{Kind: msg.CommandTick}})
			}
		}
	}
}

// items returns the inputs that an entity has added, in order.
func (r *rig) items(ref msg.Ref) (list []string) {
	if fields := r.partitions[r.place(ref)].State(ref).Fields; fields != nil {
		fields.Items("list", func(_ int, item []byte) bool {
			if _, ok := fields.Entry("map", string(item)); ok {
				list = append(list, string(item))
			}
			return true
		})
	}
	return list
}

func add(to msg.Ref, text string) msg.Outgoing {
	return msg.Outgoing{Target: to, Handler: "add", Payload: body(text)}
}

// turn is the program. Each handler adds its input to a list and a map.
func (r *rig) turn(t *msg.Turn) *msg.Outcome {
	if t.Mode == msg.ModeWorkflow {
		return workflowTurn(t)
	}
	m, text := t.Message, string(t.Message.Payload.Body)
	o := &msg.Outcome{Output: m.Payload, Changes: []msg.Change{
		{Kind: msg.ChangeAppend, Field: "list", Value: m.Payload.Body}, {Kind: msg.ChangePut, Field: "map", Key: text}}}
	switch m.Handler {
	case "add":
		if other, known := r.handled[m.Invocation]; known && other != text {
			r.Errorf("inputs %q and %q have the invocation id %s", other, text, m.Invocation)
		}
		r.handled[m.Invocation] = text
	case "paid":
		o.Sends = []msg.Outgoing{add(note("receipts"), text+" at "+m.Target.String())}
	case "forward":
		o.Tail = new(add(account("a"), text))
	case "fan":
		delayed := add(note("delayed"), text)
		delayed.NotBefore = t.Now + msg.Time(5*time.Second)
		o.Sends = []msg.Outgoing{add(note("ordered"), text), add(note("ordered"), text), delayed, {Target: note(text), Handler: "reject"}}
		o.Remind = []msg.Reminder{{Name: text, Handler: "add", Payload: body("reminder"), Due: delayed.NotBefore}}
	case "reject":
		o.DeadLetter = "rejected"
	case "keep":
		address, _ := json.Marshal(m.ReplyTo)
		o.Later, o.Root = true, &msg.Payload{Body: address}
	case "answer":
		o.Replies = []msg.LateReply{{Payload: m.Payload}}
		_ = json.Unmarshal(t.State.Root.Body, &o.Replies[0].To)
	}
	return o
}

// workflowTurn locks the accounts that are the letters of its key, calls the first one, runs an
// activity and sleeps. If the key ends with "?", it waits for a promise instead of sleeping.
// If it begins with ">", it only makes a tail call of the rest of the key.
func workflowTurn(t *msg.Turn) *msg.Outcome {
	key, d := t.Message.Target.Key, t.Deliveries[0]
	switch {
	case key == lender, key == borrower:
		return familyTurn(t)
	case strings.HasPrefix(key, asker):
		return askerTurn(t)
	case strings.HasPrefix(key, ">"):
		return &msg.Outcome{Ended: true, Tail: &msg.Outgoing{Target: flow(key[1:]), Handler: msg.HandlerRun}}
	case d.Kind == msg.DeliveryCancel:
		return &msg.Outcome{Ended: true, Err: msg.Errorf(msg.CodeCancelled, "cancelled")}
	case d.Err != nil || d.Step == 4:
		return &msg.Outcome{Ended: true, Output: body(key), Err: d.Err}
	case d.Step == 0:
		want := &msg.LockKeys{Step: 1}
		for _, letter := range key {
			want.Keys = append(want.Keys, msg.LockKey{Ref: account(string(letter))})
		}
		return &msg.Outcome{Lock: want}
	case d.Step == 1:
		call := add(account(key[:1]), key)
		call.Step, call.Hold = 2, true
		return &msg.Outcome{Sends: []msg.Outgoing{call}}
	case d.Step == 2:
		return &msg.Outcome{Tasks: []msg.Task{{Step: 3, Activity: "work"}}}
	case strings.HasSuffix(key, "?"):
		return &msg.Outcome{Promises: []msg.StepNumber{4}}
	}
	return &msg.Outcome{Remind: []msg.Reminder{{Name: "4", Due: t.Now + 1}}}
}

// summary describes the state in a way that does not depend on the order of independent inputs.
func (r *rig) summary() string {
	var lines []string
	for _, p := range r.partitions {
		for ref := range p.Entities {
			lines = append(lines, fmt.Sprintf("%s: %q", ref, slices.Sorted(slices.Values(r.items(ref)))))
		}
		for _, d := range p.Tables().DeadLetters.Values() {
			lines = append(lines, fmt.Sprint("dead letter ", d.Message.Target, r.partitions[r.place(d.Message.Target)] == p))
		}
		if s := p.Stats(); s.Locked+s.Prepared+s.Workflows+s.Queued+s.OutboxMessages+p.Tables().Answers.PendingLen() > 0 {
			r.Errorf("work is left: %+v", s)
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
