package embedded

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// writeBytes is the part of a checkpoint, or of the zeros in a spare file, that is
// written and synced at once. A sync of the log also waits for unsynced pages of other
// files. With parts of 1 MiB, the slowest appends beside a checkpoint took 80 ms; with
// 128 KiB, they took 6 to 20 ms, and the checkpoint was written at the same speed
// (BenchmarkAppendBesideCheckpoint).
const writeBytes = 128 << 10

// snapshots implements host.Snapshots with a file for each checkpoint.
type snapshots struct {
	config *Config

	mu       sync.Mutex
	current  manifest
	sequence uint64              // of the next file
	garbage  map[string]struct{} // files to remove after the next manifest is durable
	retired  bool                // the manifest is that of Files
	closed   bool
}

var _ host.Snapshots = (*snapshots)(nil)

// openSnapshots reads the manifest and removes the checkpoints and files that it does not name.
func openSnapshots(config *Config) (*snapshots, fileManifest, error) {
	found, err := readManifest(config)
	if errors.Is(err, fs.ErrNotExist) {
		err = missingFile(found.name, "every data directory has one")
	}
	if err != nil {
		return nil, fileManifest{}, err
	}
	s := &snapshots{config: config, current: found.checkpoints, sequence: 1, garbage: make(map[string]struct{}), retired: found.files.exists()}
	// The name of this manifest may not be durable yet. If it were lost after
	// removeUnnamed, the older manifest would name missing files.
	if _, err := replaceFile(config.FS, found.name, found.text); err != nil {
		return nil, fileManifest{}, err
	}
	return s, found.files, s.removeUnnamed(filepath.Dir(found.name), found.files.files)
}

// removeUnnamed removes the checkpoints and files that are not current. If a current file is
// missing, it removes nothing, because the manifest may be older than the files.
func (s *snapshots) removeUnnamed(directory string, files []storedFile) error {
	named := make(map[string]bool, len(s.current))
	for p, c := range s.current {
		named[checkpointName(s.config.Dir, p, c.sequence)] = true
		s.sequence = max(s.sequence, c.sequence+1)
	}
	names, err := s.config.FS.ReadDir(directory)
	if err != nil {
		return err
	}
	for _, stored := range files {
		path := fileName(s.config.Dir, stored.ID)
		if _, ok := slices.BinarySearch(names, filepath.Base(path)); !ok {
			return missingFile(path, "the manifest names it")
		}
		named[path] = true
	}
	for _, name := range names {
		path := filepath.Join(directory, name)
		if named[path] || !isCheckpoint(name) && filepath.Ext(name) != newSuffix {
			continue
		}
		if err := s.config.FS.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

// errRetired is the error of Snapshots after the first manifest of Files.
var errRetired = fmt.Errorf("%w: the state is in files, not in checkpoints: the host needs the method Files", host.ErrIncompatible)

// retire ends the use of checkpoints, and returns their files. The caller holds the lock.
func (s *snapshots) retire() (garbage []string) {
	s.retired = true
	return s.replace(nil)
}

// replace makes the checkpoints of a durable manifest current, and returns the files that are not
// needed any more. The caller holds the lock.
func (s *snapshots) replace(next manifest) (garbage []string) {
	for p, c := range s.current {
		if next[p].sequence != c.sequence {
			s.garbage[checkpointName(s.config.Dir, p, c.sequence)] = struct{}{}
		}
	}
	s.current = next
	garbage = slices.Sorted(maps.Keys(s.garbage))
	clear(s.garbage)
	return garbage
}

// Current implements host.Snapshots.
func (s *snapshots) Current() ([]host.Checkpoint, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.retired {
		return nil, errRetired
	}
	list := make([]host.Checkpoint, 0, len(s.current))
	for _, c := range s.current.sorted() {
		list = append(list, c.Checkpoint)
	}
	return list, nil
}

// Slices implements host.Snapshots.
func (s *snapshots) Slices(c host.Checkpoint) iter.Seq2[[]byte, error] {
	s.mu.Lock()
	current, ok := s.current[c.Partition]
	s.mu.Unlock()
	return func(yield func([]byte, error) bool) {
		if !ok || current.Checkpoint != c {
			yield(nil, fmt.Errorf("read checkpoint of partition %d: it is not current", c.Partition))
			return
		}
		readSlices(s.config.FS, s.config.Dir, current, yield)
	}
}

// readSlices yields the slices in the file of a checkpoint.
func readSlices(files FS, directory string, c published, yield func([]byte, error) bool) {
	r, err := openCheckpoint(files, checkpointName(directory, c.Partition, c.sequence), c.Partition, c.sequence)
	if err != nil {
		yield(nil, err)
		return
	}
	defer r.close()
	for {
		slice, err := r.next(c.checkpointFile)
		if errors.Is(err, io.EOF) {
			return
		}
		if !yield(slice, err) || err != nil {
			return
		}
	}
}

// Create implements host.Snapshots.
func (s *snapshots) Create(p msg.Partition) (host.SnapshotWriter, error) {
	s.mu.Lock()
	sequence, closed := s.sequence, s.closed
	s.sequence++
	s.mu.Unlock()
	if closed {
		return nil, fmt.Errorf("create checkpoint of partition %d: %w", p, fs.ErrClosed)
	}
	name := checkpointName(s.config.Dir, p, sequence)
	f, err := s.config.FS.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, fmt.Errorf("create checkpoint of partition %d: %w", p, err)
	}
	header := checkpointHeader(p, sequence)
	w := &snapshotWriter{owner: s, file: f, name: name, partition: p, buffer: header}
	w.sequence = sequence
	w.checksum = firstSum(header)
	return w, nil
}

// Publish implements host.Snapshots. It replaces the manifest.
func (s *snapshots) Publish(list []host.Published) error {
	garbage, err := s.publish(list)
	for _, name := range garbage {
		removeInSteps(s.config.FS, name)
	}
	return err
}

// publish replaces the manifest and returns the files that are not needed any more.
func (s *snapshots) publish(list []host.Published) (garbage []string, err error) {
	if invariant.Mutated(invariant.PublishOneByOne) && len(list) > 1 {
		return nil, errors.Join(s.Publish(list[:1]), s.Publish(list[1:]))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, fmt.Errorf("publish checkpoints: %w", fs.ErrClosed)
	}
	if s.retired {
		return nil, fmt.Errorf("publish checkpoints: %w", errRetired)
	}
	next, err := s.next(list)
	if err != nil {
		return nil, err
	}
	for _, p := range list {
		if w, ok := p.Writer.(*snapshotWriter); ok {
			w.published = true
		}
	}
	name := filepath.Join(s.config.Dir, checkpointDirectory, manifestName)
	if renamed, err := replaceFile(s.config.FS, name, next.encode()); err != nil {
		s.unpublish(list, renamed)
		return nil, fmt.Errorf("publish %d checkpoints: %w", len(list), err)
	}
	return s.replace(next), nil
}

// next returns the current manifest with the changes of a list.
func (s *snapshots) next(list []host.Published) (manifest, error) {
	next := maps.Clone(s.current)
	seen := make(map[msg.Partition]bool, len(list))
	for _, p := range list {
		entry, err := s.entry(p)
		if err == nil && seen[p.Checkpoint.Partition] {
			err = errors.New("it is in the list twice")
		}
		if err != nil {
			return nil, fmt.Errorf("publish checkpoint of partition %d: %w", p.Checkpoint.Partition, err)
		}
		seen[p.Checkpoint.Partition] = true
		next[p.Checkpoint.Partition] = entry
	}
	return next, nil
}

// entry returns the line of the manifest for an element of a list.
func (s *snapshots) entry(p host.Published) (published, error) {
	entry := published{Checkpoint: p.Checkpoint}
	if p.Writer == nil {
		old, ok := s.current[p.Checkpoint.Partition]
		if !ok {
			return published{}, errors.New("it has no writer, and the partition has no current checkpoint")
		}
		entry.checkpointFile, entry.Bytes = old.checkpointFile, old.Bytes
		return entry, nil
	}
	w, ok := p.Writer.(*snapshotWriter)
	switch {
	case !ok || w.owner != s:
		return published{}, fmt.Errorf("its writer (%T) belongs to another host", p.Writer)
	case w.partition != p.Checkpoint.Partition:
		return published{}, fmt.Errorf("its writer was created for partition %d", w.partition)
	case w.published:
		return published{}, errors.New("its writer is published already")
	case !w.synced:
		return published{}, errors.New("its writer is not synced")
	}
	entry.checkpointFile, entry.Bytes = w.checkpointFile, w.bytes
	return entry, nil
}

// unpublish undoes the effects of a failed publication. If the new manifest may have been
// renamed, a restart may find it; its files then stay until the next manifest is durable.
func (s *snapshots) unpublish(list []host.Published, renamed bool) {
	for _, p := range list {
		w, ok := p.Writer.(*snapshotWriter)
		if !ok {
			continue
		}
		if renamed {
			s.garbage[w.name] = struct{}{}
		} else {
			w.published = false
		}
	}
}

// newestFrame returns the highest Frame of the current checkpoints; 0 if there is none.
func (s *snapshots) newestFrame() (number msg.FrameNumber) {
	for _, c := range s.current {
		number = max(number, c.Frame)
	}
	return number
}

// bytes returns the size of the current checkpoints.
func (s *snapshots) bytes() (total int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.current {
		total += c.Bytes
	}
	return total
}

// close makes later calls of Create and Publish fail.
func (s *snapshots) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}

// snapshotWriter writes one checkpoint file.
type snapshotWriter struct {
	owner     *snapshots
	file      File
	name      string
	partition msg.Partition
	checkpointFile

	buffer []byte // not written yet
	offset int64  // of buffer in the file
	bytes  int64  // of all slices
	err    error  // of the first failure
	synced bool
	closed bool

	published bool // guarded by owner.mu
}

// Write implements host.SnapshotWriter.
func (w *snapshotWriter) Write(slice []byte) error {
	if w.closed {
		return fmt.Errorf("write checkpoint of partition %d: it is synced or aborted", w.partition)
	}
	if len(slice) > sliceBytesMax {
		return fmt.Errorf("write checkpoint of partition %d: a slice has %d bytes, want at most %d", w.partition, len(slice), sliceBytesMax)
	}
	w.checksum = sliceSum(w.checksum, slice)
	w.buffer = appendSliceHeader(w.buffer, len(slice), w.checksum)
	w.buffer = append(w.buffer, slice...)
	w.slices++
	w.bytes += int64(len(slice))
	if len(w.buffer) < writeBytes {
		return w.err
	}
	return w.flush()
}

// flush writes and syncs the buffer in parts of writeBytes. It leaves the room that the
// next start needs.
func (w *snapshotWriter) flush() error {
	if err := checkLeaves(w.owner.config, len(w.buffer), w.owner.config.startBytes()); err != nil {
		w.err = err
	}
	if w.err == nil {
		w.err = writeInSteps(w.file, w.buffer, w.offset)
	}
	w.offset += int64(len(w.buffer))
	w.buffer = w.buffer[:0]
	if w.err != nil {
		return fmt.Errorf("write checkpoint of partition %d: %w", w.partition, w.err)
	}
	return nil
}

// checkLeaves returns an error if writing the bytes would take the room that the next start needs.
func checkLeaves(config *Config, bytes int, start int64) error {
	if free, err := config.FS.Free(filepath.Join(config.Dir, checkpointDirectory)); err == nil && free-int64(bytes) < start {
		return fmt.Errorf("%w: %d bytes are free, the next start needs %d of them: make room on the disk", syscall.ENOSPC, free, start)
	}
	return nil
}

// writeInSteps writes and syncs bytes in parts of writeBytes.
func writeInSteps(file File, b []byte, offset int64) error {
	for part := range slices.Chunk(b, writeBytes) {
		if _, err := file.WriteAt(part, offset); err != nil {
			return err
		}
		if err := file.Datasync(); err != nil {
			return err
		}
		offset += int64(len(part))
	}
	return nil
}

// Sync implements host.SnapshotWriter.
func (w *snapshotWriter) Sync() error {
	if w.closed {
		return fmt.Errorf("sync checkpoint of partition %d: it is synced or aborted", w.partition)
	}
	end, sum := checkpointEnd(w.checksum, w.slices, w.bytes)
	w.checksum = sum
	w.buffer = append(w.buffer, end...)
	if err := w.flush(); err != nil {
		return err
	}
	if w.err == nil {
		w.err = w.owner.config.FS.SyncDir(filepath.Dir(w.name))
	}
	w.closed = true
	w.err = errors.Join(w.err, w.file.Close())
	if w.err != nil {
		return fmt.Errorf("sync checkpoint of partition %d: %w", w.partition, w.err)
	}
	w.synced = true
	return nil
}

// Abort implements host.SnapshotWriter.
func (w *snapshotWriter) Abort() {
	w.owner.mu.Lock()
	published, closed := w.published, w.owner.closed
	w.owner.mu.Unlock()
	if !w.closed {
		w.closed = true
		_ = w.file.Close()
	}
	w.synced = false
	if !published && !closed {
		// If this fails, the next start removes the file.
		_ = w.owner.config.FS.Remove(w.name)
	}
}
