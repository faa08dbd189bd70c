package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/replica/live"
)

// ListenOff is the Config.Listen of a server without a port of its own. See [Server.Handler].
const ListenOff = "off"

// Access configures TLS, logins and the audit log. The zero value lets every direct caller do
// everything. It is valid only on a loopback address, and refuses requests that show signs of a proxy.
// Files are read again when they change. See docs/guide/manual/access.md.
type Access struct {
	// TLSCert and TLSKey are the files with the certificate chain and its key, in PEM.
	TLSCert, TLSKey string
	// TLSClientCA is the file with the authorities of client certificates. Tokens has the role for
	// the common name of a certificate.
	TLSClientCA string
	// Tokens is the file of the command "holdfast token".
	Tokens string

	// OIDCIssuer is the URL of an OpenID Connect provider.
	OIDCIssuer string
	// OIDCAudience is the audience that its tokens must have, and the client id of the console.
	OIDCAudience string
	// OIDCGrants give roles for values of OIDCRoleClaim, such as "admins=operate" or
	// "shop=call:cart,order/run". The first match counts. By default, the values are the roles.
	OIDCGrants []string
	// OIDCRoleClaim is the claim that determines the role; default "roles".
	OIDCRoleClaim string
	// OIDCNameClaim is the claim with the caller's name; default "sub".
	OIDCNameClaim string
	// OIDCClientSecretFile has the client secret of the console, if the provider wants one.
	OIDCClientSecretFile string

	// AuditLog is the file for the actions of operators and for refused requests; default
	// Config.Logger.
	AuditLog string
	// Insecure allows addresses beyond loopback without TLS or without a login, with a warning in the
	// log. It also allows requests of proxies without a login, and replicas without keys.
	Insecure bool
}

func (a *Access) config() *access.Config { return (*access.Config)(a) }

// openPort returns the listener of the HTTP interface, or nil for ListenOff.
func (s *Server) openPort(ctx context.Context) (l net.Listener, err error) {
	if s.config.Listen == ListenOff {
		err = s.guard.CheckFiles()
	} else if l, err = listen(ctx, s.config.Listen); err != nil {
		return nil, explain("", err)
	} else if l, err = s.guard.Secure(openfiles.Guard(l, s.config.Logger)); err == nil {
		s.address.Store(new(l.Addr().String()))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return l, nil
}

// guarded returns the HTTP interface with the frontends, behind the login. The upgrader may be nil.
func (s *Server) guarded(api *httpapi.Handler, upgrader *httpapi.Upgrader) http.Handler {
	handler := s.backend.route(routed(s.withWorkers(api), s.config.Frontends))
	if upgrader != nil {
		handler = upgrader.Wrap(handler)
	}
	return s.withPolls(api.Port(handler).Behind(s.guard), api)
}

// withPolls adds polled connections to a guarded handler. Each of their requests passes the guard. So
// does the upgrade that they carry, which therefore ends with its login.
func (s *Server) withPolls(guarded http.Handler, api *httpapi.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !session.IsPoll(r) {
			guarded.ServeHTTP(w, r)
			return
		}
		api.Port(http.HandlerFunc(func(w http.ResponseWriter, admitted *http.Request) {
			var caller string
			if c := access.CallerFrom(admitted.Context()); c != nil {
				caller = c.Login + " " + c.Name
			}
			s.poller.Serve(w, r.WithContext(admitted.Context()), caller, guarded) // r still has the token
		})).Behind(s.guard).ServeHTTP(w, r)
	})
}

// refuse returns web.Config.Refuse.
func (s *Server) refuse(api *httpapi.Handler) func(http.ResponseWriter, *http.Request, error) {
	return func(w http.ResponseWriter, r *http.Request, reason error) {
		s.guard.Refused(r, http.StatusForbidden, reason)
		api.Refuse(w, r, reason)
	}
}

// refusePlainly is web.Config.Refuse for a port without the HTTP interface.
func refusePlainly(w http.ResponseWriter, _ *http.Request, reason error) {
	web.Error(w, reason.Error(), http.StatusForbidden)
}

// partSite is the part of an application whose callers are visitors.
const partSite = "a site"

// callsOf returns the HTTP interface for a part of the application, which has the rights of the role call
// without a login. Its callers may be anywhere, so errors are concealed as beyond loopback.
func (s *Server) callsOf(part string) http.Handler {
	handler := sync.OnceValue(func() *httpapi.Handler {
		return httpapi.New(httpapi.Config{
			Door: s.doorFor(false, part == partSite), Version: Version(), BodyBytesMax: s.config.BodyBytesMax, Memory: s.memoryWatch, Now: s.clock.Now,
		})
	})
	check := func(need access.Need) error {
		if need.Role == access.Call {
			return nil
		}
		return fmt.Errorf("%s has the role call: this request needs the role operate", part)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		api := handler()
		if part == partSite { // of workers, the audit log has only the sessions
			api.Port(api).ForVisitors(s.guard, check).ServeHTTP(w, r)
			return
		}
		parsed, need := api.Parse(r)
		if err := check(need); err != nil {
			api.Refuse(w, r, err)
			return
		}
		api.Serve(w, r, parsed)
	})
}

// scheme returns the beginning of the server's URLs.
func (s *Server) scheme() string {
	if s.config.Access.config().HasTLS() {
		return "https://"
	}
	return "http://"
}

var errExposed = errors.New("a request beyond loopback needs TLS and a login: set Config.Access, or its field Insecure")

// Handler returns the HTTP interface for a server of the program's own. To mount it below a
// prefix, use [http.StripPrefix]. It answers with status 503 before [Server.Ready] and after Run.
//
// The logins of Config.Access and Config.Hosts apply; TLS is the task of that server. Unless
// Access.Insecure is set, the handler refuses requests that arrive at an address beyond loopback without
// TLS or while there is no login. Without a login, it also refuses those of proxies, and those whose
// address it cannot learn, as in a test that calls it with a recorder.
//
// The default of Config.VerboseErrors is false. Clients of holdfast.Dial use HTTP with the handler, so
// that the program's middleware sees each request. In a server other than that of net/http, such as
// Fiber, a login without TLS only gets a warning. See docs/guide/how-to/embedding.md.
func (s *Server) Handler() http.Handler {
	config, api, _ := s.webConfig(false, false)
	config.Address = &net.TCPAddr{IP: net.IPv6loopback}
	local := web.NewHandler(config)
	config.Address = new(net.TCPAddr)
	other := web.NewHandler(config)
	config.Screen = s.onlyDirect(api, atUnknownAddress)
	unlocated := web.NewHandler(config)

	warning := func(text string) func() {
		return sync.OnceFunc(func() { s.config.Logger.Warn(text) })
	}
	warnInsecure := warning("Access.Insecure: the handler serves the network without TLS or authentication")
	warnPlain := warning("the handler accepts logins from the network without TLS: if a proxy ends TLS, set Access.Insecure")

	hasLogin := s.config.Access.config().HasLogin()
	insecure := s.config.Access.Insecure
	return web.Detached(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Other servers than that of net/http are refused only if nothing protects them. With a login or
		// Insecure, programs rely on being served there behind a proxy (docs/adr/0223).
		_, isStandard := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		strict := isStandard || s.config.Access.trustsLoopback()

		handler := other
		switch address := web.LocalAddr(r.Context(), w); {
		case address == nil:
			handler = unlocated
		case web.IsLoopback(address):
			if strict {
				handler = local
			}
		case !web.IsIP(address), r.TLS != nil && hasLogin:
		case insecure:
			warnInsecure()
		case strict:
			config.Refuse(w, r, errExposed)
			return
		default:
			warnPlain()
		}
		handler.ServeHTTP(w, r)
	}))
}

// checkKeys returns an error if a replica beyond loopback has no key in a list of addresses. The
// first process that answers there would get all data.
func checkKeys(list string) error {
	peers, _ := live.ParsePeers(list) // package raft reports an invalid list
	for _, address := range peers {
		if !strings.Contains(address, "@") && !login.IsLoopback(address) {
			return errors.New("a replica beyond loopback needs its key: write KEY@HOST:PORT with the result of holdfast replicas key, or use --insecure")
		}
	}
	return nil
}
