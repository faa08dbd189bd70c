package schedule

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file has the stored schedules that start invocations of services. Their address stands for the workflow.

// ServicePrefix begins the key of each such schedule. The name of a workflow has no colon.
const ServicePrefix = "service:"

// serviceHeldPauseMax replaces heldPauseMax, because a handler comes back without a new server.
const serviceHeldPauseMax = 30 * time.Second

// The headers of an invocation.
const (
	headerSchedule = invoke.HeaderSchedule
	headerDue      = "holdfast-due"
)

var (
	escapeKey   = strings.NewReplacer("%", "%25", "/", "%2F")
	unescapeKey = strings.NewReplacer("%25", "%", "%2F", "/")
)

// Key returns the key of a schedule of a workflow or an address. Those of one handler are neighbours.
func Key(workflow, id string) string {
	if a, err := invoke.ParseAddress(workflow); err == nil {
		workflow = HandlerPrefix(a) + escapeKey.Replace(a.Key)
	}
	return workflow + "/" + id
}

// HandlerPrefix returns the beginning of the keys of a handler's schedules.
func HandlerPrefix(a invoke.Address) string { return ServicePrefix + a.Service + ":" + a.Handler + ":" }

// SplitKey is the inverse of Key.
func SplitKey(key string) (workflow, id string) {
	workflow, id, _ = strings.Cut(key, "/")
	if parts := strings.SplitN(workflow, ":", 4); len(parts) == 4 && IsOfService(key) {
		workflow = invoke.Address{Service: parts[1], Handler: parts[2], Key: unescapeKey.Replace(parts[3])}.String()
	}
	return workflow, id
}

// IsOfService reports whether the schedule with a key starts invocations.
func IsOfService(key string) bool { return strings.HasPrefix(key, ServicePrefix) }

// FindCallee returns the handler with an address if a schedule can start it with an input. The directory may be nil.
func FindCallee(d invoke.Directory, address string, input msg.Payload) (invoke.Callee, *msg.Error) {
	c, err := invoke.Find(d, address)
	switch {
	case err != nil:
	case c.Sort == invoke.SortWorkflow && c.Key != "":
		err = msg.Invalid("%s runs only once for a key: use %v, whose keys are the times", c.Service, invoke.Address{Service: c.Service, Handler: c.Handler})
	case c.Sort != invoke.SortWorkflow && c.NeedsKey():
		err = msg.Invalid("%s needs a key: use %v", c.Service, invoke.Address{Service: c.Service, Key: "KEY", Handler: c.Handler})
	default:
		_, err = c.Input("", input.Body)
	}
	return c, err
}

// ServiceTurn is Turn for a schedule that IsOfService. The directory may be nil.
func ServiceTurn(of *msg.Turn, d invoke.Directory) *msg.Outcome {
	t := &turn{callee: new(invoke.Callee)}
	t.refuse = func(address string, input msg.Payload) (err *msg.Error) {
		*t.callee, err = FindCallee(d, address, input)
		return err
	}
	return t.serve(of)
}

// invocation returns the start of the run with an id, and its call. The idempotency key lets a time run once.
func (t *turn) invocation(id string, due msg.Time) (msg.Outgoing, *call) {
	in, _ := t.callee.Input(id, t.input().Body) // isHeld has checked the input, and CheckID the id
	in.IdempotencyKey = id
	in.Bounded = t.Overlap != ""
	in.ID = invoke.IDOf(in.Target, id, "")
	in.Headers = []msg.Header{{Name: headerDue, Value: due.Std().Format(time.RFC3339Nano)}, {Name: headerSchedule, Value: t.id}}
	queued := in.Sort == invoke.SortExclusive
	return invoke.Start(in, queued && t.Overlap != "", 0), &call{ID: id, Invocation: in.ID.String(), Queued: queued}
}

// cancellation returns the message that cancels a run. It takes the way of the start, and so cannot overtake it.
func (t *turn) cancellation(run *call) msg.Outgoing {
	id, isInvocation := invoke.ParseID(run.Invocation)
	switch {
	case !isInvocation:
		return msg.Outgoing{Kind: msg.MessageCancel, Target: msg.Ref{Kind: t.workflow, Key: run.ID}}
	case run.Queued:
		a, _ := invoke.ParseAddress(t.workflow) // SplitKey has made it
		return invoke.Through(invoke.Target{Service: a.Service, Key: a.Key}.Object(), invoke.ObjectCancel, id)
	}
	return msg.Outgoing{Kind: msg.MessageCancel, Target: id.Ref()}
}

// invocationError omits the text of the error. The id of an invocation does not name its schedule, so no erasure would find it.
func invocationError(run *call, err *msg.Error) string {
	return fmt.Sprintf("%s: %s (status %d)", run.Invocation, err.Code, invoke.FailureOf(err).Status)
}

// services is the program of NewProgram.
type services struct {
	description program.Description
}

var _ program.Program = services{}

// NewProgram returns the program that adds a directory to the description of an application. It also serves the
// schedules if the application has no workflows.
func NewProgram(app program.Description, d invoke.Directory) program.Program {
	s := services{program.Description{App: "schedules", Services: d, Kinds: []msg.Kind{Kind()}}}
	for n := range app.Kinds {
		if app.Kinds[n].Name == program.ScheduleKind {
			s.description.Kinds = nil
		}
	}
	return s
}

// Describe implements program.Program.
func (s services) Describe() program.Description { return s.description }

// Turn implements program.Program.
func (s services) Turn(_ context.Context, t *msg.Turn) *msg.Outcome {
	if IsOfService(t.Message.Target.Key) {
		return ServiceTurn(t, s.description.Services)
	}
	return Turn(t, nil, func(workflow string, _ msg.Payload) *msg.Error { return NoWorkflow(workflow) })
}

// Perform implements program.Program. It has no activities.
func (services) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	return program.NotServed(t, "no program")
}
