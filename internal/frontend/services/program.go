// Package services runs services written with the Restate SDKs. Each invocation is a run of a workflow.
//
// Invariants:
//
//  1. A kept fold is used only if its last turn has made the last entry of the journal.
//  2. Only hidden requests and messages start or signal an invocation.
package services

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/frontend/services/fold"
	"github.com/holdfast-io/holdfast/internal/frontend/services/object"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// keptBytesMax bounds the folds between their turns: about 15,000 small ones. Other runs fold their journals again.
const keptBytesMax = 64 << 20

type served struct {
	program.Performer
	retention time.Duration

	mutex sync.Mutex
	kept  map[msg.Ref]*keptFold
	order chain.List[*keptFold] // by their last turns
	bytes int
}

var _ program.Program = (*served)(nil)

type keptFold struct {
	fold.Fold
	next msg.Point // of the turn that may use it
	turn uint64    // the last one
	link chain.Link[*keptFold]
}

// NewProgram returns the program of invocations, objects and the registry. The performer runs their attempts.
func NewProgram(retention time.Duration, attempts program.Performer) program.Program {
	return &served{Performer: attempts, retention: retention, kept: map[msg.Ref]*keptFold{}}
}

// Describe implements program.Program.
func (s *served) Describe() program.Description {
	return program.Description{
		Kinds:      []msg.Kind{object.Kind(), registry.Kind(), fold.Kind(s.retention)},
		Activities: []program.Activity{{Name: invoke.Activity, Doc: "Runs the handler of an invocation in its service.", Remote: true}},
		Views:      []program.View{object.View()},
		Refuse:     refuse,
	}
}

// refuse keeps callers from forging frames, and from private handlers. Hidden requests do not come here.
func refuse(r *msg.Request) *msg.Error {
	if r.Target.Kind != invoke.Kind || !r.Operation.RunsHandler() {
		return nil
	}
	return msg.Invalid("this port does not start, signal or query invocations: use the port of --services")
}

// Turn implements program.Program.
func (s *served) Turn(_ context.Context, t *msg.Turn) *msg.Outcome {
	switch kind := t.Message.Target.Kind; {
	case kind == invoke.ObjectKind:
		return object.Turn(t, s.retention)
	case kind == invoke.RegistryKind:
		return registry.Turn(t)
	case t.Mode != msg.ModeWorkflow:
		return fold.Query(t)
	}
	k := s.take(t.Message.Target)
	if k == nil || t.Previous == 0 || k.turn != t.Previous || k.next != t.Point() {
		k = &keptFold{next: t.Point()}
	}
	o := k.Turn(t)
	if !o.Ended && o.Fault == "" {
		k.turn = t.Run
		k.next.Number++
		s.keep(k)
	}
	return o
}

// take removes the fold of a run and returns it, or nil.
func (s *served) take(run msg.Ref) *keptFold {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	k := s.kept[run]
	s.remove(k)
	return k
}

func (s *served) keep(k *keptFold) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.remove(s.kept[k.next.Target]) // of a turn of the partition's previous loop
	s.kept[k.next.Target] = k
	s.order.Push(&k.link, k)
	s.bytes += k.Bytes()
	for s.bytes > keptBytesMax {
		s.remove(s.order.First())
	}
}

func (s *served) remove(k *keptFold) {
	if k != nil {
		delete(s.kept, k.next.Target)
		s.order.Remove(&k.link)
		s.bytes -= k.Bytes()
	}
}
