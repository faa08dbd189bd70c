package engine

import (
	"iter"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file writes the dead letters of unreceived signals, in parts. The record of a run's end has the first part. It only
// selects the other signals, and its fold copies them to msg.LettersField. Later records take them from there, before
// the id gets any input. So the letters are complete even if another run has replaced that one at once.

// Bounds of one part. A record stalls its partition, and each letter is also a line in the log.
const (
	partLettersMax = 100
	partBytesMax   = 1 << 20
)

// letterPart measures the letters of one record.
type letterPart struct{ count, bytes int }

// take adds a signal to the part, if that has room for it.
func (part *letterPart) take(signal *msg.Delivery) bool {
	size := len(signal.Payload.Body)
	if part.count == partLettersMax || (part.count > 0 && part.bytes+size > partBytesMax) {
		return false
	}
	part.count++
	part.bytes += size
	return true
}

// heldSignals finds the signals that a run has got.
type heldSignals struct {
	i     *instance
	next  []msg.Delivery // follow the journal: those of a turn, or of the header
	taken []string       // sorted keys of the carried signals among next
}

// heldSignal is a signal with its place.
type heldSignal struct {
	*msg.Delivery
	place msg.SignalPlace
}

// selectedBy yields the signals of some letters, with their numbers.
func (h heldSignals) selectedBy(letters *msg.SignalLetters) iter.Seq2[int, heldSignal] {
	return func(yield func(int, heldSignal) bool) {
		delivered := h.lastDelivered(letters.Delivered)
		for number, signal := range delivered {
			if !yield(number, signal) {
				return
			}
		}
		if len(letters.Carried) == 0 { // a pass must not search the whole backlog
			return
		}

		number := len(delivered) - 1
		h.eachCarried(func(key string, signal *msg.Delivery) bool {
			if !signal.IsSignal() || letters.Carried.Of(signal.Name) == 0 {
				return true
			}
			number++
			return yield(number, heldSignal{signal, msg.SignalPlace{Key: key}})
		})
	}
}

// lastDelivered returns the last signals of some names in their order, without the carried ones.
func (h heldSignals) lastDelivered(counts msg.SignalCounts) (found []heldSignal) {
	journal, missing := h.i.journal(), slices.Clone(counts)
	for entry := len(journal); entry >= 0 && len(missing) > 0; entry-- {
		deliveries := h.next
		if entry < len(journal) {
			decoded, _ := msg.DecodeEntry(journal[entry]) // the run has executed it
			deliveries = decoded.Deliveries
		}
		for at, place := range slices.Backward(signalPlaces(entry, deliveries)) {
			if signal := &deliveries[at]; place.InJournal && missing.Of(signal.Name) > 0 {
				missing.Add(signal.Name, -1)
				found = append(found, heldSignal{signal, place})
			}
		}
	}
	slices.Reverse(found)
	return found
}

// eachCarried visits the carried signals that next lacks, in their order, until visit returns false.
func (h heldSignals) eachCarried(visit func(key string, signal *msg.Delivery) bool) {
	if !h.i.carries() {
		return
	}
	h.i.fieldNamed(msg.CarriedField).Entries.Scan(func(key string, value []byte) bool {
		_, isTaken := slices.BinarySearch(h.taken, key)
		return isTaken || visit(key, decodeCarried(value))
	})
}

// buryAll writes the first part of some letters, and a change that makes the instance owe the others.
func (f runRecord) buryAll(held heldSignals, letters *msg.SignalLetters) {
	var part letterPart
	for number, signal := range held.selectedBy(letters) {
		if !part.take(signal.Delivery) {
			rest := msg.AppendSignalLetters(nil, letters)
			f.Changes = append(f.Changes, msg.Change{Kind: msg.ChangeBury, Field: msg.LettersField, Value: rest, Offset: uint32(number)})
			return
		}
		f.burySignal(signal.Delivery, letterID(letters.First, number))
	}
}

// oweLetters applies a msg.ChangeBury.
func (f folding) oweLetters(c *msg.Change) {
	letters, err := msg.DecodeSignalLetters(c.Value)
	invariant.Check(err == nil, "%s: letters of record %d: %v", f.i.ref, f.r.Index, err)

	for number, signal := range f.i.heldFor(letters).selectedBy(letters) {
		if number >= int(c.Offset) {
			entry := msg.Entry{Deliveries: []msg.Delivery{*signal.Delivery}}
			f.i.mapField(c.Field).Put(letterID(letters.First, number).String(), msg.AppendEntry(nil, &entry))
		}
	}
}

// heldFor returns the recorded signals among which some letters select.
func (i *instance) heldFor(letters *msg.SignalLetters) heldSignals {
	if letters.WithBegin {
		return heldSignals{i: i, next: i.workflow().Begin}
	}
	return heldSignals{i: i}
}

func (i *instance) owesLetters() bool { return i.fieldNamed(msg.LettersField) != nil }

// buryNextPart writes the next part of the letters that the instance owes.
func (f runRecord) buryNextPart() {
	var part letterPart
	f.i.fieldNamed(msg.LettersField).Entries.Scan(func(key string, value []byte) bool {
		signal := decodeCarried(value)
		if !part.take(signal) {
			return false
		}
		id, _ := msg.ParseInvocationID(key) // written by oweLetters
		f.burySignal(signal, id)
		f.Changes = append(f.Changes, msg.Change{Kind: msg.ChangeRemove, Field: msg.LettersField, Key: key})
		return true
	})
}

// burySignal writes the dead letter of an unread signal.
func (f runRecord) burySignal(signal *msg.Delivery, id msg.InvocationID) {
	sender, marks := sentBy(signal)
	out := &msg.Outgoing{Target: f.i.ref, Handler: signal.Name, Payload: signal.Payload, Headers: signal.Headers, Marks: marks}
	m := messageTo(sender, out, msg.MessageSignal, msg.ReplyTo{}, "")
	m.Invocation = id
	f.p.addDeadLetter(f.Record, msg.DeadLetter{ID: id, Message: *m, Reason: "the run has ended without receiving the signal"})
}
