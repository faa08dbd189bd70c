package embedded

import (
	"errors"
	"fmt"
	"os"

	"github.com/holdfast-io/holdfast/host"
)

// Copy is a data directory that follows a log which is durable elsewhere. It keeps the epochs of
// the frames, and writes many frames with one sync. Open can open the same directory.
//
// A power cut during Append may leave gaps among its frames. OpenCopy cuts the log before the
// first gap; Open reports a *host.LossError.
type Copy struct{ *Host }

// OpenCopy opens a data directory as Open does. If it creates the directory and first is not nil,
// the log begins with that frame, which the caller must append next.
func OpenCopy(config Config, first *host.Frame) (Copy, error) {
	config.copied, config.first = true, first
	h, err := Open(config)
	return Copy{h}, err
}

// OpenCopy opens the directory as a Copy. Closing that does not unlock the directory.
func (s *Site) OpenCopy(identity host.Identity) (Copy, error) {
	h := s.newHost(identity)
	h.config.copied = true
	h, err := opened(h)
	return Copy{h}, err
}

// Last returns the last frame; the zero value if there is none.
func (c Copy) Last() (host.Frame, error) { return c.log.readLast() }

// ForgetWriter does to the files what Log.Acquire does: it deletes those that neither the manifest
// nor a hold names, and takes back the removal of those in the manifest.
func (c Copy) ForgetWriter() { c.files.forgetWriter() }

// Append stores frames and returns when all are durable. It replaces Log.Acquire and Log.Append.
// After any error, the log is poisoned.
func (c Copy) Append(frames []host.Frame) error {
	for len(frames) > 0 {
		count, err := c.log.appendSome(frames)
		if errors.Is(err, host.ErrPoisoned) {
			return err
		} else if err != nil {
			return c.log.poisoned(err)
		}
		frames = frames[count:]
	}
	return nil
}

// appendSome appends the frames that fit into the buffer and the current segment, at least one,
// and returns their number.
func (l *log) appendSome(frames []host.Frame) (count int, err error) {
	l.mu.Lock()
	l.epoch, l.acquired = frames[0].Epoch, true
	l.mu.Unlock()
	current, err := l.checkNext(&frames[0])
	if err != nil {
		return 0, err
	}
	room := min(bufferBytes, current.bytes-l.offset-itemHeaderBytes)
	l.buffer = l.buffer[:0]
	number, hash := l.lastNumber, l.hash.wait()
	for ; count < len(frames); count++ {
		f := &frames[count]
		if f.Number != number+1 || f.Previous != hash || f.Epoch != l.epoch || int64(len(l.buffer)+itemHeaderBytes+len(f.Payload)) > room {
			break
		}
		l.buffer = append(appendFrameHeader(l.buffer, f, saltSum(current.salt)), f.Payload...)
		number, hash = f.Number, f.Hash()
	}
	if count == 0 || l.mustLeave(&current, &frames[0]) {
		return 1, l.Append(&frames[0])
	}
	l.reserveNext(&current, int64(len(l.buffer)))
	if _, err = l.file.WriteAt(l.buffer, l.offset); err == nil {
		err = l.file.Datasync()
	}
	if err != nil {
		return 0, fmt.Errorf("append frames %d to %d: %w", frames[0].Number, number, err)
	}
	l.notes.write(number)
	l.hash.hash = hash
	l.appended(number, l.offset+int64(len(l.buffer)))
	return count, nil
}

// syncTail makes the last segment of a copy durable. A process that died in Append may have left
// more than the last frame in the page cache.
func syncTail(config *Config, segments []segment) error {
	if !config.copied || len(segments) == 0 {
		return nil
	}
	file, err := config.FS.OpenFile(segments[len(segments)-1].name, os.O_RDWR)
	if err != nil {
		return err
	}
	return errors.Join(file.Datasync(), file.Close())
}
