package pool

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/codec"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/remote"
)

// attempt is an attempt of an invocation.
type attempt struct {
	remote.Assignment
	target    msg.Ref // entity of the task
	group     *group
	at        *Session
	placement *placement       // of its actor, once it is assigned; nil for a service
	input     []byte           // the assignment as the task has it, without token and attempt; nil: it has changed
	ended     chan *completion // receives one; nil: the attempt is lost
	over      bool

	traceparent string // of the task, for the requests of the attempt

	fingerprint msg.Fingerprint // of the invocation, the same in all attempts
	gate        *Session        // whose gate holds or has admitted the attempt; nil: no gate was asked
	asked       *Session        // for a trial; nil: none
	admitted    bool
	trial       msg.Trial
	began       msg.Time
	blame       uint32 // how many processes the invocation has ended
}

// completion is a completion, and its encoding if the process has sent it.
type completion struct {
	remote.Completion
	encoded []byte
	by      *Session // the process that sent it; nil: none
}

func (a *attempt) end(c *completion) {
	if !a.over {
		a.over = true
		a.ended <- c
	}
}

// forgetState makes the process read the state from the server.
func (a *attempt) forgetState() { a.State, a.Whole, a.input = nil, false, nil }

// name returns the name of the attempt for its process.
func (a *attempt) name() *remote.Attempt {
	return &remote.Attempt{Token: a.Token, Attempt: a.Attempt, Request: a.Invocation.Request}
}

var (
	errLost     = errors.New("the attempt is lost")
	errStopping = errors.New("the server stops")
	errReplaced = errors.New("the process has made another connection")
)

// Perform makes one attempt of an invocation, which is a task of an entity. It
// implements program.Program.Perform.
func (p *Pool) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(detail msg.Payload)) *msg.TaskOutcome {
	a := &attempt{target: t.Target, ended: make(chan *completion, 1), input: t.Task.Input.Body,
		fingerprint: t.Fingerprint(), blame: blameOf(t.Task.Detail), traceparent: t.Task.Traceparent}
	o := &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt}
	if err := codec.Decode("Assignment", t.Task.Input.Body, &a.Assignment); err != nil {
		o.Fault = err.Error()
		return o
	}
	a.Attempt = t.Task.Attempt
	if a.Attempt > 1 {
		a.forgetState() // it may have changed since the first attempt
	}
	c, err := p.perform(ctx, t, a)
	switch {
	case err == nil:
		if c.encoded == nil || c.Request != a.Invocation.Request {
			c.Request = a.Invocation.Request
			c.encoded = codec.Append(nil, &c.Completion)
		}
		o.Output = msg.Payload{ContentType: codec.ContentType, Body: c.encoded}
		if c.by != nil {
			o.Waiter = durable{c.by, a.Token}
		}
	case errors.Is(err, errLost):
		if a.blame != blameOf(t.Task.Detail) {
			heartbeat(detailOf(a.blame))
		}
		o.Err, o.Retryable = msg.Errorf(msg.CodeUnavailable, "%v", err), true
	default:
		o.Fault, o.Stopped = err.Error(), p.closed.Err() != nil
	}
	return o
}

func (p *Pool) perform(ctx context.Context, t *msg.TaskRun, a *attempt) (*completion, error) {
	inherited, err := p.waitReports(ctx, t, a)
	if err != nil {
		return nil, err
	}
	if a.at == nil {
		defer p.leaveGate(a)
		if refusal, err := p.start(ctx, a, inherited); refusal != nil || err != nil {
			return refusal, err
		}
	}
	select {
	case c := <-a.ended:
		if c == nil || c.Lost != "" {
			return nil, p.lost(a, c)
		}
		return c, nil
	case <-ctx.Done(): // the invocation was purged, or its log group moves
	case <-p.closed.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.attempts[a.Token] == a {
		p.forget(a)
	}
	return nil, errStopping
}

// waitReports gives an attempt its log group and token, and waits until the pool knows whether a
// process has its actor. It reports whether an earlier server may have assigned the attempt. If a
// process reports such an attempt, the pool adopts it.
func (p *Pool) waitReports(ctx context.Context, t *msg.TaskRun, a *attempt) (inherited bool, err error) {
	_, err = p.waitFor(ctx, time.Time{}, func() bool {
		g := p.groups[p.identity.GroupOf(t.Partition)]
		if p.door == nil || g == nil || ctx.Err() != nil { // after the end of ctx, g may be a later epoch
			return false
		}
		a.group, a.Token = g, remote.TokenIn(g.Group, p.groupCount(), binary.BigEndian.Uint64(a.fingerprint[:]))
		if !p.inCluster() {
			inherited = t.Task.Asked < msg.TimeOf(p.opened)
			return !inherited || p.adopt(a) || p.isComplete(g)
		}
		inherited = t.Task.Run <= g.recovered[t.Partition]
		if inherited && p.adopt(a) || p.isComplete(g) || g.placed[a.Invocation.Target.Key()] != nil {
			return true
		}
		a.forgetState() // a process may deactivate the actor meanwhile, and write its state
		return !inherited && a.Invocation.Target.IsService()
	})
	return inherited, err
}

// start assigns an attempt that no process has. It returns a completion if none will get it.
func (p *Pool) start(ctx context.Context, a *attempt, inherited bool) (*completion, error) {
	if a.Attempt > 1 || inherited { // a process may have made calls and changes before it ended
		a.forgetState()
		again, err := p.waitRetry(ctx, a)
		if err != nil {
			return nil, err
		}
		if !again {
			return refused(500, "%s was given up after %d attempts, each of which ended its process", a.Invocation.Request, a.blame), nil
		}
	}
	if p.isCancelled(&a.Invocation) && a.Attempt == 1 {
		return refused(500, "%s was cancelled: the process that called is gone", a.Invocation.Request), nil
	}
	return p.place(ctx, a)
}

// forget removes an attempt that was assigned. It is called with mu held.
func (p *Pool) forget(a *attempt) {
	delete(p.attempts, a.Token)
	if a.placement != nil {
		a.placement.attempts--
	}
}

func (p *Pool) lost(a *attempt, c *completion) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return errStopping
	}
	why := "its process has ended"
	if c != nil {
		if why = c.Lost; !c.Unsent {
			a.blame++
		}
	}
	p.logger.Warn("an attempt is lost, and made again", "request", a.Invocation.Request, "target", a.Invocation.Target.String(),
		"path", a.Invocation.Path, "attempt", a.Attempt, "reason", why)
	return fmt.Errorf("%w: %s", errLost, why)
}

// refused returns the completion of an invocation that no process gets.
func refused(status uint16, format string, args ...any) *completion {
	return &completion{Completion: remote.Completion{Result: remote.Failed(status, format, args...)}}
}

// isCancelled reports whether the session has ended without which an invocation
// must not start.
func (p *Pool) isCancelled(i *remote.Invocation) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return i.CancelWith != "" && p.sessions[i.CancelWith] == nil && p.isKnown()
}

// waitRetry waits until an invocation may be attempted again: no call of earlier
// attempts is in progress, and it is not in quarantine. It returns false if an
// operator has dropped the invocation.
func (p *Pool) waitRetry(ctx context.Context, a *attempt) (bool, error) {
	if err := p.waitSettled(ctx, a); err != nil {
		return false, err
	}
	if a.blame < p.config.AttemptsMax {
		return true, nil
	}
	if p.config.Quarantine == "" {
		return false, nil
	}
	again, err := p.waitDecision(ctx, a)
	if again {
		a.blame = p.config.AttemptsMax - 1 // one more end of a process, and it is back
	}
	return again, err
}

// waitSettled waits until the calls of earlier attempts have ended.
func (p *Pool) waitSettled(ctx context.Context, a *attempt) error {
	settled := p.config.Model.WaitSettled(a.target, a.Invocation.Request)
	if settled == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.closed, cancel)()
	if reply := p.DoRequest(ctx, settled); reply.Err != nil {
		return fmt.Errorf("wait for the calls of %s: %w", a.Invocation.Request, reply.Err)
	}
	return nil
}
