package httpapi

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/redact"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Goal: a prefix and the limit cancel allow their requests and no others. Method: a Guard in front of
// a Handler with a fake Door.

var shopDescription = program.Description{
	Kinds: []msg.Kind{
		{Name: "cart", Handlers: []msg.Handler{{Name: "add", Mode: msg.ModeUpdate}}},
		{Name: "order", Form: msg.FormWorkflow, Handlers: []msg.Handler{
			{Name: msg.HandlerRun, Mode: msg.ModeWorkflow}, {Name: "approve", Mode: msg.ModeSignal}, {Name: "progress", Mode: msg.ModeQuery}}},
		{Name: "trip", Form: msg.FormWorkflow, Handlers: []msg.Handler{{Name: msg.HandlerRun, Mode: msg.ModeWorkflow}, {Name: "cancel", Mode: msg.ModeSignal}}},
	},
	Events: []program.Event{{Event: msg.Event{Name: "merge"}, Touches: func(p msg.Payload) (refs []msg.Ref, _ *msg.Error) {
		for key := range strings.FieldsSeq(strings.Trim(string(p.Body), `"`)) {
			refs = append(refs, msg.Ref{Kind: "cart", Key: key})
		}
		return refs, nil
	}}},
}

// loggedIn returns a function that sends requests with a grant. A nil next is the Handler itself.
func loggedIn(t *testing.T, h *Handler, next http.Handler, grant access.Grant) func(line, body string) *httptest.ResponseRecorder {
	t.Helper()
	file := filepath.Join(t.TempDir(), "tokens")
	token, err := access.AddToken(file, access.Entry{Name: "ada", Grant: grant})
	if err != nil {
		t.Fatal(err)
	}
	open := h.Port(h)
	if next != nil {
		open.Serve = func(w http.ResponseWriter, r *http.Request, _ Parsed) { next.ServeHTTP(w, r) }
	}
	port := open.Behind(access.New(access.Config{Tokens: file}, slog.New(slog.DiscardHandler)))
	return func(line, body string) *httptest.ResponseRecorder {
		method, path, _ := strings.Cut(line, " ")
		r := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+token)
		return record(port, r)
	}
}

// redactedDoor is a Door as a server passes it.
type redactedDoor struct{ *redact.Door }

func (redactedDoor) Ready() error { return nil }

func redactedHandler(d *fakeDoor) *Handler {
	return New(Config{Door: redactedDoor{redact.New(redact.Config{Door: d, Logger: slog.New(slog.DiscardHandler)})}})
}

var admitted = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})

func TestEveryPathKeepsToAPrefixOrIsRefused(t *testing.T) {
	send := loggedIn(t, handlerOf(&fakeDoor{description: shopDescription}), admitted, access.Grant{Role: access.Operate, Prefix: "acme/"})
	var document openAPIDocument
	if err := json.Unmarshal(OpenAPI(shopDescription, ""), &document); err != nil || len(document.Paths) < 50 {
		t.Fatal(len(document.Paths), err)
	}
	withoutKeys := []string{"/healthz", "/readyz", "/v1/whoami"}
	namesKey, placeholder := regexp.MustCompile(`^/v1/(promises|(entities|workflows|parked|locks|waiting|erase|feeds)/[^/]+)/{`), regexp.MustCompile(`{\w+}`)
	for path, methods := range document.Paths {
		delete(methods, "parameters")
		for method := range methods {
			for key, own := range map[string]bool{"acme%2F1": true, "acme": false, "globex%2Facme%2F1": false} {
				if strings.HasPrefix(path, "/v1/promises/") {
					key = msg.PromiseID{Target: msg.Ref{Kind: "order", Key: strings.ReplaceAll(key, "%2F", "/")}, Run: 1, Step: 1}.String()
				}
				want := slices.Contains(withoutKeys, path) || strings.HasPrefix(path, "/v1/events/") || // the next test has events
					strings.HasPrefix(path, "/v1/await/") || // package server tests the ids in its body
					own && namesKey.MatchString(path) && !strings.HasSuffix(path, "/_details")
				line := strings.ToUpper(method) + " " + placeholder.ReplaceAllString(path, key)
				if got := send(line, "").Code; (got != http.StatusForbidden) != want {
					t.Errorf("%s: got %d, want allowed=%v: correct the need of its route", line, got, want)
				}
			}
		}
	}
	for line, want := range map[string]int{
		"GET /v1/entities/cart?prefix=acme/":          200,
		"GET /v1/entities/cart?prefix=acme/a":         200,
		"GET /v1/entities/cart?prefix=acme":           403,
		"GET /v1/entities/cart?prefix=acme/&prefix=b": 403,
		"GET /v1/workflows/order?prefix=acme/":        403,
		"GET /v1/workflows?name=order&prefix=acme/":   403,
		"GET /v1/entities/cart/b?watch&prefix=acme/":  403,
		"POST /v1/workflows/order":                    403,
		"POST /v1/workflows/order/":                   403,
		"GET /v1/session":                             403,
		"GET /metrics":                                403,
	} {
		if got := send(line, "").Code; got != want {
			t.Errorf("%s: got %d, want %d", line, got, want)
		}
	}
}

func TestEventNeedsThePrefixInAllItsKeys(t *testing.T) {
	for keys, want := range map[string]int{`"acme/1 acme/2"`: 1, `"acme/1 globex/2"`: 0, `""`: 0} {
		for _, path := range []string{"/v1/events/merge", "/v1/events/merge/send"} {
			d := &fakeDoor{description: shopDescription}
			got := loggedIn(t, redactedHandler(d), nil, access.Grant{Role: access.Call, Prefix: "acme/"})("POST "+path, keys)
			if len(d.asked()) != want || (got.Code == http.StatusForbidden) != (want == 0) {
				t.Errorf("%s %s: got %d and %d requests, want %d requests", path, keys, got.Code, len(d.asked()), want)
			}
		}
	}
}

func TestPrefixHidesOtherHoldersOfALock(t *testing.T) {
	holder := func(id string) msg.LockHolder {
		return msg.LockHolder{Holder: msg.Holder{Workflow: msg.Ref{Kind: "order", Key: id}}}
	}
	h := redactedHandler(&fakeDoor{reply: msg.Reply{Pending: []msg.Pending{{Holders: []msg.LockHolder{holder("globex/1"), holder("acme/2")}}}}})
	var got []msg.LockHolder
	ask := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		got = h.door.Do(r.Context(), &msg.Request{Operation: msg.OperationPending}).Pending[0].Holders
	})
	loggedIn(t, h, ask, access.Grant{Role: access.Call, Prefix: "acme/"})("GET /v1/workflows/order/acme%2F1", "")
	if len(got) != 1 || got[0].Holder.Workflow.Key != "acme/2" {
		t.Errorf("got %v, want only acme/2", got)
	}
}

func TestLimitNamesAnActionUnlessASignalHasItsName(t *testing.T) {
	for _, c := range []struct {
		role         access.Role
		only, action string
		want         int
	}{
		{access.Call, "order/cancel", "order/1/cancel", 200},
		{access.Call, "order/cancel", "order/1/terminate", 403},
		{access.Call, "order/terminate", "order/1/terminate", 403},
		{access.Call, "order", "order/1/cancel", 403},
		{access.Call, "order/cancel", "other/1/cancel", 403},
		{access.Call, "trip/cancel", "trip/1/cancel", 403},
		{access.Call, "trip/cancel", "trip/1/signals/cancel", 200},
		{access.Operate, "order/cancel", "order/1/cancel", 200},
		{access.Operate, "order/cancel", "order/1/restart", 403},
		{access.Operate, "order/pause", "order/1/pause", 200},
		{access.Operate, "trip", "trip/1/cancel", 200},
	} {
		send := loggedIn(t, handlerOf(&fakeDoor{description: shopDescription}), admitted, access.Grant{Role: c.role, Only: []string{c.only}})
		if got := send("POST /v1/workflows/"+c.action, "").Code; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
