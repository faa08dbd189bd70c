package translate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets an erased id keep the ids of its descendants, which only its journal had. So the names of remote runs
// outlive a lost response (docs/design/clock.md#an-erased-id-keeps-its-family).

const (
	// familyBytesMax bounds the names in one family. They are in a request and in a header, with at most msg.DoubtsMax members.
	familyBytesMax = 64 << 10
	// membersMax bounds the members of all families of an erasure. In a long chain, each run is in the family of all before it.
	membersMax = 4 * erasedMax
)

// ErasedBy returns msg.Survey.ErasedBy for a bulk erasure. It is zero if the request has no identity, and so no retry.
func ErasedBy(id msg.Identity, q msg.Survey) msg.Fingerprint {
	if id.IsZero() {
		return msg.Fingerprint{}
	}
	return msg.FingerprintOf(id.IdempotencyKey, fmt.Sprint(id.Session, id.SessionNumber), q.Kind, q.Attribute, q.Find, q.Key, q.Prefix)
}

// recallFamilies asks for the families of the targets that an attempt with the same identity has removed, because their
// steps have only repeated its result. After a failure, leaveRemote says that their children are unknown.
func (e *Eraser) recallFamilies(ctx context.Context, named []*erased) {
	for _, x := range named {
		if len(e.callees) == 0 || *x.err != nil || (!x.removed && !e.ended) {
			continue
		}
		request := e.Request
		request.Target = x.Ref
		request.Identity = msg.Identity{}
		request.Payload.Body, _ = json.Marshal(msg.ErasureStep{Action: msg.ErasureRecall}) // all its types have a JSON form

		var r msg.ErasureReply
		if reply := do(ctx, e.Door, &request); reply.Err == nil && json.Unmarshal(reply.Payload.Body, &r) == nil {
			e.adoptFamily(x, r.Family)
		}
	}
}

// adoptFamily notes the family that an earlier erasure has left at an id. It may be nil.
func (e *Eraser) adoptFamily(x *erased, f *msg.Family) {
	if f == nil {
		return
	}
	x.isRecalled, x.lacksJournal, x.relation = true, f.Partial, f.Relation
	for _, m := range f.Members {
		e.recalled = append(e.recalled, &erased{
			ErasureTarget: msg.ErasureTarget{Ref: m.Ref}, err: x.err, isRecalled: true,
			lacksJournal: m.LacksJournal, relation: m.Relation, refused: m.Refused,
		})
		e.noteParent(m.Ref, x.Ref)
	}
}

func (e *Eraser) noteParent(child, parent msg.Ref) {
	if known := e.parents[child]; len(e.callees) > 0 && (len(known) == 0 || known[len(known)-1] != parent) {
		e.parents[child] = append(known, parent)
	}
}

// wasRefused reports whether the id of a remote run was taken each time that its remote child tried to start it.
func (e *Eraser) wasRefused(x *erased) bool {
	return x.refused || (x.start != nil && !e.reached[x.Ref])
}

// openFamily is a msg.Family that is being collected.
type openFamily struct {
	*msg.Family
	bytes  int
	isFull bool
	last   msg.Ref // the member that has come by last
}

// collectFamilies gives each stopped instance the family that it keeps after its removal.
func (e *Eraser) collectFamilies(named, stopped []*erased) {
	if len(e.callees) == 0 {
		return
	}
	families := map[msg.Ref]*openFamily{}
	for _, x := range stopped {
		x.family = &msg.Family{Partial: x.lacksJournal || !e.Children, Relation: x.relation}
		families[x.Ref] = &openFamily{Family: x.family}
	}
	for _, x := range named {
		if x.family != nil {
			x.family.Request = e.ErasedBy
		}
	}

	// Remote children come first, so that no local child displaces the name of a remote run.
	kinds := e.Door.Describe().Kinds
	rank := func(x *erased) int {
		if k := kindNamed(kinds, x.Ref.Kind); k != nil && k.IsRemoteChild() {
			return 0
		}
		return 1
	}
	members := slices.Concat(stopped, e.recalled)
	sorting.Slice(members, func(a, b *erased) int { return cmp.Or(rank(a)-rank(b), a.Ref.Compare(b.Ref)) })

	room := membersMax
	for _, x := range members {
		e.addToAncestors(families, msg.Member{Ref: x.Ref, Relation: x.relation, Refused: e.wasRefused(x), LacksJournal: x.lacksJournal}, &room)
	}
}

// addToAncestors adds a member to the families above it. Those above a full one are full too, since they include it.
func (e *Eraser) addToAncestors(families map[msg.Ref]*openFamily, m msg.Member, room *int) {
	for next := slices.Clone(e.parents[m.Ref]); len(next) > 0; next = next[1:] {
		f := families[next[0]]
		if f == nil || f.isFull || f.last == m.Ref || next[0] == m.Ref {
			continue
		}
		f.last = m.Ref
		next = append(next, e.parents[next[0]]...)

		f.bytes += len(m.Ref.Kind) + len(m.Ref.Key)
		if *room == 0 || len(f.Members) == msg.DoubtsMax || f.bytes > familyBytesMax {
			f.isFull, f.Partial = true, true
			continue
		}
		f.Members = append(f.Members, m)
		*room--
	}
}
