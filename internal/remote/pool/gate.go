package pool

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/marks"
	"github.com/holdfast-io/holdfast/internal/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/remote"
	"github.com/holdfast-io/holdfast/internal/remote/session"
)

// This file finds the invocation that ends its process, as a node does for its own
// process (docs/adr/0020). Every session has a gate, which Pool.mu guards.

// blameOf returns how many processes an invocation has ended. The durable detail of
// its task holds the number.
func blameOf(detail msg.Payload) uint32 {
	count, _ := strconv.ParseUint(string(detail.Body), 10, 32) // empty: none
	return uint32(count)
}

func detailOf(blame uint32) msg.Payload {
	return msg.Payload{ContentType: "text/plain", Body: strconv.AppendUint(nil, uint64(blame), 10)}
}

// now returns a time that does not jump when the clock is set.
func (p *Pool) now() msg.Time { return 1 + msg.Time(time.Since(p.began)) }

// admits reports whether an attempt may start at a process now. If not, assign asks
// again after a change. A call from within the same process starts at once: the gate
// may be closed for its caller, which waits for it.
func (s *Session) admits(a *attempt) bool {
	switch passes := s.gate.Passes(func() msg.Fingerprint { return a.fingerprint }); {
	case a.gate == s:
		return a.admitted
	case passes, s.runsFlow(a.Invocation.Flow):
		a.trial, a.began = s.gate.Trial(), s.pool.now()
		return true
	}
	a.leaveGate()
	a.gate, a.admitted = s, false
	s.gate.Submit(suspects.Run[*attempt]{Input: a.fingerprint, Task: true, Value: a})
	for _, other := range s.pool.sessions {
		other.gate.Forget(a.fingerprint)
	}
	s.checkGate()
	return a.admitted
}

// allowsTrial reports whether an attempt may start that was blamed for the end of a process. The
// gate does not see the suspects of other nodes, so in a cluster the process has to agree.
func (s *Session) allowsTrial(a *attempt) bool {
	if !s.inCluster || a.blame == 0 {
		return true
	}
	allowed, asked := s.trials[a.Token]
	if a.asked = s; !asked {
		s.trials[a.Token] = false
		s.send(session.FrameTrial, a.name())
	}
	return allowed
}

// handleTrial notes that the process lets a suspect start.
func (s *Session) handleTrial(a *remote.Attempt) {
	if _, asked := s.trials[a.Token]; asked {
		s.trials[a.Token] = true
		s.pool.wake()
	}
}

// runsFlow reports whether the process makes an attempt of a flow.
func (s *Session) runsFlow(flow string) bool {
	for _, a := range s.pool.attempts {
		if a.at == s && a.Invocation.Flow == flow {
			return true
		}
	}
	return false
}

// checkGate admits attempts that the gate no longer holds.
func (s *Session) checkGate() {
	begun := s.gate.Begin(s.pool.now())
	for _, r := range begun {
		r.Value.admitted, r.Value.trial, r.Value.began = true, r.Trial, s.pool.now()
	}
	if len(begun) > 0 {
		s.pool.wake()
	}
	next := s.gate.Next()
	if next == 0 || next == s.planned {
		return
	}
	s.planned = next
	time.AfterFunc(time.Duration(next-s.pool.now()), func() {
		s.pool.mu.Lock()
		defer s.pool.mu.Unlock()
		if s.planned == next && !s.dead {
			s.planned = 0
			s.checkGate()
		}
	})
}

// leaveGate withdraws an attempt from its gate when it has ended or goes to another
// process. It is called with mu held.
func (a *attempt) leaveGate() {
	if s := a.gate; s != nil && !s.dead {
		s.gate.Withdraw(a.fingerprint)
		s.checkGate()
	}
	a.gate = nil
}

func (p *Pool) leaveGate(a *attempt) {
	p.mu.Lock()
	defer p.mu.Unlock()
	a.leaveGate()
	if a.asked != nil && !a.group.stopped {
		delete(a.asked.trials, a.Token)
	}
}

// heldAgain is how often place checks whether a process still exists whose gate
// holds an attempt for longer than the attempt may wait for a process.
const heldAgain = time.Second

// isHeld reports whether an attempt waits for something else than a process: for a gate, a trial,
// or the move of its actor or its log group.
func (p *Pool) isHeld(a *attempt) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := cmp.Or(a.gate, a.asked)
	return s != nil && !s.dead || a.group.stopped || a.group.placed[a.Invocation.Target.Key()] != nil
}

// acquit removes an invocation that has returned from the suspects.
func (p *Pool) acquit(a *attempt) {
	app := a.Invocation.Target.App
	if list := p.suspects[app]; len(list) > 0 {
		p.suspects[app] = slices.DeleteFunc(list, func(s suspects.Suspect) bool { return s.Input == a.fingerprint })
	}
}

// blameAttempts finds the attempts that may have ended the process, and gives the
// suspects to the gates of the other processes of the application.
func (s *Session) blameAttempts() {
	var found []marks.Found
	for _, a := range s.pool.attempts {
		if a.at == s {
			found = append(found, marks.Found{Input: a.fingerprint, Trial: a.trial, Began: uint32(a.began >> 16)})
		}
	}
	if len(found) == 0 {
		return
	}
	list, blamed := suspects.Judge(found)
	for _, a := range s.pool.attempts {
		if a.at == s && slices.Contains(blamed[0], a.fingerprint) {
			a.blame++
		}
	}
	s.pool.suspects[s.app] = list
	for _, other := range s.pool.sessions {
		if other.app == s.app && other != s {
			other.gate.Accuse(s.pool.now(), list)
		}
	}
}
