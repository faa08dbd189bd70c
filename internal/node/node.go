package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/node/marks"
)

// Node runs one log group that has all partitions.
type Node struct {
	*group
	pool    *activity.Pool
	ingress *ingress.Ingress
	failed  chan error // receives the failure of the log
	closing sync.Once
	result  error // of Close
}

// Start recovers the partitions and starts a node. The caller must close the host after
// Node.Close, or if Start returns an error. Once recovered work may run, the end of ctx is no error: the caller gets
// the node, so that it can stop it in order.
func Start(ctx context.Context, c Config) (*Node, error) {
	c = c.withDefaults()
	n := &Node{group: newGroup(c), failed: make(chan error, 1)}
	n.adoptTime = n.config.Clock.Reset
	if err := n.open(ctx, nil); err != nil {
		return nil, err
	}
	n.ingress = ingress.New(ingress.Config{
		Description: c.Program.Describe(), Partitions: c.Host.Identity().Partitions, Room: func() error { return n.publisher.Room() },
		Command: n.command, Stuck: n.unready,
		Now: n.now, Nonce: nonce(), BodyBytesMax: c.BodyBytesMax, Memory: c.Memory,
	})
	n.fails, n.search = n.fail, newSearch(c.Program, n.suspects)
	n.gate = c.newGate()
	pool := c.activityConfig(c.Program)
	pool.Gate = n.gate
	_, memory := divide(c.Host.Marks())
	n.search.pause(n.group, marks.Read(memory))
	pool.Marks, pool.Done, pool.Heartbeat = marks.New(memory), n.taskEnded, n.heartbeat
	if c.Program.Describe().Keys != nil {
		pool.Marks = marks.NewHashing(memory)
	}
	n.unmark = pool.Marks.Erase
	n.pool = activity.New(pool)
	n.activities = n.pool
	n.scope = n.pool.Scope()
	c.Workers.Watch(n.pool)
	n.run(func() {})
	if n.activation != nil {
		n.activation.start(func(ctx context.Context) error { return n.ingress.RunStartup(ctx, c.Host.Identity().Owns) }, n.failActivation)
	} else if err := n.runStartup(ctx); err != nil {
		return nil, errors.Join(err, n.Close(ctx))
	}
	n.ingress.Open()
	return n, nil
}

// runStartup makes the startup requests. It gives them up Patience after the end of ctx, since each start repeats them.
func (n *Node) runStartup(ctx context.Context) error {
	patient, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(Patience, cancel) })()
	err := n.ingress.RunStartup(patient, n.config.Host.Identity().Owns)
	if patient.Err() == nil {
		return err
	}
	return nil
}

func nonce() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}

// fail handles a failure of the log: all waiting callers get an error.
func (n *Node) fail(err error) {
	n.ingress.Fail(fmt.Errorf("the node's log has failed: %w", err))
	n.noteFailure(err)
}

// noteFailure gives an error to the reader of Failed, unless one waits there.
func (n *Node) noteFailure(err error) {
	select {
	case n.failed <- err:
	default:
	}
}

// Door returns the ingress, which accepts requests.
func (n *Node) Door() *ingress.Ingress { return n.ingress }

// Failed returns a channel that receives the error if the log fails. The node does no more work
// then.
func (n *Node) Failed() <-chan error { return n.failed }

// Recovery returns the counters of the recovery at the start of the node.
func (n *Node) Recovery() Recovery { return n.recovery }

// Stats returns the current counters; see group.stats.
func (n *Node) Stats(ctx context.Context) Stats {
	s := n.stats(ctx)
	s.Inflight, s.Activities = n.ingress.Inflight(), n.pool.Stats()
	s.Gate = n.gate.Stats()
	s.CrashPause = n.search.describePause(n.group)
	return s
}

// Close stops the node. It refuses new requests, waits for running activities and
// handlers, and publishes the rows. If ctx ends before, Close
// stops waiting; everything that was acknowledged is durable in any case.
//
// The error is the failure of the log, or describes the work that was not finished.
func (n *Node) Close(ctx context.Context) error {
	n.closing.Do(func() { n.result = n.close(ctx) })
	return n.result
}

func (n *Node) close(ctx context.Context) error {
	n.ingress.Stop()
	n.gate.Stop()
	work, end := n.workContext(ctx)
	unfinished := n.group.close(ctx, work)
	end()
	n.search.stop()
	if n.hasFailed() {
		return n.failure // also if requests were not answered because of it
	}
	n.ingress.Fail(errStopped)
	return unfinished
}

// errStopped is the error of requests that are not answered when the node stops.
var errStopped = errors.New("the node stopped before the request was answered")
