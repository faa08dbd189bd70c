package httpapi

import (
	"cmp"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file serves the requests of other applications (docs/design/calls-between-applications.md#the-called-side).

const parameterRemote = "remote"

var remoteParameter = flagParameter(parameterRemote,
	"Another application sends the request: a final answer has the header "+crossing.HeaderOutcome+", and a start owns the run that it begins")

var placeParameter = described(queryParameter("place", object{"type": "string", "pattern": "^[0-9a-f]{56}$"}),
	"With ?remote=true: 16 digits for the sender, 16 for the time in nanoseconds since 1970, and 24 for a counter. A debounce keeps the greatest")

var restartedParameter = flagParameter("restart",
	"With ?remote=true: a restart of the caller repeats the start, so a queue treats its run like one of on_conflict=renew")

// questionBytesMax limits the body of an await, in place of Config.BodyBytesMax: a caller cannot know that setting, and
// must be able to wait for each start. 1,000 of the longest ids and keys fit, with each byte escaped as six.
const questionBytesMax = 8 << 20

// isRemote reports whether a request has ?remote=true.
func (c *call) isRemote() bool { return c.values.Get(parameterRemote) == "true" }

// ageOf returns the value of crossing.HeaderAge.
func ageOf(value string) (uint32, *msg.Error) {
	seconds, err := strconv.ParseUint(value, 10, 32)
	if err != nil {
		return 0, msg.Invalid("%s is %.100q, want a number of seconds", crossing.HeaderAge, value)
	}
	return uint32(seconds), nil
}

// serveRemote serves a request that has the parameter remote, and marks its answer.
func serveRemote(c call) int {
	remote, invalid := boolean(c.values, parameterRemote)
	if invalid != nil {
		return writeError(c.w, invalid)
	}
	if !remote {
		return c.answer(c.route.serve(c))
	}

	// The function of a route writes a success itself, so the mark has to be there first.
	header := c.w.Header()
	header.Set(crossing.HeaderOutcome, crossing.Answer.String())
	body, failure := c.route.serve(c)
	if failure == nil {
		return c.answer(body, nil)
	}

	failure = access.Failure(c.w, failure)
	if translate.OutcomeOf(failure) != crossing.Answer {
		header.Del(crossing.HeaderOutcome)
	}
	return writeFailure(c.w, failure, translate.ExactFailure(failure))
}

func cancelRoute() route {
	x := control(operations.Cancel, client.Cancel, "Ask a run to stop")
	start := described(queryParameter("start", idempotencyKeySchema("")),
		"The idempotency key of a start with ?remote=true. Nothing happens unless that start is pending, and has begun the run. "+
			`If it has only joined the run, the answer has the body {"joined":true}`)
	x.takes = append(x.takes, start, remoteParameter)
	x.serve = func(c call) (any, *msg.Error) {
		p := c.request(client.Cancel)
		p.Start = c.values.Get("start")
		p.Remote = p.Start != ""
		if err := setPresentRun(&p, c.values); err != nil {
			return nil, err
		}
		return c.exchange(&p)
	}
	return x
}

func awaitRoute() route {
	start := closedSchema(object{"id": keySchema, "key": idempotencyKeySchema("The idempotency key of the start")}, "id", "key")
	starts := object{"type": "array", "items": start, "minItems": 1, "maxItems": crossing.StartsMax}
	return route{
		row: operations.Await, summary: "Wait until one of several starts has ended", label: RouteAwait,
		need:  access.Need{Role: access.Call, Handler: msg.HandlerRun, KeysInBody: true},
		takes: []object{timeoutHeader, waitParameter, remoteParameter}, body: requiredBody("", closedSchema(object{"starts": starts}, "starts")),
		gives: returns("The starts that are not pending; none if the wait is over", "Awaited"), serve: awaitStarts,
	}
}

func awaitStarts(c call) (any, *msg.Error) {
	var headers translate.Parsed
	wait, badWait := c.waitOf(c.values)
	if err := cmp.Or(badWait, c.parse(&headers)); err != nil {
		return nil, err
	}
	if !headers.Deadline.IsZero() {
		wait = min(wait, headers.Deadline.Sub(c.now()))
	}

	body, err := c.readUpTo(questionBytesMax)
	if err != nil {
		return nil, err
	}
	question, err := translate.ParseQuestion(body)
	if err != nil {
		return nil, err
	}

	// Each start needs the right to describe its run.
	ctx := c.r.Context()
	workflow := c.path.text(0)
	need := needRun
	need.Subject = kindSubject(workflow)
	for _, start := range question.Starts {
		need.Key = start.ID
		if err := access.Require(ctx, need); err != nil {
			return nil, err
		}
	}
	return translate.Await(ctx, c.door, workflow, question, wait)
}
