package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/server"
)

//go:embed page.html
var page string

// routes has the page and its three requests. They need one origin, because Holdfast refuses pages of others.
func routes(s *server.Server) http.Handler {
	mux, api := http.NewServeMux(), s.Handler()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) })
	mux.Handle("POST /v1/workflows/order/{id}", api)
	mux.Handle("GET /v1/workflows/order/{id}/progress", api)
	mux.HandleFunc("PUT /tenants/{name}", func(w http.ResponseWriter, r *http.Request) {
		err := join(s.Client().With(r.Context()), r.PathValue("name"), r.URL.Query().Get("zone"))
		if errors.Is(err, holdfast.ErrInvalidArgument) {
			http.Error(w, err.Error(), http.StatusBadRequest)
		} else if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	return mux
}

// serve runs a server, and the page at an address of its own, until a signal.
func serve(config server.Config, address string) error {
	s, err := server.New(config)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("serve the page (--web): %w", err)
	}
	// Outside of this repository, use an http.Server: see docs/guide/how-to/embedding.md.
	own := web.NewServer(web.Config{
		Handler: routes(s), Address: listener.Addr(), Links: true,
		Refuse: func(w http.ResponseWriter, _ *http.Request, reason error) {
			http.Error(w, reason.Error(), http.StatusForbidden)
		},
	})
	slog.Info("serving the page", "url", "http://"+listener.Addr().String())
	go func() {
		slog.Info("the page is closed", "reason", own.Serve(listener))
		stop()
	}()
	return errors.Join(s.Run(ctx), own.Close())
}
