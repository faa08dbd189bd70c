//go:build integration

package server

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

func TestAServerWarnsOfAFieldThatCanLoseData(t *testing.T) {
	type stamp struct {
		time.Time
		By string
	}
	type document struct{ Approved stamp }
	app := holdfast.NewApp("a", holdfast.NewRead[holdfast.Void, int](holdfast.NewEntity[document]("document"), "size").Handle(
		func(*holdfast.ReadContext[document], holdfast.Void) (int, error) { return 0, nil }))
	var log strings.Builder
	if _, err := New(Config{App: app, DataDir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&log, nil))}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(log.String(), "level=WARN") || !strings.Contains(log.String(), "document.Approved.By") {
		t.Errorf("got the log %q, want a warning with the field", log.String())
	}
}
