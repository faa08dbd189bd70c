package embedded

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
)

func openAndClose(dir string) error {
	h, err := Open(Config{Dir: dir, Identity: host.Identity{Partitions: 1}})
	if err != nil {
		return err
	}
	return h.Close()
}

func TestNoDataDirectoryIsCreatedDirectlyInsideAnother(t *testing.T) {
	t.Parallel()
	outer := t.TempDir()
	if err := openAndClose(outer); err != nil {
		t.Fatal(err)
	}

	inner := filepath.Join(outer, "holdfast-data")
	err := openAndClose(inner)
	if !errors.Is(err, host.ErrIncompatible) || !strings.Contains(err.Error(), inner+" would be created inside "+outer) {
		t.Errorf("got %v, want a refusal with both directories", err)
	}
	if _, err := os.Stat(inner); !os.IsNotExist(err) {
		t.Errorf("got %v, want no new directory", err)
	}

	// An empty one may be a volume.
	if err := os.MkdirAll(filepath.Join(inner, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := openAndClose(inner); !errors.Is(err, host.ErrIncompatible) {
		t.Errorf("got %v for an empty directory, want a refusal", err)
	}
}

func TestExistingDataOpensInsideAnotherDirectory(t *testing.T) {
	t.Parallel()
	outer, elsewhere := t.TempDir(), filepath.Join(t.TempDir(), "data")
	inner := filepath.Join(outer, "holdfast-data")
	if err := errors.Join(openAndClose(outer), openAndClose(elsewhere), os.Rename(elsewhere, inner)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(openAndClose(inner), openAndClose(outer)); err != nil {
		t.Error(err)
	}
}

func TestOnlyFilesOfHoldfastKeepADataDirectoryAway(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		file, text, child string
		refused           bool
	}{
		{"REPLICA", "holdfast replica\nformat 1\n", "data", true},
		{"REPLICA", "holdfast replica\nformat 1\n", "copy", false},
		{"TRANSFER", "holdfast transfer\nstage moved\n", "data", true},
		{"unfinished-copy/LOCK", "", "data", true},
		{"finished-copy/LOCK", "", "data", true},
		{"FORMAT", "the format of our reports is CSV\n", "data", false},
		{"CATALOG", "apples\n", "data", false},
		{"REPLICA/replica.go", "package replica\n", "data", false},
		{"other/FORMAT", "holdfast data directory\n", "data", false},
	} {
		parent := t.TempDir()
		file := filepath.Join(parent, c.file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(c.text), 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := CheckPlace(filepath.Join(parent, c.child)); (err != nil) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
