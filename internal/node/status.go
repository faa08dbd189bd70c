package node

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/cluster/fitness"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
)

// shareLoads tells all nodes the loads of the log groups at this one, until it stops.
func (n *ClusterNode) shareLoads() {
	for last := (usage{sinceBoot(), n.config.CPU()}); retry.Sleep(n.running, member.ReportEvery); {
		groups := n.local()
		cpu := last.divide(usage{sinceBoot(), n.config.CPU()}, groups)
		for i, g := range groups {
			s := g.stats(n.running)
			f := &wire.Frame{Kind: wire.KindLoad, Group: g.config.Host.Identity().Group, Epoch: g.epoch, Load: &wire.Load{
				Entities: s.Partitions.Entities, Activities: s.Partitions.Tasks,
				Records: int(s.Log.Appended - s.Log.Durable), Messages: s.Partitions.OutboxMessages,
				CPU: cpu[i], Moved: g.moved, Reason: string(g.reason),
			}}
			n.setLoad(f)
			n.broadcast(f)
		}
		if status := n.config.Workers.Share(); status != nil {
			n.broadcast(&wire.Frame{Kind: wire.KindPools, Pools: status})
		}
		n.shareDemand()
		n.shareBalance()
	}
}

// shareBalance tells the other nodes the processors of this one, and the placement that it knows.
func (n *ClusterNode) shareBalance() {
	if n.config.BalanceWindow == 0 {
		return
	}
	n.mu.Lock()
	b := n.member.Balance(runtime.GOMAXPROCS(0))
	n.mu.Unlock()
	n.broadcast(&wire.Frame{Kind: wire.KindBalance, Balance: b})
}

// shareDemand tells the other nodes the demand at this one.
func (n *ClusterNode) shareDemand() {
	epochs := map[uint16]uint64{}
	for _, g := range n.local() {
		epochs[g.config.Host.Identity().Group] = uint64(g.epoch)
	}
	n.broadcast(&wire.Frame{Kind: wire.KindDemand, Demand: n.config.Demand.Share(epochs)})
}

// followDemand tells the meter whose reports it needs.
func (n *ClusterNode) followDemand(d *host.Directory) {
	epochs := make([]uint64, len(d.Groups))
	for number := range d.Groups {
		epochs[number] = uint64(d.Groups[number].Epoch)
	}
	n.config.Demand.Follow(epochs)
}

// broadcast sends a frame to all connected nodes.
func (n *ClusterNode) broadcast(f *wire.Frame) {
	for _, peer := range n.Directory().Nodes {
		n.mesh.Load().Send(peer.ID, f)
	}
}

func (n *ClusterNode) setLoad(f *wire.Frame) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.member.SetLoad(f.Group, f.Epoch, *cmp.Or(f.Load, &wire.Load{}))
}

// Status describes the cluster. It needs neither the database nor other nodes.
func (n *ClusterNode) Status() answer.Cluster {
	d, missing := n.directory.Load(), n.relay.Missing()
	n.mu.Lock()
	defer n.mu.Unlock()
	self := n.config.Cluster.Self()
	reachable := func(id host.NodeID) bool { return id == self || n.mesh.Load().Connected(id) }
	c := answer.Cluster{
		Node: self.String(), BeatAgeMS: max(0, time.Duration(n.config.Clock.Wall()-d.Now).Milliseconds()),
		Partitions: n.config.Cluster.Identity().Partitions, Moves: []answer.ClusterMove{},
	}
	names, owned := map[host.NodeID]string{}, map[host.NodeID]int{}
	for _, g := range d.Groups {
		owned[g.Owner]++
	}
	for _, node := range d.Nodes {
		names[node.ID] = node.ID.String()
		files := n.buckets.of(node.ID)
		c.Nodes = append(c.Nodes, answer.ClusterNode{
			ID: names[node.ID], State: nodeState(&node, reachable(node.ID)),
			URL: node.URL, Address: node.Address, Version: node.Version, Groups: owned[node.ID],
			Files: files.State, FilesProblem: files.Problem,
			Unfit: string(n.member.Verdict[node.ID]), Unreached: fitness.Unreached(&node),
		})
	}
	for number, g := range d.Groups {
		l := n.member.Load(uint16(number), g.Epoch)
		c.Groups = append(c.Groups, answer.ClusterGroup{
			Group: number, State: groupState(&g, reachable(g.Owner), !slices.Contains(missing, uint16(number))),
			Owner: names[g.Owner], Pinned: names[g.Pinned], Epoch: uint64(g.Epoch), Crashes: int(g.Crashes),
			Entities: l.Entities, Activities: l.Activities, LagRecords: l.Records, LagMessages: l.Messages,
			CPUMS: l.CPU, Reason: l.Reason,
		})
		if l.Moved != 0 {
			c.Groups[number].MovedAt = l.Moved.Std()
		}
		if lost := n.relay.Lost(uint16(number)); lost > 0 {
			c.Groups[number].Since = lost.Std()
		}
	}
	for _, move := range n.member.Moves(d) {
		c.Moves = append(c.Moves, answer.ClusterMove{Group: int(move.Group), From: move.From.String(), To: move.To.String(), Reason: string(move.Reason)})
	}
	return c
}

func nodeState(node *host.Node, reachable bool) string {
	switch {
	case !node.Connected:
		return answer.StateDisconnected
	case !reachable:
		return answer.StateUnreachable
	case node.Leaving:
		return answer.StateLeaving
	case node.Drained:
		return answer.StateDrained
	}
	return answer.StateServing
}

func groupState(g *host.Ownership, reachable, routed bool) string {
	switch {
	case g.Owner == host.NodeID{}:
		return answer.StateVacant
	case !reachable:
		return answer.StateUnreachable
	case !routed:
		return answer.StateLoading
	}
	return answer.StateServing
}

// Pin makes a log group move to a node and stay there. Without the id of a node, it ends that.
func (n *ClusterNode) Pin(ctx context.Context, group int, id string) *msg.Error {
	d := n.directory.Load()
	if group < 0 || group >= len(d.Groups) {
		return msg.NotFound("unknown log group %d: want 0 to %d", group, len(d.Groups)-1)
	}
	node, err := findNode(d, id)
	if err != nil && id != "" {
		return err
	}
	if node.Leaving || node.Drained {
		return msg.Errorf(msg.CodeConflict, "node %s is leaving or drained: choose another one", id)
	}
	if fault := n.verdict()[node.ID]; fault != "" {
		return msg.Errorf(msg.CodeConflict, "node %s is unfit (%s): choose another one", id, fault)
	}
	return n.changeDirectory(ctx, func(ctx context.Context, c host.Cluster) error { return c.Pin(ctx, uint16(group), node.ID) })
}

// Drain makes a node give all its log groups to others, or ends that.
func (n *ClusterNode) Drain(ctx context.Context, id string, drained bool) *msg.Error {
	d := n.directory.Load()
	node, err := findNode(d, id)
	if err != nil {
		return err
	}
	takesOver := func(other host.Node) bool { return other.ID != node.ID && !other.Leaving && !other.Drained }
	if drained && !slices.ContainsFunc(d.Nodes, takesOver) {
		return msg.Errorf(msg.CodeConflict, "no other node can take the log groups of node %s: start one first", id)
	}
	return n.changeDirectory(ctx, func(ctx context.Context, c host.Cluster) error { return c.Drain(ctx, node.ID, drained) })
}

func findNode(d *host.Directory, id string) (host.Node, *msg.Error) {
	var known []host.NodeID
	for _, node := range d.Nodes {
		if node.ID.String() == id {
			return node, nil
		}
		known = append(known, node.ID)
	}
	return host.Node{}, msg.NotFound("unknown node %q: want one of %v", id, known)
}

// changeMax bounds the wait for the database after a request of an operator.
const changeMax = 10 * time.Second

// changeDirectory makes a change in the database, and waits until Status shows it.
func (n *ClusterNode) changeDirectory(ctx context.Context, change func(context.Context, host.Cluster) error) *msg.Error {
	ctx, cancel := context.WithTimeout(ctx, changeMax)
	defer cancel()
	n.mu.Lock()
	cluster := n.config.Cluster
	n.mu.Unlock()
	if err := change(ctx, cluster); err != nil {
		return msg.Errorf(msg.CodeUnavailable, "%v", err)
	}
	for range 2 { // the first beat may have begun before the change
		last := n.directory.Load()
		n.hurryBeat()
		waitUntil(ctx, func() bool { return n.directory.Load() != last })
	}
	return nil
}
