package datacenter

import (
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Shape says which frames of a node a split of the network drops.
type Shape uint8

// The shapes of a split.
const (
	Full     Shape = iota // all
	Inbound               // those for the node
	Outbound              // those of the node
	Partial               // those between the node and one other
	shapeCount
)

// MaySplit lets fault.Split happen to the node.
func (m *Mesh) MaySplit() {
	if faults := m.center.Faults; faults.Happen(fault.Split) {
		details := faults.Details()
		m.Split(Shape(details.IntN(int(shapeCount))), silenceMax+time.Duration(details.Int64N(int64(faultMax))))
	}
}

// Split cuts the node from others for some time, and breaks their connections. All nodes still reach the database.
func (m *Mesh) Split(shape Shape, length time.Duration) {
	for _, peer := range m.listed {
		if shape != Inbound {
			m.center.cut(m.self, peer, length)
		}
		if shape != Outbound {
			m.center.cut(peer, m.self, length)
		}
		if shape == Partial {
			return
		}
	}
}

// cut drops the frames of one direction. The silence counts from the last frame, which is up to a third of it old.
func (d *Datacenter) cut(from, to host.NodeID, length time.Duration) {
	d.line("fault: nothing from %v arrives at %v for %v", from, to, length)
	d.cuts[[2]host.NodeID{from, to}] = d.Clock() + length
	if receiver := d.meshes[to]; receiver != nil && receiver.Connected(from) {
		receiver.ends[from].lose(silenceMax - d.Brief(silenceMax/3))
	}
}
