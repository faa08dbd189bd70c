package runner

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os/signal"
	"strings"
	"syscall"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/heap"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/server"
)

// Server describes the server of a worker.
type Server struct {
	Address string
	Data    string // not empty: the server runs in this process, on this directory, and listens at Address
	Logger  *slog.Logger

	AllowedURLs    []string        // with Data: see server.Config
	EncryptionKeys string          // with Data: see server.Config
	Memory         int64           // with Data: see server.Config
	Options        []server.Option // with Data
	Guard          access.Config   // with Data: of the port of the server

	NoOverloadControl bool // with Data: see server.Config
}

// Register defines the flags for a server in this process.
func (s *Server) Register(set *flag.FlagSet) {
	set.StringVar(&s.Data, "data", "", "`directory` for a server in this process, which listens at --server")
	set.Var((*post.Prefixes)(&s.AllowedURLs), "allow-url", "with --data: "+post.PrefixesHelp)
	set.StringVar(&s.EncryptionKeys, "encryption-keys", "", "with --data: "+keyring.FlagHelp)
	set.Func("memory", "with --data: `size` of the state to keep in memory, such as 256MiB; the rest is on disk", spelling.SetSize(&s.Memory))
}

// Access is the way to a server.
type Access struct {
	Address  string
	Proxies  http.Handler // of their sessions, if the server is in this process
	Sidecars http.Handler // the same, if its port would also need credentials
}

// With calls run while the server runs. The context of run ends at SIGINT or SIGTERM, and
// if the server of this process fails.
func (s Server) With(ctx context.Context, run func(context.Context, Access) (code int, err error)) (code int, err error) {
	heap.Keep()
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // the second signal ends the process
	if s.Data == "" {
		if len(s.AllowedURLs) > 0 || s.EncryptionKeys != "" {
			return 0, errors.New("--allow-url and --encryption-keys have no effect without --data: give them to the server")
		}
		if s.Memory != 0 {
			return 0, errors.New("--memory has no effect without --data: give it to the server")
		}
		return run(ctx, Access{Address: s.Address})
	}
	sidecars, proxies := server.KAR(server.KARConfig{}), server.Cloudstate(server.CloudstateConfig{})
	config := server.Config{WithoutApp: true, DataDir: s.Data, Listen: s.listen(), Logger: s.Logger, AllowedURLs: s.AllowedURLs,
		EncryptionKeys: s.EncryptionKeys, Memory: s.Memory, Access: server.Access(s.Guard), Frontends: []server.Frontend{sidecars, proxies},
		NoOverloadControl: s.NoOverloadControl}
	for _, option := range s.Options {
		option(&config)
	}
	own, err := server.New(config)
	if err != nil {
		return 0, withOwnFlag(err)
	}
	defer shortage.Confine(config.Memory)()
	serving := begin(ctx, func(ctx context.Context) error {
		defer stop()
		return own.Run(ctx)
	})
	select {
	case <-own.Ready():
		to := Access{Address: own.Addr(), Proxies: proxies}
		if s.Guard.HasTLS() || s.Guard.HasLogin() {
			to.Sidecars = sidecars
		}
		code, err = run(ctx, to)
	case <-ctx.Done():
	}
	return code, cmp.Or(withOwnFlag(serving.stop()), err)
}

// withOwnFlag replaces the advice of a server that cannot listen. It names --listen, which is
// another port here.
func withOwnFlag(err error) error {
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "listen" {
		return fmt.Errorf("open the port of the server: %w: choose another with --server", failed)
	}
	return err
}

// listen returns the address for the server of this process. The default one gives way to
// another server.
func (s Server) listen() string {
	s.Address = strings.TrimPrefix(s.Address, "https://")
	if s.Address == server.ListenDefault {
		if conn, err := net.DialTimeout("tcp", s.Address, ConnectWait); err == nil {
			_ = conn.Close()
			s.Logger.Warn("the default address is in use, so the server takes a free port: choose one with --server", "default", s.Address)
			return "127.0.0.1:0"
		}
	}
	return s.Address
}
