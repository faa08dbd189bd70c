package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/filecache"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file tells a lost object from one that only this node cannot read, by what other nodes report
// (docs/design/cluster-files.md#faults-of-the-bucket).

const (
	// readableFor is the time for which a node reports that it has read an object: several rounds of recheck.
	readableFor = 30 * time.Second
	// witnessFor is the time for which such a report counts. Nodes repeat their reports each second.
	witnessFor = 10 * time.Second
	// unreadableNamedMax bounds the unreadable objects that a status names. The other nodes download each of them in each round.
	unreadableNamedMax = 10
)

// witnesses has what this node and the others know about objects in doubt. The zero value is empty.
type witnesses struct {
	mu         sync.Mutex
	read       map[int64]time.Time // when this node has read an object whole
	heard      map[int64]testimony // about objects that this node has failed to read
	unreadable map[int64]error     // here, but not at another node
}

// testimony is a time in which other nodes have reported that they can read an object.
type testimony struct{ first, last time.Time }

func (w *witnesses) lock() {
	w.mu.Lock()
	if w.read == nil {
		w.read = map[int64]time.Time{}
		w.heard = map[int64]testimony{}
		w.unreadable = map[int64]error{}
	}
}

func (w *witnesses) noteRead(key int64) {
	w.lock()
	defer w.mu.Unlock()
	w.read[key] = time.Now()
}

func (w *witnesses) hear(key int64) {
	w.lock()
	defer w.mu.Unlock()
	t, now := w.heard[key], time.Now()
	if now.Sub(t.last) >= witnessFor {
		t.first = now
	}
	t.last = now
	w.heard[key] = t
}

// judge notes a failed check, and returns an error if the fault is this node's. The check must have begun after another
// node's report, because that node may just have repaired the object.
func (w *witnesses) judge(key int64, fault *objectFault, began time.Time) error {
	w.lock()
	defer w.mu.Unlock()
	delete(w.read, key)
	if t := w.heard[key]; time.Since(t.last) >= witnessFor || t.first.After(began) {
		delete(w.unreadable, key)
		return nil
	}
	w.unreadable[key] = fmt.Errorf("object %s %s, but another node can read it: check the keys of this node, and its connection to the bucket", fault.object, fault.problem)
	return w.unreadable[key]
}

// forget ends the doubt about an object. It reports whether only this node could not read it.
func (w *witnesses) forget(key int64) (wasOwnFault bool) {
	w.lock()
	defer w.mu.Unlock()
	wasOwnFault = w.unreadable[key] != nil
	delete(w.unreadable, key)
	delete(w.heard, key)
	return wasOwnFault
}

// assume makes an object count as unreadable here until its next check.
func (w *witnesses) assume(key int64, fault error) {
	w.hear(key)
	w.lock()
	defer w.mu.Unlock()
	w.unreadable[key] = fault
}

// fault returns why this node cannot read an object that another one can, or nil.
func (w *witnesses) fault() error {
	w.lock()
	defer w.mu.Unlock()
	for _, fault := range w.unreadable {
		return fault
	}
	return nil
}

// keys returns, in order, the objects that this node has read lately, and those that only others can read.
func (w *witnesses) keys() (readable, unreadable []int64) {
	w.lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.read, func(_ int64, at time.Time) bool { return time.Since(at) >= readableFor })
	return slices.Sorted(maps.Keys(w.read)), slices.Sorted(maps.Keys(w.unreadable))
}

// NoteReadable tells this node of objects that another one has read. If it still cannot read one of them, it is cut off.
func (c *Cluster) NoteReadable(names []string) {
	b := c.bucket
	if b == nil {
		return
	}
	for _, name := range names {
		if key, ok := filecache.ParseName(strings.TrimPrefix(name, b.prefix)); ok && b.lost.isConfirmed(key) {
			b.witnesses.hear(key)
		}
	}
}

// forgetDropped forgets an object whose file was dropped. A node that could not read it may still fail, so another object
// takes its place.
func (b *bucket) forgetDropped(ctx context.Context, key int64) error {
	if _, unreadable := b.witnesses.keys(); slices.Equal(unreadable, []int64{key}) {
		list, err := b.listObjects(ctx, `SELECT `+objectColumns+` WHERE named LIMIT 1`)
		if err != nil {
			return err
		}
		for _, o := range list {
			b.lost.confirm(o.key)
			b.witnesses.assume(o.key, b.witnesses.fault())
		}
	}
	b.witnesses.forget(key)
	b.lost.forget(key)
	return nil
}

// describeObjects adds the objects in doubt to a status. A node with a fault of its own cannot tell which are lost, because
// the reports of the others cover only some. It leaves that to the nodes that take its log groups.
func (b *bucket) describeObjects(status *answer.ClusterFiles) {
	readable, unreadable := b.witnesses.keys()
	status.ReadableObjects = b.names(readable)
	if len(unreadable) > 0 {
		status.UnreadableObjects = b.names(unreadable[:min(len(unreadable), unreadableNamedMax)])
		return
	}
	_, lost, count := b.lost.sample(namedMax)
	status.Lost = count
	status.LostObjects = b.names(lost)
}

// names returns the names of the first namedMax objects, in order.
func (b *bucket) names(keys []int64) (names []string) {
	for _, key := range keys[:min(len(keys), namedMax)] {
		names = append(names, b.name(key))
	}
	slices.Sort(names)
	return names
}
