package bench

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// watchedHost counts and times the calls of a host.
type watchedHost struct {
	host.Host
	log   *watchedLog
	files *watchedFiles
}

// watch wraps a host that has files.
func watch(h host.Host) (*watchedHost, error) {
	w := &watchedHost{Host: h, log: &watchedLog{Log: h.Log()}, files: &watchedFiles{Files: host.FilesOf(h)}}
	m, err := w.files.Manifest()
	w.files.note(m)
	return w, err
}

var _ host.Host = (*watchedHost)(nil)

// Log implements host.Host.
func (h *watchedHost) Log() host.Log { return h.log }

// Files returns the files of the host; see host.FilesOf.
func (h *watchedHost) Files() host.Files { return h.files }

// meter counts and times the appends of a server or a cluster.
type meter interface {
	written() written
	takeTimes() histogram
}

// watchedLog counts and times appends.
type watchedLog struct {
	host.Log
	appending atomic.Bool
	mu        sync.Mutex
	total     written
	times     histogram
}

// noMeter is the meter of a log that another process has.
type noMeter struct{}

func (noMeter) written() written     { return written{} }
func (noMeter) takeTimes() histogram { return histogram{} }

// written is the amount of data in a log.
type written struct{ frames, records, bytes uint64 }

func (w written) minus(o written) written {
	if w.frames < o.frames || w.records < o.records || w.bytes < o.bytes {
		return w // a new leader of the replicas counts from zero
	}
	return written{w.frames - o.frames, w.records - o.records, w.bytes - o.bytes}
}

// AppendedHash implements host.HashingLog.
func (l *watchedLog) AppendedHash(f *host.Frame) host.FrameHash { return host.AppendedHash(l.Log, f) }

// Append implements host.Log.
func (l *watchedLog) Append(f *host.Frame) error {
	l.appending.Store(true)
	defer l.appending.Store(false)
	began := time.Now()
	err := l.Log.Append(f)
	took := time.Since(began)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total.frames++
	l.total.records += uint64(f.Count)
	l.total.bytes += uint64(len(f.Payload))
	l.times.add(took)
	return err
}

func (l *watchedLog) written() written {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// takeTimes returns the times of the appends since the last call.
func (l *watchedLog) takeTimes() (times histogram) {
	l.mu.Lock()
	defer l.mu.Unlock()
	times, l.times = l.times, histogram{}
	return times
}

// watchedFiles counts the bytes of files. A manifest counts as a checkpoint of each partition, which is in
// progress while a file is written.
type watchedFiles struct {
	host.Files
	writing     atomic.Int64 // files in progress
	checkpoints atomic.Int64
	written     atomic.Int64
	published   atomic.Int64 // of the files of the current manifest
}

// Create implements host.Files.
func (f *watchedFiles) Create(id host.FileID) (host.SnapshotWriter, error) {
	w, err := f.Files.Create(id)
	if err != nil {
		return nil, err
	}
	f.writing.Add(1)
	return &watchedFile{SnapshotWriter: w, files: f}, nil
}

// UnwrapReads lets a store read into its own buffers.
func (f *watchedFiles) UnwrapReads() host.Files { return f.Files }

// Publish implements host.Files.
func (f *watchedFiles) Publish(m host.Manifest) error {
	if err := f.Files.Publish(m); err != nil {
		return err
	}
	f.checkpoints.Add(int64(len(m.Checkpoints)))
	f.note(m)
	return nil
}

func (f *watchedFiles) note(m host.Manifest) {
	var bytes int64
	for _, file := range m.Files {
		bytes += file.Bytes
	}
	f.published.Store(bytes)
}

// watchedFile is a file in progress.
type watchedFile struct {
	host.SnapshotWriter
	files *watchedFiles
	ended bool
}

func (w *watchedFile) end() {
	if !w.ended {
		w.ended = true
		w.files.writing.Add(-1)
	}
}

// Abort implements host.SnapshotWriter.
func (w *watchedFile) Abort() {
	w.SnapshotWriter.Abort()
	w.end()
}

// Write implements host.SnapshotWriter.
func (w *watchedFile) Write(slice []byte) error {
	w.files.written.Add(int64(len(slice)))
	return w.SnapshotWriter.Write(slice)
}

// Sync implements host.SnapshotWriter.
func (w *watchedFile) Sync() error {
	defer w.end()
	return w.SnapshotWriter.Sync()
}
