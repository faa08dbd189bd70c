package access

import (
	"bytes"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// settleTime is longer than the resolution of the times of files. A younger file may change again
// and keep its time, so it is read each time.
const settleTime = 2 * time.Second

// watched is a value that is parsed from files, again when they change. It is safe for concurrent
// use.
type watched[T any] struct {
	names  []string
	read   func(name string) ([]byte, error)
	parse  func(contents [][]byte) (T, error)
	logger *slog.Logger

	loading sync.Mutex
	latest  atomic.Pointer[version[T]]
}

// version is one state of the files.
type version[T any] struct {
	infos    []os.FileInfo // nil: they do not identify the contents
	contents [][]byte
	value    T // with err: the last valid one
	err      error
}

// get returns the current value. If the files are invalid, it returns the last valid value and
// an error.
func (w *watched[T]) get() (T, error) {
	v := w.latest.Load()
	if v == nil || v.infos == nil || !slices.EqualFunc(v.infos, w.stat(), isUnchanged) {
		v = w.load()
	}
	return v.value, v.err
}

func isUnchanged(a, b os.FileInfo) bool {
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
}

// stat returns nil if a file is missing or has just changed.
func (w *watched[T]) stat() (infos []os.FileInfo) {
	for _, name := range w.names {
		info, err := os.Stat(name)
		if err != nil || time.Since(info.ModTime()).Abs() < settleTime {
			return nil
		}
		infos = append(infos, info)
	}
	return infos
}

func (w *watched[T]) load() *version[T] {
	w.loading.Lock()
	defer w.loading.Unlock()
	old, v := w.latest.Load(), &version[T]{infos: w.stat()} // before the reads, so that no change is missed
	defer w.latest.Store(v)
	for _, name := range w.names {
		content, err := w.read(name)
		if v.contents = append(v.contents, content); err != nil {
			v.infos, v.err = nil, err // it may pass without a change of the file
		}
	}
	if v.err == nil && old != nil && old.err == nil && slices.EqualFunc(old.contents, v.contents, bytes.Equal) {
		v.value = old.value
		return v
	}
	if v.err == nil {
		v.value, v.err = w.parse(v.contents)
	}
	switch {
	case old == nil:
	case v.err == nil:
		w.logger.Info("changed file loaded", "file", w.names[0])
	default:
		if v.value = old.value; old.err == nil {
			w.logger.Error("changed file is invalid", "file", w.names[0], "error", v.err)
		}
	}
	return v
}
