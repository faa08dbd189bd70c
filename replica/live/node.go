// Package live runs a node of a replica.System on a real disk and over TCP.
//
// One goroutine at a time steps the node. It takes all inputs that wait as a batch, fires the timers
// that are due, and makes the writes of all components durable with one sync.
//
// Invariants:
//
//  1. A batch is on the disk whole or not at all. After a failed write the node stops.
//  2. The log is trimmed to twice its live records and 16 MiB.
//  3. Both ends of a connection prove a key with TLS 1.3. An ID has one key for ever: the one in
//     its address, or that of the first node which answered there. A caller cannot claim an ID.
//  4. The node never waits for a peer. A message that finds its queue full is lost, and counted.
//  5. A system with a name records it in the directory before its first write. No other system starts there.
//  6. An ID has one history for ever. Peers that have met a node refuse it if it begins again, even with its key.
//  7. A large snapshot of package raft is written in pieces, with later batches. The records that it replaces count
//     until its last piece is durable.
//
// The node stands still while it syncs. A compaction reads the stores above 1 MiB from the log.
package live

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/recording"
)

// Reasons for the end of a node; match them with errors.Is.
var (
	// ErrClosed reports a call of Close.
	ErrClosed = errors.New("the node is closed")
	// ErrReplaced reports a node that has lost its data, and with it its promises.
	ErrReplaced = errors.New("the node has lost its data: empty its directory and join under a new ID")
)

// Node is a running node. Its methods are safe for concurrent use.
type Node[In any] struct {
	loop loop
	host host.Host // nil with Config.Log
	done chan struct{}
	err  error // of closing the host
}

// Start opens the node's directory, runs its constructor and connects to its peers.
//
// The node calls deliver for one value at a time, possibly before Start returns, and waits for
// it. So deliver may call TryAsk, but not Ask or Close.
func Start[In, Out any](system replica.System[In, Out], config Config, deliver func(Out)) (*Node[In], error) {
	n := &Node[In]{done: make(chan struct{})}
	l := &n.loop
	l.config, l.inbox, l.requests = config.withDefaults(), make(chan arrival, inputsMax), make(chan any, inputsMax)
	l.ctx, l.stop = context.WithCancelCause(context.Background())
	l.consumer, l.wake, l.timer = l, newSignal(), time.NewTimer(never)
	l.deliver = func(value any) {
		out, _ := value.(Out) // fails only for a nil interface
		deliver(out)
	}
	if err := n.open(system.Name()); err != nil {
		l.stop(err)
	} else {
		setup := replica.Setup{Self: config.Self, Nodes: l.config.Nodes, Stores: l.disk.takeRecords(), Choose: rand.IntN, Live: true, Parts: true}
		if config.Recording != nil {
			l.recording = recording.NewWriter(config.Recording, setup)
		}
		l.node, l.started = system.Boot(setup), time.Now()
		l.step(replica.Input{Kind: replica.Start})
		l.takeDirectory(system.Name(), setup.Stores)
	}
	if err := n.Err(); err != nil {
		n.release()
		return nil, fmt.Errorf("start %v: %w", config.Self, err)
	}
	close(l.ready)
	l.running.Go(l.listen)
	go func() {
		l.run()
		n.release()
	}()
	return n, nil
}

func (n *Node[In]) open(system string) (err error) {
	l, c := &n.loop, &n.loop.config
	if err := c.Validate(); err != nil {
		return err
	}
	if err := codec.Check[In](); err != nil && c.Recording != nil {
		return fmt.Errorf("record requests: %w", err)
	}
	if _, err := checkOwner(c.Dir, system); err != nil {
		return err
	}
	if c.Log == nil {
		if err := n.openHost(); err != nil {
			return err
		}
	}
	if l.disk, err = openDisk(c.Log); err != nil {
		return err
	}
	if l.histories, err = openHistories(c.Dir, c.Self, len(l.disk.stores) > 0); err != nil {
		return err
	}
	if l.keys, err = openKeyring(c.Dir, c.Self, l.histories.own); err != nil {
		return err
	}
	if c.Listener == nil {
		_, endpoint, _ := splitAddress(c.Peers[c.Self]) // it is valid
		if c.Listener, err = net.Listen("tcp", endpoint); err != nil {
			return err
		}
	}
	l.ready = make(signal)
	for id, address := range c.Peers {
		err = errors.Join(err, l.reach(id, address))
	}
	return err
}

// openHost opens the log in the directory. It is made before the file of peers, so that file
// without a log shows a loss.
func (n *Node[In]) openHost() error {
	c := &n.loop.config
	dir := filepath.Join(c.Dir, logName)
	if started, err := openfiles.Exists(c.Dir, peersName); err != nil {
		return err
	} else if started {
		if files, err := os.ReadDir(dir); err != nil && !os.IsNotExist(err) {
			return err
		} else if len(files) == 0 {
			return fmt.Errorf("%s is missing: %w", dir, ErrReplaced)
		}
	}
	h, err := embedded.Open(embedded.Config{Dir: dir, Identity: host.Identity{Partitions: 1}, FrameBytesMax: frameBytesMax, SegmentBytes: slackBytes, Logger: c.Logger})
	if errors.Is(err, host.ErrCorrupt) {
		return fmt.Errorf("%w; never use a backup of a replica: %w", ErrReplaced, err)
	}
	if err == nil {
		n.host, c.Log = h, h.Log()
	}
	return err
}

// release frees all that a stopped node has opened.
func (n *Node[In]) release() {
	if listener := n.loop.config.Listener; listener != nil {
		_ = listener.Close() // its owner may have closed it
	}
	n.loop.running.Wait()
	n.loop.flushRecording()
	if n.host != nil {
		n.err = n.host.Close()
	}
	close(n.done)
}

// Ask queues a request, and waits while 4,096 others do. A nil error does not mean that the
// node has handled it. The error is that of the context or of Err.
func (n *Node[In]) Ask(ctx context.Context, request In) error {
	if n.TryAsk(request) {
		return nil
	}
	select {
	case n.loop.requests <- request:
		n.loop.notify()
	case <-n.loop.ctx.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	return n.Err()
}

// TryAsk queues a request, unless the queue is full or the node has stopped.
func (n *Node[In]) TryAsk(request In) bool {
	if n.loop.ctx.Err() != nil {
		return false
	}
	select {
	case n.loop.requests <- request:
		n.loop.notify()
		return true
	default:
		return false
	}
}

// Dial opens a stream of bytes to Config.Accept of a peer, with the same port and keys as the
// messages. The context limits only the dial. The stream ends when either node stops.
func (n *Node[In]) Dial(ctx context.Context, to replica.ID) (net.Conn, error) {
	p := n.loop.peers()[to]
	if p == nil {
		return nil, fmt.Errorf("dial %v: it is not a peer", to)
	}
	c, err := p.dial(ctx, nil)
	if err != nil {
		return nil, fmt.Errorf("dial %v: %w", to, err)
	}
	return c, nil
}

// Done returns a channel that is closed when the node has stopped and closed its directory.
func (n *Node[In]) Done() <-chan struct{} { return n.done }

// Err returns nil while the node runs, and then ErrClosed, ErrReplaced, a *replica.Bug or the
// error of the disk.
func (n *Node[In]) Err() error { return context.Cause(n.loop.ctx) }

// Close stops the node and waits for it. Queued requests and writes that are not durable are
// lost, as in a crash. If the node had stopped by itself, Close returns the reason.
func (n *Node[In]) Close() error {
	n.loop.stop(ErrClosed)
	if <-n.done; n.Err() != ErrClosed {
		return n.Err()
	}
	return n.err
}

// Statistics counts the work of a node since its start.
type Statistics struct {
	Steps, Syncs uint64
	Lost         uint64 // messages to a full queue, an unknown node or one that has gone
	Dropped      uint64 // received messages that no component has got
	Refused      uint64 // connections
	// Peers has nil for each connected peer, and for the others the reason.
	Peers map[replica.ID]error
}

// Statistics returns the current counts.
func (n *Node[In]) Statistics() Statistics {
	l := &n.loop
	s := Statistics{l.steps.Load(), l.syncs.Load(), l.lost.Load(), l.dropped.Load(), l.refused.Load(), map[replica.ID]error{}}
	for id, p := range l.peers() {
		s.Peers[id] = p.outage()
	}
	return s
}
