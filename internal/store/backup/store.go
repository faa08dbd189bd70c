package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

// Store has the objects of an archive. Writes are atomic and durable. It is safe for concurrent use.
type Store interface {
	// Get returns an object and its version. The error is fs.ErrNotExist if there is none.
	Get(ctx context.Context, name string) (content []byte, version string, err error)
	Put(ctx context.Context, name string, content []byte) error
	// Replace is Put for an object that has a version, or does not exist if that is empty.
	// Otherwise the error is host.ErrInUse.
	Replace(ctx context.Context, name string, content []byte, version string) (next string, err error)
	// List returns the size of each object.
	List(ctx context.Context) (map[string]int64, error)
	Delete(ctx context.Context, name string) error
}

// files is a Store in a directory. It has no versions, because its writer locks the directory.
type files string

var _ Store = files("")

// Get implements Store.
func (f files) Get(_ context.Context, name string) ([]byte, string, error) {
	content, err := os.ReadFile(filepath.Join(string(f), name))
	return content, "", err
}

// Put implements Store.
func (f files) Put(_ context.Context, name string, content []byte) error {
	return feed.WriteFile(filepath.Join(string(f), name), content)
}

// Replace implements Store.
func (f files) Replace(ctx context.Context, name string, content []byte, _ string) (string, error) {
	return "", f.Put(ctx, name, content)
}

// List implements Store.
func (f files) List(context.Context) (map[string]int64, error) {
	entries, err := os.ReadDir(string(f))
	list := map[string]int64{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			list[e.Name()] = info.Size()
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return list, err
}

// Delete implements Store.
func (f files) Delete(_ context.Context, name string) error {
	return os.Remove(filepath.Join(string(f), name))
}
