package transfer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/store/backup"
)

// BetweenDirectories is Run from one data directory to another. It sets the sites and the log groups of c.
func BetweenDirectories(ctx context.Context, from, to string, c Config) (r Report, err error) {
	// Each directory records the other one's path, and a repeat may have another working directory.
	if from, err = filepath.Abs(from); err != nil {
		return r, err
	}
	if to, err = filepath.Abs(to); err != nil {
		return r, err
	}

	// A rehearsal may read the copy of a replica, because FromDirectory detaches it before the move.
	if !c.rehearses {
		if err := checkSource(from); err != nil {
			return r, err
		}
	}
	if within, err := isWithin(to, from); err != nil {
		return r, err
	} else if within {
		return r, fmt.Errorf("%s is the data directory, or inside it: choose a new directory beside %s", to, from)
	}
	if err := embedded.CheckPlace(to); err != nil {
		return r, err
	}

	source, err := embedded.OpenSite(embedded.Config{Dir: from, InheritOwner: true})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, source.Close()) }()

	target, err := embedded.OpenSite(embedded.Config{Dir: to})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, target.Close()) }()

	c.Source = source
	c.Target = backup.Successor{Site: target, From: from}
	c.Groups = 1
	return Run(ctx, c)
}

// IsMoved reports whether a data directory is marked as moved.
func IsMoved(ctx context.Context, dir string) (bool, error) {
	if err := checkSource(dir); err != nil {
		return false, err
	}
	site, err := embedded.OpenSite(embedded.Config{Dir: dir, InheritOwner: true})
	if err != nil {
		return false, err
	}
	t, err := site.Transfer(ctx)
	return t.Stage == host.StageMoved, errors.Join(err, site.Close())
}

// checkSource returns an error if a directory is missing, or belongs to a replica. The copy of a replica may
// lack acknowledged frames that are only in the replicated log.
func checkSource(dir string) error {
	if _, err := os.Stat(dir); err != nil { // OpenSite would create it
		return fmt.Errorf("find the data directory: %w", err)
	}
	replica, err := raft.DirectoryOf(dir)
	if replica == "" {
		return err
	}
	return fmt.Errorf("%s belongs to a replica: stop all replicas, start and stop a single server with --data %s, "+
		"and then move that directory (docs/guide/how-to/three-replicas.md)", dir, filepath.Join(replica, raft.CopyName))
}

// isWithin reports whether a path, which need not exist, is a directory or lies below it.
func isWithin(path, dir string) (bool, error) {
	outer, err := os.Stat(dir)
	if err != nil {
		return false, err
	}
	if path, err = filepath.Abs(path); err != nil {
		return false, err
	}

	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if path, err = openfiles.Resolve(path); err != nil { // a link may lead to a subdirectory
			return false, err
		}
		found, err := os.Stat(path)
		if err != nil && !openfiles.IsAbsent(err) {
			return false, err
		}
		if err == nil && os.SameFile(found, outer) {
			return true, nil
		}
	}
	return false, nil
}
