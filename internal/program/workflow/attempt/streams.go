package attempt

import (
	"context"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Writer is the writer of a stream, which ends with its execution.
type Writer interface {
	// Finish sends the values that wait, and refuses further ones.
	Finish()
	// IsDone reports whether Finish has nothing left to do.
	IsDone() bool
}

// streams has the streams that one execution has opened.
type streams struct {
	mutex   sync.Mutex
	opened  []msg.Opened // the first msg.StreamsMax keys
	writers []Writer     // that may have values to send
}

type streamsKey struct{}

// NoteStream makes a writer end with the execution that runs in ctx, whose outcome then names it.
func NoteStream(ctx context.Context, o msg.Opened, w Writer) {
	s := ctx.Value(streamsKey{}).(*streams)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.writers = append(slices.DeleteFunc(s.writers, Writer.IsDone), w)
	s.opened = slices.DeleteFunc(s.opened, func(earlier msg.Opened) bool { return earlier.Key == o.Key })
	if len(s.opened) < msg.StreamsMax && msg.ValidKey(o.Key.Key) == nil {
		s.opened = append(s.opened, o)
	}
}

// finish ends the writers, and returns their keys.
func (s *streams) finish() []msg.Opened {
	s.mutex.Lock()
	opened := s.opened
	writers := s.writers
	s.opened = nil
	s.writers = nil
	s.mutex.Unlock()
	for _, w := range writers {
		w.Finish()
	}
	return opened
}

// streamWatcher is a program.CallWatcher that can tell a task of a stream before the outcome.
type streamWatcher interface {
	WatchStream(attempt msg.Party, o msg.Opened)
}

// ReportStream tells the task of the execution that runs in ctx of a key, in case that execution is lost.
func ReportStream(ctx context.Context, o msg.Opened) {
	if w, ok := program.CallWatcherOf(ctx).(streamWatcher); ok && msg.ValidKey(o.Key.Key) == nil {
		w.WatchStream(Of(ctx).TaskRun("").Party(), o)
	}
}
