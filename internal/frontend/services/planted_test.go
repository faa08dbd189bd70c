//go:build integration

package services_test

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// An overlay plants each bug, so the compiler builds only the fold and this package again.
// TestWorlds passes the same seeds without it.
func TestPlantedBugsAreFound(t *testing.T) {
	fulltest.Slow(t, "it builds the worlds three times")
	for _, bug := range []struct{ name, file, right, wrong string }{
		{"AcceptAnyBatch", "fold/fold.go", " && b.Number == f.batches && (b.First || b.Token == f.token)", ""},
		{"ForwardAfterOtherBatch", "fold/cursor.go", "f.token != c.token", "false"},
		{"SleepThroughNews", "fold/fold.go", "b.Seen", "f.notifications"},
	} {
		t.Run(bug.name, func(t *testing.T) {
			source, err := os.ReadFile(bug.file)
			if err != nil || strings.Count(string(source), bug.right) != 1 {
				t.Fatalf("want %q once in %s (%v): plant the bug in the new code", bug.right, bug.file, err)
			}
			planted, overlay := filepath.Join(t.TempDir(), "planted.go"), filepath.Join(t.TempDir(), "overlay.json")
			list, err := json.Marshal(map[string]any{"Replace": map[string]string{bug.file: planted}})
			source = []byte(strings.Replace(string(source), bug.right, bug.wrong, 1))
			if err := errors.Join(err, os.WriteFile(overlay, list, 0o600), os.WriteFile(planted, source, 0o600)); err != nil {
				t.Fatal(err)
			}
			out, err := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", overlay, "-run", "^TestWorlds$", ".", "-seeds=150").CombinedOutput()
			found := regexp.MustCompile(`seed \d+: [^;]*`).Find(out)
			if found == nil {
				t.Fatalf("no world has found the bug: %v\n%s", err, out)
			}
			t.Logf("%s", found)
		})
	}
}
