package place

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
)

// This file finds the invocation that ends its process, as a node does for its own process
// (docs/design/crashing-inputs.md#the-search-for-the-culprit). Every process has a gate.

// clearance is the progress of an attempt at the gate of its process.
type clearance struct {
	submitted, admitted bool // to the gate
	asked, allowed      bool // see allowsTrial
	trial               msg.Trial
	began               msg.Time
}

// admits reports whether an attempt may start at a process now. A call from within the same
// process starts at once: the gate may be closed for its caller, which waits for it.
func (t *Table) admits(p *Process, a *Attempt) bool {
	switch {
	case a.submitted:
		return a.admitted
	case p.gate.Passes(func() msg.Fingerprint { return a.Fingerprint }), t.runsFlow(p, a.Invocation.Flow):
		a.trial = p.gate.Trial()
		return true
	}
	a.submitted = true
	p.gate.Submit(suspects.Run[*Attempt]{Input: a.Fingerprint, Task: true, Value: a})
	t.arrived(a)
	t.checkGate(p)
	return a.admitted
}

// runsFlow reports whether a process makes an attempt of a flow.
func (t *Table) runsFlow(p *Process, flow string) bool {
	return len(t.runningIf(func(a *Attempt) bool { return a.at == p && a.Invocation.Flow == flow })) > 0
}

// turnsMax bounds the suspects of a node that take turns without blame: a turn lasts up to 10 s.
const turnsMax = 8

// allowsTrial reports whether an attempt may start that was blamed for the end of a process, or is one of
// few that were in progress at two. The gate does not see the suspects of other nodes, so in a cluster
// the process has to agree.
func (t *Table) allowsTrial(p *Process, a *Attempt) bool {
	if !t.inCluster || (a.Blame == 0 && (a.trial.Deaths < 2 || !t.absent[p.Hello.App].few)) {
		return true
	}
	if !a.asked {
		a.asked = true
		t.send(p, EffectTrial, a.name())
	}
	return a.allowed
}

// Trial notes that a process lets a suspect start.
func (t *Table) Trial(p *Process, name *remote.Attempt) {
	for a := range t.Waiting {
		if a.at == p && a.asked && a.Token == name.Token {
			a.allowed, t.changed = true, true
		}
	}
}

// checkGate admits attempts that the gate of a process no longer holds, and plans the next check.
func (t *Table) checkGate(p *Process) {
	for _, r := range p.gate.Begin(t.now) {
		r.Value.admitted, r.Value.trial, t.changed = true, r.Trial, true
	}
	t.timers.Disarm(p.gateCheck)
	if next := p.gate.Next(); next > 0 {
		p.gateCheck = t.timers.Arm(next, func(t *Table) { t.checkGate(p) })
	}
}

// leaveGate withdraws an attempt from its gate when it has ended or goes to another process.
func (t *Table) leaveGate(a *Attempt) {
	if a.submitted && a.at.Left == "" {
		a.at.gate.Withdraw(a.Fingerprint)
		t.checkGate(a.at)
	}
	a.clearance = clearance{}
}

// absent has the suspects of an application whose next attempts have not arrived at a gate.
type absent struct {
	list []suspects.Suspect
	due  msg.Time // by which they arrive, unless they were purged, have moved or wait for calls
	few  bool     // there were at most turnsMax
}

// arriveSlack is the time for the records between two attempts, beside their pause.
const arriveSlack = 250 * time.Millisecond

// suspect gives suspects that arrive after a pause to the gates of an application. Earlier ones
// stay, or two culprits whose attempts alternate would each clear the other.
func (t *Table) suspect(app string, list []suspects.Suspect, pause time.Duration) {
	before := t.absent[app]
	if t.now < before.due && !invariant.Mutated(invariant.ReplaceSuspects) {
		list = append(list, before.list...)
	}
	t.absent[app] = absent{list, max(before.due, t.now.Add(pause+arriveSlack)), len(list) <= turnsMax}
	for _, p := range t.processes {
		if p.Hello.App != app {
			continue
		}
		if p.gate.Idle() && len(t.runningIf(func(a *Attempt) bool { return a.at == p })) == 0 {
			t.renewGate(p)
		} else {
			p.gate.Accuse(t.now, list)
		}
	}
}

// renewGate gives an idle process a gate that is closed until the suspects have arrived, or are due.
// A suspect that came last would be tried beside earlier attempts, and be blamed for them.
func (t *Table) renewGate(p *Process) {
	s := t.absent[p.Hello.App]
	if invariant.Mutated(invariant.SkipSuspects) {
		s.due = 0
	}
	p.gate = suspects.NewGate[*Attempt](max(t.now, s.due), s.list)
	t.checkGate(p)
}

// arrived removes the invocation of an attempt from the absent suspects.
func (t *Table) arrived(a *Attempt) {
	app := a.Invocation.Target.App
	s := t.absent[app]
	n := a.indexIn(s.list)
	if n < 0 {
		return
	}
	a.trial.Deaths = s.list[n].Deaths
	t.absent[app] = absent{slices.Delete(s.list, n, n+1), s.due, s.few}
	for _, p := range t.processes {
		p.gate.Forget(a.Fingerprint)
		t.checkGate(p)
	}
}

func (a *Attempt) indexIn(list []suspects.Suspect) int {
	return slices.IndexFunc(list, func(s suspects.Suspect) bool { return s.Input == a.Fingerprint })
}

// accuse finds the attempts that may have ended a process.
func (t *Table) accuse(p *Process, lost []*Attempt) {
	found, pause := make([]marks.Found, len(lost)), time.Duration(0)
	for n, a := range lost {
		found[n] = marks.Found{Input: a.Fingerprint, Trial: a.trial, Began: uint32(a.began >> 16)}
		pause = max(pause, remote.AttemptsRetry.Pause(a.Attempt))
	}

	list, blamed := suspects.Judge(found)
	for _, a := range lost {
		if slices.Contains(blamed[0], a.Fingerprint) || invariant.Mutated(invariant.BlameAll) {
			a.Blame++
		}
	}

	// The new suspects clear the others at this gate, but not those that were blamed or take turns.
	for _, a := range slices.AppendSeq(lost, t.Waiting) {
		stays := a.Blame > 0 || a.asked || (len(lost) == 0 && a.trial.Deaths > 0)
		if a.at == p && stays && (a.submitted || a.stage == stageRunning) && a.indexIn(list) < 0 {
			list = append(list, suspects.Suspect{Input: a.Fingerprint, Deaths: max(a.trial.Deaths, 1)})
		}
	}

	if len(list) > 0 {
		t.suspect(p.Hello.App, list, pause)
	}
}
