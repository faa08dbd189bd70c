package server

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/frontend/services/port"
)

// This file keeps a server without a login to the clients on its own machine (docs/design/access.md#servers-without-a-login).

// atUnknownAddress is the evidence against each request whose server does not tell where it has arrived.
func atUnknownAddress(*http.Request) error {
	return errors.New("this one has arrived at an unknown address")
}

// trustsLoopback reports whether the loopback address is all that protects the server. With a login or
// Insecure, the operator expects other callers, which a proxy may bring to that address.
func (a *Access) trustsLoopback() bool { return !a.config().HasLogin() && !a.Insecure }

// onlyDirect returns web.Config.Screen for the HTTP interface and the console. Check returns the
// evidence against a request.
func (s *Server) onlyDirect(api *httpapi.Handler, check func(*http.Request) error) func(*http.Request) error {
	if !s.config.Access.trustsLoopback() {
		return nil
	}
	return func(r *http.Request) error {
		evidence := check(r)
		if evidence == nil || s.isPublic(api, r) {
			return nil
		}
		return fmt.Errorf("a server without a login serves only direct requests: %w; start it with --tokens, "+
			"or with --insecure if a proxy or middleware has the login (Access.Tokens or Access.Insecure in Go)", evidence)
	}
}

// isPublic reports whether a request would need no login on any server, as a probe or a signed webhook.
func (s *Server) isPublic(api *httpapi.Handler, r *http.Request) bool {
	if s.config.services != nil && port.IsAdmin(r.URL.Path) {
		return port.AdminNeed(r.URL.Path).Public
	}
	_, need := api.Parse(r)
	return need.Public
}
