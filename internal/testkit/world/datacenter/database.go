package datacenter

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

const (
	// commitTime is the least time of a commit, with the network: that of a database with a
	// synchronous standby nearby.
	commitTime = time.Millisecond
	// lateMax bounds the delay of a late commit. It is longer than a silent node counts as alive.
	lateMax = 10 * time.Second
	// reconnectMax bounds the time that a node needs to connect after an outage: connect_timeout.
	reconnectMax = 2 * time.Second
	// lagMax bounds the time of the commits that a standby lacks.
	lagMax = 2 * time.Second
	// retryPause is the time between two attempts of a commit.
	retryPause = 100 * time.Millisecond
)

// ErrUnanswered is the error of a commit whose effect is not known.
var ErrUnanswered = errors.New("the database did not answer")

// Session is the connection of a node to the database.
type Session struct {
	*memory.Member
	store    *memory.Cluster // that it has joined
	center   *Datacenter
	back     time.Duration // when the node reaches the database again
	breaks   int           // how often the database has ended the session
	noticed  int           // of these, by a beat that failed
	beaten   time.Duration // when the last beat took effect
	known    time.Duration // the same, of the last beat that was answered
	hindered time.Duration // end of the last fault of this node alone
}

// Join adds a node to the database.
func (d *Datacenter) Join(id host.NodeID) *Session {
	s := &Session{Member: d.Store.Join(id, ""), store: d.Store, center: d, back: d.back}
	d.sessions = append(d.sessions, s)
	return s
}

// End ends the session of a process that has died. The database does not notice a silent end.
func (s *Session) End(silent bool) {
	s.center.sessions = slices.DeleteFunc(s.center.sessions, func(o *Session) bool { return o == s })
	if !silent {
		s.Disconnect()
	}
}

// Quit ends the session in order. It removes the node from the database, if it reaches that.
func (s *Session) Quit() {
	s.End(false)
	if d := s.center; d.Clock() >= s.back {
		_ = d.Store.Join(s.Self(), "").Close() // also from a standby that has taken over
	}
}

// replaced reports whether a standby has taken over since the node joined. As in package
// postgres, the node then counts as dead, and none of its commits arrives.
func (s *Session) replaced() bool { return s.store != s.center.Store }

// Away returns for how long at least the node will not reach the database; 0: it does.
func (s *Session) Away() time.Duration {
	if s.replaced() {
		return reconnectMax
	}
	return max(0, s.back-s.center.Clock())
}

// Hinder notes that a fault of this node alone keeps it from beating for some time.
func (s *Session) Hinder(d time.Duration) { s.hindered = max(s.hindered, s.center.Clock()+d) }

// Healthy reports whether a node lives and has had no fault of its own since its last beat.
func (d *Datacenter) Healthy(id host.NodeID) bool {
	return slices.ContainsFunc(d.sessions, func(s *Session) bool { return s.Self() == id && !s.replaced() && s.hindered+2*commitTime < s.beaten })
}

// Move pins a log group to a node, as an operator does.
func (s *Session) Move(group uint16, to host.NodeID) {
	_ = s.Pin(context.Background(), group, to) // memory does not fail
	s.center.changed = s.center.Clock()
}

// Current reports whether a node is healthy, and knows of the last Move.
func (d *Datacenter) Current(s *Session) bool { return d.Healthy(s.Self()) && s.known > d.changed }

// SendBeat beats once, and calls done with the result.
func (s *Session) SendBeat(run Runner, done func(host.Directory, error)) {
	var directory host.Directory
	var err error
	answer := func(answered bool) {
		if answered {
			s.known = s.beaten
		} else {
			s.noticed, err = s.breaks, ErrUnanswered
		}
		done(directory, err)
	}
	if s.replaced() && s.center.Clock() >= s.back {
		run(commitTime, func() { done(directory, host.ErrDead) })
		return
	}
	if s.noticed < s.breaks || s.Away() > 0 {
		run(commitTime, func() { answer(false) })
		return
	}
	s.center.Traffic.Beats++
	s.send(run, fault.LateBeat, func() {
		s.Reconnect()
		s.beaten = s.center.Clock()
		directory, err = s.Beat(context.Background())
	}, answer)
}

// Commit calls do at the database, and then done at the node. As a host does, it tries until it
// has an answer, and finds out whether an earlier attempt has taken effect.
func (s *Session) Commit(run Runner, do, done func()) {
	s.Try(run, func() {
		do()
		do = func() {}
	}, func(answered bool) {
		if answered {
			done()
			return
		}
		run(retryPause+s.Away(), func() { s.Commit(run, do, done) })
	})
}

// Try is one attempt of Commit. If it is not answered, do may have been called or not.
func (s *Session) Try(run Runner, do func(), done func(answered bool)) {
	d := s.center
	if s.Away() > 0 {
		run(commitTime, func() { done(false) })
		return
	}
	d.Traffic.Commits++
	s.disturb()
	if !d.Faults.Happen(fault.LostCommit) {
		s.send(run, fault.LateCommit, do, done)
		return
	}
	d.line("fault: a commit of node %v is not answered", s.Self())
	if d.Faults.Details().IntN(2) == 0 {
		do = func() {}
	}
	s.send(run, fault.LateCommit, do, func(bool) { done(false) })
}

// send takes a statement to the database and its answer back. An outage loses either.
func (s *Session) send(run Runner, late fault.Kind, do func(), done func(answered bool)) {
	d, breaks := s.center, s.breaks
	ways := [2]time.Duration{commitTime/2 + d.Brief(commitTime/4), commitTime / 2}
	if d.Faults.Happen(late) {
		details := d.Faults.Details()
		ways[details.IntN(2)] += time.Duration(details.Int64N(int64(lateMax)))
		d.line("fault: %v of node %v takes %v there and %v back", late, s.Self(), ways[0], ways[1])
		if late == fault.LateBeat {
			s.Hinder(ways[0] + ways[1])
		}
	}
	d.After(ways[0], func() {
		arrived := s.breaks == breaks && d.Clock() >= d.back && !s.replaced() // a failover does not count the breaks of a dead node
		if arrived {
			do()
		}
		run(ways[1], func() { done(arrived && s.breaks == breaks) })
	})
}

// disturb lets faults of the database begin while a commit is under way.
func (s *Session) disturb() {
	d := s.center
	for _, kind := range []fault.Kind{fault.Outage, fault.Failover, fault.Rewind} {
		if d.Faults.Happen(kind) {
			d.stopSoon(kind)
		}
	}
	if d.Faults.Happen(fault.Isolation) {
		s.Isolate(d.faultTime())
	}
}

// Isolate cuts the node from the database for some time.
func (s *Session) Isolate(length time.Duration) {
	s.center.line("fault: node %v does not reach the database for %v", s.Self(), length)
	s.back = s.center.Clock() + length
	s.Hinder(length)
}

// stopSoon plans an outage or a failover.
func (d *Datacenter) stopSoon(kind fault.Kind) {
	length, primary, lag := d.faultTime(), d.Store, d.Faults.Time(commitTime)
	replace := func() {}
	switch kind {
	case fault.Failover:
		replace = func() { d.Store = primary.Copy() }
	case fault.Rewind:
		standby, rewind := primary.Copy(), d.Lag()
		lag, replace = d.Faults.Time(lagMax), func() { d.Store = standby; rewind() }
	}
	d.After(lag, func() {
		if !d.healed && d.Store == primary {
			d.line("fault: %v of the database for %v", kind, length)
			replace()
			d.stop(length)
		}
	})
}

// stop takes the database away for some time. Nodes connect again one after the other.
func (d *Datacenter) stop(length time.Duration) {
	d.back = max(d.back, d.Clock()+length)
	for _, s := range d.sessions {
		s.Disconnect()
		s.breaks++
		s.back = max(s.back, d.back+d.Brief(reconnectMax))
	}
}
