package raft

import (
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// followEvery is the time between two comparisons with the leader's copy.
	followEvery = 200 * time.Millisecond
	// pieceWaitMax is the time after which a connection without progress counts as broken.
	pieceWaitMax = time.Minute
	// refusalsMax is how many rounds in a row may miss a checkpoint before that is an error. It is
	// normal that the leader replaces one while a follower reads it.
	refusalsMax = 20
	// warnEvery limits the warnings about a failure that lasts.
	warnEvery = 10 * time.Second
)

// errRefused reports that the leader could not read its copy. The connection is still usable.
var errRefused = errors.New("the leader could not read its copy")

// keepFollowing keeps the copy like that of the leader, until the replica stops.
func (r *Replica) keepFollowing() {
	defer r.abandon()
	failures := 0
	for retry.Sleep(r.context, followEvery) {
		r.abandonIfOvertaken()
		v := r.view.Load()
		if v.leader == 0 || v.leader == r.label.id {
			continue
		}
		err := r.follow(v)
		if errors.Is(err, host.ErrIncompatible) {
			r.end(err)
		} else if v.context.Err() != nil {
			failures = 0
		} else if failures++; failures%int(warnEvery/followEvery) == 5 { // the first ones may be the end of the leader
			r.copyFailure.Store(new(err.Error()))
			r.config.Logger.Warn("the leader's data was not copied: it is tried again", "leader", uint32(v.leader), "error", err)
		}
	}
}

// follow follows one leader over one connection.
func (r *Replica) follow(v *view) error {
	if !r.takeCopy(v.context) {
		return nil
	}
	defer r.releaseCopy()
	conn, err := r.dial(v.context, v.context, v.leader, streamCopy)
	if err != nil {
		return err
	}
	defer conn.Close()
	f := &follower{replica: r, context: v.context, conn: conn, encoder: gob.NewEncoder(conn), decoder: gob.NewDecoder(conn)}
	for {
		if r.behind.Load() {
			err = f.catchUp()
		} else {
			f.needs = 0
			r.abandonIfOvertaken()
			if err = f.mirror(r.copy); err == nil {
				err = f.purge()
			}
		}
		if err != nil || !retry.Sleep(v.context, followEvery) {
			return err
		}
		r.copyFailure.Store(nil)
	}
}

// takeCopy waits for the sole right to write checkpoints and files. It reports false if ctx ends.
func (r *Replica) takeCopy(ctx context.Context) bool {
	select {
	case r.copyTaken <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (r *Replica) releaseCopy() { <-r.copyTaken }

// follower fetches frames, checkpoints and files from the leader.
type follower struct {
	replica *Replica
	context context.Context // ends with the view
	conn    net.Conn
	encoder *gob.Encoder
	decoder *gob.Decoder
	needs   msg.FrameNumber // see request.Needs
	seen    uint64          // last contents.Manifest that was adopted or skipped

	purgeBefore msg.FrameNumber // the highest of the leader
}

// ask sends a request, and calls take with each piece of the answer but the last.
func (f *follower) ask(r request, take func(*piece) error) (contents, error) {
	r.Needs, r.Knows = f.needs, f.replica.config.knows
	for err := f.encoder.Encode(r); ; {
		var p piece
		if err == nil {
			err = cmp.Or(f.conn.SetReadDeadline(time.Now().Add(pieceWaitMax)), f.decoder.Decode(&p))
		}
		switch {
		case err != nil:
			return contents{}, err
		case p.Failure != "":
			return contents{}, fmt.Errorf("%w: %s", errRefused, p.Failure)
		case p.End:
			f.purgeBefore = max(f.purgeBefore, p.Contents.PurgeBefore)
			return p.Contents, nil
		}
		f.replica.fetched.Add(int64(len(p.Frame.Payload) + len(p.Slice)))
		err = take(&p)
	}
}

func (f *follower) contents() (contents, error) {
	return f.ask(request{}, func(*piece) error { return io.ErrUnexpectedEOF })
}

// catchUp fetches the frames that the copy lacks. An empty copy is rebuilt even if the leader has
// all frames, because imported data is only in checkpoints.
func (f *follower) catchUp() error {
	c := f.replica.copy
	f.needs = c.state().Last + 1
	leader, err := f.contents()
	if err != nil {
		return err
	}
	if f.needs == 1 || f.needs < leader.First {
		if err = f.rebuild(leader); f.replica.unfinished.copy == nil {
			err = errors.Join(err, removeLeftovers(f.replica.config.Dir))
		}
		return err
	}
	return f.fetchFrames(c.add)
}

// fetchFrames fetches the frames from f.needs on.
func (f *follower) fetchFrames(add func(host.Frame, host.FrameHash, int) error) error {
	_, err := f.ask(request{Frames: true}, func(p *piece) error {
		if p.Frame.Number != f.needs {
			return fmt.Errorf("fetch frame %d: %w", f.needs, host.ErrTrimmed)
		}
		f.needs++
		return add(p.Frame, p.Frame.Hash(), p.Reader)
	})
	return err
}

// rebuild builds a new copy beside the old one, and replaces that when the new one is complete.
func (f *follower) rebuild(leader contents) error {
	r, began := f.replica, time.Now()
	incoming := r.resume(leader)
	if incoming != nil {
		f.needs = incoming.state().Last + 1
	} else {
		r.config.Logger.Info("copying all data from the leader", "checkpoints", len(leader.Checkpoints), "first_frame", leader.First)
		r.fetched.Store(0)
		f.needs = leader.First
	}
	err := f.fetchFrames(func(frame host.Frame, hash host.FrameHash, reader int) (err error) {
		if incoming == nil {
			if incoming, err = r.copy.createIncoming(leader.Partitions, frame); err != nil {
				return err
			}
		}
		return incoming.add(frame, hash, reader)
	})
	if incoming == nil {
		return err
	}
	if err == nil {
		err = f.mirror(incoming)
	}
	if r.suspend(incoming, err) {
		return err
	}
	if err = errors.Join(err, incoming.close()); err == nil {
		err = r.copy.replace(incoming.state())
	}
	if err == nil {
		r.config.Logger.Info("copied all data from the leader", "took_ms", time.Since(began).Milliseconds())
	}
	return err
}

// mirror gives a copy the leader's checkpoints or manifest. An incoming copy fetches the frames that
// they need, and is complete afterwards. The replica's own copy gets them through the log.
func (f *follower) mirror(c *localCopy) (err error) {
	incoming := c != f.replica.copy
	for range refusalsMax {
		var leader contents
		if leader, err = f.contents(); err == nil && incoming {
			err = f.fetchFrames(c.add)
		}
		if err == nil && (leader.Manifest != 0 || c.firstNeeded() != 0) {
			return f.mirrorFiles(c, leader)
		}
		own := c.state()
		if err != nil || !incoming && (own.Last < leader.Last || int(own.Partitions) != leader.Partitions) {
			return err
		}
		if err = f.adopt(c, leader, incoming); !errors.Is(err, errRefused) {
			return err
		}
	}
	return err
}

// adopt fetches the leader's checkpoints that a copy lacks, publishes them together, and trims the
// log. With once, it keeps checkpoints that it has fetched before, so that a busy leader cannot
// keep a new copy incomplete.
func (f *follower) adopt(c *localCopy, leader contents, once bool) error {
	own, err := c.contents()
	if err != nil {
		return err
	}
	var list []host.Published
	var refused error
	before := leader.First
	for _, change := range plan(own, leader) {
		p := host.Published{Checkpoint: change.to}
		if !change.has || !sameSlices(change.from, change.to) {
			if !once || !change.has {
				p.Writer, err = f.fetchCheckpoint(c, change.to)
			}
			if err != nil && !errors.Is(err, errRefused) {
				return err
			}
			if p.Writer == nil {
				before, refused = min(before, change.from.Frame), cmp.Or(refused, err)
				continue
			}
			defer p.Writer.Abort()
		}
		list = append(list, p)
	}
	if err = nil; len(list) > 0 {
		err = c.publish(list)
	}
	if err == nil && before > own.First {
		err = c.trim(before)
	}
	return cmp.Or(err, refused)
}

// change replaces the checkpoint of a partition.
type change struct {
	has      bool // from exists
	from, to host.Checkpoint
}

// plan returns the changes after which a copy needs no frame before leader.First.
func plan(own, leader contents) (changes []change) {
	left := map[msg.Partition]host.Checkpoint{}
	for _, c := range own.Checkpoints {
		left[c.Partition] = c
	}
	for _, to := range leader.Checkpoints {
		from, has := left[to.Partition]
		delete(left, to.Partition)
		// A new leader may have an older checkpoint, whose frames this copy has trimmed.
		if (!has || from != to) && max(to.Frame, 1) >= own.First {
			changes = append(changes, change{has, from, to})
		}
	}
	for _, from := range own.Checkpoints {
		if to, only := left[from.Partition]; only && from.Frame < leader.First {
			to.Frame = leader.First // see contents.First
			changes = append(changes, change{true, from, to})
		}
	}
	return changes
}

// fetchCheckpoint returns a synced writer with the slices of a checkpoint.
func (f *follower) fetchCheckpoint(c *localCopy, wanted host.Checkpoint) (host.SnapshotWriter, error) {
	data, _ := c.current()
	w, err := data.Snapshots().Create(wanted.Partition)
	if err != nil {
		return nil, err
	}
	first := true
	if _, err = f.ask(request{Checkpoint: &wanted}, func(p *piece) error {
		if first {
			first = false
			c.keys.note(c.keys.slice(p.Slice))
		}
		return w.Write(p.Slice)
	}); err == nil {
		err = w.Sync()
	}
	if err != nil {
		w.Abort()
		return nil, err
	}
	return w, nil
}
