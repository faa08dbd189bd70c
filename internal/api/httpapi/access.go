package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program/feed"
)

var (
	needCall    = access.Need{Role: access.Call}
	needRun     = access.Need{Role: access.Call, Handler: msg.HandlerRun}
	needEvent   = access.Need{Role: access.Call, KeysInBody: true} // limitedDoor checks them
	needOperate = access.Need{Role: access.Operate}

	needEndpoints = access.Need{Role: access.Operate, Handler: "endpoints", Grantable: true} // an endpoint outlives the token that sets it
)

// rights has the needs of the paths below /v1/. The first match counts. A request without one needs
// the role operate without limits.
//
// A caller with limits may make a request only if a placeholder, or the filter after a question
// mark, names one of its subjects. The answer must be about nothing else.
//
// A caller with a prefix may make a request only if {key}, {promise} or ?prefix is within it. A path
// whose answer has the keys of others has * in place of {key}.
var rights = []right{
	newRight("POST entities/{kind}/{key}/{handler}", needCall),
	newRight("POST entities/{kind}/{key}/{handler}/send", needCall),
	newRight("GET entities/{kind}/{key}", needCall),
	newRight("POST workflows/{kind}/{key}", needRun),
	newRight("POST workflows/{kind}", needRun),
	newRight("GET workflows/{kind}/{key}", needRun),
	newRight("GET workflows/{kind}/{key}/progress", access.Need{Role: access.Call, Handler: msg.HandlerRun, Part: string(client.Progress)}),
	newRight("POST workflows/{kind}/{key}/signals/{handler}", needCall),
	newRight("POST workflows/{kind}/{key}/queries/{handler}", needCall),
	newRight("GET invocations/{invocation}", needCall),
	newRight("POST promises/{promise}/{handler}", needCall),
	newRight("POST events/{event}", needEvent),
	newRight("POST events/{event}/send", needEvent),
	newRight("POST topics/{topic}", access.Need{Role: access.Call, Handler: "publish"}),
	newRight("GET topics/{topic}/events", access.Need{Role: access.Call, Handler: "read"}),
	newRight("POST feeds/{feed}/{key}", access.Need{Role: access.Call, Handler: "append"}),
	newRight("GET feeds/{feed}/{key}", access.Need{Role: access.Call, Handler: "read"}),
	newRight("GET views/{view}/{key}", access.Need{Role: access.Call, Named: true}),
	newRight("GET entities/{kind}?prefix", needCall),
	newRight("GET entities/{kind}/{key}/reminders", needCall),
	newRight("GET workflows/{kind}", needCall),
	newRight("GET workflows/{kind}/{key}/history", needCall),
	newRight("GET workflows/{kind}/{key}/steps", needCall),
	newRight("GET workflows/{kind}/{key}/runs", needCall),

	newRight("GET whoami", access.Need{Anyone: true}),
	newRight("GET demand", access.Need{Role: access.Call, Subject: access.Metrics}),
	newRight("GET session", access.Need{Role: access.Worker}),
	newRight("GET session/*", access.Need{Role: access.Worker}),
	newRight("POST session", access.Need{Role: access.Worker}),
	newRight("POST session/*", access.Need{Role: access.Worker}),

	newRight("DELETE entities/{kind}/{key}", needOperate),
	newRight("POST erase/{kind}/{key}", needOperate),
	newRight("POST workflows/{kind}/{key}/{action}", needOperate),
	newRight("POST workflows/{kind}/{key}/steps/*/*", needOperate),
	newRight("POST schedules/{kind}/*/*", needOperate),
	newRight("GET schedules/{kind}/*", needOperate),
	newRight("PUT schedules/{kind}/*", needOperate),
	newRight("DELETE schedules/{kind}/*", needOperate),
	newRight("GET schedules?name", needOperate),
	newRight("GET entities/{kind}/*/_details", needOperate),
	newRight("POST parked/{kind}/{key}/*", needOperate),
	newRight("POST waiting/{kind}/{key}/*/end", needOperate),
	newRight("POST locks/{kind}/{key}/release", needOperate),
	newRight("GET feeds/{feed}", needOperate),
	newRight("DELETE feeds/{feed}/{key}", needOperate),
	newRight("GET feeds/{feed}/{key}/endpoints", needEndpoints),
	newRight("PUT feeds/{feed}/{key}/endpoints/*", needEndpoints),
	newRight("DELETE feeds/{feed}/{key}/endpoints/*", needEndpoints),
	newRight("POST feeds/{feed}/{key}/endpoints/*/*", needEndpoints),
	newRight("GET views/{view}", needOperate),
	newRight("POST views/{view}/rebuild", needOperate),
	newRight("GET workflows?name", needOperate),
	newRight("GET timers?kind", needOperate),
	newRight("GET waiting?kind", needOperate),
	newRight("GET parked?kind", needOperate),
	newRight("GET dead-letters?kind", needOperate),
	newRight("POST bulk/workflows/*?name", needOperate),
	newRight("POST bulk/waiting/*?kind", needOperate),
	newRight("POST bulk/parked/*?kind", needOperate),
	newRight("POST bulk/dead-letters/*?kind", needOperate),
}

// right is the need of the requests that match a pattern.
type right struct {
	method string
	path   []string
	filter string // the parameter that names the subject, or "prefix"
	need   access.Need
}

func newRight(pattern string, need access.Need) right {
	method, rest, _ := strings.Cut(pattern, " ")
	path, filter, _ := strings.Cut(rest, "?")
	return right{method, strings.Split(path, "/"), filter, need}
}

// Need returns the right that a request needs. It splits the path exactly as ServeHTTP does.
func (h *Handler) Need(r *http.Request) access.Need {
	rest, ok := strings.CutPrefix(r.URL.EscapedPath(), "/v1/")
	if !ok {
		return processNeeds[rest]
	}
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	resource, rest, more := strings.Cut(rest, "/")
	var path segments
	if more {
		path = cutPath(rest)
	}
	if resource == "hooks" && path.count == 1 && h.hooks != nil {
		return access.Need{Public: true} // it has a signature
	}
	for i := range rights {
		if x := &rights[i]; x.path[0] == resource && x.method == method && x.matches(&path) {
			return x.needOf(r, &path, h.door)
		}
	}
	return access.Need{Audited: resource == "backups" && more || resource == "inventory"} // these have all data
}

var processNeeds = map[string]access.Need{
	"/healthz":      {Public: true},
	"/readyz":       {Public: true},
	"/metrics":      {Role: access.Call, Subject: access.Metrics},
	"/openapi.json": needCall,
}

func (x *right) matches(path *segments) bool {
	return slices.EqualFunc(x.path[1:], path.escaped[:path.count], func(pattern, segment string) bool {
		return pattern[0] == '{' || pattern == "*" || pattern == segment
	})
}

func (x *right) needOf(r *http.Request, path *segments, d Door) access.Need {
	need := x.need
	for i, pattern := range x.path[1:] {
		switch pattern {
		case "{kind}":
			need.Subject = kindSubject(path.text(i))
			if name := strings.TrimPrefix(need.Subject, `\`); strings.HasPrefix(name, feed.KindPrefix[1:]) && declares(d, `\`+name, feed.HandlerShow) {
				need.Role = access.Operate // the state of a feed's key shows its endpoints
			}
		case "{key}":
			need.Key = path.text(i)
		case "{action}":
			if action := path.text(i); !declares(d, need.Subject, action) { // otherwise a limit means the signal or query
				need.Handler, need.Grantable = action, action == string(client.Cancel)
			}
		case "{handler}":
			need.Handler = path.text(i)
		case "{topic}":
			need.Subject = access.TopicPrefix + path.text(i)
		case "{feed}":
			need.Subject = access.FeedPrefix + path.text(i)
		case "{view}":
			need.Subject = access.ViewPrefix + path.text(i)
		case "{event}":
			need.Subject = access.EventPrefix + path.text(i)
		case "{promise}":
			id, _ := msg.ParsePromiseID(path.text(i)) // an invalid one has no kind
			need.Subject, need.Key = kindSubject(id.Target.Kind), id.Target.Key
		case "{invocation}":
			text := path.text(i)
			need.Owner = func(name string) bool { return ingress.IsInvocationOf(text, name) }
		}
	}
	if need.Part != "" && declares(d, need.Subject, need.Part) { // a limit means the signal or query
		need.Part = ""
	}
	if x.filter != "" {
		switch values := r.URL.Query()[x.filter]; {
		case len(values) != 1:
		case x.filter == "prefix":
			need.Key = values[0]
		default:
			need.Subject = kindSubject(values[0])
		}
	}
	if x.need.Handler == msg.HandlerRun && r.URL.RawQuery != "" && slices.Contains(r.URL.Query()["on_conflict"], "replace") {
		need.Role, need.Handler = access.Operate, "" // it terminates a run
	}
	return need
}

// declares reports whether a kind has a handler, signal or query with a name.
func declares(d Door, kind, name string) bool {
	return slices.ContainsFunc(d.Describe().Kinds, func(k msg.Kind) bool {
		return k.Name == kind && slices.ContainsFunc(k.Handlers, func(h msg.Handler) bool { return h.Name == name })
	})
}

// kindSubject keeps the name of a kind from matching another type of subject.
func kindSubject(name string) string {
	if strings.Contains(name, ":") {
		return ""
	}
	return name
}

// Deny writes the answer to a request that an access.Guard has refused.
func (h *Handler) Deny(w http.ResponseWriter, e *msg.Error) {
	h.observe(RouteOther, writeError(w, e), 0)
}

// callerName returns the name of the caller of a request, or "".
func callerName(r *http.Request) string {
	if c := access.CallerFrom(r.Context()); c != nil {
		return c.Name
	}
	return ""
}

// serveCaller serves GET /v1/whoami.
func (h *Handler) serveCaller(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	caller := answer.Caller{Role: string(access.Operate), Login: "none"}
	if c := access.CallerFrom(r.Context()); c != nil {
		caller = answer.Caller{Name: c.Name, Role: string(c.Role), Only: c.Only, Prefix: c.Prefix, Login: c.Login}
	}
	text, _ := answer.Encode(caller) // texts have a JSON form
	return writeJSON(w, http.StatusOK, text)
}
