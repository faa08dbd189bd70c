//go:build integration

package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// archiveOfTally returns the backup of a server with one entity.
func archiveOfTally(t *testing.T) (archive string) {
	t.Helper()
	archive = t.TempDir()
	address, stop := serveTally(t, server.Config{DataDir: t.TempDir()})
	defer stop()
	wantBackupOutput(t, address, 0, "100", "call", "tally", "a", "add", "100")
	wantBackupOutput(t, address, 0, "verified", "backup", "--to", archive)
	return archive
}

// wantNoServer checks that a server refuses a directory with a text.
func wantNoServer(t *testing.T, dir, text string) {
	t.Helper()
	wantBackupOutput(t, "", 1, text, "serve", "--data", dir, "--listen", "127.0.0.1:0")
}

func TestNoServerStartsEmptyInsideRestoredDataOrABackup(t *testing.T) {
	archive, volume := archiveOfTally(t), t.TempDir()
	wantBackupOutput(t, "", 0, "", "restore", "--from", archive, "--data", volume, "--activate")

	for _, outer := range []string{volume, archive} {
		inner := filepath.Join(outer, server.DataDirDefault)
		refusal := inner + " would be created inside " + outer
		wantNoServer(t, inner, refusal)
		wantBackupOutput(t, "", 1, refusal, "restore", "--from", archive, "--data", inner)
		wantBackupOutput(t, "", 1, refusal, "replicas", "key", "--data", inner)

		own := livetest.FreeAddress(t)
		replicas := own + "," + livetest.FreeAddress(t) + "," + livetest.FreeAddress(t)
		wantBackupOutput(t, "", 1, refusal, "serve", "--data", inner, "--listen", "127.0.0.1:0", "--replicas", replicas, "--advertise", own)
		wantAbsent(t, inner)
	}

	// The unit and the images name no directory.
	t.Chdir(volume)
	wantBackupOutput(t, "", 1, "would be created inside", "serve", "--listen", "127.0.0.1:0")

	address, _ := serveTally(t, server.Config{DataDir: volume})
	wantBackupOutput(t, address, 0, "100", "get", "tally", "a")
}

func TestNoServerStartsEmptyAfterARestoreFromAMistypedBackup(t *testing.T) {
	archive := archiveOfTally(t)
	for from, code := range map[string]int{archive + "-typo": 1, "s4://backups/shop": 2, "": 2} {
		target := filepath.Join(t.TempDir(), "data")
		wantBackupOutput(t, "", code, "", "restore", "--from", from, "--data", target)
		wantNoServer(t, target, "a restore has not finished")
		wantNoServer(t, filepath.Join(target, server.DataDirDefault), "a restore has not finished")

		wantBackupOutput(t, "", 0, "has everything until", "restore", "--from", archive, "--data", target)
	}

	abandoned := t.TempDir()
	wantBackupOutput(t, "", 1, "no archive", "restore", "--from", archive+"-typo", "--data", abandoned)
	if err := os.RemoveAll(abandoned); err != nil {
		t.Fatal(err)
	}
	address, _ := serveTally(t, server.Config{DataDir: abandoned})
	wantBackupOutput(t, address, 0, "1", "call", "tally", "a", "add", "1")
}

func TestNoServerStartsEmptyAfterARestoreToAMistypedTime(t *testing.T) {
	t.Parallel()
	archive := archiveOfTally(t)
	for _, at := range []string{"", "14:00"} {
		target := filepath.Join(t.TempDir(), "data")
		wantBackupOutput(t, "", 2, "with its zone", "restore", "--from", archive, "--data", target, "--at", at)
		if _, err := os.Stat(target); err != nil { // a server would start there, and never return
			t.Fatal(err)
		}
		wantNoServer(t, target, "a restore has not finished")

		wantBackupOutput(t, "", 0, "has everything until", "restore", "--from", archive, "--data", target)
	}
}

func TestRestoreRefusesATimeAfterTheEndOfTheBackup(t *testing.T) {
	t.Parallel()
	archive, target := archiveOfTally(t), t.TempDir()
	restore := []string{"restore", "--from", archive, "--data", target, "--activate", "--at"}

	wantBackupOutput(t, "", 1, "leave --at out", append(restore, "9999-01-01T00:00:00Z")...)
	got := runAt(t, "", "", append(restore, time.Now().Add(time.Minute).Format(time.RFC3339))...)
	end := regexp.MustCompile(`it ends at (\S+): .*leave --at out`).FindStringSubmatch(got.stderr)
	if got.code != 1 || end == nil {
		t.Fatalf("got %+v, want a refusal with the end", got)
	}
	wantAbsent(t, filepath.Join(target, "FORMAT"))

	wantBackupOutput(t, "", 0, "has everything until", append(restore, end[1])...)
	address, _ := serveTally(t, server.Config{DataDir: target})
	wantBackupOutput(t, address, 0, "100", "get", "tally", "a")
}
