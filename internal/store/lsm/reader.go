package lsm

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-io/holdfast/host"
)

// reader reads a table. It is safe for concurrent use.
type reader struct {
	vfs.File   // nil: Pebble calls only the methods below
	disk       *disk
	table      *table
	size       int64
	sequential bool // it belongs to one compaction or long scan
	ahead      atomic.Pointer[window]
}

// window has the checked parts of consecutive slices.
type window struct {
	first int
	parts [][]byte
}

func (w *window) has(slice int) bool {
	return w != nil && w.first <= slice && slice < w.first+len(w.parts)
}

// read returns slices of a table, up to its end.
func (d *disk) read(t *table, first, count int) (*window, error) {
	t.reading.RLock()
	defer t.reading.RUnlock()
	if t.removed {
		return nil, fs.ErrNotExist
	}
	e := t.entry
	count = min(count, e.Slices-first)
	parts, err := d.files.Read(e.ID, first, count)
	switch {
	case errors.Is(err, host.ErrCorrupt):
		return nil, d.pool.damaged(err)
	case err != nil:
		return nil, err
	case len(parts) != count:
		return nil, d.pool.damaged(fmt.Errorf("%w: file %v: got %d slices, want %d", host.ErrCorrupt, e.ID, len(parts), count))
	}
	for i, stored := range parts {
		if parts[i], err = openSlice(d.pool.keys, e, first+i, stored); err != nil {
			return nil, d.pool.damaged(fmt.Errorf("%w: slice %d of file %v: %w", host.ErrCorrupt, first+i, e.ID, err))
		}
	}
	return &window{first, parts}, nil
}

// ReadAt implements vfs.File.
func (r *reader) ReadAt(p []byte, offset int64) (n int, err error) {
	end := min(offset+int64(len(p)), r.size)
	for w := r.ahead.Load(); offset < end; {
		slice := int(offset / sliceBytes)
		if !w.has(slice) {
			if w, err = r.load(slice, int((end-1)/sliceBytes)-slice+1); err != nil {
				return n, err
			}
		}
		count := copy(p[n:], w.parts[slice-w.first][offset%sliceBytes:])
		n, offset = n+count, offset+int64(count)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// load reads some of the wanted slices, and keeps those that the next reads are likely to want.
func (r *reader) load(first, count int) (*window, error) {
	const countMax = 128 // 1 MiB: a large value is not in memory twice
	if r.sequential {
		count = max(count, r.disk.pool.sizes.aheadSlices)
	}
	w, err := r.disk.read(r.table, first, min(count, countMax))
	switch {
	case err != nil:
		return nil, err
	case r.sequential:
		r.ahead.Store(w)
	case count == 1 && w.has(int((r.size-1)/sliceBytes)): // Pebble opens a table with three reads of its end
		r.disk.pool.prefetched.keep(r, w)
	}
	return w, nil
}

// Prefetch implements vfs.File.
func (r *reader) Prefetch(offset, length int64) error {
	if offset >= r.size {
		return nil
	}
	w, err := r.disk.read(r.table, int(offset/sliceBytes), int(length/sliceBytes)+2)
	if err == nil {
		r.disk.pool.prefetched.keep(r, w)
	}
	return err
}

// Stat implements vfs.File.
func (r *reader) Stat() (vfs.FileInfo, error) { return tableInfo{size: r.size}, nil }

// Close implements vfs.File.
func (r *reader) Close() error {
	r.ahead.Store(nil)
	return nil
}

// tableInfo describes a table.
type tableInfo struct {
	vfs.FileInfo // nil: Pebble asks only for the size
	size         int64
}

// Size implements vfs.FileInfo.
func (i tableInfo) Size() int64 { return i.size }

// prefetched bounds the number of shared readers that keep a window.
type prefetched struct {
	mutex sync.Mutex
	list  []*reader // a ring
	next  int
}

func (p *prefetched) keep(r *reader, w *window) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	r.ahead.Store(w)
	if slices.Contains(p.list, r) {
		return
	}
	if oldest := p.list[p.next]; oldest != nil {
		oldest.ahead.Store(nil)
	}
	p.list[p.next], p.next = r, (p.next+1)%len(p.list)
}
