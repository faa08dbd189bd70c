package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// topicRequest is a request below /v1/topics/.
type topicRequest struct {
	*Handler
	w     http.ResponseWriter
	r     *http.Request
	path  segments
	query url.Values
	from  *topic.Place // nil: the request has no ?from=
}

// topicRoute is a method of a path. Its function returns the JSON of the answer, or nothing.
type topicRoute struct {
	below, method string
	parameters    []string
	serve         func(*topicRequest) ([]byte, *msg.Error)
}

var topicRoutes = []topicRoute{
	{"", http.MethodGet, nil, (*topicRequest).describe},
	{"", http.MethodPost, nil, (*topicRequest).publish},
	{"", http.MethodDelete, nil, (*topicRequest).delete},
	{"/events", http.MethodGet, []string{"from", "subject", "limit"}, (*topicRequest).read},
	{"/events", http.MethodDelete, []string{"subject"}, (*topicRequest).erase},
	{"/settings", http.MethodPut, nil, (*topicRequest).set},
	{"/subscriptions/", http.MethodPut, []string{"from"}, (*topicRequest).subscribe},
	{"/subscriptions/", http.MethodDelete, nil, (*topicRequest).unsubscribe},
	{"/subscriptions//skip", http.MethodPost, nil, (*topicRequest).skip},
}

// serveTopic serves the paths under /v1/topics/.
func (h *Handler) serveTopic(w http.ResponseWriter, r *http.Request, path segments) int {
	shape := path.escaped
	shape[0], shape[2] = "", "" // the names
	var allowed []string
	for _, route := range topicRoutes {
		if route.below != strings.Join(shape[:path.count], "/") {
			continue
		}
		if route.method == r.Method {
			return (&topicRequest{Handler: h, w: w, r: r, path: path}).serve(route)
		}
		allowed = append(allowed, route.method)
	}
	if allowed == nil {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	return refuseMethod(w, r, allowed...)
}

func (t *topicRequest) serve(route topicRoute) int {
	values, err := parameters(t.r, route.parameters...)
	if err != nil {
		return writeError(t.w, err)
	}
	t.query = values
	if values.Has("from") {
		number, err := strconv.ParseUint(values.Get("from"), 10, 64)
		if err != nil {
			return writeError(t.w, queryError("from", values.Get("from"), "want the number of an event, or 0 for the oldest"))
		}
		t.from = &topic.Place{Number: number}
	}
	switch body, err := route.serve(t); {
	case err != nil:
		return writeError(t.w, err)
	case route.method == http.MethodGet, route.below == "/events":
		return writeJSON(t.w, http.StatusOK, body)
	}
	t.w.WriteHeader(http.StatusNoContent)
	return http.StatusNoContent
}

// call calls a handler of the topic. The input may be nil.
func (t *topicRequest) call(handler string, input codec.Noun) ([]byte, *msg.Error) {
	p := translate.Parsed{Request: client.Request{Operation: client.Call, Kind: topic.Kind, Key: t.path.text(0), Handler: handler}}
	if err := t.parse(t.r, &p); err != nil {
		return nil, err
	}
	var payload msg.Payload
	if input != nil {
		payload = msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, input)}
	}
	return translate.CallHidden(t.r.Context(), t.door, &p, t.now, payload)
}

func (t *topicRequest) describe() ([]byte, *msg.Error) {
	body, err := t.call(topic.HandlerDescribe, nil)
	return body, t.withNearestTopic(t.r.Context(), err, t.path.text(0))
}

func (t *topicRequest) delete() ([]byte, *msg.Error) { return t.call(topic.HandlerDelete, nil) }

func (t *topicRequest) body(bytesMax int) ([]byte, *msg.Error) {
	body, err := t.readBody(t.w, t.r)
	if err == nil && len(body) > bytesMax {
		return nil, msg.Errorf(msg.CodePayloadTooLarge, "the body has %d bytes: want at most %d", len(body), bytesMax)
	}
	return body, err
}

func (t *topicRequest) publish() ([]byte, *msg.Error) {
	body, refused := t.body(topic.BatchBytesMax)
	if refused != nil {
		return nil, refused
	}
	events, err := topic.Parse(t.r.Header, body)
	if refused, ok := errors.AsType[*msg.Error](err); ok {
		return nil, refused
	}
	if err != nil {
		return nil, msg.Invalid("%v", err)
	}
	return t.call(topic.HandlerBatch, &topic.Batch{Events: events})
}

func (t *topicRequest) erase() ([]byte, *msg.Error) {
	return t.change(client.Request{Operation: client.EraseEvents, Key: t.query.Get("subject")})
}

func (t *topicRequest) set() ([]byte, *msg.Error) {
	body, err := t.readBody(t.w, t.r)
	if err != nil {
		return nil, err
	}
	return t.change(client.Request{Operation: client.SetTopic, Body: body})
}

func (t *topicRequest) change(r client.Request) ([]byte, *msg.Error) {
	r.Kind = t.path.text(0)
	p := translate.Parsed{Request: r}
	if err := t.parse(t.r, &p); err != nil {
		return nil, err
	}
	reply, err := translate.ExchangeTopic(t.r.Context(), t.door, &p, t.now)
	return reply.Body, err
}

// receiverBytesMax bounds a receiver, which is stored again with each position.
const receiverBytesMax = 2 << 10

func (t *topicRequest) subscribe() ([]byte, *msg.Error) {
	name := t.path.text(2)
	if err := msg.ValidName(name); err != nil {
		return nil, msg.Invalid("invalid name of a subscription: %v", err)
	}
	body, err := t.body(receiverBytesMax)
	if err != nil {
		return nil, err
	}
	input, err := translate.Input("", body)
	if err != nil {
		return nil, err
	}
	var to topic.Receiver
	decoder := json.NewDecoder(bytes.NewReader(input.Body))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&to) != nil || (to.URL == "") == (to.Kind+to.Key+to.Handler == "") {
		return nil, msg.Invalid("invalid receiver: want a JSON object with url, or with kind, handler and maybe key")
	}
	if err := t.checkReceiver(&to); err != nil {
		return nil, err
	}
	s := topic.Subscription{URL: to.URL, Target: msg.Ref{Kind: to.Kind, Key: to.Key}, Handler: to.Handler, Secrets: to.Secrets}
	handler := topic.HandlerSubscribe
	if s.Secret != "" {
		handler = topic.HandlerSigned
	}
	return t.call(handler, &topic.Subscriber{Name: name, Subscription: s, From: t.from})
}

func (t *topicRequest) checkReceiver(to *topic.Receiver) *msg.Error {
	if to.URL == "" && to.Secret != "" {
		return msg.Invalid("invalid receiver: only a url takes a secret")
	}
	if err := to.Check(); err != nil {
		return msg.Invalid("invalid receiver: %v", err)
	}
	if to.URL != "" {
		if u, err := url.Parse(to.URL); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return msg.Invalid("invalid url: want http://host/path or https://host/path")
		}
		return nil
	}
	if err := msg.ValidKey(to.Key); err != nil && to.Key != "" {
		return msg.Invalid("invalid receiver: its key: %v", err)
	}
	for _, k := range t.door.Describe().Kinds {
		if k.Name == to.Kind && !k.Hidden() && slices.ContainsFunc(k.Handlers, func(h msg.Handler) bool { return h.Name == to.Handler && h.Mode == msg.ModeUpdate }) {
			return nil
		}
	}
	return msg.NotFound("no update %q of kind %q: name an update of an entity, or a message of a machine", to.Handler, to.Kind)
}

func (t *topicRequest) unsubscribe() ([]byte, *msg.Error) { return t.steer(topic.HandlerUnsubscribe) }

func (t *topicRequest) skip() ([]byte, *msg.Error) { return t.steer(topic.HandlerSkip) }

// steer calls a handler for the subscription in the path.
func (t *topicRequest) steer(handler string) ([]byte, *msg.Error) {
	if err := msg.ValidKey(t.path.text(2)); err != nil {
		return nil, msg.Invalid("invalid name of a subscription: %v", err)
	}
	return t.call(handler, &topic.Subscriber{Name: t.path.text(2)})
}
