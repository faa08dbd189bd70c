package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// queuePagesMax bounds the reads of one request for keys or permits: each looks at a thousand.
const queuePagesMax = 10_000

// queueRequest is a request below /v1/queues/.
type queueRequest struct {
	call
	name  string
	input queue.Request
}

func queueRoutes() []route {
	status := returns("The limits that apply, and the counts", "Queue")
	once := []object{onceHeader}
	permit := required(described(queryParameter("permit", nameSchema), "The id in the list of permits"))
	limit := described(pathParameter("name", object{"type": "string", "pattern": "^service:"}), "service:NAME or service:NAME:HANDLER")
	limits := func(override, reset *operations.Row, of string, set func(*queueRequest) (any, *msg.Error)) []route {
		return []route{
			{row: override, summary: "Override limits of " + of,
				takes: once, body: requiredBody("Absent limits stay as they are; 0 is no limit", limitsSchema()), gives: status, serve: onQueue(set)},
			{row: reset, summary: "Remove the overrides of " + of, takes: once, gives: status, serve: onQueue(set)},
		}
	}

	return labelled(RouteOperator, slices.Concat(
		limits(operations.SetQueue, operations.ResetQueue, "a queue in total", (*queueRequest).set),
		limits(operations.SetQueueKeys, operations.ResetQueueKeys, "all keys of a queue", (*queueRequest).setDefault),
		limits(operations.SetQueueKey, operations.ResetQueueKey, "one key of a queue", (*queueRequest).set),
		[]route{
			{row: operations.ListQueues, summary: "List the queues", label: RouteSurvey,
				takes: []object{partialHeader}, gives: returns("All queues", "Queues"),
				serve: func(c call) (any, *msg.Error) { return c.queues(c.r.Context(), msg.Survey{}) }},
			{row: operations.DescribeQueue, summary: "Describe a queue", gives: status, serve: onQueue((*queueRequest).status)},
			{row: operations.ListQueueKeys, summary: "List the busiest keys of a queue", takes: []object{limitParameter},
				gives: returns("The default limits of keys, and the busiest keys", "QueueKeys"), serve: onQueue((*queueRequest).keys)},
			{row: operations.DescribeQueueKey, summary: "Describe a key of a queue",
				gives: status, serve: onQueue((*queueRequest).status)},
			{row: operations.ListPermits, summary: "List the permits of a queue",
				takes: []object{queryParameter("key", keySchema), limitParameter, afterParameter},
				gives: returns("A page of permits; next is empty after the last", "PermitPage"), serve: onQueue((*queueRequest).permits)},
			{row: operations.PauseQueue, summary: "Let a queue grant no permits", takes: once, gives: status,
				serve: onQueue(func(q *queueRequest) (any, *msg.Error) { return q.change(queue.HandlerPause) })},
			{row: operations.ResumeQueue, summary: "End the pause of a queue", takes: once, gives: status,
				serve: onQueue(func(q *queueRequest) (any, *msg.Error) { return q.change(queue.HandlerResume) })},
			{row: operations.RemoveQueue, summary: "Remove the limit of a service or handler",
				takes: []object{limit, onceHeader}, gives: status, serve: onQueue(func(q *queueRequest) (any, *msg.Error) { return q.changeLimit(nil) })},
			{row: operations.RevokePermit, summary: "Free a permit without stopping its holder",
				takes: []object{permit, onceHeader}, gives: status, serve: onQueue((*queueRequest).revoke)},
		}))
}

func limitsSchema() object {
	count := integerSchema(0, queue.CountMax)
	period := described(object{"type": "string", "format": "go-duration", "minLength": 1}, "A duration such as 1h30m or 7d, from a millisecond to a year, or 0")
	schema := closedSchema(object{
		"concurrency": count, "rate": count, "per": period, "backlog": count,
		"weight": integerSchema(0, queue.WeightMax), "debounce": period, "debounce_max": period,
	})
	schema["minProperties"] = 1
	return schema
}

func onQueue(serve func(*queueRequest) (any, *msg.Error)) serveFunc {
	return func(c call) (any, *msg.Error) {
		q := &queueRequest{call: c, name: c.path.text(0)}
		if c.path.count == 3 {
			q.input.Key = new(c.path.text(2))
		} else if c.values.Has("key") {
			q.input.Key = new(c.values.Get("key"))
		}
		var page client.Request
		if err := cmp.Or(setPage(&page, c.values), translate.CheckQueue(q.name, q.input.Key)); err != nil {
			return nil, err
		}
		q.input.After = page.After
		q.input.Limit = cmp.Or(page.Limit, translate.ListLimitDefault)
		body, err := serve(q)
		if msg.IsServiceQueue(q.name) { // its errors are about services
			return body, err
		}
		return body, withNearest(err, q.name, func() []string { return queue.Declared(q.door.Describe()) })
	}
}

func (q *queueRequest) read(handler string, into any) *msg.Error {
	return queue.Read(q.r.Context(), q.door, q.name, handler, &q.input, into)
}

func (q *queueRequest) change(handler string) (any, *msg.Error) {
	p := translate.Parsed{Request: client.Request{Operation: client.Call, Kind: msg.QueueKind, Key: q.name, Handler: handler}}
	if err := q.parse(&p); err != nil {
		return nil, err
	}
	body, err := translate.CallHidden(q.r.Context(), q.door, &p, q.now, q.input.Payload())
	return json.RawMessage(body), err
}

func (q *queueRequest) status() (any, *msg.Error) {
	a := &answer.Queue{Warnings: q.warnings()}
	return a, q.read(queue.HandlerStatus, a)
}

func (q *queueRequest) set() (any, *msg.Error) {
	if q.r.Method == http.MethodPatch {
		body, err := q.readBody()
		if err == nil {
			q.input.Limits, err = translate.QueueLimits(msg.Payload{Body: body})
		}
		if err != nil {
			return nil, err
		}
		if msg.IsServiceQueue(q.name) {
			return q.changeLimit(&q.input)
		}
	}
	return q.change(queue.HandlerSet)
}

func (q *queueRequest) setDefault() (any, *msg.Error) {
	q.input.Default = true
	return q.set()
}

func (q *queueRequest) revoke() (any, *msg.Error) {
	q.input.Ticket = q.values.Get("permit")
	if q.input.Ticket == "" {
		return nil, msg.Invalid("?permit= is missing: GET /v1/queues/%s/permits lists the ids", q.name)
	}
	return q.change(queue.HandlerRevoke)
}

// keys reads all keys page by page, and keeps the busiest.
func (q *queueRequest) keys() (any, *msg.Error) {
	busiest := []answer.Queue{}
	for n := 1; ; n++ {
		var page queue.KeyPage
		if err := q.read(queue.HandlerKeys, &page); err != nil {
			return nil, err
		}
		busiest = append(busiest, page.Keys...)
		sorting.Slice(busiest, queue.Busier)
		busiest = busiest[:min(len(busiest), q.input.Limit)]
		q.input.After = page.Next
		if page.Next == "" || n == queuePagesMax {
			page.Keys = busiest
			return &page.QueueKeys, nil
		}
	}
}

// permits fills a page, of which one read may find few.
func (q *queueRequest) permits() (any, *msg.Error) {
	all := &answer.PermitPage{Permits: []answer.Permit{}}
	for range queuePagesMax {
		var page answer.PermitPage
		if err := q.read(queue.HandlerPermits, &page); err != nil {
			return nil, err
		}
		all.Permits, all.Next = append(all.Permits, page.Permits...), page.Next
		q.input.After = page.Next
		q.input.Limit -= len(page.Permits)
		if page.Next == "" || q.input.Limit == 0 {
			break
		}
	}
	pending.AddStandstills(q.r.Context(), q.door, all.Permits)
	return all, nil
}

// queues serves GET /v1/queues: those of the code and of services, and those of earlier code that still have data.
func (h *Handler) queues(ctx context.Context, _ msg.Survey) (*answer.Queues, *msg.Error) {
	names := queue.Declared(h.door.Describe())
	if len(h.survey.Coverage().Unavailable) > 0 && !h.survey.LeavesOut(invoke.Registry()) {
		var err *msg.Error
		if names, err = queue.Names(ctx, h.door, h.door.Describe()); err != nil {
			return nil, err
		}
	}

	// Listing the stored queues waits for all partitions, so it is left out while some are unavailable.
	if len(h.survey.Coverage().Unavailable) == 0 {
		stored := h.door.Do(ctx, &msg.Request{Operation: msg.OperationList, Hidden: true, Target: queue.Ref(""), Limit: translate.ListLimitMax})
		if stored.Err != nil {
			return nil, stored.Err
		}
		names = append(names, slices.DeleteFunc(stored.Keys, msg.IsRemoteQueue)...)
	}

	slices.Sort(names)
	list := &answer.Queues{Queues: []answer.Queue{}}
	for _, name := range slices.Compact(names) {
		var a answer.Queue
		if err := queue.Read(ctx, h.door, name, queue.HandlerStatus, &queue.Request{}, &a); err == nil {
			list.Queues = append(list.Queues, a)
		} else if err.Code != msg.CodeNotFound && !h.survey.LeavesOut(queue.Ref(name)) {
			return nil, err
		}
	}
	list.Coverage = h.survey.Coverage()
	return list, nil
}
