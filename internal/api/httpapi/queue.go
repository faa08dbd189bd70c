package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/queue"
)

// queuePagesMax bounds the reads of one request for keys or permits: each looks at a thousand.
const queuePagesMax = 10_000

// queueRequest is a request below /v1/queues/.
type queueRequest struct {
	*Handler
	w      http.ResponseWriter
	r      *http.Request
	name   string
	values url.Values
	input  queue.Request
}

// queueRoute is a method of a path. Its function returns the answer.
type queueRoute struct {
	below, method string
	parameters    []string
	serve         func(*queueRequest) (any, *msg.Error)
}

var queueRoutes = []queueRoute{
	{"", http.MethodGet, nil, (*queueRequest).status},
	{"", http.MethodPatch, nil, (*queueRequest).set},
	{"", http.MethodDelete, nil, (*queueRequest).set},
	{"/keys", http.MethodGet, []string{"limit"}, (*queueRequest).keys},
	{"/keys", http.MethodPatch, nil, (*queueRequest).setDefault},
	{"/keys", http.MethodDelete, nil, (*queueRequest).setDefault},
	{"/keys/", http.MethodGet, nil, (*queueRequest).status},
	{"/keys/", http.MethodPatch, nil, (*queueRequest).set},
	{"/keys/", http.MethodDelete, nil, (*queueRequest).set},
	{"/permits", http.MethodGet, []string{"key", "limit", "after"}, (*queueRequest).permits},
	{"/pause", http.MethodPost, nil, func(q *queueRequest) (any, *msg.Error) { return q.change(queue.HandlerPause) }},
	{"/resume", http.MethodPost, nil, func(q *queueRequest) (any, *msg.Error) { return q.change(queue.HandlerResume) }},
	{"/revoke", http.MethodPost, []string{"permit"}, (*queueRequest).revoke},
}

// serveQueue serves the paths under /v1/queues/.
func (h *Handler) serveQueue(w http.ResponseWriter, r *http.Request, path segments) int {
	shape := path.escaped
	shape[0], shape[2] = "", "" // the name and the key
	var allowed []string
	for _, route := range queueRoutes {
		if route.below != strings.Join(shape[:path.count], "/") {
			continue
		}
		if route.method == r.Method || route.method == http.MethodGet && isGet(r) {
			body, err := (&queueRequest{Handler: h, w: w, r: r, name: path.text(0)}).serve(route, &path)
			return writeSurveyed(w, body, err)
		}
		allowed = append(allowed, route.method)
	}
	if allowed == nil {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	return refuseMethod(w, r, allowed...)
}

func (q *queueRequest) serve(route queueRoute, path *segments) (_ any, err *msg.Error) {
	if q.values, err = parameters(q.r, route.parameters...); err != nil {
		return nil, err
	}
	if path.count == 3 {
		q.input.Key = new(path.text(2))
	} else if q.values.Has("key") {
		q.input.Key = new(q.values.Get("key"))
	}
	var page client.Request
	if err = cmp.Or(setPage(&page, q.values), translate.CheckQueue(q.name, q.input.Key)); err != nil {
		return nil, err
	}
	q.input.After, q.input.Limit = page.After, cmp.Or(page.Limit, translate.ListLimitDefault)
	body, err := route.serve(q)
	return body, withNearest(err, q.name, func() []string { return queue.Declared(q.door.Describe()) })
}

func (q *queueRequest) read(handler string, into any) *msg.Error {
	return queue.Read(q.r.Context(), q.door, q.name, handler, &q.input, into)
}

func (q *queueRequest) change(handler string) (any, *msg.Error) {
	p := translate.Parsed{Request: client.Request{Operation: client.Call, Kind: msg.QueueKind, Key: q.name, Handler: handler}}
	if err := q.parse(q.r, &p); err != nil {
		return nil, err
	}
	body, err := translate.CallHidden(q.r.Context(), q.door, &p, q.now, q.input.Payload())
	return json.RawMessage(body), err
}

func (q *queueRequest) status() (any, *msg.Error) {
	a := new(answer.Queue)
	return a, q.read(queue.HandlerStatus, a)
}

func (q *queueRequest) set() (any, *msg.Error) {
	if q.r.Method == http.MethodPatch {
		body, err := q.readBody(q.w, q.r)
		if err == nil {
			q.input.Limits, err = translate.QueueLimits(msg.Payload{Body: body})
		}
		if err != nil {
			return nil, err
		}
	}
	return q.change(queue.HandlerSet)
}

func (q *queueRequest) setDefault() (any, *msg.Error) {
	q.input.Default = true
	return q.set()
}

func (q *queueRequest) revoke() (any, *msg.Error) {
	if q.input.Ticket = q.values.Get("permit"); q.input.Ticket == "" {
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
		slices.SortFunc(busiest, queue.Busier)
		busiest = busiest[:min(len(busiest), q.input.Limit)]
		if q.input.After = page.Next; page.Next == "" || n == queuePagesMax {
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
		if q.input.After, q.input.Limit = page.Next, q.input.Limit-len(page.Permits); page.Next == "" || q.input.Limit == 0 {
			break
		}
	}
	pending.AddStandstills(q.r.Context(), q.door, all.Permits)
	return all, nil
}

// queues serves GET /v1/queues: those of the code, and those of earlier code that still have data.
func (h *Handler) queues(ctx context.Context, _ msg.Survey) (*answer.Queues, *msg.Error) {
	names := queue.Declared(h.door.Describe())
	if len(h.survey.Coverage().Unavailable) == 0 { // a list waits for all partitions
		stored := h.door.Do(ctx, &msg.Request{Operation: msg.OperationList, Hidden: true, Target: queue.Ref(""), Limit: translate.ListLimitMax})
		if stored.Err != nil {
			return nil, stored.Err
		}
		names = append(names, stored.Keys...)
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
