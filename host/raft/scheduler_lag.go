package raft

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/base/schedulerlag"
	"github.com/holdfast-io/holdfast/replica"
)

// This file tells the followers when the work of its process delays the leader. An election would only move that work.
// See docs/design/overload.md#a-cpu-starved-node-delays-failover and docs/design/overload.md#the-notice.

// noticePause is the time between two attempts to connect to a follower, and the limit of a write.
const noticePause = time.Second

// notices has the leader's connections for its predicted delay, in milliseconds. They need no other goroutine, unlike a heartbeat.
type notices struct {
	delay atomic.Int64

	mu    sync.Mutex
	conns map[replica.ID]net.Conn // nil while it is dialled
}

// send tells all connected followers of a delay.
func (n *notices) send(delay time.Duration) {
	n.delay.Store(int64(delay))
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, conn := range n.conns {
		if conn != nil {
			n.write(conn)
		}
	}
}

func (n *notices) write(conn net.Conn) {
	_ = conn.SetWriteDeadline(time.Now().Add(noticePause)) // if it fails, so does the write
	if binary.Write(conn, binary.BigEndian, uint32(time.Duration(n.delay.Load()).Milliseconds())) != nil {
		_ = conn.Close()
	}
}

// reserve reports whether a follower needs a connection. The caller then calls release.
func (n *notices) reserve(id replica.ID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, has := n.conns[id]
	if !has {
		n.conns[id] = nil
	}
	return !has
}

func (n *notices) attach(id replica.ID, conn net.Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns[id] = conn
	n.write(conn)
}

func (n *notices) release(id replica.ID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, id)
}

// keepAnnouncing announces the delays of this replica whenever it leads.
func (r *Replica) keepAnnouncing() {
	for {
		v, err := r.await(r.context, func(v *view) bool { return v.leading })
		if err != nil {
			return
		}
		var connecting sync.WaitGroup
		connecting.Go(func() { r.connectFollowers(v.context) })
		schedulerlag.Watch(v.context, r.announce)
		connecting.Wait()
		r.announce(0)
	}
}

// announce does not wait for the node, which may have no processor.
func (r *Replica) announce(delay time.Duration) {
	r.notices.send(delay)
	expect := func(m *machine) { m.log.ExpectDelay(time.Duration(r.notices.delay.Load())) }
	if !r.node.TryAsk(expect) && delay == 0 { // any other prediction is repeated
		_ = r.node.Ask(r.context, expect) // it fails only when the replica stops
	}
}

// connectFollowers keeps a connection for notices to each other member, until ctx ends.
func (r *Replica) connectFollowers(ctx context.Context) {
	var connected sync.WaitGroup
	defer connected.Wait()
	for more := true; more; more = retry.Sleep(ctx, noticePause) {
		for _, m := range *r.members.Load() {
			if m.ID != r.label.id && r.notices.reserve(m.ID) {
				connected.Go(func() { r.connectFollower(ctx, m.ID) })
			}
		}
	}
}

// connectFollower returns when its connection has ended.
func (r *Replica) connectFollower(ctx context.Context, id replica.ID) {
	defer r.notices.release(id)
	conn, err := r.dial(ctx, ctx, id, streamNotices)
	if err != nil {
		return
	}
	defer conn.Close()
	r.notices.attach(id, conn)
	_, _ = conn.Read(make([]byte, 1)) // the follower sends nothing
}

// readNotices grants a leader the delays that it announces, while its connection lasts.
func (r *Replica) readNotices(from replica.ID, conn net.Conn) {
	var milliseconds uint32
	for binary.Read(conn, binary.BigEndian, &milliseconds) == nil {
		r.noteSlow(from, min(time.Duration(milliseconds)*time.Millisecond, schedulerlag.Max))
	}
	r.noteSlow(from, 0)
}

func (r *Replica) noteSlow(id replica.ID, delay time.Duration) {
	v := r.view.Load()
	if v.leader != id {
		return
	}
	v.delay.Store(int64(delay))
	select {
	case <-r.started:
		_ = r.node.Ask(r.context, func(m *machine) { m.log.NoteSlow(id, delay) }) // it fails only when the replica stops
	case <-r.context.Done():
	}
}

// LeaderDelay returns for how long the leader expects to be silent because its processors are busy. It is usually zero.
// A follower adds it to its timeouts on the connections of DialLeader.
func (r *Replica) LeaderDelay() time.Duration { return time.Duration(r.view.Load().delay.Load()) }

// goneEvery is about the silence after which followers forget a leader that has announced nothing.
const goneEvery = 250 * time.Millisecond

// keepDoubting ends the wait for a slow leader that is gone.
func (r *Replica) keepDoubting() {
	for retry.Sleep(r.context, goneEvery) {
		if leader := r.view.Load().leader; isGone(r.node.Statistics().Peers[leader]) {
			_ = r.node.Ask(r.context, func(m *machine) { m.log.NoteGone(leader) }) // it fails only when the replica stops
		}
	}
}

// isGone reports whether slowness cannot explain the lack of a connection: the kernel of a slow process still accepts one.
func isGone(outage error) bool {
	failed, ok := errors.AsType[*net.OpError](outage)
	return (ok && failed.Op == "dial") || errors.Is(outage, syscall.ECONNREFUSED)
}
