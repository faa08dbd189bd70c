package pool

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/remote"
)

// quarantine is an invocation that waits for the decision of an operator.
type quarantine struct {
	invocation remote.Invocation
	group      *group
	attempts   uint32
	since      time.Time
	decided    chan bool // true: attempt it again; false: drop it
}

// waitDecision puts an invocation in quarantine until an operator decides. It
// returns whether to attempt the invocation again.
func (p *Pool) waitDecision(ctx context.Context, a *attempt) (again bool, err error) {
	q := &quarantine{invocation: a.Invocation, group: a.group, attempts: a.blame, since: time.Now(), decided: make(chan bool, 1)}
	p.mu.Lock()
	p.quarantined[a.Invocation.Request] = q
	p.mu.Unlock()
	p.logger.Error("an invocation is in quarantine: every attempt has ended its process; release or drop it with '"+p.config.Quarantine+"'",
		"app", a.Invocation.Target.App, "request", a.Invocation.Request, "target", a.Invocation.Target.String(), "path", a.Invocation.Path, "attempts", q.attempts)
	defer func() {
		p.mu.Lock()
		if p.quarantined[a.Invocation.Request] == q { // the log group may have come back
			delete(p.quarantined, a.Invocation.Request)
		}
		p.mu.Unlock()
	}()
	decided := false
	_, err = p.waitFor(ctx, time.Time{}, func() bool {
		select {
		case again = <-q.decided:
			decided = true
		default:
		}
		return decided
	})
	return again, err
}

// Quarantined describes an invocation in quarantine.
type Quarantined struct {
	Request  string    `json:"request"`
	Target   string    `json:"target"`
	Path     string    `json:"path"`
	Attempts uint32    `json:"attempts"`
	Since    time.Time `json:"since"`
}

// Quarantined returns the invocations of an application that are in quarantine in the log
// group of a token, in the order of their names.
func (p *Pool) Quarantined(app string, token uint64) []Quarantined {
	p.mu.Lock()
	defer p.mu.Unlock()
	found := []Quarantined{}
	for name, q := range p.quarantined {
		if q.invocation.Target.App == app && q.group == p.groupOf(token) {
			found = append(found, Quarantined{name, q.invocation.Target.String(), q.invocation.Path, q.attempts, q.since})
		}
	}
	slices.SortFunc(found, func(a, b Quarantined) int { return strings.Compare(a.Request, b.Request) })
	return found
}

// Decide ends the quarantine of an invocation: the pool attempts it again, or drops
// it. Decide reports whether the invocation was in quarantine in the log group of a token.
func (p *Pool) Decide(request string, token uint64, again bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.quarantined[request]
	if q == nil || q.group != p.groupOf(token) {
		return false
	}
	select {
	case q.decided <- again:
	default: // another operator has decided
	}
	p.wake()
	return true
}
