package bucket

import (
	"bytes"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/web"
)

// Fault is a kind of failure that a proxy injects.
type Fault string

// The faults of SetFaults.
const (
	CutBefore    Fault = "cut before"    // the server does not get the request
	CutAfter     Fault = "cut after"     // the server performs the request, and the client gets no answer
	CutAnswer    Fault = "cut answer"    // the client gets half of the body of an answer
	FlipUpload   Fault = "flip upload"   // the server gets a body with one wrong byte
	FlipDownload Fault = "flip download" // the client gets an object with one wrong byte; lists and errors stay whole
)

// Proxy passes requests to a server. Its methods are safe for concurrent use, and its settings apply to
// the requests that arrive afterwards.
type Proxy struct {
	server  *Server
	address string
	web     *http.Server
	serving sync.WaitGroup

	mu       sync.Mutex
	settings settings
	percent  int
	random   *rand.Rand
	requests map[string]int // by method
	faults   map[Fault]int
}

type settings struct {
	delay                   time.Duration
	down, ignoresConditions bool
}

// plan is the treatment of one request.
type plan struct {
	settings
	fault Fault
	place int // of the wrong byte, modulo the length of the body
}

// StartProxy starts a proxy on loopback, without delay or faults. The caller closes it.
func (s *Server) StartProxy() (*Proxy, error) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{server: s, address: listener.Addr().String(), requests: map[string]int{}, faults: map[Fault]int{}}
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

// Env returns the variables, as NAME=VALUE, that lead a client to the proxy. They also override
// inherited ones that would lead it elsewhere.
func (p *Proxy) Env() []string {
	return []string{
		"AWS_ENDPOINT_URL=http://" + p.address, "AWS_ENDPOINT_URL_S3=http://" + p.address, "AWS_REGION=" + region,
		"AWS_ACCESS_KEY_ID=" + p.server.keys.id, "AWS_SECRET_ACCESS_KEY=" + p.server.keys.secret, "AWS_SESSION_TOKEN=",
	}
}

// Getenv returns a variable of Env, and "" for any other name.
func (p *Proxy) Getenv(name string) string {
	for _, variable := range p.Env() {
		if value, ok := strings.CutPrefix(variable, name+"="); ok {
			return value
		}
	}
	return ""
}

// SetDelay makes each request wait before it goes to the server.
func (p *Proxy) SetDelay(delay time.Duration) { p.locked(func() { p.settings.delay = delay }) }

// SetDown makes the proxy close the connection of each request, which the server does not get.
func (p *Proxy) SetDown(down bool) { p.locked(func() { p.settings.down = down }) }

// IgnoreConditions removes If-Match and If-None-Match from each PUT, so that it succeeds. Uploads in
// signed chunks fail meanwhile.
func (p *Proxy) IgnoreConditions(ignore bool) {
	p.locked(func() { p.settings.ignoresConditions = ignore })
}

// SetFaults gives a share of the requests one Fault each; 0 ends the faults. The same seed
// and the same order of requests give the same faults.
func (p *Proxy) SetFaults(seed uint64, percent int) {
	p.locked(func() { p.random, p.percent = rand.New(rand.NewPCG(seed, 0)), percent })
}

// Requests returns the number of requests with a method so far, including those that failed.
func (p *Proxy) Requests(method string) (count int) {
	p.locked(func() { count = p.requests[method] })
	return count
}

// Faults returns the number of injected faults of each kind that has occurred.
func (p *Proxy) Faults() (counts map[Fault]int) {
	p.locked(func() { counts = maps.Clone(p.faults) })
	return counts
}

func (p *Proxy) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

// admit counts a request, and chooses among the faults that can apply to it.
func (p *Proxy) admit(r *http.Request) plan {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests[r.Method]++
	if p.percent <= 0 || p.random.IntN(100) >= p.percent {
		return plan{settings: p.settings}
	}
	possible := []Fault{CutBefore, CutAfter}
	if r.ContentLength > 0 {
		possible = append(possible, FlipUpload)
	}
	if r.Method == http.MethodGet {
		possible = append(possible, CutAnswer)
		if strings.Trim(r.URL.Path, "/") != bucketName {
			possible = append(possible, FlipDownload)
		}
	}
	return plan{settings: p.settings, fault: possible[p.random.IntN(len(possible))], place: p.random.Int()}
}

// injects reports whether a plan has a fault, and counts it if so.
func (p *Proxy) injects(plan plan, fault Fault) bool {
	if plan.fault == fault {
		p.locked(func() { p.faults[fault]++ })
	}
	return plan.fault == fault
}

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	if !p.pass(w, r, p.admit(r)) {
		panic(http.ErrAbortHandler) // package http closes the connection
	}
}

// pass reports whether the client got a whole answer.
func (p *Proxy) pass(w http.ResponseWriter, r *http.Request, plan plan) bool {
	body, err := io.ReadAll(r.Body) // first, so that an early answer of the server does not break the upload
	if err != nil || plan.down {
		return false
	}
	select {
	case <-time.After(plan.delay):
	case <-r.Context().Done():
		return false
	}
	if p.injects(plan, CutBefore) {
		return false
	}
	if p.injects(plan, FlipUpload) {
		body[plan.place%len(body)] ^= 0xff
	}
	out := r.Clone(r.Context()) // it keeps the header Host, which is signed
	out.URL.Scheme, out.URL.Host, out.RequestURI = "http", p.server.endpoint, ""
	if len(body) > 0 {
		out.Body = io.NopCloser(bytes.NewReader(body))
	}
	if plan.ignoresConditions && r.Method == http.MethodPut {
		p.server.keys.removeConditions(out)
	}
	response, err := p.server.transport.RoundTrip(out)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return !p.injects(plan, CutAfter) && p.answer(w, response, plan)
}

// answer reports whether it has sent the whole response.
func (p *Proxy) answer(w http.ResponseWriter, response *http.Response, plan plan) bool {
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return false
	}
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	if len(body) == 0 {
		return true
	}
	if p.injects(plan, CutAnswer) {
		_, _ = w.Write(body[:len(body)/2]) // the connection is closed in any case
		_ = http.NewResponseController(w).Flush()
		return false
	}
	if response.StatusCode < http.StatusMultipleChoices && p.injects(plan, FlipDownload) {
		body[plan.place%len(body)] ^= 0xff
	}
	_, err = w.Write(body)
	return err == nil
}
