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
//  1. The record that makes such a letter also writes its id and the signal's place into msg.Workflow.Buried.
//  2. A restart delivers the signal only if its own record discards the letter. Otherwise the new run has no trace of it.

// firstLetterID returns the id of the first dead letter that a run leaves. The index alone does not name the run,
// because a repartition brings together runs with the same one.
func (f runRecord) firstLetterID() msg.InvocationID {
	run := msg.FingerprintOf("unread", f.i.ref.String(), strconv.FormatUint(uint64(f.w.Run), 10))
	return letterID(f.p.derivedInvocation(run), 0)
}

// letterID returns the id of any letter of a run. These have one time, and lists and bulk actions then go by the id.
// So the id ends with the letter's number.
func letterID(first msg.InvocationID, number int) msg.InvocationID {
	binary.BigEndian.PutUint16(first[len(first)-2:], uint16(number))
	return first
}

// signalPlaces returns the place of each signal among the deliveries of an entry, and zero for the others. Requests do not
// count, because one that is withdrawn leaves its entry.
func signalPlaces(entry int, deliveries []msg.Delivery) []msg.SignalPlace {
	places := make([]msg.SignalPlace, len(deliveries))
	count := 0
	for n := range deliveries {
		if d := &deliveries[n]; d.Kind == msg.DeliverySignal && d.By.RequestID().IsZero() {
			places[n] = msg.SignalPlace{InJournal: true, Entry: entry, Number: count}
			count++
		}
	}
	return places
}

// placesOf returns the place of each starting signal among the unreceived ones of a last turn, and zero for the others.
// A run receives the signals of one name in their order, so the unreceived ones are the last.
func (g *group) placesOf(unreceived []msg.Delivery) []msg.SignalPlace {
	places := make([]msg.SignalPlace, len(unreceived))
	missing := map[string][]int{} // positions in unreceived, by name
	for n := range unreceived {
		if name := unreceived[n].Name; g.i.kind.startsRun(name) {
			missing[name] = append(missing[name], n)
		}
	}

	journal := g.i.journal()
	for entry := len(journal); entry >= 0 && len(missing) > 0; entry-- {
		deliveries := g.deliveries // the entry of this turn is not in the journal yet
		if entry < len(journal) {
			decoded, _ := msg.DecodeEntry(journal[entry]) // the run has executed it
			deliveries = decoded.Deliveries
		}
		for at, place := range slices.Backward(signalPlaces(entry, deliveries)) {
			name := deliveries[at].Name
			left := missing[name]
			if !place.InJournal || len(left) == 0 {
				continue
			}
			places[left[len(left)-1]] = place
			missing[name] = left[:len(left)-1]
			if len(left) == 1 {
				delete(missing, name)
			}
		}
	}
	return places
}

// noteBuried writes the places of a run's dead letters into its header, in the order of their numbers. The letter of a
// plain signal has no place.
func (f runRecord) noteBuried(places []msg.SignalPlace) {
	if slices.ContainsFunc(places, func(place msg.SignalPlace) bool { return place != msg.SignalPlace{} }) {
		f.w.Buried = &msg.BuriedSignals{First: f.firstLetterID(), Places: places}
	}
}

// reclaim is the decision of a restart about the buried starting signals of its run.
type reclaim struct {
	letters []msg.InvocationID // whose signals the new run gets
	omitted []msg.SignalPlace  // the places of the others
}

// reclaimOf decides about the buried signals of a run. A restart that would drop a signal leaves its letter alone.
// A letter that is gone was redelivered or discarded, and that was the fate of its signal.
func (q request) reclaimOf(w *msg.Workflow) (c reclaim) {
	if w.Buried == nil {
		return c
	}

	deliversSignals := len(q.Steps) > 0 && !q.Restart.Has(msg.RestartDropSignals)
	for number, place := range w.Buried.Places {
		switch id := letterID(w.Buried.First, number); {
		case place == msg.SignalPlace{}:
		case deliversSignals && q.p.deadLetters.Find(id) != nil:
			c.letters = append(c.letters, id)
		default:
			c.omitted = append(c.omitted, place)
		}
	}
	return c
}

// journalWithout returns a journal without the omitted signals. The code has not received them, so it replays alike.
func (c reclaim) journalWithout(journal [][]byte) [][]byte {
	if len(c.omitted) == 0 {
		return journal
	}

	journal = slices.Clone(journal)
	for n, item := range journal {
		entry, err := msg.DecodeEntry(item)
		if err != nil { // the restart reports it
			continue
		}
		var kept []msg.Delivery
		for at, place := range signalPlaces(n, entry.Deliveries) {
			if !slices.Contains(c.omitted, place) {
				kept = append(kept, entry.Deliveries[at])
			}
		}
		if len(kept) < len(entry.Deliveries) {
			entry.Deliveries = kept
			journal[n] = msg.AppendEntry(nil, &entry)
		}
	}
	return journal
}

// write adds the decision to the record of the restart.
func (c reclaim) write(r *msg.Record, i *instance) {
	r.Discarded = append(r.Discarded, c.letters...)
	if !i.carries() {
		return
	}
	for _, place := range c.omitted {
		if _, isCarried := i.fieldNamed(msg.CarriedField).Entries.Get(place.Key); isCarried {
			r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeRemove, Field: msg.CarriedField, Key: place.Key})
		}
	}
}
