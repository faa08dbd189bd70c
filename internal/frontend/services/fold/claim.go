package fold

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file keeps a cancellation from the work of others. An SDK cancels each call that its handler has made,
// also a refused or completed one. Ids derive from keys, so such an id may name the invocation of another caller.

// claim is the interest of a run in an id that one of its calls or sends has got. With the zero value, all were
// refused or have completed, and a cancellation of the id has no effect.
type claim struct {
	calls int32 // open steps; they do not matter after a send
	sent  bool  // the run never learns of the end of a send
}

// claimKey returns a short name of an id. The id of a refused call to Go may have any length.
func claimKey(id string) [16]byte {
	if parsed, ok := invoke.ParseID(id); ok {
		return parsed
	}
	return msg.FingerprintOf(id)
}

// countCall notes that a step opens or closes, if it is that of a call.
func (f *Fold) countCall(w wait, change int32) {
	if c, ok := f.claims[w.claim]; ok && !c.sent && w.command == frames.TypeCall {
		f.claims[w.claim] = claim{calls: c.calls + change}
	}
}
