package translate

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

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
	// Users name a hidden kind without its backslash. A kind of the program with the same name takes precedence.
	named, stored := request.Target, `\`+request.Target.Kind
	h := msg.HiddenKindOf(stored)
	if hasKind(d, named.Kind) {
		h = nil
	}

	hidden := request
	hidden.Target.Kind, hidden.Hidden = stored, true
	erasable := h != nil && h.Erasable != msg.ErasableNever
	if erasable && hasKind(d, stored) {
		request = hidden
	}

	e := Eraser{Door: d, Request: request, Children: children}
	err := e.Erase(ctx, []msg.Ref{request.Target})[0]
	switch {
	case err == nil || err.Code != msg.CodeNotFound || request.Hidden || h == nil:
	case erasable:
		// The data may have a hidden kind that the program lacks.
		e = Eraser{Door: d, Request: hidden}
		if second := e.Erase(ctx, []msg.Ref{hidden.Target})[0]; second != nil || e.Result.Found {
			err = second
		}
	default:
		err = msg.NotFound("unknown kind or workflow %q, and a %s cannot be erased as a whole: %s", named.Kind, h.Noun, h.Removal)
	}
	if err != nil {
		return nil, err
	}

	r := e.Result
	return &answer.Erasure{
		Kind: named.Kind, Key: named.Key, Found: r.Found, Children: r.Children, Spared: r.Spared, OlderAnswers: r.OlderAnswers,
		SourceRecords: e.SourceRecords, Left: e.Left,
	}, nil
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
	q := msg.Survey{Subject: msg.SubjectRuns, Kind: r.Kind, Attribute: r.Handler + "=" + string(r.Body), WithDoubts: true}
	q.ErasedBy = ErasedBy(msg.Identity{IdempotencyKey: r.IdempotencyKey}, q)
	e := Eraser{Door: repeatingDoor{c.door, c}, Request: msg.Request{Operation: msg.OperationErase}, ErasedBy: q.ErasedBy, Children: r.Children}
	SetReason(&e.Request, r.Reason)

	sum, err := findRuns(ctx, e.Door, q)
	if err != nil {
		return client.Reply{}, clientError(err, err.Unknown() || err.Retryable())
	}

	runs := make([]msg.Ref, len(sum.Rows))
	for n := range runs {
		runs[n] = sum.Rows[n].Ref
	}
	err = cmp.Or(e.Erase(ctx, runs)...)
	result := &answer.Bulk{Matched: len(runs), Done: len(runs), Failures: []answer.BulkFailure{}, NotBegun: sum.Waiting, Left: LeftInDoubt(sum)}
	if err == nil {
		err = e.Report(ctx, q, result)
	}
	if err != nil {
		// The other runs are gone, and only a repeat with the same key selects them. So their leftovers accompany the error.
		reply, _ := encode(&answer.Erasure{Left: e.Left}) // texts and numbers have a JSON form
		return reply, clientError(err, err.Unknown() || err.Retryable())
	}
	reply, _ := encode(result) // texts and numbers have a JSON form
	return reply, nil
}

// CheckSelection refuses the survey of an action if its attribute has no value, as an unset variable leaves it. An
// erasure, which lists doubts, also refuses the JSON of one, because that is what Go code sends.
func CheckSelection(q msg.Survey) *msg.Error {
	name, value, hasValue := strings.Cut(q.Attribute, "=")
	switch {
	case q.WithDoubts && hasValue && (value == "" || value == `""` || value == "null"):
		return msg.Invalid("the value of the attribute %.100s is empty, so it names no customer: give one, or erase runs by their ids", name)
	case hasValue && value == "":
		return msg.Invalid(`the attribute %.100s has no value: give one, or %[1]s="" with the quotes for the empty text`, name)
	}
	return nil
}

// IsDestructive reports whether the operation with a name ends or repeats the work of a run, or removes its data.
func IsDestructive(name string) bool {
	destructive := []msg.Operation{msg.OperationErase, msg.OperationTerminate, msg.OperationCancel, msg.OperationRestart}
	return slices.ContainsFunc(destructive, func(o msg.Operation) bool { return o.Name() == name })
}

// CheckAnyValue refuses a destructive operation on the runs with any value of an attribute. A name alone looks like
// a narrow filter, but it selects all customers.
func CheckAnyValue(attribute, operation string) *msg.Error {
	if attribute == "" || strings.Contains(attribute, "=") || !IsDestructive(operation) {
		return nil
	}
	return msg.Invalid("the attribute %.100s has no value, so all its runs match: write %.100[1]s=VALUE, or select by --name without an attribute", attribute)
}

// findRuns returns the runs of a workflow that a survey selects. The sum is not nil.
func findRuns(ctx context.Context, d Door, q msg.Survey) (*scan.Sum, *msg.Error) {
	sum, known := &scan.Sum{Survey: q}, hasKind(d, q.Kind)
	if err := CheckSelection(q); err != nil {
		return sum, err
	}
	err := eachSlice(ctx, d, q, func(f *msg.Findings) *msg.Error {
		sum.Add(f)
		if len(sum.Rows) > erasedMax {
			return msg.Errorf(msg.CodeUnprocessable, "more than %d runs match: divide them with holdfast bulk workflows erase --until", erasedMax)
		}
		known = known || slices.ContainsFunc(f.Rules, func(r msg.KindRule) bool { return r.Kind == q.Kind })
		return nil
	})
	if err == nil && !known {
		err = msg.NotFound("unknown workflow %.100q: holdfast kinds lists the workflows", q.Kind)
	}
	sum.Cut()
	return sum, err
}
