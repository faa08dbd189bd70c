package pool

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file keeps two user functions of Cloudstate from sharing entities by mistake
// (docs/design/cloudstate.md#unrelated-functions-do-not-share-entities). Age decides between their proxies, because the order
// of their connections differs from node to node, and after a restart.

// rival is a connected process that has entities of a Hello, and none of its services for them.
type rival struct {
	*Session
	use     remote.EntityUse
	isOlder bool
}

// rivals is called with mu held.
func (p *Pool) rivals(h *remote.Hello) (all []rival) {
	for _, own := range h.Entities {
		isOwn := func(service string) bool { return slices.Contains(own.Services, service) }
		for s := range p.sessions {
			if s.app != h.App || s.name == h.Session || s.conn.Load() == nil {
				continue
			}
			for _, use := range s.process.Hello.Entities {
				if use.Kind == own.Kind && use.PersistenceID == own.PersistenceID && !slices.ContainsFunc(use.Services, isOwn) {
					all = append(all, rival{s, use, use.Age+time.Since(s.greeted) >= own.Age})
				}
			}
		}
	}
	return all
}

// refusalOfEntities is the part of refusal for a process with an older rival.
func (p *Pool) refusalOfEntities(h *remote.Hello) string {
	for _, r := range p.rivals(h) {
		if r.isOlder {
			return fmt.Sprintf("another proxy of application %s serves the persistence ID %.100q as %.200s: "+
				"give this user function its own --app or persistence ID, or pass --share-entities if both mean the same entities",
				h.App, r.use.PersistenceID, strings.Join(r.use.Services, ", "))
		}
	}
	return ""
}

var errOlderRival = errors.New("an older proxy has the same entities")

// disconnectRivals follows the acceptance of a Hello, whose rivals are all younger. They are refused when they return.
func (p *Pool) disconnectRivals(h *remote.Hello) {
	for _, r := range p.rivals(h) {
		if conn := r.conn.Load(); conn != nil {
			conn.Fail(errOlderRival)
		}
	}
}
