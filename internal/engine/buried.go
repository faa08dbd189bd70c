package engine

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file ties the dead letters of starting signals to the run that has left them (docs/adr/0228). The journal or
// msg.CarriedField still has such a signal, so a restart and a redelivery could both deliver it.
//
// Invariants:
//
//  1. The record that ends the run notes in the header how to find the letter and its signal.
//  2. A restart delivers the signal only if its own record discards the letter. Otherwise the new run has no trace of it.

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
