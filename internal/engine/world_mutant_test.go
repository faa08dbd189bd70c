package engine

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/channel"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// mutant is a bug, with the violation that the world has to report.
type mutant struct {
	name     string
	noticed  string // parts of the violation; one of them is enough
	sort     uint64 // of worlds; see worldOf
	alone    bool   // only worlds with one partition can find it
	mutation mutation
}

var mutants = []mutant{{
	name: "a consumed message is processed again", noticed: " twice|two outcomes|neither in the outbox nor consumed|which is not consumed",
	mutation: mutation{before: func(_ *world, p *Partition, c *msg.Command) {
		if c.Kind == msg.CommandDeliver {
			forgetConsumed(p, c.Message.ID)
		}
	}},
}, {
	name: "a high-water mark replaces the set of consumed numbers", noticed: "plan|work does not end",
	mutation: mutation{after: func(_ *world, p *Partition) { highWater(p) }, rebuilt: highWater},
}, {
	name: "a message leaves the outbox when it is delivered", noticed: "neither in the outbox nor consumed",
	mutation: mutation{before: func(w *world, p *Partition, c *msg.Command) {
		if c.Kind == msg.CommandDeliver && !p.channels.Consumed[c.Message.ID.Source].Has(c.Message.ID.Number) {
			w.partitions[c.Message.ID.Source].channels.Outboxes[p.config.Partition].Remove(c.Message.ID.Number)
		}
	}},
}, {
	name: "messages are processed in the order of their arrival", noticed: " does plan |two outcomes", sort: 4,
	mutation: mutation{before: func(_ *world, p *Partition, c *msg.Command) {
		if c.Kind == msg.CommandDeliver && !p.channels.Consumed[c.Message.ID.Source].Has(c.Message.ID.Number) && !ages(p, c.Message.ID) {
			inlet := &p.channels.Inlets[c.Message.ID.Source]
			inlet.Arrived = max(inlet.Arrived, c.Message.ID.Number-1)
		}
	}},
}, {
	name: "a call passes a held call of its entity", noticed: "runs after a later one", sort: 4,
	mutation: mutation{before: overtake},
}, {
	name: "a reminder that has fired is set again", noticed: " twice",
	mutation: mutation{after: func(_ *world, p *Partition) { setAgain(p) }},
}, {
	name: "a reminder fires early", noticed: " began at ",
	mutation: mutation{after: func(_ *world, p *Partition) { hurry(p) }},
}, {
	name: "a reply leaves before its record is durable", noticed: "",
	mutation: mutation{releaseEarly: true},
}, {
	name: "an activity begins before the record that requests it is durable", noticed: "has one token for",
	mutation: mutation{performEarly: true},
}, {
	name: "a read is answered before its state is durable", noticed: "the answer of a read depends on",
	mutation: mutation{readEarly: true},
}, {
	name: "a batch is published before its records are durable", noticed: "", sort: 1,
	mutation: mutation{publishEarly: true},
}, {
	name: "deferred inputs come back in another order", noticed: " does plan ", sort: 4,
	mutation: mutation{after: func(_ *world, p *Partition) { turnRound(p) }},
}, {
	name: "a deferred input is consumed", noticed: " does plan | ended as |half done|of its|work does not end|balances",
	mutation: mutation{before: func(_ *world, _ *Partition, c *msg.Command) {
		if c.Kind == msg.CommandOutcome {
			c.Outcome.Defer = false
		}
	}},
}, {
	name: "a rejected message is forgotten", noticed: "is no dead letter",
	mutation: mutation{before: func(_ *world, _ *Partition, c *msg.Command) {
		if c.Kind == msg.CommandOutcome && c.Outcome.DeadLetter != "" {
			c.Outcome.Err, c.Outcome.Keep, c.Outcome.DeadLetter = &msg.Error{Code: "refused", Class: msg.ClassFailed}, true, ""
		}
	}},
}, {
	name: "an accepted message is lost by a crash", noticed: "half done|work does not end|ended as failed",
	mutation: mutation{rebuilt: dropInbox},
}, {
	name: "the input of a workflow is lost by a crash", noticed: "work does not end|deadline_exceeded",
	mutation: mutation{rebuilt: func(p *Partition) {
		eachWorkflow(p, func(i *instance) {
			w := *i.owned.workflow
			w.Begin, i.owned.workflow = nil, &w
		})
	}},
}, {
	name: "an activity is lost by a crash", noticed: "work does not end|deadline_exceeded",
	mutation: mutation{rebuilt: func(p *Partition) {
		eachWorkflow(p, func(i *instance) {
			for t := range i.owned.tasks.All() {
				folding{p: p, i: i}.endTask(t.Name())
				return
			}
		})
	}},
}, {
	name: "an activity that has ended is requested again", noticed: "two outcomes|replay",
	mutation: mutation{replayed: true, after: func(_ *world, p *Partition) {
		eachWorkflow(p, func(i *instance) {
			if w := i.workflow(); i.owned.tasks.Len() == 0 && !w.Status.Ended() && i.entries() == 2 {
				p.setTask(i, &msg.Task{Run: w.Run, Step: 1, Attempt: 1})
			}
		})
	}},
}, {
	name: "answers are lost by a crash", noticed: " twice|never submitted|got the answer",
	mutation: mutation{rebuilt: func(p *Partition) {
		p.answers = answers.New(&p.config.Limits)
		p.cache.answers = p.answers
		p.cache.useAnswerRows(true)
	}},
}, {
	name: "the outcome of an abandoned run counts", noticed: "late outcome",
	mutation: mutation{before: func(_ *world, p *Partition, c *msg.Command) {
		if c.Kind == msg.CommandAbandon {
			c.Kind, c.Run = msg.CommandTick, 0 // the partition does not learn of it
		}
	}},
}, {
	name: "a run sees later changes", noticed: "its snapshot was",
	mutation: mutation{after: func(w *world, p *Partition) { shareFields(w, p) }},
}, {
	name: "a step changes state without a record", noticed: "replay",
	mutation: mutation{replayed: true, after: func(_ *world, p *Partition) {
		if i, ok := p.instances.order.Min(); ok && i.exists {
			i.touched++
		}
	}},
}, {
	name: "answers are forgotten without a record", noticed: "replay",
	mutation: mutation{replayed: true, after: func(_ *world, p *Partition) {
		if a := p.answers.Ended.Front(); a != nil && p.answers.Ended.Len > 5 {
			p.answers.Remove(a)
		}
	}},
}, {
	name: "locks are acquired in different orders", alone: true, noticed: "work does not end|deadline_exceeded",
	mutation: mutation{before: onDelivery(msg.MessageLockRequest, func(_ *world, _ *Partition, m *msg.Message) {
		if m.ID.Number%2 == 1 {
			m.Keys = slices.Clone(m.Keys)
			slices.Reverse(m.Keys)
			m.Target = m.Keys[0].Ref
		}
	})},
}, {
	name: "a release goes only to the first partition", noticed: "work does not end|deadline_exceeded",
	mutation: mutation{before: onDelivery(msg.MessageLockRelease, func(_ *world, p *Partition, m *msg.Message) {
		m.Keys = slices.DeleteFunc(slices.Clone(m.Keys), func(k msg.LockKey) bool { return p.partitionOf(k.Ref, "") != p.config.Partition })
	})},
}, {
	name: "every message passes a lock", noticed: " holds its lock",
	mutation: mutation{before: onDelivery(msg.MessageSend, func(_ *world, p *Partition, m *msg.Message) {
		if k := p.locks.KeyOf(m.Target); k.IsLocked() {
			m.Hold = k.Holders[0].Holder
		}
	})},
}, {
	name: "a lock is lost by a crash", noticed: " holds its lock|half done|is done|are done|under a shared lock",
	mutation: mutation{rebuilt: func(p *Partition) {
		for _, k := range p.locks.Locks("", 0) {
			var r msg.Record
			for _, h := range k.Holders {
				r.Locks = append(r.Locks, msg.LockChange{Holder: h.Holder, Released: true})
			}
			p.locks.Fold(k.Ref, &r)
		}
	}},
}, {
	name: "a refused event is committed where it is prepared", noticed: "was applied at|add up|are done|half done|refused",
	mutation: mutation{before: onDelivery(msg.MessageEventAbort, func(_ *world, _ *Partition, m *msg.Message) {
		m.Kind = msg.MessageEventCommit
	})},
}, {
	name: "an event is applied before it is decided", noticed: "patch of the root|was applied at|add up|are done|half done|refused",
	mutation: mutation{after: func(_ *world, p *Partition) {
		p.instances.order.Scan(func(i *instance) bool {
			if held := p.locks.PreparedAt(i.ref); held != nil {
				for n := range held.Changes {
					folding{p, i, &msg.Record{Index: p.index}}.applyChange(&held.Changes[n])
				}
				rest := *held
				rest.Changes, i.view = nil, nil
				p.locks.Prepare(i.ref, &rest)
			}
			return true
		})
	}},
}, {
	name: "a prepared event is lost by a crash", noticed: "was applied at|add up|are done|half done",
	mutation: mutation{rebuilt: func(p *Partition) {
		p.instances.order.Scan(func(i *instance) bool {
			if held := p.locks.PreparedAt(i.ref); held != nil {
				p.locks.Fold(i.ref, &msg.Record{Decided: held.Event})
			}
			return true
		})
	}},
}}

// onDelivery returns a function that changes delivered messages of a kind.
func onDelivery(kind msg.MessageKind, change func(*world, *Partition, *msg.Message)) func(*world, *Partition, *msg.Command) {
	return func(w *world, p *Partition, c *msg.Command) {
		if c.Kind == msg.CommandDeliver && c.Message.Kind == kind {
			changed := *c.Message
			change(w, p, &changed)
			c.Message = &changed
		}
	}
}

// TestPlantedBugsAreFound plants one bug at a time, and expects a violation that names it in
// the worlds of a few seeds.
func TestPlantedBugsAreFound(t *testing.T) {
	const seedsMax = 60
	for n, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			if n > 0 {
				fulltest.Slow(t, "simulates worlds until one fails")
			}
			t.Parallel()
			m.mutation.planted = true
			stride := uint64(5) // worldOf has five sorts, and four numbers of partitions
			if m.alone {
				stride = 20
			}
			for seed := uint64(0); seed < seedsMax; seed++ {
				o := worldOf(seed*stride + m.sort)
				o.crashes, o.mutation = 40, m.mutation
				violation := newWorld(o).run()
				if violation == "" {
					continue
				}
				first, _, _ := strings.Cut(violation, "\n")
				about := func(part string) bool { return strings.Contains(violation, part) }
				if !slices.ContainsFunc(strings.Split(m.noticed, "|"), about) && !(invariant.Enabled && about("invariant violated")) {
					t.Fatalf("seed %d: got violation %q, want one with %q", o.seed, first, m.noticed)
				}
				t.Logf("seed %d: %.200s", o.seed, first)
				return
			}
			t.Fatalf("got no violation in %d worlds", seedsMax)
		})
	}
}

func forgetConsumed(p *Partition, id msg.MessageID) {
	c := &p.channels.Consumed[id.Source]
	if !c.Has(id.Number) || id.Number+channel.Window < c.High {
		return
	}
	kept := channel.Consumed{Low: id.Number - 1, High: id.Number - 1}
	for n := id.Number + 1; n <= c.High && n <= kept.Low+channel.Window; n++ {
		if c.Has(n) {
			kept.Add(n)
		}
	}
	*c = kept
	p.channels.Inlets[id.Source].Arrived = id.Number - 1
}

func highWater(p *Partition) {
	for n := range p.channels.Consumed {
		p.channels.Consumed[n] = channel.Consumed{Low: p.channels.Consumed[n].High, High: p.channels.Consumed[n].High}
	}
}

// ages reports whether a message has arrived and waits.
func ages(p *Partition, id msg.MessageID) bool {
	for in := range p.aging.All() {
		if in.message.ID == id {
			return true
		}
	}
	return false
}

// setAgain sets a copy of each reminder whose handler runs.
func setAgain(p *Partition) {
	p.instances.order.Scan(func(i *instance) bool {
		if l := i.live; l != nil && l.running != nil && l.running.input != nil && l.running.input.message.Kind == msg.MessageTimer && strict(i.ref.Kind) {
			m := l.running.input.message
			if i.reminder("again "+m.Reminder) == nil && !strings.HasPrefix(m.Reminder, "again ") {
				p.armReminder(i, i.ensureOwned().setReminder(msg.Reminder{Name: "again " + m.Reminder, Handler: m.Handler, Payload: m.Payload, Due: p.now}))
			}
		}
		return true
	})
}

// hurry lets reminders fire early.
func hurry(p *Partition) {
	p.instances.order.Scan(func(i *instance) bool {
		if i.owned == nil {
			return true
		}
		for r := range i.owned.reminders.All() {
			if r.timer != nil && r.Due == r.timer.Due && r.Due > p.now+msg.Time(200*time.Millisecond) && r.Schedule == (msg.Schedule{}) {
				p.timers.Disarm(r.timer)
				r.Due -= msg.Time(100 * time.Millisecond)
				p.armReminder(i, r)
			}
		}
		return true
	})
}

// turnRound reverses the order of deferred inputs.
func turnRound(p *Partition) {
	p.instances.order.Scan(func(i *instance) bool {
		if i.live != nil {
			slices.Reverse(i.live.aside)
		}
		return true
	})
}

func eachWorkflow(p *Partition, do func(*instance)) {
	p.instances.order.Scan(func(i *instance) bool {
		if i.workflow() != nil {
			do(i)
		}
		return true
	})
}

func dropInbox(p *Partition) {
	p.instances.order.Scan(func(i *instance) bool {
		if i.owned != nil {
			for a := range i.owned.inbox.All() {
				i.owned.inbox.Remove(a.id)
				break
			}
		}
		return true
	})
}

// shareFields replaces the snapshot of a run with the live fields of its instance.
func shareFields(w *world, p *Partition) {
	if len(w.runs) == 0 {
		return
	}
	last := &w.runs[len(w.runs)-1]
	if i := p.instances.byRef[last.turn.Message.Target]; last.partition == p.config.Partition && i != nil && last.turn.State.Fields == i.view && i.view != nil {
		last.turn.State.Fields = &field.View{Fields: i.fields}
	}
}
