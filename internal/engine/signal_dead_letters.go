package engine

import (
	"encoding/binary"
	"iter"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file writes the dead letters of unreceived signals, and ties those of starting signals to the run that has left them.
//
// The letters are written in parts. The record of a run's end has the first part. It only selects the other signals, and its fold
// copies them to msg.LettersField. Later records take them from there, before the id gets any input. So the letters are complete even
// if another run has replaced that one at once.
//
// Invariants for starting signals:
//
//  1. The record that ends the run notes in the header how to find the letter and its signal.
//  2. A restart delivers the signal only if its own record discards the letter. Otherwise the new run has no trace of it.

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

// The functions below tie the dead letter of a starting signal to its run. The journal or msg.CarriedField still has such a signal,
// so a restart and a redelivery could both deliver it. See docs/design/starts-and-signals.md#signals-that-were-never-received.

// firstLetterID returns the id of the first dead letter that a run leaves. The index alone does not name the run,
// because a repartition brings together runs with the same one.
func (f runRecord) firstLetterID() msg.InvocationID {
	run := msg.FingerprintOf("unread", f.i.ref.String(), strconv.FormatUint(uint64(f.w.Run), 10))
	id := f.p.derivedInvocation(run)
	clear(id[len(id)-2:]) // release 0.9.0 puts the number there
	return id
}

// letterID returns the id of any letter of a run. These have one time, and lists and bulk actions then go by the id.
// So the ids count up.
func letterID(first msg.InvocationID, number int) msg.InvocationID {
	end := first[len(first)-8:]
	binary.BigEndian.PutUint64(end, binary.BigEndian.Uint64(end)+uint64(number))
	return first
}

// signalPlaces returns the place of each signal among the deliveries of an entry, and zero for the others. Requests do not
// count, because one that is withdrawn leaves its entry.
func signalPlaces(entry int, deliveries []msg.Delivery) []msg.SignalPlace {
	places := make([]msg.SignalPlace, len(deliveries))
	count := 0
	for n := range deliveries {
		if deliveries[n].IsSignal() {
			places[n] = msg.SignalPlace{InJournal: true, Entry: entry, Number: count}
			count++
		}
	}
	return places
}

// eachBuried visits the letters of the run's starting signals. The name of the signal is empty before msg.RulesDefaults.
func (i *instance) eachBuried(visit func(id msg.InvocationID, name string, place msg.SignalPlace)) {
	w := i.workflow()
	if w.Buried != nil {
		for number, place := range w.Buried.Places {
			if place != (msg.SignalPlace{}) {
				visit(letterID(w.Buried.First, number), "", place)
			}
		}
	}
	if letters := w.SignalsOrZero().Letters; letters != nil {
		for number, signal := range i.heldFor(letters).selectedBy(letters) {
			if i.kind.startsRun(signal.Name) {
				visit(letterID(letters.First, number), signal.Name, signal.place)
			}
		}
	}
}

// reclaim is the decision of a restart about the buried starting signals of its run.
type reclaim struct {
	letters []msg.InvocationID // whose signals the new run gets

	// The other signals.
	places    map[msg.SignalPlace]bool // in the journal and the header
	delivered msg.SignalCounts         // the numbers of those
	carried   []string                 // keys in msg.CarriedField
}

// reclaimOf decides about the buried signals of a run. A restart that would drop a signal leaves its letter alone.
// A letter that is gone was redelivered or discarded, and that was the fate of its signal.
func (q request) reclaimOf(i *instance) reclaim {
	c := reclaim{places: map[msg.SignalPlace]bool{}}
	deliversSignals := len(q.Steps) > 0 && !q.Restart.Has(msg.RestartDropSignals)
	i.eachBuried(func(id msg.InvocationID, name string, place msg.SignalPlace) {
		switch {
		case deliversSignals && q.p.deadLetters.Find(id) != nil:
			c.letters = append(c.letters, id)
		case place.InJournal:
			c.places[place] = true
			c.delivered.Add(name, 1)
		default:
			c.carried = append(c.carried, place.Key)
		}
	})
	return c
}

// journalWithout returns a journal without the omitted signals. The code has not received them, so it replays alike.
func (c reclaim) journalWithout(journal [][]byte) [][]byte {
	if len(c.places) == 0 {
		return journal
	}

	journal = slices.Clone(journal)
	for n, item := range journal {
		entry, err := msg.DecodeEntry(item)
		if err != nil { // the restart reports it
			continue
		}
		if kept := c.without(n, entry.Deliveries); len(kept) < len(entry.Deliveries) {
			entry.Deliveries = kept
			journal[n] = msg.AppendEntry(nil, &entry)
		}
	}
	return journal
}

// without returns the deliveries of an entry, or those that follow the last one, without the omitted signals.
func (c reclaim) without(entry int, deliveries []msg.Delivery) (kept []msg.Delivery) {
	for at, place := range signalPlaces(entry, deliveries) {
		if !c.places[place] {
			kept = append(kept, deliveries[at])
		}
	}
	return kept
}

// write adds the decision to the record of the restart.
func (c reclaim) write(r *msg.Record, i *instance) {
	r.Discarded = append(r.Discarded, c.letters...)
	if !i.carries() {
		return
	}
	if len(c.carried) == i.fieldNamed(msg.CarriedField).Len() {
		i.dropCarried(r)
		return
	}
	for _, key := range c.carried {
		if _, isCarried := i.fieldNamed(msg.CarriedField).Entries.Get(key); isCarried {
			r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeRemove, Field: msg.CarriedField, Key: key})
		}
	}
}
