//go:build integration

package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDirectoryWithoutPermissionIsAnError(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root may write everywhere: modes of directories do not hold it back")
	}
	closed := t.TempDir()
	if err := os.Chmod(closed, 0o500); err != nil {
		t.Fatal(err)
	}
	code, stderr := runLine(t, "--data", filepath.Join(closed, "data"), "--listen", "127.0.0.1:0")
	if code != 1 || !strings.Contains(stderr, "not permitted") || !strings.Contains(stderr, "must be able to read and write") {
		t.Errorf("got %d, %s; want 1 with advice", code, stderr)
	}
}
