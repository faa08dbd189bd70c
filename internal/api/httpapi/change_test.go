package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// Goal: no part of a request that changes something is ignored. Method: walk all such routes of the router, so that
// a new one cannot be missed, and record what each variant of a request asks of the fakes.

// changingRoutes calls a function with each route that is no read, and a path that leads to it.
func changingRoutes(t *testing.T, visit func(e *endpoint, path string)) {
	t.Helper()
	count := 0
	for _, paths := range routes() {
		for _, m := range paths {
			for _, e := range m.endpoints {
				if e.row.Method == http.MethodGet || e.row.Method == http.MethodHead || e.serve == nil || e.label == RouteHook { // the query of a webhook is its sender's
					continue
				}
				path, _ := e.documentedPath()
				visit(e, samplePath(path))
				count++
			}
		}
	}
	if count < 90 {
		t.Errorf("found only %d routes", count)
	}
}

func TestChangeWithAPartThatItDoesNotTakeIsRefusedBeforeAnythingChanges(t *testing.T) {
	changingRoutes(t, func(e *endpoint, path string) {
		refused := func(query, body string) {
			if p := probeSample(e.row.Method, path, query, body); p.Code != http.StatusBadRequest || len(p.parts.calls()) > 0 {
				t.Errorf("%s with ?%s and the body %q: got %v, want 400 and no request", e.row, query, body, p)
			}
		}
		refused("tenant=a", "")
		refused("a;b", "")
		refused("dry_run=", "")
		if !slices.Contains(e.known, "dry_run") {
			refused("dry_run=true", "")
		}
		for _, name := range e.known {
			refused(name+"=1&"+name+"=2", "")
		}
		if takesNoInput(e) {
			refused("", `{"dry_run":true}`)
			refused("", "dry_run=true")
			refused("", strings.Repeat(" ", 2000)+"1")
		}
	})
}

// takesNoInput reports whether a route takes no body, or only the selection of a bulk action.
func takesNoInput(e *endpoint) bool { return e.body == nil || slices.Contains(e.known, "select") }

func TestChangeAcceptsAnEmptyBody(t *testing.T) {
	changingRoutes(t, func(e *endpoint, path string) {
		if !takesNoInput(e) {
			return
		}
		want := probeSample(e.row.Method, path, "", "").String()
		for _, body := range []string{"{}", " { }\n", "null", "\n"} {
			if got := probeSample(e.row.Method, path, "", body).String(); got != want {
				t.Errorf("%s with the body %q: got %s, want %s", e.row, body, got, want)
			}
		}
	})
}

// parameterSamples have valid values, other than those of samples. The default is true.
var parameterSamples = map[string]string{
	"name": "order", "kind": "cart", "is": "failed", "for": "lock", "since": "2h", "until": "1h", "at": "2027-01-01T00:00:00Z",
	"cause": "0123456789abcdef", "from": "2", "run": "2", "to": "3", "delay": "1h", "wait": "1h", "on_conflict": "reject", "completed_children": "keep",
	"parked_since": "2027-01-01T00:00:00Z", "version": "2", "event": "2", "last": "2",
}

func TestEachParameterOfAChangeHasAnEffect(t *testing.T) {
	row := msg.Row{Place: msg.Place{Ref: msg.Ref{Kind: "order", Key: "1"}, Name: "1"}, Detail: &msg.Detail{Workflow: &msg.Workflow{}}}
	effect := func(p probed) string {
		texts := []string{fmt.Sprint(p.Code, crossing.OutcomeIn(p.Header()), p.Body, p.parts.changes)}
		for _, r := range p.parts.asked() {
			survey := cmp.Or(r.Survey, new(msg.Survey))
			r.Survey = nil
			texts = append(texts, fmt.Sprint(r, *survey))
		}
		return strings.Join(texts, "")
	}
	changingRoutes(t, func(e *endpoint, path string) {
		plain := probeSample(e.row.Method, path, "", "", row)
		if strings.HasPrefix(path, "/v1/backups/") || plain.Code == http.StatusNotFound { // the fakes lack the object
			return
		}
		for _, name := range e.known {
			p := probeSample(e.row.Method, path, name+"="+cmp.Or(parameterSamples[name], "true"), "", row)
			if effect(p) == effect(plain) {
				t.Errorf("%s: ?%s has no effect: %v", e.row, name, p)
			}
		}
	})
}

func TestStreamResumesAtTheLastEventOfAPolyfill(t *testing.T) {
	for target, want := range map[string]string{
		"/v1/feeds/news/k?watch&after=1&lastEventId=7": `"7"`,
		"/v1/feeds/news/k?watch&after=1&lastEventId=":  `"1"`,
	} {
		if asked := probe("GET", target, "").parts.asked(); len(asked) == 0 || !strings.Contains(string(asked[0].Payload.Body), want) {
			t.Errorf("%s: got %v, want a read after %s", target, asked[:min(1, len(asked))], want)
		}
	}
	for _, path := range []string{"entities/cart/k", "workflows/order/1", "workflows/order/1/progress"} {
		if asked := probe("GET", "/v1/"+path+"?watch&version=1&lastEventId=7", "").parts.asked(); len(asked) == 0 || asked[0].Version != 7 {
			t.Errorf("%s: got %v, want a watch after version 7", path, asked[:min(1, len(asked))])
		}
	}
}
