// Command service is an ordinary Go service that embeds Holdfast. It has its own router, middleware, logger and
// dependencies, mounts the console, and stops gracefully.
//
//	go run ./examples/service
//	curl -H 'X-Tenant: acme' -d '{"item":"tea","cents":500}' http://127.0.0.1:8080/orders/1
//	curl -H 'X-Tenant: acme' -X POST http://127.0.0.1:8080/orders/1/confirm
//	curl -H 'X-Tenant: acme' http://127.0.0.1:8080/orders/1
//
// The console is at http://127.0.0.1:8080/holdfast/ui/.
package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/server"
)

// phaseMax bounds each of the first two phases of a stop.
const phaseMax = 10 * time.Second

func main() {
	address := flag.String("listen", "127.0.0.1:8080", "`address` of the service")
	data := flag.String("data", "holdfast-data", "data `directory`")
	flag.Parse()
	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stderr, nil)))
	if err := serve(*address, *data); err != nil {
		slog.Error("the service has failed", "error", err)
		os.Exit(1)
	}
}

// serve runs the service until it gets a signal, or one of its two servers fails.
func serve(address, data string) error {
	terminated, terminate := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer terminate()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	url := "http://" + listener.Addr().String()
	shop := &Shop{Payments: billingClient{url}}
	s, err := server.New(server.Config{App: shop.App(), DataDir: data, Listen: server.ListenOff, Logger: slog.Default()})
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	own := newHTTPServer(newRouter(s))

	// Holdfast must outlive the HTTP server, so the signal does not end its context.
	running, cancelRun := context.WithCancel(context.Background())
	ended := make(chan error, 2)
	go func() {
		defer terminate()
		ended <- s.Run(running)
	}()
	go func() {
		defer terminate()
		ended <- unlessClosed(own.Serve(listener))
	}()
	slog.Info("listening", "url", url)

	<-terminated.Done()
	drained := limited(s.Drain)     // running activities still need the routes of billing
	closed := limited(own.Shutdown) // accepted requests still need Holdfast
	cancelRun()
	return errors.Join(drained, closed, <-ended, <-ended)
}

func limited(phase func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), phaseMax)
	defer cancel()
	return phase(ctx)
}

func unlessClosed(err error) error {
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}
