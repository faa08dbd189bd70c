//go:build integration

package cli

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/server"
)

func TestServiceLimitSetsAndRemovesAQueue(t *testing.T) {
	t.Parallel()
	r := newServiceRig(t, server.Config{DataDir: t.TempDir()})
	r.register()
	r.run("concurrency 20, rate 10 per 1s\n", "service", "limit", "Desk/visit", "--concurrency", "20", "--rate", "10/s")
	r.run("each key: concurrency 2\n", "service", "limit", "Desk/visit", "--each-key", "--concurrency", "2")
	r.run(`"concurrency":5`, "service", "limit", "Desk/visit", "--key", "acme", "--concurrency", "5", "--json")
	r.run("service:Safe", "service", "limit", "Safe", "--concurrency", "1")
	r.call("/Desk/visit", classified)
	r.run("service:Desk:visit", "queues")
	r.run("acme", "queues", "show", "service:Desk:visit")
	r.page("/ui/queues/service:Desk:visit", "acme")
	r.run("paused", "queues", "pause", "service:Safe")
	r.run("open, removed", "service", "limit", "Safe", "--remove")
	r.call("/Safe/ann/put", classified)

	for text, arguments := range map[string][]string{
		`has no handler "vist"`:           {"Desk/vist", "--concurrency", "1"},
		`"Dusk" is not registered`:        {"Dusk", "--concurrency", "1"},
		"there is no limit":               {"Safe", "--remove"},
		"no limit is given":               {"Desk"},
		"want SERVICE or SERVICE/HANDLER": {"Safe/ann/put", "--concurrency", "1"},
		"--remove takes no limits":        {"Desk/visit", "--remove", "--key", "acme"},
	} {
		got := runAt(t, r.Addr(), "", append([]string{"service", "limit"}, arguments...)...)
		if got.code == 0 || !strings.Contains(got.stderr, text) {
			t.Errorf("%q: got %+v, want an error with %q", arguments, got, text)
		}
	}
}
