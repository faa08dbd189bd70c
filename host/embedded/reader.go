package embedded

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/host"
)

// format is the reader of an open directory. It is in FORMAT only, which each program reads first.
type format struct {
	config *Config
	name   string // of the file
	reader atomic.Int64

	mu     sync.Mutex // held while the file is replaced
	closed bool
}

var _ host.Format = (*format)(nil)

// Reader implements host.Format.
func (f *format) Reader() int { return max(int(f.reader.Load()), readerVersion) }

// Raise implements host.Format.
func (f *format) Raise(_ context.Context, reader int) error {
	if reader <= f.Reader() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	name, err := filepath.Join(f.config.Dir, f.name), fs.ErrClosed
	if reader <= f.Reader() {
		return nil
	}
	if !f.closed {
		_, err = replaceFile(f.config.FS, name, formatText(f.config.Identity, reader))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, withRemedy(err))
	}
	f.reader.Store(int64(reader))
	return nil
}

// close refuses later raises, because another process may have the directory by then.
func (f *format) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
}
