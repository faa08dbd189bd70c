package main

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestServerRefusesOnlyOtherWebSites(t *testing.T) {
	own := newHTTPServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, test := range []struct {
		name, local, host, origin string
		want                      int
	}{
		{"a program is served", "127.0.0.1", "127.0.0.1:8080", "", http.StatusOK},
		{"its own page is served", "127.0.0.1", "localhost:8080", "http://localhost:8080", http.StatusOK},
		{"any name is served on a network", "192.0.2.1", "shop.example", "", http.StatusOK},
		{"another site is refused", "127.0.0.1", "localhost:8080", "http://other.example", http.StatusForbidden},
		{"another name is refused on loopback", "127.0.0.1", "other.example", "http://other.example", http.StatusForbidden},
	} {
		t.Run(test.name, func(t *testing.T) {
			ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(test.local)})
			request := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://"+test.host+"/orders/1", nil)
			request.Header.Set("Origin", test.origin)
			response := httptest.NewRecorder()
			own.Handler.ServeHTTP(response, request)
			if response.Code != test.want {
				t.Errorf("got status %d, want %d", response.Code, test.want)
			}
		})
	}
}
