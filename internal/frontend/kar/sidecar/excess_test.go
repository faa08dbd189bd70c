//go:build integration

package sidecar_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/server"
)

func TestEachLimitOfStateIsLoggedWithItsActor(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	text := func(megabytes int) string { return `"` + strings.Repeat("x", megabytes*1_000_000) + `"` }
	r := newRig(t, server.KARConfig{})
	p := r.join(&app{methods: map[string]method{"fill": func(c *call) any {
		for n := range 17 {
			c.set(fmt.Sprint("k", n), text(1))
		}
		return nil
	}}})
	wantRefusal := func(got response, id string, kibibytes int) {
		t.Helper()
		line := regexp.MustCompile(fmt.Sprintf(`level=ERROR msg="a size limit is exceeded" target=\S*%s.* %d\b`, id, kibibytes<<10))
		if got.status != http.StatusRequestEntityTooLarge || !line.MatchString(r.log.String()) {
			t.Errorf("got %d %.100s, want 413 and the log line %s", got.status, got.body, line)
		}
	}

	for n := range 3 {
		want(t, p.ask(http.MethodPut, fmt.Sprint("/kar/v1/actor/A/whole/state/k", n), text(6)), 201, "", "")
	}
	if strings.Contains(r.log.String(), "size limit") {
		t.Error("got an error in the log for values that fit")
	}

	wantRefusal(p.ask(http.MethodGet, "/kar/v1/actor/A/whole/state", ""), "whole", 16_320)
	wantRefusal(p.askBy(h2c, http.MethodPut, "/kar/v1/actor/A/single/state/k", text(17)), "single", 16_256)
	wantRefusal(p.invoke("many", "fill", "[]"), "many", 16_256)
	if got := p.ask(http.MethodGet, "/kar/v1/actor/A/many/state/k0", ""); got.status != http.StatusNotFound {
		t.Errorf("got %d for a write of the failed method, want 404", got.status)
	}
}
