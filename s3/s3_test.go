package s3_test

import (
	"errors"
	"log/slog"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/s3"
	"github.com/holdfast-io/holdfast/server"
)

const claimPath = "/v1/cluster/files/claim"

func TestWrongFilesAreRefusedAtTheStart(t *testing.T) {
	nowhere := livetest.FreeAddress(t)
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://"+nowhere)
	t.Setenv("AWS_ACCESS_KEY_ID", "unused")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "unused")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	for _, c := range []struct {
		change func(*server.Config)
		want   string
	}{
		{func(c *server.Config) { c.Cluster, c.DataDir = "", t.TempDir() }, "without Config.Cluster"},
		{func(c *server.Config) { c.Files.Open = nil }, "pass s3.Files()"},
		{func(c *server.Config) { c.Files.Keep = 0 }, "(--files-keep) is missing"},
		{func(c *server.Config) { c.Files.Keep = 59 * time.Minute }, "is 59m0s: it must be at least 1h"},
		{func(c *server.Config) { c.Files.Keep = -time.Hour }, "at least 1h"},
		{func(c *server.Config) { c.Files.CacheBytes = 100 }, "is 100 bytes"},
		{func(c *server.Config) { c.Files.CacheBytes = -1 }, "at least 1MiB"},
		{func(c *server.Config) { c.Files = server.Files{Keep: time.Hour} }, "without Config.Files.Address"},
		{func(c *server.Config) { c.Files = server.Files{Cache: "cache"} }, "without Config.Files.Address"},
		{func(c *server.Config) { c.Files = server.Files{CacheBytes: 1 << 30} }, "without Config.Files.Address"},
		{func(c *server.Config) { c.Files.Address = "state/shop" }, "want s3://BUCKET/PREFIX"},
		{func(c *server.Config) { c.Files.Address = "s3://" }, "want s3://BUCKET/PREFIX"},
		{func(c *server.Config) { c.Files.Address = "s3://id:hidden@state/shop" }, "keys in the environment"},
	} {
		config := server.Config{App: notesApp(), Cluster: "postgres://test@" + nowhere + "/test", DatabaseWait: -1, Listen: "127.0.0.1:0",
			Logger: slog.New(slog.DiscardHandler), Files: server.Files{Address: "s3://state/shop", Keep: time.Hour}}
		s3.Files()(&config)
		c.change(&config)
		s, err := server.New(config)
		if err == nil {
			err = s.Run(t.Context())
		}
		if !errors.Is(err, server.ErrInvalid) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%+v: got %v, want %v with %q", config.Files, err, server.ErrInvalid, c.want)
		}
	}
}

func TestSingleServerHasNoClaimAndNoMetricsOfABucket(t *testing.T) {
	config := server.Config{App: notesApp(), DataDir: t.TempDir(), Partitions: 1, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	s3.Files()(&config)
	s, err := server.New(config)
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	for request, want := range map[[2]string]int{{"POST", claimPath}: 404, {"GET", claimPath}: 405, {"GET", "/metrics"}: 200} {
		w := httptest.NewRecorder()
		livetest.Direct(s.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), request[0], "http://"+s.Addr()+request[1], nil))
		if w.Code != want || strings.Contains(w.Body.String(), "holdfast_files") {
			t.Errorf("%s: got %d %.300s, want %d", request, w.Code, w.Body, want)
		}
	}
}
