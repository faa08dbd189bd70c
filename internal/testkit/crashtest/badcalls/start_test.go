//go:build integration && linux && (amd64 || arm64)

package badcalls

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// startTwice serves a round with the fault. The next start repeats that round only if it was not acknowledged.
func startTwice(t trial, c server.Config, number int, more ...work) {
	t.Helper()
	rest := []work{round(t, number), round(t, number+1)}
	acknowledge := func(context.Context, *server.Server) error {
		rest = rest[1:]
		return nil
	}
	t.faulty(func() error { return serve(t, c, append([]work{rest[0], acknowledge}, more...)...) })
	check(t, serve(t, c, append(rest, more...)...))
}

func TestFirstStart(t *testing.T) {
	failEach(t, func(t trial) { startTwice(t, single(t.path("data")), 1) })
}

// The directory has a log to replay, as after a crash, and the target of a backup.
func TestLaterStart(t *testing.T) {
	dir, archive := served(t).writeTo(t, t.TempDir()), t.TempDir()
	check(t, serve(t, single(dir), round(t, 2), archiveTo(archive)))
	contents, err := backup.List(t.Context(), backup.Location{Name: archive}, nil)
	check(t, err)
	restored := t.TempDir()
	check(t, errors.Join(restore(t, archive, restored), os.Rename(dir+"/BACKUPS", restored+"/BACKUPS")))
	data := imageOf(t, restored)
	failEach(t, func(t trial) {
		startTwice(t, single(data.writeTo(t, t.path("data"))), 3, func(ctx context.Context, s *server.Server) error {
			body, err := overHTTP(s)(ctx, http.MethodGet, feed.Path)
			if err != nil {
				return err
			}
			text, err := io.ReadAll(body)
			if err == nil && !strings.Contains(string(text), contents.Target) {
				t.Errorf("got the targets %s, want %s", text, contents.Target)
			}
			return errors.Join(err, body.Close())
		})
	}, "read data/BACKUPS 1")
}

func activate(ctx context.Context, s *server.Server) error {
	_, err := s.Activate(ctx)
	return err
}

func TestStartOnAFollower(t *testing.T) {
	follower := backedUp(t, followTo)
	failEach(t, func(t trial) {
		dir := follower.writeTo(t, t.path("data"))
		t.complete(func() error { return serve(t, single(dir), activate, round(t, 3)) })
		if _, err := os.Stat(t.path("data/FOLLOWER")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("FOLLOWER: got %v, want it to be gone", err)
		}
		wantRestored(t, single(dir), 4)
	}, "stat data/FOLLOWER 2")
}

// replicas has the addresses of three replicas.
type replicas []string

func (r replicas) config(index int, dir string) server.Config {
	c := single(dir)
	c.Replicas = strings.Join(r, ",")
	c.Advertise = r[index]
	return c
}

// voter is a replica that only helps another one to a majority.
type voter struct {
	*livetest.Running
	server *server.Server
}

func (r replicas) start(t testing.TB, index int, dir string) voter {
	c := r.config(index, dir)
	c.ShutdownTimeout = time.Millisecond // it may have no majority by then
	s, err := server.New(c)
	check(t, err)
	running := livetest.Start(s)
	t.Cleanup(func() { running.Stop() })
	return voter{running, s}
}

// replicated returns two of three replicas. Only the first has round 2, and only in its replicated log, as if it had been
// killed before it wrote its copy.
func replicated(t *testing.T) (r replicas, first, third image) {
	r = replicas{livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.FreeAddress(t)}
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	data := served(t)
	for _, dir := range dirs {
		data.writeTo(t, filepath.Join(dir, raft.CopyName))
	}
	second, last := r.start(t, 1, dirs[1]), r.start(t, 2, dirs[2])
	loseLast := func(ctx context.Context, _ *server.Server) error {
		defer last.Stop()
		if err := last.AwaitReady(); err != nil {
			return err
		}
		return round(t, 1)(ctx, last.server) // it has joined if it can forward
	}
	check(t, serve(t, r.config(0, dirs[0]), round(t, 1), loseLast, round(t, 2)))
	second.Stop()
	ownCopy := filepath.Join(dirs[0], raft.CopyName)
	check(t, os.RemoveAll(ownCopy))
	data.writeTo(t, ownCopy)
	return r, imageOf(t, dirs[0]), imageOf(t, dirs[2])
}

func TestStartOfAReplica(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	r, first, third := replicated(t)
	failEach(t, func(t trial) {
		r.start(t, 2, third.writeTo(t, t.TempDir()))
		startTwice(t, r.config(0, first.writeTo(t, t.path("data"))), 3)
	})
}

func TestStartOnTheCopyOfAReplica(t *testing.T) {
	_, first, _ := replicated(t)
	failEach(t, func(t trial) {
		first.writeTo(t, t.path("data"))
		startTwice(t, single(t.path("data/copy")), 3)
		_, err := os.Stat(t.path("data/DETACHED"))
		check(t, err)
	}, "stat data/REPLICA 1")
}
