package sidecar

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/web"
)

// The SDKs of KAR know neither TLS nor tokens, so connections from loopback addresses need none.
// Other hosts need the role worker. Without any access configured, they get only the health and
// the readiness, for the probes of Kubernetes.

// isPrivate reports whether only this machine may use the REST interface.
func isPrivate(c *access.Config) bool { return !c.Insecure && !c.HasTLS() && !c.HasLogin() }

// secure sets up TLS for other hosts. It closes the listener if it fails.
func (s *Sidecar) secure() error {
	s.guard = access.New(s.config.Access, s.config.Logger)
	if isPrivate(&s.config.Access) {
		return nil
	}
	secured, err := s.guard.Secure(s.listener)
	s.listener = plainLoopback{secured}
	return err
}

// plainLoopback is a listener without TLS for connections from loopback addresses.
type plainLoopback struct{ net.Listener }

// Accept implements net.Listener.
func (l plainLoopback) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if secured, ok := conn.(*tls.Conn); ok && web.IsLoopback(conn.RemoteAddr()) {
		return secured.NetConn(), nil // the handshake begins with the first read
	}
	return conn, err
}

// guarded returns a handler that checks the requests of other hosts.
func (s *Sidecar) guarded(routes http.Handler) http.Handler {
	if web.IsLoopback(s.listener.Addr()) {
		return routes
	}
	checked := s.checked(routes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case login.IsLoopback(r.RemoteAddr):
			routes.ServeHTTP(w, r)
		case isPrivate(&s.config.Access) && !s.need(r).Public:
			s.guard.Refused(r, http.StatusUnauthorized, errPrivate)
			web.Error(w, errPrivate.Error(), http.StatusUnauthorized)
		default:
			checked.ServeHTTP(w, r)
		}
	})
}

// checked returns the routes behind the guard.
func (s *Sidecar) checked(routes http.Handler) http.Handler {
	return access.Port[struct{}]{
		Parse: func(r *http.Request) (struct{}, access.Need) { return struct{}{}, s.need(r) },
		Serve: func(w http.ResponseWriter, r *http.Request, _ struct{}) { routes.ServeHTTP(w, r) },
	}.Behind(s.guard)
}

var errPrivate = errors.New("other hosts need TLS and a login: start the sidecar with -tls-cert, -tls-key and -tokens, or with -insecure")

// need reads a path as http.ServeMux does, which unescapes each segment before it compares them.
func (s *Sidecar) need(r *http.Request) access.Need {
	switch access.PlainPath(r.URL) {
	case base + "/system/health", readyPath, StartedPath, AlivePath:
		return access.Need{Public: true}
	case "/metrics":
		return access.Need{Role: access.Call, Subject: access.Metrics, Public: s.config.OpenMetrics}
	}
	return access.Need{Role: access.Worker}
}
