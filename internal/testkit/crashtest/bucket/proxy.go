package bucket

import (
	"bytes"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/web"
)

// Endpoint is an address that leads to a server.
type Endpoint struct {
	server  *Server
	address string
}

// Target returns the server's own address as HOST:PORT.
func (s *Server) Target() string { return s.endpoint }

// At returns the endpoint at Target, or at a proxy before it.
func (s *Server) At(address string) Endpoint { return Endpoint{s, address} }

// RemoveConditions removes If-Match and If-None-Match from a PUT, so that it succeeds. An upload in signed chunks then fails.
func (s *Server) RemoveConditions(r *http.Request) {
	if r.Method == http.MethodPut {
		s.keys.removeConditions(r)
	}
}

// Env returns the variables, as NAME=VALUE, that lead a client to the endpoint. They also override
// inherited ones that would lead it elsewhere.
func (e Endpoint) Env() []string {
	return []string{
		"AWS_ENDPOINT_URL=http://" + e.address, "AWS_ENDPOINT_URL_S3=http://" + e.address, "AWS_REGION=" + region,
		"AWS_ACCESS_KEY_ID=" + e.server.keys.id, "AWS_SECRET_ACCESS_KEY=" + e.server.keys.secret, "AWS_SESSION_TOKEN=",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull, "HOLDFAST_S3_ANONYMOUS=",
	}
}

// Getenv returns a variable of Env, and "" for any other name.
func (e Endpoint) Getenv(name string) string {
	for _, variable := range e.Env() {
		if value, ok := strings.CutPrefix(variable, name+"="); ok {
			return value
		}
	}
	return ""
}

// Proxy delays and counts the requests to a server. Benchmarks use it, which cannot link the faulty proxy of the tests.
// Its methods are safe for concurrent use.
type Proxy struct {
	Endpoint
	web     *http.Server
	serving sync.WaitGroup

	delay           atomic.Int64
	requests, bytes atomic.Uint64
}

// StartProxy starts a proxy on loopback, without delay. The caller closes it.
func (s *Server) StartProxy() (*Proxy, error) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{Endpoint: s.At(listener.Addr().String())}
	refuse := func(w http.ResponseWriter, _ *http.Request, reason error) {
		http.Error(w, reason.Error(), http.StatusForbidden)
	}
	p.web = web.NewServer(web.Config{Handler: http.HandlerFunc(p.serve), Refuse: refuse, Address: listener.Addr()})
	p.serving.Go(func() { _ = p.web.Serve(listener) }) // it ends with Close
	return p, nil
}

// Close ends the proxy and its connections.
func (p *Proxy) Close() {
	_ = p.web.Close() // only a second Close fails
	p.serving.Wait()
}

// SetDelay makes each later request wait before it goes to the server.
func (p *Proxy) SetDelay(delay time.Duration) { p.delay.Store(int64(delay)) }

// Traffic returns the number of requests so far, and the bytes of the bodies in both directions.
func (p *Proxy) Traffic() (requests, bodyBytes uint64) { return p.requests.Load(), p.bytes.Load() }

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	if !p.pass(w, r) {
		panic(http.ErrAbortHandler) // package http closes the connection
	}
}

// pass reports whether the client got a whole answer.
func (p *Proxy) pass(w http.ResponseWriter, r *http.Request) bool {
	body, err := io.ReadAll(r.Body) // first, so that an early answer of the server does not break the upload
	p.requests.Add(1)
	p.bytes.Add(uint64(len(body)))
	if err != nil {
		return false
	}
	select {
	case <-time.After(time.Duration(p.delay.Load())):
	case <-r.Context().Done():
		return false
	}
	out := r.Clone(r.Context()) // it keeps the header Host, which is signed
	out.URL.Scheme, out.URL.Host, out.RequestURI = "http", p.server.endpoint, ""
	if len(body) > 0 {
		out.Body = io.NopCloser(bytes.NewReader(body))
	}
	response, err := p.server.transport.RoundTrip(out)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return false
	}
	p.bytes.Add(uint64(len(body)))
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	_, err = w.Write(body)
	return err == nil || len(body) == 0
}
