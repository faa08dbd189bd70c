package attempt

import (
	"context"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

type lastBeatKey struct{}

// Direct returns the context of an attempt that no server runs, for a test. If the parent is such a context, too,
// the result is that of the next attempt.
func Direct(parent context.Context) context.Context {
	a := Attempt{target: msg.Ref{Kind: "test", Key: program.NewID(parent)}, task: msg.TaskName{Step: 1}, token: msg.TaskToken{Nonce: 1, Step: 1}}
	if earlier, ok := parent.Value(lastBeatKey{}).(*atomic.Pointer[msg.Payload]); ok {
		a = *Of(parent)
		a.Detail = *earlier.Load()
		if contextOf(parent).hasEnded() {
			parent = context.WithoutCancel(parent)
		}
	}
	a.Number++
	lastBeat := new(atomic.Pointer[msg.Payload])
	lastBeat.Store(new(a.Detail))
	a.Heartbeat = func(detail msg.Payload) { lastBeat.Store(&detail) }
	return &attemptContext{Context: context.WithValue(parent, lastBeatKey{}, lastBeat), attempt: a, keys: Keys{Activity: "test", Logger: program.Logger}}
}
