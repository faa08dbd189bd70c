package postgres

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// checkTimeouts is the extra time for a request of a check, in units of bucketTimeout. No client waits for it.
	checkTimeouts = 2
	// listedMax bounds the lost objects that the result of a check lists.
	listedMax = 1000
)

// inspect reads an object, or only its last slice. It returns the fault of the object, or else the error of an outage.
func (b *bucket) inspect(ctx context.Context, o *object, whole bool, fetch fetcher) (*objectFault, error) {
	spans := []span{{o, o.slices() - 1, 1}}
	if whole {
		spans = o.spans()
	}
	for _, s := range spans {
		_, err := fetch(ctx, s, checkTimeouts*b.cluster.config.bucketTimeout)
		if fault := faultOf(err); fault != nil {
			return fault, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// CheckObjects compares the bucket with the manifests. Lost objects are a part of the result, and no error. The error is
// host.ErrIncompatible if the cluster has no bucket.
func (c *Cluster) CheckObjects(ctx context.Context, options answer.FilesCheckOptions) (answer.FilesCheck, error) {
	if err := c.needBucket(ctx); err != nil {
		return answer.FilesCheck{}, err
	}
	return c.bucket.checkObjects(ctx, options)
}

// needBucket returns host.ErrIncompatible before the switch.
func (c *Cluster) needBucket(ctx context.Context) error {
	if c.bucket == nil {
		return fmt.Errorf("%w: %w", host.ErrIncompatible, errNoBucket)
	}
	switched, err := c.bucket.hasSwitched(ctx)
	if err == nil && !switched {
		return errNotSwitched
	}
	return err
}

var errNotSwitched = fmt.Errorf("%w: the cluster has no bucket yet: start all nodes with --files", host.ErrIncompatible)

func (b *bucket) checkObjects(ctx context.Context, options answer.FilesCheckOptions) (answer.FilesCheck, error) {
	result := answer.FilesCheck{Address: b.Address, Full: options.Full, Faults: []answer.ObjectFault{}}
	named, err := b.listObjects(ctx, `SELECT `+objectColumns+` WHERE named`)
	if err != nil {
		return result, err
	}

	var mu sync.Mutex
	err = eachAtOnce(ctx, named, func(ctx context.Context, o *object) error {
		found, err := b.checkObject(ctx, o, options)

		mu.Lock()
		defer mu.Unlock()
		result.Objects++
		result.Bytes += o.bytes()
		switch {
		case found == nil:
			return err
		case found.Repaired:
			result.Repaired++
		default:
			result.Lost++
		}
		if len(result.Faults) < listedMax {
			result.Faults = append(result.Faults, *found)
		}
		return err
	})

	sorting.Slice(result.Faults, func(x, y answer.ObjectFault) int { return cmp.Compare(x.Name, y.Name) })
	return result, err
}

// checkObject returns nil for an intact object. An operator's repair needs no claim, because a claim needs all objects.
func (b *bucket) checkObject(ctx context.Context, o *object, options answer.FilesCheckOptions) (*answer.ObjectFault, error) {
	fault, err := b.inspect(ctx, o, options.Full || b.lost.isConfirmed(o.key), b.fetch)
	if fault == nil {
		return nil, err
	}
	found := &answer.ObjectFault{Name: b.name(o.key), Group: o.group, Problem: fault.problem, Cached: b.cache != nil && b.cache.Has(o.key)}
	if options.Repair {
		found.Repaired, err = b.repair(ctx, o, fault)
	}
	return found, err
}

// checkNamed returns host.ErrCorrupt if an object that a manifest names is lost.
func (b *bucket) checkNamed(ctx context.Context) error {
	result, err := b.checkObjects(ctx, answer.FilesCheckOptions{})
	if err != nil || result.Lost == 0 {
		return err
	}
	first := result.Faults[0]
	return fmt.Errorf("%w: object %s/%s %s: put it back, or restore a moment that does not need it; holdfast cluster files check lists all %d",
		host.ErrCorrupt, b.Address, first.Name, first.Problem, result.Lost)
}
