package embedded

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// Host is an open data directory.
type Host struct {
	config    Config
	lock      io.Closer
	format    format
	log       *log
	snapshots *snapshots
	files     *files
	marks     Mapping
	recovered Recovered
	closed    bool
}

var _ host.Host = (*Host)(nil)

// Recovered describes the state in which Open found the directory.
type Recovered struct {
	// New reports whether Open created the directory.
	New bool
	// Sealed reports whether the last process sealed the log or wrote nothing.
	Sealed bool
	// CutFile and CutOffset are the place where a torn frame was cut off, and
	// CutReason describes what was wrong with it. They are zero if there was none.
	CutFile   string
	CutOffset int64
	CutReason error
	// Complete reports whether the log is known to have every acknowledged frame. It
	// is false if the machine was restarted since, or if the directory is a copy. In
	// both cases, damage to the last written page looks like an interrupted write.
	Complete bool
	// Lost is the range of missing frames that Config.AcceptLoss allowed.
	Lost host.Loss
	// Segments is the number of log files.
	Segments int
}

// Open opens a data directory, and creates it if it does not exist. It reads the last
// segment of the log. When it returns, all frames that Log.Frames yields are durable.
//
// Errors: host.ErrInUse if another process has opened the directory;
// host.ErrIncompatible if its identity or format is another, or see [CheckPlace]; host.ErrCorrupt with file
// and offset if it is damaged, as a *host.LossError if the damage is at the end of the
// log; host.ErrFull if the disk is full; fs.ErrPermission.
func Open(config Config) (*Host, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("open data directory: %w", err)
	}
	if config.FS == nil { // another file system has no place among the machine's directories
		if err := CheckPlace(config.Dir); err != nil {
			return nil, fmt.Errorf("open data directory: %w", err)
		}
	}
	return opened(&Host{config: config.withDefaults()})
}

// opened opens a host and returns it.
func opened(h *Host) (*Host, error) {
	if err := h.open(); err != nil {
		h.closeParts()
		return nil, fmt.Errorf("open data directory %s: %w", h.config.Dir, withRemedy(err))
	}
	return h, nil
}

// open performs the steps of Open.
func (h *Host) open() error {
	files, directory := h.config.FS, h.config.Dir
	if err := files.MkdirAll(directory); err != nil {
		return err
	}
	var err error
	if h.lock == nil { // a Site has it already
		if h.lock, err = lockDirectory(&h.config); err != nil {
			return err
		}
	}
	found, err := h.readFormat(formatName)
	h.recovered.New = errors.Is(err, fs.ErrNotExist)
	switch {
	case h.recovered.New:
		if err = checkEmpty(&h.config); err == nil {
			err = h.createLayout()
		}
	case err == nil:
		err = h.checkExisting(found)
	}
	if err != nil {
		return err
	}
	if err := h.openParts(); err != nil {
		return err
	}
	if !h.recovered.New {
		return nil
	}
	return writeFormat(files, directory, h.config.Identity, readerVersion)
}

// readFormat returns the identity in a file of formatText. The host then has its reader in that file,
// also if it does not exist yet.
func (h *Host) readFormat(name string) (host.Identity, error) {
	identity, reader, err := readFormatFile(h.config.FS, filepath.Join(h.config.Dir, name))
	h.format.config, h.format.name = &h.config, name
	h.format.reader.Store(int64(reader))
	return identity, err
}

// writeFormat writes FORMAT. It is written last: if it exists, the directory is complete.
func writeFormat(files FS, directory string, identity host.Identity, reader int) error {
	if _, err := replaceFile(files, filepath.Join(directory, formatName), formatText(identity, reader)); err != nil {
		return err
	}
	return files.SyncDir(filepath.Dir(directory))
}

// checkExisting compares the identity of an existing directory with the configuration
// and makes the names in it durable: an interrupted first start may have left them only
// in the cache.
func (h *Host) checkExisting(found host.Identity) error {
	directory := h.config.Dir
	if err := checkIdentity(directory, found, h.config.Identity); err != nil {
		return err
	}
	return errors.Join(h.config.FS.SyncDir(directory), h.config.FS.SyncDir(filepath.Dir(directory)))
}

// createLayout creates the directories and the manifest of a new data directory.
func (h *Host) createLayout() error {
	files, directory := h.config.FS, h.config.Dir
	for _, name := range []string{logDirectory, checkpointDirectory} {
		if err := files.MkdirAll(filepath.Join(directory, name)); err != nil {
			return err
		}
	}
	if _, err := replaceFile(files, filepath.Join(directory, checkpointDirectory, manifestName), manifest{}.encode()); err != nil {
		return err
	}
	return files.SyncDir(directory)
}

// openParts opens the log, the checkpoints and the marks.
func (h *Host) openParts() error {
	segments, err := readSegmentHeaders(h.config.FS, h.config.Dir)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(segments) == 0 && !h.recovered.New {
		return missingLog(h.config.Dir)
	}
	if err == nil {
		err = syncTail(&h.config, segments)
	}
	if err != nil {
		return err
	}
	var current fileManifest
	if h.snapshots, current, err = openSnapshots(&h.config); err != nil {
		return err
	}
	h.files = newFiles(h, current)
	spares, err := openSpares(&h.config, h.files.reserve)
	if err != nil {
		return err
	}
	h.files.spares = spares
	if h.marks, err = openMarks(h.config.FS, h.config.Dir); err != nil {
		return err
	}
	known, err := notesOf(&h.config)
	if err != nil {
		return err
	}
	needed := max(h.snapshots.newestFrame(), current.newestFrame())
	if h.log, err = recoverLog(&h.config, spares, segments, known, needed, &h.recovered); err != nil {
		return err
	}
	h.log.files = h.files
	return h.startNotes()
}

// startNotes makes the log note the newest durable frame. It replaces the notes of the
// last process on the disk before the next frame is written, because they may say that
// no frame follows.
func (h *Host) startNotes() error {
	file, err := h.config.FS.Serial(filepath.Join(h.config.Dir, marksName))
	if err != nil {
		return err
	}
	h.log.notes = newNotes(h.marks.Bytes()[marksBytes-notesBytes:], file, h.config.FS.Boot(), h.log.lastNumber)
	return h.marks.Sync()
}

// closeParts closes the parts that a failed open has opened.
func (h *Host) closeParts() {
	if h.marks != nil {
		_ = h.marks.Close()
	}
	if h.log != nil {
		h.log.abandon()
	}
	if h.lock != nil {
		_ = h.lock.Close()
	}
}

// lockRetry is the time between two attempts to lock a directory.
const lockRetry = 20 * time.Millisecond

// lockDirectory locks the directory. It waits up to Config.LockWait for another
// process to close it.
func lockDirectory(config *Config) (io.Closer, error) {
	name := filepath.Join(config.Dir, lockName)
	deadline := time.Now().Add(config.LockWait)
	for {
		lock, err := config.FS.Lock(name)
		if !errors.Is(err, host.ErrInUse) {
			return lock, err
		}
		if config.LockWait < 0 {
			return nil, err
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("%w: waited %v: stop that process or choose another directory", err, config.LockWait)
		}
		time.Sleep(lockRetry)
	}
}

// withRemedy adds to an error of the system what the operator can do.
func withRemedy(err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: let the user that runs this program read and write the directory and all files in it", err)
	case isNoSpace(err) && !errors.Is(err, host.ErrFull):
		return fmt.Errorf("%w: %w: make room on the disk", host.ErrFull, err)
	}
	return err
}

// Capabilities implements host.Host.
func (h *Host) Capabilities() host.Capabilities {
	return host.Capabilities{Name: hostName, Disk: true, Durable: true, FrameBytesMax: h.config.FrameBytesMax, Format: &h.format}
}

// Identity implements host.Host.
func (h *Host) Identity() host.Identity { return h.config.Identity }

// Log implements host.Host.
func (h *Host) Log() host.Log { return h.log }

// Snapshots implements host.Host.
func (h *Host) Snapshots() host.Snapshots { return h.snapshots }

// Marks implements host.Host. The memory is a mapped file of 64 KiB, without the notes
// of the log at its end.
func (h *Host) Marks() []byte { return callerMarks(h.marks) }

// Recovered returns the state in which Open found the directory.
func (h *Host) Recovered() Recovered { return h.recovered }

// Close seals the log, waits for background work, zeroes the marks and unlocks the
// directory. No other method may run during Close or after it. Later calls of Close do
// nothing.
func (h *Host) Close() error {
	if h.closed {
		return nil
	}
	h.closed = true
	h.format.close()
	err := h.log.close()
	h.log.notes.close(h.log.lastNumber)
	h.snapshots.close()
	h.files.close()
	err = errors.Join(err, closeMarks(h.marks), h.lock.Close())
	if err != nil {
		return fmt.Errorf("close data directory %s: %w", h.config.Dir, err)
	}
	return nil
}
