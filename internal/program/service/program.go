package service

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/base/byname"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/courier"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Program runs the turns of an app.
type Program struct {
	Sources  []*SourceRule // the server runs them
	Webhooks []*Webhook

	description    program.Description
	kinds          byname.Table[*servedKind]
	activities     map[string]*ActivityBinding
	inputs         map[[2]string]*shape.Input // by kind and handler; of an event the kind is empty
	activityInputs map[string]*shape.Input
	warned         map[*shape.Input]*atomic.Bool // see warnOfSurplus; nil: no input has a codec
	exact          bool
	generic        bool // an input has interfaces
	interceptors   []*Interceptor
	errors         Errors
	runtime        *workflow.Runtime
	schedules      map[string]*schedule.Declared // by key; nil: no workflow is served
	services       invoke.Directory              // may be nil
	feeds          *feed.Program
	slots          map[msg.Slot]*slot
	receivers      map[[2]string]receiver  // like inputs
	checker        *Checker                // nil in a server
	faked          map[*Workflow]*Workflow // the workflow that each fake replaces

	queues                            queue.Program
	queuedActivities, queuedWorkflows map[string]*InQueue // by name

	app     *App
	courier *courier.Courier // nil: the app has no Remote
	routed  bool             // it has a courier, or is made of several apps
}

var _ program.Program = (*Program)(nil)

// servedKind is a kind that is ready to run.
type servedKind struct {
	*boundKind
	handlers   byname.Table[*boundHandler] // by name and alias
	events     map[string]*boundHandler    // by event
	definition *workflow.Definition        // of a workflow, or of an initialiser
	indexes    []*boundIndex
	derived    []*Attribute
	reader     *boundHandler // shows states; nil for a workflow
	fake       Function      // replaces all editions of a workflow; nil outside of tests

	warnedOfRoot atomic.Bool // see warnOfLargeRoot
}

// Program returns the program of an app that Validate accepts.
func (a *App) Program() *Program {
	p := &Program{activities: map[string]*ActivityBinding{}, inputs: map[[2]string]*shape.Input{},
		activityInputs: map[string]*shape.Input{}, exact: a.Exact, interceptors: a.interceptors, errors: a.Errors, app: a}
	p.runtime = workflow.New(workflow.Config{Logger: program.Logger, InputType: p.inputType, SameHandler: p.isSameHandler, Claim: p.claimOfActivity})
	p.description = program.Description{App: a.Name, CodeVersion: a.codeVersion(), Keys: a.keys(), Refuse: p.refuse, Unknown: p.unknown, Fields: p.slotFields}
	p.description.Present = p.present
	p.description.Unreadable = p.unreadable
	p.Sources, p.Webhooks = a.sources, a.webhooks
	p.description.Carried = a.carried()
	p.addQueues(a)
	for _, e := range a.expected {
		p.description.Expected = append(p.description.Expected, e.Codes...)
	}
	for _, b := range a.activities {
		if d := b.Activity; p.activities[d.Name] == nil {
			p.activities[d.Name], p.activityInputs[d.Name] = b, shape.NewInput("activity "+d.Name, &d.Input)
			p.description.Activities = append(p.description.Activities,
				program.Activity{Name: d.Name, Doc: d.Doc, Concurrency: b.Options.Concurrency, Pool: b.Options.Pool, AtMostOnce: b.Options.AtMostOnce})
		}
	}
	for _, k := range a.kinds() {
		if k.declaration != nil && p.kinds.Get(k.declaration.Name) == nil {
			p.addKind(k)
		}
	}
	p.addIndexes(a)
	p.addFeeds(a)
	p.addSlots(a)
	p.addRemotes(a)
	p.routed = p.courier != nil || a.members != nil
	for _, b := range a.events {
		p.inputs[[2]string{"", b.Event.Name}] = shape.NewInput("event "+b.Event.Name, &b.Event.Shape)
	}
	for _, in := range p.inputs {
		p.generic = p.generic || in.IsGeneric()
		p.watchSurplus(in)
		if in.IsMessage() {
			p.description.TakesMessage = p.takesMessage
		}
	}
	p.description.Events = a.describeEvents()
	for n := range p.description.Events {
		e := &p.description.Events[n]
		e.Type = p.inputs[[2]string{"", e.Name}].Type()
	}
	sorting.Slice(p.description.Events, func(x, y program.Event) int { return strings.Compare(x.Name, y.Name) })
	sorting.Slice(p.description.Kinds, func(x, y msg.Kind) int { return strings.Compare(x.Name, y.Name) })
	sorting.Slice(p.description.Activities, func(x, y program.Activity) int { return strings.Compare(x.Name, y.Name) })
	return p
}

func (p *Program) addKind(bound *boundKind) {
	d := bound.declaration
	k := &servedKind{boundKind: bound}
	if w := k.workflow(); w != nil {
		p.addDerived(k)
		k.definition = p.workflow(k)
		p.addSchedules(d.Name, w.Schedules)
	} else if d.plan != nil { // otherwise no constructor has made the declaration
		p.addHandlers(k)
	}
	p.kinds.Set(d.Name, k)
	for _, h := range d.declared() {
		in := shape.NewInput(h.String(), &h.Input)
		for _, name := range append([]string{h.Name}, h.Aliases...) {
			p.inputs[[2]string{d.Name, name}] = in
		}
	}
	kind := k.describe()
	kind.Carried = p.app.ownerOf(d.Name).carried()
	if in := p.queuedWorkflows[d.Name]; in != nil {
		kind.Queue = in.Queue.Name
	}
	for n := range kind.Handlers {
		if in := p.inputs[[2]string{d.Name, kind.Handlers[n].Name}]; in != nil {
			kind.Handlers[n].Type = in.Type()
		}
	}
	p.description.Kinds = append(p.description.Kinds, kind)
}

// inputType is workflow.Config.InputType.
func (p *Program) inputType(to workflow.Receiver) workflow.InputType {
	in := p.inputs[[2]string{to.Kind, to.Name}]
	if to.Activity {
		in = p.activityInputs[to.Name]
	}
	if in == nil {
		return nil
	}
	return in
}

// isSameHandler is workflow.Config.SameHandler.
func (p *Program) isSameHandler(kind, name, other string) bool {
	in := p.inputs[[2]string{kind, name}]
	return in != nil && in == p.inputs[[2]string{kind, other}]
}

// addHandlers makes the handlers of an entity or machine ready to run.
func (p *Program) addHandlers(k *servedKind) {
	state := newStateCodec(k.declaration, k.options)
	if k.initialised() {
		k.definition = p.initialiser(state)
	}
	carried := p.app.ownerOf(k.declaration.Name).carried()
	ready := func(b *Binding) *boundHandler {
		return &boundHandler{name: b.Handler.String(), declaration: b.Handler, state: state,
			activities: p.activities, queued: p.queuedActivities, interceptors: p.interceptors, errors: p.errors,
			carried: carried, program: p, run: carrying(carried, b.runner())}
	}
	k.events = map[string]*boundHandler{}
	k.reader = newReader("the inspection of "+k.declaration.Name, k.boundKind)
	for _, b := range k.bindings {
		h := ready(b)
		h.input = [2]string{k.declaration.Name, b.Handler.Name}
		if k.declaration.Form == msg.FormEntity && b.Handler.Mode == msg.ModeUpdate {
			h.errors = p.errors.ofUpdate()
		}
		for _, name := range append([]string{b.Handler.Name}, b.Handler.Aliases...) {
			if k.handlers.Get(name) == nil {
				k.handlers.Set(name, h)
			}
		}
	}
	for _, b := range k.reactions {
		h := ready(&b.Binding)
		h.input = [2]string{"", b.Event.Name}
		k.events[b.Event.Name] = h
	}
}

func (k *boundKind) describe() msg.Kind {
	d := k.declaration
	kind := msg.Kind{Name: d.Name, Form: d.Form, Affinity: d.AffinityName(), Doc: d.Doc, StateVersion: uint32(k.version())}
	if o := k.options; o != nil {
		kind.StateBytesMax, kind.IdleTTL, kind.Strict, kind.Initialised = o.StateBytesMax, o.IdleTTL, o.Strict, o.Create != nil
	}
	handlers := make([]*Handler, 0, len(k.bindings))
	for _, b := range k.bindings {
		handlers = append(handlers, b.Handler)
	}
	if w := k.workflow(); w != nil { // its signals and queries are bound with it
		kind.Retention, kind.Tombstones, handlers = w.Retain, w.Tombstones, d.declared()
		kind.BuriesSignals = w.BuriesSignals
		kind.Edition = msg.Edition(w.newestEdition())
	}
	for _, p := range d.declaredProgress() {
		kind.Progress = p.Value.ResultSchema()
	}
	for _, a := range d.declaredAttributes() {
		kind.Attributes = append(kind.Attributes, a.Name)
	}
	for _, h := range handlers {
		kind.Handlers = append(kind.Handlers, msg.Handler{
			Name: h.Name, Aliases: h.Aliases, Mode: h.Mode, Replies: h.Replies, Creates: h.Creates, StartsRun: h.StartsRun, Doc: h.Doc,
			Input: h.Input.Schema(), Output: h.Output.ResultSchema(),
		})
	}
	sorting.Slice(kind.Handlers, func(x, y msg.Handler) int { return strings.Compare(x.Name, y.Name) })
	return kind
}

// Describe implements program.Program.
func (p *Program) Describe() program.Description { return p.description }

// Turn implements program.Program.
func (p *Program) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if p.warned != nil {
		p.warnOfSurplus(ctx, t)
	}
	o := p.turn(ctx, t)
	if p.routed {
		o = p.route(ctx, t, o)
	}
	publish.Stamp(ctx, p.description.App, t, o)
	return p.checkAppends(t, o)
}

func (p *Program) turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	m := t.Message
	if m.Target.Kind == program.ScheduleKind && p.schedules != nil {
		return p.scheduleTurn(t)
	}
	k := p.kinds.Get(m.Target.Kind)
	if k == nil && m.Target.Kind == msg.QueueKind {
		return p.queues.Turn(ctx, t)
	} else if k == nil && p.courier.Serves(m.Target.Kind) {
		return p.courier.Turn(ctx, t)
	} else if k == nil && p.feedInput(m.Target.Kind) != nil {
		return p.feeds.Turn(ctx, t)
	} else if k == nil && isFeed(m.Target.Kind) {
		return unboundFeed(t, m.Target.Kind)
	} else if k == nil {
		return absent(t, "app "+p.description.App+" serves no kind "+m.Target.Kind)
	}
	switch {
	case k.workflow() != nil:
		return p.workflowTurn(ctx, k, t)
	case (t.Mode == msg.ModeWorkflow || t.Mode == msg.ModeQuery) && k.initialised():
		return p.initialise(ctx, k, t)
	}
	h := k.handlers.Get(m.Handler)
	if t.Mode == msg.ModeEvent {
		h = k.events[m.Handler]
	}
	if h == nil {
		return absent(t, "kind "+m.Target.Kind+" has no handler "+m.Handler)
	}
	if t.Mode == msg.ModeRead && h.declaration.Mode != msg.ModeRead {
		return &msg.Outcome{Run: t.Run, Err: msg.Invalid("%s is an update; want a read", h.name)}
	}
	if t.State.FieldLog().MayHaveAnyRenames() {
		if o := p.refuseRenamed(h, t); o != nil {
			return o
		}
	}
	if t.State.Fields != nil {
		if fields := h.state.respelled(&t.State); fields != nil {
			return k.runRespelled(ctx, h, t, fields)
		}
	}
	return k.run(ctx, h, t)
}

// run runs a handler of an entity or machine, and then the indexes.
func (k *servedKind) run(ctx context.Context, h *boundHandler, t *msg.Turn) *msg.Outcome {
	o := h.run(ctx, h, t)
	if o.Root != nil {
		k.warnOfLargeRoot(ctx, t.Message.Target, len(o.Root.Body))
	}
	if k.indexes != nil && (t.Mode == msg.ModeUpdate || t.Mode == msg.ModeEvent) {
		return k.withRows(ctx, t, o)
	}
	return o
}

// Perform implements program.Program.
func (p *Program) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	b := p.activities[t.Task.Activity]
	if b == nil && isFeed(t.Target.Kind) {
		return p.feeds.Perform(ctx, t, heartbeat)
	} else if b == nil && p.courier.Serves(t.Target.Kind) {
		return p.courier.Perform(ctx, t)
	} else if b == nil {
		return program.NotServed(t, "nothing in app "+p.description.App)
	}
	if o := p.postponeRenamed(t); o != nil {
		return o
	}
	if (b.Options.Pool != "" || t.Task.Place != "") && program.WorkerOf(ctx).Name == "" {
		if o := b.refuseOutsidePlace(t); o != nil {
			return o
		}
		ctx = program.InPool(ctx, b.Options.Pool)
	}
	if names := p.description.Carried; len(names) > 0 {
		if err := names.Check(t.Task.Headers); err != nil {
			return &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt, Err: err}
		}
		ctx = program.WithHeaders(ctx, names.Of(t.Task.Headers))
	}
	if t.Task.Once != 0 {
		if refusal := program.AwaitConsent(ctx); refusal != nil {
			return refusal
		}
	}
	code := b.Code
	for _, i := range slices.Backward(p.interceptors) {
		code = i.surroundAttempt(t, p.errors, code)
	}
	return p.runtime.Perform(ctx, t, code, heartbeat)
}

// BoundWorkflows lowers the memory for the workflows that are kept between their turns.
func (p *Program) BoundWorkflows(bytes int) { p.runtime.Bound(bytes) }

// WatchMemory implements program.WorkflowCache.
func (p *Program) WatchMemory(m program.Memory) { p.runtime.WatchMemory(m) }

// EvictIdleWorkflows implements program.WorkflowCache.
func (p *Program) EvictIdleWorkflows() { p.runtime.EvictIdle() }

// EvictErasedWorkflow implements program.WorkflowCache.
func (p *Program) EvictErasedWorkflow(target msg.Ref, last msg.Index) {
	p.runtime.EvictErased(target, last)
}

// EvictWorkflowsOf implements program.WorkflowCache.
func (p *Program) EvictWorkflowsOf(partitions []msg.Partition) { p.runtime.EvictPartitions(partitions) }

var _ program.WorkflowCache = (*Program)(nil)

// NoteRestore tells the workflows the time of the data's last restore, or 0. It must precede Describe and the first turn.
func (p *Program) NoteRestore(at msg.Time) {
	p.description.Restored = at
	p.runtime.NoteRestore(at)
}

// Close removes the workflows that are kept in memory. The program can still be used.
func (p *Program) Close() error {
	p.runtime.Evict()
	return nil
}

// absent returns a fault: the message waits for code that knows its handler.
func absent(t *msg.Turn, reason string) *msg.Outcome {
	return &msg.Outcome{Run: t.Run, Fault: reason + " in this version of the code"}
}
