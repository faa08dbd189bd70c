package world

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/queue"
)

// This file checks the second law: every wait can end (docs/design/simulation.md#two-laws-that-every-world-checks). It models
// the waits from the account and the tickets, and uses nothing of the engine's search for deadlocks.

// party is a run or a message that may wait for other parties. A wait for a time, a signal, an activity or an operator
// can always end, and so has no needs.
type party struct {
	name  string
	needs []need // it can go on once it has all of them
	free  bool   // it can go on now or later
}

// need is met if fewer than limit of its parties are blocked.
type need struct {
	what  string // such as "a permit of queue q, held by"
	of    []*party
	limit int
}

func (n need) blocked() []*party {
	return slices.DeleteFunc(slices.Clone(n.of), func(p *party) bool { return p.free })
}

func (n need) isUnmet() bool { return len(n.blocked()) >= n.limit }

// waits is the graph of all waits at one moment.
type waits struct {
	*account
	tickets *tickets
	parties []*party
	ofRuns  map[msg.Ref]*party
	debtors map[address]*party // those that owe the replies
	queues  map[string]*queue.Contents
}

// endlessWait describes a wait that cannot end unless the engine breaks it, or returns "". Parked runs wait for an operator.
func (w *World) endlessWait(parked ...msg.Ref) string {
	if w.config.Blind {
		return ""
	}
	g := waits{account: &w.watch.account, tickets: &w.watch.tickets, ofRuns: map[msg.Ref]*party{}, debtors: map[address]*party{},
		queues: map[string]*queue.Contents{}}
	open, inputs := g.addRuns(), g.inputs()
	for _, in := range inputs {
		g.addMessage(in.Message)
	}
	lost := g.lostRequest()
	for _, ref := range open {
		lost = cmp.Or(lost, g.addNeeds(ref))
		g.ofRuns[ref].free = g.ofRuns[ref].free || slices.Contains(parked, ref)
	}
	return cmp.Or(lost, g.deadlock(), g.idlePermit())
}

// checkWaits ends the world if a wait cannot end. The engine must have had the time to break it.
func (w *World) checkWaits(parked ...msg.Ref) {
	if text := w.endlessWait(parked...); text != "" {
		w.fail(ByWaits, "a wait can never end: %s%s", text, w.stopped())
	}
}

// AwaitProgress sleeps until every wait can end, and ends the world if that takes longer than Config.Bound. A client
// calls it after the last fault, before it ends work by commands that would also end a deadlock.
// Parked lists the instances that the server shows as parked, which no record tells.
func (c *Client) AwaitProgress(parked func() []msg.Ref) {
	w := c.world
	for end := w.clock + w.config.Bound; w.endlessWait() != "" && w.endlessWait(parked()...) != ""; c.Sleep(time.Second) {
		if w.clock > end {
			w.checkWaits(parked()...)
		}
	}
}

func (g *waits) add(name string) *party {
	g.parties = append(g.parties, &party{name: name})
	return g.parties[len(g.parties)-1]
}

// addRuns adds the runs that have not ended, and returns their refs in order.
func (g *waits) addRuns() (open []msg.Ref) {
	for ref, r := range g.runs {
		if !r.Status.Ended() || len(r.Callers) > 0 {
			open = append(open, ref)
		}
	}
	slices.SortFunc(open, msg.Ref.Compare)
	for _, ref := range open {
		g.ofRuns[ref] = g.add(ref.String())
		for _, to := range g.runs[ref].Callers {
			g.debtors[addressOf(&to)] = g.ofRuns[ref]
		}
	}
	return open
}

// addMessage adds a message, which may wait for a lock, or for the end of a run that was asked to stop.
func (g *waits) addMessage(m *msg.Message) {
	p := g.add(nameOf(m))
	g.debtors[addressOf(&m.ReplyTo)] = p
	g.debtors[address{invocation: m.Invocation}] = p

	r := g.runs[m.Target]
	switch {
	case m.Kind == msg.MessageCancel && r != nil && g.ofRuns[m.Target] != nil:
		g.ofRuns[m.Target].free = true
	case m.Deadline > 0 || m.NotBefore > g.world.now():
	case m.Kind == msg.MessageLockRequest:
		for _, k := range m.Keys {
			if !slices.ContainsFunc(g.locks[k.Ref], func(c msg.LockChange) bool { return c.Holder == m.Hold }) {
				g.needLock(p, k.Ref, k.Shared)
				break
			}
		}
	case m.Kind == msg.MessageReply || m.Kind == msg.MessageActivityOutcome || (!m.Hold.IsZero() && !g.isWorkflow(m.Target)):
	case m.Kind == msg.MessageTailCall && len(m.Keys) > 0 && g.isLockedFor(m):
	case !g.isWorkflow(m.Target):
		g.needLock(p, g.keyOf(m.Target), g.reads(m))
	case m.Handler == msg.HandlerRun && r != nil && r.Cancelling && !r.Status.Ended():
		p.needs = []need{{"the end of", []*party{g.ofRuns[m.Target]}, 1}}
	}
}

// keyOf returns the key whose lock covers an entity.
func (g *waits) keyOf(ref msg.Ref) msg.Ref {
	return msg.Ref{Kind: cmp.Or(g.kinds[ref.Kind].Affinity, ref.Kind), Key: ref.Key}
}

// isLockedFor reports whether a run that waits for a message has the target of the message for itself.
func (g *waits) isLockedFor(m *msg.Message) bool {
	return slices.ContainsFunc(g.locks[g.keyOf(m.Target)], func(c msg.LockChange) bool { return !c.Shared && slices.Contains(m.Chain, c.Holder) })
}

// needLock lets a party wait for the holders of a lock with which it cannot share it.
func (g *waits) needLock(p *party, key msg.Ref, shares bool) {
	n := need{what: fmt.Sprintf("the lock of %s, held by", key), limit: 1}
	for _, c := range g.locks[key] {
		if g.isRunning(c.Holder) && (!shares || !c.Shared) {
			n.of = append(n.of, g.ofRuns[c.Holder.Workflow])
		}
	}
	p.needs = append(p.needs, n)
}

func (g *waits) reads(m *msg.Message) bool {
	return m.Kind == msg.MessageExists || slices.ContainsFunc(g.world.program.Describe().Kinds, func(k msg.Kind) bool {
		return k.Name == m.Target.Kind && slices.ContainsFunc(k.Handlers, func(h msg.Handler) bool { return h.Name == m.Handler && h.Mode == msg.ModeRead })
	})
}

// addNeeds adds the needs of a run. It describes a step that the run awaits although nothing owes its result, or returns "".
func (g *waits) addNeeds(ref msg.Ref) (lost string) {
	r, p := g.runs[ref], g.ofRuns[ref]
	var steps []msg.StepNumber
	switch {
	case r.Status.Ended() || r.Paused || r.Due > 0:
	case r.Queued:
		if t := g.tickets.runs[ref]; t != nil && t.waits && r.Deadline == 0 {
			p.needs = g.needsOf(t)
		}
	case r.HandedOver():
		steps = []msg.StepNumber{0}
	case len(r.Begin) == 0 && !r.Continues():
		entry, _ := msg.DecodeEntry(r.entry) // the twin has folded it
		steps = entry.AwaitsSteps
	}

	one := need{limit: len(steps)} // any result continues the run
	for _, step := range steps {
		to := address{run: msg.Holder{Workflow: ref, Run: r.Run}, step: step}
		if debtor := g.debtors[to]; debtor != nil {
			one.of = append(one.of, debtor)
		} else if !g.world.evidence.later[to] {
			lost = fmt.Sprintf("%s waits for the result of step %d, which nothing will send", ref, step)
		}
	}
	if len(steps) > 0 {
		p.needs = []need{one}
	}
	return lost
}

// needsOf returns the room that a waiting ticket needs in its queue and in its key.
func (g *waits) needsOf(t *ticket) (needs []need) {
	for level, limit := range g.concurrency(t) {
		// After a limit was lowered, the ticket first waits for the holders that can end. Only then is there a deadlock.
		holders := g.holders(t, level)
		n := need{what: fmt.Sprintf("a permit of %s, held by", t.scope(level)), limit: max(limit, len(holders))}
		for _, o := range holders {
			if o.Activity == "" && !o.done {
				n.of = append(n.of, g.ofRuns[o.holder])
			}
		}
		if limit > 0 {
			needs = append(needs, n)
		}
	}
	return needs
}

// concurrency returns the limits of a ticket's queue and of its key. A paused queue waits for an operator, and has none.
func (g *waits) concurrency(t *ticket) [2]int {
	if g.queues[t.queue] == nil {
		g.queues[t.queue] = g.tickets.contents(t.queue)
	}
	if c := g.queues[t.queue]; !c.Paused {
		return [2]int{c.Total.Concurrency, c.Key(t.Key).Concurrency}
	}
	return [2]int{}
}

// holders returns the tickets with permits that count against the same limits as a ticket.
func (g *waits) holders(t *ticket, level int) []*ticket {
	return slices.DeleteFunc(slices.Clone(g.tickets.open), func(o *ticket) bool { return o.grant == 0 || o.revoked || !t.shares(o, level) })
}

// lostRequest describes a request of a client whose result nothing owes, or returns "".
func (g *waits) lostRequest() string {
	for _, id := range slices.SortedFunc(maps.Keys(g.pending), func(a, b msg.InvocationID) int { return slices.Compare(a[:], b[:]) }) {
		if to := (address{invocation: id}); g.debtors[to] == nil && !g.world.evidence.later[to] {
			return fmt.Sprintf("a request to %s was accepted, and waits for a result that nothing will send", g.pending[id])
		}
	}
	return ""
}

// deadlock frees each party whose needs can be met. It describes a cycle among the others, or returns "".
func (g *waits) deadlock() string {
	for changed := true; changed; {
		changed = false
		for _, p := range g.parties {
			if !p.free && !slices.ContainsFunc(p.needs, need.isUnmet) {
				p.free, changed = true, true
			}
		}
	}
	first := slices.IndexFunc(g.parties, func(p *party) bool { return !p.free })
	if first < 0 {
		return ""
	}
	var path []*party
	var lines []string
	p := g.parties[first]
	for !slices.Contains(path, p) {
		n := p.needs[slices.IndexFunc(p.needs, need.isUnmet)]
		next := n.blocked()[0]
		path = append(path, p)
		lines = append(lines, strings.Join(strings.Fields(p.name+" waits for "+n.what+" "+next.name), " "))
		p = next
	}
	return "no run has got would_deadlock, although " + strings.Join(lines[slices.Index(path, p):], "; ")
}

// idlePermit describes a ticket that waits for a permit which a paused run has taken and not used, or returns "".
func (g *waits) idlePermit() string {
	for _, t := range g.tickets.open {
		if !t.waits {
			continue
		}
		for level, limit := range g.concurrency(t) {
			holders := g.holders(t, level)
			idle := slices.IndexFunc(holders, func(o *ticket) bool { return o.idle && !o.done && o.used == nil && g.runs[o.holder].Paused })
			if limit > 0 && len(holders) >= limit && idle >= 0 {
				return fmt.Sprintf("the permit is with a paused run that has not begun: %s waits in %s behind %s", t.holder, t.scope(level), holders[idle].holder)
			}
		}
	}
	return ""
}
