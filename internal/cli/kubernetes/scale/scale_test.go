//go:build integration

package scale_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/scale"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a Deployment runs whenever there is work, and stops only after its idle time. Method: simulated time, the
// real meter and route, and an API server in memory that has one Deployment.

var printers = demand.Key{Of: demand.OfPool, Name: "printers"}

const ofPool = `"holdfast.io/idle":"1m","holdfast.io/demand":"pool/printers"`

// world has both servers and a scaler.
type world struct {
	t        *testing.T
	meter    *demand.Meter
	registry *prometheus.Registry
	metrics  *scale.Metrics
	log      livetest.Buffer
	stop     func()

	mu                 sync.Mutex
	annotations, ofPod string
	replicas, version  int
	changed            chan struct{} // closed at the next version
	deaf               bool          // the watch gets nothing
	refuses            bool          // patches fail
	away               bool          // Holdfast does not answer
	problem            error         // of Holdfast
	patching           func(to int)  // is called with mu held, before a patch is judged; may be nil
	requests           int           // for the demand
}

func newWorld(t *testing.T, annotations, ofPod string) *world {
	w := &world{t: t, meter: demand.NewMeter(), registry: prometheus.NewRegistry(), annotations: annotations, ofPod: ofPod,
		replicas: 1, version: 1, changed: make(chan struct{})}
	w.metrics = scale.NewMetrics(w.registry)
	w.start()
	t.Cleanup(func() { w.stop() })
	return w
}

func (w *world) start() {
	log := slog.New(slog.NewTextHandler(&w.log, nil))
	client, err := kube.New(kube.Config{Server: "https://api.test", Transport: w, Log: log})
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		scale.Run(ctx, scale.Config{Client: client, Server: "holdfast.test:7070", HTTP: &http.Client{Transport: w}, Log: log, Metrics: w.metrics})
	})
	w.stop = func() { cancel(); running.Wait() }
}

func (w *world) with(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

// set stores a new version. It is called with mu held.
func (w *world) set(replicas int) {
	w.replicas = replicas
	w.version++
	close(w.changed)
	w.changed = make(chan struct{})
}

func (w *world) object() string {
	return fmt.Sprintf(`{"metadata":{"name":"app","namespace":"shop","uid":"u","resourceVersion":"%d","annotations":{%s}},`+
		`"spec":{"replicas":%d,"template":{"metadata":{"annotations":{%s}}}}}`, w.version, w.annotations, w.replicas, w.ofPod)
}

// RoundTrip is both servers.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	switch {
	case r.URL.Path == httpapi.DemandPath:
		w.with(func() { w.requests++ })
		httpapi.Demand(w.demand).ServeHTTP(answer, r)
	case r.URL.Query().Has("watch"):
		events, to := io.Pipe()
		go w.watch(r, to)
		return &http.Response{StatusCode: http.StatusOK, Body: events}, nil
	default:
		w.with(func() { w.serve(answer, r) })
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return answer.Result(), nil
}

func (w *world) demand() (a demand.Answer, err *msg.Error) {
	w.with(func() {
		if a = w.meter.Read(w.problem); w.away {
			err = msg.Errorf(msg.CodeUnavailable, "the server is recovering")
		}
	})
	return a, err
}

func (w *world) serve(answer http.ResponseWriter, r *http.Request) {
	var patch struct {
		Metadata kube.Metadata
		Spec     struct{ Replicas int }
	}
	switch {
	case r.URL.Path == "/apis/apps/v1/deployments":
		fmt.Fprintf(answer, `{"metadata":{"resourceVersion":"%d"},"items":[%s]}`, w.version, w.object())
		return
	case r.Method == http.MethodGet:
	case w.refuses || r.URL.Path != "/apis/apps/v1/namespaces/shop/deployments/app/scale" || json.NewDecoder(r.Body).Decode(&patch) != nil:
		http.Error(answer, "forbidden", http.StatusForbidden)
		return
	default:
		if w.patching != nil {
			w.patching(patch.Spec.Replicas)
		}
		if v := patch.Metadata.ResourceVersion; v != "" && v != strconv.Itoa(w.version) {
			http.Error(answer, "conflict", http.StatusConflict)
			return
		}
		if w.replicas+patch.Spec.Replicas != 1 {
			w.t.Errorf("the scaler has changed the replicas from %d to %d", w.replicas, patch.Spec.Replicas)
		}
		w.set(patch.Spec.Replicas)
	}
	fmt.Fprint(answer, w.object())
}

func (w *world) watch(r *http.Request, to *io.PipeWriter) {
	defer to.Close()
	for seen := r.URL.Query().Get("resourceVersion"); ; {
		var event string
		var changed chan struct{}
		w.with(func() {
			if changed = w.changed; !w.deaf && seen != strconv.Itoa(w.version) {
				event, seen = `{"type":"MODIFIED","object":`+w.object()+"}\n", strconv.Itoa(w.version)
			}
		})
		if event != "" {
			fmt.Fprint(to, event)
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

// after lets time pass, and checks the replicas.
func (w *world) after(d time.Duration, want int) {
	w.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	var got int
	if w.with(func() { got = w.replicas }); got != want {
		w.t.Fatalf("got %d replicas after %v, want %d; log:\n%s", got, d, want, &w.log)
	}
}

// shows checks lines of the log and of the metrics.
func (w *world) shows(texts ...string) {
	w.t.Helper()
	metrics := httptest.NewRecorder()
	promhttp.HandlerFor(w.registry, promhttp.HandlerOpts{}).ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/", nil))
	all := w.log.String() + metrics.Body.String()
	for _, text := range texts {
		if strings.Count(all, text) != 1 {
			w.t.Errorf("want %q once in:\n%s", text, all)
		}
	}
}

// soon is the time in which the scaler follows a change.
const soon = 300 * time.Millisecond

func inWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) { test(newWorld(t, ofPool, "")) })
}

func TestDeploymentStopsAfterItsIdleTimeAndStartsForWork(t *testing.T) {
	inWorld(t, func(w *world) {
		w.after(time.Minute-soon, 1)
		w.after(2*soon, 0)
		w.meter.Add(demand.Key{Of: demand.OfPool, Name: "others"}, 1)
		w.after(2*time.Minute, 0)
		w.shows(`holdfast_operator_idle_deployments{state="stopped"} 1`)
		w.meter.Add(printers, 1)
		w.after(soon, 1)
		w.after(2*time.Minute, 1)
		w.meter.Add(printers, -1)
		w.after(time.Minute-soon, 1)
		w.after(2*soon, 0)
		w.shows(`scales_total{direction="down"} 2`, `scales_total{direction="up"} 1`, `to 1" deployment=shop/app demand=[pool/printers]`)
		if w.with(func() { w.requests -= 40 }); w.requests > 0 {
			t.Errorf("got %d requests in six minutes, want long polls", w.requests+40)
		}
	})
}

func TestWorkBetweenTwoPollsKeepsADeploymentRunning(t *testing.T) {
	inWorld(t, func(w *world) {
		for range 4 {
			w.after(50*time.Second+time.Millisecond, 1)
			w.meter.Add(printers, 1)
			w.meter.Add(printers, -1)
		}
		w.after(time.Minute+soon, 0)
	})
}

func TestWorkThatArrivesDuringAScaleDownStartsTheDeploymentAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		var times []time.Time
		w.with(func() {
			w.deaf = true
			w.patching = func(int) {
				times = append(times, time.Now())
				w.meter.Add(printers, 1)
			}
		})
		if w.after(2*time.Minute, 1); len(times) != 2 || !times[1].Equal(times[0]) {
			t.Errorf("got patches at %v, want one down and one up without a pause", times)
		}
	})
}

func TestChoiceOfAnAutoscalerStays(t *testing.T) {
	inWorld(t, func(w *world) {
		w.with(func() { w.deaf = true; w.set(3) }) // the scaler believes in 1
		w.after(3*time.Minute, 3)
		w.with(func() { w.deaf = false; w.set(1) })
		w.after(soon, 0)
		w.with(func() { w.deaf = true; w.set(4) })
		w.meter.Add(printers, 1)
		w.after(time.Minute, 4)
		w.shows(`failures_total{request="scale"} 0`)
	})
}

func TestDeploymentThatAPersonStartsGetsItsIdleTime(t *testing.T) {
	inWorld(t, func(w *world) {
		w.after(2*time.Minute, 0)
		w.with(func() { w.set(1) })
		w.after(time.Minute-soon, 1)
		w.after(2*soon, 0)
	})
}

func TestUnknownDemandScalesUpButNotDown(t *testing.T) {
	inWorld(t, func(w *world) {
		w.with(func() { w.away = true })
		w.after(3*time.Minute, 1)
		w.shows("the demand is unknown", "the server is recovering", "\nholdfast_operator_demand_unknown 1")
		w.with(func() { w.away, w.problem = false, errors.New("no database") })
		w.after(3*time.Minute, 1)
		w.with(func() { w.problem = nil })
		w.after(time.Minute-soon, 1)
		w.after(2*soon, 0)
		w.shows("the demand is known again", "\nholdfast_operator_demand_unknown 0")
		w.with(func() { w.problem = errors.New("no database") })
		w.meter.Add(printers, 1)
		w.after(soon, 1)
	})
}

func TestSilentProxyKeepsItsFunctionRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, `"holdfast.io/idle":"10s","holdfast.io/demand":"cloudstate/shop.cart"`, "")
		cart := demand.Key{Of: demand.OfCloudstate, Name: "shop.cart"}
		w.after(time.Minute, 1) // no proxy has reported
		w.meter.Add(cart, 0)
		w.after(time.Minute, 1)
		w.meter.Report(cart, "proxy", demand.Report{})
		w.after(time.Minute, 1)
		for range 10 {
			w.meter.Report(cart, "proxy", demand.Report{})
			w.after(time.Second-soon/10, 1)
		}
		w.after(time.Second, 0)
	})
}

func TestRestartedScalerStartsAndStopsDeployments(t *testing.T) {
	inWorld(t, func(w *world) {
		w.after(2*time.Minute, 0)
		w.stop()
		w.meter.Add(printers, 1)
		w.start()
		w.after(soon, 1)
		w.stop()
		w.meter.Add(printers, -1)
		w.start()
		w.after(time.Minute+soon, 0)
	})
}

func TestRefusedPatchIsRepeated(t *testing.T) {
	inWorld(t, func(w *world) {
		w.after(2*time.Minute, 0)
		w.with(func() { w.refuses = true })
		w.meter.Add(printers, 1)
		w.after(time.Minute, 0)
		if n := strings.Count(w.log.String(), "was not scaled"); n == 0 || n > 10 {
			t.Errorf("got %d warnings, want a few", n)
		}
		w.with(func() { w.refuses = false })
		w.after(5*time.Second+soon, 1)
	})
}

func TestAnnotationsOfKARNameTheDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, `"holdfast.io/idle":"1s"`, `"kar.ibm.com/app":"bank","kar.ibm.com/service":"teller","kar.ibm.com/actors":"Account, Loan"`)
		for name, want := range map[string]int{"shop.bank/service/teller": 1, "shop.bank/actor/Account": 1, "shop.bank/actor/Loan": 1,
			"shop.bank/actor/teller": 0, "other.bank/actor/Loan": 0} {
			w.after(time.Second+soon, 0)
			w.meter.Add(demand.Key{Of: demand.OfKAR, Name: name}, 1)
			w.after(soon, want)
			w.meter.Add(demand.Key{Of: demand.OfKAR, Name: name}, -1)
		}
	})
}

func TestDeploymentWithAWrongAnnotationIsReportedAndLeftAlone(t *testing.T) {
	for annotations, says := range map[string]string{
		`"holdfast.io/idle":"soon","holdfast.io/demand":"pool/p"`: `holdfast.io/idle is \"soon\"`,
		`"holdfast.io/idle":"0s","holdfast.io/demand":"pool/p"`:   `holdfast.io/idle is \"0s\"`,
		`"holdfast.io/idle":"1s","holdfast.io/demand":"p"`:        `holdfast.io/demand is \"p\"`,
		`"holdfast.io/idle":"1s"`:                                 "nothing would start its pods again",
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, annotations, "")
			w.after(time.Hour, 1)
			w.with(func() { w.set(1) })
			w.after(time.Hour, 1)
			w.shows(says, `deployments{state="invalid"} 1`)
			w.with(func() { w.annotations = ofPool; w.set(1) })
			w.after(soon, 0)
			w.with(func() { w.annotations = ""; w.set(1) })
			w.after(time.Hour, 1)
		})
	}
}

// Work, an autoscaler, failures and restarts come at random times.
func TestNoScheduleStopsADeploymentEarlyOrLeavesWorkWaiting(t *testing.T) {
	const idle = 3 * time.Second
	for seed := range uint64(fulltest.Count(10, 100)) {
		synctest.Test(t, func(t *testing.T) {
			w, random := newWorld(t, `"holdfast.io/idle":"3s","holdfast.io/demand":"pool/printers"`, ""), rand.New(rand.NewPCG(seed, 0))
			work, last := 0, time.Now()
			w.with(func() {
				w.patching = func(to int) {
					if quiet := time.Since(last); to == 0 && quiet > 0 && (work > 0 || quiet < idle || w.away) {
						t.Errorf("seed %d: a scale-down with %d pieces of work, %v after the last", seed, work, quiet)
					}
				}
			})
			for range 60 {
				time.Sleep(time.Duration(random.Int64N(int64(idle))))
				synctest.Wait()
				if random.IntN(10) == 0 {
					w.stop()
					w.start()
				}
				w.with(func() {
					switch n := random.IntN(8); {
					case n == 0:
						w.set(random.IntN(3))
					case n == 1:
						w.away, w.refuses, w.deaf = random.IntN(3) == 0, random.IntN(3) == 0, random.IntN(3) == 0
					case n == 2 || n < 6 && work > 0:
						w.meter.Add(printers, 1-2*work)
						work, last = 1-work, time.Now()
					}
				})
			}
			w.with(func() { w.away, w.refuses, w.deaf = false, false, false; w.set(min(w.replicas, 1)) })
			w.after(15*time.Second, work)
		})
	}
}
