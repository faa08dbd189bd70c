//go:build integration

package server

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: data does not depend on the version of Go that has built the program. Method:
// one build writes the data of a release into a directory, and another one continues a copy of it.

var (
	writeDataTo  = flag.String("write-data", "", "write data for another build into this `directory`")
	readDataFrom = flag.String("read-data", "", "continue the data that another build has written into this `directory`")
	dataStorages = flag.String("storages", "directory", "a `list` of the storages of that data: directory,replicas,postgres")
)

// anotherBuild takes the place of a release's number.
const anotherBuild = "another build"

func TestDataOfAnotherBuildIsOpenedAndContinued(t *testing.T) {
	fulltest.Slow(t, "writes the whole depot")
	t.Parallel()
	for storage := range strings.SplitSeq(*dataStorages, ",") {
		t.Run(storage, func(t *testing.T) { handOverData(t, storage) })
	}
}

func handOverData(t *testing.T, storage string) {
	t.Parallel()
	file := fmt.Sprint(storage, formatSuffix, msg.FormatNewest, ".txt")
	to, from := *writeDataTo, *readDataFrom
	if to == "" && from == "" {
		to = t.TempDir()
		from = to
	}
	if to != "" {
		if err := os.MkdirAll(to, 0o755); err != nil {
			t.Fatal(err)
		}
		writeData(t, filepath.Join(to, file), func(t *testing.T, c Config, w writing) []byte {
			w.stopped = true // a running server may never be idle on a busy machine
			return storedFormats[storage].write(t, c, w)
		})
	}
	if from != "" && !t.Failed() {
		t.Run("read", func(t *testing.T) { continueRelease(t, anotherBuild, filepath.Join(from, file), 2*soon) })
	}
}
