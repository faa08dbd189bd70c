package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"math"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// connectRequest is a request about one source or sink.
type connectRequest struct {
	call
	operator connect.Operator
	name     string
}

type connectFunc func(context.Context, *connectRequest) (any, *msg.Error)

// steering has the methods that sources and sinks both have.
type steering[Rule, Shown any] struct {
	rows          operations.Steering
	word, schema  string
	rule, seekTo  object // the members of the bodies
	example       string // of a Rule
	list          func(connect.Operator, context.Context) ([]Shown, *msg.Error)
	show          func(connect.Operator, context.Context, string) (Shown, *msg.Error)
	set           func(connect.Operator, context.Context, string, Rule) *msg.Error
	delete        func(connect.Operator, context.Context, string, bool) *msg.Error
	pause, resume func(connect.Operator, context.Context, string) *msg.Error
	seek          func(connect.Operator, context.Context, string, connect.Seek) *msg.Error
}

func choiceSchema(doc string, words ...string) object {
	return described(object{"enum": append(words, "")}, doc)
}

func startSchema() object {
	return choiceSchema("The first position of a new one; default oldest", connect.Oldest, connect.Newest)
}

func sourceRoutes() []route {
	s := steering[connect.SourceRule, connect.Source]{
		rows: operations.Sources, word: "source", schema: "Source", example: `{"from":"main/sales","to":"topic/sales"}`,
		rule: object{
			"from":        textSchema("BROKER/TOPIC, hook/NAME or events/APP/PERSISTENCE-ID"),
			"to":          textSchema("topic/NAME, entity/KIND/UPDATE, machine/KIND/MESSAGE, workflow/NAME or signal/WORKFLOW/SIGNAL"),
			"whole":       flagSchema("The sinks of a topic write the key and all headers of each record"),
			"key":         textSchema("hex, subject or data.FIELD; default: the key of the record"),
			"start":       startSchema(),
			"raw":         flagSchema("A topic gets only the value"),
			"tombstones":  choiceSchema("For null values; by default they are dead letters", "delete", "skip", "deliver"),
			"on_conflict": choiceSchema("For a workflow's ID that has a run; default: attach, but an outbox's row is a dead letter", "attach", "renew"),
			"type":        textSchema("Of the events of a log, with commas between several; default: all"),
		},
		seekTo: object{"to": textSchema("oldest, newest, nearest, an offset, or an RFC 3339 time"), "partition": described(integerSchema(0, math.MaxUint32), "Default: all")},
		list:   connect.Operator.Sources, show: connect.Operator.Source, set: connect.Operator.SetSource, delete: connect.Operator.DeleteSource,
		pause: connect.Operator.PauseSource, resume: connect.Operator.ResumeSource, seek: connect.Operator.SeekSource,
	}

	id := []object{pathParameter("id", integerSchema(1, math.MaxUint64))}
	last := []object{described(queryParameter("last", numberSchema), "Spare the letters after the one with this id")}
	count := returns("The number of dead letters", "LetterCount")
	discard := s.on(removeLetters(connect.Operator.Discard, connect.Operator.DiscardUpTo))
	redeliver := s.on(removeLetters(connect.Operator.Redeliver, connect.Operator.RedeliverUpTo))

	return s.routes([]route{
		{row: operations.ListSourceLetters, summary: "List the dead letters of a source with their records",
			takes: []object{queryParameter("after", integerSchema(0, math.MaxUint64))},
			gives: returns("A page; with more, its last id is the after of the next", "Letters"), serve: s.on(listLetters)},
		{row: operations.DiscardLetter, summary: "Delete a dead letter of a source",
			takes: id, gives: count, serve: discard},
		{row: operations.RedeliverLetter, summary: "Send a dead letter again, by the present rule",
			takes: id, gives: count, serve: redeliver},
		{row: operations.DiscardLetters, summary: "Delete all dead letters of a source",
			takes: last, gives: count, serve: discard},
		{row: operations.RedeliverLetters, summary: "Send all dead letters of a source again, by the present rule",
			takes: last, gives: count, serve: redeliver},
	})
}

func sinkRoutes() []route {
	s := steering[connect.SinkRule, connect.Sink]{
		rows: operations.Sinks, word: "sink", schema: "Sink", example: `{"from":"topic/paid","to":"main/paid"}`,
		rule: object{
			"from":         textSchema("topic/NAME, events/APP/PERSISTENCE-ID or view/NAME"),
			"to":           textSchema("BROKER/TOPIC; for a view also DATABASE/TABLE or topic/NAME"),
			"start":        startSchema(),
			"exactly_once": flagSchema("With Kafka's transactions"),
			"raw":          flagSchema("A record has only the body of its event"),
		},
		seekTo: object{"to": textSchema("oldest, newest, or the number of an event")},
		list:   connect.Operator.Sinks, show: connect.Operator.Sink, set: connect.Operator.SetSink, delete: connect.Operator.DeleteSink,
		pause: connect.Operator.PauseSink, resume: connect.Operator.ResumeSink, seek: connect.Operator.SeekSink,
	}
	return s.routes([]route{
		{row: operations.SkipInSink, summary: "Make a dead letter of the event or row that the target refuses",
			takes: []object{eventParameter, described(queryParameter("problem", nameSchema), "Refuse the request unless the sink has this problem, which names the row of a view")},
			gives: returns("The sink", "Sink"), serve: s.showing(skipInSink)},
	})
}

func skipInSink(ctx context.Context, c *connectRequest) *msg.Error {
	event, err := failingEvent(c.values)
	switch {
	case err != nil:
		return err
	case len(c.values) == 0:
		return c.operator.SkipInSink(ctx, c.name)
	}
	return c.operator.SkipShownInSink(ctx, c.name, topic.Refusal{Event: event, Problem: c.values.Get("problem")})
}

// routes returns the routes that sources and sinks both have, and the given ones.
func (s steering[Rule, Shown]) routes(own []route) []route {
	all := s.word + "s"
	shown := returns("The "+s.word, s.schema)
	list := object{"type": "object", "required": []string{all}, "properties": object{all: object{"type": "array", "items": reference(s.schema)}}}
	return labelled(RouteOperator, append(own, []route{
		{row: s.rows.List, summary: "List the " + all,
			takes: []object{partialHeader}, gives: returnsSchema("All, by name", list), serve: timed(s.listAll)},
		{row: s.rows.Describe, summary: "Describe a " + s.word,
			gives: shown, serve: s.showing(func(context.Context, *connectRequest) *msg.Error { return nil })},
		{row: s.rows.Set, summary: "Make a " + s.word + ", or replace its rule and keep its position",
			body: requiredBody("", closedSchema(s.rule, "from", "to")), gives: shown, serve: s.showing(withObject(s.set, s.example))},
		{row: s.rows.Delete, summary: "Delete a " + s.word,
			takes: []object{flagParameter("force", "Also if it has work left")}, gives: deleted, serve: s.on(s.deleteOne)},
		{row: s.rows.Pause, summary: "Stop a " + s.word + " at its position",
			gives: shown, serve: s.showing(byName(s.pause))},
		{row: s.rows.Resume, summary: "End the pause of a " + s.word,
			gives: shown, serve: s.showing(byName(s.resume))},
		{row: s.rows.Seek, summary: "Move the position of a " + s.word,
			body: requiredBody("", closedSchema(s.seekTo, "to")), gives: shown, serve: s.showing(withObject(s.seek, `{"to":"oldest"}`))},
	}...))
}

// on returns the function of a route about one source or sink.
func (s steering[Rule, Shown]) on(serve connectFunc) serveFunc {
	return timed(func(ctx context.Context, c call) (any, *msg.Error) {
		if c.connections == nil {
			return nil, msg.NotFound("this server has no sources or sinks")
		}
		r := &connectRequest{c, connect.Operator{Door: c.door, Config: c.connections}, c.path.text(0)}
		body, err := serve(ctx, r)
		return body, withNearest(err, r.name, func() []string { return connectionNames(ctx, r.operator, s.word+"s") })
	})
}

// showing is on for a route whose answer is the source or sink after a change.
func (s steering[Rule, Shown]) showing(change func(context.Context, *connectRequest) *msg.Error) serveFunc {
	return s.on(func(ctx context.Context, c *connectRequest) (any, *msg.Error) {
		if err := change(ctx, c); err != nil {
			return nil, err
		}
		return s.show(c.operator, ctx, c.name)
	})
}

func (s steering[Rule, Shown]) listAll(ctx context.Context, c call) (_ any, err *msg.Error) {
	var list []Shown
	if c.connections != nil {
		list, err = s.list(connect.Operator{Door: c.door, Config: c.connections}, ctx)
	}
	return map[string][]Shown{s.word + "s": append([]Shown{}, list...)}, err
}

func (s steering[Rule, Shown]) deleteOne(ctx context.Context, c *connectRequest) (any, *msg.Error) {
	force, err := boolean(c.values, "force")
	if err != nil {
		return nil, err
	}
	return nil, s.delete(c.operator, ctx, c.name, force)
}

// byName returns a change that takes only the name.
func byName(change func(connect.Operator, context.Context, string) *msg.Error) func(context.Context, *connectRequest) *msg.Error {
	return func(ctx context.Context, c *connectRequest) *msg.Error { return change(c.operator, ctx, c.name) }
}

// withObject returns a change that takes the body.
func withObject[T any](change func(connect.Operator, context.Context, string, T) *msg.Error, example string) func(context.Context, *connectRequest) *msg.Error {
	return func(ctx context.Context, c *connectRequest) *msg.Error {
		value, err := objectIn[T](c.call, example)
		if err != nil {
			return err
		}
		return change(c.operator, ctx, c.name, value)
	}
}

// objectIn decodes the body. It refuses unknown fields, which may be misspelt options.
func objectIn[T any](c call, example string) (value T, _ *msg.Error) {
	input, err := c.readJSON()
	if err != nil {
		return value, err
	}
	if !bytes.HasPrefix(input, []byte("{")) {
		return value, msg.Invalid("the body is no JSON object: want one such as %s", example)
	}
	decoder := json.NewDecoder(bytes.NewReader(input))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&value); err != nil {
		return value, msg.Invalid("invalid body: %v; want an object such as %s", err, example)
	}
	return value, nil
}

func listLetters(ctx context.Context, c *connectRequest) (any, *msg.Error) {
	text := c.values.Get("after")
	after, err := strconv.ParseUint(text, 10, 64)
	if err != nil && text != "" {
		return nil, queryError("after", text, "want the id of a dead letter")
	}
	return c.operator.Letters(ctx, c.name, after)
}

// removeLetters returns the function that removes the dead letter in the path, or those up to ?last=, or else all.
func removeLetters(remove, removeUpTo func(connect.Operator, context.Context, string, uint64) (int, *msg.Error)) connectFunc {
	return func(ctx context.Context, c *connectRequest) (any, *msg.Error) {
		id, invalid := strconv.ParseUint(c.path.text(2), 10, 64)
		if c.path.count > 2 && (invalid != nil || id == 0) {
			return nil, msg.Invalid("the id of the dead letter is %.100q: want a number from 1", c.path.text(2))
		}
		last, err := positive(c.values, "last")
		if err != nil {
			return nil, err
		}

		var count int
		if last > 0 {
			count, err = removeUpTo(c.operator, ctx, c.name, last)
		} else {
			count, err = remove(c.operator, ctx, c.name, id)
		}
		if err != nil && count > 0 {
			err = msg.Errorf(err.Code, "after %d dead letters: %s", count, err.Message)
		}
		return connect.Count{Count: count}, err
	}
}
