// Command tour shows the console with a shop in which some orders fail, and a workshop in which repairs wait.
//
//	go run ./examples/tour
//
// Invariant 1: this package only starts the server and a worker, and opens the shop and the workshop.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/holdfast-io/holdfast/examples/tour/shop"
	"github.com/holdfast-io/holdfast/examples/tour/workshop"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
	"github.com/holdfast-io/holdfast/tracing"
)

func main() {
	config := server.Config{App: shop.App(workshop.Parts())}
	query.SQL()(&config)
	tracing.OpenTelemetry()(&config)
	flag.StringVar(&config.DataDir, "data", "tour-data", "`directory` for the data; remove it to begin again")
	flag.StringVar(&config.Listen, "listen", server.ListenDefault, "`address` of the console")
	flag.Parse()
	if err := serve(config); err != nil {
		fmt.Fprintln(os.Stderr, "tour:", err)
		os.Exit(1)
	}
}

func serve(config server.Config) error {
	s, err := server.New(config)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		ended <- s.Run(ctx)
		stop() // the worker ends with its server
	}()
	select {
	case err := <-ended:
		return err
	case <-s.Ready():
	}

	client := s.Client().With(ctx)
	if err = errors.Join(shop.Open(client), workshop.Open(client)); err == nil {
		fmt.Printf("\nOpen http://%s/ in a browser. Ctrl-C ends the tour.\n\n", s.Addr())
		err = server.Work(ctx, server.WorkConfig{App: config.App, Pool: workshop.Pool, Server: s.Addr()})
	}
	stop()
	return errors.Join(err, <-ended)
}
