package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"reflect"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/prelude"
	"github.com/holdfast-io/holdfast/internal/program"
)

// askWaitDefault is the wait for a reply without ?wait=. Proxies usually allow a minute.
const askWaitDefault = 30 * time.Second

// askRoutes returns the routes of a workflow's requests.
func askRoutes() []route {
	pending := result{http.StatusAccepted, jsonResponse("The request is durable, and the run has not replied yet: ask again with the key",
		schemaOf(reflect.TypeFor[answer.PendingRequest]()))}
	start := flagParameter("start", `Start the run first, unless it exists. The body is then {"start":…,"input":…}`)
	onConflict := described(queryParameter("on_conflict", object{"enum": []string{"attach", "renew"}, "default": "attach"}),
		"The policy of the start. With renew, it joins an open run with any input, or follows an ended one")
	key := described(pathParameter("idempotency_key", stringSchema), "The Idempotency-Key of the request, or the key of its answer 202")
	return labelled(RouteRequest, []route{
		{row: operations.Ask, need: needCall, takes: []object{onceHeader, timeoutHeader, exactHeader, waitParameter, start, onConflict, presentRunParameter},
			body: optionalBody("The request's input"), gives: handlerOutput, or: pending, forHandler: describeAsk, serve: askRun},
		{row: operations.AskAgain, need: needCall, takes: []object{key, timeoutHeader, waitParameter},
			gives: handlerOutput, or: pending, forHandler: describeAskAgain, serve: askAgain},
	})
}

func describeAsk(x *route, kind *msg.Kind, h *msg.Handler) bool {
	members := object{}
	for _, other := range kind.Handlers {
		if other.Mode == msg.ModeWorkflow && other.Input != nil {
			members["start"] = json.RawMessage(other.Input)
		}
	}
	withStart := described(closedSchema(members), "With ?start=true")
	if h.Input == nil {
		x.body = object{"required": false, "content": jsonContent(withStart)}
		return h.Replies
	}
	members["input"] = json.RawMessage(h.Input)
	x.body = requiredBody("", object{"anyOf": []any{json.RawMessage(h.Input), withStart}})
	return h.Replies
}

func describeAskAgain(x *route, _ *msg.Kind, h *msg.Handler) bool {
	x.body = nil
	return h.Replies
}

func askRun(c call) (any, *msg.Error) {
	p := c.request(client.Ask)
	starts, badStart := boolean(c.values, "start")
	renews, badPolicy := translate.RenewsFirst(c.values.Get("on_conflict"), starts)
	if err := cmp.Or(badStart, badPolicy, c.prepareAsk(&p), setPresentRun(&p, c.values)); err != nil {
		return nil, err
	}
	if starts && p.PresentRun != 0 {
		return nil, msg.Invalid("?start= and ?run= exclude each other")
	}
	if p.IdempotencyKey == "" {
		if !p.Session.IsZero() {
			return nil, msg.Invalid("a request to a run takes no %s: use %s", headerSession, headerIdempotencyKey)
		}
		p.IdempotencyKey = program.NewID(c.r.Context())
	}
	if starts {
		if err := c.startFor(&p, renews); err != nil {
			return nil, err
		}
	}
	return c.awaitReply(&p)
}

func askAgain(c call) (any, *msg.Error) {
	p := c.request(client.AskAgain)
	if err := c.prepareAsk(&p); err != nil {
		return nil, err
	}
	p.IdempotencyKey = c.path.text(4)
	return c.awaitReply(&p)
}

// prepareAsk adds the name, the wait, the headers and the body to a request.
func (c *call) prepareAsk(p *translate.Parsed) (err *msg.Error) {
	p.Handler = c.path.text(3)
	p.WaitMax = min(askWaitDefault, c.waitMax)
	if c.values.Has("wait") {
		p.WaitMax, err = c.waitOf(c.values)
	}
	if err != nil {
		return err
	}
	return c.complete(p)
}

// startFor starts the run of a request, whose body has both inputs, and leaves the request's own input.
func (c *call) startFor(p *translate.Parsed, renews bool) *msg.Error {
	need := needRun
	need.Subject, need.Key = kindSubject(p.Kind), p.Key
	if err := access.Require(c.r.Context(), need); err != nil {
		return err
	}

	var both struct{ Start, Input json.RawMessage }
	decoder := json.NewDecoder(bytes.NewReader(p.Body))
	decoder.DisallowUnknownFields() // otherwise an input without the wrapper would be lost
	if len(p.Body) > 0 && (!json.Valid(p.Body) || decoder.Decode(&both) != nil) {
		return msg.Invalid(`with ?start=true the body is a JSON object with the two inputs: {"start":…,"input":…}`)
	}
	p.Body = both.Input
	if err := translate.CheckAsk(c.door, p, c.now); err != nil {
		return err
	}

	start := *p
	start.Operation, start.Handler, start.Body = client.Start, "", both.Start
	start.IdempotencyKey, start.Deadline = "", time.Time{}
	if renews {
		start.OnConflict = "renew"
		start.Header = prelude.Mark(start.Header)
		start.IdempotencyKey = msg.StartKey(p.Handler, p.IdempotencyKey)
	}

	_, err := translate.Exchange(c.r.Context(), c.door, &start, c.now)

	// An earlier attempt has started the run with another input.
	if renews && err != nil && err.Code == msg.CodeUnprocessable {
		return nil
	}
	return err
}

// awaitReply writes the reply of the run, or the key with which the caller asks again.
func (c *call) awaitReply(p *translate.Parsed) (any, *msg.Error) {
	result, err := translate.Ask(c.r.Context(), c.door, p, c.now)
	if err != nil && result.Ended && access.PassOf(c.w).Ended() == nil {
		return written(writeFinal(c.w, err)), nil
	}
	if err != nil {
		return nil, err
	}
	if result.Ended {
		return written(writeAnswer(c.w, http.StatusOK, &result)), nil
	}
	location := "/v1/workflows/" + url.PathEscape(p.Kind) + "/" + url.PathEscape(p.Key) + "/requests/" + url.PathEscape(p.Handler)
	c.w.Header().Set("Location", location+"/"+url.PathEscape(p.IdempotencyKey))
	text, _ := answer.Encode(&answer.PendingRequest{Key: p.IdempotencyKey, Status: msg.StatusPending.String()}) // texts have a JSON form
	return written(writeJSON(c.w, http.StatusAccepted, text)), nil
}

// writeFinal writes an error that is the stored answer of a request. It has no Retry-After with any status.
func writeFinal(w http.ResponseWriter, e *msg.Error) int {
	status := e.HTTPStatus()
	if e.Code == msg.CodeUnhandled && e.Class == msg.ClassConflict { // on all other routes the code has the status 500
		status = http.StatusConflict
	}
	failure := translate.Failure(e)
	failure.Final = true
	text, _ := answer.Encode(failure) // Failure checks the detail, so it has a JSON form
	return writeJSON(w, status, text)
}
