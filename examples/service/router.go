package main

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

// bodyBytesMax is far more than a purchase needs.
const bodyBytesMax = 4 << 10

func newRouter(s *server.Server) http.Handler {
	o := orders{s.Client()}
	mux := http.NewServeMux()
	mux.Handle("POST /orders/{id}", identify(o.place))
	mux.Handle("POST /orders/{id}/confirm", identify(o.confirm))
	mux.Handle("GET /orders/{id}", identify(o.show))
	mux.Handle("POST /billing/{action}", identify(bill))
	mux.Handle("/holdfast/", http.StripPrefix("/holdfast", s.Handler())) // it serves only loopback, without Config.Access
	return mux
}

// identify is the middleware that names the tenant and the request. A real service takes the tenant from its authentication.
func identify(next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tenant := r.Header.Get("X-Tenant")
		if tenant == "" || strings.Contains(tenant, ":") {
			http.Error(w, "X-Tenant must be a name without a colon", http.StatusUnauthorized)
			return
		}
		ctx := holdfast.WithHeader(r.Context(), "tenant", tenant)
		ctx = holdfast.WithHeader(ctx, "request-id", cmp.Or(r.Header.Get("X-Request-Id"), rand.Text()))
		holdfast.LogFrom(ctx).Info("request", "route", r.Pattern)
		next(w, r.WithContext(ctx))
	})
}

// runID begins with the tenant, because headers do not keep the runs of tenants apart.
func runID(r *http.Request) string {
	return holdfast.HeaderFrom(r.Context(), "tenant") + ":" + r.PathValue("id")
}

// orders has the handlers of orders.
type orders struct{ client *holdfast.Client }

func (o orders) place(w http.ResponseWriter, r *http.Request) {
	var p Purchase
	if decode(w, r, &p) {
		_, err := Order.Submit(o.client.With(r.Context()), runID(r), p)
		respond(w, r, "placed", err)
	}
}

func (o orders) confirm(w http.ResponseWriter, r *http.Request) {
	respond(w, r, "confirmed", Confirm.Submit(o.client.With(r.Context()), runID(r), holdfast.Void{}, holdfast.IfStarted()))
}

func (o orders) show(w http.ResponseWriter, r *http.Request) {
	run, err := Order.Status(o.client.With(r.Context()), runID(r))
	respond(w, r, run.Status, err)
}

// decode reads the body of a request, or refuses the request and reports false.
func decode(w http.ResponseWriter, r *http.Request, into any) bool {
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, bodyBytesMax)).Decode(into)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
	return err == nil
}

func respond(w http.ResponseWriter, r *http.Request, text string, err error) {
	switch {
	case err == nil:
		_, _ = fmt.Fprintln(w, text) // it fails only if the client has left
	case errors.Is(err, holdfast.ErrNotFound):
		http.NotFound(w, r)
	case errors.Is(err, holdfast.ErrConflict):
		http.Error(w, "the order has ended, or is another one", http.StatusConflict)
	case errors.Is(err, holdfast.ErrInvalidArgument):
		http.Error(w, err.Error(), http.StatusBadRequest)
	default:
		holdfast.LogFrom(r.Context()).Error("the request has failed", "error", err)
		http.Error(w, "try again", http.StatusServiceUnavailable)
	}
}
