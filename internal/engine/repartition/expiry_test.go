package repartition

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestMoveKeepsGapsAndRenewsNoTTL(t *testing.T) {
	for _, partitions := range []int{1, 2, 5} {
		r := newRig(t, 1, 2)
		r.convert()
		for n := range 20 {
			r.request(msg.Request{Target: note(fmt.Sprint(n)), Handler: "add"})
			r.work(10)
		}
		r.ttl = 1000 * time.Hour
		r.start(2)
		ttls := []msg.KindTTL{{Kind: "note", TTL: r.ttl, Since: r.now}}

		// Only one partition has written a record since the jump.
		gaps := msg.Gaps{{From: r.now, To: r.now.Add(24 * time.Hour)}}
		r.now = gaps.End()
		var out engine.Output
		r.partitions[1].SetGaps(gaps)
		r.partitions[1].RecordExpiry(r.now, &out)
		r.dispatch(1, &out)

		r.move(partitions)

		for n, p := range r.partitions {
			if e := p.Expiry(); !slices.Equal(e.Gaps, gaps) || !slices.Equal(e.TTLs, ttls) {
				t.Errorf("partition %d of %d: got %v, want %v and %v", n, partitions, e, gaps, ttls)
			}
		}
	}
}

func TestMoveKeepsTheLongerRetentionAndTombstones(t *testing.T) {
	r := newRig(t, 1, 2)
	var old, next []*engine.Partition
	for n, retention := range []msg.KindRetention{{Kind: "gone", Retention: time.Hour, Tombstones: true}, {Kind: "gone", Retention: 2 * time.Hour}} {
		r.partitions[n].AdoptExpiry(&msg.Expiry{Retentions: []msg.KindRetention{retention}})
		old = append(old, r.partitions[n])
		next = append(next, engine.New(engine.Config{Partition: msg.Partition(n), Partitions: 2}))
	}

	new(kinds).passExpiry(old, next)

	want := []msg.KindRetention{{Kind: "gone", Retention: 2 * time.Hour, Tombstones: true}}
	for n, p := range next {
		if got := p.Expiry().Retentions; !slices.Equal(got, want) {
			t.Errorf("partition %d: got %v, want %v", n, got, want)
		}
	}
}
