package ingress

import (
	"errors"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// receiver holds the parts of the program that a request names.
type receiver struct {
	served  *served      // nil if the program lacks the kind
	handler *msg.Handler // nil if the kind lacks it, or the operation runs none
}

// resolve looks up the names of a request.
func (i *Ingress) resolve(r *msg.Request) receiver {
	to := receiver{served: i.kinds.Get(r.Target.Kind)}
	if to.served != nil && r.Operation.RunsHandler() {
		to.handler = to.served.handlers.Get(r.Handler)
	}
	return to
}

// admit returns an error if a request is invalid or there is no room for its work.
func (i *Ingress) admit(r *msg.Request) *msg.Error { return i.admitTo(i.resolve(r), r) }

// admitTo is admit for a request that is resolved.
func (i *Ingress) admitTo(to receiver, r *msg.Request) *msg.Error {
	i.noteInput(r)
	if err := i.checkReady(); err != nil {
		return err
	}
	switch r.Operation.Scope() {
	case msg.ScopeAll, msg.ScopeSteps, msg.ScopeInvocation:
		return i.checkRoomFor(r)
	case msg.ScopeSurvey:
		if !isForAllViews(r) && (r.Survey == nil || int(r.Survey.Partition) >= i.config.Partitions) {
			return msg.Invalid("the survey names none of the %d partitions", i.config.Partitions)
		}
		return i.checkRoomForViews(r)
	case msg.ScopeEvent:
		return i.admitRaise(r)
	case msg.ScopeLock:
		return i.admitRelease(r)
	case msg.ScopeStarts:
		_, err := i.findKind(to.served, r)
		return err.AsRefusal()
	}
	if i.hasUnknownPlace(r) {
		return CheckKey(r)
	}
	kind, err := i.findKind(to.served, r)
	if err != nil {
		return err.AsRefusal()
	}
	if r.Operation.Scope() == msg.ScopeKind {
		if r.Limit < 1 {
			return msg.Invalid("the limit is %d, want at least 1", r.Limit)
		}
		return nil
	}
	if err := CheckKey(r); err != nil {
		return err
	}
	if kind.kind.IsRemoteChild() && r.Operation == msg.OperationRestart {
		return msg.RestartOfRemoteChild(r.Target)
	}
	if kind.kind.Remote != nil && (r.Operation == msg.OperationDelete || r.Operation.RunsHandler()) {
		return msg.ClosedKind(r.Target.Kind)
	}
	if r.Operation == msg.OperationDelete && to.served == nil {
		r.Marks.Update(func(m *msg.RareMarks) { m.Call.LacksKind = true })
	}
	return i.admitHandler(kind, to.handler, r)
}

// AdmitForwarded returns an error if this program cannot process a request that another node has
// admitted, because that node has another version of the program.
func (i *Ingress) AdmitForwarded(r *msg.Request) *msg.Error {
	i.config.Memory.NoteWithoutWait(len(r.Payload.Body)) // the frames behind it include heartbeats
	kind := msg.Kind{Name: r.Target.Kind}
	if r.Operation >= msg.OperationCount {
		return msg.Errorf(msg.CodeUnavailable,
			"the node that owns the partition is too old for operation %d: deploy the version to all nodes", r.Operation)
	}
	if r.Target.Kind == "" || kind.Hidden() || i.hasUnknownPlace(r) {
		return nil
	}
	served := i.kinds.Get(r.Target.Kind)
	needed := needsCode(r) || r.Operation == msg.OperationDelete && !r.Marks.Call().LacksKind
	if served == nil && needed || r.Operation.RunsHandler() && served.handlers.Get(r.Handler) == nil {
		return msg.Errorf(msg.CodeUnavailable,
			"the node that owns %s has another version of the program, without %s: deploy the version to all nodes", r.Target, r.Handler)
	}

	// This node's code gets the input, and may lack a field that the other node has. Such a refusal ends no request, so
	// it needs no look at the key: a repeat gets its answer once both nodes have the same version.
	if r.Lossless && !r.OnlyRepeat && r.Operation.RunsHandler() {
		if err := i.checkInput(r); err != nil && err.Advice.Refusal {
			return err
		}
	}
	return nil
}

// noteInput counts the input of a request. If that reveals a shortage, the partition learns it before the request.
func (i *Ingress) noteInput(r *msg.Request) { i.config.Memory.Note(len(r.Payload.Body)) }

// checkReady returns an error unless the Ingress is open.
func (i *Ingress) checkReady() *msg.Error {
	switch i.state.Load() {
	case open:
		return nil
	case stopping:
		return ErrStopped
	}
	return msg.Errorf(msg.CodeUnavailable, "the server is recovering: try again later")
}

// findKind returns the kind of a request's target: kind, or else a retired one. It returns an error if an operation on
// workflows has an entity as its target, or the other way round.
func (i *Ingress) findKind(kind *served, r *msg.Request) (*served, *msg.Error) {
	name := r.Target.Kind
	retired := kind == nil && !r.Operation.RunsHandler()
	if retired {
		kind = i.retiredKind(name)
	}
	switch workflow := isForWorkflow(r); {
	case kind == nil && r.Operation == msg.OperationErase:
		return nil, msg.NotFound("unknown kind or workflow %q; kinds: %s; workflows: %s", name, i.names(false, name), i.names(true, name))
	case kind == nil && workflow:
		return nil, msg.NotFound("unknown workflow %q; workflows: %s", name, i.names(true, name))
	case kind == nil:
		return nil, msg.NotFound("unknown kind %q; kinds: %s", name, i.names(false, name))
	case workflow && kind.kind.Form != msg.FormWorkflow:
		return nil, msg.NotFound("%s is a kind of entities, not a workflow: use /v1/entities/%[1]s", name)
	case !workflow && kind.kind.Form == msg.FormWorkflow && r.Operation.Scope() != msg.ScopeInstance:
		return nil, msg.NotFound("%s is a workflow, not a kind of entities: use /v1/workflows/%[1]s or holdfast workflow; holdfast erase deletes its runs", name)
	case retired && needsCode(r):
		return nil, msg.NotFound("workflow %s has no code in this program, and %s needs it: deploy the code, or terminate the run", name, r.Operation.Name())
	}
	return kind, nil
}

// isForWorkflow reports whether the target of a request must be a workflow.
func isForWorkflow(r *msg.Request) bool {
	return r.Mode != 0 || r.Operation.Scope() == msg.ScopeWorkflow
}

// names lists the names of the workflows or of the kinds of entities, for errors.
func (i *Ingress) names(workflows bool, unknown string) string {
	var names []string
	for name, kind := range i.kinds.All() {
		if workflows == (kind.kind.Form == msg.FormWorkflow) && !kind.kind.IsClosed() {
			names = append(names, name)
		}
	}
	if !workflows {
		names = slices.AppendSeq(names, maps.Keys(i.views))
	}
	return joinSorted(names) + spelling.Suggest(unknown, names)
}

// withNearestKind adds the nearest kind to the reply about an instance of an unknown kind that no partition has.
func (i *Ingress) withNearestKind(reply msg.Reply, unknown string) msg.Reply {
	if reply.Err == nil || reply.Err.Code != msg.CodeNotFound {
		return reply
	}
	if question := spelling.Suggest(unknown, slices.Sorted(i.kinds.Names())); question != "" {
		reply.Err = msg.NotFound("%s%s", reply.Err.Message, question)
	}
	return reply
}

func joinSorted(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	sort.Strings(names)
	return strings.Join(names, ", ")
}

// CheckKey returns an error if the key of the target is invalid.
func CheckKey(r *msg.Request) *msg.Error {
	err := msg.ValidKey(r.Target.Key)
	switch {
	case err == nil:
		return nil
	case isForWorkflow(r):
		return msg.Invalid("invalid id of a workflow: %s", asError(err).Message)
	}
	return asError(err)
}

// asError returns err itself, or an invalid_argument error with its text.
func asError(err error) *msg.Error {
	var known *msg.Error
	if err == nil {
		return nil
	}
	if errors.As(err, &known) {
		return known
	}
	return msg.Invalid("%v", err)
}

// delayMax is the longest delay of a request. Longer delays are mistakes in the unit.
const delayMax = 100 * 365 * 24 * time.Hour

// admitHandler returns an error if the kind cannot process the request.
func (i *Ingress) admitHandler(kind *served, h *msg.Handler, r *msg.Request) *msg.Error {
	writes := r.Operation.NeedsRoom()
	if r.Operation.RunsHandler() {
		if r.Mode == msg.ModeSignal {
			if err := confusedRequest(&kind.kind, h, r); err != nil {
				return err.AsRefusal()
			}
		}
		if h == nil || r.Mode != 0 && h.Mode != r.Mode {
			return kind.unknownHandler(r).AsRefusal()
		}
		if kind.kind.Form == msg.FormMachine && r.Operation != msg.OperationSubmit {
			return msg.Invalid("%s is a message of machine %s, which has no reply: send it, over HTTP with POST …/%[1]s/send",
				r.Handler, r.Target.Kind)
		}
		writes = h.Mode != msg.ModeRead && h.Mode != msg.ModeQuery
		if h.Input == nil && len(r.Payload.Body) > 0 && IsNothing(r.Payload) {
			r.Payload = msg.Payload{} // so that null, {} and an empty body are the same request
		}
	}
	if err := i.checkBody(r); err != nil {
		return err
	}
	if r.NotBefore > 0 && r.NotBefore > i.config.Now().Add(delayMax) {
		return msg.Invalid("the request is delayed until %s, want at most 100 years", r.NotBefore.Std().Format(time.RFC3339))
	}
	switch refusal := i.checkInput(r); {
	case !writes:
		return refusal
	case refusal != nil:
		return i.admitOnlyRepeat(r, refusal)
	}
	return i.checkRoom()
}

// admitOnlyRepeat returns the refusal of an input, unless the request may repeat one that an earlier program has
// accepted. Only its partition knows that, and gives it the stored answer or the refusal. Like any repeat it
// needs room, because it may wait there with its body, and renew its key.
func (i *Ingress) admitOnlyRepeat(r *msg.Request, refusal *msg.Error) *msg.Error {
	if r.Identity.IsZero() || !r.Operation.NeedsIdentity() {
		return refusal
	}
	if err := i.checkRoom(); err != nil {
		return err
	}

	r.OnlyRepeat = true
	r.Err = refusal
	return nil
}

func (i *Ingress) checkBody(r *msg.Request) *msg.Error {
	if size := len(r.Payload.Body) + r.Err.Size(); size > i.config.BodyBytesMax {
		return msg.Errorf(msg.CodePayloadTooLarge, "the body has %d bytes, want at most %d", size, i.config.BodyBytesMax)
	}
	return nil
}

// checkInput returns an error if the program refuses the input.
func (i *Ingress) checkInput(r *msg.Request) *msg.Error {
	if i.config.Description.Refuse == nil || r.Operation == msg.OperationAnswer { // it names a handler, but has no input
		return nil
	}
	return i.config.Description.Refuse(r)
}

// unknownHandler returns an error with the names of the handlers, signals or queries.
func (s *served) unknownHandler(r *msg.Request) *msg.Error {
	switch r.Mode {
	case msg.ModeSignal:
		return msg.NotFound("workflow %s has no signal %q; signals: %s", r.Target.Kind, r.Handler, s.names(msg.ModeSignal, r.Handler))
	case msg.ModeQuery:
		return msg.NotFound("workflow %s has no query %q; queries: %s", r.Target.Kind, r.Handler, s.names(msg.ModeQuery, r.Handler))
	case msg.ModeWorkflow:
		return msg.NotFound("workflow %s has no function in this program", r.Target.Kind)
	}
	return msg.NotFound("kind %s has no handler %q; handlers: %s", r.Target.Kind, r.Handler, s.names(0, r.Handler))
}

// names lists the handlers of a mode, or all for mode 0, for errors.
func (s *served) names(mode msg.Mode, unknown string) string {
	var names []string
	for n := range s.kind.Handlers {
		if h := &s.kind.Handlers[n]; mode == 0 || h.Mode == mode && !h.Replies {
			names = append(names, h.Name)
		}
	}
	return joinSorted(names) + spelling.Suggest(unknown, names)
}

// errSimulated is an error that only simulations return.
var errSimulated = errors.New("simulated refusal")

// checkRoomFor returns an error if the operation of a request is new work, and there is no room.
func (i *Ingress) checkRoomFor(r *msg.Request) *msg.Error {
	if !r.Operation.NeedsRoom() {
		return nil
	}
	return i.checkRoom()
}

// checkRoom returns an error if there is no room for new work.
func (i *Ingress) checkRoom() *msg.Error {
	err := i.config.Room()
	if err == nil && invariant.Sometimes(invariant.RefuseWork) {
		err = errSimulated
	}
	if err != nil {
		return msg.Errorf(msg.CodeResourceExhausted, "no room for new work: %v; reads are possible", err)
	}
	return nil
}
