package engine

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/engine/ordered"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// instances holds the instances of a partition that are in memory. Some are tombstones:
// they are deleted, but a reply or a replay may still need their index.
//
// Invariants:
//
//  1. byRef and order hold the same instances, each under its ref.
//  2. recent is nil or one of them.
//  3. A live part belongs to one instance, or is spare and empty.
type instances struct {
	byRef  map[msg.Ref]*instance
	order  *ordered.Tree[*instance] // the same, by ref
	recent *instance                // the last one that was found, or whose run ended: a step looks for the same ref several times
	loaded *instance                // the last instance that Load has read; its entries follow
	spare  []*live                  // empty, for the next busy instances

	liveRuns     chain.List[*instance] // those with a live part that may be runs
	liveEntities chain.List[*instance] // the others with a live part
}

// spareMax bounds the spare live parts. Few instances become busy in one step.
const spareMax = 64

func newInstances() instances {
	compare := func(a, b *instance) int { return a.ref.Compare(b.ref) }
	return instances{byRef: map[msg.Ref]*instance{}, order: ordered.NewTree(compare)}
}

// get returns the instance of a ref, or nil.
func (s *instances) get(ref msg.Ref) *instance {
	if i := s.recent; i != nil && i.ref.Is(&ref) {
		i.recent = true
		return i
	}
	i := s.byRef[ref]
	if i != nil {
		s.recent, i.recent = i, true
	}
	return i
}

// add creates an instance. It copies the key, so that the instance does not keep the memory
// of a whole request.
func (s *instances) add(ref msg.Ref, k *kind) *instance {
	i := &instance{ref: ref, kind: k}
	if i.ref.Key = strings.Clone(ref.Key); k != nil {
		i.ref.Kind = k.Name
	}
	s.put(i)
	return i
}

// put adds an instance.
func (s *instances) put(i *instance) {
	s.byRef[i.ref] = i
	s.order.Add(i)
	s.recent = i
}

// remove removes an instance.
func (s *instances) remove(i *instance) {
	if s.recent == i {
		s.recent = nil
	}
	if i.live != nil {
		s.liveListOf(i).Remove(&i.live.link)
	}
	delete(s.byRef, i.ref)
	s.order.Delete(i)
}

// ensureLive returns i.live, which it creates if it is nil.
func (s *instances) ensureLive(i *instance) *live {
	if i.live != nil {
		return i.live
	}
	if last := len(s.spare) - 1; last >= 0 {
		i.live, s.spare = s.spare[last], s.spare[:last]
	} else {
		i.live = new(live)
	}
	s.liveListOf(i).Push(&i.live.link, i)
	return i.live
}

func (s *instances) liveListOf(i *instance) *chain.List[*instance] {
	if i.mayBeRun() {
		return &s.liveRuns
	}
	return &s.liveEntities
}

// freeLive removes the live part of an idle instance, and keeps the memory for another one.
func (s *instances) freeLive(i *instance) {
	s.liveListOf(i).Remove(&i.live.link)
	if l := i.live; len(s.spare) < spareMax {
		*l = live{queue: fifo.Emptied(l.queue)}
		s.spare = append(s.spare, l)
	}
	i.live = nil
}
