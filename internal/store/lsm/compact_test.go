package lsm

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
)

// Goal: a compaction goes by bytes, and changes no row. Method: few large rows, and the model.

func (r *rig) compact(all bool) (after int64) {
	r.Helper()
	var err error
	if all {
		_, after, err = r.Store.(*store).Purge(r.Context(), r.publish, func(int, int) {})
	} else {
		_, after, err = r.Store.(*store).Compact(r.Context(), r.publish)
	}
	r.must(err)
	return after
}

// thin gives nine of ten rows a value, which may be nil.
func (r *rig) thin(count int, value []byte) {
	for i := range count {
		if i%10 > 0 {
			r.write(rows.Change{Key: key(i), Value: value})
		}
	}
	r.must(r.publish())
}

func TestFewLargeRowsFreeTheirRoomAlsoAfterARestart(t *testing.T) {
	const count, size = 500, 20_000
	for name, change := range map[string]func(*rig){
		"deleted": func(r *rig) { r.thin(count, nil) },
		"shrunk":  func(r *rig) { r.thin(count, []byte{1}) },
		"compacted under a snapshot": func(r *rig) {
			snapshot := r.Store.(*store).db.NewSnapshot()
			r.thin(count, nil)
			r.compact(true)
			r.must(snapshot.Close())
		},
	} {
		inBubble(t, nil, func(r *rig) {
			r.fill(count, size)
			if r.compact(false); r.shared.Stats().CompactedBytes > 0 {
				r.Errorf("%s: rows without garbage were rewritten", name)
			}
			change(r)
			r.must(r.open())
			if got := r.compact(false); got > count*size/9 || r.stored() != len(r.manifest().Files) {
				r.Errorf("%s: got %d bytes in %d files, want a tenth of %d", name, got, r.stored(), count*size)
			}
			r.must(r.open())
			r.check()
		})
	}
}

func TestCompactionThatEndsAtAnyStepLosesNoRow(t *testing.T) {
	for last, ended := int32(0), false; !ended; last++ {
		inBubble(t, nil, func(r *rig) {
			r.fill(20, 2000)
			r.thin(20, nil)
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			var steps atomic.Int32
			r.files.setFail(func(string) error {
				if steps.Add(1) > last {
					cancel()
				}
				return ctx.Err()
			})
			_, _, err := r.Store.(*store).Purge(ctx, r.publish, func(int, int) {})
			ended = err == nil
			r.memory.Crash()
			r.must(r.shared.Close())
			r.boot()
			r.must(r.open())
			r.check()
		})
	}
}
