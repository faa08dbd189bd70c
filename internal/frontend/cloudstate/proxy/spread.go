package proxy

import (
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file lets the proxies of an application share its entities, whichever of them a client calls
// (docs/design/cloudstate.md#replicas-of-a-function-share-entities-through-the-queue).

// spreads reports whether the server chooses the proxy for the command of a client. Only actions and CRDTs
// have methods that stream, so these commands are unary.
func (p *Proxy) spreads(j *job) bool {
	kind := j.Target.Kind
	return p.config.Spread && (kind == cloudstate.KindEventSourced || kind == cloudstate.KindValue) && j.fitsQueue()
}

// Evict implements worker.Application. It never refuses: versions keep an entity correct wherever it runs, and
// its commands in progress at this proxy may be those of clients who wait for the move.
func (a application) Evict(e remote.Eviction) {
	a.spawn(func() {
		// While clients call the entity here, it is not passivated. With an open stream, the user function would
		// keep an old state, and run a command on it in vain if the entity came back.
		if j := a.unplace(e.Actor); j != nil {
			a.closeStreamInTurn(j.entity)
			a.release(j)
		}
		a.worker.Inactive(remote.Inactive{Actor: e.Actor, Token: e.Token})
	})
}

// unplace forgets a placement. It returns a job that keeps passivate away from its entity, or nil if there is none.
func (p *Proxy) unplace(actor remote.Target) *job {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.placed[actor]
	if e == nil {
		return nil
	}

	delete(p.placed, actor)
	e.placement = nil
	j := &job{entity: e}
	p.count(j, 1)
	return j
}

// closeStreamInTurn closes the stream of an entity after its current command.
func (p *Proxy) closeStreamInTurn(e *entity) {
	e.turn <- struct{}{}
	defer e.unlock()
	p.closeStream(e)
}
