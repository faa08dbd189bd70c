package courier

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Application is another application, as one caller knows it.
type Application struct {
	Name    string
	Conn    client.Conn // nil in a simulation, where each activity has a connection to all applications
	Kinds   []Kind
	Carried msg.Carried // of the caller

	// Callers has the kinds that reach it. It is nil unless the program is made of several applications.
	Callers map[string]bool
}

// Kind is a kind that another application serves.
type Kind struct {
	Name     string
	Form     msg.Form
	Handlers []msg.Handler

	// Output converts the result of a workflow from the JSON of an answer to the payload that its parent expects.
	Output func(shown []byte) (msg.Payload, error)
}

// The stored names of the handlers of outboxes and pollers, beside msg.HandlerRequest.
const (
	handlerAnswered = "answered"
	handlerWatch    = "watch"
	handlerReported = "reported"
)

// The last parts of the stored names of the activities.
const (
	verbDeliver = msg.VerbDeliver
	verbDoubt   = "doubt"
	verbAwait   = "await"
	verbFind    = "find"
)

// Courier runs the outboxes, children and pollers of a program. It is safe for concurrent use.
type Courier struct {
	runtime    *workflow.Runtime
	kinds      []msg.Kind
	activities []program.Activity

	routes map[string][]route  // by the kind of the other application; several only in a simulation
	own    map[string]*ownKind // by the kind of an outbox or child
	codes  map[string]code     // by activity
}

// code runs an attempt of an activity.
type code func(context.Context, *msg.TaskRun) *msg.TaskOutcome

// route leads some callers to a kind of another application.
type route struct {
	Kind
	to      *callee
	callers map[string]bool
}

// ownKind is the kind of the outboxes to an application, or of the children of one of its workflows.
type ownKind struct {
	to    *callee
	child *workflow.Definition // nil for outboxes
}

// New returns the courier to some applications. Its children share the runtime with the workflows of the program.
func New(applications []Application, runtime *workflow.Runtime) *Courier {
	c := &Courier{runtime: runtime, routes: map[string][]route{}, own: map[string]*ownKind{}, codes: map[string]code{}}
	for _, a := range applications {
		to := c.calleeOf(&a)
		for _, k := range a.Kinds {
			c.routes[k.Name] = append(c.routes[k.Name], route{Kind: k, to: to, callers: a.Callers})

			// Several applications of a simulation may call the same kind.
			if slices.Contains(to.Kinds, k.Name) {
				continue
			}
			to.Kinds = append(to.Kinds, k.Name)
			if k.Form == msg.FormWorkflow {
				c.addChild(to, k, a.Carried)
			}
		}
	}
	return c
}

// calleeOf returns the callee with the name of an application. For a new one it adds the outboxes and the activities.
func (c *Courier) calleeOf(a *Application) *callee {
	to := &callee{Remote: &msg.Remote{Name: a.Name}, conn: a.Conn}
	if known := c.own[to.RemoteOutboxKind()]; known != nil {
		return known.to
	}

	kind := msg.Kind{Name: to.RemoteOutboxKind(), Remote: to.Remote, Doc: "Requests to the application " + a.Name + " that are under way."}
	for _, name := range []string{handlerAnswered, handlerReported, msg.HandlerRequest, handlerWatch} {
		kind.Handlers = append(kind.Handlers, msg.Handler{Name: name, Mode: msg.ModeUpdate})
	}
	c.kinds = append(c.kinds, kind)
	c.own[kind.Name] = &ownKind{to: to}

	add := func(verb string, concurrency int, run code) {
		c.activities = append(c.activities, program.Activity{Name: to.activity(verb), Concurrency: concurrency, Remote: true})
		c.codes[to.activity(verb)] = run
	}
	add(verbDeliver, msg.RemoteSlots, func(ctx context.Context, t *msg.TaskRun) *msg.TaskOutcome {
		d := newDelivery(to, t, program.ClockOf(ctx).Now()) // 0 in a simulation, where the time for which it is due has to do
		return d.withArrival(c.runtime.Perform(ctx, t, d.attempt, nil))
	})
	add(verbDoubt, 0, c.codeOf(to.showDoubt))
	add(verbAwait, 0, c.codeOf(to.await))
	add(verbFind, msg.RemoteSlots, c.codeOf(to.find))
	return to
}

// codeOf returns the code of an activity that needs only its input.
func (c *Courier) codeOf(run workflow.Code) code {
	return func(ctx context.Context, t *msg.TaskRun) *msg.TaskOutcome { return c.runtime.Perform(ctx, t, run, nil) }
}

func (c *Courier) addChild(to *callee, k Kind, carried msg.Carried) {
	run := k.Handlers[slices.IndexFunc(k.Handlers, func(h msg.Handler) bool { return h.Mode == msg.ModeWorkflow })]
	kind := msg.Kind{
		Name: to.RemoteChildKind(k.Name), Form: msg.FormWorkflow, Remote: to.Remote, Carried: carried,
		Doc:      fmt.Sprintf("Children that run as %s in the application %s.", k.Name, to.Name),
		Handlers: []msg.Handler{{Name: msg.HandlerRequest, Mode: msg.ModeSignal}, run},
	}
	c.kinds = append(c.kinds, kind)
	c.own[kind.Name] = &ownKind{to: to, child: &workflow.Definition{Name: kind.Name, Run: child{to: to, kind: k}.run, Relays: true}}
}

// Kinds returns the kinds that the courier serves.
func (c *Courier) Kinds() []msg.Kind { return c.kinds }

// Activities returns the activities that the courier serves.
func (c *Courier) Activities() []program.Activity { return c.activities }

// Serves reports whether a kind is one of Kinds. The courier may be nil.
func (c *Courier) Serves(kind string) bool { return c != nil && c.own[kind] != nil }

// Turn runs a turn of a kind that the courier serves. Its outcome needs Route, like any other.
func (c *Courier) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	k := c.own[t.Message.Target.Kind]
	if k.child != nil {
		return c.runtime.Turn(ctx, k.child, t)
	}

	return program.RunOwn(t, func(o *msg.Outcome) error {
		o.Exempt = true // Each of these turns continues work that was accepted before.
		switch t.Message.Handler {
		case msg.HandlerRequest:
			return outbox{k.to, t, o}.accept()
		case handlerAnswered:
			return outbox{k.to, t, o}.settle()
		case handlerWatch:
			return poller{k.to, t, o}.watch()
		case handlerReported:
			return poller{k.to, t, o}.settle()
		}
		return fmt.Errorf("this release has no handler %s", t.Message.Handler)
	})
}

// Perform runs an attempt for a kind that the courier serves.
func (c *Courier) Perform(ctx context.Context, t *msg.TaskRun) *msg.TaskOutcome {
	run := c.codes[t.Task.Activity]
	if run == nil {
		return program.NotServed(t, "nothing")
	}
	return run(ctx, t)
}
