//go:build unix

package embedded

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestOnlyNewFilesInheritTheOwnerOfTheirOwnDirectory(t *testing.T) {
	const user = 1234
	data, foreign := t.TempDir(), t.TempDir()
	if os.Geteuid() != 0 || os.Chown(data, user, user) != nil {
		t.Skip("only root can give files to another user")
	}
	secret := filepath.Join(foreign, "secret")
	if err := errors.Join(
		os.WriteFile(secret, nil, 0o600),
		os.Link(secret, filepath.Join(data, "hard")),
		os.Symlink(secret, filepath.Join(data, "soft")),
		os.Symlink(filepath.Join(foreign, "missing"), filepath.Join(data, "dangling")),
		os.Symlink(foreign, filepath.Join(data, "directory")),
	); err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]uint32{"new": user, "served": 0, "hard": 0, "soft": 0, "dangling": 0, "directory/new": 0} {
		path := filepath.Join(data, name)
		file, err := Config{InheritOwner: name != "served"}.withDefaults().FS.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
		if err != nil {
			t.Fatal(err)
		}

		var got syscall.Stat_t
		if err := errors.Join(file.Close(), syscall.Stat(path, &got)); err != nil || got.Uid != want || got.Mode&0o777 != 0o600 {
			t.Errorf("%s: got the owner %d and the mode %o, %v; want %d and 600", name, got.Uid, got.Mode, err, want)
		}
	}
}
