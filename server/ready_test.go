//go:build integration

package server

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: /readyz has the reason why a node does not serve, and a node may start before its database.
// Method: a real database, which the test stops and starts.

// awaitReadyz waits until /readyz has a status and a text.
func (r *runningServer) awaitReadyz(status int, text string) {
	r.t.Helper()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		got, answer := r.ask("GET", "/readyz", "")
		if got == status && strings.Contains(answer, text) {
			return
		}
		if time.Now().After(end) {
			r.t.Fatalf("got %d %s, want %d with %q", got, answer, status, text)
		}
	}
}

func (r *runningServer) expectReadyGauge(want string) {
	r.t.Helper()
	if _, text := r.ask("GET", "/metrics", ""); !strings.Contains(text, "\nholdfast_ready "+want+"\n") {
		r.t.Errorf("the metrics lack holdfast_ready %s", want)
	}
}

func TestNodeWaitsForItsDatabaseAndBindsTheAdvertisedAddress(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	db, log := database.ForTest(t), &livetest.Buffer{}
	db.Stop()
	late := startServer(t, Config{Cluster: db.URL(), DatabaseWait: time.Millisecond})
	if err := late.wait(); !strings.Contains(fmt.Sprint(err), "no database within 1ms (--database-wait)") {
		t.Errorf("got %v, want the limit", err)
	}
	open := startServer(t, Config{Cluster: db.URL(), Groups: 2, Advertise: "127.0.0.1:0", Logger: slog.New(slog.NewTextHandler(log, nil))}).waitAddress()
	open.awaitReadyz(503, "the node waits for the database: connect to the database")
	open.expect("GET", "/healthz", "", 200, "")
	open.expectReadyGauge("0")
	discreet := startServer(t, Config{Cluster: db.URL(), VerboseErrors: new(false)}).waitAddress()
	discreet.awaitReadyz(503, `"the node waits for the database: the server's log has the cause"`)
	if err := errors.Join(discreet.end(), db.Start(t.Context())); err != nil {
		t.Fatal(err)
	}
	open.awaitReadyz(200, "ready")
	open.expectReadyGauge("1")
	if !strings.Contains(log.String(), "waiting for the database") || !strings.Contains(log.String(), "listen=127.0.0.1:") {
		t.Errorf("got the log %s, want the wait and a port on loopback", log)
	}
	refused := startServer(t, Config{Cluster: strings.Replace(db.URL(), "://", "://nobody", 1)})
	if err := refused.wait(); err == nil || errors.As(err, new(*net.OpError)) {
		t.Errorf("with an unknown role: got %v, want the refusal of the database", err)
	}
	if err := open.end(); err != nil {
		t.Error(err)
	}
}
