package scenarios

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/frames"
)

// asking is the shop with two other handlers. Mail/bytes returns what getOutput says about the id in its input,
// and Mail/fail calls Mail/nap.
type asking struct{ *shop }

func (a asking) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path != "/invoke/Mail/bytes" && r.URL.Path != "/invoke/Mail/fail" {
		return a.shop.RoundTrip(r)
	}
	body, _ := io.ReadAll(r.Body)
	replay, _ := frames.Split(body)
	var m frames.Message
	list := []frames.Frame{{Type: frames.TypeSuspension}}
	switch last := replay[len(replay)-1]; {
	case last.Type == frames.TypeGetOutput.Completion():
		said := cmp.Or(textAt(last.Body, 5, 1), textAt(last.Body, 6, 2), "not ended")
		list = []frames.Frame{{Type: frames.TypeOutput, Body: m.Bytes(14, m.Text(1, strconv.Quote(said)))}, {Type: frames.TypeEnd}}
	case len(replay) > 2:
	case r.URL.Path == "/invoke/Mail/bytes":
		list = []frames.Frame{{Type: frames.TypeGetOutput, Body: m.Text(1, strings.Trim(textAt(last.Body, 14, 1), `"`)).Number(11, 1)}, list[0]}
	default:
		list = []frames.Frame{{Type: frames.TypeCall, Body: m.Text(1, "Mail").Text(2, "nap").Number(10, 1).Number(11, 2)}, list[0]}
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	w.Body = bytes.NewBuffer(frames.Append(nil, list...))
	return w.Result(), nil
}

func inAskingSite(t *testing.T, test func(*site)) {
	inSite(t, nil, func(s *site) {
		s.config.Services.Transport = asking{&s.shop}
		s.crash()
		test(s)
	})
}

const napQueue = "/v1/queues/service:Mail:nap"

// holdNaps lets the naps that have begun wake up behind one that holds the only permit.
func (s *site) holdNaps() {
	s.t.Helper()
	time.Sleep(napTime / 2)
	s.want("PATCH "+napQueue+` {"concurrency":1}`, `^200 `)
	s.invoke("Mail/nap", "1")
	time.Sleep(napTime/2 + time.Second)
	s.want("GET "+napQueue, `"running":1,"waiting":1`)
}

// invoke starts an invocation by a schedule, lets two seconds pass, and returns its id.
func (s *site) invoke(handler, input string) string {
	s.t.Helper()
	name := handler[strings.LastIndex(handler, "/")+1:]
	list := "GET /v1/workflows?name=invocation&attribute=handler=" + name // a callee starts at the same moment
	earlier := s.send(list)
	at := time.Now().Add(time.Second).UTC().Format(time.RFC3339)
	s.want("PUT "+schedulePath("service/"+handler)+` {"at":"`+at+`","overlap":"allow","input":`+input+`}`, `^200 `)
	time.Sleep(2 * time.Second)
	for _, id := range regexp.MustCompile(`inv_\w+`).FindAllString(s.send(list), -1) {
		if !strings.Contains(earlier, id) {
			return id
		}
	}
	s.t.Fatalf("no invocation of %s has begun", handler)
	return ""
}

func (s *site) wantRun(id, pattern string) {
	s.t.Helper()
	s.want("GET /v1/workflows/invocation/"+id, pattern)
}

func TestOutputOfAnInvocationThatWaitsForAPermitIsNotReady(t *testing.T) {
	inAskingSite(t, func(s *site) {
		begun := s.invoke("Mail/nap", "1")
		s.holdNaps()
		ids := []string{begun, s.invoke("Mail/nap", "1")}
		for _, id := range ids {
			s.wantRun(s.invoke("Mail/bytes", `"`+id+`"`), `"result":"not ended"`)
		}
		time.Sleep(3 * napTime)
		for _, id := range ids {
			s.wantRun(s.invoke("Mail/bytes", `"`+id+`"`), `"result":"null"`)
		}
	})
}

func TestKillOfItsCallerEndsAnInvocationThatWaitsForAPermit(t *testing.T) {
	inAskingSite(t, func(s *site) {
		caller := s.invoke("Mail/fail", "1")
		s.holdNaps()
		s.want("PATCH /invocations/"+caller+"/kill", `^200 `)
		time.Sleep(time.Second)
		s.want("GET "+napQueue, `"running":1,"waiting":0`)
		s.wantRun(s.shop.seen()[0].id, `"status":"cancelled"`)
	})
}

func TestCancelledInvocationKeepsItsPlaceAndCompensatesUnderAPermit(t *testing.T) {
	inAskingSite(t, func(s *site) {
		id := s.invoke("Mail/nap", "1")
		s.holdNaps()
		s.invoke("Mail/nap", "1")
		s.want("PATCH /invocations/"+id+"/cancel", `^20`)
		time.Sleep(time.Second)
		s.want("GET /v1/workflows/invocation/"+id+"/history", `"cancel`)
		s.crash()
		time.Sleep(time.Second)
		s.wantRun(id, `"position":1,`)
		time.Sleep(napTime / 2)
		s.wantRun(id, `"error":.*"message":"cancelled"`)
		s.want("GET "+napQueue, `"running":1,"waiting":0`)
	})
}
