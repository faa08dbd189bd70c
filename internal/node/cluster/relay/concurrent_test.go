package relay

import (
	"encoding/binary"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: requests have one effect and one reply also when all that world_test.go does one after
// the other happens at once, and there is no data race. Method: callers, links, leases and moves
// of log groups have goroutines of their own, and groups process requests in all of them.

// crowd is a cluster of members.
type crowd struct {
	*testing.T
	members []*member
	groups  [worldGroups]ledger
	replies atomic.Int64
	done    atomic.Bool
	cables  []*cable
}

// member is a node.
type member struct {
	id    host.NodeID
	relay *Relay
	lease atomic.Bool
	ends  sync.Map // by node: the plug of the current connection
}

// ledger is the state of a log group. It remembers the last answer of each session.
type ledger struct {
	sync.Mutex
	epoch   msg.Epoch
	owner   *member
	answers map[msg.SessionID]answer
	effects map[msg.InvocationID]msg.Index
	version msg.Index
}

// cable connects two members, again and again.
type cable struct {
	ends [2]*member
	mu   sync.Mutex
	plug *plug
}

// plug is one connection.
type plug struct {
	mu     sync.Mutex
	frames map[host.NodeID]chan *wire.Frame // by receiver; closed when it breaks
	broken bool
}

func (c *cable) connect() {
	c.plug = &plug{frames: map[host.NodeID]chan *wire.Frame{}}
	for _, m := range c.ends {
		c.plug.frames[m.id] = make(chan *wire.Frame, 1<<14)
	}
}

func (c *cable) current() *plug {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.plug
}

// cut breaks the connection, and loses some of its frames.
func (c *cable) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.plug
	c.connect()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.broken = true
	for _, frames := range p.frames {
		for range rand.IntN(len(frames) + 1) {
			select {
			case <-frames:
			default:
			}
		}
		close(frames)
	}
}

// serve serves one end of a cable until the test is over.
func (c *crowd) serve(l *cable, m, peer *member) {
	for !c.done.Load() {
		p := l.current()
		m.ends.Store(peer.id, p)
		m.relay.Connected(peer.id)
		for f := range p.frames[m.id] {
			m.relay.Receive(peer.id, f)
		}
		m.relay.Disconnected(peer.id)
	}
}

func (m *member) send(to host.NodeID, f *wire.Frame) bool {
	end, _ := m.ends.Load(to)
	p := end.(*plug)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.broken {
		p.frames[to] <- f
	}
	return !p.broken
}

// move gives a log group to another member.
func (c *crowd) move(group uint16, to *member) {
	l := &c.groups[group]
	if l.owner != nil {
		l.owner.relay.Close(group)
	}
	l.Lock()
	l.epoch++
	l.owner = to
	epoch := l.epoch
	l.Unlock()
	to.relay.Open(group, epoch, func(p msg.Partition, command msg.Command) {
		if command.Kind != msg.CommandRequest {
			return
		}
		if reply, processed := l.process(epoch, command.Request); processed {
			if command.Request.Invocation[15]%4 == 0 {
				go command.Waiter.Answer(reply)
			} else {
				command.Waiter.Answer(reply)
			}
		}
	})
}

// process processes a request once, if the opening with the epoch is not over.
func (l *ledger) process(epoch msg.Epoch, r *msg.Request) (reply msg.Reply, processed bool) {
	l.Lock()
	defer l.Unlock()
	known := l.answers[r.Identity.Session]
	switch {
	case l.epoch != epoch:
		return msg.Reply{}, false
	case known.number == r.Identity.SessionNumber:
		return known.reply, true
	case known.number > r.Identity.SessionNumber:
		return msg.Reply{Err: msg.Errorf(msg.CodeConflict, "the session has a newer request")}, true
	}
	l.version++
	if l.effects[r.Invocation] > 0 {
		l.version = 1 << 40 // all later replies show that a request has had two effects
	}
	l.effects[r.Invocation] = l.version
	reply = msg.Reply{Invocation: r.Invocation, Version: l.version}
	l.answers[r.Identity.Session] = answer{number: r.Identity.SessionNumber, reply: reply}
	return reply, true
}

type mailbox chan msg.Reply

func (m mailbox) Answer(r msg.Reply) { m <- r }

// call sends requests through a member, and stops waiting for some of them.
func (c *crowd) call(m *member, caller byte, count int) {
	for n := range count {
		p, replies := msg.Partition(rand.IntN(worldPartitions)), make(mailbox, 2)
		r := &msg.Request{Operation: msg.OperationCall, Invocation: msg.InvocationID{caller}}
		binary.BigEndian.PutUint64(r.Invocation[8:], uint64(n))
		id := r.Invocation
		m.relay.Command(p, msg.Command{Kind: msg.CommandRequest, Request: r, Waiter: replies})
		if n%16 == 0 {
			m.relay.Command(p, msg.Command{Kind: msg.CommandLeave, Request: &msg.Request{Invocation: id}, Waiter: replies})
			continue
		}
		select {
		case reply := <-replies:
			c.replies.Add(1)
			l := &c.groups[int(p)%worldGroups]
			l.Lock()
			effect := l.effects[id]
			l.Unlock()
			if reply.Err != nil || reply.Version != effect || effect >= 1<<40 || reply.Invocation != id || len(replies) > 0 {
				c.Errorf("request %v has the effect %d and the reply %+v", id, effect, reply)
				return
			}
		case <-time.After(time.Minute):
			c.Errorf("request %v has no reply", id)
			return
		}
	}
}

// disturb moves groups, breaks connections and ends leases until done is set.
func (c *crowd) disturb() {
	for !c.done.Load() {
		m := c.members[rand.IntN(len(c.members))]
		switch rand.IntN(8) {
		case 0, 1, 2:
			c.move(uint16(rand.IntN(worldGroups)), m)
		case 3:
			c.cables[rand.IntN(len(c.cables))].cut()
		case 4:
			m.lease.Store(false)
		case 5:
			m.relay.Expire()
		}
		runtime.Gosched()
		for _, m := range c.members {
			m.lease.Store(true)
			m.relay.Confirm()
		}
		for next := c.replies.Load() + rand.Int64N(64); c.replies.Load() < next && !c.done.Load(); {
			runtime.Gosched()
		}
	}
}

func newCrowd(t *testing.T) *crowd {
	c := &crowd{T: t}
	for n := range byte(3) {
		m := &member{id: host.NodeID{n + 1}}
		m.relay = New(Config{
			Partitions: worldPartitions, Groups: worldGroups, Send: m.send, Lease: m.lease.Load,
			Admit:   func(*msg.Request) *msg.Error { return nil },
			Changes: func(*msg.Request) bool { return true },
			Now:     func() msg.Time { return msg.TimeOf(time.Now()) },
		})
		for _, other := range c.members {
			c.cables = append(c.cables, &cable{ends: [2]*member{other, m}})
		}
		c.members = append(c.members, m)
	}
	for n := range c.groups {
		c.groups[n].answers, c.groups[n].effects = map[msg.SessionID]answer{}, map[msg.InvocationID]msg.Index{}
		c.move(uint16(n), c.members[n])
	}
	return c
}

func TestRequestsHaveOneEffectAndOneReplyWithManyGoroutines(t *testing.T) {
	c := newCrowd(t)
	var callers, others sync.WaitGroup
	for _, l := range c.cables {
		l.connect()
		others.Go(func() { c.serve(l, l.ends[0], l.ends[1]) })
		others.Go(func() { c.serve(l, l.ends[1], l.ends[0]) })
	}
	others.Go(c.disturb)
	for n := range byte(8) {
		callers.Go(func() { c.call(c.members[int(n)%len(c.members)], n+1, fulltest.Count(200, 10_000)) })
	}
	callers.Wait()
	c.checkEmpty()
	c.done.Store(true)
	for _, l := range c.cables {
		l.cut()
	}
	others.Wait()
}

// checkEmpty checks that the relays soon forget all requests.
func (c *crowd) checkEmpty() {
	for _, m := range c.members {
		for _, g := range m.relay.groups {
			for deadline := time.Now().Add(time.Minute); ; runtime.Gosched() {
				g.mu.Lock()
				rest := len(g.calls) + len(g.sent)
				g.mu.Unlock()
				if rest == 0 {
					break
				}
				if time.Now().After(deadline) {
					c.Errorf("%d requests are left at node %v", rest, m.id)
					break
				}
			}
		}
	}
}
