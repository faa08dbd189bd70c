package frontend

import (
	"encoding/json"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/pool"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// Config configures a Frontend. The zero value of a field is its default.
type Config struct {
	Version     string
	Lease       time.Duration // see pool.Config
	AttemptsMax uint32        // see pool.Config
	Retention   time.Duration // see kar.Config
	Broker      string        // see kar.Config and UseBroker
}

// Frontend serves applications that are written for KAR. It is safe for concurrent
// use.
type Frontend struct {
	*pool.Pool
	program *kar.Program
	bridge  *bridge // nil without Config.Broker
}

var _ pool.Model = (*Frontend)(nil)

// New returns a Frontend.
func New(c Config) *Frontend {
	f := new(Frontend)
	f.Pool = pool.New(pool.Config{Model: f, Version: c.Version, Lease: c.Lease, AttemptsMax: c.AttemptsMax, Quarantine: "holdfast kar quarantine",
		CompletionBytesMax: remote.CompletionBytesMax,
		DemandOf:           func(t remote.Target) demand.Key { return demand.KAR(t.App, t.IsService(), t.Type) }})
	f.program = kar.New(kar.Config{Attempts: f.Pool, Retention: c.Retention, Broker: c.Broker})
	if c.Broker != "" {
		f.bridge = newBridge(f, c.Broker)
	}
	return f
}

// Program returns the program of the entities.
func (f *Frontend) Program() program.Program { return f.program }

func request(kind, key, handler string, body []byte) *msg.Request {
	return &msg.Request{Operation: msg.OperationCall, Target: msg.Ref{Kind: kind, Key: key}, Handler: handler,
		Payload: msg.Payload{ContentType: codec.ContentType, Body: body}}
}

// WaitSettled implements pool.Model.
func (f *Frontend) WaitSettled(entity msg.Ref, invocation string) *msg.Request {
	return request(entity.Kind, entity.Key, kar.HandlerSettled, []byte(invocation))
}

// HandleRequest implements pool.Model.
func (f *Frontend) HandleRequest(s *pool.Session, r *remote.Request) {
	if f.bridge != nil && f.bridge.handle(s, r) {
		return
	}
	switch r.Kind {
	case remote.RequestInvoke, remote.RequestEnded:
		if r.Invocation == nil {
			s.Answer(r, &remote.Answer{Result: remote.Failed(400, "an invocation is missing")})
			return
		}
		to := kar.RefOf(r.Invocation)
		s.Forward(r, request(to.Kind, to.Key, invocationHandler(r), codec.Append(nil, r.Invocation)), true)
	case remote.RequestOperate:
		s.ForwardOfAttempt(r, func(entity msg.Ref) *msg.Request {
			return request(entity.Kind, entity.Key, kar.HandlerOperate, codec.Append(nil, r))
		})
	case remote.RequestAwait:
		s.Forward(r, request(kar.KindPromise, r.Name, kar.HandlerAwait, nil), true)
	case remote.RequestChange:
		s.Forward(r, request(kar.KindActor, r.Target.Key(), kar.HandlerChange, codec.Append(nil, r)), true)
	case remote.RequestQuery:
		s.Forward(r, request(kar.KindActor, r.Target.Key(), kar.HandlerQuery, codec.Append(nil, &r.Query)), false)
	case remote.RequestTopicCreate:
		s.Forward(r, request(topic.Kind, r.Name, topic.HandlerCreate, nil), true)
	case remote.RequestTopicDelete:
		s.Forward(r, request(topic.Kind, r.Name, topic.HandlerDelete, nil), true)
	case remote.RequestPublish:
		s.Forward(r, request(topic.Kind, r.Name, topic.HandlerPublish, codec.Append(nil, &topic.Event{Topic: r.Name, Body: r.Body})), true)
	default:
		s.AnswerAsOwner(kar.KindActor, r, f.answerOperator)
	}
}

// Respond implements node.Responder.
func (f *Frontend) Respond(r *msg.Request, w msg.Waiter) bool {
	if r.Target.Kind != kar.KindActor {
		return false
	}
	f.AnswerRelayed(r, w, f.answerOperator)
	return true
}

func invocationHandler(r *remote.Request) string {
	switch {
	case r.Kind == remote.RequestEnded:
		return kar.HandlerEnded
	case r.Invocation.Kind == remote.InvocationPromise:
		return kar.HandlerBegin
	}
	return kar.HandlerInvoke
}

// answerOperator answers a request about an application.
func (f *Frontend) answerOperator(r *remote.Request) *remote.Answer {
	app := r.Target.App
	var v any
	switch r.Kind {
	case remote.RequestSidecars:
		v = f.sidecars(app)
	case remote.RequestActors:
		v = idsByType(f.Placed(r.Token), app, r.Target.Type)
	case remote.RequestInstances:
		stored, err := f.keys(kar.KindActor, app)
		if err != nil {
			return incomplete(err)
		}
		v = idsByType(append(stored, f.Placed(r.Token)...), app, r.Target.Type) // an active actor may have nothing to store
	case remote.RequestQuarantined:
		v = f.Waiting(app, r.Token, r.Name == remote.AllWaiting)
	case remote.RequestRelease, remote.RequestDrop:
		return &remote.Answer{Found: f.Decide(r.Name, r.Token, r.Kind == remote.RequestRelease)}
	case remote.RequestPurge:
		return f.callAll(app, kar.HandlerPurge)
	case remote.RequestDrain:
		return f.callAll(app, kar.HandlerDrain)
	default:
		return &remote.Answer{Result: remote.Failed(400, "unknown kind of request %d", r.Kind)}
	}
	body, _ := json.Marshal(v) // maps, lists and texts always have a JSON form
	return &remote.Answer{Result: remote.Result{Status: 200, ContentType: "application/json", Body: body}}
}
