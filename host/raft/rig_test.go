package raft

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
)

// rig runs replicas on virtual time, over pipes. Their copies are real directories. Time stands
// still while one of them works, so the load of the machine causes no election.
type rig struct {
	*testing.T
	dir      string
	list     string
	replicas map[replica.ID]*Replica
	stores   map[replica.ID]*memory.Store

	mu        sync.Mutex
	listeners map[string]*listener
	pipes     map[string][]net.Conn // by the address of either end
	isolated  string

	host *Host // see lead
	last host.Frame
}

func addressOf(id replica.ID) string { return fmt.Sprintf("127.0.0.1:%d", id) }

// simulate runs a test with three replicas that are not started yet.
func simulate(t *testing.T, test func(r *rig)) {
	// In Go 1.26, all timers of a bubble share one context of the race detector. It crashes if two
	// threads run expired timers at once, and replicas have many.
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	}
	synctest.Test(t, func(t *testing.T) {
		r := &rig{
			T: t, dir: t.TempDir(), list: "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3", replicas: map[replica.ID]*Replica{},
			stores: map[replica.ID]*memory.Store{}, listeners: map[string]*listener{}, pipes: map[string][]net.Conn{},
		}
		defer r.kill(1, 2, 3, 4, 5)
		test(r)
	})
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) config(id replica.ID) Config {
	if r.stores[id] == nil {
		r.stores[id] = memory.New(memory.Config{Identity: host.Identity{Partitions: 1}})
	}
	r.stores[id].Crash()
	disk, err := r.stores[id].Open()
	r.must(err)
	return Config{
		Dir: filepath.Join(r.dir, id.String()), Replicas: r.list, Advertise: addressOf(id), Partitions: 8, LockWait: -1,
		Logger: slog.New(slog.DiscardHandler), Listen: r.listen,
		Dial: func(ctx context.Context, _, to string) (net.Conn, error) { return r.dial(ctx, addressOf(id), to) },
		copy: embedded.Config{FrameBytesMax: 8 << 10, SegmentBytes: 32 << 10, Background: func(work func()) { work() }},
		disk: disk.Log(), snapshotBytes: 16 << 10,
	}
}

func (r *rig) listen(_ context.Context, _, address string) (net.Listener, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.listeners[address]; l != nil && l.closed.Err() == nil {
		return nil, syscall.EADDRINUSE
	}
	r.listeners[address] = newListener()
	return r.listeners[address], nil
}

func (r *rig) dial(ctx context.Context, from, to string) (net.Conn, error) {
	near, far := newPipe()
	r.mu.Lock()
	l, cut := r.listeners[to], r.isolated == from || r.isolated == to
	r.pipes[from], r.pipes[to] = append(r.pipes[from], near), append(r.pipes[to], near)
	r.mu.Unlock()
	if l != nil && !cut {
		select {
		case l.conns <- far:
			return near, nil
		case <-l.closed.Done():
		case <-ctx.Done():
		}
	}
	_ = near.Close()
	_ = far.Close()
	return nil, syscall.ECONNREFUSED
}

// pipe is a net.Pipe whose writes do not wait for the reader, as those of a socket.
type pipe struct {
	net.Conn
	written chan []byte
	closed  context.Context
	close   context.CancelFunc
}

func newPipe() (near, far net.Conn) {
	near, far = net.Pipe()
	return buffered(near), buffered(far)
}

func buffered(conn net.Conn) *pipe {
	p := &pipe{Conn: conn, written: make(chan []byte, 1024)}
	p.closed, p.close = context.WithCancel(context.Background())
	go func() {
		defer conn.Close()
		for p.closed.Err() == nil || len(p.written) > 0 {
			select {
			case b := <-p.written:
				if _, err := conn.Write(b); err != nil {
					p.close()
				}
			case <-p.closed.Done():
			}
		}
	}()
	return p
}

func (p *pipe) Write(b []byte) (int, error) {
	if p.closed.Err() != nil {
		return 0, net.ErrClosed
	}
	p.written <- bytes.Clone(b)
	return len(b), nil
}

func (p *pipe) SetWriteDeadline(time.Time) error { return nil }

func (p *pipe) Close() error {
	p.close()
	_ = p.Conn.SetDeadline(time.Now().Add(time.Millisecond))
	return nil
}

// isolate cuts a replica off from the others; 0 heals the network.
func (r *rig) isolate(id replica.ID) {
	r.mu.Lock()
	r.isolated = addressOf(id)
	r.mu.Unlock()
	r.cut(addressOf(id))
	time.Sleep(2 * time.Millisecond) // the pipes end
}

// cut closes the connections of an address.
func (r *rig) cut(address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, conn := range r.pipes[address] {
		_ = conn.Close()
	}
}

func (r *rig) start(ids ...replica.ID) {
	r.Helper()
	for _, id := range ids {
		started, err := Open(r.Context(), r.config(id))
		r.must(err)
		r.replicas[id] = started
	}
}

// kill stops replicas without a hand-over. Their copies lose the pending frames.
func (r *rig) kill(ids ...replica.ID) {
	for _, id := range ids {
		if victim := r.replicas[id]; victim != nil {
			victim.copy.writing.Lock()
			victim.copy.failure = syscall.EIO
			victim.copy.writing.Unlock()
			_ = victim.stop()
			delete(r.replicas, id)
		}
	}
	time.Sleep(10 * time.Millisecond) // the pipes end
}

func (r *rig) await(what string, holds func() bool) {
	r.Helper()
	if !livetest.Wait(holds) {
		for id, one := range r.replicas {
			status, err := one.Status(r.Context())
			r.Logf("%v: %+v, %v", id, status, err)
		}
		r.Fatalf("timeout: %s", what)
	}
}

// leader waits for a leader that is not cut off.
func (r *rig) leader() (found replica.ID) {
	r.Helper()
	r.await("a leader", func() bool {
		for id, one := range r.replicas {
			if one.view.Load().leading && addressOf(id) != r.isolated {
				found = id
			}
		}
		return found != 0
	})
	return found
}

// lead acquires the log at the leader, and checks that it ends with the last acknowledged frame.
func (r *rig) lead() replica.ID {
	r.Helper()
	id := r.leader()
	var err error
	r.host, err = r.replicas[id].Lead(r.Context())
	r.must(err)
	_, last, err := r.host.Log().Acquire(r.Context())
	r.must(err)
	if last.Hash() != r.last.Hash() {
		r.Fatalf("the log of %v ends with frame %d, want %d", id, last.Number, r.last.Number)
	}
	return id
}

func (r *rig) next(epoch msg.Epoch) *host.Frame {
	f := &host.Frame{Epoch: epoch, Number: r.last.Number + 1, First: r.last.First + 1, Count: 1, Payload: make([]byte, 2000)}
	if r.last.Number > 0 {
		f.Previous = r.last.Hash()
	}
	return f
}

func (r *rig) append(count int) {
	r.Helper()
	for range count {
		f := r.next(msg.Epoch(r.host.epoch.Load()))
		r.must(r.host.Log().Append(f))
		r.last = *f
	}
}

// checkpoint publishes checkpoints of two partitions after the last frame, and trims the log.
func (r *rig) checkpoint() {
	r.Helper()
	for p := range msg.Partition(2) {
		w, err := r.host.Snapshots().Create(p)
		r.must(err)
		r.must(w.Write(fmt.Append(nil, p, r.last.Number)))
		r.must(w.Sync())
		at := msg.Index(r.last.Number)
		r.must(r.host.Snapshots().Publish([]host.Published{{Checkpoint: host.Checkpoint{Partition: p, Start: at, End: at, Frame: r.last.Number}, Writer: w}}))
	}
	r.must(r.host.Log().Trim(r.last.Number))
}

// settle waits until all replicas have the frames, and the checkpoints or the manifest, of the leader.
func (r *rig) settle() {
	r.Helper()
	leader := r.replicas[r.leader()].copy
	for id, one := range r.replicas {
		r.await("the copy of "+id.String(), func() bool {
			want, _ := leader.contents()
			got, _ := one.copy.contents()
			return one.copy.state() == leader.state() && slices.Equal(got.Checkpoints, want.Checkpoints) && got.First >= want.First && !one.behind.Load() &&
				reflect.DeepEqual(r.manifestOf(one.copy), r.manifestOf(leader))
		})
	}
}

// verifyCopy stops a replica, and reads its copy as a single server does.
func (r *rig) verifyCopy(id replica.ID, checkpoints int) {
	r.Helper()
	r.kill(id)
	c := r.config(id)
	r.must(detach(r.Context(), c))
	c.copy.Dir, c.copy.Identity.Partitions = filepath.Join(c.Dir, CopyName), 8
	h, err := embedded.Open(c.copy)
	r.must(err)
	defer h.Close()
	epoch, last, err := h.Log().Acquire(r.Context())
	if err != nil || last.Hash() != r.last.Hash() || epoch <= last.Epoch {
		r.Fatalf("copy of %v: got epoch %d, frame %d, %v; want frame %d, and an epoch above %d", id, epoch, last.Number, err, r.last.Number, r.last.Epoch)
	}
	for _, err := range h.Log().Frames(1) {
		r.must(err)
	}
	list, _ := h.Snapshots().Current()
	for _, c := range list {
		for slice, err := range h.Snapshots().Slices(c) {
			if checkpoints--; err != nil || string(slice) != fmt.Sprint(c.Partition, c.Frame) || c.Frame < h.Log().Oldest() {
				r.Errorf("copy of %v: checkpoint %+v has %q, %v; the oldest frame is %d", id, c, slice, err, h.Log().Oldest())
			}
		}
	}
	if checkpoints != 0 {
		r.Errorf("copy of %v: %d checkpoints are missing", id, checkpoints)
	}
}
