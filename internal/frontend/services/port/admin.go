package port

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/unread"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

const healthPath = "/health"

// Admin returns the paths of the main port, for a guard.
func Admin(c Config) access.Port[string] { return adminPort(&c, exchange.serveAdmin) }

// AdminNeed returns the right that a path of Admin needs.
func AdminNeed(path string) access.Need { return access.Need{Public: path == healthPath} }

// adminPort returns a port whose requests mean their unescaped path, in which %2F is a slash like any other.
func adminPort(c *Config, serve func(x exchange, path string) *msg.Error) access.Port[string] {
	parse := func(r *http.Request) (string, access.Need) {
		return r.URL.Path, AdminNeed(r.URL.Path)
	}
	p := newPort(c, parse, serve, func(w http.ResponseWriter, e *msg.Error) {
		writeJSON(w, e.HTTPStatus(), members{"code": e.Code, "message": e.Message})
	})
	p.Plain = func(sent url.URL, path string) *url.URL {
		return &url.URL{Path: path, RawQuery: plainQuery(&sent).Encode()}
	}
	return p
}

// plainQuery returns a query with its words in their plain spelling, for both the handler and the audit log.
func plainQuery(u *url.URL) url.Values {
	values := u.Query()
	for _, word := range []string{deploymentKeep, deploymentLatest} {
		if strings.EqualFold(values.Get("deployment"), word) {
			values["deployment"][0] = word
		}
	}
	return values
}

// IsAdmin reports whether Admin serves a path.
func IsAdmin(path string) bool {
	resource, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return path == healthPath || resource == "deployments" || resource == "services" || resource == "invocations"
}

func (x exchange) serveAdmin(path string) *msg.Error {
	switch resource, name, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/"); {
	case path == healthPath:
		return cmp.Or(x.allow(http.MethodGet, http.MethodHead), x.checkReady())
	case resource == "invocations":
		return x.control(name)
	case x.r.Method == http.MethodGet:
		return x.show(resource, name)
	case resource == "services":
		return x.allow(http.MethodGet)
	case name == "":
		return x.register()
	default:
		return x.remove(name)
	}
}

// checkQuery refuses the parameters that a change would ignore.
func (x exchange) checkQuery(known ...string) *msg.Error {
	values, err := url.ParseQuery(x.r.URL.RawQuery)
	if err != nil {
		return msg.Invalid("the query is malformed: %v", err)
	}
	for name, list := range values {
		if !slices.Contains(known, name) {
			return msg.Invalid("unknown parameter %.100q: %.200s takes %s", name, x.r.URL.Path, cmp.Or(strings.Join(known, ", "), "no parameters"))
		}
		if len(list) > 1 {
			return msg.Invalid("the query has ?%s= %d times, want one value", name, len(list))
		}
	}
	return nil
}

func (x exchange) checkNoBody() *msg.Error {
	if unread.HasBody(x.w, x.r) {
		return msg.Invalid("%.200s takes no body: send the request without one", x.r.URL.Path)
	}
	return nil
}

// control serves /invocations/ID/ACTION.
func (x exchange) control(path string) *msg.Error {
	text, action, _ := strings.Cut(path, "/")
	operation, ok := map[string]msg.Operation{
		"cancel": msg.OperationCancel, "kill": msg.OperationTerminate, "pause": msg.OperationPause, "resume": msg.OperationResume,
	}[action]
	if !ok {
		return msg.NotFound("the action is %.100q: want /invocations/ID/cancel, kill, pause or resume", action)
	}

	id, err := parseID(text)
	if err := cmp.Or(x.allow(http.MethodPatch), err, x.checkQuery("deployment"), x.checkNoBody()); err != nil {
		return err
	}

	deployment := plainQuery(x.r.URL).Get("deployment")
	if operation == msg.OperationResume {
		return x.Resume(x.r.Context(), *x.signed(x.request(operation, id)), deployment, false)
	}
	if deployment != "" && deployment != deploymentKeep {
		return msg.Invalid("%s cannot move an invocation to the deployment %.100q: use resume", action, deployment)
	}

	if err := x.do(x.request(operation, id)).Err; err != nil {
		return err
	}

	// A repeated cancellation does not resume a paused run, so that takes a request of its own.
	if operation == msg.OperationCancel {
		if err := x.do(x.request(msg.OperationResume, id)).Err; err != nil && err.Code != msg.CodeConflict { // unless it has ended
			return err
		}
	}

	// These two are only accepted, because the handler may still be running.
	if operation == msg.OperationCancel || operation == msg.OperationPause {
		x.w.WriteHeader(http.StatusAccepted)
	}
	return nil
}

// request returns an operation on an invocation, with the reason of the operator.
func (x exchange) request(operation msg.Operation, id invoke.ID) *msg.Request {
	request := &msg.Request{Operation: operation, Mode: msg.ModeWorkflow, Hidden: true, Target: id.Ref()}
	reason := x.r.Header.Get(login.HeaderReason)
	decoded, _ := url.PathUnescape(reason) // one that is not percent-encoded stays as it is
	translate.SetReason(request, cmp.Or(decoded, reason))
	return request
}

// show writes all services or deployments, or the one with a name.
func (x exchange) show(resource, name string) *msg.Error {
	t, err := x.Registry.Refresh(x.r.Context())
	if err != nil {
		return err
	}

	list, key := []members{}, "id"
	if resource == "services" {
		key = "name"
		for _, service := range t.Services() {
			d, _ := t.Find("", service, "")
			list = append(list, shownService(d, service))
		}
	} else {
		for _, d := range t.Deployments {
			list = append(list, shownDeployment(d))
		}
	}

	switch at := slices.IndexFunc(list, func(m members) bool { return m[key] == name }); {
	case name == "":
		writeJSON(x.w, http.StatusOK, members{resource: list})
	case at >= 0:
		writeJSON(x.w, http.StatusOK, list[at])
	default:
		return msg.NotFound("%.100q is not registered: see holdfast service list", name)
	}
	return nil
}

func shownDeployment(d *registry.Deployment) members {
	services := []members{}
	for _, name := range slices.Sorted(maps.Keys(d.Services)) {
		services = append(services, shownService(d, name))
	}
	return members{"id": d.ID, "uri": d.URI, "sdk_version": d.SDK, "services": services,
		"min_protocol_version": d.Offered[0], "max_protocol_version": d.Offered[1]}
}

func shownService(d *registry.Deployment, service string) members {
	handlers, sort := []members{}, invoke.SortService
	for _, name := range slices.Sorted(maps.Keys(d.Services[service])) {
		h := d.Services[service][name]
		shown := members{"name": name, "public": !h.Private}
		if h.Sort != invoke.SortService {
			shown["ty"] = typeNames[h.Sort].handler
		}
		handlers, sort = append(handlers, shown), max(sort, h.Sort)
	}
	return members{"name": service, "ty": typeNames[sort].service, "deployment_id": d.ID, "handlers": handlers}
}

// typeNames has the type of a handler, and that of a service whose highest sort it has.
var typeNames = [...]struct{ service, handler string }{
	invoke.SortService:   {"Service", ""},
	invoke.SortExclusive: {"VirtualObject", "Exclusive"},
	invoke.SortShared:    {"VirtualObject", "Shared"},
	invoke.SortWorkflow:  {"Workflow", "Workflow"},
}
