package memory

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/authority"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// ClusterConfig describes a cluster.
type ClusterConfig struct {
	Config
	Now func() msg.Time
}

// Cluster is storage in memory that several nodes share. It is safe for concurrent use.
type Cluster struct {
	mu     sync.Mutex
	config ClusterConfig
	groups []*Store
	counts []uint32      // crashes, by group
	pinned []host.NodeID // by group
	nodes  map[host.NodeID]*host.Node
	marks  map[host.NodeID][]byte

	authority func() authority.Authority
}

// NewCluster returns a cluster without nodes.
func NewCluster(config ClusterConfig) *Cluster {
	groups := max(config.Identity.Groups, 1)
	c := &Cluster{config: config, counts: make([]uint32, groups), nodes: map[host.NodeID]*host.Node{}, authority: sync.OnceValue(newAuthority)}
	c.pinned = make([]host.NodeID, groups)
	c.marks = map[host.NodeID][]byte{}
	for number := range groups {
		config.Identity.Group = uint16(number)
		group := New(config.Config)
		group.mu, group.marks = &c.mu, nil
		c.groups = append(c.groups, group)
	}
	return c
}

func newAuthority() authority.Authority {
	a, err := authority.New()
	if err != nil {
		panic(err) // the machine cannot make keys
	}
	return a
}

// Copy returns the cluster as a standby has it at this moment: with all data and nodes, but
// without their sessions.
func (c *Cluster) Copy() *Cluster {
	c.mu.Lock()
	defer c.mu.Unlock()
	standby := NewCluster(c.config)
	standby.counts, standby.pinned, standby.authority = slices.Clone(c.counts), slices.Clone(c.pinned), c.authority
	for number, group := range c.groups {
		copied := *group
		copied.mu, copied.frames, copied.current = &standby.mu, slices.Clone(group.frames), maps.Clone(group.current)
		copied.files = map[host.FileID]*file{}
		for id, f := range group.files {
			copied.files[id] = &file{slices: f.slices}
		}
		standby.groups[number] = &copied
	}
	for id, node := range c.nodes {
		copied := *node
		copied.Connected = false
		standby.nodes[id] = &copied
	}
	return standby
}

// Join adds a node.
func (c *Cluster) Join(id host.NodeID, address string) *Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[id] = &host.Node{ID: id, Address: address, Connected: true}
	return &Member{cluster: c, id: id}
}

// remove removes a node and frees its groups. The lock is held.
func (c *Cluster) remove(id host.NodeID, crashes uint32) {
	delete(c.nodes, id)
	for number, group := range c.groups {
		if group.owner == id {
			group.owner = host.NodeID{}
			c.counts[number] += crashes
			group.marks = c.marks[id]
		}
	}
	delete(c.marks, id)
}

// Member is a node of a Cluster.
type Member struct {
	cluster *Cluster
	id      host.NodeID
	report  string // for the next beat
}

var _ host.Mediator = (*Member)(nil)

// lives reports whether the node has not been removed. The lock is held.
func (m *Member) lives() bool { return m.cluster.nodes[m.id] != nil }

// Identity implements host.Cluster.
func (m *Member) Identity() host.Identity { return m.cluster.config.Identity }

// Self implements host.Cluster.
func (m *Member) Self() host.NodeID { return m.id }

// Authority implements host.Cluster.
func (m *Member) Authority() authority.Authority { return m.cluster.authority() }

// Host implements host.Cluster.
func (m *Member) Host(_ context.Context, number uint16, last msg.Epoch) (host.Host, error) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if int(number) >= len(m.cluster.groups) {
		return nil, fmt.Errorf("log group %d does not exist: the cluster has %d", number, len(m.cluster.groups))
	}
	group := m.cluster.groups[number]
	if group.epoch != last {
		return nil, fmt.Errorf("open log group %d after epoch %d: %w by epoch %d", number, last, host.ErrFenced, group.epoch)
	}
	return &Host{store: group, member: m, epoch: group.epoch, owner: group.owner, marks: slices.Clone(group.marks)}, nil
}

// Beat implements host.Cluster.
func (m *Member) Beat(context.Context) (host.Directory, error) {
	c := m.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	if !m.lives() {
		return host.Directory{}, host.ErrDead
	}
	c.nodes[m.id].Beat++
	c.nodes[m.id].Report = m.report
	d := host.Directory{Now: c.config.Now(), Timeline: 1}
	for _, node := range c.nodes {
		d.Nodes = append(d.Nodes, *node)
	}
	sorting.Slice(d.Nodes, func(a, b host.Node) int { return cmp.Compare(string(a.ID[:]), string(b.ID[:])) })
	for number, group := range c.groups {
		d.Groups = append(d.Groups, host.Ownership{Epoch: group.epoch, Owner: group.owner, Pinned: c.pinned[number], Crashes: c.counts[number]})
	}
	return d, nil
}

// Bury implements host.Cluster.
func (m *Member) Bury(_ context.Context, id host.NodeID, beat uint64) (bool, error) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if node := m.cluster.nodes[id]; node == nil || node.Beat != beat {
		return false, nil
	}
	m.cluster.remove(id, 1)
	return true, nil
}

// Mark implements host.Cluster.
func (m *Member) Mark(_ context.Context, marks []byte) error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if m.lives() {
		m.cluster.marks[m.id] = slices.Clone(marks)
	}
	return nil
}

// Calm implements host.Cluster.
func (m *Member) Calm(context.Context) error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	delete(m.cluster.marks, m.id)
	for number, group := range m.cluster.groups {
		if group.owner == m.id {
			m.cluster.counts[number] = 0
		}
	}
	return nil
}

// Leave implements host.Cluster.
func (m *Member) Leave(context.Context) error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if !m.lives() {
		return fmt.Errorf("leave the cluster: %w", fs.ErrClosed)
	}
	m.cluster.nodes[m.id].Leaving = true
	return nil
}

// Drain implements host.Cluster.
func (m *Member) Drain(_ context.Context, id host.NodeID, drained bool) error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if node := m.cluster.nodes[id]; node != nil {
		node.Drained = drained
	}
	return nil
}

// Pin implements host.Cluster.
func (m *Member) Pin(_ context.Context, group uint16, id host.NodeID) error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	m.cluster.pinned[group] = id
	return nil
}

// SetReport implements host.Mediator.
func (m *Member) SetReport(text string) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	m.report = text
}

// Free implements host.Mediator.
func (m *Member) Free(_ context.Context, number uint16, epoch msg.Epoch) error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if group := m.cluster.groups[number]; group.owner == m.id && group.epoch == epoch {
		group.owner = host.NodeID{}
	}
	return nil
}

// Disconnect ends the session of the node, as the crash of its process does.
func (m *Member) Disconnect() { m.setConnected(false) }

// Reconnect gives the node a new session after Disconnect.
func (m *Member) Reconnect() { m.setConnected(true) }

func (m *Member) setConnected(connected bool) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if m.lives() {
		m.cluster.nodes[m.id].Connected = connected
	}
}

// Close implements host.Cluster.
func (m *Member) Close() error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	delete(m.cluster.marks, m.id)
	m.cluster.remove(m.id, 0)
	return nil
}
