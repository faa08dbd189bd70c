package openfiles

import (
	"path/filepath"
	"testing"
)

func TestOnlyAMissingNameCountsAsAbsent(t *testing.T) {
	dir := t.TempDir()
	// Each system refuses a name with a NUL, also to its administrator, and so says nothing about the file.
	for name, fails := range map[string]bool{"missing": false, "in\x00valid": true} {
		if found, err := Exists(dir, name); found || (err != nil) != fails {
			t.Errorf("Exists of %q: got %v and the error %v, want false and an error: %v", name, found, err, fails)
		}
		if _, err := Resolve(filepath.Join(dir, name)); (err != nil) != fails {
			t.Errorf("Resolve of %q: got the error %v, want an error: %v", name, err, fails)
		}
	}
}
