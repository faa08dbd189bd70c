//go:build integration

package server

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/connect/erasure"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: no error text, and no copy in one of the server's own entities, outlives an erasure. Method: as in
// erase_marker_test.go, with a marker in everything that fails or waits, while another customer's work stays open.

type parcel struct {
	To   string `json:"to"`
	Text string `json:"text"`
}

var (
	lockers      = holdfast.NewEntity[string]("locker")
	refuseParcel = holdfast.NewUpdate[parcel, bool](lockers, "refuse")
	keepParcel   = holdfast.NewUpdate[parcel, bool](lockers, "keep")
	lockerView   = holdfast.NewView[string, string]("lockers")
	courier      = holdfast.NewWorkflow[parcel, bool]("courier") // its id decides what it does
	_            = holdfast.NewSignal[parcel](courier, "note")
	carryParcel  = holdfast.NewActivity[parcel, bool]("carry")
)

func lockerApp() *holdfast.App {
	return holdfast.NewApp("lockers",
		refuseParcel.Handle(func(_ *holdfast.UpdateContext[string], p parcel) (bool, error) { return false, errors.New(p.Text) }),
		keepParcel.Handle(func(ctx *holdfast.UpdateContext[string], p parcel) (bool, error) {
			ctx.State = p.Text
			return true, nil
		}),
		holdfast.IndexRuns(courier, lockerView, 1, func(run holdfast.RunInfo, p parcel, _ *holdfast.Rows[string, string]) {
			if run.ID == "retrying" {
				panic(p.Text)
			}
		}),
		carryParcel.Handle(func(_ context.Context, p parcel) (bool, error) { return false, errors.New(p.Text) }),
		courier.Handle(func(ctx *holdfast.WorkflowContext, p parcel) (bool, error) {
			switch ctx.ID() {
			case "parked":
				panic(p.Text)
			case "retrying":
				return carryParcel.Call(ctx, p)
			}
			return false, errors.New(p.Text)
		}))
}

// postParcel delivers a parcel to a webhook. The text is JSON.
func (r *runningServer) postParcel(hook, to, text string) {
	r.t.Helper()
	body := fmt.Sprintf(`{"id":%q,"to":%q,"text":%s}`, rand.Text(), to, text)
	at, mac := time.Now().Unix(), hmac.New(sha256.New, []byte("secret"))
	fmt.Fprintf(mac, "%d.%s", at, body)
	request, w := httptest.NewRequestWithContext(r.t.Context(), "POST", "/v1/hooks/"+hook, strings.NewReader(body)), httptest.NewRecorder()
	request.Header.Set("Stripe-Signature", fmt.Sprintf("t=%d,v1=%x", at, mac.Sum(nil)))
	if livetest.Direct(r.Handler()).ServeHTTP(w, request); w.Code >= http.StatusMultipleChoices {
		r.t.Fatalf("hook %s: got %d %s", hook, w.Code, w.Body)
	}
}

// parcelSources has the target of each source, whose webhook has its name.
var parcelSources = map[string]string{"refusing": "entity/locker/refuse", "paused": "entity/locker/keep", "noting": "signal/courier/note", "telling": "topic/parcels"}

// writeSources gives the marked customer and another one a dead letter, a body that waits, and an open signal.
func (m *marking) writeSources(s *runningServer) {
	ctx := s.t.Context()
	for name, to := range parcelSources {
		if err := s.sources().SetSource(ctx, name, connect.SourceRule{From: "hook/" + name, To: to, Key: "data.to"}); err != nil {
			m.fatalf("set source %s: %v", name, err)
		}
	}
	s.says("POST", "/v1/sources/paused/pause", "", http.StatusOK, "")
	s.says("POST", "/v1/sources/telling/pause", "", http.StatusOK, "")
	for name := range parcelSources {
		s.postParcel(name, "ada", `"`+m.marker+`"`)
		s.postParcel(name, "bob", `"of bob"`)
	}
	s.postParcel("noting", "ada", `["`+m.marker+`"]`) // no parcel, so a dead letter at once
	s.answerWith("sources/refusing", `"dead_letters":2`)
}

func checkErasureOfCopies(t *testing.T, schema *database.Schema, configs []Config) {
	var servers []*runningServer
	for _, c := range configs {
		c.App = lockerApp()
		for name := range parcelSources {
			c.Hooks = append(c.Hooks, name+"=stripe:"+hookFile(t, "secret"))
		}
		servers = append(servers, startServer(t, c))
	}
	for _, s := range servers {
		s.waitReady()
	}
	s := servers[0]
	m := marking{marker: rand.Text(), c: s.Client().With(t.Context()), fatalf: t.Fatalf}
	marked := parcel{Text: m.marker}
	m.writeSources(s)
	m.want(nil, errorOnly(courier.Submit(m.c, "parked", marked)), errorOnly(courier.Submit(m.c, "retrying", marked)))
	put := func(text string) string {
		r := httptest.NewRequestWithContext(t.Context(), "PUT", "/v1/schedules/courier/daily", strings.NewReader(`{"every":"1000h","overlap":"wait","input":{"text":"`+text+`"}}`))
		r.Host = s.Addr()
		r.Header.Set("Idempotency-Key", fmt.Sprint(len(text)))
		w := httptest.NewRecorder()
		livetest.Direct(s.Handler()).ServeHTTP(w, r)
		return w.Body.String()
	}
	put(m.marker)
	s.says("POST", "/v1/schedules/courier/daily/run", "", http.StatusOK, "")
	s.answerWith("schedules", m.marker) // the list has the last error, and no input
	put("nothing personal")
	for _, path := range []string{"schedules", "parked", "workflows/courier/retrying/steps", "overview", "views/lockers"} {
		s.answerWith(path, m.marker)
	}

	var left []holdfast.Leftover
	m.want(nil, lockers.Erase(m.c, "ada"), errorOnly(holdfast.NewTopic[parcel]("parcels").Erase(m.c, "ada")), courier.Erase(m.c, "ada", holdfast.ReportLeftovers(&left)))
	s.says("POST", "/v1/bulk/workflows/erase?until=0s&find="+m.marker, "", http.StatusOK, `"done":3,"failed":0,"failures":[],"left":[{"type":"schedule","kind":"courier","key":"daily"`)
	for path := range strings.FieldsSeq(`schedules schedules/courier/daily parked timers waiting dead-letters locks views views/lockers
		sources sources/refusing sources/paused sources/noting workflows overview`) {
		if status, text := s.ask("GET", "/v1/"+path, ""); status != http.StatusOK || strings.Contains(text, m.marker) {
			t.Errorf("%s: got %d %s, want no marker", path, status, text)
		}
	}
	s.compactAll("")
	if places := placesWith(t, m.marker, schema, configs...); len(places)+len(left) > 0 {
		t.Errorf("the marker is in %q, and the erasure has left %v", places, left)
	}

	s.answerWith("sources/refusing", `"dead_letters":1`)
	s.answerWith("waiting", "of bob")
	s.answerWith("sources/telling", `"open":1`)
	s.says("POST", "/v1/sources/paused/resume", "", http.StatusOK, "")
	s.answerWith("entities/locker/bob", "of bob")
	livetest.Eventually(t, "only the signal for bob is open", func() bool {
		all, err := s.sources().Source(t.Context(), "noting")
		return err == nil && all.Open == 1 && all.DeadLetters == 0
	})
	s.says("GET", "/v1/entities/locker/ada", "", http.StatusNotFound, "")
	endAll(t, servers...)
}

func TestErasedMarkerIsInNoErrorScheduleOrSource(t *testing.T) {
	t.Parallel()
	onEachStorage(t, checkErasureOfCopies)
}

func TestErasureJudgesTheRecordsOfASourceByTheRuleThatSentThem(t *testing.T) {
	config := memoryConfig(t)
	config.App, config.Hooks = lockerApp(), []string{"in=stripe:" + hookFile(t, "secret")}
	s := startServer(t, config).waitReady()
	set := func(to, key string) {
		if err := s.sources().SetSource(t.Context(), "in", connect.SourceRule{From: "hook/in", To: to, Key: key}); err != nil {
			t.Fatal(err)
		}
	}
	erase := func(target, want string) {
		t.Helper()
		s.says("POST", "/v1/erase/"+target, "", http.StatusOK, want)
	}
	set("entity/locker/refuse", "data.absent")
	s.postParcel("in", "cy", `"without a key"`)
	set("entity/locker/refuse", "data.to")
	s.postParcel("in", "ada", `"refused"`)
	s.answerWith("sources/in", `"dead_letters":2`)
	set("signal/courier/note", "data.to")
	s.postParcel("in", "bob", `"open"`)
	s.answerWith("waiting", `"bob"`)
	erase("courier/ada", `"found":false,"children":0,"left":[{"type":"source"`)
	erase("courier/cy", `"source_records":1}`)
	set("entity/locker/keep", "data.text")
	erase("locker/open", `"found":false,"children":0}`)
	// A whole erasure would also count the record by its signal.
	if got, err := erasure.Erase(t.Context(), s.gate.Do, map[string][]string{"courier": {"bob"}}); err != nil || got.Records != 1 {
		t.Errorf("the open record of the earlier rule: got %+v, %v, want one record", got, err)
	}
	set("topic/parcels", "data.to")
	if _, err := holdfast.NewTopic[parcel]("parcels").Erase(s.Client().With(t.Context()), "ada"); err == nil || !strings.Contains(err.Error(), "earlier rule") {
		t.Errorf("got %v, want an error that names the dead letter", err)
	}
	erase("locker/ada", `"source_records":1}`)
	s.answerWith("sources/in", `"dead_letters":0`)
	endAll(t, s)
}
