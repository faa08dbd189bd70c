package memory

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// files implements host.Files for a Host.
type files Host

var _ host.Files = (*files)(nil)

// file is a synced file.
type file struct {
	slices  [][]byte
	holds   int
	removed bool
}

// Files returns the files of the host; see host.FilesOf.
func (h *Host) Files() host.Files { return (*files)(h) }

// Create implements host.Files.
func (f *files) Create(id host.FileID) (host.SnapshotWriter, error) {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	if err := (*Host)(f).checkOpen(); err != nil {
		return nil, err
	}
	return &fileWriter{files: f, id: id}, nil
}

// fileWriter adds its file to the store when it is synced.
type fileWriter struct {
	writer
	files *files
	id    host.FileID
}

// Write implements host.SnapshotWriter.
func (w *fileWriter) Write(slice []byte) error {
	if len(slice) == 0 {
		return fmt.Errorf("write file %v: a slice is empty", w.id)
	}
	return w.writer.Write(slice)
}

// Sync implements host.SnapshotWriter.
func (w *fileWriter) Sync() error {
	s := w.files.store
	s.mu.Lock()
	defer s.mu.Unlock()
	err := (*Host)(w.files).checkOpen()
	if err == nil {
		err = w.writer.Sync()
	}
	if err == nil {
		known := cmp.Or(s.files[w.id], &file{slices: w.slices}) // a copy of a file keeps its holds
		known.removed, s.files[w.id] = false, known
	}
	return err
}

// Read implements host.Files. It returns copies.
func (f *files) Read(id host.FileID, first, count int) (list [][]byte, err error) {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	if err := (*Host)(f).checkOpen(); err != nil {
		return nil, err
	}

	known := f.store.files[id]
	if known == nil || first < 0 || count < 0 || first+count > len(known.slices) {
		err = (*Host)(f).checkOwner()
		if err == nil {
			err = host.ErrCorrupt
		}
		return nil, fmt.Errorf("read %d slices from %d of file %v: %w", count, first, id, err)
	}

	for _, slice := range known.slices[first : first+count] {
		list = append(list, bytes.Clone(slice))
	}
	return list, nil
}

// Remove implements host.Files. It ignores an earlier writer, because the newest may need the file.
func (f *files) Remove(id host.FileID) {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	if known := f.store.files[id]; known != nil && (*Host)(f).checkOpen() == nil && (*Host)(f).checkOwner() == nil {
		known.removed = true
		f.store.sweep(false)
	}
}

// sweep deletes the removed files that nothing names. If their writer is gone, all count as removed.
func (s *Store) sweep(gone bool) {
	named := map[host.FileID]bool{}
	for _, f := range s.manifest.Files {
		named[f.ID] = !invariant.Mutated(invariant.RemoveNamedFile)
	}
	maps.DeleteFunc(s.files, func(id host.FileID, f *file) bool {
		if gone {
			_, kept := named[id]
			f.removed = !kept
		}
		return f.removed && f.holds == 0 && !named[id]
	})
}

// Manifest implements host.Files.
func (f *files) Manifest() (host.Manifest, error) {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	return copyOf(f.store.manifest), (*Host)(f).checkOpen()
}

func copyOf(m host.Manifest) host.Manifest {
	return host.Manifest{Bytes: bytes.Clone(m.Bytes), Files: slices.Clone(m.Files), Checkpoints: slices.Clone(m.Checkpoints)}
}

// Publish implements host.Files.
func (f *files) Publish(m host.Manifest) error {
	s := f.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := (*Host)(f).checkOpen(); err != nil {
		return err
	}
	if err := (*Host)(f).checkOwner(); err != nil && !invariant.Mutated(invariant.PublishDeposed) {
		return fmt.Errorf("publish a manifest: %w", err)
	}
	if m.IsZero() || s.reader < msg.FormatRows {
		return fmt.Errorf("publish a manifest of %d bytes for reader %d: %w", len(m.Bytes), s.reader, host.ErrIncompatible)
	}
	for _, named := range m.Files {
		if known := s.files[named.ID]; known == nil || len(known.slices) != named.Slices {
			return fmt.Errorf("publish a manifest: file %v is not synced with %d slices", named.ID, named.Slices)
		}
	}
	s.manifest = copyOf(m)
	clear(s.current)
	s.sweep(false)
	return nil
}

// Hold implements host.Files.
func (f *files) Hold() (m host.Manifest, release func(), err error) {
	s := f.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := (*Host)(f).checkOpen(); err != nil {
		return m, nil, err
	}
	var held []*file
	for _, named := range s.manifest.Files {
		known := s.files[named.ID]
		known.holds++
		held = append(held, known)
	}
	return copyOf(s.manifest), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, known := range held {
			known.holds--
		}
		held = nil
		s.sweep(false)
	}, nil
}
