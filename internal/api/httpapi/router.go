package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/base/unread"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// endpoint is a route with the parsed parts of its row.
type endpoint struct {
	route
	meanings []string // of the segments after the resource; empty for a literal one
	known    []string // the names of the query's parameters

	schemas map[string]object // of those parameters
}

// methods has the endpoints of one path.
type methods struct {
	literals  []string // the segments after the resource; empty for a placeholder
	endpoints []*endpoint
}

// router has the paths by their resource. Of two paths that match a request, the one with more literals is first.
type router map[string][]*methods

var routes = sync.OnceValue(func() router {
	paths := router{}
	for _, x := range slices.Concat(entityRoutes(), workflowRoutes(), serverRoutes(), sessionRoutes()) {
		paths.add(x)
	}
	for _, list := range paths {
		sorting.Slice(list, func(a, b *methods) int { return slices.Compare(b.literals, a.literals) })
	}
	return paths
})

// endpointOf returns the endpoint of a route, without its meanings.
func endpointOf(x route) *endpoint {
	e := &endpoint{route: x, known: strings.Fields(x.row.Parameters), schemas: map[string]object{}}
	for _, p := range x.takes {
		if name, _ := p["name"].(string); p["in"] == "query" {
			e.schemas[name], _ = p["schema"].(object)
		}
	}
	return e
}

// placeholder returns the name and the meaning of a segment of a path, which are empty for a literal.
func placeholder(segment string) (name, meaning string) {
	if !strings.HasPrefix(segment, "{") {
		return "", ""
	}
	name, meaning, _ = strings.Cut(strings.Trim(segment, "{}"), ":")
	return name, cmp.Or(meaning, name)
}

func (paths router) add(x route) {
	e := endpointOf(x)
	resource, below := cutResource(e.row.Path)
	literals := below.escaped[:below.count]
	for i, segment := range literals {
		_, meaning := placeholder(segment)
		if meaning != "" {
			literals[i] = ""
		}
		e.meanings = append(e.meanings, meaning)
	}
	for _, m := range paths[resource] {
		if slices.Equal(m.literals, literals) {
			m.endpoints = append(m.endpoints, e)
			return
		}
	}
	paths[resource] = append(paths[resource], &methods{literals, []*endpoint{e}})
}

// cutResource splits a path after the segment that follows /v1/. Another path is its own resource.
func cutResource(path string) (resource string, below segments) {
	rest, ok := strings.CutPrefix(path, "/v1/")
	if !ok {
		return path, below
	}
	resource, rest, more := strings.Cut(rest, "/")
	if more {
		below = cutPath(rest)
	}
	return resource, below
}

// find returns the endpoints of the path of a request, and its segments after the resource.
func (paths router) find(r *http.Request) ([]*endpoint, segments) {
	resource, below := cutResource(r.URL.EscapedPath())
	matches := func(literal, segment string) bool { return literal == "" || literal == segment }
	for _, m := range paths[resource] {
		if slices.EqualFunc(m.literals, below.escaped[:below.count], matches) {
			return m.endpoints, below
		}
	}
	return nil, below
}

// withMethod returns the endpoint of a method, or nil. GET also serves HEAD.
func withMethod(endpoints []*endpoint, method string) *endpoint {
	for _, e := range endpoints {
		if e.row.Method == method {
			return e
		}
	}
	if method == http.MethodHead {
		return withMethod(endpoints, http.MethodGet)
	}
	return nil
}

func (h *Handler) serve(w http.ResponseWriter, r *http.Request, p *Parsed) (Route, int) {
	e := p.route
	if e == nil || e.serve == nil {
		return refuseRoute(w, r, p.endpoints)
	}
	c := call{Handler: h, Parsed: *p, w: w, r: r}
	if e.watch != nil && isWatch(r, p.values) {
		return RouteWatch, c.answer(e.watch(c))
	}
	if err := c.check(); err != nil {
		return e.label, writeError(w, err)
	}
	label := e.label
	if e.labelOf != nil {
		label = e.labelOf(c.values)
	}
	if c.values != nil && c.values.Has(parameterRemote) {
		return label, serveRemote(c)
	}
	return label, c.answer(e.serve(c))
}

// refuseRoute writes the answer to an unknown path, or to a method that the path does not support.
func refuseRoute(w http.ResponseWriter, r *http.Request, endpoints []*endpoint) (Route, int) {
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		if e := withMethod(endpoints, method); e != nil && e.row.Name != "" {
			allowed = append(allowed, method)
		}
	}
	if allowed == nil {
		return RouteOther, writeError(w, unknownPath(r.URL.EscapedPath()).AsRefusal())
	}
	return endpoints[0].label, refuseMethod(w, r, allowed...)
}

// check refuses the parts of a request that its route would ignore.
func (c *call) check() (err *msg.Error) {
	switch e := c.route; {
	case e.anyQuery:
		c.values = nil
	case e.mayBeEmpty != nil:
		err = c.checkQuery(e.mayBeEmpty, e.known)
	default:
		err = c.checkQuery(mayBeEmpty, e.known)
	}
	if err == nil && c.route.body == nil && !isGet(c.r) && unread.HasBody(c.w, c.r) {
		return c.bodyError()
	}
	return err
}

func (c *call) bodyError() *msg.Error {
	if len(c.route.known) == 0 {
		return msg.Invalid("%.200s takes no body and no parameters: send the request without a body", c.r.URL.Path)
	}
	return msg.Invalid("%.200s takes no body: use the query, with %s", c.r.URL.Path, strings.Join(c.route.known, ", "))
}

// answer writes the result of a serveFunc, and returns the status.
func (c *call) answer(body any, failure *msg.Error) int {
	return c.answerWith(c.route.gives.status, body, failure)
}

func (c *call) answerWith(status int, body any, failure *msg.Error) int {
	if failure != nil {
		return writeError(c.w, failure)
	}
	if status, ok := body.(written); ok {
		return int(status)
	}
	if body == nil || status == http.StatusNoContent {
		c.w.WriteHeader(status)
		return status
	}
	if text, ok := body.([]byte); ok { // it is JSON already
		return writeJSON(c.w, status, text)
	}
	text, err := answer.Encode(body)
	if err != nil {
		return writeError(c.w, msg.Errorf(msg.CodeFailed, "%v", err))
	}
	return writeJSON(c.w, status, text)
}
