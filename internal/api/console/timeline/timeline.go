// Package timeline places the times of a workflow's steps on a horizontal axis.
//
// Invariants:
//
//  1. A later time is never left of an earlier one.
//  2. The past ends at 95 % of the width, and all future times are at 98.5 %.
//  3. On the uneven scale, the space between two neighbouring times grows with the logarithm of
//     their distance, so that milliseconds and days are both visible.
package timeline

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
)

// Percent is a position on the axis.
type Percent float64

func (p Percent) String() string { return strconv.FormatFloat(float64(p), 'f', 1, 64) + "%" }

// Fixed positions.
const (
	Begin  Percent = 1.5
	End    Percent = 95
	Future Percent = 98.5
)

const (
	// linearUpTo is about the longest distance that the uneven scale does not shorten.
	linearUpTo = 100 * time.Millisecond
	// tickSpace is the room for the label of a tick.
	tickSpace Percent = 11
)

// Axis maps times to positions.
type Axis struct {
	times   []time.Time // ascending
	offsets []float64   // of each time; the last is the whole width
	even    bool
}

// New returns the axis from the earliest of times to end. It ignores zero times and those after end.
func New(times []time.Time, end time.Time, even bool) *Axis {
	times = slices.DeleteFunc(slices.Clone(times), func(t time.Time) bool { return t.IsZero() || t.After(end) })
	sorting.Slice(times, time.Time.Compare)
	a := &Axis{times: append(times, end), offsets: []float64{0}, even: even}
	for i, t := range a.times[1:] {
		a.offsets = append(a.offsets, a.offsets[i]+a.width(t.Sub(a.times[i])))
	}
	return a
}

func (a *Axis) width(d time.Duration) float64 {
	if a.even {
		return float64(d)
	}
	return math.Log1p(float64(d) / float64(linearUpTo))
}

// At returns the position of a time.
func (a *Axis) At(t time.Time) Percent {
	next, _ := slices.BinarySearchFunc(a.times, t, time.Time.Compare)
	switch next {
	case 0:
		return Begin
	case len(a.times):
		return Future
	}
	offset := a.offsets[next-1] + a.width(t.Sub(a.times[next-1]))
	return Begin + (End-Begin)*Percent(offset/a.offsets[len(a.offsets)-1])
}

// Length returns the time from the beginning of the axis to its end.
func (a *Axis) Length() time.Duration { return a.times[len(a.times)-1].Sub(a.times[0]) }

// Tick is a round time after the beginning of the axis.
type Tick struct {
	At    Percent
	After time.Duration
}

// Ticks returns the ticks whose labels have room.
func (a *Axis) Ticks() (ticks []Tick) {
	last := Begin - tickSpace/2
	for _, scale := range []struct {
		unit   time.Duration
		counts []time.Duration
	}{
		{time.Millisecond, []time.Duration{1, 2, 5, 10, 20, 50, 100, 200, 500}},
		{time.Second, []time.Duration{1, 2, 5, 10, 20, 30}},
		{time.Minute, []time.Duration{1, 2, 5, 10, 20, 30}},
		{time.Hour, []time.Duration{1, 2, 6, 12}},
		{24 * time.Hour, []time.Duration{1, 2, 7, 14, 30, 90, 365}},
	} {
		for _, count := range scale.counts {
			after := count * scale.unit
			if at := a.At(a.times[0].Add(after)); at >= last+tickSpace && at <= End-tickSpace {
				ticks, last = append(ticks, Tick{at, after}), at
			}
		}
	}
	return ticks
}
