package embedded

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-io/holdfast/host"
)

// copyNames are the directories in which package backup builds the data of their parent.
var copyNames = []string{"unfinished-copy", "finished-copy"}

// marker is a file that shows what its directory is. Its beginning tells it from a user's file of that name.
type marker struct {
	name, beginning string
	shows           string
	children        []string // the data directories that belong into such a directory
}

var markers = []marker{
	{formatName, "holdfast data directory\n", "a data directory", nil},
	{transferName, "holdfast transfer\n", "a data directory", nil},
	{"REPLICA", "holdfast replica\n", "the directory of a replica", []string{"copy", "copy.incoming"}}, // of package raft
	{"CATALOG", `{"Format":`, "a backup", nil},                                                         // of package backup
	{"FOLLOWER", "{", "a backup", nil},                                                                 // likewise
}

// CheckPlace returns host.ErrIncompatible if a directory is empty or new, and lies directly inside a data
// directory, a backup or an unfinished restore. The user has then confused the two levels, and a server would
// start empty next to the data that it should serve.
func CheckPlace(dir string) error {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	parent, name := filepath.Dir(dir), filepath.Base(dir)
	if slices.Contains(copyNames, name) || !isUnused(dir) {
		return nil
	}

	for _, m := range markers {
		if m.isIn(parent) && !slices.Contains(m.children, name) {
			return fmt.Errorf("%w: %s would be created inside %s, which is %s: use that one, move its files, or choose a place outside it",
				host.ErrIncompatible, dir, parent, m.shows)
		}
	}
	for _, unfinished := range copyNames {
		if info, err := os.Stat(filepath.Join(parent, unfinished)); err == nil && info.IsDir() {
			return fmt.Errorf("%w: %s would be created inside %s, where a restore has not finished: delete the files there, and restore to %[2]s or start empty",
				host.ErrIncompatible, dir, parent)
		}
	}
	return nil
}

// isUnused reports whether a directory is missing, or has nothing that a program has stored.
func isUnused(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return os.IsNotExist(err)
	}
	return !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != lockName && e.Name() != "lost+found" })
}

// isIn reports whether a directory has the marker. A file that cannot be read proves nothing.
func (m marker) isIn(dir string) bool {
	name := filepath.Join(dir, m.name)
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()

	beginning := make([]byte, len(m.beginning))
	_, err = io.ReadFull(f, beginning)
	return err == nil && string(beginning) == m.beginning
}
