package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/feed"
)

// feedRoute is a method of a path below /v1/feeds.
type feedRoute struct {
	method, path, handler string
	serve                 func(*feedRequest) (any, *msg.Error)
	parameters            []string
	answer                any // has the type of the answer; nil: the status is 204
	id, summary           string
}

const (
	feedKeyPath  = "/{feed}/{key}"
	endpointPath = feedKeyPath + "/endpoints/{name}"
)

var feedRoutes = []feedRoute{
	{"POST", feedKeyPath, feed.HandlerAppend, (*feedRequest).append, nil, appended{}, "appendFeed", "Append a value"},
	{"GET", feedKeyPath, feed.HandlerRead, (*feedRequest).read, []string{"after", "limit", "wait"}, entryPage{}, "readFeed",
		"Read the entries after an id; with ?watch as server-sent events, which Last-Event-ID resumes"},
	{"DELETE", feedKeyPath, feed.HandlerDelete, (*feedRequest).plain, nil, nil, "deleteFeed", "Delete the entries and endpoints of a key"},
	{"GET", "", "", (*feedRequest).listFeeds, nil, feedList{}, "feeds", "List the feeds"},
	{"GET", "/{feed}", feed.HandlerShow, (*feedRequest).listKeys, []string{"after", "limit", "state"}, feedKeyPage{}, "feedKeys", "List keys with their endpoints"},
	{"GET", feedKeyPath + "/endpoints", feed.HandlerShow, (*feedRequest).plain, nil, answer.FeedKey{}, "endpoints", "List the endpoints of a key"},
	{"PUT", endpointPath, feed.HandlerEndpointSet, (*feedRequest).steer, nil, answer.Endpoint{}, "setEndpoint", "Post the entries of a key to a URL"},
	{"DELETE", endpointPath, feed.HandlerEndpointRemove, (*feedRequest).steer, nil, nil, "removeEndpoint", "Remove an endpoint"},
	{"POST", endpointPath + "/replay", feed.HandlerEndpointReplay, (*feedRequest).steer, nil, answer.Endpoint{}, "replayEndpoint", "Deliver entries again"},
	{"POST", endpointPath + "/skip", feed.HandlerEndpointSkip, (*feedRequest).steer, nil, answer.Endpoint{}, "skipInEndpoint", "Skip the entry that fails"},
	{"POST", endpointPath + "/pause", feed.HandlerEndpointPause, (*feedRequest).steer, nil, answer.Endpoint{}, "pauseEndpoint", "Pause the deliveries"},
	{"POST", endpointPath + "/resume", feed.HandlerEndpointResume, (*feedRequest).steer, nil, answer.Endpoint{}, "resumeEndpoint", "Resume the deliveries"},
}

var (
	endpointMembers = map[string][]string{feed.HandlerEndpointSet: {"url", "secret", "old_secret", "after"}, feed.HandlerEndpointReplay: {"after"}}
	endpointStates  = []string{answer.EndpointActive, answer.EndpointFailing, answer.EndpointPaused, answer.EndpointOff, answer.EndpointRestored}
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

// feedRequest is a request below /v1/feeds.
type feedRequest struct {
	*Handler
	w        http.ResponseWriter
	r        *http.Request
	asked    translate.Parsed // the call of the route's handler
	endpoint string
}

// serveFeeds serves /v1/feeds and the paths below it.
func (h *Handler) serveFeeds(w http.ResponseWriter, r *http.Request, below string) (Route, int) {
	f := &feedRequest{Handler: h, w: w, r: r}
	if strings.Count(below, "/") == 2 && isWatch(r) {
		return RouteWatch, (&feedStream{feedRequest: f}).serve(below)
	}
	route, status := f.route(below)
	if route == nil {
		return RouteFeed, status
	}
	values, err := parameters(r, route.parameters...)
	if err := cmp.Or(err, setPage(&f.asked.Request, values)); err != nil {
		return RouteFeed, writeError(w, err)
	}
	body, err := route.serve(f)
	if err != nil || route.answer != nil {
		return RouteFeed, writeSurveyed(w, body, err)
	}
	w.WriteHeader(http.StatusNoContent)
	return RouteFeed, http.StatusNoContent
}

// route parses the path and the headers. If it returns no route, it has written an error with the status.
func (f *feedRequest) route(below string) (_ *feedRoute, status int) {
	var path segments
	if below != "" {
		path = cutPath(below[1:])
	}
	shape := strings.Join([]string{"", "{feed}", "{key}", path.escaped[2], "{name}", path.escaped[4], ""}[:path.count+1], "/")
	var allowed []string
	for i, route := range feedRoutes {
		if route.path != shape {
			continue
		}
		if route.method != f.r.Method {
			allowed = append(allowed, route.method)
			continue
		}
		name, known := path.text(0), f.feeds()
		if below != "" && !slices.Contains(known, name) {
			return nil, writeError(f.w, msg.NotFound("unknown feed %.100q: add the result of its Options to the app%s", name, spelling.Suggest(name, known)))
		}
		f.asked.Request, f.endpoint = client.Request{Operation: client.Call, Kind: feed.KindPrefix + name, Key: path.text(1), Handler: route.handler}, path.text(3)
		if err := f.parse(f.r, &f.asked); err != nil {
			return nil, writeError(f.w, err)
		}
		return &feedRoutes[i], 0
	}
	if allowed == nil {
		return nil, writeError(f.w, unknownPath(f.r.URL.EscapedPath()))
	}
	return nil, refuseMethod(f.w, f.r, allowed...)
}

func (f *feedRequest) feeds() []string {
	names, kinds := []string{}, f.door.Describe().Kinds
	for i := range kinds {
		if name, ok := strings.CutPrefix(kinds[i].Name, feed.KindPrefix); ok {
			names = append(names, name)
		}
	}
	return names
}

func (f *feedRequest) call(input []byte) (json.RawMessage, *msg.Error) {
	return translate.CallHidden(f.r.Context(), f.door, &f.asked, f.now, msg.Payload{Body: input})
}

// callInto is call that decodes the output.
func (f *feedRequest) callInto(output any, input []byte) *msg.Error {
	body, err := f.call(input)
	if err == nil && json.Unmarshal(body, output) != nil {
		return msg.Errorf(msg.CodeUnavailable, "malformed answer of a feed: deploy one version to all nodes")
	}
	return err
}

func (f *feedRequest) plain() (any, *msg.Error) { return f.call(nil) }

func (f *feedRequest) listFeeds() (any, *msg.Error) { return feedList{f.feeds()}, nil }

func (f *feedRequest) append() (any, *msg.Error) {
	body, unread := f.readBody(f.w, f.r)
	value, malformed := translate.Input(f.r.Header.Get(headerContentType), body)
	checked := &msg.Request{Target: msg.Ref{Kind: f.asked.Kind}, Handler: feed.HandlerAppend, Payload: value, Exact: f.asked.Exact}
	if err := cmp.Or(unread, malformed, f.door.Describe().Refuse(checked)); err != nil {
		return nil, err
	}
	return f.call(value.Body)
}

// steer calls a handler for the endpoint in the path. Its errors do not quote the body, which may have a secret.
func (f *feedRequest) steer() (any, *msg.Error) {
	body, err := f.readBody(f.w, f.r)
	if err != nil {
		return nil, err
	}
	if err := msg.ValidName(f.endpoint); err != nil {
		return nil, msg.Invalid("invalid name of an endpoint: %v", err)
	}
	members, known := map[string]string{}, endpointMembers[f.asked.Handler]
	valid := len(bytes.TrimSpace(body)) == 0 || json.Unmarshal(body, &members) == nil && members != nil
	for name := range members {
		valid = valid && slices.Contains(known, name)
	}
	if !valid {
		return nil, msg.Invalid("invalid body: want a JSON object of strings, with no members but %v", known)
	}
	members["name"] = f.endpoint
	body, _ = json.Marshal(members) // texts have a JSON form
	return f.call(body)
}

// listKeys searches at most translate.ListLimitMax keys for ?state=, so an empty page may have a next one.
func (f *feedRequest) listKeys() (any, *msg.Error) {
	state, limit := f.r.URL.Query().Get("state"), cmp.Or(f.asked.Limit, translate.ListLimitDefault)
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
		if state == "" || slices.ContainsFunc(shown.Endpoints, func(e answer.Endpoint) bool { return e.State == state }) {
			page.Keys = append(page.Keys, shown)
		}
	}
	return page, stored.Err
}
