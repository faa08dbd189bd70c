//go:build integration

package server

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a transfer makes rows of old checkpoints without a program, and loses no state, timer or open run.
// Method: golden directories pass through repartition, and then through the checks of the golden data.

func TestCheckpointsOfAReleaseAreMovedAndContinued(t *testing.T) {
	skipUnderRace(t, "moves the data of older releases")
	for _, name := range []string{"72538dc/directory", "2a95a3a/directory-encrypted", "24ee1d43/directory-yard", "0.9.0/directory-format2"} {
		// The golden data has two partitions, and its checks want two again.
		for _, moves := range [][]int{{2}, {5, 2}} {
			t.Run(fmt.Sprint(name, moves), func(t *testing.T) {
				if !strings.HasSuffix(name, yardSuffix) {
					fulltest.Slow(t, "moves one of many copies of the depot")
				}
				dir := filepath.Dir(name)
				moved := moveGolden(t, filepath.Join("testdata/releases", name+".txt"), moves)
				continueRelease(t, cmp.Or(releaseNumbers[dir], dir), moved, soon/2)
			})
		}
	}
}

// moveGolden gives a golden directory some numbers of partitions in turn. It returns a file like the golden one with
// the result.
func moveGolden(t *testing.T, file string, moves []int) string {
	keys := depotConfig(t, strings.TrimSuffix(filepath.Base(file), ".txt")).EncryptionKeys
	data := unpack(t, readGolden(t, file))
	for _, partitions := range moves {
		move := Repartition{DataDir: data, To: t.TempDir(), Partitions: partitions, EncryptionKeys: keys}
		if err := move.Run(t.Context(), nil, io.Discard, io.Discard); err != nil {
			t.Fatal(err)
		}
		data = move.To
	}
	wantRowsAfterConversion(t, data)

	// The checks read the name of the release from the path, and some need the other files of the release.
	release := filepath.Join(t.TempDir(), filepath.Base(filepath.Dir(file)))
	if err := os.CopyFS(release, os.DirFS(filepath.Dir(file))); err != nil {
		t.Fatal(err)
	}
	moved := filepath.Join(release, filepath.Base(file))
	if err := os.WriteFile(moved, pack(t, data), 0o600); err != nil {
		t.Fatal(err)
	}
	return moved
}

// wantRowsAfterConversion fails unless a directory has rows, and the oldest format that this release writes.
func wantRowsAfterConversion(t *testing.T, dir string) {
	t.Helper()
	h, err := embedded.Open(embedded.Config{Dir: dir, Identity: host.Identity{Partitions: 2}})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()

	hasRows, err := recovery.HasRows(h)
	if format := host.ReaderOf(h); !hasRows || format != msg.FormatServedMin {
		t.Fatalf("got rows %v, format %d and the error %v, want rows in format %d", hasRows, format, err, msg.FormatServedMin)
	}
}
