package translate

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// forgottenMax bounds the answers that one record replaces.
	forgottenMax = 256
	// childrenMax bounds the children of one erasure, whose names are held in memory: about 25 MB.
	childrenMax = 250_000
)

// erasableKinds are the hidden kinds that have the entities of applications, without their backslash.
var erasableKinds = []string{"kar-actor", "cloudstate-value", "cloudstate-eventsourced"}

// Erase is Exchange for an Erase request.
func Erase(ctx context.Context, d Door, p *Parsed, now func() time.Time) (*answer.Erasure, *msg.Error) {
	request, err := p.translate(now)
	if err != nil {
		return nil, err
	}
	return EraseTarget(ctx, d, *request, p.Children)
}

// EraseTarget erases the target of a request. After an error, the same call finishes the erasure.
func EraseTarget(ctx context.Context, d Door, request msg.Request, children bool) (*answer.Erasure, *msg.Error) {
	named := request.Target
	has := func(name string) bool {
		return slices.ContainsFunc(d.Describe().Kinds, func(k msg.Kind) bool { return k.Name == name })
	}
	if slices.Contains(erasableKinds, named.Kind) && !has(named.Kind) && has(`\`+named.Kind) {
		request.Target.Kind, request.Hidden = `\`+named.Kind, true
	}
	e := eraser{door: d, request: request, children: children, seen: map[msg.Ref]bool{}}
	if e.erase(ctx, request.Target); !request.Identity.IsZero() {
		e.send(ctx, request.Target, msg.ErasureStep{Action: msg.ErasureEnd, Result: e.result})
	}
	if e.err != nil {
		return nil, e.err
	}
	return &answer.Erasure{Kind: named.Kind, Key: named.Key, Found: e.result.Found, Children: e.result.Children, OlderAnswers: e.result.OlderAnswers}, nil
}

// eraser sends the steps of an erasure (docs/adr/0097). It stores nothing: a run is removed after its children and its
// answers, so a repeat finds all that is left, also by an attribute.
type eraser struct {
	door     Door
	request  msg.Request
	children bool
	seen     map[msg.Ref]bool
	result   msg.Erasure
	ended    bool
	err      *msg.Error
}

// send sends a step. After an error or the end of the erasure, it only returns an empty reply.
func (e *eraser) send(ctx context.Context, target msg.Ref, step msg.ErasureStep) (r msg.ErasureReply) {
	if e.err != nil || e.ended {
		return r
	}
	request := e.request
	if target != request.Target {
		request.Target, request.Identity = target, msg.Identity{}
	}
	body, _ := json.Marshal(step) // all its types have a JSON form
	request.Payload = msg.Payload{Body: body}
	switch reply := do(ctx, e.door, &request); {
	case reply.Err != nil:
		e.err = reply.Err
	case reply.Payload.ContentType != msg.ErasureContentType || json.Unmarshal(reply.Payload.Body, &r) != nil:
		e.err = msg.Errorf(msg.CodeConflict, "the erasure of %s got the answer of another request: use a new session", target)
	case r.Ended:
		e.result, e.ended = r.Erasure, true
	default:
		e.result.Found, e.result.OlderAnswers = e.result.Found || r.Found, e.result.OlderAnswers || r.OlderAnswers
	}
	return r
}

// erase erases the target of the request, or a child.
func (e *eraser) erase(ctx context.Context, target msg.Ref) {
	e.seen[target] = true
	isChild := target != e.request.Target
	stopped := e.send(ctx, target, msg.ErasureStep{Action: msg.ErasureStop, Children: e.children, IsChild: isChild})
	if isChild && stopped.Found {
		e.result.Children++
	}
	for _, child := range stopped.Started {
		switch {
		case e.err != nil || e.seen[child]:
		case len(e.seen) > childrenMax:
			e.err = msg.Errorf(msg.CodeUnprocessable, "%s has more than %d children: erase some of them first", e.request.Target, childrenMax)
		default:
			e.erase(ctx, child)
		}
	}
	if stopped.IsWorkflow {
		e.forgetAnswers(ctx, target)
	}
	for more := true; more; { // each step ends a batch of the waiting work
		more = e.send(ctx, target, msg.ErasureStep{Action: msg.ErasureRemove}).More
	}
	e.forgetAnswers(ctx, target) // a repeated start may have copied the result since
}

func (e *eraser) forgetAnswers(ctx context.Context, target msg.Ref) {
	for after := []byte(nil); ; { // each page begins at a larger key
		page := e.send(ctx, target, msg.ErasureStep{Action: msg.ErasureFind, After: after})
		for names := range slices.Chunk(page.Answers, forgottenMax) {
			e.send(ctx, target, msg.ErasureStep{Action: msg.ErasureForget, Answers: names})
			after = names[len(names)-1].Key
		}
		if !page.More {
			return
		}
	}
}

// repeatingDoor repeats each request as its connection does.
type repeatingDoor struct {
	Door
	conn *conn
}

// Do implements Door.
func (d repeatingDoor) Do(ctx context.Context, r *msg.Request) msg.Reply {
	reply, _ := d.conn.repeat(ctx, r)
	return reply
}

// invokeErase is Invoke for an erasure. All its steps have one number of a session.
func (c *conn) invokeErase(ctx context.Context, p *Parsed) (client.Reply, error) {
	session := c.sessions[msg.PartitionOf(msg.Ref{Kind: p.Kind, Key: p.Key}, c.affinities[p.Kind], sessionPools)].Take()
	p.Session, p.SessionNumber = msg.SessionID(session.ID), session.Number
	result, err := Erase(ctx, repeatingDoor{c.door, c}, p, c.retry.Now)
	if err != nil {
		session.Drop()
		return client.Reply{}, clientError(err, err.Unknown() || err.Retryable())
	}
	session.Done()
	reply, _ := encode(result) // texts and numbers have a JSON form
	return reply, nil
}
