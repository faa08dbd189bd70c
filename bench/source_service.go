package bench

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/server"
)

// This file compares a source that feeds the handler of a service with sends over HTTP to the same handler.

const workloadSourceService = "source-service"

const cartManifest = `{"protocolMode":"REQUEST_RESPONSE","minProtocolVersion":7,"maxProtocolVersion":7,"services":[
	{"name":"Cart","ty":"VIRTUAL_OBJECT","handlers":[{"name":"add","input":{"contentType":"application/json"}}]}]}`

// cart is a deployment without an SDK, so that the server bounds the rates. Its handler sets one entry of its object.
type cart struct{ done *atomic.Uint64 }

// ServeHTTP implements http.Handler.
func (c cart) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		_, _ = io.WriteString(w, cartManifest) // a registration reports the failure
		return
	}
	body, _ := io.ReadAll(r.Body) // Split refuses a part
	replay, err := frames.Split(body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	var m frames.Message
	answer := []frames.Frame{{Type: frames.TypeSetState, Body: m.Text(1, "n").Bytes(3, m.Text(1, "1"))},
		{Type: frames.TypeOutput, Body: m.Bytes(14, m.Text(1, "1"))}, {Type: frames.TypeEnd}}
	if len(replay) > 2 { // an earlier attempt has set the entry
		answer = answer[1:]
	} else {
		c.done.Add(1)
	}
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	_, _ = w.Write(frames.Append(nil, answer...)) // the server tries again
}

// withCart calls do while a cart is registered.
func withCart(ctx context.Context, e *environment, do func() error) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	service := &http.Server{Handler: cart{&e.app.done}, ReadHeaderTimeout: time.Minute, Protocols: new(http.Protocols)}
	service.Protocols.SetUnencryptedHTTP2(true)
	ended := make(chan error, 1)
	go func() { ended <- service.Serve(listener) }()
	_, err = e.requestWith(ctx, http.MethodPost, "/deployments", "application/json", []byte(`{"uri":"http://`+listener.Addr().String()+`"}`))
	if err == nil {
		err = do()
	}
	err = errors.Join(err, service.Close())
	<-ended
	return err
}

// newInvocationSender returns a caller that sends a 1 to random carts.
func newInvocationSender(ctx context.Context, clients *environment, random *rand.Rand) operation {
	body := []byte("1")
	return func() error {
		_, err := clients.requestWith(ctx, http.MethodPost, "/Cart/"+clients.keys[random.IntN(len(clients.keys))]+"/add/send", "application/json", body)
		return err
	}
}

// runSourceService counts a send when its handler has run, and a record when its invocation has ended.
func runSourceService(ctx context.Context, b *bench, callers int) error {
	var m kafkaRun
	withServices := func(c *server.Config) { c.Services.Listen = "127.0.0.1:0" }
	err := b.withKafkaTopic(ctx, func(k kafkaTopic) error {
		return b.withBroker(ctx, func(e *environment) error {
			return withCart(ctx, e, func() error {
				source := connection{e, "/v1/sources/" + k.name}
				if err := source.set(ctx, connect.SourceRule{From: "main/" + k.name, To: "service/Cart/add"}); err != nil {
					return err
				}
				clients := newEnvironment(e.app, len(e.keys), callers)
				clients.base = "http://" + e.server.ServicesAddr()
				defer clients.web.CloseIdleConnections()
				sends := newOperations(callers, func(random *rand.Rand) operation { return newInvocationSender(ctx, clients, random) })
				return b.alternate(ctx, source, k, sends, &m)
			})
		}, withServices)
	})
	if err != nil {
		return err
	}
	return b.printKafka(&kafkaResult{Workload: workloadSourceService, Concurrency: callers, Versus: "sends over HTTP"}, &m)
}
