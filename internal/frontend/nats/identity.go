package nats

import (
	"context"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file tells a stream from a later one with its name. The id of a stream is the time of its creation, but
// servers such as 2.9.10 and 2.12.1 change that time if the stream is updated between two restarts. The time of a
// message never changes, and has nanoseconds, so the stamp of a position decides where the ids differ.

// recognize takes the id of a stream that has the message of the stamp.
func (r *reader) recognize(ctx context.Context, s stream) error {
	if s.id == r.id || r.stamp == 0 {
		return nil
	}
	found, err := r.link.hasMessage(ctx, s, r.stamp, r.told)
	if found {
		r.notice = fmt.Sprintf("stream %s has the time of creation %s instead of %s, but also the last message that was read: the source reads on", r.name, s.id, r.id)
		r.id, r.revised = s.id, true
	}
	return err
}

// findStamp gives a stamp to a position without one, as after a seek or a start at the newest message.
func (r *reader) findStamp(ctx context.Context, s stream) error {
	if s.id != r.id || r.stamp != 0 || r.told <= s.first {
		return nil
	}
	m, err := r.link.firstFrom(ctx, s.name, r.told-1)
	if m != nil && m.Sequence < r.told {
		r.stamp, r.revised = msg.TimeOf(m.Time), true
	}
	return err
}

// hasMessage reports whether a stream has stored a message at exactly a time, before a sequence.
func (l *link) hasMessage(ctx context.Context, s stream, at msg.Time, before uint64) (bool, error) {
	// A stream knows the time of its last message even after that has expired.
	if s.end <= before && msg.TimeOf(s.info.State.LastTime) == at {
		return true, nil
	}

	isAt := func(sequence uint64) (bool, error) {
		m, err := l.firstFrom(ctx, s.name, sequence)
		return m != nil && m.Sequence < before && msg.TimeOf(m.Time) == at, err
	}
	if found, err := isAt(max(before, 2) - 1); found || err != nil {
		return found, err
	}

	// The position may have passed schedules or deleted messages since then.
	sequence, err := l.search(ctx, s, at.Std())
	if err != nil {
		return false, err
	}
	return isAt(sequence)
}
