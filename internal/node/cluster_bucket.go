package node

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
	"github.com/holdfast-io/holdfast/internal/node/cluster/watch"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
)

// This file shares each node's view of the bucket, and ends the openings of a node that cannot read it
// (docs/design/cluster-files.md#faults-of-the-bucket).

// Bucket is a node's connection to the bucket of its cluster. No method waits.
type Bucket interface {
	Files() *answer.ClusterFiles
	SuspectObjects(names []string) // that another node cannot read
	NoteReadable(names []string)   // that another node has read
	ReadsWait() bool
}

// bucketReports has the last report of each node about the bucket. It is safe for concurrent use.
type bucketReports struct {
	mu     sync.Mutex
	byNode map[host.NodeID]answer.ClusterFiles
}

func (r *bucketReports) note(id host.NodeID, files *answer.ClusterFiles) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byNode == nil {
		r.byNode = map[host.NodeID]answer.ClusterFiles{}
	}
	r.byNode[id] = *files
}

// of returns the zero value for a node that has sent no report.
func (r *bucketReports) of(id host.NodeID) answer.ClusterFiles {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byNode[id]
}

// keepMembers forgets the nodes that have ended.
func (r *bucketReports) keepMembers(d *host.Directory) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byNode, func(id host.NodeID, _ answer.ClusterFiles) bool {
		return !slices.ContainsFunc(d.Nodes, func(node host.Node) bool { return node.ID == id })
	})
}

// shareFiles tells all nodes how this one sees the bucket, until it stops. It waits for no loop, because those may wait for the bucket.
func (n *ClusterNode) shareFiles() {
	for n.config.Bucket != nil && retry.Sleep(n.running, member.ReportEvery) {
		self, _ := n.Identity()
		files := n.config.Bucket.Files()
		n.buckets.keepMembers(n.directory.Load())
		n.buckets.note(self, files)
		text, _ := json.Marshal(files) // texts and numbers have a JSON form
		n.broadcast(&wire.Frame{Kind: wire.KindFiles, Files: text})
	}
}

// learnFiles processes the report of another node.
func (n *ClusterNode) learnFiles(peer host.NodeID, text []byte) {
	var files answer.ClusterFiles
	if json.Unmarshal(text, &files) != nil {
		return
	}
	n.buckets.note(peer, &files)
	if n.config.Bucket != nil {
		n.config.Bucket.SuspectObjects(slices.Concat(files.LostObjects, files.UnreadableObjects))
		n.config.Bucket.NoteReadable(files.ReadableObjects)
	}
}

var errCutOff = errors.New("this node cannot read the bucket: it leaves the log group to one that can")

// openUnlessCutOff is group.open. It closes the host when its reads wait for a bucket that another node can read.
func (n *ClusterNode) openUnlessCutOff(g *group, yield func(context.Context) error) error {
	if n.config.Bucket == nil {
		return g.open(n.running, yield)
	}

	opening, end := context.WithCancel(n.running)
	var watcher sync.WaitGroup
	var gaveUp bool
	watcher.Go(func() {
		for !gaveUp && retry.Sleep(opening, watch.BeatEvery) {
			gaveUp = n.config.Bucket.ReadsWait() && n.config.Bucket.Files().CutOff && n.ownFault() != ""
		}
		if gaveUp {
			_ = g.config.Host.Close() // it ends the reads
		}
	})

	err := g.open(n.running, yield)
	end()
	watcher.Wait()

	if !gaveUp {
		return err
	}
	if err == nil {
		g.closeStore()
	}
	return errCutOff
}
