package port

import (
	"net/http"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Clients returns the clients' port, for a guard.
func Clients(c Config) access.Port {
	need := func(r *http.Request) access.Need { return parseRoute(r.URL, c.Registry.Table()).need() }
	return c.port(exchange.serveClient, need, refuseClient)
}

func (x exchange) serveClient() (err *msg.Error) {
	table := x.Registry.Table()
	to := parseRoute(x.r.URL, table)
	if _, h := table.Find("", to.Service, to.Handler); h == nil && to.Service != "" || to.verb == "health" || to.inBody {
		if table, err = x.Registry.Refresh(x.r.Context()); err != nil {
			return err
		}
		to = parseRoute(x.r.URL, table)
	}
	if !access.PassOf(x.w).Allows(to.need()) { // the guard has seen an older table
		return msg.Errorf(msg.CodeUnavailable, "the service has changed during the request: repeat the request")
	}
	methods := []string{http.MethodPost, http.MethodGet}
	if to.inBody || to.verb == "resolve" || to.verb == "reject" {
		methods = methods[:1]
	}
	if err := x.allow(methods...); err != nil {
		return err
	}
	switch to.verb {
	case "call", "send":
		return x.start(to, table)
	case "attach", "output", "lookup":
		return x.result(to, table)
	case "resolve", "reject":
		return x.awake(to)
	case "health":
		if err = x.checkReady(); err == nil {
			writeJSON(x.w, http.StatusOK, members{"services": table.Services()})
		}
		return err
	}
	return msg.Invalid("the path is %.200q: want /SERVICE/HANDLER or /SERVICE/KEY/HANDLER, or those after /restate/scope/SCOPE/call", x.r.URL.Path)
}
