package postgres

import (
	"context"
	"fmt"
	"io/fs"
	"sync"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// group is a log group as one node sees it. It implements host.Host, host.Log and
// host.Snapshots.
type group struct {
	cluster *Cluster
	number  uint16
	marks   []byte          // of the last owner
	ctx     context.Context // until Close
	cancel  context.CancelFunc
	files   *files

	writing sync.Mutex // held by Acquire and Append
	closed  sync.Once
	full    bool // Append waits for space
	sweeper sync.WaitGroup

	deleting     sync.Mutex // held by deleteFrames
	deletedBelow int64      // no frame has a lower number

	mu      sync.Mutex
	epoch   msg.Epoch // the newest that this node knows, and its owner
	owner   []byte
	last    place // of the last frame that this node has acquired or appended
	oldest  msg.FrameNumber
	current map[msg.Partition]published
	garbage garbage
}

// place is a frame's place in the chain.
type place struct {
	number msg.FrameNumber
	hash   host.FrameHash
}

var (
	_ host.Host      = (*group)(nil)
	_ host.Log       = (*group)(nil)
	_ host.Snapshots = (*group)(nil)
)

// Capabilities implements host.Host.
func (g *group) Capabilities() host.Capabilities {
	return host.Capabilities{Name: "postgres", Durable: true, Shared: true, FrameBytesMax: g.cluster.config.FrameBytesMax, Format: &g.cluster.format}
}

// Identity implements host.Host.
func (g *group) Identity() host.Identity {
	identity := g.cluster.identity
	identity.Group = g.number
	return identity
}

// Log implements host.Host.
func (g *group) Log() host.Log { return g }

// Snapshots implements host.Host.
func (g *group) Snapshots() host.Snapshots { return g }

// Marks implements host.Host.
func (g *group) Marks() []byte { return g.marks }

// Close ends an Append that waits for the database, and closes a connection.
func (g *group) Close() error {
	g.cancel()
	g.writing.Lock()
	defer g.writing.Unlock()
	g.closed.Do(g.cluster.writers.removeGroup)
	g.sweeper.Wait()
	g.files.awaitSweeper()
	return nil
}

// usable returns an error after Close.
func (g *group) usable() error {
	if g.ctx.Err() != nil {
		return fmt.Errorf("log group %d: %w", g.number, fs.ErrClosed)
	}
	return nil
}

// known returns the epoch and the owner by which the database recognises this node.
func (g *group) known() (epoch int64, owner []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return int64(g.epoch), g.owner
}
