package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

// ErrMoment reports a time that a target cannot restore.
var ErrMoment = errors.New("the backup does not have this moment")

// endOfBackup is the time of a restore that takes all.
const endOfBackup msg.Time = math.MaxInt64

// checkEnd returns ErrMoment for a time after the end of a backup, which would lack the changes in between.
func checkEnd(at, end msg.Time) error {
	if at <= end || at == endOfBackup {
		return nil
	}
	return fmt.Errorf("%w: it ends at %s: back up again, or leave --at out to restore until then", ErrMoment, end.Std().Format(time.RFC3339Nano))
}

// Restore describes a restore from an archive, or from a follower that is stopped.
type Restore struct {
	From  Location
	Dir   string       // must be empty or new
	At    time.Time    // zero: the end of the backup
	Bytes atomic.Int64 // written so far
	Left  atomic.Int64 // bytes of the files that are not complete yet

	Activate bool // a server does not hold the data
}

// Restored is the result of a restore.
type Restored struct {
	Until time.Time       `json:"until"` // the directory has all that was acknowledged before
	Frame msg.FrameNumber `json:"frame"` // last one in the directory
	Bytes int64           `json:"bytes"`

	LastRecord time.Time `json:"last_record,omitzero"` // the time of the latest record in the restored log
	BackupEnd  time.Time `json:"backup_end,omitzero"`  // the latest time in the whole backup
}

// cut is the data of one moment.
type cut struct {
	partitions  int
	reader      int
	first, last msg.FrameNumber
	until       msg.Time
	end         msg.Time // of the whole backup
	lastRecord  msg.Time // writeLog sets it
	checkpoints []storedCheckpoint
	frames      func(ctx context.Context, first, last msg.FrameNumber, take func(*host.Frame) error) error
	slices      func(c storedCheckpoint, take func([]byte) error) error
	manifest    *storedManifest // nil: the cut has checkpoints
	file        func(f storedFile, take func([]byte) error) error
}

// Run writes a data directory with the log before the first frame that has a record after r.At. No
// server starts on a part of the data, and Run can be repeated after a crash or an error.
//
// Errors: ErrMoment; host.ErrCorrupt; host.ErrIncompatible if the directory is not empty.
func (r *Restore) Run(ctx context.Context) (Restored, error) {
	if err := r.MarkTarget(); err != nil {
		return Restored{}, err
	}
	at := endOfBackup
	if !r.At.IsZero() {
		at = min(msg.Time(r.At.Sub(time.Unix(0, 0))), endOfBackup-1) // Sub does not overflow
	}
	isFollower, err := r.From.isFollower()
	if err != nil {
		return Restored{}, err
	}
	var c cut
	if isFollower {
		var f *follower
		if f, err = openComplete(r.From.Name, 0); err != nil {
			return Restored{}, err
		}
		defer func() { _ = f.close() }() // it was only read, and a complete restore cannot be repeated
		c, err = f.cut(ctx, at)
	} else {
		c, err = cutArchive(ctx, r.From, at)
	}
	if err == nil {
		err = r.withTarget(func(d directory) error { return r.write(ctx, d, &c) })
	}
	done := Restored{Until: c.until.Std(), Frame: c.last, Bytes: r.Bytes.Load()}
	if c.lastRecord != 0 {
		done.LastRecord = c.lastRecord.Std()
	}
	if c.end != 0 {
		done.BackupEnd = c.end.Std()
	}
	return done, err
}

// MarkTarget makes servers refuse the empty target until a restore has succeeded. Without the mark, a script that
// goes on after a failure would start an empty server. Run calls it first.
func (r *Restore) MarkTarget() error {
	if err := errors.Join(embedded.CheckPlace(r.Dir), r.checkDirectory()); err != nil {
		return err
	}
	return r.withTarget(func(directory) error { return nil })
}

func (r *Restore) checkDirectory() error {
	moving, err := openfiles.Exists(filepath.Join(r.Dir, finishedName), formatName)
	if err != nil {
		return err
	}
	used, err := openfiles.Exists(r.Dir, formatName, followerName)
	if err != nil {
		return err
	}
	if moving && !used {
		return nil // a restore has ended while it moved the files
	}
	return checkEmpty(r.Dir, unfinishedName, finishedName)
}

// withTarget runs work on the locked target. It first creates the directory of the unfinished copy, which stays
// after any failure, so that no server takes the target for a new directory.
func (r *Restore) withTarget(work func(directory) error) error {
	site, err := embedded.OpenSite(dataConfig(r.Dir, 0))
	if err != nil {
		return err
	}
	defer site.Close() // the lock file has no data
	d := directory{site}
	err = r.checkDirectory() // a server may have had the lock
	if errors.Is(err, host.ErrIncompatible) {
		return err
	}
	err = errors.Join(err, os.MkdirAll(d.path(unfinishedName), 0o700), feed.SyncDir(r.Dir), feed.SyncDir(filepath.Dir(filepath.Clean(r.Dir))))
	if err != nil {
		return err
	}
	return work(d)
}

func (r *Restore) write(ctx context.Context, d directory, c *cut) error {
	data, err := r.writeLog(ctx, d, c)
	if err == nil && c.manifest != nil {
		err = r.writeFiles(ctx, data, c)
	} else if err == nil {
		err = r.writeCheckpoints(data, c)
	}
	if err == nil {
		err = markRestored(d.path(unfinishedName), c.until, !r.Activate)
	}
	if err == nil {
		// An earlier attempt may have moved files up. They would look foreign once finish has removed the rest.
		err = errors.Join(d.removeNames(d.Name()), os.RemoveAll(d.path(heldName)), feed.SyncDir(d.Name()))
	}
	if err == nil {
		return d.finish(data)
	}
	if data.Host != nil {
		err = errors.Join(err, data.Close())
	}
	return err
}

// writeLog returns new data with the frames of a cut. The data may be open after an error, too.
func (r *Restore) writeLog(ctx context.Context, d directory, c *cut) (data embedded.Copy, err error) {
	if c.last == 0 {
		return d.create(c.partitions, c.reader, nil)
	}
	var b batch
	var reader partition.Reader
	err = c.frames(ctx, min(c.first, c.last), c.last, func(f *host.Frame) (err error) {
		if data.Host == nil {
			if data, err = d.create(c.partitions, c.reader, f); err != nil {
				return err
			}
			b = batch{hash: f.Previous, write: data.Append}
		}
		r.Bytes.Add(int64(len(f.Payload)))
		// The time is only reported, so a record that cannot be decoded does not prevent the restore.
		_ = readHeads(&reader, f, func(h head) { c.lastRecord = max(c.lastRecord, h.time) })
		return b.add(f)
	})
	if err != nil {
		return data, err
	}
	return data, b.flush()
}

func (r *Restore) writeCheckpoints(data embedded.Copy, c *cut) error {
	var list []host.Published
	for _, stored := range c.checkpoints {
		w, err := data.Snapshots().Create(stored.Partition)
		if err != nil {
			return err
		}
		defer w.Abort()
		err = c.slices(stored, func(slice []byte) error {
			r.Bytes.Add(int64(len(slice)))
			return w.Write(slice)
		})
		if err == nil {
			err = w.Sync()
		}
		if err != nil {
			return err
		}
		list = append(list, host.Published{Checkpoint: stored.Checkpoint, Writer: w})
	}
	return publishAt(data, list, c.last)
}

// shorten reads a range of frames, and ends the cut before the first one with a record after a time.
// It returns the time of the latest record, and for each partition the first index after the cut.
func (c *cut) shorten(ctx context.Context, first, last msg.FrameNumber, at msg.Time) (latest msg.Time, after map[msg.Partition]msg.Index, err error) {
	var r partition.Reader
	var heads []head
	after = map[msg.Partition]msg.Index{}
	err = c.frames(ctx, first, last, func(f *host.Frame) error {
		heads = heads[:0]
		err := readHeads(&r, f, func(h head) { heads, latest = append(heads, h), max(latest, h.time) })
		if latest > at {
			c.last = min(c.last, f.Number-1)
			for _, h := range heads {
				after[h.partition] = cmp.Or(after[h.partition], h.index)
			}
		}
		return err
	})
	return latest, after, err
}

func cutArchive(ctx context.Context, l Location, at msg.Time) (cut, error) {
	a, err := openArchive(ctx, l)
	if err != nil {
		return cut{}, err
	}
	s, err := a.spanAt(at)
	if err != nil {
		return cut{}, err
	}
	c := cut{partitions: a.Partitions, last: s.Last, until: min(at, s.Until), end: a.end(), frames: a.frames}
	c.slices = func(stored storedCheckpoint, take func([]byte) error) error { return a.parts(ctx, stored.Parts, take) }
	c.file = func(stored storedFile, take func([]byte) error) error { return a.parts(ctx, stored.Parts, take) }
	if i := slices.IndexFunc(s.Log, func(e extent) bool { return e.Time > at }); i >= 0 {
		// The first record may begin in the frame before.
		if _, _, err := c.shorten(ctx, max(s.Log[i].First-1, s.First), s.Log[i].Last, at); err != nil {
			return c, err
		}
	}
	c.reader = a.readerAt(c.last)
	for _, b := range slices.Backward(s.Bases) {
		// A conversion writes no frame, so only the time tells a moment before it from one after it.
		early := b.Rows && c.reader < msg.FormatRows && at < b.Ready.Time
		if early || b.Ready.Frame > c.last || b.Needed > c.last+1 {
			continue
		}
		if c.first = b.Needed; b.Rows {
			c.reader = max(c.reader, msg.FormatRows)
			c.manifest, err = a.manifest(ctx, b.object)
		} else {
			c.checkpoints, err = a.checkpoints(ctx, b)
		}
		return c, err
	}
	return c, fmt.Errorf("%w: its checkpoints are newer: choose a later time", ErrMoment)
}

// spanAt returns the span with a moment.
func (c *catalog) spanAt(at msg.Time) (span, error) {
	spans := c.complete()
	if len(spans) == 0 {
		return span{}, fmt.Errorf("%w: the first backup has not finished", ErrMoment)
	}
	var periods []string
	for i, s := range spans {
		p := s.period()
		if at >= msg.TimeOf(p.From) && at <= msg.TimeOf(p.Until) {
			return s, nil
		}
		if at >= msg.TimeOf(p.From) && i == len(spans)-1 {
			return s, checkEnd(at, max(msg.TimeOf(p.Until), s.end()))
		}
		periods = append(periods, p.String())
	}
	return span{}, fmt.Errorf("%w: it has %s", ErrMoment, strings.Join(periods, ", "))
}

func (f *follower) cut(ctx context.Context, at msg.Time) (cut, error) {
	c := cut{partitions: f.at.Partitions, reader: host.ReaderOf(f.data), first: f.at.first, last: f.at.last, frames: f.frames}
	c.slices = func(stored storedCheckpoint, take func([]byte) error) error {
		for slice, err := range f.data.Snapshots().Slices(stored.Checkpoint) {
			if err = cmp.Or(err, ctx.Err()); err == nil {
				err = take(slice)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	latest, after, err := c.shorten(ctx, c.first, c.last, at)
	c.until = min(at, latest)
	c.end = latest
	early := latest > at && c.last < c.first
	for _, own := range f.at.checkpoints {
		c.checkpoints = append(c.checkpoints, storedCheckpoint{Checkpoint: own})
		early = early || after[own.Partition] != 0 && after[own.Partition] <= own.End
	}
	if err == nil && early {
		err = fmt.Errorf("%w: a follower has only the time since its last checkpoint: use an archive", ErrMoment)
	}
	if err == nil {
		err = checkEnd(at, latest)
	}
	if err == nil {
		err = f.cutFiles(ctx, &c)
	}
	return c, err
}

// frames is like archive.frames.
func (f *follower) frames(ctx context.Context, first, last msg.FrameNumber, take func(*host.Frame) error) error {
	for frame, err := range f.data.Log().Frames(first) {
		if err = cmp.Or(err, ctx.Err()); err != nil || frame.Number > last {
			return err
		}
		frame.Payload = bytes.Clone(frame.Payload)
		if err := take(&frame); err != nil {
			return err
		}
	}
	return nil
}
