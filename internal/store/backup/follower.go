package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

// followEvery is the time between two rounds of a follower, each with one sync.
const followEvery = 100 * time.Millisecond

// follower is a target that is a data directory. The file FOLLOWER has its label.
type follower struct {
	directory
	data   embedded.Copy // the unfinished data while at is not complete; no Host: none
	files  *dataShelf    // of data
	rows   bool          // data has a manifest
	at     position
	reader int // of new data
}

var _ target = (*follower)(nil)

// openFollower opens a follower, or an empty directory as one.
func openFollower(dir string, wait time.Duration) (*follower, error) {
	if err := checkOwnOrEmpty(dir, followerName); err != nil {
		return nil, err
	}
	if err := embedded.CheckPlace(dir); err != nil {
		return nil, err
	}
	d, err := lockDirectory(dir, wait)
	if err != nil {
		return nil, err
	}
	f := &follower{directory: d}
	if err := f.load(); err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

func (f *follower) load() error {
	text, err := os.ReadFile(f.path(followerName))
	if errors.Is(err, fs.ErrNotExist) {
		f.at.ID = feed.NewID()
		return checkEmpty(f.Name(), followerName) // a server may have had the lock
	}
	if err == nil {
		err = json.Unmarshal(text, &f.at.label)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", f.path(followerName), err)
	}
	if err := f.settle(); err != nil {
		return err
	}
	if complete, err := openfiles.Exists(f.Name(), formatName); !complete {
		return err
	}
	return f.openData()
}

func (f *follower) openData() (err error) {
	if f.data, err = f.OpenCopy(host.Identity{Partitions: f.at.Partitions}); err != nil {
		return err
	}
	last, err := f.data.Last()
	if err != nil {
		return err
	}
	if f.at.first, f.at.last, f.at.complete = f.data.Log().Oldest(), last.Number, true; last.Number > 0 {
		f.at.hash = last.Hash()
	}
	return f.readState()
}

// readState reads the manifest or the checkpoints of the data.
func (f *follower) readState() error {
	m, err := f.data.Files().Manifest()
	if f.files, f.rows, f.at.checkpoints = newDataShelf(f.data, m), !m.IsZero(), m.Checkpoints; err == nil && !f.rows {
		f.at.checkpoints, err = f.data.Snapshots().Current()
	}
	return err
}

func (f *follower) shelf() shelf { return f.files }

func (f *follower) position() position { return f.at }

func (*follower) pause() time.Duration { return followEvery }

func (f *follower) claim(_ context.Context, s *feed.Status) error {
	f.at.Timeline, f.at.Partitions = s.Timeline, s.Partitions
	text, _ := json.Marshal(f.at.label) // texts and numbers have a JSON form
	return feed.WriteFile(f.path(followerName), text)
}

func (f *follower) raise(ctx context.Context, s *feed.Status) error {
	if f.reader = s.Reader; f.data.Host == nil {
		return nil
	}
	return host.Raise(ctx, f.data, f.reader)
}

// begin keeps the old data until the new one is complete.
func (f *follower) begin(first *host.Frame) (err error) {
	if err := f.closeData(); err != nil {
		return err
	}
	f.at = position{label: f.at.label, first: first.Number, last: first.Number - 1, hash: first.Previous}
	if f.data, err = f.create(f.at.Partitions, f.reader, first); err != nil {
		return err
	}
	return f.readState()
}

func (f *follower) append(_ context.Context, frames []host.Frame) error {
	last := &frames[len(frames)-1]
	f.at.last, f.at.hash = last.Number, last.Hash()
	return f.data.Append(frames)
}

// budget has no limit. But a follower with a manifest takes no checkpoints, which a new leader may still have.
func (f *follower) budget(s *feed.Status) int64 {
	changed := s.Needed > f.at.first || slices.ContainsFunc(s.Checkpoints, func(c host.Checkpoint) bool { return !f.at.has(c) })
	if s.Rows && !f.rows || s.Rows == f.rows && changed {
		return math.MaxInt64
	}
	return 0
}

func (f *follower) creator(context.Context) func(msg.Partition) (host.SnapshotWriter, error) {
	return f.data.Snapshots().Create
}

func (f *follower) publish(_ context.Context, fetched *fetch) error {
	err := f.publishState(fetched)
	if err != nil {
		return err
	}
	if f.at.complete {
		err = f.readState()
	} else if err = f.finish(f.data); err == nil {
		err = f.openData()
	}
	if err != nil {
		return err
	}
	f.at.first = fetched.needed
	return f.data.Log().Trim(fetched.needed)
}

func (f *follower) publishState(fetched *fetch) error {
	if !fetched.manifest.IsZero() {
		return f.files.publish(fetched.manifest, f.at.last)
	}
	list := slices.Clone(fetched.list)
	for _, own := range f.at.checkpoints {
		// A new leader may lack the checkpoint. The partition then has no record before needed.
		if !slices.ContainsFunc(list, func(p host.Published) bool { return p.Checkpoint.Partition == own.Partition }) {
			own.Frame = max(own.Frame, fetched.needed)
			list = append(list, host.Published{Checkpoint: own})
		}
	}
	return publishAt(f.data, list, f.at.last)
}

// publishAt publishes checkpoints for a log that ends with a frame. The checkpoint of an unchanged
// partition may name a later one.
func publishAt(data embedded.Copy, list []host.Published, last msg.FrameNumber) error {
	for i := range list {
		list[i].Checkpoint.Frame = min(list[i].Checkpoint.Frame, last+1)
	}
	return data.Snapshots().Publish(list)
}

// commit does nothing, because append syncs.
func (*follower) commit(context.Context, msg.Time) error { return nil }

func (f *follower) closeData() error {
	if f.data.Host == nil {
		return nil
	}
	return f.data.Close()
}

func (f *follower) close() error { return errors.Join(f.closeData(), f.Close()) }

// openComplete opens a follower that has finished its first copy.
func openComplete(dir string, wait time.Duration) (*follower, error) {
	f, err := openFollower(dir, wait)
	if errors.Is(err, host.ErrInUse) {
		return nil, fmt.Errorf("the directory is a follower: stop holdfast backup --follow first: %w", err)
	}
	if err == nil && !f.at.complete {
		return nil, errors.Join(fmt.Errorf("%w: the follower %s has not finished its first copy", host.ErrIncompatible, dir), f.close())
	}
	return f, err
}

// Promote prepares a directory for a server, and reports whether it was a follower. It cannot
// follow again afterwards. Promote leaves other data directories as they are, and refuses an archive.
func Promote(dir string, lockWait time.Duration) (promoted bool, err error) {
	if isArchive, err := openfiles.Exists(dir, catalogName); err != nil {
		return false, err
	} else if isArchive {
		return false, fmt.Errorf("%w: %s is an archive: run holdfast restore --from %[2]s --data DIR", host.ErrIncompatible, dir)
	}
	if isFollower, err := openfiles.Exists(dir, followerName); !isFollower {
		return false, err
	}
	f, err := openComplete(dir, lockWait) // also cuts a write that a power cut has torn
	if err != nil {
		return false, err
	}
	if err := f.markPromoted(); err != nil {
		return false, errors.Join(err, f.close())
	}
	return true, errors.Join(os.Remove(f.path(followerName)), feed.SyncDir(dir), f.close())
}
