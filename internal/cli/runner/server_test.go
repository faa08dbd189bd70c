//go:build integration

package runner_test

import (
	"context"
	"flag"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/cli/runner"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// publish stores an event in the server of a command line.
func publish(t *testing.T, arguments ...string) (status int, err error) {
	s, set := runner.Server{Address: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}, flag.NewFlagSet("run", flag.PanicOnError)
	s.Register(set)
	_ = set.Parse(arguments)
	return s.With(t.Context(), func(_ context.Context, to runner.Access) (int, error) {
		const event = `{"specversion": "1.0", "id": "1", "source": "test", "type": "news"}`
		response, err := http.Post("http://"+to.Address+"/v1/topics/news", topic.TypeStructured, strings.NewReader(event))
		if err != nil {
			return 0, err
		}
		return response.StatusCode, response.Body.Close()
	})
}

func TestOwnServerEncryptsItsData(t *testing.T) {
	data, keys := t.TempDir(), filepath.Join(t.TempDir(), "keys")
	if err := keyring.Add(keys, "first"); err != nil {
		t.Fatal(err)
	}
	if status, err := publish(t, "--data", data, "--encryption-keys", keys); status != http.StatusNoContent || err != nil {
		t.Fatalf("got %d, %v; want 204", status, err)
	}
	for want, arguments := range map[string][]string{`the key "first"`: {"--data", data}, "without --data": {"--encryption-keys", keys}} {
		if _, err := publish(t, arguments...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", arguments, err, want)
		}
	}
}
