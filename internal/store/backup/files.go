package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

// This file copies a manifest with its files to a target (docs/design/backups.md#bases-share-files).

// shelf has the files of a target: those of its newest manifest, and those that fetches have added since.
// A fetch uses it beside the methods of the target.
type shelf interface {
	has(host.File) bool
	// keep gives up the files that the next manifest does not name. Those of a published one stay stored.
	keep(next map[host.File]bool)
	// add stores a file, whose slices read passes to take.
	add(ctx context.Context, f host.File, read func(take func([]byte) error) error) error
}

func setOf(files []host.File) map[host.File]bool {
	set := make(map[host.File]bool, len(files))
	for _, f := range files {
		set[f] = true
	}
	return set
}

// fetchFiles copies the files of the current manifest that the target lacks, unless they exceed the budget
// of the fetch. The target's log begins with the frame first.
func (c *copier) fetchFiles(ctx context.Context, f *fetch, to shelf, first msg.FrameNumber) error {
	defer c.source.release(ctx)
	held, err := c.source.hold(ctx)
	if err != nil {
		return err
	}

	m := held.Manifest
	f.needed = max(f.needed, held.Ready.Frame)
	f.ready = held.Ready
	for _, own := range m.Checkpoints {
		f.needed = min(f.needed, max(own.Frame, 1))
	}
	if f.needed < first {
		return fromSource(fmt.Errorf("the manifest needs frame %d, but the target begins with %d", f.needed, first))
	}

	var missing []int
	f.cost = 0
	for i, file := range m.Files {
		if !to.has(file) {
			missing = append(missing, i)
			f.cost += file.Bytes
		}
	}
	if f.cost > f.budget {
		return nil
	}

	to.keep(setOf(m.Files))
	c.update(func(p *Progress) { p.FilesLeft, p.BytesLeft = len(missing), f.cost })
	defer c.update(func(p *Progress) { p.FilesLeft, p.BytesLeft = 0, 0 })
	for _, i := range missing {
		file := m.Files[i]
		err := to.add(ctx, file, func(take func([]byte) error) error {
			return c.source.file(ctx, i, file, func(slice []byte) error {
				c.count(slice)
				return take(slice)
			})
		})
		if err != nil {
			return fmt.Errorf("copy file %v: %w", file.ID, err)
		}
		c.update(func(p *Progress) {
			p.Files++
			p.FilesLeft--
			p.BytesLeft -= file.Bytes
		})
	}

	f.manifest = m
	return nil
}

// dataShelf is the shelf of a data directory. The follower uses it only while no fetch runs.
type dataShelf struct {
	files     host.Files
	published map[host.File]bool
	added     map[host.File]bool
}

var _ shelf = (*dataShelf)(nil)

func newDataShelf(data embedded.Copy, m host.Manifest) *dataShelf {
	return &dataShelf{files: data.Files(), published: setOf(m.Files), added: map[host.File]bool{}}
}

func (s *dataShelf) has(f host.File) bool { return s.published[f] || s.added[f] }

func (s *dataShelf) keep(next map[host.File]bool) {
	maps.DeleteFunc(s.added, func(f host.File, _ bool) bool {
		if !next[f] {
			s.files.Remove(f.ID)
		}
		return !next[f]
	})
}

func (s *dataShelf) add(_ context.Context, f host.File, read func(take func([]byte) error) error) error {
	w, err := s.files.Create(f.ID)
	if err != nil {
		return err
	}
	defer w.Abort()
	if err = read(w.Write); err == nil {
		err = w.Sync()
	}
	if err == nil {
		s.added[f] = true
	}
	return err
}

// publish is publishAt for a manifest. It removes all other files.
func (s *dataShelf) publish(m host.Manifest, last msg.FrameNumber) error {
	m.Checkpoints = slices.Clone(m.Checkpoints)
	for i := range m.Checkpoints {
		m.Checkpoints[i].Frame = min(m.Checkpoints[i].Frame, last+1)
	}
	if err := s.files.Publish(m); err != nil {
		return err
	}
	maps.Copy(s.added, s.published)
	s.published = setOf(m.Files)
	s.keep(s.published)
	clear(s.added)
	return nil
}

// writeFiles writes the manifest of a cut with its files.
func (r *Restore) writeFiles(ctx context.Context, data embedded.Copy, c *cut) error {
	to := newDataShelf(data, host.Manifest{})
	m := host.Manifest{Bytes: c.manifest.Bytes, Checkpoints: c.manifest.Checkpoints}
	for _, stored := range c.manifest.Files {
		r.Left.Add(stored.Bytes)
	}

	for _, stored := range c.manifest.Files {
		err := to.add(ctx, stored.File, func(take func([]byte) error) error {
			return c.file(stored, func(slice []byte) error {
				r.Bytes.Add(int64(len(slice)))
				return take(slice)
			})
		})
		if err != nil {
			return fmt.Errorf("copy file %v: %w", stored.ID, err)
		}
		r.Left.Add(-stored.Bytes)
		m.Files = append(m.Files, stored.File)
	}
	return to.publish(m, c.last)
}

// cutFiles gives a cut the manifest of a follower, if that has one.
func (f *follower) cutFiles(ctx context.Context, c *cut) error {
	m, err := f.data.Files().Manifest()
	if err != nil || m.IsZero() {
		return err
	}
	c.manifest = &storedManifest{Bytes: m.Bytes, Checkpoints: m.Checkpoints}
	for _, file := range m.Files {
		c.manifest.Files = append(c.manifest.Files, storedFile{File: file})
	}
	c.file = func(stored storedFile, take func([]byte) error) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return feed.ReadFile(f.data.Files(), stored.File, take)
	}
	return nil
}
