package main

import (
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// newHTTPServer returns a server with timeouts that refuses the requests of other web sites. Use your own http.Server here.
// It has no WriteTimeout, because a watch or a wait for a run may take any time.
func newHTTPServer(routes http.Handler) *http.Server {
	return &http.Server{
		Handler:           checkHost(http.NewCrossOriginProtection().Handler(routes)),
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       time.Minute,
		IdleTimeout:       2 * time.Minute,
	}
}

// checkHost refuses other names than localhost on a loopback address. This service has no login, and a web site could
// reach it by pointing its own name at 127.0.0.1.
func checkHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := (&url.URL{Host: r.Host}).Hostname()
		known := strings.EqualFold(name, "localhost") || net.ParseIP(name) != nil
		local, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		if isTCP && local.IP.IsLoopback() && !known {
			http.Error(w, "unknown host: use localhost", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}
