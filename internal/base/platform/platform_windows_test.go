package platform

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// A file from os.Open can be neither renamed nor removed, like one that a virus scanner reads.
func TestCallsWaitForAScannerButNotForever(t *testing.T) {
	elsewhere := filepath.Join(t.TempDir(), "moved")
	for operation, call := range map[string]func(string) error{
		"remove": Remove,
		"rename": func(name string) error { return Rename(name, name+".next") },
		"move":   func(name string) error { return Rename(name, elsewhere) },
		"replace": func(name string) error {
			return errors.Join(os.WriteFile(name+".new", nil, 0o600), Rename(name+".new", name))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			name := newFile(t, "")
			scanner, err := os.Open(name)
			must(t, err)
			defer scanner.Close()
			if err := call(name); !mayBeHeld(err) {
				t.Fatalf("%s a file that stays held: got %v, want a sharing violation", operation, err)
			}

			time.AfterFunc(heldTimeMax/2, func() { scanner.Close() })
			if err := call(name); err != nil {
				t.Errorf("%s a file that is held briefly: %v", operation, err)
			}
		})
	}
}
