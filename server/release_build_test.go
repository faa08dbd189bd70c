//go:build integration

package server

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: data does not depend on the version of Go that has built the program. Method: one build writes the data of a
// release into a directory, and another one continues a copy of it.

var (
	writeDataTo  = flag.String("write-data", "", "write data for another build into this `directory`")
	readDataFrom = flag.String("read-data", "", "continue the data that another build has written into this `directory`")
)

func TestDataOfAnotherBuildIsOpenedAndContinued(t *testing.T) {
	fulltest.Slow(t, "waits for the timers in new data")
	t.Parallel()
	const file = "directory-format6.txt"
	to, from := *writeDataTo, *readDataFrom
	if to == "" && from == "" {
		to = t.TempDir()
		from = to
	}
	if to != "" {
		if err := os.MkdirAll(to, 0o755); err != nil {
			t.Fatal(err)
		}
		writeData(t, filepath.Join(to, file), writeStoppedDirectory)
	}
	if from != "" && !t.Failed() {
		t.Run("read", func(t *testing.T) { continueRelease(t, "another build", filepath.Join(from, file), 2*soon, false) })
	}
}

// writeStoppedDirectory takes the data after the server has stopped, since a running one may never be idle on a busy machine.
func writeStoppedDirectory(t *testing.T, c Config, w writing) []byte {
	c.DataDir = t.TempDir()
	w.pier.fillOlder(t, []Config{c}, w.keys)
	for _, key := range w.keys {
		fillPart(t, []Config{c}, w, key, func(stevedore) {})
	}
	return pack(t, c.DataDir)
}
