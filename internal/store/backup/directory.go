package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/base/platform"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

// Names in a data directory. New data is built inside it, because it may be a mount point.
const (
	formatName     = "FORMAT"  // of package embedded: the directory is complete
	replicaName    = "REPLICA" // of package raft
	lockName       = "LOCK"
	followerName   = "FOLLOWER"
	unfinishedName = "unfinished-copy" // is being written
	finishedName   = "finished-copy"   // is being moved up
)

// isFollower reports whether a location is the directory of a follower.
func (l Location) isFollower() (bool, error) {
	if l.Store != nil {
		return false, nil
	}
	return openfiles.Exists(l.Name, followerName)
}

// dataDirectoryAbove returns the data directory of a server or a replica that contains dir, or "".
func dataDirectoryAbove(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if dir, err = openfiles.Resolve(dir); err != nil {
			return "", err
		}
		if found, err := openfiles.Exists(filepath.Dir(dir), formatName, replicaName); err != nil {
			return "", err
		} else if found {
			return filepath.Dir(dir), nil
		}
	}
	return "", nil
}

// checkOwnOrEmpty returns an error unless a directory has the file that marks a kind of target, or is empty.
func checkOwnOrEmpty(dir, marker string) error {
	if own, err := openfiles.Exists(dir, marker); own || err != nil {
		return err
	}
	return checkEmpty(dir, marker)
}

// checkEmpty returns an error if a directory has other names than the allowed ones.
func checkEmpty(dir string, allowed ...string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == formatName }) {
		return fmt.Errorf("%w: %s has the data of a server: choose an empty or a new directory", host.ErrIncompatible, dir)
	}
	for _, e := range entries {
		if !slices.Contains(append(allowed, lockName, "lost+found"), strings.TrimSuffix(e.Name(), ".new")) {
			return fmt.Errorf("%w: %s contains %q: choose an empty or a new directory", host.ErrIncompatible, dir, e.Name())
		}
	}
	return err
}

// directory is a locked directory.
type directory struct{ *embedded.Site }

// lockDirectory creates and locks a directory. It waits as embedded.Config.LockWait says.
func lockDirectory(name string, wait time.Duration) (directory, error) {
	site, err := embedded.OpenSite(dataConfig(name, wait))
	if err != nil {
		return directory{}, err
	}
	if err := feed.SyncDir(filepath.Dir(filepath.Clean(name))); err != nil {
		return directory{}, errors.Join(err, site.Close())
	}
	return directory{site}, nil
}

// sizes has smaller sizes of files in tests.
var sizes embedded.Config

func dataConfig(dir string, wait time.Duration) embedded.Config {
	c := sizes
	c.Dir, c.LockWait = dir, wait
	return c
}

func (d directory) path(names ...string) string {
	return filepath.Join(d.Name(), filepath.Join(names...))
}

// removeNames removes from a directory the names that the unfinished data has, except that of the lock.
func (d directory) removeNames(from string) error {
	entries, err := os.ReadDir(d.path(unfinishedName))
	if openfiles.IsAbsent(err) {
		return nil
	}
	for _, e := range entries {
		if err == nil && e.Name() != lockName {
			err = os.RemoveAll(filepath.Join(from, e.Name()))
		}
	}
	return err
}

// create returns new, unfinished data whose log begins with a frame.
func (d directory) create(partitions, reader int, first *host.Frame) (embedded.Copy, error) {
	config := dataConfig(d.path(unfinishedName), 0)
	if err := d.removeNames(config.Dir); err != nil { // the directory itself keeps servers away
		return embedded.Copy{}, err
	}
	config.Identity.Partitions = partitions
	data, err := embedded.OpenCopy(config, first)
	if err != nil {
		return data, err
	}
	if err := host.Raise(context.Background(), data, reader); err != nil {
		return embedded.Copy{}, errors.Join(err, data.Close())
	}
	return data, nil
}

// finish closes the data of create, and puts it in the place of the directory's own.
func (d directory) finish(data embedded.Copy) error {
	if err := errors.Join(data.Close(), os.RemoveAll(d.path(finishedName))); err != nil {
		return err
	}
	if err := platform.Rename(d.path(unfinishedName), d.path(finishedName)); err != nil {
		return err
	}
	if err := d.moveUp(); err != nil {
		return err
	}
	_ = os.RemoveAll(d.path(finishedName)) // it has only a lock file, and the data is complete
	return nil
}

// settle moves finished data up, and removes unfinished data. It can be repeated after a crash.
func (d directory) settle() error {
	if err := d.moveUp(); err != nil {
		return err
	}
	if err := feed.SyncDir(d.Name()); err != nil { // a killed process may have left its last move in the cache
		return err
	}
	return errors.Join(os.RemoveAll(d.path(finishedName)), os.RemoveAll(d.path(unfinishedName)))
}

// moveUp moves finished data up, if there is any.
func (d directory) moveUp() error {
	steps, err := d.moves()
	for _, step := range steps {
		if err == nil {
			err = feed.SyncDir(d.Name())
		}
		if err == nil {
			err = step()
		}
	}
	return err
}

// moves returns the remaining steps of moveUp. FORMAT leaves first and arrives last, so no server
// starts on a mixture.
func (d directory) moves() (steps []func() error, err error) {
	remove := func(name string) { steps = append(steps, func() error { return os.RemoveAll(d.path(name)) }) }
	move := func(name string) {
		steps = append(steps, func() error { return platform.Rename(d.path(finishedName, name), d.path(name)) })
	}
	if finished, err := openfiles.Exists(d.path(finishedName), formatName); !finished {
		return nil, err
	}
	entries, err := os.ReadDir(d.path(finishedName))
	if err != nil {
		return nil, err
	}
	remove(formatName)
	for _, e := range entries {
		if name := e.Name(); name != formatName && name != lockName {
			remove(name)
			move(name)
		}
	}
	return append(steps, d.moveFormat), nil
}

// moveFormat completes the directory. If that does not become durable, it takes the move back, because the repeat
// of a restore refuses a complete directory.
func (d directory) moveFormat() error {
	below, above := d.path(finishedName, formatName), d.path(formatName)
	if err := platform.Rename(below, above); err != nil {
		return err
	}
	if err := feed.SyncDir(d.Name()); err != nil {
		return errors.Join(err, platform.Rename(above, below))
	}
	return nil
}
