package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

const (
	// batchBytes is the size at which frames or slices are written, and so that of most objects.
	batchBytes = 8 << 20
	// fetchesMax is how often a checkpoint or a manifest is read. The server may replace a checkpoint,
	// or end a hold, during each read.
	fetchesMax = 5
)

// target is an archive or a follower. Only its shelf and the writers of creator run beside the other methods.
type target interface {
	position() position
	// claim notes that the target belongs to the history of a server.
	claim(ctx context.Context, s *feed.Status) error
	// raise records durably that all later data has a newer format; see host.Format.
	raise(ctx context.Context, s *feed.Status) error
	// begin starts an incomplete log with a frame, which is appended next.
	begin(first *host.Frame) error
	append(ctx context.Context, frames []host.Frame) error
	// budget returns the bytes that a complete target would copy for new checkpoints or files; 0: it wants none.
	budget(s *feed.Status) int64
	shelf() shelf
	// creator returns a function like host.Snapshots.Create.
	creator(ctx context.Context) func(msg.Partition) (host.SnapshotWriter, error)
	// publish adds checkpoints or a manifest, and makes the target complete.
	publish(ctx context.Context, f *fetch) error
	// commit makes the frames durable. They have all that was acknowledged before a time.
	commit(ctx context.Context, until msg.Time) error
	// expire applies Config.Keep, if that is due. No fetch may be in progress.
	expire(ctx context.Context, now msg.Time) error
	// pause returns the time between two rounds.
	pause() time.Duration
	close() error
}

// label identifies a target and its history.
type label struct {
	ID         string
	Timeline   string
	Partitions int
}

// position describes the newest log of a target.
type position struct {
	label
	first, last msg.FrameNumber // first is 0 if there is no log
	hash        host.FrameHash  // of last
	checkpoints []host.Checkpoint
	complete    bool   // the checkpoints and the log can be restored
	warning     string // see Progress.Warning
}

// has reports whether the target has the slices of a checkpoint.
func (p position) has(c host.Checkpoint) bool {
	return slices.ContainsFunc(p.checkpoints, func(own host.Checkpoint) bool {
		own.Frame = c.Frame
		return own == c
	})
}

// copier copies from one timeline of the server. It fetches checkpoints beside the frames, so that
// a large one does not make the target fall behind.
type copier struct {
	*Backup
	target     target
	source     source
	registered bool
	fetch      *fetch   // nil: none is in progress
	reached    msg.Time // see feed.Report.Until
	cost       int64    // of the last manifest that has exceeded its budget; 0 after each base
}

// fetch is a set of checkpoints, or a manifest, that a goroutine copies. It owns the fields until done is closed.
type fetch struct {
	needed   msg.FrameNumber
	ready    feed.Moment
	list     []host.Published
	budget   int64         // see target.budget
	cost     int64         // bytes of the files that the target has lacked
	manifest host.Manifest // zero if cost exceeds budget
	err      error
	done     chan struct{}
	cancel   context.CancelFunc
}

func (c *copier) run(ctx context.Context) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	defer c.dropFetch()
	for {
		next := time.After(cmp.Or(c.config.pause, c.target.pause()))
		if err := c.round(ctx); err != nil {
			return err
		}
		var fetched chan struct{}
		if c.fetch != nil {
			fetched = c.fetch.done
		} else if p := c.target.position(); p.complete && !c.config.Follow {
			_, _ = c.source.report(ctx, true, p.last, c.reached) // without it, the server only keeps more log
			return nil
		}
		select {
		case <-next:
		case <-fetched:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// connect registers the target, unless it has another history.
func (c *copier) connect(ctx context.Context) error {
	p := c.target.position()
	c.update(func(to *Progress) { to.Target, to.Frame = p.ID, p.last })
	c.source = source{server: c.config.Server, target: p.ID, timeline: p.Timeline}
	s, err := c.source.report(ctx, true, p.last, 0)
	if err != nil {
		return err
	}
	c.source.timeline, c.registered = s.Timeline, true
	c.source.reader = s.Reader // checkHistory stores nothing
	if err = c.checkHistory(ctx, p, &s); err == nil {
		err = c.target.claim(ctx, &s)
	}
	c.source.reader = 0

	// A target that has had backups of this server stays, so that its alert fires.
	if s.Unproven && (errors.Is(err, ErrHistory) || err != nil && p.Timeline == "") {
		_ = c.source.forget(ctx) // without it, the server only keeps more log
	}
	return err
}

// errEnough ends a loop over frames early.
var errEnough = errors.New("enough frames")

func otherHistory(format string, arguments ...any) error {
	return fmt.Errorf("%w: %s; check --server, or choose a new target", ErrHistory, fmt.Sprintf(format, arguments...))
}

// checkHistory returns ErrHistory unless the target's last frame is or was in the server's log.
func (c *copier) checkHistory(ctx context.Context, p position, s *feed.Status) error {
	switch {
	case p.first == 0:
		return nil
	case p.Partitions != s.Partitions:
		return otherHistory("it has %d partitions, the server %d", p.Partitions, s.Partitions)
	case s.Known:
		return nil
	case p.last > s.Last:
		return otherHistory("it ends with frame %d, the server with %d", p.last, s.Last)
	case p.last+1 < s.Oldest || p.last == 0:
		if c.config.SameHistory {
			return nil
		}
		return otherHistory("the server has neither seen it nor frame %d (after a change of the leader, or a restore of its latest state, add --same-history)", p.last)
	}
	err := c.source.frames(ctx, min(p.last+1, s.Last), func(f *host.Frame) error {
		if f.Previous != p.hash && f.Hash() != p.hash {
			return otherHistory("frame %d differs", p.last)
		}
		return errEnough
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// round copies all frames that the server has, and continues with the checkpoints.
func (c *copier) round(ctx context.Context) error {
	asked := time.Now()
	s, err := c.source.report(ctx, false, c.target.position().last, c.reached)
	if err == nil && s.Reader > c.source.reader {
		err = c.raise(ctx, &s)
	}
	if err == nil {
		err = c.copyFrames(ctx, &s)
	}
	if err == nil {
		err = c.copyCheckpoints(ctx, &s)
	}
	if err == nil {
		err = c.target.commit(ctx, s.Time)
	} else if isFromSource(err) {
		err = cmp.Or(c.target.commit(ctx, 0), err) // the server may never come back
	}
	if err != nil {
		return err
	}
	p := c.target.position()
	c.update(func(to *Progress) {
		to.Warning = p.warning
		if to.Frame, to.Problem = p.last, ""; p.complete {
			c.reached, c.until, to.Until = s.Time, asked, s.Time.Std()
		}
	})
	return nil
}

// raise gives the target the format of the server, which sends no data before that.
func (c *copier) raise(ctx context.Context, s *feed.Status) error {
	if s.Reader > msg.FormatNewest {
		return fmt.Errorf("%w: the server has format %d, this program reads up to %d: upgrade it", host.ErrIncompatible, s.Reader, msg.FormatNewest)
	}
	c.dropFetch() // it reads the source
	err := c.target.raise(ctx, s)
	if err == nil {
		c.source.reader = s.Reader
	}
	return err
}

// copyFrames continues the target's log, or begins a new one if that is impossible.
func (c *copier) copyFrames(ctx context.Context, s *feed.Status) error {
	p := c.target.position()
	from := p.last + 1
	// A new leader may have older checkpoints than the one from which an incomplete log began.
	anew := p.first == 0 || from < s.Oldest || !p.complete && s.Needed < p.first
	if anew {
		c.dropFetch()
		if from = s.Oldest; s.Last == 0 {
			return c.target.begin(&host.Frame{Number: 1})
		}
	}
	if from > s.Last {
		return nil
	}
	b := batch{hash: p.hash, write: func(frames []host.Frame) error { return c.target.append(ctx, frames) }}
	err := c.source.frames(ctx, from, func(f *host.Frame) error {
		if anew {
			if err := c.target.begin(f); err != nil {
				return err
			}
			if anew, b.hash = false, f.Previous; p.complete {
				c.update(func(to *Progress) { to.Gaps++ })
			}
		}
		c.count(f.Payload)
		return b.add(f)
	})
	if err != nil && !isFromSource(err) {
		return err
	}
	return cmp.Or(b.flush(), err)
}

func (c *copier) count(copied []byte) { c.update(func(p *Progress) { p.Bytes += int64(len(copied)) }) }

// batch collects frames for one write, and checks their chain.
type batch struct {
	hash   host.FrameHash // of the last frame
	write  func([]host.Frame) error
	frames []host.Frame
	bytes  int
}

// add keeps the payload.
func (b *batch) add(f *host.Frame) error {
	if f.Previous != b.hash {
		return fmt.Errorf("%w: frame %d does not follow the frame before it", host.ErrCorrupt, f.Number)
	}
	b.hash, b.frames = f.Hash(), append(b.frames, *f)
	if b.bytes += len(f.Payload); b.bytes < batchBytes {
		return nil
	}
	return b.flush()
}

func (b *batch) flush() error {
	frames := b.frames
	if b.frames, b.bytes = nil, 0; len(frames) == 0 {
		return nil
	}
	return b.write(frames)
}

// copyCheckpoints starts a fetch if one is due, or publishes it when the target has its frames.
func (c *copier) copyCheckpoints(ctx context.Context, s *feed.Status) error {
	p, f := c.target.position(), c.fetch
	if f == nil {
		budget := int64(math.MaxInt64)
		if p.complete {
			budget = c.target.budget(s)
		}
		if s.Needed >= p.first && budget > 0 && budget >= c.costOf(s) {
			c.startFetch(ctx, p, s, budget)
			return nil
		}
		return c.target.expire(ctx, s.Time)
	}
	select {
	case <-f.done:
	default:
		return nil
	}
	if f.err != nil || p.last < f.ready.Frame {
		return f.err
	}
	defer c.dropFetch()
	if c.cost = 0; f.cost > f.budget {
		c.cost = f.cost
		return nil
	}
	return c.target.publish(ctx, f)
}

// costOf returns the bytes that a fetch is expected to copy. Only a fetch finds out which files the target lacks.
func (c *copier) costOf(s *feed.Status) (bytes int64) {
	if s.Rows {
		return c.cost
	}
	for _, own := range s.Checkpoints {
		bytes += own.Bytes
	}
	return bytes
}

func (c *copier) startFetch(ctx context.Context, p position, s *feed.Status, budget int64) {
	f := &fetch{needed: s.Needed, ready: s.Ready, budget: budget, done: make(chan struct{})}
	ctx, f.cancel = context.WithCancel(ctx)
	c.fetch = f
	create, to := c.target.creator(ctx), c.target.shelf()
	go func() {
		defer close(f.done)
		if s.Rows {
			for range fetchesMax {
				if f.err = c.fetchFiles(ctx, f, to, p.first); !isFromSource(f.err) || ctx.Err() != nil {
					break
				}
			}
			return
		}
		for _, wanted := range s.Checkpoints {
			if p.has(wanted) {
				f.list = append(f.list, host.Published{Checkpoint: wanted})
				continue
			}
			for range fetchesMax {
				if f.err = c.fetchOne(ctx, f, wanted.Partition, create); !isFromSource(f.err) {
					break
				}
			}
			if f.err != nil {
				return
			}
		}
	}()
}

// fetchOne adds the current checkpoint of a partition. It may be newer than that of the status:
// partitions are recovered independently.
func (c *copier) fetchOne(ctx context.Context, f *fetch, p msg.Partition, create func(msg.Partition) (host.SnapshotWriter, error)) error {
	w, err := create(p)
	if err != nil {
		return err
	}
	head, err := c.source.checkpoint(ctx, p, func(slice []byte) error {
		c.count(slice)
		return w.Write(slice)
	})
	if err == nil {
		err = w.Sync()
	}
	if err != nil {
		w.Abort()
		return err
	}
	f.ready, f.list = head.Ready, append(f.list, host.Published{Checkpoint: head.Checkpoint, Writer: w})
	return nil
}

// dropFetch ends the fetch, and removes its checkpoints unless they are published.
func (c *copier) dropFetch() {
	if c.fetch == nil {
		return
	}
	c.fetch.cancel()
	<-c.fetch.done
	for _, p := range c.fetch.list {
		if p.Writer != nil {
			p.Writer.Abort()
		}
	}
	c.fetch = nil
}
