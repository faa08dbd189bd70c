package datacenter

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
	"github.com/holdfast-io/holdfast/internal/testkit/world/trace"
)

const (
	// hopMax bounds the time of a frame without faults.
	hopMax = 400 * time.Microsecond

	// The times of package link.
	silenceMax   = 3 * time.Second // after which a connection counts as broken
	dialPause    = 50 * time.Millisecond
	dialPauseMax = time.Second
)

// Receiver gets the events of a Mesh, as the functions of link.Config do.
type Receiver interface {
	Connected(peer host.NodeID)
	Receive(peer host.NodeID, f *wire.Frame)
	Disconnected(peer host.NodeID)
	Resend(peer host.NodeID)
}

// Mesh has the connections of a node.
type Mesh struct {
	center   *Datacenter
	self     host.NodeID
	run      Runner
	receiver Receiver
	listed   []host.NodeID        // other nodes of the last directory
	ends     map[host.NodeID]*end // of the current connections, by peer
	paused   time.Duration        // end of the last pause
}

// end is one end of a connection.
type end struct {
	mesh     *Mesh
	other    *end
	arriving fifo.Queue[func()]
	last     time.Duration // when the last of them arrives
	deaf     bool          // frames for it are lost
	closed   bool
	dropped  bool // it has dropped messages since the last beat
}

// Listen adds a node to the network.
func (d *Datacenter) Listen(id host.NodeID, run Runner, r Receiver) *Mesh {
	d.meshes[id] = &Mesh{center: d, self: id, run: run, receiver: r, ends: map[host.NodeID]*end{}}
	return d.meshes[id]
}

// SetNodes sets the nodes of the cluster, as link.Mesh.SetNodes does.
func (m *Mesh) SetNodes(nodes []host.Node) {
	before := m.listed
	m.listed = make([]host.NodeID, 0, len(nodes))
	for i := range nodes {
		if id := nodes[i].ID; id != m.self {
			m.listed = append(m.listed, id)
			if !slices.Contains(before, id) {
				m.dial(id, dialPause)
			}
		}
	}
	for _, id := range before {
		switch e := m.ends[id]; {
		case e == nil:
		case !slices.Contains(m.listed, id):
			e.close()
		case e.dropped:
			e.dropped = false
			m.receiver.Resend(id)
		}
	}
}

// dial connects to a listed peer with a higher id, and tries again after growing pauses.
func (m *Mesh) dial(id host.NodeID, pause time.Duration) {
	if string(m.self[:]) > string(id[:]) || !slices.Contains(m.listed, id) || m.ends[id] != nil {
		return
	}
	d, peer := m.center, m.center.meshes[id]
	if peer == nil || !slices.Contains(peer.listed, m.self) ||
		d.Clock() < max(peer.paused, d.cuts[[2]host.NodeID{m.self, id}], d.cuts[[2]host.NodeID{id, m.self}]) {
		m.run(pause, func() { m.dial(id, min(2*pause, dialPauseMax)) })
		return
	}
	here, there := &end{mesh: m}, &end{mesh: peer}
	here.other, there.other = there, here
	there.arrive(d.Brief(hopMax), there.open)
	m.run(silenceMax, func() {
		if peer.ends[m.self] != there { // the peer may have died before it took the connection
			here.close()
		}
	})
	here.open()
}

// Connected reports whether there is a connection to a peer.
func (m *Mesh) Connected(to host.NodeID) bool { return m.ends[to] != nil }

// Send sends a frame, as link.Mesh.Send does. The peer gets a decoded copy.
func (m *Mesh) Send(to host.NodeID, f *wire.Frame) bool {
	d, e := m.center, m.ends[to]
	if e == nil {
		return false
	}
	if f.Kind == wire.KindDeliver && (e.dropped || d.Faults.Happen(fault.LinkFull)) {
		d.line("fault: the link from %v to %v drops message %s", m.self, to, trace.ID(f.Message.ID))
		e.dropped = true
		return true
	}
	encoded := wire.Append(nil, f)
	d.Traffic.Frames++
	d.Traffic.FrameBytes += len(encoded)
	if f.Kind == wire.KindRequest {
		d.Traffic.Forwarded++
	}
	e.other.arrive(e.disturb()+d.Brief(hopMax), func() { e.other.receive(encoded) })
	return true
}

// disturb lets faults happen to a frame that this end sends, and returns its delay.
func (e *end) disturb() time.Duration {
	d, way := e.mesh.center, [2]host.NodeID{e.mesh.self, e.peer()}
	switch {
	case d.Faults.Happen(fault.LinkDelay):
		delay := d.Faults.Time(silenceMax)
		d.line("fault: a frame from %v to %v takes %v", way[0], way[1], delay)
		return delay
	case d.Faults.Happen(fault.LinkReset):
		d.line("fault: the connection of %v and %v is reset", way[0], way[1])
		e.lose(d.Faults.Time(dialPause))
		e.other.lose(d.Faults.Time(silenceMax))
	case d.Faults.Happen(fault.LinkCut):
		length := d.faultTime()
		d.line("fault: nothing from %v arrives at %v for %v", way[0], way[1], length)
		if d.cuts[way] = d.Clock() + length; length < silenceMax {
			return length
		}
		e.other.lose(silenceMax)
	}
	return 0
}

// Pause notes that the node stands still. If it does so for long, its peers hang up.
func (m *Mesh) Pause(length time.Duration) {
	m.paused = m.center.Clock() + length
	if length > silenceMax {
		m.eachPeer(func(e *end) { e.arrive(silenceMax, e.close) })
	}
}

// End ends the connections of a process that has died. After a silent end, frames under way
// are lost, and the peers need some time to notice.
func (m *Mesh) End(silent bool) {
	delete(m.center.meshes, m.self)
	m.eachPeer(func(e *end) {
		if silent {
			e.lose(silenceMax)
		} else {
			e.arrive(hopMax, e.close)
		}
	})
}

// Close ends the connections of a node whose process goes on.
func (m *Mesh) Close() {
	delete(m.center.meshes, m.self)
	m.SetNodes(nil)
}

// eachPeer calls a function with the far end of each connection.
func (m *Mesh) eachPeer(do func(*end)) {
	for _, id := range m.listed {
		if e := m.ends[id]; e != nil {
			do(e.other)
		}
	}
}

func (e *end) peer() host.NodeID { return e.other.mesh.self }

// arrive plans an event at this end, after all earlier ones.
func (e *end) arrive(delay time.Duration, do func()) {
	now := e.mesh.center.Clock()
	e.last = max(e.last, now+delay)
	e.arriving.Push(do)
	e.mesh.run(e.last-now, func() { e.arriving.Pop()() })
}

// open makes this end the current one for its peer.
func (e *end) open() {
	m := e.mesh
	if e.closed || !slices.Contains(m.listed, e.peer()) {
		e.close()
		return
	}
	if old := m.ends[e.peer()]; old != nil {
		old.close()
	}
	m.ends[e.peer()] = e
	m.center.line("node %v is connected to %v", m.self, e.peer())
	m.receiver.Connected(e.peer())
}

func (e *end) receive(encoded []byte) {
	if e.deaf || e.closed {
		return
	}
	f, err := wire.Decode(encoded)
	invariant.Check(err == nil, "decode a frame between nodes: %v", err)
	e.mesh.receiver.Receive(e.peer(), f)
}

// lose drops all frames for this end, which notices it after some time.
func (e *end) lose(notice time.Duration) {
	e.deaf = true
	e.mesh.run(notice, e.close)
}

// close closes this end, and tells the other one.
func (e *end) close() {
	if e.closed {
		return
	}
	e.closed = true
	if !e.other.deaf {
		e.other.arrive(hopMax, e.other.close)
	}
	if m := e.mesh; m.ends[e.peer()] == e {
		delete(m.ends, e.peer())
		m.center.line("node %v is disconnected from %v", m.self, e.peer())
		m.receiver.Disconnected(e.peer())
		m.run(dialPause, func() { m.dial(e.peer(), dialPause) })
	}
}
