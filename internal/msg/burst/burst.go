// Package burst orders the starts of one sender, for a debounce. Their runs are in different partitions, so their tickets reach a
// queue in any order. See docs/design/service-limits.md#two-limits and docs/design/calls-between-applications.md#the-calling-side
// for the starts of another application.
//
// Invariants:
//
//  1. Of two places of one sender, that of the later start is greater.
//  2. Places of different senders have no order, because their clocks may differ.
package burst

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// senderDigits is the length of the sender's hash, with which a place begins.
const senderDigits = 16

// timeDigits is the length of the time, which follows the sender.
const timeDigits = 16

// Place returns the place of a message in the outbox of a record. The time comes before the index, which is only
// valid within one partition.
func Place(sender msg.Ref, at msg.Time, record msg.Index, position int) string {
	b := make([]byte, 0, 32)
	b = binary.BigEndian.AppendUint64(b, uint64(msg.StarterOf(sender)))
	b = binary.BigEndian.AppendUint64(b, uint64(at))
	b = binary.BigEndian.AppendUint64(b, uint64(record))
	b = binary.BigEndian.AppendUint32(b, uint32(position))
	return hex.EncodeToString(b)
}

// crossedMark begins a place from another application. It is no hexadecimal digit.
const crossedMark = "r"

// Digits is the length of a place. Places are compared as text, which gives their order only if all have one length.
const Digits = senderDigits + timeDigits + 24

// Crossed returns a place from another application as this one compares it, or false if that is no place. The sender
// includes the caller's login, so that no caller can pose as a sender of this application, or of a third one.
func Crossed(caller, place string) (string, bool) {
	if len(place) != Digits || strings.Trim(place, "0123456789abcdef") != "" {
		return "", false
	}
	sum := msg.FingerprintOf(caller, place[:senderDigits])
	sender := crossedMark + hex.EncodeToString(sum[:])
	return sender[:senderDigits] + place[senderDigits:], true
}

// HasCrossed reports whether a place is a result of Crossed.
func HasCrossed(place string) bool { return strings.HasPrefix(place, crossedMark) }

// FarStart returns the starter that stands for the sender in a result of Crossed, and the time. Any other place has neither.
func FarStart(place string) (msg.Starter, msg.Time) {
	if !HasCrossed(place) || len(place) != Digits {
		return 0, 0
	}
	at, err := strconv.ParseInt(place[senderDigits:][:timeDigits], 16, 64)
	if err != nil {
		return 0, 0
	}
	return msg.StarterOf(msg.Ref{Key: place[:senderDigits]}), msg.Time(at)
}

// CrossedAfter reports whether a place is a result of Crossed, and has a time after the given one.
func CrossedAfter(place string, at msg.Time) bool {
	return HasCrossed(place) && len(place) == Digits && place[senderDigits:][:timeDigits] > fmt.Sprintf("%016x", uint64(at))
}

// Compare returns -1 if a was sent before b, and 1 if after it. It returns 0 if one is empty, or their senders differ.
func Compare(a, b string) int {
	if len(a) < senderDigits || !strings.HasPrefix(b, a[:senderDigits]) {
		return 0
	}
	return strings.Compare(a, b)
}
