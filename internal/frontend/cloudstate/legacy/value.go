package legacy

import (
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/legacywire"
)

// This file translates values. One without a type stays so, and the proxy refuses it.

// stateOf returns the state that a delta makes from an empty value, or nil for no delta.
func stateOf(whole *wire.CrdtDelta) *legacywire.State {
	s := new(legacywire.State)
	switch d := whole.GetDelta().(type) {
	case nil:
		return nil
	case *wire.CrdtDelta_Gcounter:
		s.State = &legacywire.State_Gcounter{Gcounter: d.Gcounter}
	case *wire.CrdtDelta_Pncounter:
		s.State = &legacywire.State_Pncounter{Pncounter: &legacywire.PNCounterState{Value: d.Pncounter.GetChange()}}
	case *wire.CrdtDelta_Gset:
		s.State = &legacywire.State_Gset{Gset: d.Gset}
	case *wire.CrdtDelta_Orset:
		s.State = &legacywire.State_Orset{Orset: &wire.GSetDelta{Added: d.Orset.GetAdded()}}
	case *wire.CrdtDelta_Lwwregister:
		s.State = &legacywire.State_Lwwregister{Lwwregister: d.Lwwregister}
	case *wire.CrdtDelta_Flag:
		s.State = &legacywire.State_Flag{Flag: d.Flag}
	case *wire.CrdtDelta_Vote:
		s.State = &legacywire.State_Vote{Vote: &legacywire.VoteState{
			VotesFor: uint32(d.Vote.GetVotesFor()), TotalVoters: uint32(d.Vote.GetTotalVoters()), SelfVote: d.Vote.GetSelfVote()}}
	case *wire.CrdtDelta_Ormap:
		m := new(legacywire.ORMapState)
		for _, e := range d.Ormap.GetAdded() {
			m.Entries = append(m.Entries, &legacywire.Entry{Key: e.Key, Value: stateOf(e.Delta)})
		}
		s.State = &legacywire.State_Ormap{Ormap: m}
	}
	return s
}

// deltaOfState is the inverse of stateOf.
func deltaOfState(state *legacywire.State) *wire.CrdtDelta {
	d := new(wire.CrdtDelta)
	switch s := state.GetState().(type) {
	case *legacywire.State_Gcounter:
		d.Delta = &wire.CrdtDelta_Gcounter{Gcounter: s.Gcounter}
	case *legacywire.State_Pncounter:
		d.Delta = &wire.CrdtDelta_Pncounter{Pncounter: &wire.PNCounterDelta{Change: s.Pncounter.GetValue()}}
	case *legacywire.State_Gset:
		d.Delta = &wire.CrdtDelta_Gset{Gset: s.Gset}
	case *legacywire.State_Orset:
		d.Delta = &wire.CrdtDelta_Orset{Orset: &wire.ORSetDelta{Added: s.Orset.GetAdded()}}
	case *legacywire.State_Lwwregister:
		d.Delta = &wire.CrdtDelta_Lwwregister{Lwwregister: s.Lwwregister}
	case *legacywire.State_Flag:
		d.Delta = &wire.CrdtDelta_Flag{Flag: s.Flag}
	case *legacywire.State_Vote:
		d.Delta = &wire.CrdtDelta_Vote{Vote: &wire.VoteDelta{
			VotesFor: int32(s.Vote.GetVotesFor()), TotalVoters: int32(s.Vote.GetTotalVoters()), SelfVote: s.Vote.GetSelfVote()}}
	case *legacywire.State_Ormap:
		d.Delta = &wire.CrdtDelta_Ormap{Ormap: &wire.ORMapDelta{Added: deltasOfEntries(s.Ormap.GetEntries())}}
	}
	return d
}

func deltasOfEntries(entries []*legacywire.Entry) (deltas []*wire.ORMapEntryDelta) {
	for _, e := range entries {
		deltas = append(deltas, &wire.ORMapEntryDelta{Key: e.Key, Delta: deltaOfState(e.Value)})
	}
	return deltas
}

// legacyDelta translates a delta of protocol 0.2.
func legacyDelta(delta *wire.CrdtDelta, forNPM bool) *legacywire.Delta {
	l := new(legacywire.Delta)
	switch d := delta.GetDelta().(type) {
	case *wire.CrdtDelta_Gcounter:
		l.Delta = &legacywire.Delta_Gcounter{Gcounter: d.Gcounter}
	case *wire.CrdtDelta_Pncounter:
		l.Delta = &legacywire.Delta_Pncounter{Pncounter: d.Pncounter}
	case *wire.CrdtDelta_Gset:
		l.Delta = &legacywire.Delta_Gset{Gset: d.Gset}
	case *wire.CrdtDelta_Orset:
		l.Delta = &legacywire.Delta_Orset{Orset: d.Orset}
	case *wire.CrdtDelta_Lwwregister:
		l.Delta = &legacywire.Delta_Lwwregister{Lwwregister: d.Lwwregister}
	case *wire.CrdtDelta_Flag:
		l.Delta = &legacywire.Delta_Flag{Flag: d.Flag}
	case *wire.CrdtDelta_Vote:
		l.Delta = &legacywire.Delta_Vote{Vote: d.Vote}
	case *wire.CrdtDelta_Ormap:
		l.Delta = &legacywire.Delta_Ormap{Ormap: legacyMapDelta(d.Ormap, forNPM)}
	}
	return l
}

// legacyMapDelta gives npm's library each new set or map as an empty one, and its content as an
// update. The library throws on elements in the state of an entry, and it adds before it updates.
func legacyMapDelta(d *wire.ORMapDelta, forNPM bool) *legacywire.ORMapDelta {
	l := &legacywire.ORMapDelta{Cleared: d.GetCleared(), Removed: d.GetRemoved()}
	update := func(e *wire.ORMapEntryDelta) {
		l.Updated = append(l.Updated, &legacywire.EntryDelta{Key: e.Key, Delta: legacyDelta(e.Delta, forNPM)})
	}
	for _, e := range d.GetUpdated() {
		update(e)
	}
	for _, e := range d.GetAdded() {
		first := e.Delta
		if empty := emptied(first); forNPM && empty != nil {
			first = empty
			update(e)
		}
		l.Added = append(l.Added, &legacywire.Entry{Key: e.Key, Value: stateOf(first)})
	}
	return l
}

// emptied returns an empty value for a set or a map, and nil for the other types.
func emptied(whole *wire.CrdtDelta) *wire.CrdtDelta {
	switch whole.GetDelta().(type) {
	case *wire.CrdtDelta_Gset:
		return &wire.CrdtDelta{Delta: &wire.CrdtDelta_Gset{Gset: new(wire.GSetDelta)}}
	case *wire.CrdtDelta_Orset:
		return &wire.CrdtDelta{Delta: &wire.CrdtDelta_Orset{Orset: new(wire.ORSetDelta)}}
	case *wire.CrdtDelta_Ormap:
		return &wire.CrdtDelta{Delta: &wire.CrdtDelta_Ormap{Ormap: new(wire.ORMapDelta)}}
	}
	return nil
}

// currentDelta translates a delta of the legacy dialect.
func currentDelta(delta *legacywire.Delta) *wire.CrdtDelta {
	d := new(wire.CrdtDelta)
	switch l := delta.GetDelta().(type) {
	case *legacywire.Delta_Gcounter:
		d.Delta = &wire.CrdtDelta_Gcounter{Gcounter: l.Gcounter}
	case *legacywire.Delta_Pncounter:
		d.Delta = &wire.CrdtDelta_Pncounter{Pncounter: l.Pncounter}
	case *legacywire.Delta_Gset:
		d.Delta = &wire.CrdtDelta_Gset{Gset: l.Gset}
	case *legacywire.Delta_Orset:
		d.Delta = &wire.CrdtDelta_Orset{Orset: l.Orset}
	case *legacywire.Delta_Lwwregister:
		d.Delta = &wire.CrdtDelta_Lwwregister{Lwwregister: l.Lwwregister}
	case *legacywire.Delta_Flag:
		d.Delta = &wire.CrdtDelta_Flag{Flag: l.Flag}
	case *legacywire.Delta_Vote:
		d.Delta = &wire.CrdtDelta_Vote{Vote: l.Vote}
	case *legacywire.Delta_Ormap:
		m := &wire.ORMapDelta{Cleared: l.Ormap.GetCleared(), Removed: l.Ormap.GetRemoved(), Added: deltasOfEntries(l.Ormap.GetAdded())}
		for _, e := range l.Ormap.GetUpdated() {
			m.Updated = append(m.Updated, &wire.ORMapEntryDelta{Key: e.Key, Delta: currentDelta(e.Delta)})
		}
		d.Delta = &wire.CrdtDelta_Ormap{Ormap: m}
	}
	return d
}
