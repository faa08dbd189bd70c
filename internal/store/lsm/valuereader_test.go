package lsm

import (
	"testing"
)

// Goal: history on another machine is written about once, and costs far fewer requests than it has values.

// ageRemotely fills a store of a node with enough memory, and opens it with an empty cache.
func (r *rig) ageRemotely(count int) {
	r.config = Config{Bytes: 256 << 20, Stores: 16}
	r.must(r.open())
	r.ageInFlushes(count, true, 100)
	if stats := r.shared.Stats(); stats.CompactedBytes > int64(count*runBytes/4) {
		r.Errorf("compactions wrote %d bytes, of %d", stats.CompactedBytes, count*runBytes)
	}
	r.must(r.open())
	r.files.takeSteps()
}

func TestRemoteValuesAreReadInFewRequests(t *testing.T) {
	const count = 2000
	for name, read := range map[string]func(r *rig){
		"scan":       func(r *rig) { r.must(r.Scan("", lastKey, func(_, _ []byte) bool { return true })) },
		"scan back":  func(r *rig) { r.must(r.ScanBack("", lastKey, func(_, _ []byte) bool { return true })) },
		"compaction": func(r *rig) { r.compact(true) },
	} {
		inBubble(t, nil, func(r *rig) {
			r.ageRemotely(count)
			read(r)
			if got := r.files.takeSteps()["read"]; got > count/5 {
				r.Errorf("%s: got %d requests for %d values, want at most a fifth", name, got, count)
			}
			r.check()
		})
	}
}
