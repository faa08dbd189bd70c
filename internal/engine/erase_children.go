package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file finds the children of the runs that an erasure removes.

// children returns the workflows that the kept runs of an id have started, sent a start to, or handed over to.
func (e erasure) children(i *instance) (list []msg.ErasureChild) {
	for _, f := range i.earlierRuns() {
		list = append(list, e.startsOf(earlierHeader(f), f.Items[1:])...)
	}
	if w := i.workflow(); w != nil {
		list = append(list, e.startsOf(w, i.journal())...)
	}
	starter := msg.StarterOf(i.ref)
	for n := range list {
		list[n].Starter = starter
	}
	return list
}

// lacksJournal reports whether an id may have had a run or a round whose journal is gone, with the names of its children.
func (i *instance) lacksJournal() bool {
	w, earlier := i.workflow(), i.earlierRuns()
	if w == nil || w.Tombstone {
		return true
	}

	lacksRuns := int(w.LineageOrZero().Earlier) > len(earlier)
	lacksRounds := w.Follows || slices.ContainsFunc(earlier, func(f *field.Field) bool { return earlierHeader(f).Follows })
	return lacksRuns || lacksRounds
}

// startsOf returns the starts of one run, without those that were refused.
func (e erasure) startsOf(w *msg.Workflow, journal [][]byte) []msg.ErasureChild {
	starts := []msg.ErasureChild{{Ref: w.Next}} // by the number of the step
	end := func(step msg.StepNumber, err *msg.Error) {
		if int(step) >= len(starts) {
			return
		}
		to := starts[step].Ref
		switch {
		case msg.IsStartConflict(err, to):
			starts[step] = msg.ErasureChild{}
		case msg.IsStartConflict(err, msg.Ref{Kind: msg.WorkflowOfRemoteChild(to.Kind), Key: to.Key}):
			starts[step].Refused = true // It stays a child, because the remote child has the input.
		}
	}

	end(0, w.Err)
	for _, item := range journal {
		entry, _ := msg.DecodeEntry(item) // the steps of a newer version are unknown
		for _, d := range entry.Deliveries {
			if d.Kind == msg.DeliveryOutcome && d.Step > 0 {
				end(d.Step, d.Err)
			}
		}
		for n := range entry.Steps {
			starts = append(starts, e.childOf(&entry.Steps[n]))
		}
	}

	starts = append(starts, e.remoteChildrenOf(starts)...)
	return slices.DeleteFunc(starts, func(child msg.ErasureChild) bool { return !e.namesWorkflow(child.Ref.Kind) })
}

// remoteChildrenOf returns the remote children through which starts have gone to other applications. The step of a sent start
// names the workflow itself.
func (e erasure) remoteChildrenOf(starts []msg.ErasureChild) (remoteChildren []msg.ErasureChild) {
	for n := range e.p.config.Kinds {
		k := &e.p.config.Kinds[n]
		if !k.IsRemoteChild() {
			continue
		}
		for _, start := range starts {
			if start.Ref.Kind == msg.WorkflowOfRemoteChild(k.Name) {
				start.Ref.Kind = k.Name
				remoteChildren = append(remoteChildren, start)
			}
		}
	}
	return remoteChildren
}

// relation returns what the last end in the journal of a remote child says about its run.
func (i *instance) relation() (r msg.Relation) {
	if i.kind == nil || !i.kind.IsRemoteChild() {
		return ""
	}
	r = crossing.FateOf(i.journal()).Relation

	// After a restart, the remote child may have joined the run that its own earlier start had begun.
	if r == msg.RelationJoined && i.workflow().LineageOrZero().Earlier > 0 {
		return ""
	}
	return r
}

// childOf returns the start that a step has sent, or zero.
func (e erasure) childOf(s *msg.Step) msg.ErasureChild {
	to, handler := s.Addressee()
	ofInvocation := e.p.kinds[e.Target.Kind].isForeign()
	switch {
	case s.Kind != msg.StepChild && (s.Kind != msg.StepSend || handler != msg.HandlerRun):
		return msg.ErasureChild{}
	case len(s.Input.Body) == 0 && s.InputBytes > 0 && ofInvocation: // its Hash is that of the input
		return msg.ErasureChild{Ref: to, Input: s.Hash, Value: s.Hash}
	case len(s.Input.Body) == 0 && (s.InputBytes > 0 || (!ofInvocation && !e.p.kinds[to.Kind].isForeign())): // the input is unknown
		return msg.ErasureChild{Ref: to}
	case s.InputBytes > uint64(len(s.Input.Body)):
		return msg.ErasureChild{Ref: to, Outline: msg.FingerprintOf(s.Input.Body)}
	default:
		child := instance{kind: e.p.kinds[to.Kind]}
		return msg.ErasureChild{Ref: to, Input: bodyFingerprint(s.Input), Value: child.valueFingerprint(s.Input)}
	}
}

// compareInput compares the input of a run with that of a start.
func (i *instance) compareInput(child *msg.ErasureChild) likeness {
	if !child.Input.IsZero() && i.workflow().Input == child.Input {
		return inputSame
	}
	input, kept := i.startInput()
	switch {
	case i.kind.isForeign() || input.ContentType == invocationContentType:
		return compareArgument(child, input, kept)
	case !child.Input.IsZero():
		return likenessOf(i.lastingInput() == child.Value)
	case !kept || child.Outline.IsZero() || i.kind == nil: // an outline depends on the type
		return inputUnknown
	}
	return compareOutline(child, input.Body, i.startType())
}

func likenessOf(same bool) likeness {
	if same {
		return inputSame
	}
	return inputOther
}

// compareOutline compares an input with the outline of a start. Only earlier releases have left the affinities of addresses in it.
func compareOutline(child *msg.ErasureChild, body []byte, t *value.Type) likeness {
	fits := func(text []byte) bool {
		v, ok := value.Of(text, t)
		return ok && outlineFingerprint(v) == child.Outline
	}
	return likenessOf(fits(body) || fits(value.WithAffinity(body, nil, nil)))
}

func outlineFingerprint(v value.Value) msg.Fingerprint {
	return msg.FingerprintOf(value.Outline(v, msg.StepInputMax))
}

// The parts of the stored form of invoke.Input that an erasure reads.
const (
	invocationContentType    = "application/x-holdfast-input"
	invocationSort           = 5
	invocationIdempotencyKey = 6
	invocationArgument       = 8
	invocationSortWorkflow   = 4
)

// compareArgument is compareInput for an invocation whose input has other bytes than the start. A step of a Go workflow
// keeps only the argument, which need not fit if only the parent can have made the id.
func compareArgument(child *msg.ErasureChild, input msg.Payload, kept bool) likeness {
	argument, shared := readInvocation(input)
	switch {
	case !kept || !shared || (child.Input.IsZero() && child.Outline.IsZero()):
		return inputUnknown
	case child.Outline.IsZero():
		return likenessOf(bodyFingerprint(argument) == child.Input)
	}
	return compareOutline(child, argument.Body, nil)
}

// readInvocation returns the argument of an invocation, and whether other callers can make its id. They may, if the input is unreadable.
// It leaves other fields unread, so those may have any number and type.
func readInvocation(input msg.Payload) (argument msg.Payload, shared bool) {
	d := msg.NewDecoder("Input", input.Body)
	for d.Next() {
		switch d.Field() {
		case invocationSort:
			shared = d.Uvarint() == invocationSortWorkflow || shared
		case invocationIdempotencyKey:
			shared = len(d.View()) > 0 || shared
		case invocationArgument:
			argument.Body = d.View()
		}
	}
	return argument, shared || d.Err() != nil
}

// owedReceipts returns the records of sources that wait at an instance. A source bounds its open records.
func (i *instance) owedReceipts() (list []msg.Receipt) {
	note := func(to msg.ReplyTo) {
		if to.Receipt() {
			list = append(list, msg.Receipt{Source: to.Target.Key, Number: to.Step})
		}
	}
	if i.owned == nil {
		return nil
	}
	for a := range i.owned.inbox.All() {
		note(a.message.ReplyTo)
	}
	if w := i.workflow(); w != nil {
		for _, to := range w.Callers {
			note(to)
		}
	}
	return list
}
