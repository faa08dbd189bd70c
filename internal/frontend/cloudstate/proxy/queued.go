package proxy

import (
	"errors"
	"math"
	"net/http"
	"slices"
	"time"

	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/worker"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// application takes queued commands from the pool of the server. The placement of an entity only
// saves replays: versions keep it correct. So the proxy reports no actors, and survives its lease.
type application struct{ *Proxy }

var _ worker.Application = application{}

// Hello implements worker.Application.
func (a application) Hello() *remote.Hello {
	a.mu.Lock()
	defer a.mu.Unlock()
	slots := min(max(a.config.QueueMax/2, 1), math.MaxInt32) // the other half is for clients
	offers := slices.DeleteFunc(slices.Clone(a.offers), func(service string) bool { return slices.Contains(a.withdrawn, service) })
	return &remote.Hello{Session: a.name, App: a.config.App, Services: offers, Types: offers, Slots: uint32(slots), Entities: a.entityUses()}
}

// Start implements worker.Application.
func (a application) Start(assigned *remote.Assignment) { a.spawn(func() { a.attempt(assigned) }) }

func (application) Actors(func(uint64) bool) []remote.Target { return nil }
func (application) Durable(*remote.Invocation)               {}
func (application) Superseded(string)                        {}
func (application) Expired(bool)                             {}

// offer tells the pool the services whose queued commands the proxy takes.
func (p *Proxy) offer(services []string) {
	p.mu.Lock()
	if p.draining.Load() {
		services = nil
	}
	same := slices.Equal(p.offers, services)
	p.offers = services
	p.mu.Unlock()
	if !same {
		p.worker.Reintroduce()
	}
}

// handBackPause is the pause before a command is handed back. The same proxy may get it again.
const handBackPause = 200 * time.Millisecond

// attempt runs a queued command.
func (p *Proxy) attempt(a *remote.Assignment) {
	p.attempts.Add(1)
	defer p.attempts.Add(-1)
	if a.Attempt > 1 && !retry.Sleep(p.life, pauseAfter(int(a.Attempt-1))) {
		return
	}
	j := &job{queued: a.Invocation.Request, token: a.Token, trace: a.Traceparent, crashes: int(a.Attempt) - 1}
	err := codec.Decode("Command", a.Invocation.Body, &j.Command)
	if err == nil {
		err = p.admit(j)
	}
	if err != nil {
		p.worker.Complete(a, &remote.Completion{Result: remote.Failed(http.StatusBadRequest, "%v: use a proxy and a server of the same version", err)})
		return
	}
	defer p.release(j)
	j.startBy = j.began.Add(p.patience())

	// Even without an offer, a proxy gets the commands of its entities until it has handed one back.
	err = errWithdrawn
	if !p.hasWithdrawn(j.Service) {
		err = p.run(p.life, j)
	}
	if err == nil || errors.Is(err, errStale) {
		p.worker.Complete(a, &remote.Completion{})
		return
	}
	if retry.Sleep(p.life, handBackPause) {
		p.handBack(a, j, err)
	}
}

// handBack ends an attempt without a commit, so that any proxy may make the next one. If the command
// may have ended the user function, the pool counts the attempt. A completion without Lost starts a
// new task, which would forget the earlier attempts.
func (p *Proxy) handBack(a *remote.Assignment, j *job, why error) {
	p.config.Logger.Debug("a queued command is handed back", "service", j.Service, "entity", j.entity.id, "error", why)
	c := new(remote.Completion)
	if j.breaks > 0 || a.Attempt > 1 {
		c.Lost, c.Unsent = status.Convert(why).Message(), j.breaks == 0
	}
	p.worker.Complete(a, c)
	p.worker.Inactive(remote.Inactive{Actor: a.Invocation.Target, Token: a.Token})
}

// handBackMax bounds the wait of FunctionEnded. It is longer than the pauses of an attempt.
const handBackMax = 3 * time.Second

// FunctionEnded hands the queued commands back, because the user function has ended for good. The
// pool then counts their attempts, and gives up a command that ends each user function. Call it
// at most once, before the end of Run.
func (p *Proxy) FunctionEnded() {
	p.offer(nil)
	if close(p.gone); p.gate != nil {
		p.config.Logger.Error("the user function has ended or cannot start: the proxy ends too", "address", p.config.UserFunction)
		p.gate.Open()
	}
	until := time.Now().Add(handBackMax)
	for busy := p.attempts.Load() > 0; busy && time.Now().Before(until); {
		busy = p.attempts.Load() > 0 // after the last attempt, the server has one pause to store the counts
		retry.Sleep(p.life, handBackPause)
	}
}
