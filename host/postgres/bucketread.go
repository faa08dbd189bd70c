package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// This file reads objects. It tells the fault of one object from an outage by reading the claim
// (docs/design/cluster-files.md#faults-of-the-bucket).

const (
	// readWait is the time for which reads wait for the bucket, as requests do for the database.
	readWait = 30 * time.Second
	// cutOffAfter is the length of an outage after which a node asks others to take its log groups.
	cutOffAfter = 5 * time.Second
	// readsMax bounds the requests for slices at one time: twice the loaders of 16 log groups.
	readsMax = 512
	// waitersMax bounds the reads that wait for a failing bucket. Each holds about 100 KiB outside of the budget for rows.
	waitersMax = 2048

	// damagedMax is the number of wrong answers after which the object counts as damaged, and not its way to this node.
	damagedMax = 6
	// absentMax is that number for an object that is missing, or whose requests time out.
	absentMax = 2
)

// objectFault is the failure of one object in a bucket that works. It never matches fs.ErrNotExist, which ends Pebble.
type objectFault struct {
	object   string // with the address of the bucket
	problem  string
	attempts int  // after which the fault counts
	slow     bool // more time may help
	missing  bool // the bucket has said so; any other fault may be on the way to this node
}

func (f *objectFault) Error() string {
	if !f.missing {
		return fmt.Sprintf("object %s %s: if other nodes can read it, check the keys and the connection of this one; "+
			"if none can, put it back from a version or a replica of the bucket", f.object, f.problem)
	}
	return fmt.Sprintf("object %s %s: unless a node uploads its copy, put it back from a version or a replica of the bucket", f.object, f.problem)
}

func (*objectFault) Unwrap() error { return host.ErrLostObject }

// faultOf returns the objectFault in an error, or nil.
func faultOf(err error) *objectFault {
	fault, _ := errors.AsType[*objectFault](err)
	return fault
}

// outage is a time in which the bucket has answered no read.
type outage struct {
	mu    sync.Mutex
	since time.Time
	cause error // the latest; nil: there is no outage
}

// note begins or continues an outage, or ends it for nil.
func (o *outage) note(cause error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.cause == nil {
		o.since = time.Now()
	}
	o.cause = cause
}

// age returns 0 and nil if there is no outage.
func (o *outage) age() (age time.Duration, cause error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.cause == nil {
		return 0, nil
	}
	return time.Since(o.since), o.cause
}

// span is consecutive slices of an object.
type span struct {
	*object
	first, count int
}

// fetched is the content of a span.
type fetched struct {
	slices [][]byte
	data   []byte // as in the object
}

// fetcher reads a span, and gives each request more time than usual. Its error is an objectFault, or that of an outage.
type fetcher func(ctx context.Context, s span, more time.Duration) (fetched, error)

// readRange is host.Bucket.Range for a span, as one request. It reports whether that has timed out.
func (b *bucket) readRange(ctx context.Context, s span, more time.Duration) (data []byte, slow bool, err error) {
	select {
	case b.reads <- struct{}{}:
		defer func() { <-b.reads }()
	case <-ctx.Done():
		return nil, true, ctx.Err()
	}
	from, to := s.offset(s.first), s.offset(s.first+s.count)
	if from >= to {
		return nil, false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, b.cluster.config.bucketTimeout+more+timeFor(to-from))
	defer cancel()
	data, err = b.Bucket.Range(ctx, b.name(s.key), from, to-from)
	return data, ctx.Err() != nil, err
}

// fetchOnce is a fetcher that believes the first answer.
func (b *bucket) fetchOnce(ctx context.Context, s span, more time.Duration) (fetched, error) {
	data, slow, err := b.readRange(ctx, s, more)
	if list := s.cut(data, s.first, s.count); err == nil && list != nil {
		b.outage.note(nil)
		return fetched{list, data}, nil
	}

	name := b.Address + "/" + b.name(s.key)
	if ctx.Err() != nil {
		return fetched{}, ctx.Err()
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fetched{}, &objectFault{object: name, problem: "is missing", attempts: absentMax, missing: true}
	}

	// Tell an outage from a fault of this object. If the claim can be read, the bucket works, regardless of its answer for the object.
	if _, cause := b.outage.age(); cause != nil && err != nil {
		return fetched{}, err
	}
	if _, err := b.readClaim(ctx); err != nil {
		return fetched{}, err
	}

	switch {
	case err == nil:
		return fetched{}, &objectFault{object: name, problem: "is damaged", attempts: damagedMax}
	case slow:
		return fetched{}, &objectFault{object: name, problem: fmt.Sprintf("was not read in time (%v)", err), attempts: absentMax, slow: true}
	}
	return fetched{}, &objectFault{object: name, problem: fmt.Sprintf("cannot be read (%v)", err), attempts: damagedMax}
}

// fetch is a fetcher that tries again after a fault of the object.
func (b *bucket) fetch(ctx context.Context, s span, more time.Duration) (fetched, error) {
	for pause, n := (backoff{}), 1; ; n++ {
		f, err := b.fetchOnce(ctx, s, more)
		if fault := faultOf(err); fault == nil || n >= fault.attempts {
			return f, err
		}
		if !pause.wait(ctx) {
			return f, ctx.Err()
		}
	}
}

var errSlow = errors.New("it is slow to answer")

// await is fetch, but waits until an outage has lasted for readWait. Each attempt gets more time, because the bucket may only be slow.
func (b *bucket) await(ctx context.Context, s span) ([][]byte, error) {
	config := &b.cluster.config
	age, last := b.outage.age()
	if age >= config.readWait {
		// Reads fail at once by now. One is repeated in the background, to notice the end of the outage.
		b.probe(s)
		return nil, b.gaveUp(last)
	}

	// Waiting reads hold goroutines, so their number is bounded while the bucket fails or is slow.
	waiters := b.waiters.Add(1)
	defer b.waiters.Add(-1)
	if waiters > waitersMax && (last != nil || b.waiting.Load() > 0) {
		return nil, fmt.Errorf("%d reads wait for the bucket already: %s", waitersMax, cmp.Or(last, errSlow).Error())
	}

	defer b.watchWait()()
	ctx, cancel := context.WithTimeout(ctx, config.readWait-age)
	defer cancel()
	for pause, more := (backoff{}), time.Duration(0); ; more = min(2*more+config.bucketTimeout, config.readWait) {
		f, err := b.fetch(ctx, s, more)
		if err == nil {
			return f.slices, nil
		}

		// The bucket works, so waiting helps only an object that was slow, and is not yet known to be lost.
		if fault := faultOf(err); fault != nil {
			b.lost.suspect(s.key)
			if !fault.slow || b.lost.isConfirmed(s.key) {
				return nil, err
			}
		}

		// Keep the bucket's own error, if this attempt has only run out of time.
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !pause.wait(ctx) {
			return nil, b.gaveUp(last)
		}
	}
}

// gaveUp drops the type of the last error, which must not be taken for one of the database.
func (b *bucket) gaveUp(last error) error {
	_, cause := b.outage.age()
	return fmt.Errorf("the bucket has not answered for %v: %s", b.cluster.config.readWait, cmp.Or(cause, last).Error())
}

// probe repeats a refused read in the background, unless another one is under way. A look would miss a bucket that is only slow.
func (b *bucket) probe(s span) {
	if b.probing.CompareAndSwap(false, true) {
		b.start(func() {
			defer b.probing.Store(false)
			_, _ = b.fetchOnce(b.ctx, s, b.cluster.config.readWait) // a success ends the outage
		})
	}
}

// watchWait counts a read as waiting from half of its first timeout on, until the caller calls end.
func (b *bucket) watchWait() (end func()) {
	timer := time.AfterFunc(b.cluster.config.bucketTimeout/2, func() { b.waiting.Add(1) })
	return func() {
		if !timer.Stop() {
			b.waiting.Add(-1)
		}
	}
}

// ReadsWait reports whether a read of a file has been waiting for the bucket for a second or more.
func (c *Cluster) ReadsWait() bool { return c.bucket != nil && c.bucket.waiting.Load() > 0 }

// isCutOff reports whether this node should leave the log groups to others.
func (b *bucket) isCutOff() bool {
	age, cause := b.outage.age()
	return (cause != nil && age >= b.cluster.config.cutOffAfter) || b.unclaimed.Load() || b.witnesses.fault() != nil
}

// read returns slices from the cache, or else from the bucket.
func (b *bucket) read(ctx context.Context, s span) ([][]byte, error) {
	if f, ok := b.cached(s); ok {
		return f.slices, nil
	}
	b.misses.Add(1)
	b.follow(s.object)
	return b.await(ctx, s)
}

// cached returns a span from the cache. It removes a damaged copy.
func (b *bucket) cached(s span) (f fetched, ok bool) {
	from := s.offset(s.first)
	f.data = make([]byte, s.offset(s.first+s.count)-from)
	if !b.cache.ReadAt(s.key, f.data, from) {
		return f, false
	}
	f.slices = s.cut(f.data, s.first, s.count)
	if f.slices == nil {
		b.cache.Remove(s.key)
	}
	return f, f.slices != nil
}
