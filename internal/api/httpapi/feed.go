package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

func feedRoutes() []route {
	once := []object{onceHeader}
	steering := func(row *operations.Row, handler, summary string, gives result) route {
		return route{row: row, summary: summary, need: needEndpoints, takes: once, body: endpointBody(handler),
			gives: gives, serve: onFeed(handler, (*feedRequest).steer)}
	}
	shown := feedResult[answer.Endpoint]()
	skip := steering(operations.SkipInEndpoint, feed.HandlerEndpointSkip, "Skip the entry that fails", shown)
	skip.takes = []object{onceHeader, described(queryParameter("after", nameSchema), "Refuse the request unless this is the position of the endpoint")}
	skip.mayBeEmpty = []string{} // an empty position must not pass for no precondition
	before := described(queryParameter("before", nameSchema), "Instead of after and wait: the entries before this id, or all for now, the newest first")

	return labelled(RouteFeed, []route{
		{row: operations.ListFeeds, summary: "List the feeds", gives: feedResult[feedList](),
			serve: func(c call) (any, *msg.Error) { return feedList{c.feeds()}, nil }},
		{row: operations.ListFeedKeys, summary: "List keys with their endpoints",
			need: needOperate, takes: []object{afterParameter, limitParameter, queryParameter("state", object{"enum": endpointStates})},
			gives: feedResult[feedKeyPage](), serve: onFeed(feed.HandlerShow, (*feedRequest).listKeys)},
		{row: operations.AppendFeed, summary: "Append a value",
			need: access.Need{Role: access.Call, Handler: "append"}, takes: once, body: requiredBody("", object{}),
			gives: feedResult[appended](), serve: onFeed(feed.HandlerAppend, (*feedRequest).append)},
		{row: operations.WriteStream, summary: "Begin, continue or end a part of a stream",
			need: access.Need{Role: access.Call, Handler: "append"}, body: requiredBody("", schemaOf(reflect.TypeFor[feed.Write]())),
			gives: changed, serve: onFeed(feed.HandlerWrite, (*feedRequest).append)},
		{row: operations.ReadFeed, summary: "Read the entries after an id; with ?watch as server-sent events, which Last-Event-ID resumes",
			need: access.Need{Role: access.Call, Handler: "read"}, takes: []object{afterParameter, before, limitParameter, waitParameter},
			gives: feedResult[entryPage](), serve: onFeed(feed.HandlerRead, (*feedRequest).read), watch: streamFeed},
		{row: operations.DeleteFeed, summary: "Delete the entries and endpoints of a key",
			need: needOperate, takes: once, gives: changed, serve: onFeed(feed.HandlerDelete, (*feedRequest).plain)},
		{row: operations.ListEndpoints, summary: "List the endpoints of a key",
			need: needEndpoints, gives: feedResult[answer.FeedKey](), serve: onFeed(feed.HandlerShow, (*feedRequest).plain)},
		steering(operations.SetEndpoint, feed.HandlerEndpointSet, "Post the entries of a key to a URL", shown),
		steering(operations.RemoveEndpoint, feed.HandlerEndpointRemove, "Remove an endpoint", changed),
		steering(operations.ReplayEndpoint, feed.HandlerEndpointReplay, "Deliver entries again", shown),
		skip,
		steering(operations.PauseEndpoint, feed.HandlerEndpointPause, "Pause the deliveries", shown),
		steering(operations.ResumeEndpoint, feed.HandlerEndpointResume, "Resume the deliveries", shown),
	})
}

func feedResult[T any]() result {
	return returnsSchema("The result, which is durable", schemaOf(reflect.TypeFor[T]()))
}

// endpointBody describes the body of a handler for endpoints. It returns nil if the handler takes none.
func endpointBody(handler string) object {
	members := object{}
	for _, name := range endpointMembers[handler] {
		members[name] = stringSchema
	}
	if len(members) == 0 {
		return nil
	}
	return object{"required": handler == feed.HandlerEndpointSet, "content": jsonContent(closedSchema(members))}
}

var (
	endpointMembers = map[string][]string{feed.HandlerEndpointSet: {"url", "secret", "old_secret", "receipt", "after"}, feed.HandlerEndpointReplay: {"after"}}
	endpointStates  = []string{answer.EndpointActive, answer.EndpointFailing, answer.EndpointPaused, answer.EndpointOff, answer.EndpointRestored, answer.EndpointMissed}
)

type (
	appended struct {
		ID string `json:"id"`
	}
	feedList struct {
		Feeds []string `json:"feeds"`
	}
	feedKeyPage struct {
		Keys []answer.FeedKey `json:"keys"`
		Next string           `json:"next"`
	}
)

// feedRequest is a request about a feed.
type feedRequest struct {
	call
	asked translate.Parsed // the call of the route's handler
}

func onFeed(handler string, serve func(*feedRequest) (any, *msg.Error)) serveFunc {
	return func(c call) (any, *msg.Error) {
		f := &feedRequest{call: c}
		if err := cmp.Or(f.open(handler), setPage(&f.asked.Request, c.values)); err != nil {
			return nil, err
		}
		return serve(f)
	}
}

// open parses the path and the headers.
func (f *feedRequest) open(handler string) *msg.Error {
	name, known := f.path.text(0), f.feeds()
	if !slices.Contains(known, name) {
		return msg.NotFound("unknown feed %.100q: add the result of its Options to the app%s", name, spelling.Suggest(name, known))
	}
	f.asked.Request = client.Request{Operation: client.Call, Kind: feed.KindPrefix + name, Key: f.path.text(1), Handler: handler}
	return f.parse(&f.asked)
}

func (h *Handler) feeds() []string {
	names, kinds := []string{}, h.door.Describe().Kinds
	for i := range kinds {
		if name, ok := strings.CutPrefix(kinds[i].Name, feed.KindPrefix); ok {
			names = append(names, name)
		}
	}
	return names
}

func (f *feedRequest) invoke(input []byte) (json.RawMessage, *msg.Error) {
	return translate.CallHidden(f.r.Context(), f.door, &f.asked, f.now, msg.Payload{Body: input})
}

// callInto is invoke that decodes the output.
func (f *feedRequest) callInto(output any, input []byte) *msg.Error {
	body, err := f.invoke(input)
	if err == nil && json.Unmarshal(body, output) != nil {
		return msg.Errorf(msg.CodeUnavailable, "malformed answer of a feed: deploy one version to all nodes")
	}
	return err
}

func (f *feedRequest) plain() (any, *msg.Error) { return f.invoke(nil) }

func (f *feedRequest) append() (any, *msg.Error) {
	body, unread := f.readBody()
	value, malformed := translate.Input(f.r.Header.Get(headerContentType), body)
	checked := &msg.Request{Target: msg.Ref{Kind: f.asked.Kind}, Handler: f.asked.Handler, Payload: value, Exact: f.asked.IsExact(f.asked.Kind, f.asked.Handler)}
	if err := cmp.Or(unread, malformed, f.door.Describe().Refuse(checked)); err != nil {
		return nil, err
	}
	answered, err := f.invoke(value.Body)
	if err != nil || f.asked.Handler != feed.HandlerWrite {
		return answered, err
	}
	return json.RawMessage(nil), translate.OpenStream(f.r.Context(), f.door, msg.Ref{Kind: f.asked.Kind, Key: f.asked.Key}, answered)
}

// steer calls a handler for the endpoint in the path. Its errors do not quote the body, which may have a secret.
func (f *feedRequest) steer() (any, *msg.Error) {
	var body []byte
	if f.route.body != nil {
		var err *msg.Error
		if body, err = f.readBody(); err != nil {
			return nil, err
		}
	}

	if err := msg.ValidName(f.path.text(3)); err != nil {
		return nil, msg.Invalid("invalid name of an endpoint: %v", err)
	}

	members := map[string]string{}
	known := endpointMembers[f.asked.Handler]
	valid := len(bytes.TrimSpace(body)) == 0 || (json.Unmarshal(body, &members) == nil && members != nil)
	for name := range members {
		valid = valid && slices.Contains(known, name)
	}
	if !valid {
		return nil, msg.Invalid("invalid body: want a JSON object of strings, with no members but %v", known)
	}

	if err := post.CheckReceipt(members["receipt"]); err != nil {
		return nil, msg.Invalid("%v", err)
	}
	if f.values.Has("after") { // only a skip takes it
		f.asked.Handler, members["after"] = feed.HandlerEndpointSkipAt, f.values.Get("after")
	}
	members["name"] = f.path.text(3)
	body, _ = json.Marshal(members) // texts have a JSON form
	return f.invoke(body)
}

// listKeys searches at most translate.ListLimitMax keys for ?state=, so an empty page may have a next one.
func (f *feedRequest) listKeys() (any, *msg.Error) {
	state := f.values.Get("state")
	limit := cmp.Or(f.asked.Limit, translate.ListLimitDefault)
	searched := translate.ListLimitMax
	if state == "" {
		searched = limit
	} else if !slices.Contains(endpointStates, state) {
		return nil, queryError("state", state, "want one of %s", strings.Join(endpointStates, ", "))
	}

	list := f.door.Do
	if state == answer.EndpointOff {
		list = f.survey.ListHalted
	}
	stored := list(f.r.Context(), &msg.Request{Operation: msg.OperationList, Hidden: true, Target: msg.Ref{Kind: f.asked.Kind}, After: f.asked.After, Limit: searched + 1})

	page := feedKeyPage{Keys: []answer.FeedKey{}}
	for i, key := range stored.Keys {
		if i == searched || len(page.Keys) == limit {
			page.Next = stored.Keys[i-1]
			break
		}

		var shown answer.FeedKey
		f.asked.Key = key
		if err := f.callInto(&shown, nil); err != nil {
			return nil, err
		}
		if state == "" || slices.ContainsFunc(shown.Endpoints, func(e answer.Endpoint) bool { return e.Matches(state) }) {
			page.Keys = append(page.Keys, shown)
		}
	}
	return page, stored.Err
}
