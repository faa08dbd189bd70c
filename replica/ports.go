package replica

import (
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/internal/shared"
)

// Link carries messages between the components that have the same path on all nodes. It may
// lose, repeat and reorder them, except those to the node itself. Neither end may change a
// message. Package codec says which types a message can have.
type Link[M any] struct{ context *Context }

// NewLink opens the link of a component.
func NewLink[M any](c *Context, receive func(from ID, m M)) *Link[M] {
	c.must("NewLink", codec.Check[M]())
	register(c, "Link", c.node.links, c.path, func(in *Input) error {
		m, err := valueOf[M](in)
		if err == nil {
			receive(in.From, m)
		}
		return err
	})
	return &Link[M]{c}
}

// Send sends a message when all earlier writes of the node are durable. To learn when that is,
// a component sends a message to its own node.
func (l *Link[M]) Send(to ID, m M) { l.send(to, m, l.context.node.unsynced) }

// SendNow sends a message without waiting for the disk. The message must promise nothing that
// a crash could take back.
func (l *Link[M]) SendNow(to ID, m M) { l.send(to, m, false) }

// Broadcast is Send to all Nodes, this one included.
func (l *Link[M]) Broadcast(m M) {
	var value any = m
	for _, to := range l.context.Nodes() {
		l.send(to, value, l.context.node.unsynced)
	}
}

func (l *Link[M]) send(to ID, value any, waits bool) {
	n := l.context.node
	if m := (Message{To: to, Cause: n.steps, Path: l.context.path, Value: value}); waits {
		n.heldSends = append(n.heldSends, m)
	} else {
		n.route(m)
	}
}

// Timer calls a function once for each Set that is not replaced or stopped.
type Timer struct {
	context *Context
	path    string
	fire    func()
	set     bool
}

// NewTimer returns a timer that is not set. A component may have several.
func NewTimer(c *Context, fire func()) *Timer {
	t := &Timer{context: c, path: c.path, fire: fire}
	for i := 2; c.node.timers[t.path] != nil; i++ {
		t.path = c.path + "#" + strconv.Itoa(i)
	}
	register(c, "Timer", c.node.timers, t.path, t)
	c.scope.onEnd(t.Stop)
	return t
}

// Set makes the timer fire after d, in place of an earlier time. With 0, it fires after the
// inputs that are waiting and before their sync, which lets a component make batches.
func (t *Timer) Set(d time.Duration) {
	if !t.context.scope.ended {
		t.change(Alarm{Path: t.path, After: max(d, 0)})
	}
}

// Stop cancels the last Set.
func (t *Timer) Stop() {
	if t.set {
		t.change(Alarm{Path: t.path, Stop: true})
	}
}

func (t *Timer) change(a Alarm) {
	t.set = !a.Stop
	t.context.node.effects.Alarms = append(t.context.node.effects.Alarms, a)
}

// Store is a list of records on the node's disk. Its methods do not wait; see Link.Send.
type Store[R any] struct{ context *Context }

// NewStore opens the store of a component. Before it returns, it calls restore with each record
// that has survived, in order.
func NewStore[R any](c *Context, restore func(R)) *Store[R] {
	c.must("NewStore", codec.Check[R]())
	register(c, "Store", c.node.stores, c.path, true)
	c.scope.onEnd(func() { c.node.write(Write{Path: c.path, Clear: true}) })
	records := c.node.unread[c.path]
	delete(c.node.unread, c.path)
	for _, body := range records {
		var r R
		c.must("restore a record", codec.Decode(body, &r))
		restore(r)
	}
	return &Store[R]{c}
}

// Append adds a copy of a record.
func (s *Store[R]) Append(r R) {
	if c := s.context; !c.scope.ended {
		w := Write{Path: c.path, Value: r}
		var err error
		if c.node.setup.Parts {
			w.Parts, err = encodeParts(w.Value)
		} else {
			w.Body, err = codec.Encode(w.Value)
		}
		c.must("Append", err)
		c.node.write(w)
	}
}

func encodeParts(value any) ([][]byte, error) {
	split := &shared.Split{Value: value}
	buffer, err := codec.Encode(split)
	return split.Parts(buffer), err
}

// Replace puts records in the place of all others.
func (s *Store[R]) Replace(records ...R) {
	s.context.node.write(Write{Path: s.context.path, Clear: true})
	for _, r := range records {
		s.Append(r)
	}
}
