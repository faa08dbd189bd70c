package httpapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// TestErrorsHaveTheStatusOfTheirCode checks the status and body of Holdfast's own
// errors and of handlers' errors.
func TestErrorsHaveTheStatusOfTheirCode(t *testing.T) {
	for _, c := range []struct {
		err    msg.Error
		status int
		body   string
	}{
		{msg.Error{Code: "invalid_argument", Class: msg.ClassInvalidArgument, Message: `no "x"`}, 400, `{"error":{"code":"invalid_argument","message":"no \"x\""}}`},
		{msg.Error{Code: "not_found", Class: msg.ClassNotFound}, 404, `{"error":{"code":"not_found","message":""}}`},
		{msg.Error{Code: "conflict", Class: msg.ClassConflict}, 409, `{"error":{"code":"conflict","message":""}}`},
		{msg.Error{Code: "payload_too_large", Class: msg.ClassInvalidArgument}, 413, `{"error":{"code":"payload_too_large","message":""}}`},
		{msg.Error{Code: "unprocessable", Class: msg.ClassInvalidArgument}, 422, `{"error":{"code":"unprocessable","message":""}}`},
		{msg.Error{Code: "failed"}, 500, `{"error":{"code":"failed","message":""}}`},
		{msg.Error{Code: "panic"}, 500, `{"error":{"code":"panic","message":""}}`},
		{msg.Error{Code: "quarantined"}, 500, `{"error":{"code":"quarantined","message":""}}`},
		{msg.Error{Code: "denied", Class: msg.ClassDenied}, 403, `{"error":{"code":"denied","message":""}}`},
		{msg.Error{Code: "cancelled", Class: msg.ClassConflict}, 409, `{"error":{"code":"cancelled","message":""}}`},
		{msg.Error{Code: "resource_exhausted", Class: msg.ClassExhausted}, 429, `{"error":{"code":"resource_exhausted","message":""}}`},
		{msg.Error{Code: "deadline_exceeded", Class: msg.ClassUnavailable}, 504, `{"error":{"code":"deadline_exceeded","message":""}}`},
		{msg.Error{Code: "unavailable", Class: msg.ClassUnavailable}, 503, `{"error":{"code":"unavailable","message":""}}`},

		{msg.Error{Code: "broke", Class: msg.ClassFailed}, 500, `{"error":{"code":"broke","message":""}}`},
		{msg.Error{Code: "bad", Class: msg.ClassInvalidArgument}, 400, `{"error":{"code":"bad","message":""}}`},
		{msg.Error{Code: "gone", Class: msg.ClassNotFound}, 404, `{"error":{"code":"gone","message":""}}`},
		{msg.Error{Code: "insufficient_funds", Class: msg.ClassConflict, Message: "balance is 5", Detail: []byte(`{"balance":5}`)}, 409,
			`{"error":{"code":"insufficient_funds","message":"balance is 5","detail":{"balance":5}}}`},
		{msg.Error{Code: "no", Class: msg.ClassDenied, Detail: []byte("\xff")}, 403, `{"error":{"code":"no","message":"","detail_base64":"/w=="}}`},
		{msg.Error{Code: "busy", Class: msg.ClassExhausted}, 429, `{"error":{"code":"busy","message":""}}`},
		{msg.Error{Code: "later", Class: msg.ClassUnavailable}, 503, `{"error":{"code":"later","message":""}}`},
		{msg.Error{Code: "odd", Class: 99}, 500, `{"error":{"code":"odd","message":""}}`},
	} {
		w := exchange(&fakeDoor{reply: msg.Reply{Err: &c.err}}, "POST", "/v1/entities/account/alice/deposit", "1")
		if w.Code != c.status || w.Body.String() != c.body {
			t.Errorf("%s: got %d %s, want %d %s", c.err.Code, w.Code, w.Body, c.status, c.body)
		}
		if retryable := c.status == 429 || c.status == 503; (w.Header().Get("Retry-After") != "") != retryable {
			t.Errorf("%s: got Retry-After %q with status %d", c.err.Code, w.Header().Get("Retry-After"), c.status)
		}
	}
}

func TestEveryRouteReturnsTheErrorsOfTheDoor(t *testing.T) {
	refusal := msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "shutting down")}
	for _, route := range []string{
		"POST /v1/entities/a/b/c", "POST /v1/entities/a/b/c?peek=true", "POST /v1/entities/a/b/c/send", "GET /v1/entities/a/b",
		"HEAD /v1/entities/a/b", "DELETE /v1/entities/a/b", "GET /v1/entities/a", "GET /v1/entities/a/b/reminders",
		"GET /v1/invocations/" + anIDText, "GET /v1/parked", "POST /v1/parked/a/b/skip", "GET /v1/dead-letters",
		"POST /v1/dead-letters/" + anIDText + "/redeliver", "DELETE /v1/dead-letters/" + anIDText,
		"POST /v1/workflows/a/b", "POST /v1/workflows/a", "POST /v1/workflows/a/b?wait=1s", "GET /v1/workflows/a/b", "GET /v1/workflows/a/b?wait=1s",
		"GET /v1/workflows/a/b/history", "GET /v1/workflows/a", "POST /v1/workflows/a/b/signals/c", "POST /v1/workflows/a/b/queries/c",
		"POST /v1/workflows/a/b/cancel", "POST /v1/workflows/a/b/restart", "POST /v1/promises/" + aPromiseText + "/resolve", "POST /v1/promises/" + aPromiseText + "/reject",
	} {
		method, path, _ := strings.Cut(route, " ")
		if w := exchange(&fakeDoor{reply: refusal}, method, path, ""); w.Code != http.StatusServiceUnavailable {
			t.Errorf("%s: got %d %s, want 503", route, w.Code, w.Body)
		}
	}
}

const startRoute = "POST /v1/workflows/transfer/7"

const callRoute, sendRoute = "POST /v1/entities/account/alice/deposit", "POST /v1/entities/account/alice/deposit/send"

// badRequests are refused without asking the Door.
var badRequests = []struct {
	name, route, body string
	header            []string
	says              string
}{
	{"empty key", "POST /v1/entities/account//deposit", "1", nil, "the key is empty"},
	{"empty key of an entity", "GET /v1/entities/account/", "", nil, "the key is empty"},
	{"dot key", "POST /v1/entities/account/./deposit", "1", nil, "meaning of their own in URLs"},
	{"dot dot key", "GET /v1/entities/account/..", "", nil, "meaning of their own in URLs"},
	{"escaped dot dot key", "POST /v1/entities/account/%2E%2e/deposit/send", "1", nil, "meaning of their own in URLs"},
	{"dot key of reminders", "GET /v1/entities/account/./reminders", "", nil, "meaning of their own in URLs"},
	{"dot key of a parked entity", "POST /v1/parked/account/../resume", "", nil, "meaning of their own in URLs"},
	{"overlong key", "POST /v1/entities/account/" + strings.Repeat("k", 1025) + "/deposit", "1", nil, "1025 bytes"},
	{"key that is not UTF-8", "POST /v1/entities/account/%ff/deposit", "1", nil, "is not UTF-8"},
	{"malformed body", callRoute, `{"a":1,}`, nil, "not valid JSON at offset 8"},
	{"incomplete body", callRoute, ` [1`, nil, "not valid JSON at offset 3"},
	{"body with two values", callRoute, `1 2`, nil, "not valid JSON at offset 3"},
	{"body that is not UTF-8", callRoute, "  \"a\xff\"", nil, "not valid UTF-8 at offset 4"},
	{"malformed body of a send", sendRoute, `x`, nil, "not valid JSON at offset 1"},
	{"negative delay", sendRoute + "?delay=-1s", "1", nil, "not below zero"},
	{"delay after the year 2200", sendRoute + "?delay=2000000h", "1", nil, "after the year 2200"},
	{"invalid delay", sendRoute + "?delay=soon", "1", nil, "want a duration"},
	{"delay that overflows a duration", sendRoute + "?delay=99999999999999999999h", "1", nil, "want a duration"},
	{"empty delay", sendRoute + "?delay=", "1", nil, "?delay= has no value"},
	{"two delays", sendRoute + "?delay=1s&delay=2s", "1", nil, "2 times"},
	{"delay and time", sendRoute + "?delay=1s&at=2030-01-01T00:00:00Z", "1", nil, "exclude each other"},
	{"invalid time", sendRoute + "?at=soon", "1", nil, "want a time"},
	{"time after the year 2200", sendRoute + "?at=9999-01-01T00:00:00Z", "1", nil, "after the year 2200"},
	{"misspelt parameter", sendRoute + "?dealy=1s", "1", nil, "takes only delay, at"},
	{"delay of a call", callRoute + "?delay=1s", "1", nil, "takes only peek"},
	{"peek that is neither true nor false", callRoute + "?peek=perhaps", "1", nil, "want true or false"},
	{"malformed query", callRoute + "?%zz", "1", nil, "the query is malformed"},
	{"deadline before the delay is over", sendRoute + "?delay=10s", "1", []string{"Request-Timeout", "5s"}, "before the end of the delay"},
	{"invalid timeout", callRoute, "1", []string{"Request-Timeout", "fast"}, "want a duration above zero"},
	{"timeout of zero", callRoute, "1", []string{"Request-Timeout", "0"}, "want a duration above zero"},
	{"negative timeout", callRoute, "1", []string{"Request-Timeout", "-2s"}, "want a duration above zero"},
	{"timeout after the year 2200", callRoute, "1", []string{"Request-Timeout", "2000000h"}, "after the year 2200"},
	{"empty idempotency key", callRoute, "1", []string{"Idempotency-Key", ""}, "want one"},
	{"overlong idempotency key", callRoute, "1", []string{"Idempotency-Key", strings.Repeat("k", 256)}, "256 bytes"},
	{"unprintable idempotency key", callRoute, "1", []string{"Idempotency-Key", "kü"}, "offset 1"},
	{"two idempotency keys", callRoute, "1", []string{"Idempotency-Key", "a", "Idempotency-Key", "b"}, "want one"},
	{"two identities", callRoute, "1", []string{"Idempotency-Key", "a", "Holdfast-Session", aSession}, "exclude each other"},
	{"short session", callRoute, "1", []string{"Holdfast-Session", "00-1"}, "32 hexadecimal digits"},
	{"session that is not hexadecimal", callRoute, "1", []string{"Holdfast-Session", strings.Repeat("g", 32) + "-1"}, "32 hexadecimal digits"},
	{"session of zeros", callRoute, "1", []string{"Holdfast-Session", strings.Repeat("0", 32) + "-1"}, "not all zero"},
	{"session number zero", callRoute, "1", []string{"Holdfast-Session", strings.Repeat("1", 32) + "-0"}, "a number from 1"},
	{"session without a number", callRoute, "1", []string{"Holdfast-Session", strings.Repeat("1", 32)}, "a number from 1"},
	{"limit of zero", "GET /v1/entities/account?limit=0", "", nil, "from 1 to 1000"},
	{"invalid limit", "GET /v1/entities/account?limit=all", "", nil, "from 1 to 1000"},
	{"partial that is neither true nor false", "GET /v1/overview", "", []string{"Holdfast-Partial", "yes"}, "want true or false"},
	{"parameter of an entity", "GET /v1/entities/account/alice?x=1", "", nil, "takes no parameters"},
	{"parameter of a list", "GET /v1/locks?page=1", "", nil, "takes only limit, after"},
	{"limit of a list", "GET /v1/dead-letters?limit=0", "", nil, "want a number from 1 to 1000"},
	{"cursor of another list", "GET /v1/parked?after=account/alice", "", nil, "want the next of the previous page"},
	{"incomplete holder", "POST /v1/locks/a/b/release?workflow=transfer", "", nil, "name a holder together"},
	{"run of a holder that is not a number", "POST /v1/locks/a/b/release?workflow=transfer&id=7&run=x", "", nil, "from the list of locks"},
	{"dot key of a lock", "POST /v1/locks/account/../release", "", nil, "meaning of their own in URLs"},
	{"parameter of an event", "POST /v1/events/moved?delay=1s", "", nil, "takes no parameters"},
	{"parameter of an operation", "POST /v1/parked/a/b/resume?force=1", "", nil, "takes no parameters"},
	{"invalid invocation", "GET /v1/invocations/7", "", nil, "invocation id has 1 characters"},
	{"invocation that is not hexadecimal", "GET /v1/invocations/" + strings.Repeat("z", 32), "", nil, "want hexadecimal digits"},
	{"invalid dead letter", "DELETE /v1/dead-letters/7", "", nil, "invocation id has 1 characters"},
	{"malformed input of a workflow", startRoute, `x`, nil, "not valid JSON at offset 1"},
	{"invalid wait", startRoute + "?wait=long", "1", nil, "want a duration"},
	{"negative wait for a workflow", "GET /v1/workflows/transfer/7?wait=-1s", "", nil, "not below zero"},
	{"invalid conflict policy", startRoute + "?on_conflict=dance", "1", nil, "attach, reject, replace"},
	{"wait for a delayed start", startRoute + "?wait=1s&delay=1s", "1", nil, "a delayed start cannot wait"},
	{"start with delay and time", startRoute + "?delay=1s&at=2030-01-01T00:00:00Z", "1", nil, "exclude each other"},
	{"start with a negative delay", startRoute + "?delay=-1s", "1", nil, "not below zero"},
	{"deadline before a start", startRoute + "?delay=10s", "1", []string{"Request-Timeout", "5s"}, "before the end of the delay"},
	{"misspelt parameter of a start", startRoute + "?onconflict=reject", "1", nil, "takes only wait, on_conflict, delay, at"},
	{"two identities of a start", startRoute, "1", []string{"Idempotency-Key", "a", "Holdfast-Session", aSession}, "exclude each other"},
	{"parameter of a description", "GET /v1/workflows/transfer/7?x=1", "", nil, "takes only wait"},
	{"invalid timeout of a description", "GET /v1/workflows/transfer/7", "", []string{"Request-Timeout", "x"}, "want a duration"},
	{"parameter of a history", "GET /v1/workflows/transfer/7/history?x=1", "", nil, "takes only journal"},
	{"invalid timeout of a history", "GET /v1/workflows/transfer/7/history", "", []string{"Request-Timeout", "x"}, "want a duration"},
	{"invalid limit of runs", "GET /v1/workflows/transfer?limit=0", "", nil, "from 1 to 1000"},
	{"invalid status", "GET /v1/workflows/transfer?status=odd", "", nil, "running, completed"},
	{"invalid cursor", "GET /v1/workflows/transfer?after=!", "", nil, "want the next of the previous page"},
	{"parameter of runs", "GET /v1/workflows/transfer?x=1", "", nil, "takes only limit, after, status"},
	{"invalid timeout of runs", "GET /v1/workflows/transfer", "", []string{"Request-Timeout", "x"}, "want a duration"},
	{"parameter of a signal", startRoute + "/signals/approve?wait=1s", "1", nil, "takes only delay, at"},
	{"malformed signal", startRoute + "/signals/approve", "{", nil, "not valid JSON"},
	{"deadline before a signal", startRoute + "/signals/approve?delay=10s", "1", []string{"Request-Timeout", "5s"}, "before the end of the delay"},
	{"parameter of a query", startRoute + "/queries/progress?x=1", "1", nil, "takes no parameters"},
	{"malformed query of a workflow", startRoute + "/queries/progress", "{", nil, "not valid JSON"},
	{"parameter of a cancellation", startRoute + "/cancel?x=1", "", nil, "takes only run, start, remote"},
	{"parameter of a termination", startRoute + "/terminate?x=1", "", nil, "takes only run"},
	{"place of a client's start", startRoute + "?place=0123456789abcdef0", "", nil, "remove the parameter place"},
	{"short place", startRoute + "?remote=true&place=0123456789abcdef0", "", []string{"Idempotency-Key", "k"}, "want exactly 56 hexadecimal digits"},
	{"restart in a client's start", startRoute + "?restart=true", "", nil, "remove the parameter restart"},
	{"remote start without a key", startRoute + "?remote=true", "", nil, "has no idempotency key"},
	{"remote start without an id", "POST /v1/workflows/transfer?remote=true", "", nil, "takes only"},
	{"invalid session of a cancellation", startRoute + "/cancel", "", []string{"Holdfast-Session", "x"}, "32 hexadecimal digits"},
	{"invalid promise", "POST /v1/promises/x/resolve", "1", nil, "is not the id of a promise: use the id"},
	{"parameter of a promise", "POST /v1/promises/" + aPromiseText + "/resolve?x=1", "1", nil, "takes no parameters"},
	{"malformed result of a promise", "POST /v1/promises/" + aPromiseText + "/resolve", "{", nil, "not valid JSON"},
	{"rejection that is not an error", "POST /v1/promises/" + aPromiseText + "/reject", "1", nil, "the body is not an error"},
	{"negative wait", "GET /v1/invocations/" + anIDText + "?wait=-1s", "", nil, "not below zero"},
}

// TestBadRequestsNeverReachTheDoor checks for each that the status is 400 and the
// message names the mistake.
func TestBadRequestsNeverReachTheDoor(t *testing.T) {
	for _, c := range badRequests {
		t.Run(c.name, func(t *testing.T) {
			method, path, _ := strings.Cut(c.route, " ")
			door := &fakeDoor{}
			w := exchange(door, method, path, c.body, c.header...)
			if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), `"code":"invalid_argument"`) ||
				!strings.Contains(w.Body.String(), c.says) {
				t.Errorf("got %d %s, want 400 invalid_argument that says %q", w.Code, w.Body, c.says)
			}
			if asked := door.asked(); len(asked) > 0 {
				t.Errorf("the door was asked %+v", asked)
			}
		})
	}
}

// TestBodiesAreBounded sends bodies around the limit of 1,000 bytes over a real
// connection, with a Content-Length and chunked.
func TestBodiesAreBounded(t *testing.T) {
	door := &fakeDoor{answer: func(_ context.Context, r *msg.Request) msg.Reply {
		return msg.Reply{Payload: msg.Payload{Body: fmt.Append(nil, len(r.Payload.Body))}}
	}}
	server := serve(t, handlerOf(door))
	for _, c := range []struct {
		bytes   int
		chunked bool
		status  int
	}{
		{2, false, 200}, {2, true, 200}, {1000, false, 200}, {1000, true, 200}, {1001, false, 413}, {1001, true, 413}, {1 << 20, true, 413}, {1 << 20, false, 413},
	} {
		text := strings.Repeat("1", c.bytes)
		var body io.Reader = strings.NewReader(text)
		if c.chunked {
			body = io.MultiReader(body) // hides the length
		}
		response, err := server.Client().Post(server.URL+"/v1/entities/a/b/c", "application/json", body)
		if err != nil {
			t.Errorf("%d bytes, chunked %v: %v", c.bytes, c.chunked, err)
			continue
		}
		answer, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != c.status {
			t.Errorf("%d bytes, chunked %v: got %d %s, want %d", c.bytes, c.chunked, response.StatusCode, answer, c.status)
		}
		if c.status == 200 && string(answer) != fmt.Sprintln(c.bytes) {
			t.Errorf("%d bytes, chunked %v: the door saw %s bytes", c.bytes, c.chunked, answer)
		}
	}
}

// TestLargeBodiesArriveWhole sends bodies that the server reads in several pieces.
func TestLargeBodiesArriveWhole(t *testing.T) {
	var got string
	door := &fakeDoor{answer: func(_ context.Context, r *msg.Request) msg.Reply {
		got = string(r.Payload.Body)
		return msg.Reply{}
	}}
	server := serve(t, New(Config{Door: door}))
	for _, chunked := range []bool{false, true} {
		text := `"` + strings.Repeat("0123456789", 30_000) + `"`
		var body io.Reader = strings.NewReader(text)
		if chunked {
			body = io.MultiReader(body)
		}
		response, err := server.Client().Post(server.URL+"/v1/entities/a/b/c", "application/json", body)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != 200 || got != text {
			t.Errorf("chunked %v: got %d and %d bytes, want 200 and %d bytes", chunked, response.StatusCode, len(got), len(text))
		}
	}
}

func TestTooLongBodyIsRefusedBeforeItIsSent(t *testing.T) {
	door := &fakeDoor{}
	server := serve(t, handlerOf(door))
	connection, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	fmt.Fprintf(connection, "POST /v1/entities/a/b/c HTTP/1.1\r\nHost: localhost\r\nContent-Length: 8000000000\r\n\r\n1")
	response, err := http.ReadResponse(bufio.NewReader(connection), nil)
	if err != nil {
		t.Fatal(err)
	}
	if response.StatusCode != http.StatusRequestEntityTooLarge || len(door.asked()) > 0 {
		t.Errorf("got %d, want 413 without asking the door", response.StatusCode)
	}
}

// TestTruncatedBodyIsRefused simulates a client that ends while it sends a body.
func TestTruncatedBodyIsRefused(t *testing.T) {
	door := &fakeDoor{}
	r := httptest.NewRequest("POST", "/v1/entities/a/b/c", io.MultiReader(strings.NewReader("12")))
	r.ContentLength = 5
	w := httptest.NewRecorder()
	handlerOf(door).ServeHTTP(w, r)
	if w.Code != http.StatusBadRequest || len(door.asked()) > 0 {
		t.Errorf("got %d %s, want 400 without asking the door", w.Code, w.Body)
	}
}

// TestPathsAreNotCleanedOrRedirected uses a real connection, because http.ServeMux
// would do both.
func TestPathsAreNotCleanedOrRedirected(t *testing.T) {
	door := &fakeDoor{}
	server := serve(t, handlerOf(door))
	for path, want := range map[string]int{
		"/v1/entities/account/./deposit":         400,
		"/v1/entities/account/../deposit":        400,
		"/v1/entities/account/%2e%2E/deposit":    400,
		"/v1/entities/account//deposit":          400,
		"/v1/entities/account/a%2F..%2Fb/send":   200,
		"/v1/entities/account/a%2Fb%3Fc/deposit": 200,
	} {
		connection, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(connection, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n", path)
		response, err := http.ReadResponse(bufio.NewReader(connection), nil)
		if err != nil || response.StatusCode != want {
			t.Errorf("POST %s: got %v %v, want %d", path, response, err, want)
		}
		connection.Close()
	}
}

func TestOnePortServesHTTP1AndUnencryptedHTTP2(t *testing.T) {
	server := serve(t, handlerOf(&fakeDoor{reply: msg.Reply{Payload: jsonPayload("1")}}))
	for _, major := range []int{1, 2} {
		protocols := new(http.Protocols)
		protocols.SetHTTP1(major == 1)
		protocols.SetUnencryptedHTTP2(major == 2)
		transport := &http.Transport{Protocols: protocols}
		client := &http.Client{Transport: transport}
		response, err := client.Post(server.URL+"/v1/entities/a/b/c", "", strings.NewReader("1"))
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		transport.CloseIdleConnections()
		if response.ProtoMajor != major || string(body) != "1\n" || response.ContentLength != 2 {
			t.Errorf("got HTTP/%d %q with length %d, want HTTP/%d \"1\" with its length", response.ProtoMajor, body, response.ContentLength, major)
		}
	}
}

func TestInvocationIsPendingWhenTheWaitIsOver(t *testing.T) {
	door := &fakeDoor{answer: func(ctx context.Context, r *msg.Request) msg.Reply {
		if !r.Wait {
			return msg.Reply{Status: msg.StatusPending}
		}
		<-ctx.Done()
		return msg.Reply{Err: msg.Errorf(msg.CodeDeadlineExceeded, "not yet")}
	}}
	w := exchange(door, "GET", "/v1/invocations/"+anIDText+"?wait=1ms", "")
	if want := `{"id":"` + anIDText + `","status":"pending"}`; w.Code != 200 || w.Body.String() != want {
		t.Errorf("got %d %s, want 200 %s", w.Code, w.Body, want)
	}
}

func TestRequestTimeoutIsTheDeadlineOfTheContext(t *testing.T) {
	var until time.Time
	door := &fakeDoor{answer: func(ctx context.Context, _ *msg.Request) msg.Reply {
		until, _ = ctx.Deadline()
		return msg.Reply{}
	}}
	exchange(door, "POST", "/v1/entities/a/b/c", "1", "Request-Timeout", "1h")
	if want := noon.Add(time.Hour); !until.Equal(want) {
		t.Errorf("the context ends at %v, want %v", until, want)
	}
}

// TestRefusalsOfPackageWebHaveTheFormOfOtherErrors sends requests of a web page of
// another origin.
func TestRefusalsOfPackageWebHaveTheFormOfOtherErrors(t *testing.T) {
	door := &fakeDoor{}
	server := serve(t, handlerOf(door))
	for header, want := range map[string]string{"Origin": "other origins", "Host": "--host elsewhere.example"} {
		r, _ := http.NewRequest("POST", server.URL+"/v1/entities/a/b/c", strings.NewReader("1"))
		r.Header.Set("Origin", "https://elsewhere.example")
		if header == "Host" {
			r.Host = "elsewhere.example"
		}
		response, err := server.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != 403 || !strings.HasPrefix(string(body), `{"error":{"code":"denied"`) || !strings.Contains(string(body), want) {
			t.Errorf("%s: got %d %s, want 403 denied with %q", header, response.StatusCode, body, want)
		}
	}
	if asked := door.asked(); len(asked) > 0 {
		t.Errorf("the door was asked %v, want nothing", asked)
	}
}

func TestOnlyJSONAnswersEndWithANewline(t *testing.T) {
	large := strings.Repeat("x", 5000)
	for name, c := range map[string]struct {
		method, path string
		reply        msg.Reply
		want         string
	}{
		"an output":       {"POST", "/v1/entities/a/b/c", msg.Reply{Payload: jsonPayload("1")}, "1\n"},
		"a large output":  {"POST", "/v1/entities/a/b/c", msg.Reply{Payload: jsonPayload(`"` + large + `"`)}, `"` + large + "\"\n"},
		"no output":       {"POST", "/v1/entities/a/b/c", msg.Reply{}, "null\n"},
		"another type":    {"POST", "/v1/entities/a/b/c", msg.Reply{Payload: msg.Payload{ContentType: "text/csv", Body: []byte("1;2")}}, "1;2"},
		"an error":        {"POST", "/v1/entities/a/b/c", msg.Reply{Err: &msg.Error{Code: "x"}}, `{"error":{"code":"x","message":""}}` + "\n"},
		"an unknown path": {"GET", "/x", msg.Reply{}, `{"error":{"code":"not_found","message":"nothing is served at \"/x\": /openapi.json lists the paths"}}` + "\n"},
	} {
		server := serve(t, handlerOf(&fakeDoor{reply: c.reply}))
		r, _ := http.NewRequest(c.method, server.URL+c.path, http.NoBody)
		response, err := server.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		if response.Body.Close(); err != nil || string(body) != c.want || response.ContentLength != int64(len(c.want)) {
			t.Errorf("%s: got %d bytes %.100q, %v, want %.100q", name, response.ContentLength, body, err, c.want)
		}
	}
}

func TestHealthAndReadiness(t *testing.T) {
	door := &fakeDoor{ready: errors.New("recovering")}
	if w := exchange(door, "GET", "/healthz", ""); w.Code != 200 {
		t.Errorf("healthz: got %d, want 200", w.Code)
	}
	w := exchange(door, "GET", "/readyz", "")
	if want := `{"error":{"code":"unavailable","message":"recovering"}}`; w.Code != 503 || w.Body.String() != want {
		t.Errorf("readyz while recovering: got %d %s, want 503 %s", w.Code, w.Body, want)
	}
	door.ready = nil
	if w := exchange(door, "GET", "/readyz", ""); w.Code != 200 {
		t.Errorf("readyz: got %d %s, want 200", w.Code, w.Body)
	}
}

func TestObserverGetsRouteAndStatusOfEachRequestOnce(t *testing.T) {
	var seen []string
	h := New(Config{
		Door:    &fakeDoor{description: program.Description{App: "x"}},
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "metrics") }),
		Observe: func(route Route, status int, d time.Duration) { seen = append(seen, fmt.Sprint(route, status, d >= 0)) },
	})
	for _, route := range []string{
		"POST /v1/entities/a/b/c", "POST /v1/entities/a/b/c?peek=true", "POST /v1/entities/a/b/c/send", "GET /v1/entities/a/b", "HEAD /v1/entities/a/b",
		"DELETE /v1/entities/a/b", "GET /v1/entities/a", "GET /v1/entities/a/b/reminders", "GET /v1/invocations/x", "GET /v1/parked",
		"GET /healthz", "GET /metrics", "GET /openapi.json", "GET /nothing",
	} {
		method, path, _ := strings.Cut(route, " ")
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(method, path, nil))
	}
	want := "call 200 true,peek 200 true,submit 202 true,inspect 404 true,exists 404 true,delete 204 true,list 200 true," +
		"reminders 200 true,invocation 400 true,operator 200 true,health 200 true,metrics 200 true,openapi 200 true,other 404 true"
	if got := strings.Join(seen, ","); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
