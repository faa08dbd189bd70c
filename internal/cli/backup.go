package cli

import (
	"context"
	"io"
	"strings"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/cli/backupcli"
)

// backups returns the commands "backup" and "restore".
func (c *commands) backups() *backupcli.Commands {
	var failures atomic.Uint64 // selects one of several servers
	return &backupcli.Commands{
		Getenv: c.process.Getenv, S3: c.process.S3, JSON: &c.json, Bounded: c.bounded, Usagef: usagef, Positional: positional,
		Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
			r, servers, n := httpRequest{method: method, path: path}, strings.Split(c.server, ","), failures.Load()
			body, err := r.open(ctx, c.http, strings.TrimSpace(servers[n%uint64(len(servers))]))
			if err != nil {
				failures.CompareAndSwap(n, n+1)
			}
			return body, err
		},
		Send: func(ctx context.Context, method, path string) ([]byte, error) {
			return c.sendHTTP(ctx, httpRequest{method: method, path: path, repeatable: true})
		},
	}
}
