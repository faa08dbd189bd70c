package memory

import (
	"bytes"
	"context"
	"fmt"
	"iter"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// log implements host.Log for a Host.
type log Host

// Acquire implements host.Log.
func (l *log) Acquire(ctx context.Context) (epoch msg.Epoch, last host.Frame, err error) {
	s := l.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return 0, host.Frame{}, fmt.Errorf("acquire memory log: %w", err)
	}
	if err := (*Host)(l).checkOpen(); err != nil {
		return 0, host.Frame{}, err
	}
	if l.poison != nil {
		return 0, host.Frame{}, l.poison
	}
	if err := (*Host)(l).acquire(); err != nil {
		return 0, host.Frame{}, err
	}
	last = clone(s.last)
	last.Group = s.identity.Group
	return s.epoch, last, nil
}

// Frames implements host.Log.
func (l *log) Frames(from msg.FrameNumber) iter.Seq2[host.Frame, error] {
	return func(yield func(host.Frame, error) bool) {
		l.store.mu.Lock()
		frames := l.store.frames
		err := (*Host)(l).checkOpen()
		l.store.mu.Unlock()
		if err != nil {
			yield(host.Frame{}, err)
			return
		}
		for _, f := range frames {
			if f.Number >= from && !yield(clone(f), nil) {
				return
			}
		}
	}
}

// Oldest implements host.Log.
func (l *log) Oldest() msg.FrameNumber {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	return l.store.oldest
}

// Append implements host.Log.
func (l *log) Append(f *host.Frame) error {
	s := l.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := l.checkAppend(f); err != nil {
		return err
	}
	if s.fail == nil {
		s.storeFrame(f)
		return nil
	}
	if s.fail.stored {
		s.storeFrame(f)
	}
	l.poison = fmt.Errorf("append frame %d: %w: %w", f.Number, host.ErrPoisoned, s.fail.cause)
	s.fail = nil
	return l.poison
}

// checkAppend returns an error unless this host may store f now.
func (l *log) checkAppend(f *host.Frame) error {
	if err := (*Host)(l).checkOpen(); err != nil {
		return err
	}
	if l.poison != nil {
		return l.poison
	}
	if err := l.store.checkNext(f); err != nil {
		return err
	}
	if err := (*Host)(l).checkOwner(); err != nil {
		return fmt.Errorf("append frame %d: %w", f.Number, err)
	}
	return nil
}

// checkNext returns an error unless f is the next frame of the newest epoch.
func (s *Store) checkNext(f *host.Frame) error {
	switch {
	case f.Epoch < s.epoch:
		return fmt.Errorf("append frame %d: %w: its epoch is %d, the newest is %d", f.Number, host.ErrFenced, f.Epoch, s.epoch)
	case f.Epoch > s.epoch:
		return fmt.Errorf("append frame %d: %w: epoch %d was never acquired, the newest is %d", f.Number, host.ErrConflict, f.Epoch, s.epoch)
	case f.Group != s.identity.Group:
		return fmt.Errorf("append frame %d: %w: it belongs to log group %d, want %d", f.Number, host.ErrConflict, f.Group, s.identity.Group)
	case f.Number != s.last.Number+1:
		return fmt.Errorf("append frame %d: %w: want frame %d", f.Number, host.ErrConflict, s.last.Number+1)
	case len(f.Payload) > s.frameBytesMax:
		return fmt.Errorf("append frame %d: payload has %d bytes, want at most %d", f.Number, len(f.Payload), s.frameBytesMax)
	}
	if want := s.lastHash(); f.Previous != want {
		return fmt.Errorf("append frame %d: %w: previous hash is %x, want %x", f.Number, host.ErrConflict, f.Previous, want)
	}
	return nil
}

// lastHash returns the hash of the last frame; zero if there is none.
func (s *Store) lastHash() host.FrameHash {
	if s.last.Number == 0 {
		return host.FrameHash{}
	}
	return s.last.Hash()
}

// storeFrame stores a copy of the frame.
func (s *Store) storeFrame(f *host.Frame) {
	s.last = clone(*f)
	s.frames = append(s.frames, s.last)
}

// Seal implements host.Log. Frames in memory need no seal.
func (l *log) Seal() error {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	if err := (*Host)(l).checkOpen(); err != nil {
		return err
	}
	return l.poison
}

// Confirm implements host.Log.
func (l *log) Confirm(epoch msg.Epoch) error {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	if epoch < l.store.epoch {
		return fmt.Errorf("confirm epoch %d: %w %d", epoch, host.ErrFenced, l.store.epoch)
	}
	return (*Host)(l).checkOwner()
}

// Trim removes the frames at once.
func (l *log) Trim(before msg.FrameNumber) error {
	s := l.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := (*Host)(l).checkOwner(); err != nil {
		return fmt.Errorf("trim memory log: %w", err)
	}
	if before > s.last.Number+1 {
		before = s.last.Number + 1
	}
	if before > s.oldest {
		// A running Frames still reads the old slice.
		s.frames = append([]host.Frame(nil), s.frames[before-s.oldest:]...)
		s.oldest = before
	}
	return nil
}

// Room returns the error that was set by Store.SetRoom.
func (l *log) Room() error {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	if l.store.room != nil {
		return fmt.Errorf("memory log: %w: %w", host.ErrFull, l.store.room)
	}
	return nil
}

// clone returns a copy of a frame with its payload.
func clone(f host.Frame) host.Frame {
	f.Payload = bytes.Clone(f.Payload)
	return f
}

// Shortages implements host.Log. Memory is never short.
func (l *log) Shortages() uint64 { return 0 }

var _ host.JointLog = (*log)(nil)

// TryAll implements host.JointLog.
func (l *log) TryAll(list []host.Entry) bool { return l.AppendAll(list) == nil }

// AppendAll implements host.JointLog. The log groups of a cluster have one lock.
func (l *log) AppendAll(list []host.Entry) error {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	for _, e := range list {
		if err := e.Log.(*log).checkAppend(e.Frame); err != nil && !e.Log.(*log).has(e.Frame) {
			return err
		}
	}
	for _, e := range list {
		if other := e.Log.(*log); !other.has(e.Frame) {
			other.store.storeFrame(e.Frame)
		}
	}
	return nil
}

// has reports whether a frame is the last one.
func (l *log) has(f *host.Frame) bool {
	return l.store.last.Number == f.Number && l.store.lastHash() == f.Hash()
}

// Commits implements host.JointLog.
func (l *log) Commits() int { return max(l.store.identity.Groups, 1) }
