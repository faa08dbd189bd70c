package runner

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"os/signal"
	"syscall"

	"github.com/holdfast-io/holdfast/internal/node/heap"
	"github.com/holdfast-io/holdfast/server"
)

// Server describes the server of a worker.
type Server struct {
	Address string
	Data    string // not empty: the server runs in this process, on this directory, and listens at Address
	Logger  *slog.Logger
}

// With calls run with the address of the server. The context of run ends at SIGINT or SIGTERM, and
// if the server of this process fails.
func (s Server) With(ctx context.Context, run func(ctx context.Context, address string) (code int, err error)) (code int, err error) {
	heap.Keep()
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // the second signal ends the process
	if s.Data == "" {
		return run(ctx, s.Address)
	}
	own, err := server.New(server.Config{WithoutApp: true, DataDir: s.Data, Listen: s.listen(), Logger: s.Logger,
		Frontends: []server.Frontend{server.KAR(server.KARConfig{}), server.Cloudstate(server.CloudstateConfig{})}})
	if err != nil {
		return 0, err
	}
	serving := begin(ctx, func(ctx context.Context) error {
		defer stop()
		return own.Run(ctx)
	})
	select {
	case <-own.Ready():
		code, err = run(ctx, own.Addr())
	case <-ctx.Done():
	}
	return code, cmp.Or(serving.stop(), err)
}

// listen returns the address for the server of this process. The default one gives way to
// another server.
func (s Server) listen() string {
	if s.Address == server.ListenDefault {
		if conn, err := net.DialTimeout("tcp", s.Address, ConnectWait); err == nil {
			_ = conn.Close()
			s.Logger.Warn("the default address is in use, so the server takes a free port: choose one with --server", "default", s.Address)
			return "127.0.0.1:0"
		}
	}
	return s.Address
}
