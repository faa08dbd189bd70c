package datacenter

import (
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
	"github.com/holdfast-io/holdfast/internal/testkit/world/trace"
)

// Config connects a Datacenter to its world. All fields are required.
type Config struct {
	Store  *memory.Cluster
	Faults *fault.Source
	Trace  *trace.Writer
	Clock  func() time.Duration                   // returns the true time
	After  func(time.Duration, func())            // plans an event
	Brief  func(most time.Duration) time.Duration // returns a random time

	// Lag is called when the standby stops following, and its result if that takes over.
	Lag func() (rewind func())
}

// Traffic counts the work of the network and the database.
type Traffic struct {
	Forwarded          int // requests to other nodes
	Frames, FrameBytes int // between nodes, with these requests
	Commits            int // without beats
	Beats              int
}

// Runner plans an event of a node. The event waits while the node pauses, and is dropped if it
// dies.
type Runner func(after time.Duration, do func())

// Datacenter is a network and a database. One goroutine uses it.
type Datacenter struct {
	Config
	Traffic  Traffic
	meshes   map[host.NodeID]*Mesh            // of living processes
	cuts     map[[2]host.NodeID]time.Duration // when frames arrive again, by sender and receiver
	sessions []*Session                       // of living processes
	back     time.Duration                    // when the last outage ends
	changed  time.Duration                    // when an operator has last changed the plan
	healed   bool
}

// New returns a Datacenter without nodes.
func New(c Config) *Datacenter {
	return &Datacenter{Config: c, meshes: map[host.NodeID]*Mesh{}, cuts: map[[2]host.NodeID]time.Duration{}}
}

// Heal ends all cuts and outages.
func (d *Datacenter) Heal() {
	clear(d.cuts)
	d.back, d.healed = 0, true
	for _, s := range d.sessions {
		s.back = 0
	}
}

// faultMax bounds cuts and outages. It is longer than requests wait for an owner.
const faultMax = 40 * time.Second

// faultTime returns the duration of the fault that has just happened. Many are about as long
// as a lease.
func (d *Datacenter) faultTime() time.Duration {
	details := d.Faults.Details()
	return time.Duration(details.Int64N(int64(faultMax))>>details.IntN(6)) + 1
}

func (d *Datacenter) line(format string, args ...any) { d.Trace.Line(d.Clock(), format, args...) }
