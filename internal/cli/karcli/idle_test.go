//go:build integration

package karcli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/cli/karcli"
	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a stop on purpose loses, refuses and repeats nothing. Method: the application is a real process that
// relays each request to the test, which so can hold it in any phase of its end, and counts the runs of methods.

// serveRelay relays the callbacks of the sidecar to a URL, and SIGTERM as a request for /terminate.
func serveRelay(to string) {
	target, _ := url.Parse(to)
	relay := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Header.Set("Process", strconv.Itoa(os.Getpid()))
	}}
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	go func() { _ = http.ListenAndServe("127.0.0.1:"+os.Getenv("KAR_APP_PORT"), relay) }()
	<-terminated
	send(http.MethodPost, to+"/terminate", "")
	send(http.MethodPost, "http://127.0.0.1:"+os.Getenv("KAR_RUNTIME_PORT")+"/kar/v1/system/shutdown", "") // as kar-sdk does
}

// send returns the status and the body of an answer, or an error, as one text.
func send(method, address, body string, headers ...string) string {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	r, _ := http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))
	r.Close = true
	for n := 0; n < len(headers); n += 2 {
		r.Header.Set(headers[n], headers[n+1])
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", strings.TrimSpace(string(text)))
}

// sleeper is an application whose one actor counts in memory, and stores the count when it is deactivated.
type sleeper struct {
	t           *testing.T
	server, url string
	sidecar     string // the URL of the REST interface of its own sidecar
	front       string // that of a sidecar without an application
	port        int    // of sidecar
	mu          sync.Mutex
	active      string // the process that has the instance; empty: none
	count, runs int
	stops       int
	holds       map[string]func() // by phase: called once, while the application is in it
}

func newSleeper(t *testing.T, c server.KARConfig) *sleeper {
	s := &sleeper{t: t, server: serveWith(t, c), port: livetest.FreePort(t), holds: map[string]func(){}}
	web := httptest.NewServer(s)
	t.Cleanup(web.Close)
	front := livetest.FreePort(t)
	s.url, s.sidecar, s.front = web.URL, fmt.Sprint("http://127.0.0.1:", s.port), fmt.Sprint("http://127.0.0.1:", front)
	s.run("-runtime_port", strconv.Itoa(front))
	livetest.Eventually(t, "the sidecar is ready", func() bool { return send(http.MethodGet, s.front+"/readyz", "") == "200 OK" })
	s.expect("20", http.MethodPut, "/actor/A/a/events/news", `{"path":"/add","topic":"news"}`)
	return s
}

// run runs a sidecar until stop, which acts as SIGTERM.
func (s *sleeper) run(flags ...string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		var log livetest.Buffer
		code := karcli.Run(ctx, karcli.Process{Arguments: append([]string{"run", "-app", "x", "-server", s.server}, flags...),
			Stdout: &log, Stderr: &log, Getenv: func(string) string { return "" }})
		if ctx.Err() == nil {
			s.t.Errorf("kar run has ended by itself, with code %d: %s", code, &log)
		}
	})
	stop = func() { cancel(); running.Wait() }
	s.t.Cleanup(stop)
	return stop
}

func (s *sleeper) start(flags ...string) (stop func()) {
	livetest.AwaitClosed(s.t, s.port)
	return s.run(append(flags, "-actors", "A", "-service", "svc", "-runtime_port", strconv.Itoa(s.port), "-hostname", "127.0.0.1",
		"-app_port", strconv.Itoa(livetest.FreePort(s.t)), "--", os.Args[0], "relay", s.url)...)
}

func (s *sleeper) with(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *sleeper) reach(phase string) {
	var hold func()
	if s.with(func() { hold = s.holds[phase]; delete(s.holds, phase) }); hold != nil {
		hold()
	}
}

func (s *sleeper) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	state, process := s.sidecar+"/kar/v1/actor/A/a/state/n", r.Header.Get("Process")
	switch r.Method + " " + strings.TrimPrefix(r.URL.Path, "/kar/impl/v1/actor/A") {
	case "GET /a":
		stored, _ := strconv.Atoi(strings.TrimPrefix(send(http.MethodGet, state, ""), "200 "))
		s.with(func() { s.active, s.count = process, stored })
	case "DELETE /a":
		s.reach("deactivate")
		var count int
		s.with(func() { s.active, count = "", s.count })
		send(http.MethodPut, state, strconv.Itoa(count))
	case "POST /a/add":
		s.reach("method")
		s.with(func() {
			if s.count, s.runs = s.count+1, s.runs+1; s.active != process {
				s.t.Errorf("process %s got a method of an actor that is active in %q", process, s.active)
			}
		})
		w.WriteHeader(http.StatusNoContent)
	case "POST /add":
		s.with(func() { s.runs++ })
	case "POST /terminate":
		s.reach("terminate")
		s.with(func() { s.stops++ })
	}
}

func (s *sleeper) expect(status, method, path, body string, headers ...string) {
	if got := send(method, s.front+"/kar/v1"+path, body, append(headers, "Content-Type", "application/kar+json")...); !strings.HasPrefix(got, status) {
		s.t.Errorf("%s %s: got %s, want %s", method, path, got, status)
	}
}

// sources is the number of ways in which work comes. The last one is a call of the service.
const sources = 5

// cause makes one piece of work.
func (s *sleeper) cause(source int, name string) {
	switch source {
	case 0:
		s.expect("20", http.MethodPost, "/actor/A/a/call/add", "[]")
	case 1:
		s.expect("202", http.MethodPost, "/actor/A/a/call/add", "[]", "Pragma", "async")
	case 2:
		s.expect("200", http.MethodPost, "/event/news/publish", "1")
	case 3:
		s.expect("20", http.MethodPut, "/actor/A/a/reminders/"+name, `{"path":"/add","targetTime":"`+time.Now().Add(10*time.Millisecond).Format(time.RFC3339Nano)+`"}`)
	default:
		s.expect("200", http.MethodPost, "/service/svc/call/add", "")
	}
}

func (s *sleeper) await(what string, holds func() bool) {
	s.t.Helper()
	livetest.Eventually(s.t, what, func() (is bool) {
		s.with(func() { is = holds() })
		return is || s.t.Failed()
	})
	if s.t.Failed() {
		s.t.FailNow()
	}
}

// demand returns the keys that have work.
func (s *sleeper) demand() (busy string) {
	var a demand.Answer
	_ = json.Unmarshal([]byte(strings.TrimPrefix(send(http.MethodGet, "http://"+s.server+"/v1/demand", ""), "200 ")), &a)
	for _, e := range a.Demand {
		if e.Count != 0 {
			busy += fmt.Sprint(e.Key, "=", e.Count)
		}
	}
	return busy
}

func (s *sleeper) awaitDemand(want string) {
	s.t.Helper()
	livetest.Eventually(s.t, "the demand "+want, func() bool { return s.demand() == want })
}

func TestWorkThatRacesAnIdleStopRunsOnce(t *testing.T) {
	t.Parallel()
	const idle, seed = 20 * time.Millisecond, 1
	s, random := newSleeper(t, server.KARConfig{AttemptsMax: 1}), rand.New(rand.NewPCG(seed, 0))
	s.start("-idle", idle.String())
	var causing sync.WaitGroup
	defer causing.Wait()
	runs, ofActor := 0, 0
	for round := range fulltest.Count(sources, 4*sources) { // each source meets each phase in the long form
		source, phase, pause := round%sources, []string{"deactivate", "terminate", "asleep", "any"}[round%4], time.Duration(random.Int64N(int64(2*idle)))
		goal := runs + 2
		race := func() {
			causing.Go(func() { s.cause(source, fmt.Sprint(round)) })
			if phase == "deactivate" || phase == "terminate" {
				livetest.Wait(func() (done bool) { // the phase lasts until the work is at the server, or to its time limit
					s.with(func() { done = s.runs >= goal })
					return done || s.demand() != ""
				})
			}
		}
		var stops int
		s.with(func() { s.holds["method"] = func() { s.with(func() { stops, s.holds[phase] = s.stops, race }) } })
		s.cause(0, "")
		if phase == "asleep" {
			s.await("a stop", func() bool { return s.stops > stops })
			if got := send(http.MethodGet, s.sidecar+"/readyz", ""); got != "200 OK" {
				t.Errorf("got %s for the readiness of an idle application", got)
			}
		}
		if phase == "asleep" || phase == "any" {
			time.Sleep(pause)
			s.reach(phase)
		}
		if runs, ofActor = goal, ofActor+2; source == sources-1 {
			ofActor--
		}
		s.await(fmt.Sprintf("round %d: source %d in phase %s", round, source, phase), func() bool { return s.runs >= runs })
	}
	s.await("the last deactivation", func() bool { return s.active == "" })
	s.awaitDemand("")
	if s.with(func() { runs, ofActor = runs-s.runs, ofActor-s.count }); runs != 0 || ofActor != 0 {
		t.Errorf("seed %d: %d runs are missing, and %d in the state of the actor", seed, runs, ofActor)
	}
}

// This is a Deployment without replicas.
func TestWorkWaitsAsDemandWhileNoSidecarOffersItsTarget(t *testing.T) {
	t.Parallel()
	s := newSleeper(t, server.KARConfig{})
	for source := range sources {
		var causing sync.WaitGroup
		causing.Go(func() { s.cause(source, "once") })
		if source < sources-1 {
			s.awaitDemand("kar/x/actor/A=1")
		} else {
			s.awaitDemand("kar/x/service/svc=1")
		}
		stop := s.start()
		s.awaitDemand("")
		causing.Wait()
		stop()
		s.await("the run", func() bool { return s.runs == source+1 })
	}
	if code, _, errors := runKAR(t.Context(), s.server, "invoke", "-app", "x", "-missing_component_timeout", "1ms", "A", "a", "add"); code != 1 || s.demand() != "" {
		t.Errorf("got %d %s and the demand %q, want a timeout that ends the demand", code, errors, s.demand())
	}
}

func TestScaleDownBlamesNoInvocation(t *testing.T) {
	t.Parallel()
	s := newSleeper(t, server.KARConfig{AttemptsMax: 1})
	s.cause(1, "")
	for range 2 {
		begun, ended := make(chan struct{}), make(chan struct{})
		s.with(func() { s.holds["method"] = func() { close(begun); <-ended; panic(http.ErrAbortHandler) } })
		stop := s.start()
		livetest.Eventually(t, "an attempt", func() bool {
			if _, list, _ := runKAR(t.Context(), s.server, "quarantine", "-app", "x"); strings.Contains(list, "target") {
				t.Fatalf("got %s in quarantine", list)
			}
			select {
			case <-begun:
				return true
			default:
				return false
			}
		})
		stop()
		close(ended)
	}
	s.start()
	s.await("the run", func() bool { return s.runs == 1 })
}
