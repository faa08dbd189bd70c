package node

import (
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/node/cluster/watch"
)

// lease is the right of a node to answer for its log groups without asking the database. Each
// successful beat extends it.
type lease struct {
	end     atomic.Int64 // by sinceBoot
	overdue *time.Timer  // fires at the age watch.Permits
}

// extend extends the lease after a beat that began at a time.
func (l *lease) extend(began time.Duration) {
	l.end.Store(int64(began + watch.Lease))
	l.overdue.Reset(watch.Permits - l.age())
}

// age returns the time since the last successful beat began.
func (l *lease) age() time.Duration { return sinceBoot() - time.Duration(l.end.Load()) + watch.Lease }

// lasts reports whether the lease has not ended.
func (l *lease) lasts() bool { return int64(sinceBoot()) < l.end.Load() }
