package main

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/holdfast-io/holdfast"
)

//go:embed page.html
var page string

// routes has the page and its four requests, of which the HTTP interface answers two.
func routes(c *holdfast.Client, api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) })
	mux.Handle("POST /v1/workflows/order/{id}", api)
	mux.Handle("GET /v1/workflows/order/{id}/progress", api)
	mux.HandleFunc("PUT /tenants/{name}", func(w http.ResponseWriter, r *http.Request) {
		if err := join(c.With(r.Context()), r.PathValue("name"), r.URL.Query().Get("zone")); err != nil {
			fail(w, err)
		}
	})
	mux.HandleFunc("GET /tenants/{name}/customers/{customer}/orders", func(w http.ResponseWriter, r *http.Request) {
		list, err := listOpen(c.With(r.Context()), r.PathValue("name"), r.PathValue("customer"), r.URL.Query().Get("after"))
		if err != nil {
			fail(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(list) // it fails only if the browser has gone
	})
	return mux
}

func fail(w http.ResponseWriter, err error) {
	status := http.StatusServiceUnavailable
	if errors.Is(err, holdfast.ErrInvalidArgument) {
		status = http.StatusBadRequest
	}
	http.Error(w, err.Error(), status)
}
