//go:build integration

package server

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

type branching[T any] struct{ Containers, Volumes, Conditions, Tolerations *T }

// podLike has thousands of fields.
type podLike = branching[branching[branching[branching[branching[branching[int]]]]]]

// crowdedApp has an account beside activities whose results would fill the record of fields twice.
func crowdedApp[S any](cents func(*S) *int) *holdfast.App {
	add := holdfast.NewUpdate[int, int](holdfast.NewEntity[S]("account"), "add")
	parts := holdfast.Parts{add.Handle(func(ctx *holdfast.UpdateContext[S], n int) (int, error) {
		*cents(&ctx.State) += n
		return *cents(&ctx.State), nil
	})}
	for n := range 20 {
		pod := holdfast.NewActivity[string, *podLike](fmt.Sprintf("pod%02d", n))
		parts = append(parts, pod.Handle(func(context.Context, string) (*podLike, error) { return nil, nil }))
	}
	return holdfast.NewApp("crowded", parts)
}

func TestLargeResultsLeaveAStateItsProtection(t *testing.T) {
	type before struct{ Cents int }
	type after struct{ Balance int }
	data := t.TempDir()
	addWith := func(app *holdfast.App) (status int, logged string) {
		var log strings.Builder
		s, err := New(Config{App: app, DataDir: data, Listen: ListenOff, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		stop := livetest.Serve(t, s)

		w := httptest.NewRecorder()
		livetest.Direct(s.Handler()).ServeHTTP(w, httptest.NewRequest(http.MethodPost, "http://localhost/v1/entities/account/a/add", strings.NewReader("100")))
		if err := stop(); err != nil {
			t.Fatal(err)
		}
		return w.Code, log.String()
	}

	status, logged := addWith(crowdedApp(func(s *before) *int { return &s.Cents }))
	if status != http.StatusOK || strings.Count(logged, "the result of activity pod19") != 1 || strings.Contains(logged, "activity pod00") {
		t.Errorf("got %d, want 200 and a warning of the last result only in:\n%s", status, logged)
	}

	if status, _ := addWith(crowdedApp(func(s *after) *int { return &s.Balance })); status != http.StatusServiceUnavailable {
		t.Errorf("after a rename: got %d, want 503", status)
	}
}

func TestCheckWarnsOfTypesWithoutARecord(t *testing.T) {
	found := checkedPartition(t, crowdedApp(func(n *int) *int { return n }), engine.New(engine.Config{Partitions: 1}))

	if !strings.Contains(fmt.Sprint(found), "no room for the result of activity pod19") {
		t.Errorf("got %+v, want the last result among them", found)
	}
	for _, f := range found {
		if !f.Warning {
			t.Errorf("got %+v, want only warnings", f)
		}
	}
}
