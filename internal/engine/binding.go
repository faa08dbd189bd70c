package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// bindingTable holds the names of bound kinds, handlers, events and activities. It refuses
// outcomes that use other names, because this process could not execute them.
//
// Invariants:
//
//  1. A table never changes. A refused outcome is refused again until the program is
//     restarted.
//  2. The error names the missing binding and says how to add it.
type bindingTable struct {
	kinds      map[string]*kind
	events     map[string]bool
	activities map[string]bool
}

// newBindingTable returns a table. If activities is nil, the table accepts every activity.
func newBindingTable(kinds map[string]*kind, events []msg.Event, activities map[string]bool) *bindingTable {
	t := &bindingTable{kinds: kinds, events: map[string]bool{}, activities: activities}
	for n := range events {
		t.events[events[n].Name] = true
	}
	return t
}

// refuse returns an error if an outcome uses a kind, a handler, a workflow, an event or an
// activity that is not bound.
func (t *bindingTable) refuse(o *msg.Outcome) *msg.Error {
	for n := range o.Sends {
		if err := t.checkTarget(&o.Sends[n]); err != nil {
			return err
		}
	}
	if o.Tail != nil {
		if err := t.checkTarget(o.Tail); err != nil {
			return err
		}
	}
	for n := range o.Tasks {
		if name := o.Tasks[n].Activity; t.activities != nil && !t.activities[name] {
			return missingBinding("activity " + name)
		}
	}
	return nil
}

func (t *bindingTable) checkTarget(out *msg.Outgoing) *msg.Error {
	switch out.Kind {
	case msg.MessageEventPrepare:
		if !t.events[out.Handler] {
			return missingBinding("event " + out.Handler)
		}
		return nil
	case msg.MessageCancel, msg.MessageDelete, msg.MessageExists, msg.MessagePermit: // they need no handler
		return nil
	}

	k := t.kinds[out.Target.Kind]
	switch h := msg.HiddenKindOf(out.Target.Kind); {
	case k != nil && k.handlers[out.Handler] != nil && out.Handler != msg.HandlerPromise:
		return nil
	case out.Handler == msg.HandlerRun && k == nil:
		return missingKind("workflow " + out.Target.Kind)
	case k == nil && h != nil && h.Family:
		return msg.NotFound("%s %s is not bound: add its Options to the app and restart the server", h.Noun, h.Name(out.Target.Kind))
	case k == nil:
		return missingKind("kind " + out.Target.Kind)
	default:
		return missingBinding("handler " + out.Handler + " of " + out.Target.Kind)
	}
}

// refuseInput returns the reason why the program cannot handle a message. An earlier
// version of the program has bound its handler.
func (t *bindingTable) refuseInput(m *msg.Message) string {
	if err := t.checkTarget(&msg.Outgoing{Target: m.Target, Handler: m.Handler}); err != nil {
		return err.Message
	}
	return "handler " + m.Handler + " of " + m.Target.Kind + " no longer takes messages: bind the handler that did"
}

// missingBinding returns the error for a name that is not bound. The name begins with its sort,
// as in "activity pay".
func missingBinding(name string) *msg.Error {
	if isOfServices(name) {
		return msg.NotFound("%s is not bound: restart the server with --services", name)
	}
	return msg.NotFound("%s is not bound: add its Handle to the app and restart the server", name)
}

// isOfServices reports whether such a name belongs to the code that runs services.
func isOfServices(name string) bool {
	return name == "workflow invocation" || name == "activity invocation-attempt" || name == `kind \service-object`
}

// missingKind is missingBinding for the target of a message, which may belong to another application.
func missingKind(name string) *msg.Error {
	err := missingBinding(name)
	if !isOfServices(name) {
		err.Message += "; if another application serves it, see " + msg.RemotePage
	}
	return err
}

// isEntityKind reports whether the program serves a kind, and that is no workflow. Any goroutine may call it.
func (t *bindingTable) isEntityKind(name string) bool {
	k := t.kinds[name]
	return k != nil && !k.isWorkflow()
}

// isOwnKind reports whether the program serves a kind that Remote has not added. Any goroutine may call it.
func (t *bindingTable) isOwnKind(name string) bool {
	k := t.kinds[name]
	return k != nil && k.Remote == nil
}

// skippedBy returns the kinds that a survey need not look at.
func (t *bindingTable) skippedBy(s *scan.Scan) func(string) bool {
	if s.Subject == msg.SubjectRuns {
		return t.isEntityKind
	}
	if s.Subject == msg.SubjectOverview && s.Survey.FromIndex {
		return t.isWorkflowKind
	}
	return nil
}

// isWorkflowKind reports whether the program serves a workflow. Any goroutine may call it.
func (t *bindingTable) isWorkflowKind(name string) bool { return t.kinds[name].isWorkflow() }

// indexedFor returns the kinds that a survey takes from the index of runs. The overview visits a kind that
// the program lacks, because that may have entities.
func (t *bindingTable) indexedFor(q *msg.Survey) func(string) bool {
	if q.Subject == msg.SubjectOverview {
		return t.isWorkflowKind
	}
	return func(name string) bool { return (q.Kind == "" || name == q.Kind) && !t.isEntityKind(name) }
}
