package host

import "context"

// Bucket is storage for objects, in which a cluster can keep its files. All methods are safe for concurrent use.
//
// A provider keeps these rules:
//
//   - A write is atomic, and durable when it returns nil. Each later call sees it.
//   - A write whose bytes were damaged on their way fails.
//   - The error for an object that does not exist is fs.ErrNotExist. A missing bucket is another error.
type Bucket interface {
	// Get returns an object and its version.
	Get(ctx context.Context, name string) (content []byte, version string, err error)

	// Range returns length bytes of an object from an offset on, or fewer if the object ends before.
	Range(ctx context.Context, name string, offset, length int64) ([]byte, error)

	// Put creates or replaces an object.
	Put(ctx context.Context, name string, content []byte) error

	// Replace is Put for an object that has a version, or does not exist if that is empty.
	// Otherwise the error is ErrInUse.
	Replace(ctx context.Context, name string, content []byte, version string) (next string, err error)

	// Names returns the names that begin with a prefix.
	Names(ctx context.Context, prefix string) ([]string, error)

	// Delete removes an object. It returns nil if there is none.
	Delete(ctx context.Context, name string) error
}
