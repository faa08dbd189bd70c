package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// Goal: only a server's own answer is final, also with a proxy between it and the client. Method: a server that gives
// each response once.

type response struct {
	status     int
	mark, body string
}

func (r response) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	if r.mark != "" {
		w.Header().Set(crossing.HeaderOutcome, r.mark)
	}
	w.WriteHeader(r.status)
	_, _ = io.WriteString(w, r.body)
}

func failureWith(code string) string { return `{"error":{"code":"` + code + `","message":"m"}}` }

func crossingCall() Request {
	return Request{Kind: "k", Key: "a", Handler: "h", IdempotencyKey: "1", Crossing: new(crossing.Marks)}
}

func TestOnlyAMarkedAnswerEndsARequestThatCrosses(t *testing.T) {
	const advice = "needs Holdfast 0.9.0, and proxies must pass Holdfast-Outcome"
	for _, c := range []struct {
		response
		inTransit bool
		text      string
	}{
		{response{403, "answer", failureWith("denied")}, false, "denied: m"},
		{response{503, "answer", `{"error":{"code":"unavailable"},"final":true}`}, false, "unavailable"},
		{response{200, "", `{"status":"maintenance"}`}, true, `{"status":"maintenance"}; the server ` + advice},
		{response{200, "refusal", "1"}, true, advice},
		{response{400, "", failureWith("invalid_argument")}, true, advice},
		{response{500, "", failureWith("failed")}, true, advice},
		{response{503, "", `{"error":{"code":"sold_out"},"final":true}`}, true, advice},
		{response{413, "", "too large"}, true, "too large; the server " + advice},
		{response{409, "answer", "<html>the page of a proxy"}, true, advice},
		{response{401, "refusal", failureWith("unauthenticated")}, true, "unauthenticated: m"},
		{response{429, "", failureWith("resource_exhausted")}, true, "resource_exhausted: m"},
		{response{429, "", `{"error":{"code":"too_fast","message":"m"},"retry_after":3}`}, true, "too_fast: m"},
		{response{503, "", failureWith("unavailable")}, true, "unavailable: m"},
		{response{500, "", "oops"}, true, "HTTP 500 Internal Server Error: oops"},
	} {
		var attempts atomic.Int32
		address := node(t, &attempts, c.ServeHTTP)
		if c.inTransit {
			c.text += "; the address is " + address
		}

		_, err := HTTP(address).Invoke(t.Context(), crossingCall())

		e, _ := errors.AsType[*Error](err)
		if e == nil || e.InTransit != c.inTransit || !strings.HasSuffix(e.Error(), c.text) || attempts.Load() != 1 {
			t.Errorf("%v: got %#v after %d attempts", c, e, attempts.Load())
		}
	}
}

func TestCauseOfAWaitPointsAtAMistakeInTheAddress(t *testing.T) {
	address := node(t, new(atomic.Int32), response{403, "refusal", failureWith("denied")}.ServeHTTP)
	host := strings.TrimPrefix(address, "http://")
	plain := crossingCall()
	plain.Crossing = nil

	for dialled, want := range map[string]struct{ cause, plainCode string }{
		address:                     {"denied: m; the address is " + address, "denied"},
		"http://ann:secret@" + host: {"denied: m; the address is " + address, "denied"},
		address + "/api":            {"denied: m; the address is " + address + "/api: remove its path /api, unless a proxy strips that", "denied"},
		"https://" + host: {
			"unavailable: the server does not speak TLS: give it a certificate, or dial it with http://; the address is https://" + host, "unauthenticated",
		},
	} {
		conn := HTTP(dialled)
		_, err := conn.Invoke(t.Context(), crossingCall())
		if e, _ := errors.AsType[*Error](err); e == nil || !e.InTransit || e.Error() != want.cause {
			t.Errorf("%s: got %v, want %s", dialled, err, want.cause)
		}

		_, err = conn.Invoke(t.Context(), plain)
		if e, _ := errors.AsType[*Error](err); e == nil || e.Code != want.plainCode || strings.Contains(e.Message, "the address is") {
			t.Errorf("%s without Remote: got %v, want %s as before", dialled, err, want.plainCode)
		}
	}
}

func TestRequestThatCrossesGoesOnToTheNextServer(t *testing.T) {
	var away, served atomic.Int32
	addresses := node(t, &away, response{status: 503}.ServeHTTP) + "," + node(t, &served, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "remote=true&start=a+b" || r.Header.Get("Holdfast-Session") != "" || r.Header.Get("X-Holdfast-Header-Tenant") != "blue" {
			t.Errorf("got %s with %v", r.URL, r.Header)
		}
		response{status: 202, mark: "answer"}.ServeHTTP(w, r)
	})
	cancel := Request{Operation: Cancel, Kind: "w", Key: "a", Crossing: &crossing.Marks{Start: "a b"}, Header: map[string]string{"tenant": "blue"}}

	_, err := HTTP(addresses).Invoke(t.Context(), cancel)

	if err != nil || away.Load() != 1 || served.Load() != 1 || len(cancel.Header) != 1 {
		t.Errorf("got %v after %d and %d attempts, and the headers %v", err, away.Load(), served.Load(), cancel.Header)
	}
}

func TestRequestThatCanNeverBeSentIsFinalButAWrongAddressIsNot(t *testing.T) {
	conn := HTTP("ftp://payments")
	invalid := crossingCall()
	invalid.Key = ".."
	for r, inTransit := range map[*Request]bool{new(crossingCall()): true, &invalid: false} {
		_, err := conn.Invoke(t.Context(), *r)
		if e, _ := errors.AsType[*Error](err); e == nil || e.InTransit != inTransit {
			t.Errorf("key %q: got %#v", r.Key, e)
		}
	}
}

func TestRetryInTransitRepeatsOnlyErrorsThatNoHandlerHasGiven(t *testing.T) {
	for first, inTransit := range map[response]bool{
		{401, "refusal", failureWith("unauthenticated")}: true,
		{404, "refusal", failureWith("not_found")}:       true,
		{404, "", "no route"}:                            true,
		{500, "", "oops"}:                                true,
		{200, "", "<html>log in"}:                        true,
		{401, "", failureWith("unauthenticated")}:        false,
		{403, "", failureWith("denied")}:                 false,
		{400, "", "bad"}:                                 false,
		{413, "", "large"}:                               false,
		{414, "", "long"}:                                false,
		{431, "", "wide"}:                                false,
	} {
		var attempts atomic.Int32
		address := node(t, &attempts, func(w http.ResponseWriter, r *http.Request) {
			if attempts.Load() <= 2 {
				first.ServeHTTP(w, r)
			}
		})
		call := Request{Kind: "k", Key: "a", Handler: "h"}

		_, err := HTTP(address).Invoke(t.Context(), call)
		if e, _ := errors.AsType[*Error](err); e == nil || e.InTransit != inTransit || attempts.Load() != 1 {
			t.Errorf("%v by default: got %#v after %d attempts", first, e, attempts.Load())
		}
		if _, err = HTTP(address, RetryInTransit()).Invoke(t.Context(), call); (err == nil) != inTransit {
			t.Errorf("%v with the option: got %v", first, err)
		}
	}
}

func TestFailedSourceOfTokensBecomesAnOutageWithItsOldCode(t *testing.T) {
	var attempts atomic.Int32
	broken := WithTokenSource(func(context.Context) (string, error) { return "", errors.New("the vault is sealed") })
	conn := HTTP(node(t, &attempts, response{status: 200}.ServeHTTP), broken, RetryInTransit(), RetryFor(time.Millisecond))

	_, err := conn.Invoke(t.Context(), Request{Kind: "k", Key: "a", Handler: "h"})

	e, _ := errors.AsType[*Error](err)
	if e == nil || e.Code != "unavailable" || !e.Retryable || !e.InTransit || e.Unknown || !slices.Equal(e.Also, []string{"unauthenticated"}) {
		t.Errorf("got %#v", e)
	}
}
