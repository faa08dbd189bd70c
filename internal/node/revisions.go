package node

import (
	"context"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/internal/engine/watch"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// lookupsMax bounds the replies of a log group that wait for revisions from the log. It is the number
// of live pages of a console. Further replies have only the revisions in memory.
const lookupsMax = 64

// revisions adds older revisions from the log to the details of entities.
type revisions struct {
	group   *group
	lookups chan struct{}   // has an element for each reply that waits
	open    context.Context // ends when the group stops
	stop    context.CancelFunc

	mu  sync.Mutex // one lookup at a time reads the log
	log *recovery.Revisions
}

func newRevisions(g *group) *revisions {
	r := &revisions{group: g, lookups: make(chan struct{}, lookupsMax), log: recovery.NewRevisions(g.config.Host.Log(), g.config.Program.Describe().Keys)}
	r.open, r.stop = context.WithCancel(context.Background())
	return r
}

// lookup is the waiter of a request for details.
type lookup struct {
	*revisions
	partition msg.Partition
	target    msg.Ref
	caller    msg.Waiter
}

// Answer implements msg.Waiter. It reads the log in a goroutine, so that the loop does not wait. The
// group does not wait for that either: a read from a database that is away ends when the host is closed.
func (l *lookup) Answer(reply msg.Reply) {
	if reply.Details != nil && len(reply.Details.Revisions) < watch.ShownMax {
		select {
		case l.lookups <- struct{}{}:
			go func() {
				reply.Details.Revisions = l.withOlder(reply.Details.Revisions)
				<-l.lookups
				l.caller.Answer(reply)
			}()
			return
		default:
		}
	}
	l.caller.Answer(reply)
}

// withOlder appends the revisions of the log that come before those in a list.
func (l *lookup) withOlder(list []msg.Revision) []msg.Revision {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open.Err() != nil {
		return list
	}
	older, err := l.log.Of(l.open, l.partition, l.target)
	if err != nil { // usually, the log was trimmed meanwhile
		l.group.config.Logger.Debug("the last changes were not read from the log", "kind", l.target.Kind, "key", l.target.Key, "error", err)
	}
	if len(list) > 0 {
		older = slices.DeleteFunc(older, func(r msg.Revision) bool { return r.Version >= list[len(list)-1].Version })
	}
	return append(list, older[:min(len(older), watch.ShownMax-len(list))]...)
}
