package server

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/frontend/services/attempt"
	"github.com/holdfast-io/holdfast/internal/frontend/services/port"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Services configures services written with the Restate SDKs. The zero value serves none. Each replica
// and node needs the same values. See docs/services/README.md.
type Services struct {
	// Listen is the address of the port for the clients of services. Config.Access and Config.Hosts apply
	// to it. Port 0 selects a free port, which [Server.ServicesAddr] returns. With [ListenOff], only Go code and
	// other services call them.
	Listen string
	// Retention is the time for which ended invocations are kept, with their idempotency keys; default 24 hours.
	Retention time.Duration
	// Inactivity is the time after which a silent handler is asked to suspend; default 1 minute. If it is
	// negative, a handler suspends at every wait.
	Inactivity time.Duration
	// Abort is the time after that request at which the attempt fails; default 10 minutes.
	Abort time.Duration
	// Retry is the default retry policy.
	Retry ServicesRetry
	// Origins lists the origins of web pages that may call the port at Listen, with commas between them, such as
	// "https://shop.example,http://localhost:3000". By default, pages of other origins are refused.
	Origins string
	// KeyFile has the private key that signs requests to services: Ed25519, as PKCS #8 in PEM.
	KeyFile string
	// Transport replaces the server's own connections to services, for example to present a certificate.
	// Services that stream need HTTP/2.
	Transport http.RoundTripper
}

func (c *Services) register(set *flag.FlagSet) {
	set.StringVar(&c.Listen, "services", "", "run services written with the Restate SDKs, and serve their clients at this `address`, such as 127.0.0.1:8080; off: run them without that port")
	set.DurationVar(&c.Retention, "services-retention", 0, "`time` to keep finished invocations of services (default 24h)")
	set.Func("services-inactivity", "`duration` after which a silent handler of a service is asked to suspend; 0: at every wait (default 1m)", func(text string) error {
		d, err := spelling.Duration(text)
		c.Inactivity = cmp.Or(d, -1)
		return err
	})
	set.DurationVar(&c.Abort, "services-abort", 0, "`time` after --services-inactivity at which the attempt of a silent handler fails (default 10m)")
	set.Func("services-retry", "default retry `policy` of services (default initial-interval=500ms,factor=2,max-interval=1m,max-attempts=70,on-max-attempts=pause)", c.Retry.set)
	set.Func("services-allow-origin", "`origins` of web pages that may call the port of --services, such as https://shop.example; with commas, or repeated", func(text string) error {
		c.Origins = strings.Trim(c.Origins+","+text, ",")
		return nil
	})
	set.StringVar(&c.KeyFile, "services-key", "", "`file` with the Ed25519 key, in PEM, that signs requests to services")
}

func (c Services) withDefaults() Services {
	c.Retention = cmp.Or(c.Retention, RetentionDefault)
	c.Inactivity = cmp.Or(c.Inactivity, time.Minute)
	c.Abort = cmp.Or(c.Abort, 10*time.Minute)
	return c
}

func (c Services) validate() error {
	switch {
	case c == Services{}:
	case c.Listen != ListenOff && !isAddress(c.Listen):
		return fmt.Errorf("Config.Services.Listen (--services) is %q: it must be host:port, such as 127.0.0.1:8080, or off", c.Listen)
	case c.Retention < 0 || c.Abort < 0:
		return fmt.Errorf("Config.Services has a negative time: Retention (--services-retention) %v, Abort (--services-abort) %v", c.Retention, c.Abort)
	case c.Origins != "" && c.Listen == ListenOff:
		return errors.New("Config.Services.Origins (--services-allow-origin) needs a port: give --services an address")
	}
	if _, err := web.ParseOrigins(c.Origins); err != nil {
		return fmt.Errorf("Config.Services.Origins (--services-allow-origin): %w", err)
	}
	return c.Retry.validate()
}

// readKey returns nil without a KeyFile.
func (c Services) readKey() (ed25519.PrivateKey, error) {
	if c.KeyFile == "" {
		return nil, nil
	}
	text, err := textfile.Read(c.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("Config.Services.KeyFile (--services-key): %w", err)
	}
	if block, _ := pem.Decode(text); block != nil {
		parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes) // nil after an error
		if key, ok := parsed.(ed25519.PrivateKey); ok {
			return key, nil
		}
	}
	return nil, fmt.Errorf("%s (--services-key) has no private Ed25519 key: make one with openssl genpkey -algorithm ed25519", c.KeyFile)
}

// serviceParts has the parts of Config.Services that last as long as the server, also on a replica that does not lead.
type serviceParts struct {
	port     port.Config // without a door
	attempts *attempt.Client
	keyID    string
	metrics  invocationMetrics
}

// withServices adds the frontend of Config.Services, if that is set. Server.initServices completes its parts.
func (c Config) withServices() Config {
	if c.Services.Listen != "" {
		c.services = &serviceParts{port: port.Config{Retention: c.Services.withDefaults().Retention}}
		c.Frontends = append(slices.Clip(c.Frontends), newServicesFrontend(c.services))
	}
	return c
}

// initServices makes the parts that need the gate.
func (s *Server) initServices() error {
	parts := s.config.services
	c := s.config.Services.withDefaults()
	d := s.program.Describe()
	metrics := newInvocationMetrics(s.metrics.registry) // the reference lists the metrics of any server
	if parts == nil {
		return nil
	}

	kinds := slices.DeleteFunc(slices.Clone(d.Kinds), func(k msg.Kind) bool { return k.Hidden() || k.Foreign })
	if slices.ContainsFunc(kinds, func(k msg.Kind) bool { return k.Name == invoke.Kind }) ||
		slices.ContainsFunc(d.Activities, func(a program.Activity) bool { return a.Name == invoke.Activity && !a.Remote }) {
		return errors.New("Config.Services (--services) needs the names " + invoke.Kind + " and " + invoke.Activity + ": the application must not declare them")
	}

	key, err := c.readKey()
	parts.keyID = attempt.KeyID(key)
	parts.metrics = metrics
	follower := registry.NewFollower(s.gate)
	urls := s.config.topics(s.program)
	parts.attempts = attempt.New(attempt.Config{
		Find: follower.Find, Newest: follower.Newest, Claim: follower.MissingClaim, CheckURL: post.New(post.Config{Prefixes: urls.Prefixes, Loopback: urls.Loopback}).CheckURL,
		Kinds: kinds, Key: key, Inactivity: max(c.Inactivity, 0), Abort: c.Abort, Retry: c.Retry.policy(), Transport: c.Transport, Now: s.clock.Now,
	})
	parts.port = port.Config{Registry: follower, Send: parts.attempts.Send, Kinds: kinds, Retention: c.Retention, BodyBytesMax: int(s.config.BodyBytesMax), Now: s.clock.Now}
	parts.port.Memory = s.memoryWatch
	return err
}

func (p *serviceParts) portOn(door publicDoor) port.Config {
	c := p.port
	c.Door, c.Ready = door, door.Ready
	return c
}

// ServicesAddr returns the address of the port for the clients of [Services], or an empty string unless Run listens there.
func (s *Server) ServicesAddr() string {
	if address := s.servicesAddress.Load(); address != nil {
		return *address
	}
	return ""
}

// serveServices serves the clients' port and follows the registry. Without Config.Services it does nothing.
func (s *Server) serveServices(ctx context.Context) (*interfaces, error) {
	c, parts := &s.config, s.config.services
	if parts == nil {
		return new(interfaces), nil
	}

	clients, err := s.serveClients(ctx)
	if err != nil {
		return nil, err
	}
	c.Logger.Info("serving services", "address", s.ServicesAddr(), "key", parts.keyID)

	ctx, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	following.Go(func() {
		select {
		case <-s.ready:
			parts.port.Registry.Run(ctx)
		case <-ctx.Done():
		}
	})
	clients.release = func() {
		cancel()
		following.Wait()
		parts.attempts.Close()
	}
	return clients, nil
}

func (s *Server) serveClients(ctx context.Context) (*interfaces, error) {
	c := &s.config
	if c.Services.Listen == ListenOff {
		return new(interfaces), nil
	}

	l, err := s.openOtherPort(ctx, c.Services.Listen, "the port of services", "--services", s.guard.Secure)
	if err != nil {
		return nil, err
	}
	s.servicesAddress.Store(new(l.Addr().String()))

	origins, _ := web.ParseOrigins(c.Services.Origins) // validate has checked them
	return serveWeb(l, web.Config{
		Handler: port.Clients(c.services.portOn(s.publicDoor(web.IsLoopback(l.Addr())))).Behind(s.guard), Hosts: c.Hosts, Origins: origins,
		Refuse: func(w http.ResponseWriter, r *http.Request, reason error) {
			s.guard.Refused(r, http.StatusForbidden, reason)
			refusePlainly(w, r, reason)
		},
		ErrorLog: slog.NewLogLogger(c.Logger.Handler(), slog.LevelDebug),
	}), nil
}

// withDeployments adds the paths that administer services to a guarded handler. Each replica serves them itself.
func (s *Server) withDeployments(others http.Handler, door publicDoor) http.Handler {
	if s.config.services == nil {
		return others
	}
	admin := port.Admin(s.config.services.portOn(door)).Behind(s.guard)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if port.IsAdmin(r.URL.Path) {
			admin.ServeHTTP(w, r)
			return
		}
		others.ServeHTTP(w, r)
	})
}
