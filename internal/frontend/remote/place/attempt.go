package place

import (
	"container/list"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/timers"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
)

// Attempt is an attempt of an invocation. The owner of the table sets the fields of the first block
// before Submit, and only reads after that.
type Attempt struct {
	remote.Assignment
	Owner       any             // for the owner of the table
	Encoded     []byte          // of the assignment, without token and attempt; nil: it has changed
	Fingerprint msg.Fingerprint // of the invocation, the same in all attempts
	Blame       uint32          // how many processes the invocation has ended
	Inherited   bool            // an earlier server may have assigned the attempt
	StartBy     msg.Time        // end of the wait for any process, in the time of the table; 0: none

	Wait       Wait               // empty: the attempt runs, or has ended
	Since      msg.Time           // when it began to wait, or came into quarantine
	Completion *remote.Completion // nil: the attempt has not ended

	group    *Group
	stage    stage
	queued   *list.Element         // in Table.waiting
	inLine   *list.Element         // in Table.lines
	deadline *timers.Timer[*Table] // for StartBy
	at       *Process              // runs the attempt, or is to run it
	actor    *placement            // while the attempt runs; nil for a service
	clearance
}

type stage uint8

const (
	stageNew      stage = iota // a process may have the attempt, or its actor
	stageSettling              // calls of an earlier attempt may be in progress
	stageReady
	stageRunning
	stageOver
)

// Wait is the reason for which an attempt waits, in words for an operator.
type Wait string

// The reasons.
const (
	WaitReports    Wait = "not all processes have reported their actors to this server"
	WaitCalls      Wait = "calls of the attempt before are in progress"
	WaitQuarantine Wait = "it is in quarantine"
	WaitProcess    Wait = "no process offers its actor type or service"
	WaitSlot       Wait = "each process runs as many invocations of its service as it takes at once"
	WaitLease      Wait = "the process of its actor is out of reach, or must end"
	WaitMove       Wait = "its actor moves, and the old process has not deactivated it"
	WaitSuspects   Wait = "a process has ended, and the invocations that it ran are tried one after the other"
)

// Waiting yields the attempts that wait, the oldest first.
func (t *Table) Waiting(yield func(*Attempt) bool) {
	for e := t.waiting.Front(); e != nil; {
		a, _ := e.Value.(*Attempt)

		// Move on first, because yield may remove the attempt from the list.
		e = e.Next()
		if !yield(a) {
			return
		}
	}
}

// Submit adds an attempt, whose token is of a log group of this server. Unless the attempt is
// withdrawn or its log group stops, an EffectEnded follows.
func (t *Table) Submit(a *Attempt) {
	a.group = t.GroupOf(a.Token)
	if a.Attempt > 1 {
		a.forgetState() // it may have changed since the first attempt
	}
	t.advance(a)
}

// forgetState makes the process read the state of the actor from the server.
func (a *Attempt) forgetState() { a.State, a.Whole, a.Encoded = nil, false, nil }

// name returns the name of the attempt for its process.
func (a *Attempt) name() *remote.Attempt {
	return &remote.Attempt{Token: a.Token, Attempt: a.Attempt, Request: a.Invocation.Request}
}

// advance assigns an attempt, ends it, or notes why it waits.
func (t *Table) advance(a *Attempt) {
	wait := t.try(a)
	if wait == "" {
		return
	}
	if a.queued == nil {
		a.queued, a.Since = t.waiting.PushBack(a), t.now
		a.forgetState() // a process may deactivate the actor meanwhile, and write its state
		if a.StartBy > t.now {
			a.deadline = t.timers.Arm(a.StartBy, func(t *Table) { t.advance(a) })
		}
	}
	if wait == WaitQuarantine && a.Wait != wait {
		a.Since = t.now
		t.arrived(a)
		t.emit(Effect{Kind: EffectQuarantined, Attempt: a})
	}
	a.Wait = wait
	t.keepInLine(a)
}

// try assigns or ends an attempt, or returns why it must wait.
func (t *Table) try(a *Attempt) Wait {
	if a.stage == stageNew {
		if a.Inherited && t.adopt(a) {
			return ""
		}
		if !t.knowsActor(a) {
			return WaitReports
		}
		a.stage = stageReady
		if a.Attempt > 1 || a.Inherited { // a process may have made calls before it ended
			a.stage = stageSettling
			t.emit(Effect{Kind: EffectSettle, Attempt: a})
		}
	}

	switch i := &a.Invocation; {
	case a.stage == stageSettling:
		return WaitCalls
	case a.Blame >= t.config.AttemptsMax && t.config.Quarantine:
		return WaitQuarantine
	case a.Blame >= t.config.AttemptsMax:
		t.drop(a)
	case i.CancelWith != "" && a.Attempt == 1 && t.isKnown() && t.Find(i.CancelWith) == nil:
		t.answer(a, remote.Failed(500, "%s was cancelled: the process that called is gone", i.Request))
	case !t.knowsActor(a):
		// The process that reported the actor has ended or deactivated it. Its instance may have been
		// stale, and the current one be in a process that has not reported yet.
		return WaitReports
	case i.Kind == remote.InvocationDelete && a.group.placed[i.Target] == nil:
		t.answer(a, remote.Result{Status: 200}) // the actor is active in no process
	default:
		return t.place(a)
	}
	return ""
}

// adopt accepts an attempt if a process has reported it.
func (t *Table) adopt(a *Attempt) bool {
	for _, p := range t.processes {
		if p.Unadopted(a.Token, a.Attempt) {
			t.assign(a, p)
			return true
		}
	}
	return false
}

// Settled notes that no call of an earlier attempt is in progress.
func (t *Table) Settled(a *Attempt) {
	if a.stage == stageSettling {
		a.stage = stageReady
		t.advance(a)
	}
}

// place assigns an attempt if there is a process for it, whose gate admits it.
func (t *Table) place(a *Attempt) Wait {
	p, wait := t.choose(a)
	if p != a.at {
		t.leaveGate(a)
		a.at = p
	}
	switch {
	case wait == WaitProcess && a.StartBy > 0 && a.StartBy <= t.now:
		t.answer(a, t.notOffered(&a.Invocation))
	case wait != "":
		return wait
	case !t.admits(p, a) || !t.allowsTrial(p, a):
		return WaitSuspects
	default:
		t.assign(a, p)
	}
	return ""
}

// choose returns the process for an attempt, which may be nil if the attempt has to wait.
func (t *Table) choose(a *Attempt) (chosen *Process, wait Wait) {
	target := a.Invocation.Target
	if m := a.group.placed[target]; m != nil {
		// A process without a connection gets no attempt, which could be blamed for an end that came before it.
		if !m.at.isReachable() && !invariant.Mutated(invariant.AssignUnsent) {
			return m.at, WaitLease
		}
		t.balance(a, m)
		if m.to != nil {
			return m.at, WaitMove
		}
		return m.at, ""
	}

	count, wait := 0, WaitProcess
	for _, p := range t.processes {
		if !p.accepts(a) {
			continue
		}
		wait = WaitSlot
		if !p.hasSlot(a) {
			continue
		}

		// An attempt stays at its gate if it can. Otherwise each process with a free slot is equally likely.
		count++
		stays := chosen != nil && chosen == a.at
		if p == a.at || (!stays && t.random.IntN(count) == 0) {
			chosen = p
		}
	}

	if chosen == nil {
		return nil, wait
	}
	if !target.IsService() {
		t.placeActor(a.group, target, chosen)
	}
	return chosen, ""
}

// notOffered returns the result of an invocation that no process took in time.
func (t *Table) notOffered(i *remote.Invocation) remote.Result {
	offer := remote.Target{App: i.Target.App, Type: i.Target.Type}
	if !i.Target.IsService() {
		offer.ID = "*"
	}
	if _, ever := t.offered[offer]; ever {
		return remote.Failed(408, "no component that offers %s was there for %v", i.Target, i.StartWithin)
	}
	return remote.Failed(404, "no component offers %s: none did for %v", i.Target, i.StartWithin)
}

// assign assigns an attempt to a process.
func (t *Table) assign(a *Attempt, p *Process) {
	t.dequeue(a)
	t.arrived(a) // if it has passed the gate with its flow
	a.at, a.stage, a.began = p, stageRunning, t.now
	t.running[a.Token] = a
	t.countSlot(a, 1)
	if target := a.Invocation.Target; !target.IsService() {
		a.actor = t.placeActor(a.group, target, p)
		a.actor.attempts++
		t.remember(a.group, target)
	}
	t.emit(Effect{Kind: EffectAssign, Process: p, Attempt: a})
	for _, other := range t.processes {
		if _, reported := other.unadopted[a.Token]; reported && other != p {
			t.send(other, EffectStale, a.name())
		}
		t.stopWaiting(other, a.Token)
	}
}

func (t *Table) dequeue(a *Attempt) {
	if a.queued != nil {
		t.waiting.Remove(a.queued)
		t.timers.Disarm(a.deadline)
		a.queued, a.Wait = nil, ""
		t.keepInLine(a)
	}
}

// Current returns an attempt if a process runs it and it is not superseded, and otherwise nil.
func (t *Table) Current(p *Process, token uint64, attempt uint32) *Attempt {
	if a := t.running[token]; a != nil && a.at == p && a.Attempt == attempt {
		return a
	}
	return nil
}

// Complete ends an attempt with the completion of a process, and returns it. It returns nil if
// the attempt is not current.
func (t *Table) Complete(p *Process, c *remote.Completion) *Attempt {
	a := t.Current(p, c.Token, c.Attempt)
	switch {
	case a != nil:
		if c.Lost != "" && !c.Unsent {
			a.Blame++
		}
		if a.Invocation.Kind == remote.InvocationDelete {
			a.group.unplace(a.Invocation.Target)
		}
		t.end(a, c)
	case t.running[c.Token] != nil:
		t.send(p, EffectStale, &remote.Attempt{Token: c.Token, Attempt: c.Attempt, Request: c.Request})
	default: // the invocation has ended, or the server has not assigned the attempt again yet
		t.takeLater(p, c.Token)
	}
	return a
}

// Decide ends the quarantine of a request in the log group of a token: the table attempts it again,
// or drops it. Decide reports whether the request was in quarantine.
func (t *Table) Decide(request string, token uint64, again bool) bool {
	for a := range t.Waiting {
		if a.Wait != WaitQuarantine || a.Invocation.Request != request || a.group != t.GroupOf(token) {
			continue
		}
		if again {
			a.Blame, a.Since = t.config.AttemptsMax-1, t.now // one more end of a process, and it is back
			t.suspect(a.Invocation.Target.App, []suspects.Suspect{{Input: a.Fingerprint, Deaths: 1}}, 0)
			t.advance(a)
		} else {
			t.drop(a)
		}
		return true
	}
	return false
}

func (t *Table) drop(a *Attempt) {
	t.answer(a, remote.Failed(500, "%s was given up after %d attempts, each of which ended its process", a.Invocation.Request, a.Blame))
}

// answer ends an invocation that no process gets.
func (t *Table) answer(a *Attempt, r remote.Result) {
	t.arrived(a)
	t.end(a, &remote.Completion{Result: r})
}

func (t *Table) end(a *Attempt, c *remote.Completion) {
	t.Withdraw(a)
	a.Completion = c
	t.emit(Effect{Kind: EffectEnded, Attempt: a})
}

// Withdraw forgets an attempt, also one that has ended. If it runs, its process continues.
func (t *Table) Withdraw(a *Attempt) {
	if a.stage == stageRunning {
		t.countSlot(a, -1)
	}
	t.dequeue(a)
	t.leaveGate(a)
	if a.actor != nil {
		a.actor.attempts--
	}
	if t.running[a.Token] == a {
		delete(t.running, a.Token)
	}
	a.stage, a.actor = stageOver, nil
}
