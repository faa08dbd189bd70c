//go:build integration

package server

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the erasure of a run removes its labels. Method: a random marker is in the labels of an open run, of an ended
// one and of one before a restart, and in nothing else.
func TestErasureRemovesLabels(t *testing.T) {
	fulltest.Slow(t, "compacts the files of a server twice")
	t.Parallel()
	marker := rand.Text()
	refund, pay := holdfast.NewWorkflow[bool, bool]("refund"), holdfast.NewActivity[int, int]("pay")
	app := holdfast.NewApp("refunds", pay.Handle(func(context.Context, int) (int, error) { return 0, nil }),
		refund.Handle(func(ctx *holdfast.WorkflowContext, waits bool) (bool, error) {
			labelled := ctx.WithLabel("Refund to " + marker)
			if _, err := pay.Call(labelled, 0); err != nil || !waits {
				return false, err
			}
			return holdfast.NewPromise[bool](labelled).Await(ctx)
		}))
	config := Config{DataDir: t.TempDir(), App: app}
	s := startServer(t, config).waitReady()
	m := marking{marker: marker, c: s.Client().With(t.Context()), fatalf: t.Fatalf}
	m.want(nil, errorOnly(refund.Call(m.c, "ended", false)), refund.RestartWith(m.c, "ended", holdfast.RestartOptions{Force: true}), errorOnly(refund.Result(m.c, "ended")))
	m.want(nil, errorOnly(refund.Submit(m.c, "open", true)))
	shown := strings.Fields("workflows/refund/open workflows/refund/open/steps workflows/refund/open/history workflows/refund/ended/steps")
	has := func(path string) bool {
		_, text := s.ask("GET", "/v1/"+path, "")
		return strings.Contains(text, marker)
	}
	for _, path := range shown {
		livetest.Eventually(t, "the marker in "+path, func() bool { return has(path) })
	}
	s.compactAll("")
	if len(placesWith(t, marker, nil, config)) == 0 {
		t.Error("no file has the marker before the erasure")
	}
	m.want(nil, refund.Erase(m.c, "open"), refund.Erase(m.c, "ended"))
	for _, path := range append(shown, "workflows", "workflows/refund/ended/runs", "waiting", "overview") {
		if has(path) {
			t.Errorf("%s has the marker", path)
		}
	}
	s.compactAll("")
	if places := placesWith(t, marker, nil, config); len(places) > 0 {
		t.Errorf("the marker is in %q", places)
	}
}
