package server

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// The bounds of latency histograms double from 50 µs, the time of a sync on a fast disk, to 13 s,
// which is more than most timeouts of callers.
const (
	latencyFirst  = 50 * time.Microsecond
	latencyBounds = 19
)

var latencySeconds = prometheus.ExponentialBuckets(latencyFirst.Seconds(), 2, latencyBounds)

// latency is a histogram that each request changes. It takes two atomic additions, where a
// prometheus.Histogram takes a search, three additions and a loop of swaps.
type latency struct {
	microseconds atomic.Uint64 // the sum; nanoseconds of many waiting callers would overflow within weeks
	counts       [latencyBounds + 1]atomic.Uint64
	label        string
}

func (l *latency) observe(d time.Duration) {
	d = max(d, 1)
	l.counts[min(bits.Len64(uint64((d-1)/latencyFirst)), latencyBounds)].Add(1)
	l.microseconds.Add(uint64((d + time.Microsecond/2) / time.Microsecond))
}

// latencyCollector exports histograms that differ in one label.
type latencyCollector struct {
	description *prometheus.Desc
	made        time.Time
	histograms  []latency
}

// Describe implements prometheus.Collector.
func (c *latencyCollector) Describe(to chan<- *prometheus.Desc) { to <- c.description }

// Collect implements prometheus.Collector.
func (c *latencyCollector) Collect(to chan<- prometheus.Metric) {
	for i := range c.histograms {
		l := &c.histograms[i]
		count := uint64(0)
		buckets := map[float64]uint64{}
		for n, bound := range latencySeconds {
			count += l.counts[n].Load()
			buckets[bound] = count
		}
		count += l.counts[latencyBounds].Load()
		to <- prometheus.MustNewConstHistogramWithCreatedTimestamp(c.description, count, float64(l.microseconds.Load())/1e6, buckets, c.made, l.label)
	}
}
