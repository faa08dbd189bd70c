package embedded

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// log implements host.Log with segment files.
//
// The fields above mu belong to the goroutine that appends.
type log struct {
	config *Config
	spares *spares
	files  *files

	file     File    // of the last segment
	offset   int64   // of the next item in file
	buffer   []byte  // for the next write
	hash     hashing // of the last frame
	unsealed bool    // a frame was appended after the last seal
	acquired bool    // Acquire was called
	notes    *notes  // of the newest durable frame

	mu         sync.Mutex
	segments   []segment  // oldest first; the log appends to the last
	bookmarks  []bookmark // oldest first
	lastNumber msg.FrameNumber
	epoch      msg.Epoch // newest
	poison     error     // returned by all methods after a failed write or close
	trimBefore msg.FrameNumber
	leaving    *leaving       // nil: no trimmed segment waits for a sync
	trimFailed bool           // the last step of a trim has failed
	tidying    bool           // tidy runs in the background
	idle       bool           // no frame was appended after the last call of Seal
	running    sync.WaitGroup // background work; Add is called with mu held

	purgeBefore atomic.Uint64 // of the last call of Purge
	starting    atomic.Bool   // a spare file is becoming a segment
}

var (
	_ host.Log        = (*log)(nil)
	_ host.HashingLog = (*log)(nil)
)

// bufferBytes is the largest payload that is copied after its header, so that the frame
// takes one write. To copy a larger payload takes longer than a second write.
const bufferBytes = 1 << 20

// hashAside is the smallest payload that is hashed in a goroutine of its own. A smaller one
// is hashed when its hash is needed, which costs less than waking a thread.
const hashAside = 32 << 10

// Acquire implements host.Log. The header of the first segment already contains the
// first epoch; for each later epoch, Acquire writes a seal.
func (l *log) Acquire(ctx context.Context) (msg.Epoch, host.Frame, error) {
	if err := ctx.Err(); err != nil {
		return 0, host.Frame{}, fmt.Errorf("acquire log: %w", err)
	}
	l.mu.Lock()
	epoch, err := l.epoch, l.poison
	l.mu.Unlock()
	if err != nil {
		return 0, host.Frame{}, err
	}
	if l.acquired {
		epoch++
		if err := l.writeSeal(epoch); err != nil {
			return 0, host.Frame{}, err
		}
		l.mu.Lock()
		l.epoch = epoch
		l.mu.Unlock()
	}
	l.acquired = true
	l.files.forgetWriter()
	last, err := l.readLast()
	return epoch, last, err
}

// readLast reads the last frame from the disk.
func (l *log) readLast() (host.Frame, error) {
	l.mu.Lock()
	number := l.lastNumber
	l.mu.Unlock()
	if number == 0 {
		return host.Frame{}, nil
	}
	for f, err := range l.Frames(number) {
		if err != nil {
			return host.Frame{}, err
		}
		f.Payload = append([]byte(nil), f.Payload...)
		return f, nil
	}
	return host.Frame{}, fmt.Errorf("read frame %d: %w: the frame is missing: %s", number, host.ErrCorrupt, restore)
}

// Oldest implements host.Log. It returns the first frame of the oldest segment.
func (l *log) Oldest() msg.FrameNumber {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.segments[0].first
}

// Append implements host.Log. It writes the frame after the last one, or to a new
// segment if the current one has no room, and syncs the file.
func (l *log) Append(f *host.Frame) error {
	current, err := l.checkNext(f)
	if err != nil {
		return err
	}
	bytes := int64(itemHeaderBytes + len(f.Payload))
	l.reserveNext(&current, bytes)
	if len(f.Payload) > bufferBytes {
		l.hash.start(*f) // beside the sync
	}
	at := l.offset
	if l.offset+bytes+itemHeaderBytes <= current.bytes && !l.mustLeave(&current, f) && !invariant.Sometimes(invariant.RollEarly) {
		err = l.write(f, &current)
	} else {
		at, err = pageBytes, l.rollSegment(f, &current)
	}
	if len(f.Payload) > bufferBytes {
		l.hash.wait() // the payload is the caller's again
	}
	if err != nil {
		return l.poisoned(fmt.Errorf("append frame %d: %w", f.Number, err))
	}
	if !invariant.Mutated(invariant.SkipNotes) {
		l.notes.write(f.Number)
	}
	if len(f.Payload) <= bufferBytes {
		copied := *f
		copied.Payload = l.buffer[len(l.buffer)-len(f.Payload):]
		l.hash.start(copied)
	}
	l.appended(f.Number, at+bytes)
	return nil
}

// AppendedHash implements host.HashingLog.
func (l *log) AppendedHash(*host.Frame) host.FrameHash { return l.hash.wait() }

// appended makes the durable frames up to a number visible. They end at an offset.
func (l *log) appended(number msg.FrameNumber, end int64) {
	l.unsealed, l.offset = true, end
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastNumber, l.idle = number, false
	last := &l.segments[len(l.segments)-1]
	last.end, last.last = end, number
}

// checkNext returns the current segment, and an error unless f is the next frame of the
// newest epoch.
func (l *log) checkNext(f *host.Frame) (segment, error) {
	last := l.hash.wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	current := l.segments[len(l.segments)-1]
	switch {
	case l.poison != nil:
		return current, l.poison
	case f.Epoch < l.epoch && !invariant.Mutated(invariant.AcceptOldEpoch):
		return current, fmt.Errorf("append frame %d: %w: its epoch is %d, the newest is %d", f.Number, host.ErrFenced, f.Epoch, l.epoch)
	case f.Epoch > l.epoch || !l.acquired:
		return current, fmt.Errorf("append frame %d: %w: epoch %d was never acquired", f.Number, host.ErrConflict, f.Epoch)
	case f.Group != logGroup:
		return current, fmt.Errorf("append frame %d: %w: log group is %d, want %d", f.Number, host.ErrConflict, f.Group, logGroup)
	case f.Number != l.lastNumber+1:
		return current, fmt.Errorf("append frame %d: %w: want frame %d", f.Number, host.ErrConflict, l.lastNumber+1)
	case f.Previous != last:
		return current, fmt.Errorf("append frame %d: %w: previous hash is %x, want %x", f.Number, host.ErrConflict, f.Previous, last)
	case len(f.Payload) > l.config.FrameBytesMax:
		return current, fmt.Errorf("append frame %d: payload has %d bytes, want at most %d", f.Number, len(f.Payload), l.config.FrameBytesMax)
	}
	return current, nil
}

// reserveNext waits until the room for the next segment is reserved, if this append
// fills more than half of the current one. If there is no room, Room returns an error,
// and the other half is left for work in progress.
func (l *log) reserveNext(current *segment, bytes int64) {
	if l.offset+bytes > current.bytes/2 {
		l.spares.secure()
	}
}

// write writes the frame to the current segment and syncs the file.
func (l *log) write(f *host.Frame, current *segment) error {
	l.buffer = appendFrameHeader(l.buffer[:0], f, saltSum(current.salt))
	if err := writeFrame(l.file, l.offset, &l.buffer, f.Payload); err != nil {
		return err
	}
	return l.file.Datasync()
}

// writeFrame writes the buffer and, after it, the payload.
func writeFrame(file File, at int64, buffer *[]byte, payload []byte) error {
	if len(payload) <= bufferBytes {
		*buffer = append(*buffer, payload...)
		payload = nil
	}
	if _, err := file.WriteAt(*buffer, at); err != nil {
		return err
	}
	if len(payload) == 0 {
		return nil
	}
	_, err := file.WriteAt(payload, at+int64(len(*buffer)))
	return err
}

// rollSegment starts the next segment with the frame.
func (l *log) rollSegment(f *host.Frame, current *segment) error {
	return l.nextSegment(segmentHeader{
		number: current.number + 1, epoch: l.newestEpoch(), first: f.Number,
		previous: f.Previous, previousEnd: l.offset,
	}, f, l.config.spareBytes(current.bytes))
}

// newestEpoch returns the newest epoch.
func (l *log) newestEpoch() msg.Epoch {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epoch
}

// nextSegment starts a segment in a spare file. If there is none, it creates a file of
// the size.
func (l *log) nextSegment(header segmentHeader, f *host.Frame, bytes int64) error {
	l.starting.Store(true)
	defer l.starting.Store(false)
	s, err := l.spares.takeFile(bytes)
	if err != nil {
		return err
	}
	return l.startSegment(header, f, s)
}

// startSegment makes a new segment the current one. The file is renamed after its header
// and its first frame, if there is one, are durable; so every segment begins with valid
// bytes.
func (l *log) startSegment(header segmentHeader, f *host.Frame, s spare) error {
	file, begun, err := writeSegment(l.config, s, &l.buffer, header, f)
	if err != nil {
		return err
	}
	l.mu.Lock()
	var old segment
	if n := len(l.segments); n > 0 && l.segments[n-1].number < begun.number {
		old = l.segments[n-1]
	} else if n > 0 {
		l.segments = l.segments[:n-1] // the new one has replaced it
	}
	l.segments = append(l.segments, begun)
	l.mu.Unlock()
	if old.number > 0 {
		l.markEnd(&old, &begun)
	}
	l.file, l.offset = file, begun.end
	if l.isPurged(&old) { // it was not full, so the segments need not grow
		l.spares.create(l.config.spareBytes(0), true)
	} else {
		l.spares.prepare(l.config.spareBytes(begun.bytes))
	}
	return nil
}

// markEnd writes a next item after the last frame of a segment. It shows that a next
// segment must exist, should that file be lost. The log does not depend on the item, so
// errors are ignored and the file is not synced.
func (l *log) markEnd(old, next *segment) {
	file := l.file
	if file == nil { // a segment of the last process
		var err error
		if file, err = l.config.FS.OpenFile(old.name, os.O_RDWR); err != nil {
			return
		}
	}
	mark := item{kind: itemNext, epoch: next.epoch, number: next.first - 1, hash: next.previous}
	_, _ = file.WriteAt(mark.append(nil, saltSum(old.salt)), old.end)
	_ = file.Close()
}

// Seal implements host.Log. The log is idle, so it also frees unused room in old
// segments.
func (l *log) Seal() error {
	if err := l.seal(); err != nil {
		return err
	}
	l.mu.Lock()
	l.idle = true
	l.mu.Unlock()
	l.tidy()
	return nil
}

// seal writes a seal unless the last item is one.
func (l *log) seal() error {
	l.mu.Lock()
	poison, epoch := l.poison, l.epoch
	l.mu.Unlock()
	if poison != nil || !l.unsealed {
		return poison
	}
	return l.writeSeal(epoch)
}

// writeSeal writes and syncs a seal with the epoch.
func (l *log) writeSeal(epoch msg.Epoch) error {
	l.mu.Lock()
	current, number := l.segments[len(l.segments)-1], l.lastNumber
	l.mu.Unlock()
	var err error
	if l.offset+itemHeaderBytes <= current.bytes {
		seal := item{kind: itemSeal, epoch: epoch, number: number, hash: l.hash.wait()}
		l.buffer = seal.append(l.buffer[:0], saltSum(current.salt))
		if _, err = l.file.WriteAt(l.buffer, l.offset); err == nil {
			err = l.file.Datasync()
		}
		l.offset += itemHeaderBytes
	} else {
		err = l.nextSegment(segmentHeader{
			number: current.number + 1, epoch: epoch, first: number + 1,
			previous: l.hash.wait(), previousEnd: l.offset,
		}, nil, l.config.spareBytes(current.bytes))
	}
	if err != nil {
		return l.poisoned(fmt.Errorf("seal frame %d: %w", number, err))
	}
	l.unsealed = false
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segments[len(l.segments)-1].end = l.offset
	return nil
}

// poisoned makes the log refuse all further work. After a failed sync, the system may
// have dropped pages that it did not write, so only a new start can find out which
// frames are durable.
func (l *log) poisoned(cause error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := fmt.Errorf("%w: %w: restart the process, which then reads the log again", host.ErrPoisoned, withRemedy(cause))
	if !invariant.Mutated(invariant.WriteAfterFailure) {
		l.poison = err
	}
	return err
}

// Confirm implements host.Log.
func (l *log) Confirm(epoch msg.Epoch) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if epoch < l.epoch {
		return fmt.Errorf("confirm epoch %d: %w %d", epoch, host.ErrFenced, l.epoch)
	}
	return nil
}

// Room implements host.Log. It returns an error if there is no room for the next segment
// and the current one has less room left than the smallest segment. The rest is
// reserved for work in progress. It also returns an error if files lack room; see files.room.
func (l *log) Room() error {
	full, err := l.files.room(), l.spares.room()
	if invariant.Mutated(invariant.IgnoreFullDisk) {
		return nil
	}
	if err == nil || l.unused() > l.config.spareBytes(0) {
		return full
	}
	return err
}

// unused returns the number of bytes that are left in the current segment.
func (l *log) unused() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	current := &l.segments[len(l.segments)-1]
	return current.bytes - current.end
}

// bytes returns the size of all segments.
func (l *log) bytes() (total int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.segments {
		total += l.segments[i].size
	}
	return total
}

// Shortages implements host.Log.
func (l *log) Shortages() uint64 { return l.spares.shortages.Load() }

// close seals the log, waits for background work, and closes the file.
func (l *log) close() error {
	err := l.seal()
	l.mu.Lock()
	poisoned := l.poison != nil
	if !poisoned {
		l.poison = fmt.Errorf("log: %w", fs.ErrClosed)
	}
	l.mu.Unlock()
	l.running.Wait()
	l.hash.wait()
	l.spares.close()
	closed := l.file.Close()
	if poisoned {
		return nil // the failed Append has returned the error
	}
	if err == nil {
		err = closed
	}
	return err
}

// abandon closes the log without writing to the disk.
func (l *log) abandon() {
	l.mu.Lock()
	l.poison = fmt.Errorf("log: %w", fs.ErrClosed)
	l.mu.Unlock()
	l.running.Wait()
	l.spares.close()
	_ = l.file.Close()
}
