package feed

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// This file ends the parts of a stream with their activities, and its keys with their pieces (docs/design/feeds.md#settling-a-part).

// quietMax is the time for which a key without pieces waits for the writers of its open parts. A part stays
// open if its task has not stored the key. A writer that is still alive fails, and is retried.
const quietMax = 7 * 24 * time.Hour

// handleSettle closes a part to all writers, and empties it unless readers have the recorded execution.
func (t *turn) handleSettle() error {
	t.outcome.Exempt = true
	s, err := msg.DecodeSettlement(t.Message.Payload.Body)
	if err != nil {
		return err
	}
	p, err := t.part(s.Part)
	if err != nil || p.Writer == "" || p.Settled { // a deleted key must not come back
		return err
	}
	if p.differsFrom(&s) {
		t.add((&Write{Part: s.Part}).piece())
		p.Entry = t.root.Last.Number
	}
	p.Settled = true
	t.change(msg.ChangePut, fieldParts, s.Part, codec.Append(nil, p))
	return t.finish()
}

// differsFrom reports whether readers have another execution than the recorded one. A settlement may name no
// writer, and then only the number of the attempt is proof.
func (p *part) differsFrom(s *msg.Settlement) bool {
	if s.Writer == "" {
		return p.Attempt < uint64(s.Succeeded)
	}
	return p.shown() != s.Writer
}

// isSpent reports whether the key of a stream has nothing for readers or endpoints.
func (t *turn) isSpent() bool {
	return t.feed.Stream && t.root.Trimmed.Number == t.root.Last.Number && len(t.endpoints) == 0
}

// retire reports whether a spent key can be deleted now. Otherwise it sets the reminder for the next look.
func (t *turn) retire() bool {
	r := &t.root
	if t.Message.Handler != handlerTrim { // only that turn counts the open parts
		t.trimAt(t.Now)
		return false
	}
	if r.Quiet == 0 {
		r.Quiet = t.Now
	}
	due := r.Quiet.Add(quietMax)
	if r.Parts == 0 || due <= t.Now {
		return true
	}
	t.trimAt(due)
	r.Expiry = 0 // so that the next piece sets its own reminder
	return false
}
