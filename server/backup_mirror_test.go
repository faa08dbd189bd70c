//go:build integration

package server

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestNextLeaderKeepsTheLogForABackup(t *testing.T) {
	fulltest.Slow(t, "waits for elections and a backup in real time")
	t.Parallel()
	configs, to := replicaConfigs(t), backup.Location{Name: t.TempDir()}
	servers := startSecrets(t, configs[:]...)
	backUp := func() backup.Progress {
		b := backup.New(backup.Config{To: to, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
			request, _ := http.NewRequestWithContext(ctx, method, "http://"+servers[0].Addr()+path, nil)
			request.Close = true
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return nil, err
			}
			if response.StatusCode >= 300 {
				return nil, errors.Join(errors.New(response.Status), response.Body.Close())
			}
			return response.Body, nil
		}})
		if err := b.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		return b.Progress()
	}
	servers[0].secret(keepSecret, "other", "stays")
	target := backUp().Target
	for _, c := range configs {
		livetest.Eventually(t, "each replica knows the target", func() bool {
			text, _ := os.ReadFile(filepath.Join(c.DataDir, "BACKUPS"))
			return strings.Contains(string(text), target)
		})
	}
	marker := servers[0].plantMarker()
	old := max(0, slices.IndexFunc(servers, func(s *runningServer) bool { return s.metrics.backups.feed.Load() != nil }))
	endAll(t, servers[old])
	servers[(old+1)%len(servers)].secret(keepSecret, "kept", "")
	servers[old] = startSecrets(t, configs[old])[0]
	status, text := http.StatusServiceUnavailable, ""
	for attempt := 0; attempt < 5 && status >= 500; attempt++ {
		status, text = servers[0].ask("POST", "/v1/compact", "")
	}
	if status != http.StatusConflict || !strings.Contains(text, target) {
		t.Errorf("got %d %s, want the name of the backup", status, text)
	}
	t.Log("gaps:", backUp().Gaps) // a follower may have trimmed its log before it led
	for attempt := 0; attempt < 10 && status != http.StatusOK; attempt++ {
		backUp()
		status, _ = servers[0].ask("POST", "/v1/compact?resume=true", "")
	}
	wantMarkerGone(t, marker, nil, configs[:]...)
	endAll(t, servers...)
}
