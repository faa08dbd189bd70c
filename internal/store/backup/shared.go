package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/host"
)

// This file lets the bases of an archive share files (docs/design/backups.md#bases-share-files).

// unlistedBytesMax is the size of the new files after which the catalog lists them, although their base is
// not complete. A backup that is interrupted copies these again.
const unlistedBytesMax = 128 << 20

// storedManifest is the object of a base with rows.
type storedManifest struct {
	Bytes       []byte            `json:",omitempty"`
	Checkpoints []host.Checkpoint `json:",omitempty"`
	Files       []storedFile
}

type storedFile struct {
	host.File
	Parts []object
}

// sharedPart is a part of a file.
type sharedPart struct {
	object
	file host.FileID
	base string // the newest one that names it
}

func (a *archive) manifest(ctx context.Context, o object) (*storedManifest, error) {
	m := new(storedManifest)
	content, err := a.get(ctx, o)
	if err == nil {
		err = json.Unmarshal(content, m)
	}
	return m, err
}

// index notes the parts of a base with rows, unless it has done so. It must be called with the oldest base first.
// Bases also leave in that order, so a part is needed as long as the newest base that names it.
func (a *archive) index(ctx context.Context, b base) error {
	if a.indexed[b.Name] {
		return nil
	}
	m, err := a.manifest(ctx, b.object)
	if err != nil {
		return err
	}
	for _, f := range m.Files {
		for _, part := range f.Parts {
			a.shared[part.Name] = sharedPart{part, f.ID, b.Name}
		}
	}
	a.indexed[b.Name] = true
	return nil
}

// addShared adds the parts of files to all other objects, and forgets those of bases that have left.
func (a *archive) addShared(all map[string]object) {
	maps.DeleteFunc(a.indexed, func(name string, _ bool) bool { return all[name].Name == "" })
	maps.DeleteFunc(a.shared, func(_ string, p sharedPart) bool { return !a.indexed[p.base] })
	for name, p := range a.shared {
		all[name] = p.object
	}
}

// archiveShelf is the shelf of an archive. It is safe for concurrent use.
type archiveShelf struct {
	put func(ctx context.Context, kind string, content []byte) (object, error)

	mu       sync.Mutex
	files    map[host.File][]object
	changed  bool  // since the last list
	unlisted int64 // bytes that were added since then
}

var _ shelf = (*archiveShelf)(nil)

func (s *archiveShelf) has(f host.File) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, found := s.files[f]
	return found
}

func (s *archiveShelf) keep(next map[host.File]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := len(s.files)
	maps.DeleteFunc(s.files, func(f host.File, _ []object) bool { return !next[f] })
	s.changed = s.changed || len(s.files) < before
}

func (s *archiveShelf) add(ctx context.Context, f host.File, read func(take func([]byte) error) error) error {
	w := partWriter{put: func(content []byte) (object, error) { return s.put(ctx, "slices", content) }}
	err := read(w.Write)
	if err == nil {
		err = w.Sync()
	}
	if err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[f] = w.parts
	s.changed = true
	s.unlisted += f.Bytes
	return nil
}

// list returns all files, if they have changed and at least a number of bytes was added since the last list.
func (s *archiveShelf) list(bytesMin int64) (m storedManifest, due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.changed || s.unlisted < bytesMin {
		return m, false
	}
	for f, parts := range s.files {
		m.Files = append(m.Files, storedFile{f, parts})
	}
	s.changed, s.unlisted = false, 0
	return m, true
}

// stored returns a manifest whose files are those of the shelf.
func (s *archiveShelf) stored(m host.Manifest) storedManifest {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored := storedManifest{Bytes: m.Bytes, Checkpoints: m.Checkpoints}
	for _, f := range m.Files {
		stored.Files = append(stored.Files, storedFile{f, s.files[f]})
	}
	s.changed, s.unlisted = false, 0
	return stored
}

// addParts adds the parts of the files to other objects.
func (s *archiveShelf) addParts(all map[string]object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, parts := range s.files {
		for _, part := range parts {
			all[part.Name] = part
		}
	}
}

func (a *archiver) shelf() shelf { return &a.files }

// loadShelf finds the files that the next base can share. Stored has the size of each object.
func (a *archiver) loadShelf(ctx context.Context, stored map[string]int64) error {
	a.files.put = a.put
	a.files.files = map[host.File][]object{}

	var newest object
	for _, s := range a.Spans {
		for _, b := range s.Bases {
			if b.Rows {
				newest = b.object
			}
		}
	}
	newest = cmp.Or(a.Unfinished, newest)
	if newest.Name == "" {
		return nil
	}

	m, err := a.manifest(ctx, newest)
	if errors.Is(err, host.ErrCorrupt) && newest == a.Unfinished { // no restore needs it
		a.Unfinished = object{}
		return a.loadShelf(ctx, stored)
	}

	// A file can be shared only if the archive still has each of its parts with the right size.
	for _, f := range m.Files {
		if !slices.ContainsFunc(f.Parts, func(part object) bool { return stored[part.Name] != part.Bytes }) {
			a.files.files[f.File] = f.Parts
		}
	}
	return err
}

// listUnfinished lets the next catalog name the files of the shelf, so that a later backup can continue with them.
func (a *archiver) listUnfinished(ctx context.Context, bytesMin int64) error {
	m, due := a.files.list(bytesMin)
	if !due {
		return nil
	}
	text, _ := json.Marshal(m) // texts and numbers have a JSON form
	o, err := a.put(ctx, "base", text)
	if err != nil {
		return err
	}
	if a.Unfinished.Name != "" {
		a.merged = append(a.merged, a.Unfinished.Name)
	}
	a.Unfinished, a.changed = o, true
	return nil
}
