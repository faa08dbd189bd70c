package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"net/url"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// topicRequest is a request below /v1/topics/.
type topicRequest struct {
	call
	from *topic.Place // nil: the request has no ?from=
}

func topicRoutes() []route {
	once := []object{onceHeader}
	from := described(queryParameter("from", integerSchema(0, math.MaxUint64)), "The number of the first event; 0 means the oldest that the topic keeps")
	before := described(queryParameter("before", integerSchema(0, math.MaxUint64)), "Instead of from: the events below this number, the newest first")
	limit := queryParameter("limit", integerSchema(1, topic.BatchEventsMax))

	return labelled(RouteTopic, []route{
		{row: operations.ListTopics, summary: "List the topics", takes: []object{afterParameter, limit},
			gives: returns("A page of topics; next is the parameter after of the next page", "TopicPage"), serve: listTopics},
		{row: operations.DescribeTopic, summary: "Describe a topic",
			gives: returns("The topic and its subscriptions", "Topic"), serve: onTopic((*topicRequest).describe)},
		{row: operations.Publish, summary: "Add CloudEvents to a topic",
			need: access.Need{Role: access.Call, Handler: "publish"}, takes: once, body: eventsBody(),
			gives: changed, serve: onTopic((*topicRequest).publish)},
		{row: operations.DeleteTopic, summary: "Delete the events of a topic; its subscriptions stay",
			takes: once, gives: changed, serve: onTopic((*topicRequest).delete)},
		{row: operations.ReadEvents, summary: "Read the events that a topic keeps",
			need: access.Need{Role: access.Call, Handler: "read"}, takes: []object{from, before, queryParameter("subject", nameSchema), limit},
			gives: returns("A page of CloudEvents; next is the parameter from, or before, of the next page", "EventPage"), serve: onTopic((*topicRequest).read)},
		{row: operations.EraseEvents, summary: "Erase the events of a subject, with their dead letters",
			takes: []object{required(queryParameter("subject", nameSchema)), onceHeader},
			gives: returns("The erasure is durable", "ErasedEvents"), serve: onTopic((*topicRequest).erase)},
		{row: operations.SetTopic, summary: "Set the largest age of the events of a topic",
			body:  requiredBody("max_age is a duration such as 30d, or 0 for no limit", closedSchema(object{"max_age": nameSchema}, "max_age")),
			takes: once, gives: changed, serve: onTopic((*topicRequest).set)},
		{row: operations.Subscribe, summary: "Deliver the events of a topic to a handler or a URL", takes: []object{from, onceHeader},
			body: requiredBody("Either url, maybe with secret and old_secret to sign by Standard Webhooks (without a secret or with keep, the subscription retains both; the secret none ends the signing) and with receipt (required or none), or kind and handler, "+
				"or to for the handler of a service; the key defaults to the subject of each event", reference("Receiver")),
			gives: changed, serve: onTopic((*topicRequest).subscribe)},
		{row: operations.Unsubscribe, summary: "Delete a subscription",
			takes: once, gives: changed, serve: onTopic((*topicRequest).unsubscribe)},
		{row: operations.SkipInSubscription, summary: "Make a dead letter of the event that a URL does not take",
			takes: []object{eventParameter, onceHeader}, gives: changed, serve: onTopic((*topicRequest).skip)},
	})
}

func eventsBody() object {
	optional := object{"type": []string{"string", "null"}}
	event := object{"type": "object", "required": []string{"specversion", "id", "source", "type"}, "properties": object{
		"specversion": object{"const": "1.0"}, "id": nameSchema, "source": nameSchema, "type": nameSchema, "subject": optional,
		"datacontenttype": optional, "data": object{}, "data_base64": optional,
	}}
	modes := object{topic.TypeStructured: object{"schema": event}, "*/*": object{},
		topic.TypeBatch: object{"schema": object{"type": "array", "items": event, "maxItems": topic.BatchEventsMax}}}
	return described(object{"required": true, "content": modes}, "An event, a batch, or the data of an event whose attributes are ce- headers")
}

// onTopic returns the function of a route. Its own function returns the JSON of the answer, or nothing.
func onTopic(serve func(*topicRequest) ([]byte, *msg.Error)) serveFunc {
	return func(c call) (any, *msg.Error) {
		t := &topicRequest{call: c}
		if c.values.Has("from") {
			number, err := strconv.ParseUint(c.values.Get("from"), 10, 64)
			if err != nil {
				return nil, queryError("from", c.values.Get("from"), "want the number of an event, or 0 for the oldest")
			}
			t.from = &topic.Place{Number: number}
		}
		return serve(t)
	}
}

// invoke calls a handler of the topic. The input may be nil.
func (t *topicRequest) invoke(handler string, input codec.Noun) ([]byte, *msg.Error) {
	p := translate.Parsed{Request: client.Request{Operation: client.Call, Kind: topic.Kind, Key: t.path.text(0), Handler: handler}}
	if err := t.parse(&p); err != nil {
		return nil, err
	}
	var payload msg.Payload
	if input != nil {
		payload = msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, input)}
	}
	return translate.CallHidden(t.r.Context(), t.door, &p, t.now, payload)
}

func (t *topicRequest) describe() ([]byte, *msg.Error) {
	body, err := t.invoke(topic.HandlerDescribe, nil)
	return body, t.withNearestTopic(t.r.Context(), err, t.path.text(0))
}

func (t *topicRequest) delete() ([]byte, *msg.Error) { return t.invoke(topic.HandlerDelete, nil) }

func (t *topicRequest) body(bytesMax int) ([]byte, *msg.Error) {
	body, err := t.readBody()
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
	return t.invoke(topic.HandlerBatch, &topic.Batch{Events: events})
}

func (t *topicRequest) erase() ([]byte, *msg.Error) {
	return t.change(client.Request{Operation: client.EraseEvents, Key: t.values.Get("subject")})
}

func (t *topicRequest) set() ([]byte, *msg.Error) {
	body, err := t.readBody()
	if err != nil {
		return nil, err
	}
	return t.change(client.Request{Operation: client.SetTopic, Body: body})
}

func (t *topicRequest) change(r client.Request) ([]byte, *msg.Error) {
	r.Kind = t.path.text(0)
	p := translate.Parsed{Request: r}
	if err := t.parse(&p); err != nil {
		return nil, err
	}
	reply, err := translate.Exchange(t.r.Context(), t.door, &p, t.now)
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

	// The receiver must have exactly one of its three forms.
	if decoder.Decode(&to) != nil || min(len(to.URL), 1)+min(len(to.Kind+to.Key+to.Handler), 1)+min(len(to.To), 1) != 1 {
		return nil, msg.Invalid("invalid receiver: want a JSON object with url, or with kind, handler and maybe key, or with to")
	}
	if err := t.checkReceiver(&to); err != nil {
		return nil, err
	}

	s := topic.Subscription{URL: to.URL, Target: msg.Ref{Kind: to.Kind, Key: to.Key}, Handler: to.Handler, Receipt: to.Receipt, Secrets: to.Secrets}
	if to.To != "" {
		address, _ := invoke.ParseAddress(to.To) // checkReceiver has checked it
		s = topic.ToService(address)
	}

	handler := topic.HandlerSigned
	switch s.Secret {
	case "":
		handler = topic.HandlerSubscribe
	case topic.KeepSecret:
		handler, s.Secret = topic.HandlerKeepSecrets, ""
	case topic.NoSecret:
		s.Secret = ""
	}

	return t.invoke(handler, &topic.Subscriber{Name: name, Subscription: s, From: t.from})
}

func (t *topicRequest) checkReceiver(to *topic.Receiver) *msg.Error {
	if to.URL == "" && to.Receipt != "" {
		return msg.Invalid("invalid receiver: only a url gives a receipt")
	}
	if err := post.CheckReceipt(to.Receipt); err != nil {
		return msg.Invalid("%v", err)
	}
	if to.URL == "" && to.Secret != "" {
		return msg.Invalid("invalid receiver: only a url takes a secret")
	}
	isWord := to.OldSecret == "" && (to.Secret == topic.KeepSecret || to.Secret == topic.NoSecret)
	if err := to.Check(); err != nil && !isWord {
		return msg.Invalid("invalid receiver: %v", err)
	}

	if to.URL != "" {
		u, err := url.Parse(to.URL)
		if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
			return msg.Invalid("invalid url: want http://host/path or https://host/path")
		}
		return nil
	}

	if to.To != "" {
		_, err := invoke.FindLatest(t.r.Context(), t.door.Describe().Services, to.To)
		return err
	}

	if err := msg.ValidKey(to.Key); err != nil && to.Key != "" {
		return msg.Invalid("invalid receiver: its key: %v", err)
	}
	isReceiver := func(h msg.Handler) bool {
		return h.Mode == msg.ModeUpdate && (h.Name == to.Handler || slices.Contains(h.Aliases, to.Handler))
	}
	for _, k := range t.door.Describe().Kinds {
		if k.Name == to.Kind && !k.IsClosed() && slices.ContainsFunc(k.Handlers, isReceiver) {
			return nil
		}
	}
	return msg.NotFound("no update %q of kind %q: name an update of an entity, or a message of a machine", to.Handler, to.Kind)
}

func (t *topicRequest) unsubscribe() ([]byte, *msg.Error) { return t.steer(topic.HandlerUnsubscribe) }

func (t *topicRequest) skip() ([]byte, *msg.Error) {
	event, err := failingEvent(t.values)
	switch {
	case err != nil:
		return nil, err
	case event == nil:
		return t.steer(topic.HandlerSkip)
	}
	t.from = event
	return t.steer(topic.HandlerSkipAt)
}

// steer calls a handler for the subscription in the path.
func (t *topicRequest) steer(handler string) ([]byte, *msg.Error) {
	if err := msg.ValidKey(t.path.text(2)); err != nil {
		return nil, msg.Invalid("invalid name of a subscription: %v", err)
	}
	return t.invoke(handler, &topic.Subscriber{Name: t.path.text(2), From: t.from})
}
