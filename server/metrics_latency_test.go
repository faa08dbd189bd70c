//go:build integration

package server

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestLatencyAgreesWithAHistogramOfPrometheus(t *testing.T) {
	own := &latencyCollector{prometheus.NewDesc("a", "own", []string{"label"}, nil), time.Now(), make([]latency, 1)}
	model := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "b", Help: "model", Buckets: prometheus.ExponentialBuckets(50e-6, 2, 19)})
	for bound := latencyFirst; bound < time.Hour; bound *= 2 {
		for _, d := range []time.Duration{0, bound - 1, bound + 1, min(bound, 1024*latencyFirst)} {
			own.histograms[0].observe(d)
			model.Observe(d.Seconds())
		}
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(own, model)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got, want := families[0].GetMetric()[0].GetHistogram(), families[1].GetMetric()[0].GetHistogram()
	if fmt.Sprint(got.GetSampleCount(), got.GetBucket()) != fmt.Sprint(want.GetSampleCount(), want.GetBucket()) ||
		math.Abs(got.GetSampleSum()-want.GetSampleSum()) > 1e-6 {
		t.Errorf("got %v, want %v", got, want)
	}
}
