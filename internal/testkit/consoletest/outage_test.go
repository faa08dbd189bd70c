//go:build integration

package consoletest

import (
	"context"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/api/console"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/nodetest"
)

// outage is a cluster with a partition in each of two log groups. As at a real node, requests for a
// log group without a node wait.
type outage struct {
	httpapi.Door
	httpapi.Cluster
	lost  atomic.Int32 // the log group without a node, or -1
	since time.Time
	shown *answer.Cluster // replaces the status
}

func (o *outage) Status() answer.Cluster {
	if o.shown != nil {
		return *o.shown
	}
	c := answer.Cluster{Partitions: 2, Groups: []answer.ClusterGroup{{State: answer.StateServing}, {Group: 1, State: answer.StateServing}}}
	if lost := o.lost.Load(); lost >= 0 {
		c.Groups[lost] = answer.ClusterGroup{Group: int(lost), State: answer.StateUnreachable, Owner: "n2", Since: o.since}
	}
	return c
}

func (o *outage) Do(ctx context.Context, r *msg.Request) msg.Reply {
	partition := msg.PartitionOf(r.Target, "", 2)
	if r.Survey != nil {
		partition = r.Survey.Partition
	}
	if int32(partition) == o.lost.Load() {
		<-ctx.Done()
		return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "no owner")}
	}
	return o.Door.Do(ctx, r)
}

// keyIn returns a key of a kind in a partition.
func keyIn(kind string, partition int) string {
	for n := 0; ; n++ {
		if key := fmt.Sprint("k", n, "-"); int(msg.PartitionOf(msg.Ref{Kind: kind, Key: key}, "", 2)) == partition {
			return key
		}
	}
}

// inProcess is a transport without a network.
type inProcess struct{ http.Handler }

func (p inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	served := httptest.NewRequestWithContext(r.Context(), r.Method, r.URL.String(), r.Body)
	served.Header = r.Header
	p.ServeHTTP(w, served)
	response := w.Result()
	response.Request = r
	return response, nil
}

// serveOutage returns a site with a till and a waiting visit in each partition.
func serveOutage(t *testing.T) (*site, *outage) {
	h := must(memory.New(memory.Config{Identity: host.Identity{Partitions: 2}}).Open())
	n := must(node.Start(t.Context(), node.Config{Host: h, Program: app().Program(), Rows: nodetest.Rows(t)}))
	t.Cleanup(func() { must(0, n.Close(context.Background())) })
	o := &outage{Door: n.Door()}
	o.lost.Store(-1)
	api, routes := httpapi.New(httpapi.Config{Door: o, Cluster: func() (httpapi.Cluster, *msg.Error) { return o, nil }}), http.NewServeMux()
	routes.Handle("/v1/", api)
	routes.Handle("/ui/", console.New(console.Config{API: api}))
	s := &site{TB: t, browser: &http.Client{Jar: must(cookiejar.New(nil)), Transport: inProcess{routes}, Timeout: patience}, url: "http://node"}
	for partition := range 2 {
		s.read(s.browser.Post(s.url+"/v1/entities/till/"+keyIn("till", partition)+"/pay", "application/json", strings.NewReader("5")))
		s.read(s.browser.Post(s.url+"/v1/workflows/visit/"+keyIn("visit", partition), "application/json", strings.NewReader(fmt.Sprintf("%q", keyIn("desk", partition)))))
	}
	synctest.Wait()
	t.Cleanup(func() { // a run that waits has a coroutine, which must not outlive the bubble
		o.lost.Store(-1)
		for _, action := range []string{"resume", "cancel"} {
			s.post("/v1/bulk/workflows/"+action+"?name=visit&until=2100-01-01T00:00:00Z", nil)
		}
		s.until("/ui/workflows?is=cancelled", "2 of 2")
	})
	return s, o
}

func (v *view) lacks(text string) *view {
	v.Helper()
	if strings.Contains(v.text(), text) {
		v.Fatalf("%s has %q: %.3000s", v.address, text, v.text())
	}
	return v
}

func TestScreensNameALogGroupWithoutANodeAndShowTheOthers(t *testing.T) {
	for lost := range 2 {
		synctest.Test(t, func(t *testing.T) {
			s, o := serveOutage(t)
			s.open("/ui/").has("All is well").lacks("unavailable")
			o.since = time.Now().Add(-time.Minute)
			o.lost.Store(int32(lost))
			began, notice := time.Now(), fmt.Sprintf("Log group %d has been unavailable for 1 min: this node has no connection to its owner, node n2.", lost)
			for _, address := range []string{"", "workflows", "entities/till", "stuck", "schedules", "queues", "pools", "sources", "query", "goto?q=k", "goto?q=" + keyIn("visit", lost),
				"entities/till/" + keyIn("till", 1-lost), "workflows/visit/" + keyIn("visit", 1-lost)} {
				if v := s.open("/ui/" + address).has(notice).has("1 of 2 partitions"); v.status != http.StatusOK {
					t.Errorf("%s has status %d", address, v.status)
				}
			}
			s.open("/ui/").lacks("All is well").has("1 run of visit waits")
			s.open("/ui/stuck").has("Nothing is stuck in the available log groups")
			s.open("/ui/entities/till").has(keyIn("till", 1-lost)).lacks(keyIn("till", lost))
			s.open("/ui/entities/till/" + keyIn("till", lost)).has(notice).has("till/" + keyIn("till", lost) + " is in log group")
			s.open("/ui/workflows").has("1 of 1").press("Pause", "all=true").has(notice).has("choose single rows")
			s.open("/ui/workflows").press("Pause", "target=visit/"+keyIn("visit", 1-lost)).confirm("").has("Paused visit/")
			if waited := time.Since(began); waited > time.Second {
				t.Errorf("the pages have waited %v", waited)
			}
			o.lost.Store(-1)
			s.open("/ui/workflows").has("2 of 2").lacks("unavailable")
		})
	}
}

func TestAnswersAreOnlyPartialOnRequestAndSaySo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := serveOutage(t)
		o.since = time.Now() // the first read has begun to wait when the log group counts as unavailable
		o.lost.Store(1)
		for _, address := range []string{"overview", "kinds", "workflows", "timers", "waiting", "schedules", "parked?order=newest", "dead-letters?order=newest",
			"entities/till?details=true", "workflows/visit/" + keyIn("visit", 0) + "/steps"} {
			request := must(http.NewRequest(http.MethodGet, s.url+"/v1/"+address, nil))
			request.Header.Set("Holdfast-Partial", "true")
			s.read(s.browser.Do(request)).has(`"unavailable":[{"group":1,"partitions":1,"state":"unreachable","owner":"n2","since":"2000-`)
		}
		bulk := must(http.NewRequest(http.MethodPost, s.url+"/v1/bulk/workflows/pause?until=0s", nil))
		bulk.Header.Set("Holdfast-Partial", "true")
		for _, v := range []*view{s.open("/v1/overview"), s.open("/v1/workflows"), s.open("/ui/stuck.json"), s.read(s.browser.Do(bulk))} {
			if v.status != http.StatusServiceUnavailable {
				t.Errorf("%s: got %d %s, want 503", v.address, v.status, v.html)
			}
		}
	})
}
