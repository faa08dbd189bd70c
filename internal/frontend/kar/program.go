package kar

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/declared"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// The kinds of entities. The backslash keeps them apart from the kinds of applications.
const (
	KindActor   = topic.ActorKind // key: app/type/id
	KindService = `\kar-service`  // key: app/service/request; exists as long as the request
	KindPromise = `\kar-promise`  // key: name of the request
)

// Activity is the activity that attempts an invocation in another process.
const Activity = `\kar-attempt`

// The handlers, with their input and output.
const (
	HandlerInvoke   = "invoke"           // Invocation: Result, at the end if the caller waits
	HandlerDone     = "done"             // Completion of a task
	HandlerOperate  = "operate"          // Request: Result of the last send, if that is a call
	HandlerResult   = "result"           // Told
	HandlerSettled  = "settled"          // name of a request: Result when all its calls have returned
	HandlerEnded    = "ended"            // Invocation: Result when it is not active
	HandlerChange   = "change"           // Request: Answer with Counts
	HandlerQuery    = "query"            // Query: Answer; reads
	HandlerReminder = "reminder"         // timer
	HandlerTimeout  = "timeout"          // timer
	HandlerEvent    = topic.ActorHandler // topic.Event
	HandlerPurge    = "purge"            // deletes the entity
	HandlerDrain    = "drain"            // deletes the queue and the subscriptions: Answer with Count
	HandlerBegin    = "begin"            // Invocation whose result the promise keeps
	HandlerAwait    = "await"            // Result
	HandlerExpire   = "expire"           // timer
)

// newWork lists the handlers whose callers are refused during a shortage of memory. All others
// continue or delete accepted work.
var newWork = []string{HandlerInvoke, HandlerChange, HandlerBegin}

// ContentType is the content type of the arguments and results of methods.
const ContentType = "application/kar+json"

// Config configures a Program.
type Config struct {
	Attempts  program.Performer // of Activity
	Retention time.Duration     // of the results of promises; 0: RetentionDefault
	Broker    string            // has the topics; empty: the server has them
}

// RetentionDefault is the default of Config.Retention.
const RetentionDefault = 24 * time.Hour

// Program runs the entities. It has no state of its own.
type Program struct{ config Config }

var _ program.Program = (*Program)(nil)

// New returns a Program.
func New(c Config) *Program {
	if c.Retention == 0 {
		c.Retention = RetentionDefault
	}
	return &Program{config: c}
}

// Describe implements program.Program.
func (p *Program) Describe() program.Description {
	d := program.Description{
		App: "kar",
		Kinds: []msg.Kind{
			{Name: KindActor, Prompt: true, Wide: true, Handlers: updates(HandlerChange, HandlerDone, HandlerDrain, HandlerEnded, HandlerEvent, HandlerInvoke, HandlerOperate,
				HandlerPurge, HandlerQuery, HandlerReminder, HandlerResult, HandlerSettled, HandlerTimeout)},
			{Name: KindPromise, Prompt: true, StateBytesMax: promiseBytesMax, Handlers: updates(HandlerAwait, HandlerBegin, HandlerExpire, HandlerPurge, HandlerResult)},
			{Name: KindService, Prompt: true, Wide: true, Handlers: updates(HandlerDone, HandlerInvoke, HandlerOperate, HandlerPurge, HandlerResult, HandlerSettled)},
		},
		Activities: []program.Activity{{Name: Activity, Remote: true}},
		Index:      declared.Index(indexedState),
	}
	return d
}

func updates(names ...string) (list []msg.Handler) {
	for _, name := range names {
		mode := msg.ModeUpdate
		if name == HandlerQuery {
			mode = msg.ModeRead
		}
		list = append(list, msg.Handler{Name: name, Mode: mode})
	}
	return list
}

// Perform implements program.Program.
func (p *Program) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(detail msg.Payload)) *msg.TaskOutcome {
	if p.config.Attempts == nil {
		return program.NotServed(t, "no frontend")
	}
	o := p.config.Attempts.Perform(ctx, t, heartbeat)
	o.Output.Body = withFailed(t.Task.Input.Body, o.Output.Body)
	return o
}

// Turn implements program.Program.
func (p *Program) Turn(_ context.Context, t *msg.Turn) *msg.Outcome {
	return program.RunOwn(t, func(o *msg.Outcome) error {
		o.Exempt = !slices.Contains(newWork, t.Message.Handler)
		switch t.Message.Target.Kind {
		case KindActor, KindService:
			if err := p.actorTurn(t, o); err != nil || t.Message.Handler != HandlerDone {
				return err
			}
			return p.fitCompletion(t, o)
		case KindPromise:
			return p.promiseTurn(t, o)
		}
		return fmt.Errorf("unknown kind %s", t.Message.Target.Kind)
	})
}

// errNoHandler returns the error for an input of a newer version.
func errNoHandler(t *msg.Turn) error {
	return fmt.Errorf("no handler %q in this version", t.Message.Handler)
}

// RefOf returns the entity that accepts an invocation.
func RefOf(i *remote.Invocation) msg.Ref {
	if i.Kind == remote.InvocationPromise {
		return msg.Ref{Kind: KindPromise, Key: i.Request}
	}
	return instanceOf(i)
}

// instanceOf returns the entity that runs an invocation.
func instanceOf(i *remote.Invocation) msg.Ref {
	if i.Target.IsService() {
		return msg.Ref{Kind: KindService, Key: i.Target.Key() + i.Request}
	}
	return msg.Ref{Kind: KindActor, Key: i.Target.Key()}
}

// result returns the payload for a result.
func result(r *remote.Result) msg.Payload { return payload(codec.Append(nil, r)) }

// answer returns the payload for an answer.
func answer(a remote.Answer) msg.Payload { return payload(codec.Append(nil, &a)) }

func payload(b []byte) msg.Payload { return msg.Payload{ContentType: codec.ContentType, Body: b} }

// respond sends a result to an address.
func respond(o *msg.Outcome, to *remote.Address, r *remote.Result) {
	if !to.Reply.IsZero() {
		o.Replies = append(o.Replies, msg.LateReply{To: to.Reply, Payload: result(r)})
	}
	if to.Entity.Kind != "" {
		told := Told{Request: to.Request, Call: to.Call, Result: *r}
		o.Sends = append(o.Sends, msg.Outgoing{Target: to.Entity, Handler: HandlerResult, Payload: payload(codec.Append(nil, &told))})
	}
}

// callerOf returns the address of the caller of a turn, for a later reply.
func callerOf(t *msg.Turn) remote.Address { return remote.Address{Reply: t.Message.ReplyTo} }
