package gateway

import (
	"net/http"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
)

// guarded returns the handler of the port. Clients of gRPC turn the statuses 401 and 403 of a refusal
// into UNAUTHENTICATED and PERMISSION_DENIED.
func (g *Gateway) guarded() http.Handler {
	named := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		delete(r.Header, proxy.HeaderCaller)
		if c := access.CallerFrom(r.Context()); c != nil {
			r.Header.Set(proxy.HeaderCaller, c.Name)
		}
		g.route(w, r)
	})
	if g.config.Guard == nil {
		return named
	}
	return g.config.Guard.Wrap(access.Port{Handler: named, Need: g.need})
}

// need has the cases of route, in the same order. A service is a kind, and a method a handler.
func (g *Gateway) need(r *http.Request) access.Need {
	need := access.Need{Role: access.Call}
	switch services := g.latest.Load(); {
	case strings.HasPrefix(r.Header.Get("Content-Type"), typeGRPC):
		need.Subject, need.Handler, _ = strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		need.Public = need.Subject == healthService && need.Handler == "Check"
	case r.Header.Get("K-Network-Probe") == "queue", gets(r, "/healthz"), gets(r, "/readyz"):
		need.Public = true
	case gets(r, "/metrics"):
		need.Subject = access.Metrics
	case gets(r, "/openapi.json"), services == nil:
	default:
		if route := services.routes.Find(r); route != nil {
			need.Subject, need.Handler = route.Method.Service.Name, route.Method.Name
		}
	}
	return need
}
