package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program/feed"
)

var (
	needCall    = access.Need{Role: access.Call}
	needRun     = access.Need{Role: access.Call, Handler: msg.HandlerRun}
	needEvent   = access.Need{Role: access.Call, KeysInBody: true} // package redact checks them
	needOperate = access.Need{Role: access.Operate}
	needMetrics = access.Need{Role: access.Call, Subject: access.Metrics}
	needAllData = access.Need{Audited: true}

	needEndpoints = access.Need{Role: access.Operate, Handler: "endpoints", Grantable: true} // an endpoint outlives the token that sets it
)

// sessionRoutes returns the routes of workers, for their rights.
func sessionRoutes() []route {
	need := access.Need{Role: access.Worker}
	return []route{
		{row: operations.GetSession, need: need},
		{row: operations.GetSessionPart, need: need},
		{row: operations.PostSession, need: need},
		{row: operations.PostSessionPart, need: need},
	}
}

// Port returns the HTTP interface for an access.Guard. The server's other handlers, which may pass a request
// back to the Handler, get only sessions, shared routes and unknown ones. So they cannot take a request that
// was admitted as something else, however they read its path.
func (h *Handler) Port(others http.Handler) access.Port[Parsed] {
	serve := func(w http.ResponseWriter, r *http.Request, p Parsed) {
		if e := p.route; e == nil || e.serve == nil || e.shared {
			others.ServeHTTP(w, r)
			return
		}
		h.Serve(w, r, p)
	}
	return access.Port[Parsed]{Parse: h.Parse, Serve: serve, Plain: h.plainURL, Refuse: h.Deny}
}

// Parse returns the meaning of a request, and the right that it needs.
func (h *Handler) Parse(r *http.Request) (Parsed, access.Need) {
	switch p := parseRequest(r); {
	case len(p.endpoints) > 0 && p.endpoints[0].need.Public: // also for a method that is refused
		return p, access.Need{Public: p.endpoints[0].label != RouteHook || h.hooks != nil}
	case p.route == nil:
		return p, access.Need{}
	case p.route.need.Role == "":
		return p, p.route.need
	default:
		return p, h.needOf(&p)
	}
}

// needOf completes the need of a route by the meanings of its placeholders, and by its filter.
//
// A caller with limits may make a request only if a placeholder or the filter names one of its
// subjects. The answer must be about nothing else.
//
// A caller with a prefix may make a request only if the key, the promise or ?prefix is within it. A
// path whose answer has the keys of others gives its key another meaning.
func (h *Handler) needOf(p *Parsed) access.Need {
	e, path := p.route, &p.path
	need := e.need
	need.Literal = need.Role == access.Call // The need of an operator's route depends on the handlers of the kind.
	for i, meaning := range e.meanings {
		switch meaning {
		case "kind":
			h.setKind(&need, path.text(i))
		case "key":
			need.Key = path.text(i)
		case "handler":
			need.Handler, need.Resolve = path.text(i), h.resolve
		case "topic":
			need.Subject = access.TopicPrefix + path.text(i)
		case "feed":
			need.Subject = access.FeedPrefix + path.text(i)
		case "view":
			need.Subject = access.ViewPrefix + path.text(i)
		case "event":
			need.Subject = access.EventPrefix + path.text(i)
		case "promise":
			id, _ := msg.ParsePromiseID(path.text(i)) // an invalid one has no kind
			need.Subject, need.Key = kindSubject(id.Target.Kind), id.Target.Key
		case "invocation":
			text := path.text(i)
			need.Owner = func(name string) bool { return ingress.IsInvocationOf(text, name) }
		}
	}

	// If the kind declares a signal or query of the same name, a caller's limit means that
	// one, and must not grant this route.
	if e.need.Role == access.Operate && need.Handler != "" && h.declares(need.Subject, need.Handler) {
		need.Handler, need.Grantable = "", false
	}
	if need.Part != "" && h.declares(need.Subject, need.Part) {
		need.Part = ""
	}

	if e.filter != "" {
		switch values := p.values[e.filter]; {
		case len(values) != 1:
		case e.filter == "prefix":
			need.Key = values[0]
		default:
			need.Subject = kindSubject(values[0])
		}
	}

	if e.refine != nil {
		return e.refine(need, p.values)
	}
	return need
}

// setKind makes a kind the subject of a need.
func (h *Handler) setKind(need *access.Need, kind string) {
	need.Subject = kindSubject(kind)
	if name := msg.ShownKind(need.Subject); strings.HasPrefix(name, feed.KindPrefix[1:]) && h.declares(`\`+name, feed.HandlerShow) {
		need.Role = access.Operate // the state of a feed's key shows its endpoints
	}
}

// findHandler returns the handler, signal or query of a kind that a name or an alias reaches, or nil.
func (h *Handler) findHandler(kind, name string) *msg.Handler {
	kinds := h.door.Describe().Kinds
	at := slices.IndexFunc(kinds, func(k msg.Kind) bool { return k.Name == kind })
	if at < 0 {
		return nil
	}
	for i := range kinds[at].Handlers {
		if found := &kinds[at].Handlers[i]; found.Name == name || slices.Contains(found.Aliases, name) {
			return found
		}
	}
	return nil
}

func (h *Handler) declares(kind, name string) bool { return h.findHandler(kind, name) != nil }

// presentName returns the name for which an alias stands. Other names stay as they are.
func (h *Handler) presentName(kind, name string) string {
	if found := h.findHandler(kind, name); found != nil {
		return found.Name
	}
	return name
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
	if !e.Retryable() {
		e = e.AsRefusal()
	}
	h.observe(RouteOther, writeError(w, e), 0)
}

// callerName returns the name of the caller of a request, or "".
func callerName(r *http.Request) string {
	if c := access.CallerFrom(r.Context()); c != nil {
		return c.Name
	}
	return ""
}
