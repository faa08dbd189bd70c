package embedded

import (
	"bytes"
	"cmp"
	"container/list"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// openFilesMax bounds the files that stay open between reads, each with an index of up to 8 KiB.
// They also take at most half of the descriptors that clients leave.
const openFilesMax = 512

// files implements host.Files. It shares the manifest file with snapshots.
type files struct {
	config    *Config
	format    *format
	snapshots *snapshots
	spares    *spares

	created atomic.Uint64 // number of the last temporary name
	total   atomic.Int64  // bytes of all files, also of incomplete ones

	naming  sync.Mutex     // held while a file is renamed or deleted, because its name may be used again
	running sync.WaitGroup // deletions; Add is called with mu held

	mu      sync.Mutex // never held during I/O
	current fileManifest
	known   map[host.FileID]*knownFile
	opened  list.List // of *knownFile, last read first
	checked time.Time // when room has set full
	full    error
	asked   bool // a shortage was counted since the last manifest
	closed  bool

	watch *readWatch // nil before WatchReads, which sets it with mu held
}

var _ host.Files = (*files)(nil)

// knownFile is a synced file. All fields but storedFile are guarded by files.mu.
type knownFile struct {
	storedFile
	named   bool // by the current manifest
	pending bool // named by another manifest that a restart may find
	removed bool // its writer does not need it
	trimmed bool // deleted in spite of holds
	holds   int

	reader *fileReader // nil: not open
	place  *list.Element
}

// newFiles returns the files that a manifest names.
func newFiles(h *Host, current fileManifest) *files {
	f := &files{config: &h.config, format: &h.format, snapshots: h.snapshots, current: current, known: map[host.FileID]*knownFile{}}
	for _, stored := range current.files {
		f.known[stored.ID] = &knownFile{storedFile: stored, named: true}
	}
	f.total.Store(current.filesBytes)
	return f
}

// Files returns the files of the host; see host.FilesOf. They work without Log.Acquire.
func (h *Host) Files() host.Files { return h.files }

func (f *files) checkOpen() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return fs.ErrClosed
	}
	return nil
}

// Create implements host.Files.
func (f *files) Create(id host.FileID) (host.SnapshotWriter, error) {
	w := &fileWriter{owner: f, name: fmt.Sprintf("%s.%d%s", fileName(f.config.Dir, id), f.created.Add(1), newSuffix)}
	w.stored.ID = id
	err := f.checkOpen()
	if err == nil {
		w.file, err = f.config.FS.OpenFile(w.name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	}
	if err != nil {
		return nil, fmt.Errorf("create file %v: %w", id, withRemedy(err))
	}
	return w, nil
}

// add gives a synced file its name. If the host has the file already, it keeps that one.
func (f *files) add(stored storedFile, temporary string) error {
	f.naming.Lock()
	defer f.naming.Unlock()

	if found, err := f.keep(stored); err != nil {
		return err
	} else if found {
		return f.config.FS.Remove(temporary)
	}
	if err := f.config.FS.Rename(temporary, fileName(f.config.Dir, stored.ID)); err != nil {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	k := cmp.Or(f.known[stored.ID], &knownFile{}) // a trimmed file keeps its holds
	k.storedFile = stored
	k.removed = false
	k.trimmed = false
	f.known[stored.ID] = k
	f.total.Add(stored.size)
	return nil
}

// keep reports whether the host has a file, and takes back its removal.
func (f *files) keep(stored storedFile) (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	k := f.known[stored.ID]
	switch {
	case f.closed:
		return false, fs.ErrClosed
	case k == nil || k.trimmed:
		return false, nil
	case k.Slices != stored.Slices || k.size != stored.size:
		return false, fmt.Errorf("it exists with other slices: %w", fs.ErrExist)
	}
	k.removed = false
	return true, nil
}

// Read implements host.Files.
func (f *files) Read(id host.FileID, first, count int) ([][]byte, error) {
	return f.ReadInto(nil, id, first, count)
}

// ReadInto is Read, but the slices lie in the buffer if they fit.
func (f *files) ReadInto(into []byte, id host.FileID, first, count int) (read [][]byte, err error) {
	r, err := f.reader(id)
	if err == nil {
		read, err = r.read(into, first, count)
		r.release()
	}
	if err != nil {
		err = fmt.Errorf("read %d slices from %d of file %v: %w", count, first, id, err)
		f.noteFailure(id, first, count, err)
		return nil, err
	}
	return read, nil
}

// reader returns the reader of a file, which the caller must release.
func (f *files) reader(id host.FileID) (*fileReader, error) {
	stored, r, err := f.lookUp(id)
	if err != nil || r != nil {
		return r, err
	}

	// The file is opened without the lock. So keep the reader only if the file is
	// still there, and no other call was quicker.
	r, err = openFile(f.config, stored)
	var evicted *fileReader
	f.mu.Lock()
	k, gone := f.find(id)
	if err == nil && gone == nil && k.reader == nil {
		r.users.Add(1)
		k.reader, k.place = r, f.opened.PushFront(k)
		if f.opened.Len() > min(openFilesMax, openfiles.Reserve()/2) {
			evicted = f.takeReader(f.opened.Back().Value.(*knownFile))
		}
	}
	f.mu.Unlock()

	if evicted != nil {
		evicted.release()
	}
	if err != nil {
		return nil, cmp.Or(gone, err) // its hold may have ended meanwhile
	}
	return r, nil
}

// lookUp describes a file. If the file is open, it also adds a user to its reader and returns that.
func (f *files) lookUp(id host.FileID) (storedFile, *fileReader, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	k, err := f.find(id)
	if err != nil {
		return storedFile{}, nil, err
	}
	if k.reader != nil {
		k.reader.users.Add(1)
		f.opened.MoveToFront(k.place)
	}
	return k.storedFile, k.reader, nil
}

// find returns a file that is on the disk. The caller holds the lock.
func (f *files) find(id host.FileID) (*knownFile, error) {
	k := f.known[id]
	switch {
	case f.closed:
		return nil, fs.ErrClosed
	case k == nil:
		return nil, fmt.Errorf("%s: %w: the file is not synced, or was removed", fileName(f.config.Dir, id), host.ErrCorrupt)
	case k.trimmed:
		return nil, fmt.Errorf("%w: the disk had no room to hold the file", host.ErrTrimmed)
	}
	return k, nil
}

// takeReader returns the reader of an open file for the caller to release. The caller holds the lock.
func (f *files) takeReader(k *knownFile) *fileReader {
	r := k.reader
	f.opened.Remove(k.place)
	k.reader, k.place = nil, nil
	return r
}

// Remove implements host.Files.
func (f *files) Remove(id host.FileID) {
	f.change(func(g *garbage) {
		if k := f.known[id]; k != nil {
			k.removed = true
			f.collect(g, k)
		}
	})
}

// Manifest implements host.Files.
func (f *files) Manifest() (host.Manifest, error) {
	f.mu.Lock()
	current := f.current
	f.mu.Unlock()
	return current.manifest(), f.checkOpen()
}

// Publish implements host.Files.
func (f *files) Publish(m host.Manifest) error {
	if reader := f.format.Reader(); m.IsZero() || reader < msg.FormatRows {
		return fmt.Errorf("publish a manifest of %d bytes for reader %d: %w", len(m.Bytes), reader, host.ErrIncompatible)
	}
	checkpoints, err := f.publish(m)
	if err != nil {
		return fmt.Errorf("publish a manifest: %w", withRemedy(err))
	}
	for _, name := range checkpoints {
		removeInSteps(f.config.FS, name)
	}
	_ = f.room() // ends the holds if the disk is nearly full
	return nil
}

// publish replaces the manifest file, and returns the files of the checkpoints that it has named.
func (f *files) publish(m host.Manifest) (checkpoints []string, err error) {
	f.snapshots.mu.Lock()
	defer f.snapshots.mu.Unlock()

	next, err := f.prepare(m)
	if err != nil {
		return nil, err
	}
	text := next.encode()
	next.textBytes = int64(len(text))
	if next.textBytes > manifestBytesMax {
		return nil, fmt.Errorf("it has %d bytes, want at most %d", len(text), manifestBytesMax)
	}

	// A power cut must not keep the name of the manifest and lose that of a file.
	directory := filepath.Join(f.config.Dir, checkpointDirectory)
	if err := f.config.FS.SyncDir(directory); err != nil {
		return nil, err
	}
	if _, err := replaceFile(f.config.FS, filepath.Join(directory, manifestName), text); err != nil {
		return nil, err
	}

	f.change(func(g *garbage) {
		f.current = next
		f.checked = time.Time{}
		f.asked = false
		for _, k := range f.known {
			k.named, k.pending = false, false
		}
		for _, stored := range next.files {
			if k := f.known[stored.ID]; k != nil {
				k.named = true
			}
		}
		f.collectAll(g)
	})
	return f.snapshots.retire(), nil
}

// prepare returns the content of the next manifest file, and keeps its files from now on.
func (f *files) prepare(m host.Manifest) (fileManifest, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return fileManifest{}, fs.ErrClosed
	}
	next := fileManifest{bytes: bytes.Clone(m.Bytes), checkpoints: slices.Clone(m.Checkpoints)}
	for _, named := range m.Files {
		k := f.known[named.ID]
		if k == nil || k.trimmed || k.Slices != named.Slices {
			return fileManifest{}, fmt.Errorf("file %v is not synced with %d slices", named.ID, named.Slices)
		}
		next.addFile(storedFile{named, k.size})
	}
	for _, named := range m.Files {
		f.known[named.ID].pending = true
	}
	return next, nil
}

// Hold implements host.Files.
func (f *files) Hold() (m host.Manifest, release func(), err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return m, nil, fmt.Errorf("hold the manifest: %w", fs.ErrClosed)
	}
	var held []*knownFile
	for _, stored := range f.current.files {
		if k := f.known[stored.ID]; k != nil {
			k.holds++
			held = append(held, k)
		}
	}
	return f.current.manifest(), func() {
		f.change(func(g *garbage) {
			for _, k := range held {
				k.holds--
				f.collect(g, k)
			}
			held = nil
		})
	}, nil
}

// forgetWriter deletes the files that the writer of an earlier epoch has not published. The next
// writer begins with the current manifest, so it needs all files of that.
func (f *files) forgetWriter() {
	f.change(func(g *garbage) {
		for _, k := range f.known {
			k.removed = !k.named
		}
		f.collectAll(g)
	})
}

// garbage lists the files to delete after a change, and their readers.
type garbage struct {
	ids     []host.FileID
	readers []*fileReader
	bytes   int64
}

// change calls a function with the lock, unless the host is closed. It then deletes the garbage in
// the background.
func (f *files) change(locked func(*garbage)) {
	var g garbage
	f.mu.Lock()
	if !f.closed {
		locked(&g)
	}
	if len(g.ids) == 0 {
		f.mu.Unlock()
		return
	}
	f.running.Add(1)
	f.mu.Unlock()

	// Delete in a fixed order, so that the simulator can repeat a seed.
	slices.SortFunc(g.ids, func(a, b host.FileID) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), bytes.Compare(a.Random[:], b.Random[:]))
	})
	f.config.Background(func() {
		defer f.running.Done()
		for _, r := range g.readers {
			r.release()
		}
		for _, id := range g.ids {
			f.unlink(id)
		}
		f.total.Add(-g.bytes) // only now, or room would miss these bytes
	})
}

// unlink deletes a file, unless it was created again. It does not truncate the file first, which
// would change it for links and for running reads.
func (f *files) unlink(id host.FileID) {
	f.naming.Lock()
	defer f.naming.Unlock()
	f.mu.Lock()
	k := f.known[id]
	again := k != nil && !k.trimmed
	f.mu.Unlock()
	if !again {
		_ = f.config.FS.Remove(fileName(f.config.Dir, id)) // if this fails, the next start removes the file
	}
}

// isObsolete reports whether only holds may keep the file.
func (k *knownFile) isObsolete() bool {
	return k.removed && ((!k.named && !k.pending) || invariant.Mutated(invariant.RemoveNamedFile))
}

// collect forgets a file if nothing keeps it. The caller holds the lock.
func (f *files) collect(g *garbage, k *knownFile) {
	if k.isObsolete() && k.holds == 0 {
		f.discard(g, k)
		delete(f.known, k.ID)
	}
}

func (f *files) collectAll(g *garbage) {
	for _, k := range f.known {
		f.collect(g, k)
	}
}

// discard adds a file to the garbage once. The caller holds the lock.
func (f *files) discard(g *garbage, k *knownFile) {
	if k.trimmed {
		return
	}
	k.trimmed = true
	g.bytes += k.size
	g.ids = append(g.ids, k.ID)
	if k.reader != nil {
		g.readers = append(g.readers, f.takeReader(k))
	}
}

// close waits for deletions, closes the readers, and makes later calls fail.
func (f *files) close() {
	var readers []*fileReader
	f.mu.Lock()
	f.closed = true
	for f.opened.Len() > 0 {
		readers = append(readers, f.takeReader(f.opened.Back().Value.(*knownFile)))
	}
	f.mu.Unlock()
	f.watch.close()
	f.running.Wait()
	for _, r := range readers {
		r.release()
	}
}
