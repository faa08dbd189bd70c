package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// ErrRemoved reports that a replica has stopped because it is no member any more.
var ErrRemoved = errors.New("this replica was removed: delete its directory")

// errDeposed ends the work of a Host.
var errDeposed = fmt.Errorf("%w: this replica has stopped leading", host.ErrFenced)

// handOverBeats is the number of heartbeats for which a replica that stops waits for the others.
const handOverBeats = 20

// Replica is one of the processes that store a log. It is safe for concurrent use.
type Replica struct {
	config   Config
	peers    peers
	label    label
	roster   *roster
	copy     *localCopy
	node     *live.Node[func(*machine)]
	started  chan struct{} // closed when node is set
	listener *listener

	view        atomic.Pointer[view]
	members     atomic.Pointer[[]raft.Progress] // nil or empty: not known yet
	behind      atomic.Bool                     // the copy lacks frames that the leader's log does not have any more
	fetched     atomic.Int64                    // bytes from the copies of leaders
	lacking     atomic.Int64                    // bytes of the files that are still to be fetched
	purged      atomic.Uint64                   // no file has a frame below it
	unfinished  unfinished                      // see suspend
	copyFailure atomic.Pointer[string]          // why the leader's data is not copied; nil: it is
	hosting     atomic.Bool                     // Lead runs, or its Host is open
	copyTaken   chan struct{}                   // see takeCopy
	stalled     atomic.Bool                     // see StallErr
	fitness     fitness
	notices     notices

	context context.Context // ends when the replica stops
	end     context.CancelCauseFunc
	running sync.WaitGroup
}

// view is a time in which the leader does not change.
type view struct {
	leader  replica.ID // 0: none
	term    uint64
	leading bool         // this replica leads, and its copy has all committed frames
	delay   atomic.Int64 // see LeaderDelay
	context context.Context
	end     context.CancelCauseFunc
}

// Open starts a replica. It does not wait for the others. Errors match those of embedded.Open.
func Open(ctx context.Context, c Config) (*Replica, error) {
	r := newReplica(c)
	if err := r.open(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("open replica %s: %w", c.Dir, err), r.stop())
	}
	r.running.Go(func() { r.end(r.copy.keepFlushing(r.context)) })
	r.running.Go(r.keepAnnouncing)
	r.running.Go(r.keepDoubting)
	r.running.Go(r.keepFollowing)
	r.running.Go(r.keepWarning)
	r.running.Go(r.keepWatching)
	r.running.Go(r.keepJudging)
	return r, nil
}

func newReplica(c Config) *Replica {
	r := &Replica{config: c.withDefaults(), started: make(chan struct{}), listener: newListener(), copyTaken: make(chan struct{}, 1)}
	r.context, r.end = context.WithCancelCause(context.Background())
	r.view.Store(r.newView(raft.Status{}))
	r.notices.conns = map[replica.ID]net.Conn{}
	r.roster = loadRoster(c.Dir)
	return r
}

func (r *Replica) open(ctx context.Context) (err error) {
	if r.peers, err = r.config.peers(); err != nil {
		return err
	}
	if r.label, err = findLabel(r.config.Dir); err != nil {
		return err
	}
	if r.copy, err = openCopy(r.config); err != nil {
		return err
	}
	if err := r.copy.keys.stored(r.copy.data); err != nil {
		return err
	}
	id, listener, err := r.config.listen(ctx, r.peers, r.label.id)
	if err != nil {
		return err
	}
	if r.label.id == 0 {
		if err := r.create(id); err != nil {
			return errors.Join(err, listener.Close())
		}
	}
	r.config.Logger.Info("replica started", "replica", uint32(id), "address", withoutKey(r.peers[id]), "listen", listener.Addr().String(), "data", r.config.Dir)
	return r.startNode(listener)
}

// create writes the label of a new replica. Replicas compare their first data by its last frame.
func (r *Replica) create(id replica.ID) error {
	r.label = label{id: id, first: r.copy.state()}
	found, err := r.copy.contents()
	switch {
	case err != nil:
		return err
	case r.label.first.Last == 0 && (len(found.Checkpoints) > 0 || found.Manifest != 0):
		return fmt.Errorf("%w: the copy has checkpoints but no frame: run a single server on the data once, before you copy it", host.ErrIncompatible)
	case r.label.first.Last > 0 && !r.peers.areFirst():
		return fmt.Errorf("%w: a replica that joins gets its data from the leader: use an empty directory", host.ErrIncompatible)
	}
	return r.label.write(r.config.Dir)
}

func (r *Replica) startNode(listener net.Listener) (err error) {
	system := replica.NewSystem(r.newMachine, func(m *machine, do func(*machine)) { do(m) })
	r.node, err = live.Start(system, live.Config{
		Self: r.label.id, Peers: r.peers, Dir: filepath.Join(r.config.Dir, raftName), Log: r.config.disk,
		Listener: listener, Dial: r.config.Dial, Accept: r.accept, Introductions: true, DropStale: true, Logger: r.config.Logger,
		Insecure: true, // package server checks the keys in Config.Replicas, and the stored members have passed that check
	}, func(struct{}) {})
	if err != nil {
		_ = listener.Close()
		return cmp.Or(r.Err(), err) // see machine.must
	}
	close(r.started)
	r.running.Go(func() {
		select {
		case <-r.node.Done():
			r.end(r.node.Err())
		case <-r.context.Done():
			_ = r.node.Close() // a replica without a sound copy must not lead; stop returns the error
		}
	})
	return nil
}

// alone reports whether the replica runs for Detach.
func (r *Replica) alone() bool { return len(r.peers) == 1 }

// leave stops a removed replica, when the others have had time to learn of the removal.
func (r *Replica) leave() {
	time.AfterFunc(handOverBeats*r.config.Heartbeat, func() { r.end(ErrRemoved) })
}

func (r *Replica) newView(s raft.Status) *view {
	v := &view{leader: s.Leader, term: s.Term, leading: s.Leading}
	v.context, v.end = context.WithCancelCause(r.context)
	return v
}

// setView reports whether a status begins a new view.
func (r *Replica) setView(s raft.Status) bool {
	r.members.Store(&s.Members)
	old := r.view.Load()
	if s.Leader == old.leader && s.Term == old.term && s.Leading == old.leading {
		return false
	}
	r.behind.Store(false)
	r.copyFailure.Store(nil)
	r.view.Store(r.newView(s))
	old.end(errDeposed)
	if s.Leader != 0 && s.Leader != old.leader {
		r.config.Logger.Info("new leader", "leader", uint32(s.Leader), "term", s.Term, "replica", uint32(r.label.id))
	}
	return true
}

// await waits for a view that meets a condition.
func (r *Replica) await(ctx context.Context, meets func(*view) bool) (*view, error) {
	for r.Err() == nil {
		v := r.view.Load()
		if meets(v) {
			return v, nil
		}
		select {
		case <-v.context.Done():
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, r.Err()
}

// call runs begin on the goroutine of the node, and waits until done is called or ctx ends.
func (r *Replica) call(ctx context.Context, begin func(m *machine, done func(error))) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	result := make(chan error, 1)
	// If Ask fails, one of the contexts ends.
	_ = r.node.Ask(ctx, func(m *machine) { begin(m, func(err error) { result <- err }) })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-r.Done():
		return r.Err()
	}
}

// do runs a function on the goroutine of the node. After an error, it may still run.
func (r *Replica) do(ctx context.Context, run func(*machine) error) error {
	return r.call(ctx, func(m *machine, done func(error)) { done(run(m)) })
}

// Done returns a channel that is closed when the replica has stopped. It must still be closed.
func (r *Replica) Done() <-chan struct{} { return r.context.Done() }

// Err returns nil while the replica runs, and then the reason why it has stopped.
func (r *Replica) Err() error { return context.Cause(r.context) }

// Close stops the replica. If it leads, it first asks another one to lead. The caller must have
// closed the Host.
func (r *Replica) Close() error {
	ctx, cancel := context.WithTimeout(r.context, handOverBeats*r.config.Heartbeat)
	defer cancel()
	var asked bool
	if r.do(ctx, func(m *machine) error { asked = m.log.HandOver(); return nil }) == nil && asked {
		_, _ = r.await(ctx, func(v *view) bool { return v.leader != 0 && v.leader != r.label.id }) // else there is an election
	}
	return r.stop()
}

// stop closes all parts that are open.
func (r *Replica) stop() (err error) {
	r.end(fmt.Errorf("replica: %w", fs.ErrClosed))
	r.listener.close()
	r.running.Wait()
	if r.node != nil {
		err = r.node.Close()
	}
	if r.copy != nil {
		err = errors.Join(err, r.copy.close())
	}
	return err
}
