//go:build integration && linux && (amd64 || arm64)

package badcalls

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// backedUp returns a target that has round 1 in its files, and round 2 in its log.
func backedUp(t testing.TB, to func(string) work) image {
	dir := t.TempDir()
	check(t, serve(t, single(served(t).writeTo(t, t.TempDir())), round(t, 2), to(dir)))
	return imageOf(t, dir)
}

func restore(t testing.TB, from, to string) error {
	_, err := (&backup.Restore{From: backup.Location{Name: from}, Dir: to, Activate: true}).Run(t.Context())
	return err
}

// wantRestored checks that a directory is marked as restored, and has all rounds before the next one.
func wantRestored(t testing.TB, c server.Config, next int) {
	t.Helper()
	if at, err := backup.RestoredAt(c.DataDir); at == 0 {
		t.Errorf("got no time of a restore, and %v", err)
	}
	check(t, serve(t, c, round(t, next)))
}

// backUp fails the calls of both the server and the command.
func backUp(t trial, data image, to work) {
	serveFaulty(t, single(data.writeTo(t, t.path("data"))), to)
	check(t, restore(t, t.path("target"), t.path("restored")))
	wantRestored(t, single(t.path("restored")), 3)
}

func TestFirstBackup(t *testing.T) {
	data := served(t)
	failEach(t, func(t trial) { backUp(t, data, archiveTo(t.path("target"))) })
}

func TestNextBackup(t *testing.T) {
	dir, target := served(t).writeTo(t, t.TempDir()), t.TempDir()
	check(t, serve(t, single(dir), archiveTo(target)))
	data, archive := imageOf(t, dir), imageOf(t, target)
	failEach(t, func(t trial) { backUp(t, data, archiveTo(archive.writeTo(t, t.path("target")))) })
}

func TestBackupToAFollower(t *testing.T) {
	data := served(t)
	failEach(t, func(t trial) { backUp(t, data, followTo(t.path("target"))) })
}

func restoreFrom(t trial, source image) {
	from, to := source.writeTo(t, t.path("backup")), t.path("data")
	if t.faulty(func() error { return restore(t, from, to) }) != nil {
		// Only a restore that has no lock, or cannot create its marker, may leave a directory that passes for a new one.
		if slices.Contains(t.seen(), "write data/LOCK 1") && t.failing != "mkdir data/unfinished-copy 1" {
			wantRefused(t, to)
		}
		check(t, restore(t, from, to))
	}
	wantRestored(t, single(to), 3)
}

func wantRefused(t testing.TB, dir string) {
	t.Helper()
	if err := serve(t, single(dir)); !errors.Is(err, server.ErrIncompatible) || !strings.Contains(err.Error(), "a restore has not finished") {
		t.Fatalf("a start after a failed restore: got %v, want %v", err, server.ErrIncompatible)
	}
}

func TestRestoreFromAnArchive(t *testing.T) {
	archive := backedUp(t, archiveTo)
	failEach(t, func(t trial) { restoreFrom(t, archive) }, "stat data/finished-copy/FORMAT", "^sync data ", "close data/LOCK")
}

func TestRestoreFromAFollower(t *testing.T) {
	follower := backedUp(t, followTo)
	failEach(t, func(t trial) { restoreFrom(t, follower) })
}

func TestRestoreAfterOneThatHasEndedAmongItsMoves(t *testing.T) {
	archive, dir := backedUp(t, archiveTo), t.TempDir()
	check(t, restore(t, archive.writeTo(t, t.TempDir()), dir+"/finished-copy"))
	check(t, os.Rename(dir+"/finished-copy/checkpoints", dir+"/checkpoints"))
	half := imageOf(t, dir)
	failEach(t, func(t trial) {
		half.writeTo(t, t.path("data"))
		restoreFrom(t, archive)
	}, "rename data/unfinished-copy 1")
}

func TestLeftoverOfACompleteRestoreExposesNoData(t *testing.T) {
	dir := served(t).writeTo(t, t.TempDir())
	check(t, os.Mkdir(dir+"/finished-copy", 0o700))
	check(t, os.Remove(dir+"/FORMAT"))
	if err := restore(t, backedUp(t, archiveTo).writeTo(t, t.TempDir()), dir); !errors.Is(err, host.ErrIncompatible) {
		t.Errorf("got %v, want %v", err, host.ErrIncompatible)
	}
}

func TestNoServerStartsAfterTheRestoreOfADamagedArchive(t *testing.T) {
	archive := backedUp(t, archiveTo)
	for _, pattern := range []string{"*.frames", "*.base", "*.slices", "CATALOG"} {
		from, to := archive.writeTo(t, t.TempDir()), t.TempDir()
		names, _ := filepath.Glob(filepath.Join(from, pattern))
		for _, name := range names {
			check(t, os.Truncate(name, 1))
		}
		if err := restore(t, from, to); !errors.Is(err, host.ErrCorrupt) {
			t.Fatalf("%s: got %v, want %v", pattern, err, host.ErrCorrupt)
		}
		wantRefused(t, to)
	}
	to := t.TempDir()
	if err := restore(t, t.TempDir(), to); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without an archive: got %v, want %v", err, os.ErrNotExist)
	}
	wantRefused(t, to)
}

func TestStartWarnsOfARestoreInItsFuture(t *testing.T) {
	for _, ahead := range []time.Duration{-time.Second, 10 * time.Minute} {
		var log livetest.Buffer
		c := single(t.TempDir())
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		check(t, os.WriteFile(c.DataDir+"/RESTORED", time.Now().Add(ahead).AppendFormat(nil, time.RFC3339), 0o600))
		served(t).writeTo(t, c.DataDir)
		check(t, serve(t, c))
		if warned := strings.Contains(log.String(), "restore is in the future"); warned != (ahead > 0) {
			t.Errorf("%v ahead: got the log %s", ahead, &log)
		}
	}
}

func TestRepartition(t *testing.T) {
	dir := t.TempDir()
	check(t, restore(t, backedUp(t, archiveTo).writeTo(t, t.TempDir()), dir))
	data := imageOf(t, dir)
	failEach(t, func(t trial) {
		r := server.Repartition{DataDir: data.writeTo(t, t.path("old")), To: t.path("new"), Partitions: 3}
		t.complete(func() error { return r.Run(t.Context(), app, io.Discard, io.Discard) })
		if err := serve(t, single(r.DataDir)); !errors.Is(err, server.ErrIncompatible) {
			t.Errorf("a start on the old directory: got %v, want %v", err, server.ErrIncompatible)
		}
		c := single(r.To)
		c.Partitions = r.Partitions
		wantRestored(t, c, 3)
	}, "stat old/RESTORED 1")
}
