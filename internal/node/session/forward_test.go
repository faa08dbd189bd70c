package session

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPageOrRedirectOfAProxyIsNoRefusalOfTheServer(t *testing.T) {
	for status, want := range map[int]string{200: "a page of HTML", 301: "redirects the request to /moved", 401: "401", 403: "403"} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			w.Header().Set("Location", "/moved")
			w.WriteHeader(status)
		}))
		_, err := new(ClientConfig).reach(t.Context(), proxy.Listener.Addr().String())
		if err == nil || errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), want) {
			t.Errorf("status %d: got %v, want %q and another attempt", status, err, want)
		}
		proxy.Close()
	}
}

func TestOnlyTheErrorOfAServerRefusesAPoll(t *testing.T) {
	for body, want := range map[string]bool{`{"message":"blocked by policy"}`: false, `{"error":{"code":"unauthenticated"}}`: true} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusForbidden)
			w.Write([]byte(body))
		}))
		if _, err := new(ClientConfig).openPolled(t.Context(), proxy.Listener.Addr().String()); errors.Is(err, ErrRefused) != want {
			t.Errorf("%s: got %v, want a refusal: %v", body, err, want)
		}
		proxy.Close()
	}
}
