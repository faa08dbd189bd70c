package archtest

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: the download of the module does not grow unnoticed. Method: Git packs the last commit without its nested
// modules, which the go command leaves out too.

// zipBytesMax is less than the module and the golden data of one more release would need together.
const zipBytesMax = 12_000_000

func TestModuleZipStaysSmall(t *testing.T) {
	fulltest.Slow(t, "compresses the whole module")
	if _, err := os.Stat(filepath.Join(moduleRoot(t), ".git")); err != nil {
		t.Skipf("it needs a clone of the repository: %v", err)
	}
	// Each file's name has the version, so this takes a long one.
	arguments := []string{"archive", "--format=zip", "--prefix=" + modulePath + "@v0.0.0-20260101000000-0123456789ab/", "HEAD", "--", "."}
	for nested := range strings.FieldsSeq(gitOutput(t, "ls-files", "*/go.mod")) {
		arguments = append(arguments, ":!"+path.Dir(nested))
	}
	got := len(gitOutput(t, arguments...))
	t.Logf("the zip has %d bytes", got)
	if got > zipBytesMax {
		t.Errorf("want at most %d bytes\nwhy: every user downloads this. Put a go.mod beside large test data, as in server/testdata/releases", zipBytesMax)
	}
}

func gitOutput(t *testing.T, arguments ...string) string {
	t.Helper()
	var stderr strings.Builder
	command := exec.CommandContext(t.Context(), "git", arguments...)
	command.Dir = moduleRoot(t)
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("git %s: %v: %s", arguments[0], err, &stderr)
	}
	return string(out)
}
