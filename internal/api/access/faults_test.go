//go:build integration

package access_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: while a provider half fails, exactly the tokens with a known key are accepted. Method: the provider of
// the tests stands behind a faulty proxy.

const (
	discoveryPath = "/.well-known/"
	unreachable   = "503"
)

type faultyProvider struct {
	*accesstest.Provider
	t     *testing.T
	proxy *faulttest.Proxy
}

func newFaultyProvider(t *testing.T) *faultyProvider {
	p := &faultyProvider{Provider: accesstest.NewProvider(t), t: t}
	p.proxy = faulttest.New(t, faulttest.Config{Target: strings.TrimPrefix(p.URL, "http://"), HTTP: true})
	p.URL = "http://" + p.proxy.Address()
	return p
}

func (p *faultyProvider) newNode() *port {
	return newPort(p.t, access.Config{OIDCIssuer: p.URL, OIDCAudience: accesstest.Audience}, access.Need{})
}

// inject gives the requests for a path a fault. An answer that trickles outlasts the test.
func (p *faultyProvider) inject(fault faulttest.Fault, path string) *faulttest.Injection {
	return p.proxy.Inject(faulttest.Rule{Fault: fault, Contains: path, Pause: 1 << 40})
}

func (p *faultyProvider) awaitAdmission(node *port, token string) {
	livetest.Eventually(p.t, "the token is accepted", func() bool {
		w := httptest.NewRecorder()
		node.handler.ServeHTTP(w, request("GET /", token))
		return w.Code == http.StatusOK
	})
}

// logIn does the part of a browser, and returns the error of the exchange.
func (p *faultyProvider) logIn(node *port) error {
	const back, verifier = "http://127.0.0.1/callback", "verifier"
	page, err := node.Issuer().LoginURL(back, "state", verifier, false)
	must(p.t, err)
	visit, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, page, nil)
	must(p.t, err)
	visit.Close = true
	response, err := http.DefaultTransport.RoundTrip(visit)
	must(p.t, err)
	must(p.t, response.Body.Close())
	returned, err := url.Parse(response.Header.Get("Location"))
	must(p.t, err)
	token, err := node.Issuer().Exchange(p.t.Context(), back, returned.Query().Get("code"), verifier)
	if err == nil {
		p.awaitAdmission(node, token)
	}
	return err
}

func (p *faultyProvider) failDiscovery(fault faulttest.Fault) {
	node, injection := p.newNode(), p.inject(fault, discoveryPath)
	node.want(request("GET /", p.Sign(nil)), unreachable)
	injection.End()
	p.awaitAdmission(node, p.Sign(nil))
}

func (p *faultyProvider) failKeys(fault faulttest.Fault) {
	node, known := p.newNode(), p.Sign(nil)
	node.want(request("GET /", known), "200")
	injection := p.inject(fault, "/keys")
	livetest.Eventually(p.t, "a renewal of the keys", func() bool {
		node.want(request("GET /", known), "200")
		return injection.Hits() > 0
	})
	p.Rotate()
	node.want(request("GET /", p.Sign(nil)), unreachable)
	node.want(request("GET /", known), "200")
	injection.End()
	p.awaitAdmission(node, p.Sign(nil))
	node.want(request("GET /", known), "401")
}

func (p *faultyProvider) failLogin(fault faulttest.Fault) {
	node, injection := p.newNode(), p.inject(fault, "/token")
	if err := p.logIn(node); err == nil || !strings.Contains(err.Error(), "the connection to the provider has failed") {
		p.t.Errorf("got %v, want an error about the connection", err)
	}
	node.want(request("GET /", p.Sign(nil)), "200")
	injection.End()
	must(p.t, p.logIn(node))
	if requests := p.proxy.Requests(http.MethodGet) + p.proxy.Requests(http.MethodPost); p.proxy.Connections() < requests {
		p.t.Errorf("got %d connections for %d requests, want one for each", p.proxy.Connections(), requests)
	}
}

// failEach lets each fault hit each kind of request. The trials run together, because they mostly wait.
func failEach(faults ...faulttest.Fault) func(*testing.T) {
	return func(t *testing.T) {
		var trials sync.WaitGroup
		for _, fault := range faults {
			for name, trial := range map[string]func(*faultyProvider, faulttest.Fault){
				"discovery": (*faultyProvider).failDiscovery, "keys": (*faultyProvider).failKeys, "login": (*faultyProvider).failLogin,
			} {
				trials.Go(func() {
					t.Run(string(fault)+" of "+name, func(t *testing.T) { trial(newFaultyProvider(t), fault) })
				})
			}
		}
		trials.Wait()
	}
}

func failOneNode(t *testing.T) {
	p := newFaultyProvider(t)
	cut, healthy := p.newNode(), p.newNode()
	injection := p.proxy.Inject(faulttest.Rule{Fault: faulttest.Silent, Times: 1})
	var waiting sync.WaitGroup
	waiting.Go(func() { cut.want(request("GET /", p.Sign(nil)), unreachable) })
	livetest.Eventually(t, "the fault", func() bool { return injection.Hits() == 1 })
	healthy.want(request("GET /", p.Sign(nil)), "200")
	waiting.Wait()
	p.awaitAdmission(cut, p.Sign(nil))
}

func failOneDocument(t *testing.T) {
	newFaultyProvider(t).failKeys(faulttest.Unavailable)
	newFaultyProvider(t).failLogin(faulttest.Unavailable)
	p := newFaultyProvider(t)
	node := p.newNode()
	node.want(request("GET /", p.Sign(nil)), "200")
	p.inject(faulttest.Unavailable, discoveryPath)
	p.Rotate()
	must(t, p.logIn(node))
}

func TestProviderThatHalfFails(t *testing.T) {
	fulltest.Slow(t, "waits for the timeouts of requests to the provider")
	t.Parallel()
	faulttest.RunRow(t, "openid", faulttest.Scenarios{
		faulttest.WhenClosed:      failEach(faulttest.CutBefore, faulttest.CutAfter, faulttest.CutAnswer),
		faulttest.WhenSilent:      failEach(faulttest.Silent, faulttest.SilentAfter),
		faulttest.WhenTrickling:   failEach(faulttest.Trickle),
		faulttest.WhenForeignPage: failEach(faulttest.ForeignPage),
		faulttest.WhenOneClient:   failOneNode,
		faulttest.WhenOneObject:   failOneDocument,
	})
}
