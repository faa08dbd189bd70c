//go:build integration

package consoletest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/console"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

var (
	latches = holdfast.NewEntity[string]("latch")
	latch   = holdfast.NewUpdate[string, int](latches, "set")
	sibyl   = holdfast.NewWorkflow[holdfast.Void, int]("sibyl")
	inquire = holdfast.NewRequest[int, int](sibyl, "inquire")
	laps    = holdfast.NewWorkflow[int, int]("lap")
	nextLap = holdfast.NewSignal[int](laps, "next")
)

// withTargets adds a setter that is parked until it is mended, a run that takes a request, and a loop.
func withTargets(mended *atomic.Bool) server.Option {
	parts := holdfast.Parts{
		latches.Options(holdfast.EntityOptions[string]{Activate: func(*string) error {
			if mended.Load() {
				return nil
			}
			return errors.New("it is stuck")
		}}),
		latch.Handle(func(ctx *holdfast.UpdateContext[string], value string) (int, error) { ctx.State = value; return 0, nil }),
		sibyl.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (int, error) {
			asked, err := inquire.Receive(ctx).Await(ctx)
			if err == nil {
				asked.Reply(ctx, asked.In, nil)
			}
			return 0, err
		}),
		laps.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) {
			if _, err := nextLap.Receive(ctx).Await(ctx); err != nil {
				return n, err
			}
			return laps.Tail(ctx, ctx.ID(), n+1)
		}),
	}
	return func(c *server.Config) { c.App = holdfast.NewApp("shop", c.App, parts) }
}

// Targets has something for most actions to act on: also a receiver and a broker that refuse everything.
func (scenes) Targets(t *testing.T) scene {
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }))
	t.Cleanup(receiver.Close)
	memory := &brokertest.Memory{Refuse: func(*broker.Record) error { return errors.New("it is too large") }}
	addBadRecord := func() { memory.Append("pays", broker.Record{Key: []byte("side"), Value: []byte("no number")}) }
	addBadRecord()
	memory.Append("paid", broker.Record{})

	var mended atomic.Bool
	s := serve(t, withErrands(1), withQueues(t), withTargets(&mended), trustsProxy, func(c *server.Config) {
		c.AllowedEndpoints, c.Brokers = []string{receiver.URL + "/"}, []string{"main=memory://127.0.0.1:1"}
		c.Drivers = map[string]broker.Driver{"memory": func(broker.Config) (broker.Conn, error) { return memory, nil }}
	})
	return scene{"server": s.behindProxy(), "receiver": receiver.URL + "/", "actions": console.ActionNames(),
		"add a bad record": addBadRecord, "mend": func() { mended.Store(true) }}
}

// Unfit has the run errand/accept, whose recorded input differs from the code's.
func (scenes) Unfit(t *testing.T) scene {
	dir := t.TempDir()
	inDir := func(c *server.Config) { c.DataDir = dir }
	t.Run("earlier code", func(t *testing.T) { serve(t, inDir, withErrands(1)).errand("accept", "waits for the signal agree") })
	return scene{"server": serve(t, inDir, withErrands(2), trustsProxy).behindProxy()}
}

// Restored is a server whose data is restored, and held.
func (scenes) Restored(t *testing.T) scene {
	dir := t.TempDir()
	inDir := func(c *server.Config) { c.DataDir = dir }
	t.Run("the original", func(t *testing.T) { must(visits.Submit(serve(t, inDir).client, "ann", "")) })
	must(0, backup.WriteMark(dir, msg.TimeOf(time.Now()), true))
	return scene{"server": serve(t, inDir, trustsProxy).behindProxy()}
}

// Services has a service whose invocations fail, and are then paused.
func (scenes) Services(t *testing.T) scene {
	service := livetest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/discover") {
			_, _ = io.WriteString(w, `{"minProtocolVersion":5,"maxProtocolVersion":6,"services":[
				{"name":"Box","ty":"SERVICE","handlers":[{"name":"add","retryPolicyMaxAttempts":1}]}]}`)
			return
		}
		var m frames.Message
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		_, _ = w.Write(frames.Append(nil, frames.Frame{Type: frames.TypeError, Body: m.Number(1, 500).Text(2, "the lid is stuck")}))
	}))
	service.Start()
	t.Cleanup(service.Close)

	s := serve(t, trustsProxy, func(c *server.Config) { c.Services.Listen = livetest.FreeAddress(t) })
	deployment := fmt.Sprintf(`{"uri":%q,"use_http_11":true}`, service.URL)
	s.read(s.browser.Post(s.url+"/deployments", "application/json", strings.NewReader(deployment))).has("Box")
	s.read(s.browser.Post("http://"+s.server.ServicesAddr()+"/Box/add/send", "", nil)).has("Accepted")
	return scene{"server": s.behindProxy()}
}

// request sends a request to the HTTP interface, with an idempotency key unless that is empty.
func (s *site) request(method, path, body, key string) *view {
	s.Helper()
	r := must(http.NewRequestWithContext(s.Context(), method, s.url+"/v1/"+path, strings.NewReader(body)))
	r.Header.Set("Content-Type", "application/json")
	if key != "" {
		r.Header.Set("Idempotency-Key", key)
	}
	return s.read(s.browser.Do(r))
}

func (v *view) hasStatus(want int) *view {
	v.Helper()
	if v.status != want {
		v.Fatalf("%s: got the status %d with %.500s, want %d", v.address, v.status, v.html, want)
	}
	return v
}

func (s *site) presentRun(path string) (w answer.Workflow) {
	must(0, json.Unmarshal([]byte(s.open("/v1/workflows/"+path).html), &w))
	return w
}

func TestLaterPassOfALoopIsTheSameRunButARestartIsNot(t *testing.T) {
	t.Parallel()
	s := serve(t, withTargets(new(atomic.Bool)))
	pass := func(n int) uint64 {
		must(0, nextLap.Submit(s.client, "a", 0))
		s.until("/v1/workflows/lap/a/steps", fmt.Sprintf(`"input":%d`, n))
		return s.presentRun("lap/a").Run
	}
	must(laps.Submit(s.client, "a", 0))
	first := pass(1)
	pass(2)
	s.request("POST", fmt.Sprint("workflows/lap/a/pause?run=", first), "", "").hasStatus(http.StatusAccepted)

	question := s.post("/ui/ask?do=terminate", url.Values{"target": {"lap/a"}})
	s.request("POST", "workflows/lap/a/restart?force=true", "10", "").hasStatus(http.StatusAccepted)
	restarted := pass(11)
	pass(12)
	question.confirm("").has("this run of lap/a was replaced by a later one")
	s.request("POST", fmt.Sprint("workflows/lap/a/terminate?run=", first), "", "").hasStatus(http.StatusConflict).has("was replaced")
	s.request("POST", fmt.Sprint("workflows/lap/a/terminate?run=", restarted), "", "").hasStatus(http.StatusAccepted)
}

func TestRepeatOfARequestWithAPreconditionGetsItsFirstAnswer(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	s.errand("a", "waits for the signal agree")
	terminate := fmt.Sprint("workflows/errand/a/terminate?run=", s.presentRun("errand/a").Run)
	s.request("POST", terminate, "", "once").hasStatus(http.StatusAccepted)
	s.request("POST", "workflows/errand/a/restart?force=true", "", "").hasStatus(http.StatusAccepted)

	s.request("POST", terminate, "", "once").hasStatus(http.StatusAccepted)
	s.request("POST", terminate, "", "again").hasStatus(http.StatusConflict)
	s.open("/v1/workflows/errand/a").has(`"status":"running"`)
}

func TestSelectionSparesARowThatTakesThePlaceOfAnother(t *testing.T) {
	t.Parallel()
	for _, action := range []string{"terminate", "cancel", "resume", "erase", "restart"} {
		s := serve(t, withErrands(1))
		for _, id := range []string{"stays", "leaves", "joins", "replaced"} {
			s.errand(id, "waits for the signal agree")
			s.request("POST", "workflows/errand/"+id+"/pause", "", "")
		}
		s.request("POST", "workflows/errand/joins/resume", "", "")
		path := "bulk/workflows/" + action + "?is=paused&until=0s"
		if action == "restart" {
			path += "&force=true"
		}
		var dry answer.Bulk
		must(0, json.Unmarshal([]byte(s.request("POST", path+"&dry_run=true&select=true", "", "").has(`"count":3`).html), &dry))

		for _, change := range []string{"leaves/resume", "joins/pause", "replaced/restart?force=true", "replaced/pause"} {
			s.request("POST", "workflows/errand/"+change, "", "").hasStatus(http.StatusAccepted)
		}
		s.request("POST", path, `{"selection":"`+dry.Selection.Token+`"}`, "").has(`"matched":1,"done":1`).
			has(`"changed":2,"changed_rows":[{"kind":"errand","key":"leaves"},{"kind":"errand","key":"replaced"}]`)
		for _, id := range []string{"joins", "replaced"} {
			if w := s.presentRun("errand/" + id); !w.Paused || w.Cancelling || !w.EndedAt.IsZero() {
				t.Errorf("%s has changed a run that its dry run has not counted: %+v", action, w)
			}
		}
	}
}

func TestMalformedPreconditionIsRefused(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	run := s.errand("a", "waits for the signal agree")
	const all = "POST bulk/workflows/terminate?until=0s"
	for _, c := range []struct{ request, body, want string }{
		{all, `{"selection":""}`, "takes no body but"},
		{all, `{"selection":"rows-","name":"errand"}`, "takes no body but"},
		{all, `{"dry_run":true}`, "takes no body but"},
		{all, `{"selection":"rows-AAAA"}`, "want the token"},
		{all + "&select=true", "", "option of a dry run"},
		{"POST workflows/errand/a/terminate?run=0", "", "want a number from 1"},
		{"POST workflows/errand/a/signals/agree?run=1&delay=1h", "true", "may reach a later run"},
		{"DELETE entities/till/a?version=last", "", "want a number from 1"},
		{"POST parked/jammed/a/skip?parked_since=1h", "", "want the time from the list"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		s.request(method, path, c.body, "").hasStatus(http.StatusBadRequest).has(c.want)
	}
	s.request("POST", strings.TrimPrefix(all, "POST "), `{"selection":"rows-"}`, "").has(`"matched":0`)
	s.post("/ui/do", must(url.ParseQuery("do=terminate.shown&target=errand/a&once=1"))).has("is damaged")
	s.open(run.address).has("waits for the signal agree")
}

func TestSignalStartsARunOnlyIfItsQuestionHasSaidSo(t *testing.T) {
	t.Parallel()
	rounds := holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("round")
	ring := holdfast.NewSignal[int](rounds, "ring", holdfast.StartsRun())
	s := serve(t, func(c *server.Config) {
		c.App = holdfast.NewApp("shop", c.App, rounds.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
			_, err := ring.Receive(ctx).Await(ctx)
			return holdfast.None, err
		}))
	})
	ask := func() *view {
		return s.post("/ui/ask?do=signal", url.Values{"target": {"round/a"}, "handler": {"ring"}, "in.input": {"2"}})
	}
	must(rounds.Submit(s.client, "a", holdfast.None))
	s.until("/v1/workflows/round/a", `"status":"running"`)
	question := ask().has("running")
	must(0, ring.Submit(s.client, "a", 1))
	s.until("/v1/workflows/round/a", `"status":"completed"`)

	question.confirm("").has("has ended")
	ask().has("starts another run").confirm("").has("Sent ring")
	s.until("/v1/workflows/round/a/steps", `"run_count":2`)
}
