//go:build integration

package server

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: held data leaves the brokers and the backups of its original alone. Method: as in restored_activate_test.go.

func TestSourceOfHeldDataReadsNothing(t *testing.T) {
	r := newBillingRig(t)
	var reads atomic.Int32
	memory := &brokertest.Memory{Fail: func(ctx context.Context, step string) error {
		if step != "bounds" {
			reads.Add(1)
		}
		return ctx.Err()
	}}
	start := func(c Config) *runningServer {
		c.App, c.Brokers = holdfast.NewApp("shop", r.parts()), []string{"main=kafka://127.0.0.1:1"} // the driver ignores the address
		c.Drivers = map[string]broker.Driver{"kafka": func(broker.Config) (broker.Conn, error) { return memory, nil }}
		c.Connect = hookFile(t, `{"sources":{"sales":{"from":"main/sales","to":"entity/tally/add","start":"oldest"}}}`)
		return startServer(t, c).waitReady()
	}
	sell := func(amount string) { memory.Append("sales", broker.Record{Key: []byte("a"), Value: []byte(amount)}) }

	sell("7")
	s := start(Config{DataDir: t.TempDir(), Partitions: 2})
	s.awaitAnswer("/v1/entities/tally/a", ":7")
	s.awaitAnswer("/v1/sources/sales", `"lag":0`)
	archive := (&sinkRig{t: t, runningServer: s}).backUp(false)
	endAll(t, s)

	sell("20")
	reads.Store(0)
	s = start(r.restore(archive, t.TempDir(), false))
	s.awaitAnswer("/v1/sources/sales", `"lag":1`)
	s.says("POST", "/v1/sources/sales/pause", "", http.StatusServiceUnavailable, "holdfast activate")
	s.expect("POST", "/v1/entities/tally/a/get", "", http.StatusOK, "7")
	if n, tasks := reads.Load(), r.overview(s).Counters.Activities; n != 0 || tasks != 0 {
		t.Errorf("got %d steps at the broker and %d tasks, want none", n, tasks)
	}

	s.activate()
	s.awaitAnswer("/v1/sources/sales", `"lag":0`)
	s.expect("POST", "/v1/entities/tally/a/get", "", http.StatusOK, "27")
	endAll(t, s)
}

func TestHeldDataLeavesTheArchiveToItsOriginal(t *testing.T) {
	r := newBillingRig(t)
	original := startServer(t, Config{App: holdfast.NewApp("shop", r.parts()), DataDir: t.TempDir(), Partitions: 2}).waitReady()
	original.expect("POST", "/v1/entities/tally/a/add", "7", http.StatusOK, "7")
	archive := (&sinkRig{t: t, runningServer: original}).backUp(false)
	copied := r.startCopy(r.restore(archive, t.TempDir(), false))

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	stray, ended := copied.newBackup(archive, true), make(chan error, 1)
	go func() { ended <- stray.Run(ctx) }()
	livetest.Eventually(t, "the backup of the copy has an answer", func() bool {
		p := stray.Progress()
		return strings.Contains(p.Problem, "503") || !p.Until.IsZero()
	})
	stop()
	r.must(<-ended)
	if until := stray.Progress().Until; !until.IsZero() {
		t.Errorf("the copy has told its original's archive that it has everything until %v", until)
	}

	original.expect("POST", "/v1/entities/tally/a/add", "1", http.StatusOK, "8")
	r.must(original.newBackup(archive, false).Run(t.Context()))
	endAll(t, original, copied)

	// Held data continues a target of its own, and that of the original after the activation.
	c := r.restore(archive, t.TempDir(), false)
	copied = r.startCopy(c)
	own := (&sinkRig{t: t, runningServer: copied}).backUp(false)
	endAll(t, copied)
	copied = r.startCopy(c)
	r.must(copied.newBackup(own, false).Run(t.Context()))
	copied.activate()
	r.must(copied.newBackup(archive, false).Run(t.Context()))
	endAll(t, copied)
}
