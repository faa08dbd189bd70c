package web

import (
	"cmp"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	// headerTime is the timeout for the head of a request. It limits the number of
	// connections that send nothing.
	headerTime = 10 * time.Second
	// idleTime is longer than clients and proxies keep idle connections, so that they
	// close connections and the server does not.
	idleTime = 3 * time.Minute
	// headerBytesMax is room for the longest key, with three bytes for each escaped
	// one, and 60 kB of headers.
	headerBytesMax = 64 << 10
	// streamsMaxDefault limits the requests in progress on one HTTP/2 connection.
	// Their bodies may have 8 GB, but only after the client has sent them.
	streamsMaxDefault = 1000
)

// Config describes a server. Handler, Refuse and Address are required.
type Config struct {
	Handler http.Handler
	// Refuse writes an answer with status 403 to a request that Handler must not get.
	Refuse func(w http.ResponseWriter, r *http.Request, reason error)
	// Screen returns the reason to refuse a request, in addition to the checks of this package. It may be nil.
	Screen func(*http.Request) error
	// Address is the address of the listener.
	Address net.Addr
	// Hosts are the names of the server, in addition to localhost. If it is empty, a
	// server that is not on a loopback address accepts all names.
	Hosts []string
	// Links allows links from web pages of other origins. GET must change nothing.
	Links bool
	// Origins are the other origins whose web pages may send requests, from ParseOrigins.
	Origins []string
	// OwnCORS leaves the preflights of those pages, and all headers of CORS, to Handler.
	OwnCORS bool
	// StreamsMax limits the requests in progress on one HTTP/2 connection; default 1000.
	StreamsMax int
	ErrorLog   *log.Logger
}

// NewServer returns a server for HTTP/1.1 and HTTP/2, with or without TLS. It has no
// timeout for a whole request, because a call may wait for as long as its caller.
func NewServer(c Config) *http.Server {
	if c.StreamsMax == 0 {
		c.StreamsMax = streamsMaxDefault
	}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Handler:           NewHandler(c),
		Protocols:         protocols,
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: c.StreamsMax},
		ReadHeaderTimeout: headerTime,
		ReadTimeout:       bodyTime, // removed by net/http at the end of the body
		IdleTimeout:       idleTime,
		MaxHeaderBytes:    headerBytesMax,
		ErrorLog:          c.ErrorLog,
	}
}

// NewHandler returns the handler of NewServer, for a server of the user's own.
func NewHandler(c Config) http.Handler {
	return &guard{
		hosts: newHosts(c.Address, c.Hosts), links: c.Links, origins: c.Origins, ownCORS: c.OwnCORS,
		screen: c.Screen, refuse: c.Refuse, next: c.Handler,
	}
}

// Prefix returns the path that http.StripPrefix has removed from a request, or "".
func Prefix(r *http.Request) string {
	whole, err := url.ParseRequestURI(r.RequestURI)
	if err != nil {
		return ""
	}
	if prefix, ok := strings.CutSuffix(whole.EscapedPath(), r.URL.EscapedPath()); ok && !strings.HasPrefix(prefix, "//") {
		return prefix
	}
	return ""
}

// guard refuses requests before they reach the handler.
type guard struct {
	hosts   *hosts
	links   bool
	origins []string
	ownCORS bool
	screen  func(*http.Request) error
	refuse  func(w http.ResponseWriter, r *http.Request, reason error)
	next    http.Handler
}

// ServeHTTP implements http.Handler.
func (g *guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := g.checkTarget(r)
	allowed := err == nil && !g.ownCORS && allowOrigin(w.Header(), r, g.origins)
	if allowed && isPreflight(r) {
		answerPreflight(w, r)
		return
	}
	if err == nil && !isFrom(r, g.origins) {
		err = checkOrigin(r, g.links)
	}
	if err != nil {
		g.refuse(w, r, err)
		return
	}
	g.next.ServeHTTP(w, r)
	limitWrite(w) // net/http still has to flush its buffer
}

// checkTarget returns all reasons of the screen and of the host's check, so that one restart can remove them.
func (g *guard) checkTarget(r *http.Request) error {
	unknown := g.hosts.check(r.Host)
	if g.screen == nil {
		return unknown
	}
	screened := g.screen(r)
	if screened != nil && unknown != nil {
		return fmt.Errorf("%w; %w", screened, unknown)
	}
	return cmp.Or(screened, unknown)
}
