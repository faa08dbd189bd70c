package recovery

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine/change"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/watch"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/compressed"
)

const (
	// revisionsReadMax is the number of bytes of frames after which one call stops: a segment.
	revisionsReadMax = 64 << 20
	// trailsMax bounds the entities for which a call continues where the last one has stopped. Each
	// has a root and 128 KiB of revisions.
	trailsMax = 16
)

// Revisions finds the last changes of entities in a log, while its node appends and trims. It is not
// safe for concurrent use.
type Revisions struct {
	log     host.Log
	keys    *keyring.Ring
	readMax int
	trails  []*trail // the one that was used last is last
}

// NewRevisions returns the Revisions of a log. The keys may be nil.
func NewRevisions(log host.Log, keys *keyring.Ring) *Revisions {
	return &Revisions{log: log, keys: keys, readMax: revisionsReadMax}
}

// trail has the revisions of an entity in the frames that were read for it.
type trail struct {
	target    msg.Ref
	partition msg.Partition
	reader    partition.Reader
	next      msg.FrameNumber // to read
	found     watch.Revisions
	root      msg.Payload
	rootIndex msg.Index // of the record that has made root; 0: the root is not known
}

// Of returns the last revisions of an entity, the newest first and without gaps. It returns none if
// it has not reached the end of the log; the next call continues.
func (r *Revisions) Of(ctx context.Context, p msg.Partition, target msg.Ref) ([]msg.Revision, error) {
	t, read := r.take(p, target), 0
	for f, err := range r.log.Frames(t.next) {
		if err == nil {
			err = ctx.Err()
		}
		if err == nil && read >= r.readMax {
			r.trails = append(r.trails, t)
			return nil, nil
		}
		if err == nil {
			err = t.reader.Read(&f, func(_ msg.Position, record []byte) error { r.add(t, record); return nil })
		}
		if err != nil {
			return nil, fmt.Errorf("read frame %d: %w", t.next, err)
		}
		t.next, read = f.Number+1, read+len(f.Payload)
	}
	r.trails = append(r.trails, t)
	return t.found.Of(target, watch.ShownMax), nil
}

// take removes the trail of an entity from the list. It returns a new one if there is none, or if its
// next frame is trimmed.
func (r *Revisions) take(p msg.Partition, target msg.Ref) *trail {
	t := &trail{target: target, partition: p, next: r.log.Oldest()}
	if at := slices.IndexFunc(r.trails, func(known *trail) bool { return known.target == target }); at >= 0 {
		if r.trails[at].next >= t.next {
			t = r.trails[at]
		}
		r.trails = slices.Delete(r.trails, at, at+1)
	} else if len(r.trails) == trailsMax {
		r.trails = slices.Delete(r.trails, 0, 1)
	}
	return t
}

// add adds a stored record to a trail if it changes its entity. A record that cannot be read, for
// example because its key was removed, may be a change: the trail then begins after it.
func (r *Revisions) add(t *trail, stored []byte) {
	p, err := partitionOf(stored)
	if err == nil && p != t.partition {
		return
	}
	plain, err := r.keys.Decrypt(stored)
	if err == nil {
		plain, err = compressed.Expand(plain)
	}
	if err == nil && !bytes.Contains(plain, []byte(t.target.Key)) {
		return
	}
	var record *msg.Record
	if err == nil {
		record, err = msg.DecodeRecord(plain)
	}
	switch {
	case err != nil:
		t.found, t.root, t.rootIndex = watch.Revisions{}, msg.Payload{}, 0
	case record.Instance == t.target && slices.ContainsFunc(record.Changes, changesState):
		t.fold(record)
	}
}

// changesState is false for the bookkeeping of an initialiser.
func changesState(c msg.Change) bool {
	return c.Field != msg.JournalField && c.Field != msg.PromisesField && c.Field != msg.VerdictsField
}

// fold adds the revision of a record. A patch has only the new bytes, so its revision is partial
// unless the trail has the root before it.
func (t *trail) fold(r *msg.Record) {
	before, partial := t.root, false
	for n := range r.Changes {
		switch c := &r.Changes[n]; c.Kind {
		case msg.ChangeRoot:
			t.root, t.rootIndex = msg.Payload{ContentType: c.ContentType, Body: c.Value}, r.Index
		case msg.ChangeDelete:
			t.root, t.rootIndex = msg.Payload{}, 0
		case msg.ChangePatch:
			if body, err := change.Patch(t.root.Body, c); err == nil && t.rootIndex != 0 && t.rootIndex == c.Base {
				t.root.Body, t.rootIndex = body, r.Index
			} else {
				before, t.root, t.rootIndex, partial = msg.Payload{}, msg.Payload{}, 0, true
			}
		}
	}
	if t.found.Add(r, before, t.root); partial {
		t.found.MarkPartial()
	}
}
