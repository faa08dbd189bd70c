package engine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file passes more signals to the next run of a workflow than fit into a header. They are in the
// journal already, so the record of the tail call only counts them, and its fold copies them to
// msg.CarriedField. The turns of the next run take them from there, before any input. If that run
// has another id, they are sent to it in batches.

// carry returns the deliveries for the header of the next run. If they are too many, it writes
// changes that carry the signals among them. The changes follow the last entry of the journal.
func (f runRecord) carry(deliveries []msg.Delivery) []msg.Delivery {
	if msg.SizeOf(deliveries) <= f.p.batchBytes() {
		return deliveries
	}
	counts := map[string]uint32{}
	for n := range deliveries {
		if d := &deliveries[n]; d.Kind == msg.DeliverySignal {
			counts[d.Name]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		f.Changes = append(f.Changes, msg.Change{Kind: msg.ChangeCarry, Field: msg.CarriedField, Key: name, Offset: counts[name]})
	}
	return slices.DeleteFunc(deliveries, func(d msg.Delivery) bool { return d.Kind == msg.DeliverySignal })
}

// clearJournal writes into the record of a tail call that the journal is empty. It drops the turn's
// entry, unless the fold copies signals from it.
func (f runRecord) clearJournal() {
	if !slices.ContainsFunc(f.Changes, func(c msg.Change) bool { return c.Kind == msg.ChangeCarry || c.Kind == msg.ChangeBury }) {
		f.Changes = slices.DeleteFunc(f.Changes, func(c msg.Change) bool { return c.Field != msg.CarriedField && c.Field != msg.RequestsField })
	}
	f.Changes = append(f.Changes, msg.Change{Kind: msg.ChangeClear, Field: msg.JournalField})
}

// carrySignals applies a msg.ChangeCarry. A run receives the signals of one name in their order, so
// the unreceived ones are the last. Keys of later records sort first: a run has got its signals from the
// front of the map. A tail call to another id has refused its requests, and has not counted them.
func (f folding) carrySignals(c *msg.Change) {
	left, journal := c.Offset, f.i.journal()
	leavesID := f.r.Workflow != nil && f.r.Workflow.HandedOver()
	passes := func(d *msg.Delivery) bool {
		return d.Kind == msg.DeliverySignal && d.Name == c.Key && (!leavesID || d.By.RequestID().IsZero())
	}

	for n := len(journal) - 1; n >= 0 && left > 0; n-- {
		entry, _ := msg.DecodeEntry(journal[n]) // the run has executed it
		for place := len(entry.Deliveries) - 1; place >= 0 && left > 0; place-- {
			if d := entry.Deliveries[place : place+1]; passes(&d[0]) {
				key := fmt.Sprintf("%016x%08x%08x", ^uint64(f.r.Index), n, place)
				f.i.mapField(c.Field).Put(key, msg.AppendEntry(nil, &msg.Entry{Deliveries: d}))
				left--
			}
		}
	}
}

// carries reports whether signals of an earlier run wait for this one.
func (i *instance) carries() bool { return i.fieldNamed(msg.CarriedField) != nil }

// addCarried adds carried signals to the group while it has room.
func (g *group) addCarried() {
	g.i.fieldNamed(msg.CarriedField).Entries.Scan(func(key string, value []byte) bool {
		if g.isFull() {
			return false
		}
		entry, _ := msg.DecodeEntry(value) // written by carrySignals
		g.add(entry.Deliveries[0])
		g.carried = append(g.carried, key)
		return true
	})
}

// eachUndelivered visits the carried signals that the group lacks, in their order, until visit returns false.
func (g *group) eachUndelivered(visit func(key string, signal *msg.Delivery) bool) {
	heldSignals{i: g.i, taken: g.carried}.eachCarried(visit)
}

// carriedSignal returns the carried signal with a key, which must exist.
func (i *instance) carriedSignal(key string) *msg.Delivery {
	value, _ := i.fieldNamed(msg.CarriedField).Entries.Get(key)
	return decodeCarried(value)
}

func decodeCarried(value []byte) *msg.Delivery {
	entry, _ := msg.DecodeEntry(value) // written by carrySignals
	return &entry.Deliveries[0]
}

// consumeCarried writes into a record that the carried signals of the group are delivered.
func (g *group) consumeCarried(r *msg.Record) {
	for _, key := range g.carried {
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeRemove, Field: msg.CarriedField, Key: key})
	}
}

// dropCarried writes into a record that no later run gets the carried signals.
func (i *instance) dropCarried(r *msg.Record) {
	if i.carries() {
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeClear, Field: msg.CarriedField})
	}
}
