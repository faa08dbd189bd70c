package kubernetes

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
)

// busyServer has a StatefulService that is ready, and refuses all other requests.
type busyServer struct {
	code    int
	after   string
	refused []string
}

func (b *busyServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	if r.URL.Path == resources+"cart" {
		const ready = `{"metadata":{"name":"cart","generation":1},"spec":{"containers":[{}]},"status":{"summary":"Ready","observedGeneration":1}}`
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(ready))}, nil
	}
	if b.refused = append(b.refused, r.Method); b.code == 0 {
		return nil, io.EOF
	}
	return &http.Response{StatusCode: b.code, Header: http.Header{"Retry-After": {b.after}}, Body: http.NoBody}, nil
}

func TestBusyAPIServerChangesNoStatusAndGetsItsPause(t *testing.T) {
	changed := make(chan struct{})
	close(changed) // events do not shorten the pause
	for name, task := range map[string]func(context.Context, *operator){
		"controller": func(ctx context.Context, o *operator) {
			(&controller{operator: o, slots: make(chan struct{}, 1)}).tend(ctx, "shop", "cart", changed)
		},
		"lease": func(ctx context.Context, o *operator) { o.lead(ctx, nil) },
		"watch": func(ctx context.Context, o *operator) { o.watch(ctx, deployments, nil) },
	} {
		for _, server := range []*busyServer{{code: 429, after: "3"}, {code: 503}, {}} {
			synctest.Test(t, func(t *testing.T) {
				log := slog.New(slog.DiscardHandler)
				client, err := kube.New(kube.Config{Server: "https://127.0.0.1:1", Transport: server, Log: log})
				must(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), 7*time.Second)
				defer cancel()
				task(ctx, &operator{Config{Client: client, Log: log}, newMetrics()})
				if got := strings.Join(server.refused, " "); strings.Contains(got, http.MethodPatch) || server.after != "" && got != "GET GET GET" {
					t.Errorf("%s, with %d: got %s in seven seconds, want only reads, and the pause between them", name, server.code, got)
				}
			})
		}
	}
}
