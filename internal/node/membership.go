package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/node/cluster/link"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
)

// enter makes the node a member of the cluster, until exit. The ingress and the relay outlive
// a membership, and so do the requests that wait in them.
func (n *ClusterNode) enter(ctx context.Context, cluster host.Cluster, listener net.Listener) error {
	n.mu.Lock()
	n.judge.Join(cluster.Self())
	n.mu.Unlock()
	n.setReport(cluster)
	began, asked := sinceBoot(), time.Now()
	directory, err := cluster.Beat(ctx)
	if err != nil {
		return errors.Join(fmt.Errorf("send the first beat: %w", err), listener.Close())
	}
	n.config.Clock.Follow(directory.Now, asked) // before a peer can announce its time
	mesh, err := link.New(link.Config{
		Self: cluster.Self(), Listener: listener, Authority: cluster.Authority(), Logger: n.config.Logger,
		Connected: n.connected, Disconnected: n.relay.Disconnected, Receive: n.receive, Resend: n.relay.Resend,
	})
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	n.mesh.Store(mesh)
	n.lease.extend(began)
	n.dead.Store(false)
	n.running, n.stop = context.WithCancel(context.Background())
	n.mu.Lock()
	n.config.Cluster, n.member = cluster, member.New(cluster.Self(), cluster.Identity().Groups)
	n.member.Hears, n.member.Window = mesh.Connected, n.config.BalanceWindow
	n.mu.Unlock()
	n.tasks.Go(func() { n.ledger.store(n.running, cluster, n.config.Logger) })
	n.notify(func(o Observer) { o.Joined(cluster) })
	n.config.Workers.Joined(cluster, n.lease.lasts)
	n.follow(&directory)
	n.tasks.Go(n.beat)
	n.tasks.Go(n.watchDatabase)
	n.tasks.Go(n.announceLag)
	n.tasks.Go(n.shareLoads)
	n.tasks.Go(n.shareFiles)
	n.tasks.Go(n.announceQueues)
	return nil
}

// enterFirst is enter for the start of the node. The first beat needs a new connection, which a busy database may not
// grant in time, although it has just admitted the node.
func (n *ClusterNode) enterFirst(ctx context.Context) error {
	err := n.enter(ctx, n.config.Cluster, n.config.Listener)
	for err != nil && n.config.WaitToRetry != nil {
		if final := n.config.WaitToRetry(ctx, err); final != nil {
			return final
		}
		err = n.enterAgain(ctx)
	}
	return err
}

// enterAgain is enter under a new id.
func (n *ClusterNode) enterAgain(ctx context.Context) error {
	cluster, listener, err := n.config.Rejoin(ctx)
	if err != nil {
		return err
	}
	return n.enter(ctx, cluster, listener)
}

// exit ends the connections and goroutines of a membership, and stops the log groups that are
// left. A second call does nothing.
func (n *ClusterNode) exit() {
	n.stop()
	n.mesh.Load().Close()
	n.tasks.Wait()
	var rest sync.WaitGroup
	for _, number := range n.Groups() {
		rest.Go(func() { n.stopGroup(number, 0) })
	}
	rest.Wait()
	n.neighbours.joint.Wait()
}

// startRejoining lets the node join again after each death, until stopRejoining.
func (n *ClusterNode) startRejoining() {
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	n.stopRejoining = func() { cancel(); ended.Wait() }
	ended.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-n.died:
			}
			if err := n.rejoin(ctx); err != nil {
				n.failed <- err
				return
			}
		}
	})
}

// failIfGone reports whether the node is dead and will not join again. No reply can reach it then, so it fails its
// requests, and their callers can try another node.
func (n *ClusterNode) failIfGone() bool {
	gone := n.dead.Load() && n.leaving.Load()
	if gone {
		n.failRequests()
	}
	return gone
}

func (n *ClusterNode) failRequests() { n.failing.Do(func() { n.ingress.Fail(errStopped) }) }

// rejoinPause is the time between two attempts to join again.
const rejoinPause = time.Second

// rejoin drops all state of a dead node and joins as a new one. It retries until ctx ends, and
// returns an error only if no retry can succeed.
func (n *ClusterNode) rejoin(ctx context.Context) error {
	if n.config.Rejoin == nil {
		return host.ErrDead
	}
	n.config.Logger.Warn("this node was declared dead: joining again as a new node", "node", n.config.Cluster.Self().String())
	n.exit()
	n.relay.ForgetEpochs()
	began := time.Now()
	for logged := ""; ; n.relay.Expire() {
		err := n.enterAgain(ctx)
		if n.setBeatErr(err); err == nil || errors.Is(err, host.ErrIncompatible) {
			return err
		}
		if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			n.config.Logger.Warn("cannot join the cluster: trying again every second", "error", err)
		}
		n.refuseIfStranded(time.Since(began))
		if !retry.Sleep(ctx, rejoinPause) {
			return nil
		}
	}
}
