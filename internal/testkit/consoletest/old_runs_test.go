//go:build integration

package consoletest

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

const (
	oneDay = 24 * time.Hour
	// tripsPerDay is more than a page of a list has.
	tripsPerDay = 60
)

var (
	trips    = holdfast.NewWorkflow[int, holdfast.Void]("trip")
	homeward = holdfast.NewSignal[holdfast.Void](trips, "homeward")
)

// tripsApp has runs that complete, fail and stay open, in turn.
func tripsApp() *holdfast.App {
	return holdfast.NewApp("trips", trips.Handle(holdfast.NoResult(func(ctx *holdfast.WorkflowContext, minute int) (err error) {
		switch minute % 3 {
		case 1:
			err = errMail
		case 2:
			_, err = homeward.Receive(ctx).Await(ctx)
		}
		return err
	})).Retain(30*oneDay))
}

// travel serves a directory at an earlier time, and starts a run in each minute. An id has the day and the minute.
func travel(t *testing.T, dir string, from time.Time) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(from))
		s := must(server.New(server.Config{App: tripsApp(), DataDir: dir, Partitions: 2, Listen: server.ListenOff, Logger: slog.New(slog.DiscardHandler)}))
		stop := livetest.Serve(t, s)
		for minute := range tripsPerDay {
			time.Sleep(time.Until(from.Add(time.Duration(minute)*time.Minute + 30*time.Second)))
			must(trips.Submit(s.Client().With(t.Context()), fmt.Sprintf("%s-%02d", from.Format(time.DateOnly), minute), minute))
		}
		synctest.Wait()
		must(0, stop())
	})
}

// OldRuns has the runs that earlier servers have started from 09:00 UTC, 9, 5 and 2 days ago.
func (scenes) OldRuns(t *testing.T) scene {
	dir, today := t.TempDir(), time.Now().UTC().Truncate(oneDay)
	var days []string
	for _, age := range []time.Duration{9 * oneDay, 5 * oneDay, 2 * oneDay} {
		travel(t, dir, today.Add(9*time.Hour-age))
		days = append(days, today.Add(-age).Format(time.DateOnly))
	}
	s := serve(t, query.SQL(), func(c *server.Config) { c.App, c.DataDir = tripsApp(), dir })
	return scene{"server": s.url, "days": days}
}

// Releases has a server for the data of each of some releases. It lacks their workflows, so it only reads the runs.
func (scenes) Releases(t *testing.T) scene {
	opened := time.Now().UTC()
	servers := map[string]string{}
	for release, data := range map[string]struct{ app, file string }{
		"0.1.0": {"depot", "72538dc/directory.txt"},
		"0.2.0": {"depot", "2a95a3a/directory.txt"},
		"0.3.0": {"depot", "0.3.0/directory-format3.txt"},
		"0.9.0": {"stored", "0.9.0/small/open-runs-format7.txt"},
	} {
		servers[release] = serve(t, func(c *server.Config) {
			c.App, c.RenamedFrom = tripsApp(), data.app
			c.DataDir, c.Partitions = goldentest.Unpack(t, goldentest.Read(t, data.file)), 0
		}).url
	}
	return scene{"server": servers["0.1.0"], "releases": servers, "opened": opened}
}
