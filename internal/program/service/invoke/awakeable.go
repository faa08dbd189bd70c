package invoke

import (
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
)

// This file tells the awakeables of invocations apart that have had the same id, one after the other. An SDK makes
// the id of an awakeable from the id in the frame Start and the number of a signal. See docs/design/services.md#retention-and-awakeables.

// Nonce follows the ID in the frame Start. It is empty if the run has no seed, or its id is never used again.
type Nonce string

const (
	nonceBytes = 9    // so no id has the length of one of Restate's, which older journals have refused
	nonceField = 1210 // of a signal; SDKs skip it
)

// NonceOf returns the nonce of a run.
func NonceOf(in *Input, seed msg.Fingerprint) Nonce {
	if seed.IsZero() || (in.Sort != SortWorkflow && in.IdempotencyKey == "") {
		return ""
	}
	hash := msg.FingerprintOf("awakeable", string(seed[:]))
	return Nonce(hash[:nonceBytes])
}

// Awakeable is the address of an awakeable.
type Awakeable struct {
	ID     ID
	Nonce  Nonce
	Signal uint32
}

// ParseAwakeable parses the id of an awakeable. It refuses the reserved signals.
func ParseAwakeable(text string) (a Awakeable, ok bool) {
	encoded, ok := strings.CutPrefix(text, "sign_1")
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
	end := len(b) - 4
	if !ok || err != nil || (end != len(a.ID) && end != len(a.ID)+nonceBytes) {
		return a, false
	}
	a = Awakeable{ID: ID(b), Nonce: Nonce(b[len(a.ID):end]), Signal: binary.BigEndian.Uint32(b[end:])}
	return a, a.Signal >= frames.AwakeableFirst
}

// Mark returns a signal with the nonce of its receiver.
func (n Nonce) Mark(signal frames.Frame) frames.Frame {
	if n != "" {
		signal.Body = msg.AppendStringField(slices.Clip(signal.Body), nonceField, string(n))
	}
	return signal
}

// NonceIn returns the nonce with which a well-formed signal was marked.
func NonceIn(signal frames.Frame) (n Nonce) {
	for d := msg.NewDecoder("Signal", signal.Body); d.Next(); {
		if d.Field() == nonceField {
			n = Nonce(d.Text())
		}
	}
	return n
}
