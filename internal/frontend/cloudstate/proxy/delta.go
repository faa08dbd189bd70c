package proxy

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/replicated"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// electorate translates the deltas of CRDTs. Only votes need its fields.
type electorate struct {
	self   string
	voters []string // sorted, with self
}

// nestingMax bounds maps in maps. Libraries for protobuf decode 100 levels, and a map has three.
const nestingMax = 30

func (e *electorate) storedDelta(in *wire.CrdtDelta, depth int) (d replicated.Delta, err error) {
	switch w := in.GetDelta().(type) {
	case nil:
		return d, violation("it has a delta without a type: set one, also for an empty value")
	case *wire.CrdtDelta_Gcounter:
		if d.Type, d.Number = replicated.GCounter, w.Gcounter.GetIncrement(); int64(d.Number) < 0 {
			return d, violation("it adds %d to a GCounter: use a PNCounter", int64(d.Number))
		}
	case *wire.CrdtDelta_Pncounter:
		d.Type, d.Number = replicated.PNCounter, uint64(w.Pncounter.GetChange())
	case *wire.CrdtDelta_Gset:
		d.Type, d.Added = replicated.GSet, storedElements(w.Gset.GetAdded())
	case *wire.CrdtDelta_Orset:
		d = replicated.Delta{Type: replicated.ORSet, Cleared: w.Orset.GetCleared(), Removed: storedElements(w.Orset.GetRemoved()), Added: storedElements(w.Orset.GetAdded())}
	case *wire.CrdtDelta_Lwwregister:
		d = storedWrite(w.Lwwregister, time.Now().UnixMilli())
	case *wire.CrdtDelta_Flag:
		if d.Type = replicated.Flag; w.Flag.GetValue() {
			d.Number = 1
		}
	case *wire.CrdtDelta_Vote:
		if d.Type, d.Removed = replicated.Vote, []replicated.Entry{{Key: []byte(e.self)}}; w.Vote.GetSelfVote() {
			d.Added, d.Removed = d.Removed, nil
		}
	case *wire.CrdtDelta_Ormap:
		d = replicated.Delta{Type: replicated.ORMap, Cleared: w.Ormap.GetCleared(), Removed: storedElements(w.Ormap.GetRemoved())}
		if d.Updated, err = e.storedEntries(w.Ormap.GetUpdated(), depth+1); err == nil {
			d.Added, err = e.storedEntries(w.Ormap.GetAdded(), depth+1)
		}
	}
	return d, err
}

func storedWrite(w *wire.LWWRegisterDelta, now int64) replicated.Delta {
	d := replicated.Delta{Type: replicated.LWWRegister, Content: storedElement(w.GetValue()), Number: uint64(w.GetCustomClockValue())}
	switch w.GetClock() {
	case wire.CrdtClock_CUSTOM:
	case wire.CrdtClock_CUSTOM_AUTO_INCREMENT:
		d.Wins = true
	case wire.CrdtClock_REVERSE:
		d.Number = uint64(-now)
	default:
		d.Number, d.Wins = uint64(now), true
	}
	return d
}

func storedElement(a *anypb.Any) []byte { return codec.Append(nil, new(storedAny(a))) }

func storedElements(list []*anypb.Any) (entries []replicated.Entry) {
	for _, a := range list {
		entries = append(entries, replicated.Entry{Key: storedElement(a)})
	}
	return entries
}

func (e *electorate) storedEntries(list []*wire.ORMapEntryDelta, depth int) (entries []replicated.Entry, err error) {
	if depth > nestingMax {
		return nil, violation("it has more than %d maps in each other", nestingMax)
	}
	for _, entry := range list {
		d, err := e.storedDelta(entry.Delta, depth)
		if err != nil {
			return nil, err
		}
		entries = append(entries, replicated.Entry{Key: storedElement(entry.Key), Delta: d})
	}
	return entries, nil
}

// wireDelta translates a result of replicated.Diff. It returns nil for no change.
func (e *electorate) wireDelta(d *replicated.Delta) *wire.CrdtDelta {
	w := new(wire.CrdtDelta)
	switch d.Type {
	case replicated.None:
		return nil
	case replicated.GCounter:
		w.Delta = &wire.CrdtDelta_Gcounter{Gcounter: &wire.GCounterDelta{Increment: d.Number}}
	case replicated.PNCounter:
		w.Delta = &wire.CrdtDelta_Pncounter{Pncounter: &wire.PNCounterDelta{Change: int64(d.Number)}}
	case replicated.GSet:
		w.Delta = &wire.CrdtDelta_Gset{Gset: &wire.GSetDelta{Added: wireElements(d.Added)}}
	case replicated.ORSet:
		w.Delta = &wire.CrdtDelta_Orset{Orset: &wire.ORSetDelta{Cleared: d.Cleared, Removed: wireElements(d.Removed), Added: wireElements(d.Added)}}
	case replicated.LWWRegister:
		w.Delta = &wire.CrdtDelta_Lwwregister{Lwwregister: &wire.LWWRegisterDelta{Value: wireElement(d.Content)}}
	case replicated.Flag:
		w.Delta = &wire.CrdtDelta_Flag{Flag: &wire.FlagDelta{Value: d.Number != 0}}
	case replicated.ORMap:
		w.Delta = &wire.CrdtDelta_Ormap{Ormap: &wire.ORMapDelta{Removed: wireElements(d.Removed), Updated: e.wireEntries(d.Updated), Added: e.wireEntries(d.Added)}}
	case replicated.Vote:
		w.Delta = &wire.CrdtDelta_Vote{Vote: e.count(d.Added)}
	}
	return w
}

func (e *electorate) count(yes []replicated.Entry) *wire.VoteDelta {
	v := &wire.VoteDelta{TotalVoters: int32(len(e.voters))}
	for _, voter := range yes {
		if slices.Contains(e.voters, string(voter.Key)) {
			v.VotesFor++
		}
		v.SelfVote = v.SelfVote || string(voter.Key) == e.self
	}
	return v
}

func wireElement(encoded []byte) *anypb.Any { return wireAny(cloudstate.DecodeElement(encoded)) }

func wireElements(entries []replicated.Entry) (list []*anypb.Any) {
	for _, entry := range entries {
		list = append(list, wireElement(entry.Key))
	}
	return list
}

func (e *electorate) wireEntries(entries []replicated.Entry) (list []*wire.ORMapEntryDelta) {
	for _, entry := range entries {
		list = append(list, &wire.ORMapEntryDelta{Key: wireElement(entry.Key), Delta: e.wireDelta(&entry.Delta)})
	}
	return list
}
