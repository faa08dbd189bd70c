package server

import (
	"cmp"
	"log/slog"
	"net"
	"net/http"
	"time"

	proxies "github.com/holdfast-io/holdfast/internal/frontend/cloudstate/frontend"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/frontend"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/pool"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// Frontend serves programs in other processes. It has kinds of its own, which are hidden
// from clients, and a path of the HTTP interface. A Frontend belongs to one Server.
type Frontend interface {
	http.Handler
	// Observer follows the log groups, if the server is a node of a cluster.
	node.Observer
	// Path returns the path of the HTTP interface that the Frontend serves.
	Path() string
	// Program returns the program of the hidden kinds.
	Program() program.Program
	// Open starts to accept programs. The server calls it once, after recovery.
	Open(d pool.Door, logger *slog.Logger)
	// Close closes the connections of programs.
	Close()
	// Renew returns a new Frontend with the same configuration. A replica needs one each time
	// that it begins to lead.
	Renew() Frontend
}

// KARConfig configures a KAR frontend. The zero value is valid.
type KARConfig struct {
	// Lease is the time after which other processes take over the work of an unreachable
	// process; default 3 seconds.
	Lease time.Duration
	// AttemptsMax is the number of processes that an invocation may crash before it is
	// quarantined; default 5.
	AttemptsMax uint32
	// PromiseRetention is the time for which outcomes of promises are kept; default 24
	// hours.
	PromiseRetention time.Duration
	// Broker names a Kafka of Config.Brokers, whose topics are then those of KAR. Empty: the
	// server keeps the topics.
	Broker string
}

// KAR returns a Frontend for applications that are written for KAR. Their processes run
// under "holdfast kar run".
func KAR(c KARConfig) Frontend {
	return karFrontend{frontend.New(frontend.Config{Version: Version(), Lease: c.Lease, AttemptsMax: c.AttemptsMax, Retention: c.PromiseRetention, Broker: c.Broker}), c}
}

type karFrontend struct {
	*frontend.Frontend
	config KARConfig
}

// Renew implements Frontend.
func (f karFrontend) Renew() Frontend { return KAR(f.config) }

// Path implements Frontend.
func (karFrontend) Path() string { return session.Path }

// CloudstateConfig configures a Cloudstate frontend. The zero value is valid.
type CloudstateConfig struct {
	// Lease is the time after which other proxies take over the queued commands of an
	// unreachable proxy; default 3 seconds.
	Lease time.Duration
	// AttemptsMax is the number of proxies that a queued command may crash before it is given
	// up; default 5.
	AttemptsMax uint32
	// Broker names a broker of Config.Brokers, whose topics are then those of eventing. Empty:
	// the server keeps the topics.
	Broker string
}

// Cloudstate returns a Frontend for user functions that are written for Cloudstate. Their
// proxy is "holdfast cloudstate run".
func Cloudstate(c CloudstateConfig) Frontend {
	return cloudstateFrontend{proxies.New(Version(), c.Lease, c.AttemptsMax), c}
}

type cloudstateFrontend struct {
	proxies.Frontend
	config CloudstateConfig
}

// Renew implements Frontend.
func (f cloudstateFrontend) Renew() Frontend { return Cloudstate(f.config) }

// withFrontends returns a program that also has topics, sources, queues and the kinds of the frontends.
func (c Config) withFrontends(p program.Program) program.Program {
	topics := c.topics(p)
	topics.Outlet = c.connections.Outlet
	topics.Brokers, topics.Restored = c.connections.Brokers, c.connections.Restored
	more := []program.Program{topic.New(topics).WithServices(c.connections.App.Services), connect.New(c.connections.Config), c.connections.newViewSinks()}
	more = append(more, c.serviceSchedules(p)...)
	if !queue.IsServed(p.Describe()) {
		more = append(more, queue.New(nil)) // for the tickets of earlier code
	}
	for _, f := range c.Frontends {
		c.connections.lendTo(f)
		more = append(more, f.Program())
	}
	return program.Join(p, more...)
}

// topics returns the configuration of the topics of a program.
func (c Config) topics(p program.Program) topic.Config {
	name, _, _ := net.SplitHostPort(cmp.Or(c.Listen, ListenDefault))
	return topic.Config{Kinds: p.Describe().Kinds, Prefixes: c.AllowedURLs, Loopback: len(c.AllowedURLs) == 0 && post.IsLoopback(name)}
}

// configureFeeds also tells the workflows of a restore. It has no rule for loopback: customers choose the URLs, and a server behind a proxy listens there.
func (c Config) configureFeeds(code program.Program) {
	app := code.(interface {
		Feeds() *feed.Program
		NoteRestore(msg.Time)
	})
	app.NoteRestore(c.connections.Restored)
	feeds := app.Feeds()
	sender := post.New(post.Config{Prefixes: c.AllowedEndpoints, Public: true, OnPrivate: c.private.noteRefusal})
	feeds.Configure(feed.Config{Sender: sender, Count: c.feeds.count, Restored: c.connections.Restored})
}

func (s *Server) openFrontends(list []Frontend, d pool.Door, logger *slog.Logger) {
	for _, f := range list {
		if counts, ok := f.(interface{ CountDemand(*demand.Meter) }); ok {
			counts.CountDemand(s.meter)
		}
		if timed, ok := f.(interface{ UseClock(func() time.Time) }); ok {
			timed.UseClock(s.clock.Now)
		}
		f.Open(d, logger)
	}
}

// routed returns a handler that sends the paths of the frontends to them.
func routed(h http.Handler, list []Frontend) http.Handler {
	if len(list) == 0 {
		return h
	}
	paths := map[string]http.Handler{}
	for _, f := range list {
		paths[f.Path()] = f
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f := paths[r.URL.Path]; f != nil {
			f.ServeHTTP(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}
