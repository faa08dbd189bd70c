package main

import (
	_ "embed"
	"errors"
	"fmt"
	"net/http"

	"github.com/holdfast-io/holdfast"
)

//go:embed page.html
var page string

// routes has the page and its three requests, of which the HTTP interface answers two.
func routes(c *holdfast.Client, api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) })
	mux.Handle("POST /v1/workflows/order/{id}", api)
	mux.Handle("GET /v1/workflows/order/{id}/progress", api)
	mux.HandleFunc("PUT /tenants/{name}", func(w http.ResponseWriter, r *http.Request) {
		err := join(c.With(r.Context()), r.PathValue("name"), r.URL.Query().Get("zone"))
		if errors.Is(err, holdfast.ErrInvalidArgument) {
			http.Error(w, err.Error(), http.StatusBadRequest)
		} else if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	return mux
}
