package lsm

import (
	"testing"
)

func TestRowsThatAreReadOnceNeitherGrowTheCacheNorPushOutOthers(t *testing.T) {
	const count, inUse, rowBytes, page = 16_000, 2000, 4000, 100
	r := newRig(t, Config{Bytes: 160 << 20, Stores: 1, Local: true})
	r.fill(count, rowBytes)
	r.must(r.open())
	read := func(first, count int) {
		for n := first; n < first+count; n++ {
			r.must(r.compareRow(r.Store, r.model, key(n)))
		}
	}

	read(0, inUse)
	before := r.shared.Stats().CacheBytes
	missed := int64(0)
	for first := inUse; first < count; first += page {
		r.ReadOnce(func() (rows, bytes int) {
			read(first, page)
			return page, page * rowBytes
		})

		misses := r.shared.Stats().CacheMisses
		read(first*2%inUse, 2*page)
		missed += r.shared.Stats().CacheMisses - misses
	}
	grown := r.shared.Stats().CacheBytes - before
	t.Logf("the cache had %d bytes, and grew by %d; %d misses", before, grown, missed)
	if once := int64(count-inUse) * rowBytes; grown > once/4 || missed > (count-inUse)*2/10 {
		t.Errorf("the cache grew by %d bytes, and %d reads of rows in use missed it; want at most a quarter of the %d bytes, and a tenth of those reads",
			grown, missed, once)
	}

	read(inUse, count-inUse)
	if grown := r.shared.Stats().CacheBytes - before; grown < (count-inUse)*rowBytes*9/10 {
		t.Errorf("ordinary reads grew the cache by only %d bytes", grown)
	}
}
