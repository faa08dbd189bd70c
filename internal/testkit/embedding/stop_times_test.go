//go:build integration

package embedding

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a stop keeps its order at both ends of a server's life: during the start, and when the time runs out.

// slowHost takes a tenth of a second for each append.
type slowHost struct{ host.Host }

func (h slowHost) Log() host.Log { return slowLog{h.Host.Log()} }

func (h slowHost) Files() host.Files { return host.FilesOf(h.Host) }

type slowLog struct{ host.Log }

func (l slowLog) Append(f *host.Frame) error {
	time.Sleep(time.Second / 10)
	return l.Log.Append(f)
}

func TestStopDuringTheStartServesARecoveredPayment(t *testing.T) {
	// Each new queue makes the start one append longer. The stop does not wait for a hundred.
	for _, queues := range []int{15, 100} {
		inBubble(t, func(t *testing.T, r *rig) {
			running, stop := context.WithCancel(t.Context())
			defer stop()
			parts := []holdfast.Part{appends, callsWork, work.Handle(func(ctx context.Context, in string) (string, error) {
				matches(t, r.send("GET /readyz", ""), "recovering")
				stop()
				time.Sleep(3 * time.Second)
				return touch.Call(holdfast.ClientFrom(ctx), "books", in)
			}, holdfast.AtMostOnce())}
			is(t, r.start(appOf(parts...)).Drain(t.Context()), nil)
			r.submitEach("paid")
			r.stop()
			for n := range queues {
				parts = append(parts, holdfast.NewQueue(fmt.Sprint("q", n)).Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}))
			}
			r.Server = must(server.New(server.Config{App: appOf(parts...), Host: slowHost{must(r.store.Open())},
				Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff, Logger: slog.New(slog.DiscardHandler)}))
			is(t, r.Run(running), nil)
			equal(t, codeOf(job.Result(r.start(appOf(parts...)).c, "paid")), "paid")
		})
	}
}

func TestLongStepLeavesTheTimeForSaving(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		app := appOf(appends, callsWork, work.Handle(sleeps, holdfast.Local(), holdfast.Timeout(time.Minute)))
		running := livetest.Start(r.prepare(app, func(c *server.Config) { c.ShutdownTimeout = 5 * time.Second }))
		must(touch.Call(r.c, "a", "saved"))
		r.submitEach("50s")
		began := time.Now()
		matches(t, fmt.Sprint(running.Stop()), "1 unfinished handlers")
		equal(t, time.Since(began).Truncate(time.Second), 4*time.Second)
		equal(t, codeOf(job.Result(r.start(app).c, "50s")), "50s")
		matches(t, r.log.String(), `(?s)msg=stopped.*msg=recovered [^\n]*records=0 `)
	})
}
