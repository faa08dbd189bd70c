package world

import (
	"errors"
	"fmt"
	"io"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
)

// filesystem adapts a simulated disk to the embedded host.
type filesystem struct{ *simdisk.Disk }

var _ embedded.FS = filesystem{}

// Filesystem returns a simulated disk as a file system for the embedded host.
func Filesystem(disk *simdisk.Disk) embedded.FS { return filesystem{disk} }

func (s filesystem) OpenFile(name string, flag int) (embedded.File, error) {
	f, err := s.Disk.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (s filesystem) Lock(name string) (io.Closer, error) {
	l, err := s.Disk.Lock(name)
	if errors.Is(err, simdisk.ErrLocked) {
		return nil, fmt.Errorf("%w: %w", host.ErrInUse, err)
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Holder implements embedded.FS. Only offline tools use it, which a world does not
// have.
func (s filesystem) Holder(string) (string, error) { return "", nil }

func (s filesystem) Map(name string, bytes int) (embedded.Mapping, error) {
	m, err := s.Disk.Map(name, bytes)
	if err != nil {
		return nil, err
	}
	return m, nil
}
