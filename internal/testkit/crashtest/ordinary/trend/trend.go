// Package trend decides whether the use of a resource levels off.
//
// The first third of a series is left out, because caches and retentions fill then. The other two are compared by their
// floors and peaks. A fitted line would not do, since its slope depends on where a sawtooth is cut.
//
// Invariants:
//
//  1. A periodic series levels off, in any shape and phase, if its period is at most a third of the series.
//  2. A series grows if its floor or its peak rises, from one third to the next, by more than a tenth of the peak and
//     more than its noise. The rise of a sawtooth is understated by about a twentieth of a tooth. A slower leak needs
//     a longer series.
//  3. Outliers in less than a tenth of a third are no growth.
package trend

import (
	"fmt"
	"slices"
)

// SamplesMin gives each third enough samples to leave out a tenth.
const SamplesMin = 30

// Band is the range of some samples, without the lowest and the highest ones.
type Band struct{ Floor, Peak float64 }

// Trend has the bands of the middle and the last third of a series.
type Trend struct{ Middle, Last Band }

// Of returns the trend of samples that are about evenly spread over time. It fails if they are too few.
func Of(series []float64) (Trend, error) {
	count := len(series)
	if count < SamplesMin {
		return Trend{}, fmt.Errorf("too few samples for a trend: got %d, want %d", count, SamplesMin)
	}
	// One third may have twice as many tips or troughs as the other, so each edge is compared with one that leaves out
	// half or twice as many samples.
	middle, last := series[count/3:2*count/3], series[2*count/3:]
	tenth := len(middle) / 10
	return Trend{bandOf(middle, tenth, tenth/2), bandOf(last, tenth/2, tenth)}, nil
}

func bandOf(samples []float64, below, above int) Band {
	sorted := slices.Sorted(slices.Values(samples))
	return Band{sorted[below], sorted[len(sorted)-1-above]}
}

// Floors returns the trend without its peaks, for a resource whose peaks follow the load.
func (t Trend) Floors() Trend {
	return Trend{Band{t.Middle.Floor, t.Middle.Floor}, Band{t.Last.Floor, t.Last.Floor}}
}

// Rise returns the rise of the floor or that of the peak, whichever is larger.
func (t Trend) Rise() float64 { return max(t.Last.Floor-t.Middle.Floor, t.Last.Peak-t.Middle.Peak) }

// Tolerance returns the largest rise that is no growth. The teeth of a real series differ in height.
// Noise is the change that means nothing even in a small series, such as the size of one buffer.
func (t Trend) Tolerance(noise float64) float64 { return max(t.Middle.Peak/10, t.Last.Peak/10, noise) }

// Grows reports whether the rise exceeds the tolerance.
func (t Trend) Grows(noise float64) bool { return t.Rise() > t.Tolerance(noise) }
