//go:build integration && linux

package guest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// job is the input of a workflow of the program shop, which explains the fields.
type job struct {
	Witness  string
	MiB      int
	Once     bool
	Attempts int
}

// hungryMiB exceeds the 512 MiB of a new project's pod, and of the units in the drill.
const hungryMiB = 900

// The handles of the program shop.
var (
	counters = holdfast.NewEntity[struct{ N int }]("counter")
	add      = holdfast.NewUpdate[int, int](counters, "add")
	noon     = holdfast.NewRead[string, string](counters, "noon")
	jobs     = holdfast.NewWorkflow[job, string]("job")
)

const witnessAddress = hostIP + ":8000"

// witness counts the attempts of each job, and holds them until the test releases them.
type witness struct {
	mu       sync.Mutex
	begun    map[string]int
	released map[string]int // the number of the last attempt that may go on
}

func startWitness(t *testing.T) *witness {
	w := &witness{begun: map[string]int{}, released: map[string]int{}}
	listener, err := net.Listen("tcp", witnessAddress)
	must(t, err)
	server := &http.Server{Handler: w}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return w
}

func (w *witness) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	id := path.Base(request.URL.Path)
	w.mu.Lock()
	w.begun[id]++
	attempt := w.begun[id]
	w.mu.Unlock()

	for !w.isReleased(id, attempt) {
		if !retry.Sleep(request.Context(), 100*time.Millisecond) {
			return
		}
	}
	fmt.Fprint(response, "attempt ", attempt)
}

func (w *witness) isReleased(id string, attempt int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return attempt <= w.released[id]
}

func (w *witness) attempts(id string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.begun[id]
}

func (w *witness) releaseUpTo(id string, attempt int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.released[id] = attempt
}

func (w *witness) release(ids ...string) {
	for _, id := range ids {
		w.releaseUpTo(id, math.MaxInt)
	}
}

// endpoint is a server in the guest.
type endpoint struct {
	url, token string
	http       *http.Client
	client     *holdfast.Client
}

// dial returns an endpoint with TLS and a token.
func dial(t *testing.T, address string) endpoint {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t, built("secrets/cert.pem"))))
	e := endpoint{url: "https://" + address, token: strings.TrimSpace(read(t, built("secrets/ada")))}

	// A connection can get no answer if it begins while kube-proxy changes its rules.
	dialer := &net.Dialer{Timeout: 10 * time.Second}
	transport := &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	e.http = &http.Client{Timeout: time.Minute, Transport: transport}
	e.client = holdfast.Dial(e.url, client.WithToken(e.token), client.WithTLS(&tls.Config{RootCAs: roots}))
	return e
}

// insecure returns the same endpoint without TLS and a token.
func (e endpoint) insecure() endpoint {
	url := strings.Replace(e.url, "https:", "http:", 1)
	return endpoint{url: url, http: e.http, client: holdfast.Dial(url)}
}

// with returns a context for one call, which the client retries through restarts.
func (e endpoint) with(t *testing.T) *holdfast.ClientContext {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return e.client.With(ctx)
}

// request returns the body of a response with the status 200, and otherwise an error. It does not retry.
func (e endpoint) request(t *testing.T, method, path, body, idempotencyKey string) (string, error) {
	request, err := http.NewRequestWithContext(t.Context(), method, e.url+path, strings.NewReader(body))
	must(t, err)
	request.Header.Set("Authorization", "Bearer "+e.token)
	request.Header.Set("Content-Type", "application/json")
	if idempotencyKey != "" {
		request.Header.Set("Idempotency-Key", idempotencyKey)
	}

	response, err := e.http.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, answer)
	}
	return strings.TrimSpace(string(answer)), err
}

// succeed repeats a request until it succeeds, and logs each new error.
func (e endpoint) succeed(t *testing.T, method, path, body, idempotencyKey string) (answer string) {
	t.Helper()
	last := ""
	await(t, method+" "+e.url+path, func() bool {
		var err error
		answer, err = e.request(t, method, path, body, idempotencyKey)
		if err != nil && err.Error() != last {
			last = err.Error()
			t.Log(last)
		}
		return err == nil
	})
	return answer
}

// wantLogin checks that the holder of the token can read a path, and a stranger cannot.
func (e endpoint) wantLogin(t *testing.T, path string) {
	t.Helper()
	e.succeed(t, http.MethodGet, path, "", "")

	stranger := e
	stranger.token = ""
	await(t, "the refusal of a stranger at "+e.url, func() bool {
		answer, err := stranger.request(t, http.MethodGet, path, "", "")
		if err == nil {
			t.Fatalf("a stranger got %s from %s", answer, e.url)
		}
		return strings.Contains(answer, "needs a login")
	})
}

// begin submits a job, and waits until its child process runs.
func (e endpoint) begin(t *testing.T, w *witness, id string, j job) {
	t.Helper()
	j.Witness = "http://" + witnessAddress + "/" + id
	_, err := jobs.Submit(e.with(t), id, j)
	must(t, err)
	await(t, id+" begins", func() bool { return w.attempts(id) > 0 })
}

// wantResult waits for a job, which must end with the result of an attempt, and have no later one.
func (e endpoint) wantResult(t *testing.T, w *witness, id string, attempt int) {
	t.Helper()
	result, err := jobs.Result(e.with(t), id)
	must(t, err)
	want(t, "the result of "+id, result, fmt.Sprint("attempt ", attempt))
	want(t, "the attempts of "+id, w.attempts(id), attempt)
}

// load is a caller that adds 1 to its own counter again and again. A lost or repeated addition shows in the next sum.
type load struct {
	acknowledged atomic.Int64
	stop         func()
}

func (e endpoint) startLoad(t *testing.T, key string) *load {
	stopping, stop := context.WithCancel(t.Context())
	var caller sync.WaitGroup
	l := &load{stop: func() {
		stop()
		caller.Wait()
	}}
	t.Cleanup(l.stop)

	caller.Go(func() {
		for retry.Sleep(stopping, 300*time.Millisecond) {
			sum, err := add.Call(e.with(t), key, 1)
			if wanted := int(l.acknowledged.Load()) + 1; err != nil || sum != wanted {
				t.Errorf("add to %s: got %d and %v, want %d", key, sum, err, wanted)
				return
			}
			l.acknowledged.Add(1)
		}
	})
	return l
}

// awaitMore waits for twenty further additions.
func (l *load) awaitMore(t *testing.T) {
	t.Helper()
	goal := l.acknowledged.Load() + 20
	await(t, "the load goes on", func() bool { return t.Failed() || l.acknowledged.Load() >= goal })
}
