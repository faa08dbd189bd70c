package postgres

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/filecache"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file finds the objects that the bucket has lost, and uploads them again from the cache
// (docs/design/cluster-files.md#verifying-and-repairing-objects).

const (
	auditEvery = time.Minute
	// auditedAtOnce objects are checked in one round: at most 370,000 requests a day, and 60 to 120 GiB an hour.
	auditedAtOnce = 256
	// namedMax bounds the lost objects that a status names, which goes to all nodes each second.
	namedMax = 100
	// leaveCheckMax is the time for the check at a shutdown: about 2,500 objects, if each takes 30 ms.
	leaveCheckMax = 5 * time.Second
)

// lostObjects has the keys of objects that are lost, or may be. The files of the cluster bound them.
type lostObjects struct {
	mu        sync.Mutex
	suspected map[int64]bool // by a read, or by another node
	confirmed map[int64]bool

	grown atomic.Bool // a loss was found since the audit has last asked
}

func (l *lostObjects) suspect(key int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.confirmed[key] {
		l.suspected[key] = true
	}
}

// confirm reports whether the loss is news.
func (l *lostObjects) confirm(key int64) (news bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	news = !l.confirmed[key]
	l.confirmed[key] = true
	delete(l.suspected, key)
	return news
}

// forget reports whether the loss was confirmed.
func (l *lostObjects) forget(key int64) (confirmed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	confirmed = l.confirmed[key]
	delete(l.confirmed, key)
	delete(l.suspected, key)
	return confirmed
}

func (l *lostObjects) isConfirmed(key int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.confirmed[key]
}

// sample returns some keys of each sort, which differ from call to call, and the number of confirmed ones.
func (l *lostObjects) sample(limit int) (suspected, confirmed []int64, count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	some := func(set map[int64]bool) (keys []int64) {
		for key := range set {
			if len(keys) == limit {
				break
			}
			keys = append(keys, key)
		}
		return keys
	}
	return some(l.suspected), some(l.confirmed), len(l.confirmed)
}

// SuspectObjects makes this node check objects that another one has found lost, and upload those of which it has a copy.
func (c *Cluster) SuspectObjects(names []string) {
	if c.bucket == nil {
		return
	}
	for _, name := range names {
		if key, ok := filecache.ParseName(strings.TrimPrefix(name, c.bucket.prefix)); ok {
			c.bucket.lost.suspect(key)
		}
	}
}

// auditSQL returns objects from the key $1 on, and then from the first. It leaves those of other owners to them, unless they are cached ($2).
const auditSQL = `SELECT ` + objectColumns + ` WHERE named AND (key = ANY ($2) OR grp IN (SELECT id FROM log_group WHERE owner IS NULL OR owner = $3))
ORDER BY key < $1, key LIMIT $4`

// audit checks the next objects. It goes on without a pause while it finds losses, because those seldom come alone.
func (b *bucket) audit(ctx context.Context) error {
	for {
		list, err := b.listObjects(ctx, auditSQL, b.auditFrom, b.cache.Keys(), b.cluster.self[:], auditedAtOnce)
		if err != nil || len(list) == 0 {
			return err
		}
		err = eachAtOnce(ctx, list, func(ctx context.Context, o *object) error {
			if b.lost.isConfirmed(o.key) { // recheck has it
				return nil
			}
			_, err := b.settle(ctx, o, false)
			return err
		})
		if err != nil {
			return err
		}
		b.auditFrom = list[len(list)-1].key + 1
		if grown := b.lost.grown.Swap(false); !grown || len(list) < auditedAtOnce {
			return nil
		}
	}
}

// recheck settles objects that are lost or suspected, for as long as that brings some back.
func (b *bucket) recheck(ctx context.Context) error {
	for {
		suspected, confirmed, _ := b.lost.sample(auditedAtOnce)
		keys := append(suspected, confirmed...)
		if len(keys) == 0 {
			return nil
		}

		list, err := b.listObjects(ctx, liveObjectsSQL, keys)
		if err != nil {
			return err
		}
		for _, key := range keys {
			if slices.ContainsFunc(list, func(o *object) bool { return o.key == key }) {
				continue
			}
			if err := b.forgetDropped(ctx, key); err != nil {
				return err
			}
		}

		var progress atomic.Bool
		err = eachAtOnce(ctx, list, func(ctx context.Context, o *object) error {
			intact, err := b.settle(ctx, o, true)
			if intact && slices.Contains(confirmed, o.key) {
				progress.Store(true)
			}
			return err
		})
		if err != nil || !progress.Load() {
			return err
		}
	}
}

const liveObjectsSQL = `SELECT ` + objectColumns + ` WHERE key = ANY ($1) AND NOT store_file.dropped`

// settle inspects an object, and repairs it unless another database has the claim. It reports whether the object is intact now.
func (b *bucket) settle(ctx context.Context, o *object, whole bool) (intact bool, err error) {
	fetch := b.fetch
	began := time.Now()
	if b.lost.isConfirmed(o.key) {
		fetch, whole = b.fetchOnce, true
	}
	fault, err := b.inspect(ctx, o, whole, fetch)
	if err != nil {
		return false, err
	}

	if fault == nil {
		if whole {
			b.witnesses.noteRead(o.key)
		}
		if whole && b.noteIntact(o) {
			b.cluster.config.Logger.Info("a lost object is back in the bucket", "object", b.name(o.key), "group", o.group)
		}
		return true, nil
	}

	// If another node has read the object, it is not lost: this node is cut off.
	if ownFault := b.witnesses.judge(o.key, fault, began); ownFault != nil {
		b.lost.confirm(o.key) // only recheck ends this state, and a report can outlast the doubt that it answers
		b.setState(answer.FilesUnreachable, ownFault)
		return false, nil
	}

	// The object is lost, but the cache may have a copy to upload.
	if b.cache.Has(o.key) {
		found, holds, err := b.holdsClaim(ctx)
		if err == nil && (holds || found.version == "") { // the other database may have deleted it for its erased data
			return b.repair(ctx, o, fault)
		}
	}
	b.noteLost(o, fault)
	return false, nil
}

// repair uploads the cached copy of a lost object, and reports whether there was one.
func (b *bucket) repair(ctx context.Context, o *object, fault *objectFault) (repaired bool, err error) {
	if f, ok := b.cached(span{o, 0, o.slices()}); ok {
		err = b.store(ctx, b.name(o.key), f.data)
		repaired = err == nil
	}
	if !repaired {
		b.noteLost(o, fault)
		return false, err
	}
	b.noteIntact(o)
	b.lost.grown.Store(true)
	b.repaired.Add(1)
	b.cluster.config.Logger.Warn("a lost object was uploaded again from the cache: check the rules of the bucket, and who may delete in it",
		"object", b.name(o.key), "group", o.group, "problem", fault.problem)
	return true, nil
}

// noteLost keeps the copy of an object, if there is one, and logs a new loss.
func (b *bucket) noteLost(o *object, fault *objectFault) {
	path := b.cache.Pin(o.key, true)
	if b.lost.confirm(o.key) {
		b.lost.grown.Store(true)
		message := "this node cannot read an object"
		if fault.missing {
			message = "the bucket has lost an object"
		}
		b.cluster.config.Logger.Error(message+": see holdfast cluster files check", "group", o.group, "copy", path, "error", fault)
	}
}

// noteIntact reports whether the object had counted as lost.
func (b *bucket) noteIntact(o *object) bool {
	b.cache.Pin(o.key, false)
	wasOwnFault := b.witnesses.forget(o.key)
	return b.lost.forget(o.key) && !wasOwnFault
}

// confirmFound checks the objects of the copies that the cache had at the start, and then lets it evict those. The bucket
// may have lost objects while no node ran, or be a replica that lacks the newest.
func (b *bucket) confirmFound(ctx context.Context) error {
	for len(b.found) > 0 {
		count := min(len(b.found), auditedAtOnce)
		open, err := b.unconfirmed(ctx, b.found[:count])
		var again []int64
		for _, key := range b.found[:count] {
			switch {
			case b.lost.isConfirmed(key): // recheck has it
			case err != nil && slices.Contains(open, key):
				again = append(again, key)
			default:
				b.cache.Pin(key, false)
			}
		}
		b.found = append(b.found[count:], again...)
		if err != nil {
			return err
		}
	}
	return nil
}

// leaveCache checks the objects of all copies, because a cache may end with its node. It empties a temporary cache, except
// for the copies that the bucket has not confirmed.
func (b *bucket) leaveCache() {
	ctx, cancel := context.WithTimeout(context.Background(), leaveCheckMax)
	defer cancel()
	keys := b.cache.Keys()
	if len(keys) == 0 {
		return
	}
	kept, err := b.unconfirmed(ctx, keys)
	if b.Cache != "" {
		return
	}
	b.cache.Remove(slices.DeleteFunc(keys, func(key int64) bool {
		_, found := slices.BinarySearch(kept, key)
		return found
	})...)
	if len(kept) > 0 {
		b.cluster.config.Logger.Warn("files stay in the cache, because the bucket has not confirmed them: the next start uses them",
			"directory", b.cache.Dir(), "files", len(kept), "error", err)
	}
}

// unconfirmed settles the objects of some keys. It returns, in order, those that are in use and may be lost, also after an error.
func (b *bucket) unconfirmed(ctx context.Context, keys []int64) ([]int64, error) {
	list, err := b.listObjects(ctx, liveObjectsSQL, keys)
	if err != nil {
		return slices.Sorted(slices.Values(keys)), err
	}
	var mu sync.Mutex
	open := map[int64]bool{}
	for _, o := range list {
		open[o.key] = true
	}
	err = eachAtOnce(ctx, list, func(ctx context.Context, o *object) error {
		intact, err := b.settle(ctx, o, false)
		mu.Lock()
		defer mu.Unlock()
		if intact {
			delete(open, o.key)
		}
		return err
	})
	return slices.Sorted(maps.Keys(open)), err
}
