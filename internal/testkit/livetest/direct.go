package livetest

import (
	"context"
	"net"
	"net/http"
)

// Direct returns a handler whose requests look like those of a client on the same machine. A server without
// a login refuses a request that a test has made up, because that has arrived at no address.
func Direct(handler http.Handler) http.Handler {
	socket := &net.UnixAddr{Net: "unix", Name: "test"}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, socket))
		r.Host = "localhost"
		handler.ServeHTTP(w, r)
	})
}
