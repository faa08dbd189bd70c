package vr

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/pieces"
)

// kind is the kind of a message. The names are those of the paper.
type kind uint8

const (
	request         kind = iota // Entries are proposals
	prepare                     // Entries follow Index; without any, the paper's Commit and StartView
	prepareOK                   // the entries up to Index are durable
	startViewChange             // the sender suspects the leader of View
	doViewChange                // the sender has entered View; its log ends at Index and is from Normal
	getState                    // the sender needs the entries after Index
	newState                    // Entries follow Index, up to the end of the log; Snapshot may replace the others
)

func (k kind) String() string {
	return [...]string{"Request", "Prepare", "PrepareOK", "StartViewChange", "DoViewChange", "GetState", "NewState"}[k]
}

type message struct {
	Kind                        kind
	View, Normal, Index, Commit uint64
	Entries                     [][]byte
	Snapshot                    *snapshot
}

func (m message) String() string {
	return fmt.Sprintf("%v{view:%d index:%d commit:%d entries:%d}", m.Kind, m.View, m.Index, m.Commit, len(m.Entries))
}

// snapshot is the result of the entries up to an index.
type snapshot struct {
	Index uint64
	State []byte
}

// record is one write. Its entries replace all after Index.
type record struct {
	View, Normal, Commit, Index uint64
	Entries                     [][]byte
	Snapshot                    *snapshot
}

// state is the durable part of a Log.
type state struct {
	view     uint64
	normal   uint64 // the last view whose first log this node had; below view during a view change
	commit   uint64 // stored only with other changes
	snapshot snapshot
	entries  [][]byte // after the snapshot
}

func (s *state) last() uint64 { return s.snapshot.Index + uint64(len(s.entries)) }

// after returns the entries after an index, which is not below that of the snapshot.
func (s *state) after(index uint64) [][]byte { return s.entries[index-s.snapshot.Index:] }

// certain returns the index up to which the entries are those of the view.
func (s *state) certain() uint64 {
	if s.normal < s.view {
		return s.commit
	}
	return s.last()
}

func (s *state) fold(r record) {
	s.view, s.normal, s.commit = r.View, r.Normal, r.Commit
	if r.Snapshot != nil {
		s.snapshot, s.entries = *r.Snapshot, nil
	}
	if r.Index < s.last() {
		s.entries = slices.Clip(s.entries[:r.Index-s.snapshot.Index]) // messages share the old array
	}
	s.entries = append(s.entries, r.Entries...)
}

// write stores the views, and replaces the entries after an index. A snapshot, if there is one,
// replaces the others.
func (l *Log) write(index uint64, entries [][]byte, s *snapshot) {
	r := record{View: l.view, Normal: l.normal, Commit: l.commit, Index: index, Entries: entries, Snapshot: s}
	if l.fold(r); s != nil {
		l.store.Replace(r)
	} else {
		l.store.Append(r)
	}
}

// merge adds entries of the view, which leave no gap, and ends a view change.
func (l *Log) merge(m message) {
	certain, changing := l.certain(), l.normal < l.view
	l.normal, l.commit = l.view, max(l.commit, m.Commit)
	switch {
	case m.Index > certain:
		l.write(m.Index, m.Entries, m.Snapshot)
	case changing || m.Index+uint64(len(m.Entries)) > certain:
		l.write(certain, m.Entries[certain-m.Index:], nil)
	}
}

// askState asks a node for the missing entries. The answer may be large, so the pause before
// the next question grows.
func (l *Log) askState(from replica.ID) {
	if l.stateWait == 0 {
		l.stateAsked = min(l.stateAsked+1, quorumTicks)
		l.stateWait = l.stateAsked
		l.link.Send(from, message{Kind: getState, View: l.view, Index: l.certain()})
	}
}

func (l *Log) sendState(to replica.ID, index uint64) {
	if l.pieces.Sending(to) {
		return
	}
	m := message{Kind: newState, View: l.view, Index: index, Commit: l.commit}
	if index < l.snapshot.Index {
		m.Index, m.Snapshot = l.snapshot.Index, new(l.snapshot)
	}
	m.Entries = l.after(m.Index)
	if m.Snapshot == nil || l.pieces.Fits(m, m.Snapshot.State) {
		l.link.Send(to, m)
		return
	}

	// The node asks for the entries when it has the snapshot.
	head := message{Kind: newState, View: l.view, Index: m.Index}
	l.pieces.Send(to, pieces.Name{Index: m.Index}, head, m.Snapshot.State)
}

func (l *Log) wantsSnapshot(from replica.ID, head message, _ uint64) bool {
	return slices.Contains(l.context.Nodes(), from) && head.Index > l.certain()
}

// receiveSnapshot installs a snapshot that has come in pieces, also from an earlier view: its entries are
// committed, and views keep changing while a majority waits for this node.
func (l *Log) receiveSnapshot(_ replica.ID, head message, state []byte) {
	if head.View > l.view {
		l.enter(head.View)
	}
	if head.Index <= l.certain() {
		return
	}

	// The snapshot does not end a view change, and later entries stay: they may be committed too.
	l.commit = head.Index
	l.write(head.Index, l.after(min(head.Index, l.last())), &snapshot{head.Index, state})
	l.stateAsked, l.stateWait = 0, 0
	l.apply()
}

// takeState takes the log of the leader or, as the next leader, the log that it has chosen.
func (l *Log) takeState(m message) {
	if l.leading() || m.Index > l.certain() && m.Snapshot == nil {
		return
	}

	// A snapshot in pieces can overtake an answer. The late answer must not end the view change: the
	// log would be cut after the snapshot, without the entries that the view has there.
	if l.normal < l.view && m.Index+uint64(len(m.Entries)) < l.commit {
		return
	}

	l.stateAsked, l.stateWait = 0, 0
	if l.merge(m); l.leading() {
		l.lead()
	} else {
		l.acknowledge()
	}
}
