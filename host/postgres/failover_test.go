package postgres

import (
	"errors"
	"net/url"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/crashtest/database"
)

// TestAppendIsConfirmedOnlyIfTheStandbyHasTheFrame stops the synchronous standby of a server,
// which then stores a frame that its standby lacks. PostgreSQL confirms the frame after the
// request is cancelled, and again after a restart. Then the standby takes over.
func TestAppendIsConfirmedOnlyIfTheStandbyHasTheFrame(t *testing.T) {
	if server == nil {
		t.Skip(database.ErrMissing)
	}
	primary, standby := replicated(t)

	first, second := address(t, primary), address(t, standby)
	w := join(t, "postgres://holdfast@"+first+","+second+"/postgres")
	if err := w.acquire(); err != nil {
		t.Fatal(err)
	}
	if err := w.append(1); err != nil {
		t.Fatal(err)
	}
	standby.Kill()
	appended := make(chan error, 1)
	go func() { appended <- w.append(2) }()
	select {
	case err := <-appended:
		t.Fatalf("append without the standby: got %v, want it to wait", err)
	case <-time.After(time.Second):
	}
	primary.Kill()
	if err := errors.Join(standby.Start(t.Context()), standby.Promote()); err != nil {
		t.Fatal(err)
	}
	if err := <-appended; err != nil {
		t.Fatalf("append after the standby took over: %v", err)
	}
	if err := w.append(3); err != nil {
		t.Fatal(err)
	}
	check(t, w.log, w)
}

// replicated starts a server with a synchronous standby.
func replicated(t *testing.T) (primary, standby *database.Server) {
	t.Helper()
	primary, err := database.New(t.Context(), "fsync=off")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { primary.Remove() })
	if standby, err = primary.NewStandby(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { standby.Remove() })
	if err := primary.WaitForStandby(t.Context()); err != nil {
		t.Fatal(err)
	}
	return primary, standby
}

// address returns host and port of a server.
func address(t *testing.T, s *database.Server) string {
	t.Helper()
	u, err := url.Parse(s.URL())
	if err != nil {
		t.Fatal(err)
	}
	return u.Host
}
