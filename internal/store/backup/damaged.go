package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/host"
)

// This file lets a verification mark damaged parts of files and checkpoints, so that the next backup copies them again.

// markPrefix and the name of a damaged object are the name of its mark.
const markPrefix = "DAMAGED-"

// verifyParts reads objects that are not of the log, and marks the damaged ones. Its error names the first.
func (a *archive) verifyParts(ctx context.Context, all map[string]object) error {
	var first, unmarked error
	count := 0
	for _, name := range slices.Sorted(maps.Keys(all)) {
		_, err := a.get(ctx, all[name])
		if part, shared := a.shared[name]; shared && err != nil {
			err = fmt.Errorf("read file %v: %w", part.file, err)
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, host.ErrCorrupt) {
			return errors.Join(first, err)
		}

		count++
		if first == nil {
			first = err
		}
		if unmarked == nil {
			unmarked = a.store.Put(ctx, markPrefix+name, []byte(err.Error()+"\n"))
		}
	}

	switch {
	case first == nil:
		return nil
	case unmarked != nil:
		return fmt.Errorf("%w; damaged objects: %d, which were not marked (%s): verify again with permission to write, and then back up", first, count, unmarked.Error())
	}
	return fmt.Errorf("%w; damaged objects: %d, which are marked now: back up again to replace them", first, count)
}

// damage has the marked objects of an archive. It is safe for concurrent use.
type damage struct {
	mu      sync.Mutex
	objects map[string]object
}

// touches reports whether one of some parts is marked.
func (d *damage) touches(parts []object) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(parts, func(part object) bool { return d.objects[part.Name].Name != "" })
}

// take removes and returns the objects that should have a checksum.
func (d *damage) take(checksum string) (list []object) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, o := range d.objects {
		if o.SHA256 == checksum {
			list = append(list, o)
			delete(d.objects, name)
		}
	}
	return list
}

// readMarks keeps the next base from sharing the marked objects among all. Stored lists the archive. No fetch may be in progress.
func (a *archiver) readMarks(all map[string]object, stored map[string]int64) {
	a.damage.objects = map[string]object{}
	for mark := range stored {
		if name, ok := strings.CutPrefix(mark, markPrefix); ok && all[name].Name != "" {
			a.damage.objects[name] = all[name]
		}
	}
	newest := a.newest().Name
	for name := range a.damage.objects {
		a.unsound = a.unsound || a.shared[name].base == newest
	}
	for _, c := range a.lists[newest] {
		a.unsound = a.unsound || a.damage.touches(c.Parts)
	}
	maps.DeleteFunc(a.files.files, func(_ host.File, parts []object) bool { return a.damage.touches(parts) })
}

// mend gives the content of a new object to the marked ones that have lost it, so that earlier bases are whole again.
func (a *archiver) mend(ctx context.Context, checksum string, content []byte) error {
	for _, o := range a.damage.take(checksum) {
		if err := a.write(ctx, o.Name, content); err != nil {
			return err
		}
		if err := a.store.Delete(ctx, markPrefix+o.Name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// isStaleMark reports whether a name is that of a mark whose object is not among all.
func isStaleMark(mark string, all map[string]object) bool {
	name, ok := strings.CutPrefix(mark, markPrefix)
	return ok && all[name].Name == ""
}
