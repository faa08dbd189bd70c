package share

import (
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Clock is the clock of a server, from which all stored times come (docs/design/clock.md#one-clock). It shows the wall clock's time,
// unless that is before its Floor. It is safe for concurrent use. Make it with NewClock.
type Clock struct {
	// Each wall clock has its own floor, because a reader of the machine's time may finish after the first Follow.
	machine, database track

	adopted Floor       // the latest time from data or a peer, which is no jump of the wall clock
	slow    atomic.Bool // a reading was ahead of the wall clock, and Stretch has not seen the end of that

	wall     *wallClock
	watchers *watchers
}

// track is the state of a Clock for one wall clock.
type track struct {
	Floor
	jumps jumps
}

// NewClock returns a clock that follows a wall clock. Nil stands for that of the machine.
func NewClock(wall func() time.Time) *Clock {
	return &Clock{wall: &wallClock{origin: time.Now(), replaced: wall}, watchers: newWatchers()}
}

// Time returns the present time.
func (c *Clock) Time() msg.Time {
	if c.wall.database.Load() != 0 || c.wall.replaced != nil {
		return c.show(c.wall.read())
	}
	machine := time.Now() // each request comes here, so it takes the shortest way
	return c.show(reading{wall: msg.TimeOf(machine), elapsed: machine.Sub(c.wall.origin)})
}

func (c *Clock) track(r reading) *track {
	if r.ofDatabase {
		return &c.database
	}
	return &c.machine
}

func (c *Clock) show(r reading) msg.Time {
	t := c.track(r)
	now := t.Read(r.wall, r.elapsed)
	if t.jumps.isBeyond(now, r.elapsed) {
		t.jumps.note(now, r.elapsed)
	}
	if now > r.wall && !c.slow.Load() {
		c.slow.Store(true)
	}
	return now
}

// Now is Time in place of time.Now. The result has a monotonic part only while the two agree.
func (c *Clock) Now() time.Time {
	machine := time.Now()
	if now := c.show(c.wall.at(machine)); now != msg.TimeOf(machine) {
		return time.Unix(0, int64(now))
	}
	return machine
}

// Wall returns the time of the wall clock.
func (c *Clock) Wall() msg.Time { return c.wall.read().wall }

// Offset returns the difference between Now and time.Now, which contexts and the code of users refer to.
func (c *Clock) Offset() time.Duration {
	machine := time.Now()
	return time.Duration(c.show(c.wall.at(machine)) - msg.TimeOf(machine))
}

// Ahead returns how far the clock is ahead of the wall clock.
func (c *Clock) Ahead() time.Duration {
	r := c.wall.read()
	return time.Duration(c.show(r) - r.wall)
}

// Stretch returns the real time in which the clock advances by d, from its last reading.
func (c *Clock) Stretch(d time.Duration) time.Duration {
	if d <= 0 || !c.slow.Load() {
		return d
	}
	r := c.wall.read()
	ahead := time.Duration(c.show(r) - r.wall)
	if ahead == 0 {
		c.slow.Store(false)
	}
	return max(d, d+min((slowdown-1)*d, ahead)) // the sum of centuries overflows
}

// Reset makes the time of the data the only bound of the clock. A replica whose clock was wrong while it followed
// must not bring that time into the data.
func (c *Clock) Reset(data msg.Time) {
	r := c.wall.read()
	c.show(r) // A jump that has brought the wall clock here is noted first.
	c.adopted.set(data, r.elapsed)
	c.track(r).jumps.reset(data, max(data, r.wall), r.elapsed)
	c.track(r).set(data, r.elapsed)
	c.watchers.changed.Set()
}

// Raise makes the clock no earlier than t.
func (c *Clock) Raise(t msg.Time) {
	r := c.wall.read()
	if t > c.show(r).Add(ClockTolerance) {
		c.adopted.Raise(t, r.elapsed)
	}
	c.track(r).Raise(t, r.elapsed)
	c.watchers.changed.Set()
}

// Follow makes a database the wall clock, given a time that it has just returned, and when it was asked. One
// goroutine at a time may call it. The first call makes the clock forget all earlier times.
func (c *Clock) Follow(database msg.Time, asked time.Time) {
	if first := c.wall.follow(database, asked); first {
		c.watchers.changed.Set()
	}
}
