package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// Site returns the option that serves pages of the application at an address of their own, which
// the flag --site of [Main] changes. Run calls routes once, before recovery, for the handler.
//
// The site has no login: its handler decides who may do what. c is [Server.Client]. api is the HTTP
// interface with the rights of the role call, also without a login, so pass it only the routes that
// every visitor may use. The default of Config.VerboseErrors is false for it.
//
// The TLS of Config.Access and Config.Hosts apply, and requests of pages of other origins are
// refused, except those of Config.SiteOrigins.
// An address beyond loopback needs TLS, or Access.Insecure. The port is open as long as
// that of the HTTP interface, on each replica and node. See docs/guide/how-to/embedding.md.
func Site(address string, routes func(c *holdfast.Client, api http.Handler) http.Handler) Option {
	return func(c *Config) { c.SiteListen, c.Site = address, routes }
}

func (c Config) validateSite() error {
	switch {
	case c.Site == nil && c.SiteListen != "":
		return errors.New("Config.SiteListen is set without Config.Site: use the option server.Site")
	case c.Site != nil && c.SiteListen != ListenOff && !isAddress(c.SiteListen):
		return fmt.Errorf("Config.SiteListen (--site) is %q: it must be host:port, or off", c.SiteListen)
	case c.Site == nil && c.SiteOrigins != "":
		return errors.New("Config.SiteOrigins is set without Config.Site: use the option server.Site")
	}
	if _, err := web.ParseOrigins(c.SiteOrigins); err != nil {
		return fmt.Errorf("Config.SiteOrigins (--site-allow-origin): %w", err)
	}
	return nil
}

// SiteAddr returns the address of the [Site], or an empty string unless Run listens there.
func (s *Server) SiteAddr() string {
	if address := s.siteAddress.Load(); address != nil {
		return *address
	}
	return ""
}

// serveSite serves the site, or nothing without one. A port of its own gives it another origin than
// the console, so that a script in its pages cannot act for an operator.
func (s *Server) serveSite(ctx context.Context) (*interfaces, error) {
	c := &s.config
	if c.Site == nil || c.SiteListen == ListenOff {
		return new(interfaces), nil
	}
	routes := c.Site(s.client, web.Detached(s.callsOf(partSite)))
	if routes == nil {
		return nil, fmt.Errorf("%w: Config.Site has returned nil: it must return a handler", ErrInvalid)
	}

	l, err := s.openOtherPort(ctx, c.SiteListen, "the site", "--site", s.guard.SecurePublic)
	if err != nil {
		return nil, err
	}
	s.siteAddress.Store(new(l.Addr().String()))
	c.Logger.Info("serving the site", "url", s.scheme()+s.SiteAddr())

	origins, _ := web.ParseOrigins(c.SiteOrigins) // validateSite has checked them
	return serveWeb(l, web.Config{
		Handler: logPanics(routes, c.Logger), Refuse: refusePlainly, Hosts: c.Hosts, Links: true, Origins: origins, OwnCORS: true,
		ErrorLog: slog.NewLogLogger(c.Logger.Handler(), slog.LevelDebug),
	}), nil
}

// openOtherPort opens a port beside that of the HTTP interface. Errors have its name and its flag.
func (s *Server) openOtherPort(ctx context.Context, address, name, flag string, secure func(net.Listener) (net.Listener, error)) (net.Listener, error) {
	l, err := listen(ctx, address)
	if err != nil {
		for _, k := range kinds { // explain would advise --listen
			if errors.Is(err, k.cause) {
				err = fmt.Errorf("%w: %w", k.kind, err)
				break
			}
		}
		return nil, fmt.Errorf("open %s: %w; use another address (%s)", name, err, flag)
	}
	if l, err = secure(openfiles.Guard(l, s.config.Logger)); err != nil {
		return nil, fmt.Errorf("%w: open %s (%s): %w", ErrInvalid, name, flag, err)
	}
	return l, nil
}

// logPanics logs the panics of a handler as errors. net/http would mix them with the faults of
// clients, which have the level debug.
func logPanics(h http.Handler, logger *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			value := recover()
			if value == nil {
				return
			}
			if err, _ := value.(error); !errors.Is(err, http.ErrAbortHandler) {
				logger.Error("a handler of the site has panicked", "route", r.Pattern, "panic", fmt.Sprint(value), "stack", attempt.PanicStack())
			}
			panic(http.ErrAbortHandler) // ends the answer as incomplete
		}()
		h.ServeHTTP(w, r)
	})
}
