//go:build integration

package tck_test

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The user function starts through a link to the shell, which the test replaces after two idle stops.
func TestIdleFunctionIsStoppedAndStartedForCalls(t *testing.T) {
	fulltest.Slow(t, "waits for idle stops")
	t.Parallel()
	fails, err := exec.LookPath("false")
	if err != nil {
		t.Fatal(err)
	}
	for name, breakIt := range map[string]func(link string) error{
		"it ends at its start": func(link string) error { return os.Symlink(fails, link) },
		"it is missing":        func(string) error { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			function, link := livetest.FreeAddress(t), filepath.Join(t.TempDir(), "function")
			if err := os.Symlink("/bin/sh", link); err != nil {
				t.Fatal(err)
			}
			flags := []string{"--server", "127.0.0.1:0", "--data", t.TempDir(), "--idle", "1s", "--", link, "-c", `exec "$@"`, "sh"}
			proxy := startProxy(t, function, append(flags, launcher.Self("model")...)...).listening()
			d, path := &drill{proxy: dial(t, proxy.address)}, "/"+model.Sourced+"/Process"
			awaitStop := func(number string) {
				livetest.Eventually(t, "the user function has stopped", func() bool {
					return strings.Contains(fetch(http.MethodGet, proxy.address+"/metrics", ""), "cloudstate_function_idle_stops_total "+number) && !accepts(function)
				})
			}
			awaitStop("1")
			if got := fetch(http.MethodGet, proxy.address+"/readyz", ""); !strings.Contains(got, "ok") {
				t.Errorf("got %s, want a ready proxy", got)
			}
			if got := fetch(http.MethodPost, proxy.address+"/tck/model/eventsourced/a", `{"actions": [{"emit": {"value": "x"}}]}`); !strings.Contains(got, `"x"`) {
				t.Errorf("got %s, want the state x", got)
			}
			awaitStop("2")
			if err := errors.Join(os.Remove(link), breakIt(link)); err != nil {
				t.Fatal(err)
			}
			_, err := d.invoke(t.Context(), path, model.Append(model.Sourced, "a", "y"))
			if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "it has ended or cannot start") {
				t.Errorf("got %v, want Unavailable with the reason", err)
			}
			if <-proxy.Exited(); proxy.Code() != 1 {
				t.Errorf("got the exit code %d, want 1", proxy.Code())
			}
		})
	}
}
