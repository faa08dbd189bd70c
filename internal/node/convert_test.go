//go:build integration

package node_test

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a node that takes a log group while its owner still converts it gets the rows, and refuses no view.
// Method: the conversion waits until the second node has read the log.

// watchedReads is a cluster that calls a function after each reading of a log.
type watchedReads struct {
	host.Cluster
	after func()
}

func (c watchedReads) Host(ctx context.Context, group uint16, after msg.Epoch) (host.Host, error) {
	h, err := c.Cluster.Host(ctx, group, after)
	return watchedHost{h, c.after}, err
}

type watchedHost struct {
	host.Host
	after func()
}

func (h watchedHost) Log() host.Log { return watchedLog{h.Host.Log(), h.after} }

func (h watchedHost) Files() host.Files { return host.FilesOf(h.Host) }

type watchedLog struct {
	host.Log
	after func()
}

func (l watchedLog) Frames(from msg.FrameNumber) iter.Seq2[host.Frame, error] {
	return func(yield func(host.Frame, error) bool) {
		l.Log.Frames(from)(yield)
		l.after()
	}
}

// indexed is the script with a view.
type indexed struct{ *script }

func (p indexed) Describe() program.Description {
	d := p.script.Describe()
	d.Indexes = []view.Index{{View: "words", Kind: "cell"}}
	d.Index = func(*view.Call) view.Result { return view.Result{} }
	return d
}

func TestLogGroupThatIsTakenDuringItsConversionHasRows(t *testing.T) {
	t.Run("new data, for a program with a view", func(t *testing.T) { takeDuringConversion(t, false) })
	t.Run("data with checkpoints", func(t *testing.T) { takeDuringConversion(t, true) })
}

func takeDuringConversion(t *testing.T, old bool) {
	t.Parallel()
	r, want, reads := newClusterRig(t), map[string]int{}, int32(1)
	if old {
		m := r.join()
		for _, key := range "abcdefghijklmnopqrstuvwxyz" {
			r.do(m, string(key), order{Write: "word"})
			want[string(key)] = 1
		}
		r.stop(m)
		reads = 2 // the first only finds that the log is not empty
	}
	withRows := func(opening func()) node.Rows {
		return node.Rows{Budget: node.NewBudget(1<<30, false), Open: func(f host.Files, m host.Manifest, e msg.Epoch) (rows.Store, error) {
			opening()
			return openLocked(f, m, e)
		}}
	}
	gate := make(chan struct{})
	open := sync.OnceFunc(func() { close(gate) })
	defer open()
	var converting, read, stores atomic.Int32
	converted := make(chan struct{})
	go func() {
		defer close(converted)
		r.join(func(c *node.ClusterConfig) {
			c.Rows = withRows(func() { converting.Add(1); <-gate })
			c.Rows.Convert = true
		})
	}()
	livetest.Eventually(t, "the first node converts", func() bool { return converting.Load() >= clusterGroups })
	r.join(func(c *node.ClusterConfig) {
		if c.Rows = withRows(func() { stores.Add(1) }); !old {
			c.Program = indexed{r.script}
		}
		c.Cluster = watchedReads{c.Cluster, func() {
			if read.Add(1) == reads {
				open()
				<-converted
			}
		}}
	})
	<-converted
	r.waitShares(2, 2)
	if got := stores.Load(); got < 2 {
		t.Errorf("the second node has opened %d stores for two log groups", got)
	}
	r.check(want)
}
