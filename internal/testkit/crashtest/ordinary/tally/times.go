package tally

import (
	"maps"
	"slices"
	"time"
)

// Times summarizes the measurements of one thing. The quantiles are rounded to milliseconds.
type Times struct {
	Count                int
	Median, P99, Longest time.Duration
	LongestBegan         time.Time
}

type histogram struct {
	Times  // without the quantiles
	counts map[time.Duration]int
}

// Measure notes the time of something that ends now.
func (t *Tally) Measure(name string, began time.Time) {
	took := time.Since(began)
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.times[name]
	if h == nil {
		h = &histogram{counts: map[time.Duration]int{}}
		t.times[name] = h
	}
	h.Count++
	h.counts[took.Round(time.Millisecond)]++
	if took >= h.Longest {
		h.Longest = took
		h.LongestBegan = began
	}
}

// Times returns the summary for each name.
func (t *Tally) Times() map[string]Times {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := map[string]Times{}
	for name, h := range t.times {
		times := h.Times
		times.Median = h.percentile(50)
		times.P99 = h.percentile(99)
		all[name] = times
	}
	return all
}

func (h *histogram) percentile(percent int) time.Duration {
	shorter := h.Count * percent / 100
	for _, took := range slices.Sorted(maps.Keys(h.counts)) {
		if shorter -= h.counts[took]; shorter < 0 {
			return took
		}
	}
	return h.Longest
}
