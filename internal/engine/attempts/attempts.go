// Package attempts counts the attempts at each input that did not return. The engine gives
// up an input whose handler ends the process again and again.
//
// Invariants:
//
//  1. An input has the same fingerprint after a crash.
//  2. The table is bounded: records remove its oldest counts.
//  3. A count expires after Limits.Retention: the input may then have another attempt.
package attempts

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/sorted"
	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Max is the greatest number of counts. Few are needed, because a count is deleted when its
// input is consumed. An input whose count was removed gets more attempts than others.
const Max = 10_000

// Count is the number of attempts at an input that did not return.
type Count struct {
	Count uint32
	Time  msg.Time // of the record that counted last
}

// Table holds counts by fingerprint.
type Table struct {
	sorted.Map[Count]
	limits *limits.Limits
}

// New returns an empty table.
func New(l *limits.Limits) Table { return Table{limits: l} }

// Of returns the number of attempts at an input, or 0 if the count has expired.
func (t *Table) Of(f msg.Fingerprint, now msg.Time) uint32 {
	if t.Len() == 0 {
		return 0
	}
	known, _ := t.Get(string(f[:]))
	if t.isExpired(known, now) {
		return 0
	}
	return known.Count
}

// Recall returns the number of attempts at an input that is about to run again, and
// reports whether a record has counted them. If the count has expired, the result allows
// one more attempt.
func (t *Table) Recall(f msg.Fingerprint, now msg.Time) (count uint32, recorded bool) {
	known, recorded := t.Get(string(f[:]))
	if recorded && t.isExpired(known, now) {
		return min(known.Count, t.limits.AttemptsMax-1), true
	}
	return known.Count, recorded
}

// isExpired reports whether a count is older than the retention. Its input then gets
// another attempt, because the cause of the failures may be gone.
func (t *Table) isExpired(c Count, now msg.Time) bool {
	return now-c.Time > msg.Time(t.limits.Retention)
}

// Has reports whether attempts at an input are counted.
func (t *Table) Has(f msg.Fingerprint) bool {
	_, found := t.Get(string(f[:]))
	return found
}

// Fold applies the counts of a record.
func (t *Table) Fold(r *msg.Record) {
	for _, a := range r.Attempts {
		if a.Count == 0 {
			t.Delete(string(a.Input[:]))
		} else {
			t.Set(string(a.Input[:]), Count{Count: a.Count, Time: r.Time})
		}
	}
}

// Interrupt adds to a record one attempt for each input that was running when the process
// ended, and the deletion of each count that has expired or whose input is done.
func (t *Table) Interrupt(r *msg.Record, inputs []msg.Fingerprint, isDone func(msg.Fingerprint) bool) {
	t.Scan(func(key string, known Count) bool {
		if f := msg.Fingerprint([]byte(key)); isDone(f) || t.isExpired(known, r.Time) {
			r.Attempts = append(r.Attempts, msg.AttemptCount{Input: f})
		}
		return true
	})
	deleted := len(r.Attempts)
	for _, f := range inputs {
		if !isDone(f) {
			known, _ := t.Get(string(f[:]))
			r.Attempts = append(r.Attempts, msg.AttemptCount{Input: f, Count: known.Count + 1})
		}
	}
	t.Bound(r, len(r.Attempts)-2*deleted)
}

// Check stops the process if there are more counts than the limit allows.
func (t *Table) Check() { invariant.Check(t.Len() <= 2*Max, "%d counts of attempts", t.Len()) }

// Bound makes room for the new counts of a record: it adds to the record the deletion of
// the oldest counts.
func (t *Table) Bound(r *msg.Record, added int) {
	excess := t.Len() + added - Max
	if excess <= 0 {
		return
	}
	counted := make(map[msg.Fingerprint]bool, len(r.Attempts))
	for _, a := range r.Attempts {
		counted[a.Input] = true
	}
	type candidate struct {
		input msg.Fingerprint
		time  msg.Time
	}
	var list []candidate
	t.Scan(func(key string, known Count) bool {
		if f := msg.Fingerprint([]byte(key)); !counted[f] {
			list = append(list, candidate{f, known.Time})
		}
		return true
	})
	slices.SortStableFunc(list, func(a, b candidate) int { return cmp.Compare(a.time, b.time) })
	for _, c := range list[:min(excess, len(list))] {
		r.Attempts = append(r.Attempts, msg.AttemptCount{Input: c.input})
	}
}

// SaveOne returns the count of an input as a field of a message, or nil if there is none.
func (t *Table) SaveOne(number msg.FieldNumber, f msg.Fingerprint) []byte {
	if known, found := t.Get(string(f[:])); found {
		return appendCount(nil, number, string(f[:]), known)
	}
	return nil
}

func appendCount(b []byte, number msg.FieldNumber, f string, c Count) []byte {
	b, mark := msg.OpenMessage(b, number, 32)
	b = msg.AppendBytesField(b, 1, []byte(f))
	b = msg.AppendUvarintField(b, 2, uint64(c.Count))
	return msg.CloseMessage(msg.AppendTimeField(b, 3, c.Time), mark)
}

// Load reads a count that Save has written.
func (t *Table) Load(outer *msg.Decoder) {
	var f string
	var loaded Count
	d := outer.Sub("attempt")
	for d.Next() {
		switch d.Field() {
		case 1:
			f = string(d.View())
		case 2:
			loaded.Count = d.Uint32()
		case 3:
			loaded.Time = d.Time()
		default:
			d.Unknown()
		}
	}
	if len(f) != len(msg.Fingerprint{}) {
		d.Fail(fmt.Errorf("a fingerprint has %d bytes", len(f)))
	}
	t.Set(f, loaded)
	outer.Fail(d.Err())
}

// The fingerprint of a message is not a hash: it contains the number of the message or its
// place in an inbox. One hash in 2^32 looks like such a fingerprint.
const (
	ofChannel = 1
	ofInbox   = 2
	mark      = 0x5a
)

// OfMessage returns the fingerprint of a message in its sender's outbox.
func OfMessage(id msg.MessageID) (f msg.Fingerprint) {
	f[0], f[5], f[6], f[7] = ofChannel, mark, mark, mark
	binary.BigEndian.PutUint16(f[1:], uint16(id.Source))
	binary.BigEndian.PutUint16(f[3:], uint16(id.Destination))
	binary.BigEndian.PutUint64(f[8:], uint64(id.Number))
	return f
}

// OfAccepted returns the fingerprint of a message in an inbox.
func OfAccepted(p msg.Partition, id msg.Index) (f msg.Fingerprint) {
	f[0], f[5], f[6], f[7] = ofInbox, mark, mark, mark
	binary.BigEndian.PutUint16(f[1:], uint16(p))
	binary.BigEndian.PutUint64(f[8:], uint64(id))
	return f
}

// Origin returns the place of the message that has a fingerprint: an inbox if accepted is
// true, and otherwise a number in the outbox of source. Known is false if the fingerprint
// is a hash.
func Origin(f msg.Fingerprint) (accepted bool, source int, number msg.Number, known bool) {
	if f[5] != mark || f[6] != mark || f[7] != mark || f[0] != ofInbox && f[0] != ofChannel {
		return false, 0, 0, false
	}
	return f[0] == ofInbox, int(binary.BigEndian.Uint16(f[1:])), msg.Number(binary.BigEndian.Uint64(f[8:])), true
}
