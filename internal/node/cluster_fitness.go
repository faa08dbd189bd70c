package node

import (
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/base/schedulerlag"
	"github.com/holdfast-io/holdfast/internal/node/cluster/fitness"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
	"github.com/holdfast-io/holdfast/internal/node/cluster/watch"
)

// This file connects a node to package fitness (docs/design/clusters.md#nodes-that-are-cut-off).

// judgeFitness gives the member the verdict about a directory, and prepares the next report.
func (n *ClusterNode) judgeFitness(d *host.Directory) {
	before := n.ownFault()
	n.mu.Lock()
	n.member.Verdict = n.judge.Observe(sinceBoot(), d)
	n.mu.Unlock()
	n.setReport(n.config.Cluster)
	fault := n.ownFault()
	n.relay.SetCutOff(fault == fitness.CutOff)
	switch fault {
	case before:
	case "":
		n.config.Logger.Info("this node is fit to own log groups again")
	default:
		n.config.Logger.Warn("this node is unfit: other nodes get its log groups; see holdfast cluster status", "reason", string(fault))
	}
}

// setReport hands the report to the storage. Only a host.Mediator stores it.
func (n *ClusterNode) setReport(cluster host.Cluster) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if mediator, ok := cluster.(host.Mediator); ok {
		mediator.SetReport(n.judge.Report())
	}
}

// announceLag tells the others when the work of this process may delay its beats, until the membership ends.
func (n *ClusterNode) announceLag() {
	schedulerlag.Watch(n.running, func(silence time.Duration) {
		n.mu.Lock()
		n.judge.SetBusy(silence > watch.Silent)
		n.mu.Unlock()
		n.setReport(n.config.Cluster) // PostgreSQL gets it from this goroutine
		n.hurryBeat()
	})
}

func (n *ClusterNode) verdict() fitness.Verdict {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.member.Verdict
}

// ownFault returns why this node is unfit, or an empty string.
func (n *ClusterNode) ownFault() fitness.Fault {
	self, _ := n.Identity()
	return n.verdict()[self]
}

// freeGroup makes a log group vacant. Only a node that stores reports gets this task.
func (n *ClusterNode) freeGroup(a member.Action) {
	if err := n.config.Cluster.(host.Mediator).Free(n.running, a.Group, a.Epoch); err != nil && n.running.Err() == nil {
		n.config.Logger.Warn("log group was not given up: trying again", "group", a.Group, "error", err)
	}
}

// watchDatabase sends the callers of a stranded node away, until the membership ends. The beat cannot do that, because it
// waits for the database.
func (n *ClusterNode) watchDatabase() {
	for retry.Sleep(n.running, watch.BeatEvery) {
		n.refuseIfStranded(n.lease.age())
	}
}

// refuseIfStranded takes the time for which the node has tried to reach the database.
func (n *ClusterNode) refuseIfStranded(waited time.Duration) {
	n.mu.Lock()
	stranded := n.judge.Stranded(sinceBoot(), waited)
	n.mu.Unlock()
	if stranded && n.relay.Strand() {
		n.config.Logger.Warn("this node has lost the database and other nodes: requests are refused, so that clients use another node")
	}
}
