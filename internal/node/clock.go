package node

import (
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/watch"
)

// clusterClock is the clock of a cluster: the time of its database at the last beat, and the
// time that has passed since. So the partitions of all nodes have the same time.
type clusterClock struct{ last atomic.Pointer[reading] }

// reading is a time of the database, and the local time at which it was read.
type reading struct {
	database msg.Time
	at       time.Time // used for its monotonic part
}

// set notes a time that the database has just returned, and when it was asked. The reading is as old as
// the commit of its beat, or less. The clock moves only if it is outside of that range: otherwise it would
// go back after each slow beat and jump forward after the next, which shortens the windows of rates.
func (c *clusterClock) set(database msg.Time, asked time.Time) {
	now, own := time.Now(), database
	if r := c.last.Load(); r != nil {
		own = r.database.Add(now.Sub(r.at))
	}
	c.last.Store(&reading{min(max(own, database), database.Add(now.Sub(asked))), now})
}

// now returns the time of the cluster.
func (c *clusterClock) now() time.Time {
	r := c.last.Load()
	return r.database.Std().Add(time.Since(r.at))
}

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
