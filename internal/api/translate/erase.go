package translate

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/feed"
)

// erasableKinds are the hidden kinds that have the entities of applications, without their backslash.
var erasableKinds = []string{"kar-actor", "cloudstate-value", "cloudstate-eventsourced", "service-object"}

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
	erasable := slices.Contains(erasableKinds, named.Kind) || strings.HasPrefix(`\`+named.Kind, feed.KindPrefix)
	if erasable && !hasKind(d, named.Kind) && hasKind(d, `\`+named.Kind) {
		request.Target.Kind, request.Hidden = `\`+named.Kind, true
	}
	e := Eraser{Door: d, Request: request, Children: children}
	err := e.Erase(ctx, []msg.Ref{request.Target})[0]
	if err != nil && err.Code == msg.CodeNotFound && !request.Hidden && strings.HasPrefix(`\`+named.Kind, feed.KindPrefix) {
		request.Target.Kind, request.Hidden = `\`+named.Kind, true // the data may have a feed that the program lacks
		e = Eraser{Door: d, Request: request}
		if second := e.Erase(ctx, []msg.Ref{request.Target})[0]; second != nil || e.Result.Found {
			err = second
		}
	}
	if err != nil {
		return nil, err
	}
	r := e.Result
	return &answer.Erasure{Kind: named.Kind, Key: named.Key, Found: r.Found, Children: r.Children, Spared: r.Spared, OlderAnswers: r.OlderAnswers}, nil
}

// repeatingDoor repeats each request as its connection does.
type repeatingDoor struct {
	Door
	conn *conn
}

// Do implements Door.
func (d repeatingDoor) Do(ctx context.Context, r *msg.Request) msg.Reply {
	return d.conn.ask(ctx, r)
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

// invokeEraseRuns is Invoke for client.EraseRuns. It sends one request at a time, as a simulator requires.
func (c *conn) invokeEraseRuns(ctx context.Context, r client.Request) (client.Reply, error) {
	e := Eraser{Door: repeatingDoor{c.door, c}, Request: msg.Request{Operation: msg.OperationErase}, Children: r.Children}
	SetReason(&e.Request, r.Reason)
	runs, notBegun, err := findRuns(ctx, e.Door, r.Kind, r.Handler+"="+string(r.Body))
	if err == nil {
		err = cmp.Or(e.Erase(ctx, runs)...)
	}
	if err != nil {
		return client.Reply{}, clientError(err, err.Unknown() || err.Retryable())
	}
	result := &answer.Bulk{Matched: len(runs), Done: len(runs), Failures: []answer.BulkFailure{}, NotBegun: notBegun, Spared: e.Result.Spared}
	reply, _ := encode(result) // texts and numbers have a JSON form
	return reply, nil
}

// findRuns returns the runs of a workflow with an attribute, and the number of those that have not begun.
func findRuns(ctx context.Context, d Door, workflow, attribute string) (runs []msg.Ref, notBegun int, _ *msg.Error) {
	known := slices.ContainsFunc(d.Describe().Kinds, func(k msg.Kind) bool { return k.Name == workflow })
	q := msg.Survey{Subject: msg.SubjectRuns, Kind: workflow, Attribute: attribute}
	for partitions := 1; int(q.Partition) < partitions; { // each slice begins at a later instance
		reply := d.Do(ctx, q.Request())
		f := reply.Findings
		if f == nil {
			return nil, 0, cmp.Or(reply.Err, msg.Errorf(msg.CodeUnavailable, "partition %d cannot be surveyed: deploy the version to all nodes", q.Partition))
		}
		for n := range f.Rows {
			runs = append(runs, f.Rows[n].Ref)
		}
		if len(runs) > erasedMax {
			return nil, 0, msg.Errorf(msg.CodeUnprocessable, "more than %d runs match: divide them with holdfast bulk workflows erase --until", erasedMax)
		}
		known = known || slices.ContainsFunc(f.Rules, func(r msg.KindRule) bool { return r.Kind == workflow })
		partitions, notBegun = f.Partitions, notBegun+f.Waiting
		if q.From = f.Next; q.From.Kind == "" {
			q.Partition++
		}
	}
	if !known {
		return nil, 0, msg.NotFound("unknown workflow %.100q: holdfast kinds lists the workflows", workflow)
	}
	return runs, notBegun, nil
}
