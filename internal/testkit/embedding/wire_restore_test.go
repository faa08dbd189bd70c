//go:build integration

package embedding

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a run from a backup stays one, wherever its data goes and however it begins. Method: runs wait
// before their payment while the data is marked as restored and moved, and then continue.

var wiresOnSignal = job.Handle(func(ctx flow, in string) (string, error) {
	if _, err := next.Receive(ctx).Await(ctx); err != nil {
		return "", err
	}
	return work.Call(ctx, in)
})

// markRestored writes the file that a restore leaves, and returns its name.
func markRestored(t *testing.T, dir string) string {
	name := filepath.Join(dir, "RESTORED")
	is(t, os.WriteFile(name, []byte(time.Now().Format(time.RFC3339Nano)), 0o600), nil)
	return name
}

// checkRestore starts runs in a directory, and continues them where the result of restore says.
func checkRestore(t *testing.T, restore func(dir string) server.Option) {
	var b bank
	dir := t.TempDir()
	r := newRig(t).start(b.app(wiresOnSignal), inDirectory(dir))
	must(job.Submit(r.c, "open", "open"))
	must(job.Submit(r.c, "restarted", "restarted"))
	r.stop()

	r.start(b.app(wiresOnSignal), restore(dir))
	is(t, job.Terminate(r.c, "restarted"), nil)
	is(t, job.Restart(r.c, "restarted"), nil)
	for _, id := range []string{"open", "restarted"} {
		is(t, next.Submit(r.c, id, ""), nil)
		r.awaitHeld(id)
	}
	must(job.Submit(r.c, "new", "new"))
	is(t, next.Submit(r.c, "new", ""), nil)
	equal(t, must(job.Result(r.c, "new")), "new")
	is(t, job.Resume(r.c, "open"), nil)
	equal(t, must(job.Result(r.c, "open")), "open")
	equal(t, b.calls.String(), "new;open;")
}

func TestDelayedRunFromABackupIsHeld(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		dir := t.TempDir()
		r.start(b.app(callsWork), inDirectory(dir))
		must(job.Submit(r.c, "old", "old", holdfast.After(time.Minute)))
		r.stop()
		time.Sleep(time.Second)
		markRestored(t, dir)
		r.start(b.app(callsWork), inDirectory(dir))
		must(job.Submit(r.c, "new", "new", holdfast.After(time.Minute)))
		time.Sleep(2 * time.Minute)
		matches(t, must(job.Status(r.c, "old")).Parked, "may have run before the restore")
		equal(t, b.calls.String(), "new;")
	})
}

// A replica that gets its data from the leader lacks the file too.
func TestRestoreOutlastsItsFileAndARepartition(t *testing.T) {
	checkRestore(t, func(dir string) server.Option {
		mark := markRestored(t, dir)
		newRig(t).start(new(bank).app(wiresOnSignal), inDirectory(dir)).stop()
		is(t, os.Remove(mark), nil)
		to := t.TempDir()
		output, problems := command(t, "repartition --partitions 3 --data "+dir+" --to "+to)
		matches(t, output+problems, "placed anew")
		return func(c *server.Config) { c.DataDir = to }
	})
}

func TestRestoreOutlastsAnImport(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	url := database.ForTest(t).URL()
	checkRestore(t, func(dir string) server.Option {
		markRestored(t, dir)
		is(t, (&server.Transfer{Cluster: url, DataDir: dir}).Run(t.Context(), nil, io.Discard, io.Discard), nil)
		return func(c *server.Config) { c.Cluster = url }
	})
}

func TestRestoreOutlastsAnExport(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	url := database.ForTest(t).URL()
	checkRestore(t, func(dir string) server.Option {
		is(t, (&server.Transfer{Cluster: url, DataDir: dir}).Run(t.Context(), nil, io.Discard, io.Discard), nil)
		must((&server.RestoreMark{Cluster: url, Activate: true}).Run(t.Context()))
		to := t.TempDir()
		is(t, (&server.Transfer{Export: true, Cluster: url, DataDir: to}).Run(t.Context(), nil, io.Discard, io.Discard), nil)
		return inDirectory(to)
	})
}
