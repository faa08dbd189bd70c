package bench

import (
	"context"
	"errors"
)

// ageingSite has the server of order-history or order-expiry.
type ageingSite struct {
	*environment
	files  string // the place of a cluster's files; "" for a data directory
	stored func(context.Context) (stored, error)
	remove func() error
}

// stored has the bytes that a server has written so far, and those that it keeps.
type stored struct {
	device     uint64 // only for a data directory
	wal, files uint64 // only for a cluster
	kept       uint64 // the data directory, or the files of a cluster
}

// startOnDirectory starts a single server.
func (b *bench) startOnDirectory(ctx context.Context, app *application, callers int) (*ageingSite, error) {
	directory, err := makeDirectory(b.options.Data)
	if err != nil {
		return nil, err
	}
	e := b.newEnvironment(app, 0, callers)
	if err := e.startIn(ctx, directory, warnings(b.stderr)); err != nil {
		return nil, errors.Join(err, removeDirectory(directory))
	}
	return &ageingSite{
		environment: e,
		stored: func(context.Context) (stored, error) {
			size, err := sizeOf(directory)
			return stored{device: uint64(deviceBytes(directory)), kept: uint64(size)}, err
		},
		remove: func() error { return errors.Join(e.close(), removeDirectory(directory)) },
	}, nil
}

// startOnCluster starts a cluster whose first node gets the requests.
func (b *bench) startOnCluster(ctx context.Context, app *application, place string, callers int) (*ageingSite, error) {
	c, err := b.newClusterWith(ctx, place, 0, 0, callers)
	if err != nil {
		return nil, err
	}
	c.app = app
	if err := c.start(ctx, max(1, b.options.Nodes)); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return &ageingSite{environment: c.nodes[0], files: place, stored: c.stored, remove: c.close}, nil
}
