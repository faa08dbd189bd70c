//go:build integration

package server

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/servicetest"
)

const countingJob = `{"Then":["tally","a","add"]}`

// register registers a deployment whose attempts wait until a channel is closed.
func (r *runningServer) register(open <-chan struct{}) {
	service := livetest.NewUnstartedServer(r.t, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if request.Method == http.MethodPost {
			select {
			case <-open:
			case <-r.t.Context().Done():
			}
		}
		servicetest.Deployment{}.ServeHTTP(w, request)
	}))
	service.Start()
	r.t.Cleanup(service.Close)
	livetest.Eventually(r.t, "the registration", func() bool {
		status, _ := r.ask("POST", "/deployments", `{"uri":"`+service.URL+`","use_http_11":true}`)
		return status < 300
	})
}

// invoke posts the counting job to the clients' port until it is accepted. A leader may change meanwhile.
func (r *runningServer) invoke(path, key string) {
	r.t.Helper()
	livetest.Eventually(r.t, "an answer to "+path, func() bool {
		request, _ := http.NewRequest(http.MethodPost, "http://"+r.ServicesAddr()+path, strings.NewReader(countingJob))
		request.Header = http.Header{"Idempotency-Key": {key}, "Content-Type": {"application/json"}}
		response, err := (&http.Client{Timeout: time.Minute}).Do(request)
		if err != nil {
			r.t.Fatal(err)
		}
		defer response.Body.Close()
		if text, _ := io.ReadAll(response.Body); response.StatusCode >= 300 && response.StatusCode != http.StatusServiceUnavailable {
			r.t.Fatalf("%s: got %s %s", path, response.Status, text)
		}
		return response.StatusCode < 300
	})
}

func (r *runningServer) awaitText(path, part string) {
	r.t.Helper()
	livetest.Eventually(r.t, part+" in "+path, func() bool {
		_, text := r.ask("GET", path, "")
		return strings.Contains(text, part)
	})
}

func TestInvocationsWaitForAStartWithServices(t *testing.T) {
	config, open := Config{DataDir: t.TempDir(), Partitions: 2, Services: Services{Listen: livetest.FreeAddress(t)}}, make(chan struct{})
	s := startServer(t, config).waitReady()
	s.register(open)
	s.invoke("/Keyed/k/do/send", "first")
	s.invoke("/Keyed/k/do/send", "second")
	s.awaitText("/metrics", `holdfast_activity_running_attempts{activity="invocation-attempt"} 1`)
	if _, text := s.ask("GET", "/v1/demand", ""); strings.Contains(text, "service") || strings.Contains(text, "invocation") {
		t.Errorf("got the demand %s, want none of services", text)
	}
	endAll(t, s)

	var report bytes.Buffer
	if code := run(t.Context(), tallyApp(), []string{"tally", "workflow", "check", "--data", config.DataDir}, &report, &report); code != 0 {
		t.Errorf("workflow check: exit code %d, want 0: %s", code, &report)
	}
	var log livetest.Buffer
	s = startServer(t, Config{DataDir: config.DataDir, Logger: slog.New(slog.NewTextHandler(&log, nil))}).waitReady()
	s.awaitText("/v1/parked", "--services")
	livetest.Eventually(t, "the cure in the log", func() bool { return strings.Contains(log.String(), `cure="start the server with --services`) })
	endAll(t, s)

	close(open)
	s = startServer(t, config).waitReady()
	s.awaitText("/v1/entities/tally/a", `"N":2`)
	s.awaitText("/metrics", `holdfast_invocations_total{handler="do",outcome="succeeded",service="Keyed"} 2`)
	endAll(t, s)
}

func TestFollowerServesClientsOfServicesAcrossAChangeOfLeader(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	t.Parallel()
	configs, open := replicaConfigs(t), make(chan struct{})
	for i := range configs {
		configs[i].Services.Listen = livetest.FreeAddress(t)
	}
	servers, leader := startAll(t, configs[:]), 0
	livetest.Eventually(t, "a leader", func() bool {
		leader = slices.IndexFunc(servers, func(s *runningServer) bool { return s.replica().term.Load() != nil })
		return leader >= 0
	})
	one, other := servers[(leader+1)%3], servers[(leader+2)%3]
	one.register(open)
	other.invoke("/Keyed/k/do/send", "first")
	endAll(t, servers[leader])
	close(open)
	one.invoke("/Keyed/k/do", "first")
	one.invoke("/Plain/do", "second")
	other.invoke("/Keyed/k/do", "third")
	one.awaitText("/v1/entities/tally/a", `"N":3`)
	endAll(t, one, other)
}

func TestInvalidServicesAreRefused(t *testing.T) {
	own := holdfast.NewApp("own", holdfast.NewWorkflow[int, int]("invocation").Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 0, nil }))
	for want, c := range map[string]Config{
		"must be host:port":      {Services: Services{Retention: time.Hour}},
		"negative time":          {Services: Services{Listen: ListenOff, Abort: -1}},
		"no such file":           {Services: Services{Listen: ListenOff, KeyFile: "missing.pem"}},
		"no private Ed25519 key": {Services: Services{Listen: ListenOff, KeyFile: "doc.go"}},
		"must not declare":       {Services: Services{Listen: ListenOff}, App: own},
	} {
		c.DataDir, c.WithoutApp = t.TempDir(), c.App == nil
		if _, err := New(c); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid with %q", err, want)
		}
	}
	taken := Config{DataDir: t.TempDir(), Services: Services{Listen: livetest.Listen(t).Addr().String()}}
	if err := startServer(t, taken).wait(); err == nil || !strings.Contains(err.Error(), "another address (--services)") {
		t.Errorf("got %v for a port that is in use, want the flag", err)
	}
}
