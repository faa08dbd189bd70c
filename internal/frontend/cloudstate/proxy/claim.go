package proxy

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file tells the server which entities the user function has, so that the server can refuse a second function
// that would use them by mistake (docs/design/cloudstate.md#unrelated-functions-do-not-share-entities).

// claim is a persistence id of the user function.
type claim struct {
	remote.EntityUse
	since time.Time
}

func (c claim) hasEntitiesOf(other claim) bool {
	return c.Kind == other.Kind && c.PersistenceID == other.PersistenceID
}

func (c claim) equals(other claim) bool {
	return c.hasEntitiesOf(other) && slices.Equal(c.Services, other.Services)
}

func claimsOf(s *spec.Spec, now time.Time) (all []claim) {
	for _, service := range s.Services {
		if service.Type == spec.Action { // it has no state
			continue
		}
		c := claim{remote.EntityUse{Kind: kinds[service.Type], PersistenceID: service.PersistenceID}, now}
		n := slices.IndexFunc(all, c.hasEntitiesOf)
		if n < 0 {
			n, all = len(all), append(all, c)
		}
		all[n].Services = append(all[n].Services, service.Name)
	}
	return all
}

// claim ends the connections if a spec has other entities than the last one. So its first command waits for a
// connection that the server has accepted with them.
func (p *Proxy) claim(s *spec.Spec) {
	if p.config.ShareEntities {
		return
	}
	claims := claimsOf(s, time.Now())

	p.mu.Lock()
	same := slices.EqualFunc(claims, p.claims, claim.equals)
	for n := range claims {
		if before := slices.IndexFunc(p.claims, claims[n].equals); before >= 0 {
			claims[n].since = p.claims[before].since
		}
	}
	p.claims = claims
	p.mu.Unlock()

	if !same {
		p.worker.Reintroduce()
	}
}

// entityUses returns the claims for a Hello. It is called with mu held.
func (p *Proxy) entityUses() (all []remote.EntityUse) {
	for _, c := range p.claims {
		c.Age = time.Since(c.since)
		all = append(all, c.EntityUse)
	}
	return all
}
