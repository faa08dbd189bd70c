package proxy

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file leaves the queued commands to other proxies while the user function is unhealthy. With Config.Spread the
// server chooses the replica, so a failed readiness probe alone would keep no command away
// (docs/design/cloudstate.md#replicas-of-a-function-share-entities-through-the-queue).

const (
	// reviewEvery is the mean pause between two health checks. The pauses are random, so that two unhealthy
	// proxies do not keep withdrawing and returning together.
	reviewEvery = time.Second
	// busyFor is the time after a reply in which late health checks and timeouts mean overload or a few bad
	// commands. Moving the entities would then only pass the problem on to the next replica.
	busyFor = 5 * time.Second
)

var errWithdrawn = errors.New("the user function is unhealthy, and another proxy has the service")

// keepReviewing makes the offers follow the health of the user function, until the proxy stops.
func (p *Proxy) keepReviewing() {
	for retry.Sleep(p.life, reviewEvery/2+rand.N(reviewEvery)) {
		p.reviewOffers()
	}
}

// noteResult notes what the result of a command says about the health of the user function.
func (p *Proxy) noteResult(j *job, err error) {
	f := p.latest.Load()
	f.timeouts.note(j, err)
	if !p.config.Spread {
		return
	}

	if err == nil {
		f.lastReply.Store(new(time.Now()))
		return
	}

	// Withdraw before the client learns of the timeout, because its retry would hang here again.
	if f.timeouts.areAllWithin(p.config.CommandTimeout) && !p.hasWithdrawn(j.Service) {
		p.reviewOffers()
	}
}

// reviewOffers withdraws or restores offers. The last proxy of a service keeps it, because some commands may still succeed.
func (p *Proxy) reviewOffers() {
	asked := time.Now()
	p.reviewing.Lock()
	defer p.reviewing.Unlock()

	// Many commands time out together, and one review serves all that have waited for it.
	if p.reviewed.After(asked) {
		return
	}
	p.reviewed = time.Now()

	why := p.reasonToWithdraw()
	if why == nil {
		p.withdraw(nil, nil)
		return
	}

	services, err := p.offeredElsewhere()
	if err != nil {
		p.config.Logger.Debug("the server has not listed the proxies: the offers stay as they are", "error", err)
		return
	}
	p.withdraw(services, why)
}

// reasonToWithdraw returns why the user function is unhealthy, or nil.
func (p *Proxy) reasonToWithdraw() error {
	f, timeout := p.latest.Load(), p.config.CommandTimeout
	if late := f.late.Load(); late >= timeoutsMax && !f.hasRepliedWithin(timeout) {
		return fmt.Errorf("the commands of %d entities hang, and none has had a reply for %v", late, timeout)
	}

	err := p.functionReady()
	stillWorks := f.isAlive() && f.hasRepliedWithin(busyFor)
	if stillWorks && !f.notServing.Load() {
		return nil
	}
	return err
}

func (f *function) hasRepliedWithin(d time.Duration) bool {
	last := f.lastReply.Load()
	return last != nil && time.Since(*last) < d
}

// countLateAfter counts a command as late from a time on, until done is called. Queued commands that hang together
// share their time (see backlog.Clock), so their timeouts would show the fault only much later.
func (f *function) countLateAfter(d time.Duration) (done func()) {
	timer := time.AfterFunc(d, func() { f.late.Add(1) })
	return func() {
		if !timer.Stop() {
			f.late.Add(-1)
		}
	}
}

// offeredElsewhere returns the services of this proxy that another one offers.
func (p *Proxy) offeredElsewhere() (services []string, err error) {
	ctx, cancel := context.WithTimeout(p.life, callTimeout)
	defer cancel()

	p.mu.Lock()
	offers := p.offers
	p.mu.Unlock()

	for _, service := range offers {
		var proxies cloudstate.Names
		if err := p.do(ctx, &remote.Request{Kind: remote.RequestSidecars, Name: service}, &proxies); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(proxies.Names, func(name string) bool { return name != p.name }) {
			services = append(services, service)
		}
	}
	return services, nil
}

// withdraw sets the services that the proxy leaves to others.
func (p *Proxy) withdraw(services []string, why error) {
	p.mu.Lock()
	unchanged := slices.Equal(p.withdrawn, services) || p.offers == nil
	p.withdrawn = services
	p.mu.Unlock()
	if unchanged {
		return
	}

	p.worker.Reintroduce()
	switch {
	case services != nil:
		p.config.Logger.Warn("the user function is unhealthy: other replicas take over its entities", "services", services, "error", why)
	case why != nil:
		p.config.Logger.Warn("no other replica is left: the unhealthy user function takes entities again", "error", why)
	default:
		p.config.Logger.Info("the user function takes entities again", "address", p.config.UserFunction)
	}
}

func (p *Proxy) hasWithdrawn(service string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.withdrawn, service)
}
