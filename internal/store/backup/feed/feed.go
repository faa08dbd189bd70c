// Package feed is the server's side of backups. It sends the frames, checkpoints and files of a running
// node, and keeps the log that the targets of backups have not copied yet.
//
// Invariants:
//
//  1. Only durable frames are sent. Status.Last covers all that was acknowledged before Status.Time.
//  2. The log is kept for a target only up to Config.LogBytesMax, only while the disk has room, and only until the
//     node releases it for an erasure.
//  3. Status.Known is true only if the last frame of the target is part of this history.
//  4. A target gets no data of a newer format than its request names.
//  5. Files are held for a target only while it reads them: a hold ends after holdIdleMax without a read.
//  6. Held data continues no target of another server.
//
// The package never makes Append wait, and writes no file before the first backup.
package feed

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Path is the root of the HTTP paths of a feed.
const Path = "/v1/backups"

// ErrNotOpen is the error of requests while no node runs.
var ErrNotOpen = msg.Errorf(msg.CodeUnavailable, "the server is starting or stopping: try again")

// Host is a host whose frames and checkpoints can be read while a node writes.
type Host interface {
	host.Host
	// LogBytes returns the size of the files that Trim(before) removes and Trim(from) keeps.
	LogBytes(from, before msg.FrameNumber) int64
}

// Config configures a Feed. All fields but Now and RefuseChange are required.
type Config struct {
	Host        Host
	Dir         string // for the file with the targets
	LogBytesMax int64  // kept for a target, beyond the log that the node needs
	Logger      *slog.Logger
	Now         func() time.Time // the clock of the records; default time.Now

	// RefuseChange returns msg.ErrNotActivated while the data is held, or why that is not known.
	RefuseChange func() *msg.Error
}

// Feed serves backups from one run of a node. It is safe for concurrent use.
type Feed struct {
	config   Config
	timeline string
	last     atomic.Uint64 // number of the last durable frame

	mu        sync.Mutex
	epoch     msg.Epoch       // 0 before the node has acquired the log, and after Close
	trimmed   msg.FrameNumber // the node needs no frame below it
	ready     Moment          // see Status.Ready
	shortages uint64          // of the log, at the last trim
	registry  registry
	saved     time.Time            // of registry
	changed   chan struct{}        // closed and replaced by each save
	holds     map[string]*hold     // by target
	followers map[string]*follower // by target; a part of registry.Targets
}

// Moment is a time, with the last frame that was durable then.
type Moment struct {
	Frame msg.FrameNumber
	Time  msg.Time
}

// Report is the progress of a target.
type Report struct {
	Target   string
	Timeline string // from which the target has copied last
	Last     msg.FrameNumber
	Until    msg.Time // the target has all that was acknowledged before; 0: unchanged
}

// Status describes the data of a server.
type Status struct {
	Timeline   string // random name of this run of the node
	Known      bool   // the timeline and frame of the report are part of this history
	Unproven   bool   `json:",omitempty"` // the target has never been complete in this history
	Partitions int
	Reader     int `json:",omitempty"` // of the data, see host.Format; 0 means 1
	Time       msg.Time
	Oldest     msg.FrameNumber // in the log
	Needed     msg.FrameNumber // recovery from the checkpoints reads no earlier frame
	Last       msg.FrameNumber
	Ready      Moment // the checkpoints have seen no later frame
	// Checkpoints are those of the manifest if Rows is set. An older follower asks for them and is
	// refused. Without them, it would trim its log.
	Checkpoints []host.Checkpoint
	Rows        bool      `json:",omitempty"` // the state is in the files of a manifest
	Earlier     []Earlier `json:",omitempty"` // oldest first; the server may not know all
}

// New returns a feed. It serves when a node has acquired the log of Feed.Host.
func New(c Config) *Feed {
	if c.Now == nil {
		c.Now = time.Now
	}
	return &Feed{config: c, timeline: NewID(), changed: make(chan struct{}), holds: map[string]*hold{}, followers: map[string]*follower{}}
}

// NewID returns a random name for a target or a timeline.
func NewID() string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// Host returns the host for the node.
func (f *Feed) Host() host.Host {
	return watchedHost{f.config.Host, &watchedLog{f.config.Host.Log(), f}}
}

// Recovered notes that the node has set the clock by its data, which it can do only after it has acquired the log.
func (f *Feed) Recovered() {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.config.Now().UTC()
	f.ready.Time = msg.TimeOf(now)
	for i := range f.registry.Targets { // a backup may have seen a wrong time that no record has
		t := &f.registry.Targets[i]
		if t.Until.After(now) {
			t.Until = now
		}
		if t.Seen.After(now) {
			t.Seen = now
			f.save() // or each start would make the backup new again
		}
	}
}

// Close saves the progress of the targets, ends their holds, and refuses later reports. It does not
// close the host.
func (f *Feed) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.epoch != 0 && len(f.registry.Targets) > 0 {
		f.save()
	}
	for target := range f.holds {
		f.endHold(target)
	}
	f.epoch = 0
}

// CheckTimeline returns an error unless this feed has the timeline.
func (f *Feed) CheckTimeline(timeline string) *msg.Error {
	if timeline != f.timeline {
		return msg.NotFound("the server has started again since timeline %.20q: register the target again", timeline)
	}
	return nil
}

// Register stores the report of a target, which may be new, and returns the status.
func (f *Feed) Register(r Report) (Status, *msg.Error) {
	if err := f.checkOriginal(r); err != nil {
		return Status{}, err
	}
	return f.report(r, true)
}

// checkOriginal refuses the target of another server while the data is held. The other one may still run, and the
// target would claim to have all of its work until now.
func (f *Feed) checkOriginal(r Report) *msg.Error {
	f.mu.Lock()
	isOwn := r.Timeline == "" || slices.ContainsFunc(f.registry.Timelines, func(t timeline) bool { return t.ID == r.Timeline })
	f.mu.Unlock()
	if isOwn || f.config.RefuseChange == nil {
		return nil
	}

	if err := f.config.RefuseChange(); err != nil {
		return msg.Errorf(msg.CodeUnavailable, "the target has the backups of another server: choose a new one for now; %s", err.Message)
	}
	return nil
}

// Poll is Register for a target that has registered in this timeline. It rarely writes to the disk.
func (f *Feed) Poll(r Report) (Status, *msg.Error) {
	if err := f.CheckTimeline(r.Timeline); err != nil {
		return Status{}, err
	}
	return f.report(r, false)
}

func (f *Feed) report(r Report, register bool) (Status, *msg.Error) {
	h, now := f.config.Host, f.config.Now()
	s := Status{Timeline: f.timeline, Partitions: h.Identity().Partitions, Time: msg.TimeOf(now)}
	epoch, refused := f.note(r, register, now, &s)
	if refused != nil {
		return s, refused
	}
	err := h.Log().Confirm(epoch) // a replica that no longer leads lacks acknowledged frames
	if err == nil {
		s.Checkpoints, s.Ready, err = f.checkpoints()
	}
	if files := host.FilesOf(h); files != nil && errors.Is(err, host.ErrIncompatible) {
		var m host.Manifest
		m, err = files.Manifest()
		s.Checkpoints, s.Ready, s.Rows = m.Checkpoints, f.readyAt(), true
	}
	if err != nil {
		return s, msg.Errorf(msg.CodeUnavailable, "%v", err)
	}
	f.noteFollower(r, register)
	s.Last = f.now().Frame
	if reader := host.ReaderOf(h); reader > 1 {
		s.Reader = reader
	}
	if len(s.Checkpoints) == s.Partitions {
		s.Needed = s.Last + 1
	}
	for _, c := range s.Checkpoints {
		s.Needed = min(s.Needed, c.Frame)
	}
	s.Needed = max(min(s.Needed, s.Last), 1)
	return s, nil
}

// checkpoints reads the moment after the list, so that a concurrent publication only makes it later.
func (f *Feed) checkpoints() ([]host.Checkpoint, Moment, error) {
	list, err := f.config.Host.Snapshots().Current()
	return list, f.readyAt(), err
}

func (f *Feed) readyAt() Moment {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ready
}

// notePublication is called before checkpoints or a manifest become current.
func (f *Feed) notePublication() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ready = f.now()
}

func (f *Feed) now() Moment {
	return Moment{msg.FrameNumber(f.last.Load()), msg.TimeOf(f.config.Now())}
}

type watchedHost struct {
	host.Host
	log *watchedLog
}

// Log implements host.Host.
func (h watchedHost) Log() host.Log { return h.log }

// Snapshots implements host.Host.
func (h watchedHost) Snapshots() host.Snapshots {
	return watchedSnapshots{h.Host.Snapshots(), h.log.feed}
}

type watchedLog struct {
	host.Log
	feed *Feed
}

// Acquire implements host.Log.
func (l *watchedLog) Acquire(ctx context.Context) (msg.Epoch, host.Frame, error) {
	epoch, last, err := l.Log.Acquire(ctx)
	if f := l.feed; err == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.last.Store(uint64(last.Number))
		f.epoch, f.ready = epoch, f.now()
		if err = f.load(last.Number); err != nil {
			f.epoch = 0 // a backup would replace the file
		}
	}
	return epoch, last, err
}

// AppendedHash implements host.HashingLog.
func (l *watchedLog) AppendedHash(f *host.Frame) host.FrameHash { return host.AppendedHash(l.Log, f) }

// Append implements host.Log.
func (l *watchedLog) Append(f *host.Frame) error {
	err := l.Log.Append(f)
	if err == nil {
		l.feed.last.Store(uint64(f.Number))
	}
	return err
}

// Trim implements host.Log.
func (l *watchedLog) Trim(before msg.FrameNumber) error { return l.Log.Trim(l.feed.keep(before)) }

type watchedSnapshots struct {
	host.Snapshots
	feed *Feed
}

// Publish implements host.Snapshots.
func (s watchedSnapshots) Publish(list []host.Published) error {
	s.feed.notePublication()
	return s.Snapshots.Publish(list)
}
